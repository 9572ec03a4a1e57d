// suite: long
// Clients of three workers miss the same keys, and some give up, disconnect or finish late. No
// client may compute a value that exists or is being computed, and none may wait forever.
// MAYFLY_SIM_SECONDS and MAYFLY_TEST_SEED set the duration and seed.
import assert from "node:assert/strict";
import { createStoreMemory } from "../../src/store/store.ts";
import { runEngineWorkers } from "../support/engine/engine_workers.ts";
import { StoreAccess } from "../support/store/store_access.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";
import type { LeaseNote, LeaseReport, LeaseTask } from "./lease_worker.ts";
import { SEED } from "../support/seed.ts";

const SECONDS = Number(Deno.env.get("MAYFLY_SIM_SECONDS") ?? 2);
/** A thread that is this late is considered hung. */
const HANG_MS = 30_000;
const TTL_MS = 40;
/** A busy machine may delay a thread's timers by this much. */
const LATE_MS_MAX = 3_000;
/** The tolerance for clock readings of different threads. */
const APART_MS = 5;

Deno.test("clients of several workers compute each value once, even if some give up or disconnect", async () => {
  const label = `MAYFLY_TEST_SEED=${SEED}`,
    store = createStoreMemory({
      maxmemoryBytes: 2 ** 26,
      maxValueBytes: 2 ** 20,
      shardCount: 4,
    });
  const task: LeaseTask = {
    calmKeys: Array.from({ length: 8 }, (_, i) => `calm:${i}`),
    wildKeys: ["wild:0", "wild:1"],
    ttlMs: TTL_MS,
    clientCount: 12,
    durationMs: SECONDS * 1000,
    seed: SEED,
  };
  const url = new URL("./lease_worker.ts", import.meta.url), msMax = SECONDS * 1000 + HANG_MS;
  const reports = await runEngineWorkers<LeaseTask, LeaseReport>(url, 3, store, task, label, msMax);
  const states: Record<string, number> = {};
  for (const report of reports) {
    for (const [name, count] of Object.entries(report.states)) {
      states[name] = (states[name] ?? 0) + count;
    }
  }
  const lateMs = Math.round(Math.max(...reports.map(({ lateMsMax }) => lateMsMax)));
  console.log(`${label}: ${JSON.stringify(states)}, at most ${lateMs} ms late`);
  for (const name of ["hit", "lease", "busy"]) assert.ok(states[name] > 10, `${label}: ${name}`);
  assert.ok(lateMs < LATE_MS_MAX, `${label}: a client waited ${lateMs} ms longer than asked`);
  for (const key of task.calmKeys) {
    const notes = reports.flatMap((report) => report.notes.filter((note) => note.key === key));
    // A late client's value ends the lease too, and has expired at once if its thread was delayed.
    const isEndedBetween = (first: LeaseNote, second: LeaseNote) =>
      notes.some((note) =>
        note.isStored && note !== first && note.endedAtMs >= first.askedAtMs - APART_MS &&
        note.aloneUntilMs <= second.endedAtMs + APART_MS
      );
    // No lease may be requested and granted while another client had the key to itself.
    for (const lease of notes.filter((note) => !note.isStored)) {
      const before = notes.find((note) =>
        lease.askedAtMs > note.endedAtMs + APART_MS &&
        lease.endedAtMs < note.aloneUntilMs - APART_MS && !isEndedBetween(note, lease)
      );
      const meanwhile = before?.isStored ? "there is a value" : "another client does";
      assert.equal(before, undefined, `${label}: ${key} is computed while ${meanwhile}`);
    }
  }
  checkInvariants(new StoreAccess(store).store);
});
