// suite: long
// Clients of three workers block on the same keys, while all workers write values. Each value must
// be taken exactly once, and no wait may be left behind. MAYFLY_SIM_SECONDS and MAYFLY_TEST_SEED
// set the duration and seed.
import assert from "node:assert/strict";
import { createInboxMemory } from "../../src/process/inbox.ts";
import { createStoreMemory } from "../../src/store/store.ts";
import { EnginePath } from "../support/engine/engine_path.ts";
import { runEngineWorkers } from "../support/engine/engine_workers.ts";
import type { WaitingReport, WaitingTask } from "./waiting_worker.ts";
import { SEED } from "../support/seed.ts";

const WORKERS = 3;
const KEYS = Array.from({ length: 12 }, (_, i) => `queue:${i}`);
/** A thread that is this late is considered hung. */
const HANG_MS = 30_000;
const SECONDS = Number(Deno.env.get("MAYFLY_SIM_SECONDS") ?? 2);

Deno.test("blocked clients on several workers receive each value exactly once", async () => {
  const store = createStoreMemory({
    maxmemoryBytes: 2 ** 26,
    maxValueBytes: 2 ** 20,
    shardCount: 4,
  });
  const url = new URL("./waiting_worker.ts", import.meta.url), label = `MAYFLY_TEST_SEED=${SEED}`;
  const task: WaitingTask = { keys: KEYS, clientCount: 10, durationMs: SECONDS * 1000, seed: SEED };
  const reports = await runEngineWorkers<WaitingTask, WaitingReport>(
    url,
    WORKERS,
    store,
    task,
    label,
    task.durationMs + HANG_MS,
  );
  const path = new EnginePath(null, [], {
    shared: {
      store,
      inboxes: [createInboxMemory()],
      workerIndex: 0,
    },
    clock: "system",
  });
  const left = KEYS.map((key) => path.replies(`GETDEL ${key}\r\n`))
    .filter((reply) => reply !== "$-1\r\n").map((reply) => reply.split("\r\n")[1]);
  const made = reports.flatMap((report) => report.made);
  const taken = reports.flatMap((report) => report.taken);
  const timeouts = reports.reduce((sum, report) => sum + report.timeouts, 0);
  console.log(`${label}: ${made.length} made, ${taken.length} taken, ${timeouts} timeouts`);
  assert.deepEqual([...taken, ...left].sort(), [...made].sort(), label);
  assert.ok(taken.length > 100 && timeouts > 0, label);
  assert.equal(path.engine.store.watchCount(), 0, label);
});
