// suite: long
// Threads change and read values while another moves them to a disk cache whose ring wraps.
import assert from "node:assert/strict";
import { createStoreMemory, Store } from "../../src/store/store.ts";
import { runEngineWorkers } from "../support/engine/engine_workers.ts";
import { MemoryRingFile } from "../support/faults/memory_ring_file.ts";
import { SEED } from "../support/seed.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";
import type { DiskTask } from "./disk_cache_worker.ts";

const WRITERS = 2, MEMORY_BYTES = 2 ** 23, capacityBytes = 2 ** 25;

Deno.test("no thread reads a torn or older value while values move to disk and back", async () => {
  const memory = createStoreMemory({
    maxmemoryBytes: MEMORY_BYTES,
    maxValueBytes: 2 ** 20,
    shardCount: 2,
    disk: { capacityBytes, valueBytesMin: 1024, driveBytes: 0 },
  });
  const task: DiskTask = {
    flags: ["--workers", String(WRITERS)],
    seed: SEED,
    writers: WRITERS,
    commands: 2000 * Number(Deno.env.get("MAYFLY_SIM_SECONDS") ?? 1),
    finished: new Int32Array(new SharedArrayBuffer(4)),
  };
  const url = new URL("./disk_cache_worker.ts", import.meta.url);
  const { bytes } = MemoryRingFile.create(capacityBytes);
  const offences = await runEngineWorkers(url, WRITERS + 1, memory, task, "disk", 600_000, bytes);
  assert.deepEqual(offences.flat(), [], `seed ${SEED}`);
  const store = new Store(memory), { disk } = store;
  assert.equal(disk.counter("read_failed"), 0);
  assert.ok(disk.counter("hits") > 0 && disk.counter("promotions") > 0 && disk.head > 0);
  checkInvariants(store);
});
