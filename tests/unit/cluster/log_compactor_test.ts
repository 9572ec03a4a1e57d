// How far the replication log may grow before the next snapshot would not fit in JetStream.
import assert from "node:assert/strict";
import { type CompactorOptions, LogCompactor } from "../../../src/cluster/log_compactor.ts";
import { createRingMemory, Ring } from "../../../src/wal/ring.ts";
import { until } from "../../support/polling.ts";

const MIB: number = 2 ** 20;

/** Returns the MiB that writers may log, with a log of 8 MiB, keys of 24 and 100 free. */
async function allowedMib(absentNameMib: number): Promise<number> {
  const ring = new Ring(createRingMemory(MIB));
  let allowedBytes = -1;
  ring.setSpace = (bytes) => {
    allowedBytes = bytes;
  };
  const usage = { logBytes: 8 * MIB, logRecords: 1, logBytesMax: Infinity, freeBytes: 100 * MIB };
  const compactor = new LogCompactor({
    ring,
    store: { uncompressedBytes: () => 24 * MIB, unloggedNameBytes: () => absentNameMib * MIB },
    usage: () => Promise.resolve(usage),
    heartbeats: { peers: () => [] },
  } as unknown as CompactorOptions);
  compactor.tick();
  await until("the usage is polled", () => allowedBytes >= 0);
  return allowedBytes / MIB;
}

Deno.test("LogCompactor leaves space for a snapshot that is larger than the log", async () => {
  assert.equal(await allowedMib(0), (100 - 8) / 2 * 0.75);
  // Half of the keys' size is absent names, so each logged byte may add two to the snapshot.
  assert.equal(await allowedMib(12), (100 - 8 - 12) / 3 * 0.75);
});
