// How far the replication log may grow before the next snapshot, and when that gives way to clients.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { type CompactorOptions, LogCompactor } from "../../../src/cluster/log_compactor.ts";
import {
  type GivesWay,
  StorageFull,
  type StorageUsage,
} from "../../../src/cluster/migration/group_snapshots.ts";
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
    age: { rule: { isDue: false } },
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

/**
 * Returns a compactor, by default with 16 MiB in the log and 48 MiB of space, and what each snapshot
 * was given. The snapshots fail with `failure`, or never end.
 */
async function compactorWithFullLog(
  otherUsage: Partial<StorageUsage> = {},
  rule = { isDue: false, rest: () => {} },
  failure: Error | null = null,
): Promise<[LogCompactor, GivesWay[]]> {
  const rules: GivesWay[] = [];
  let isPolled = false;
  const ring = new Ring(createRingMemory(MIB));
  ring.setSpace = () => {
    isPolled = true;
  };
  const usage = {
    logBytes: 16 * MIB,
    logRecords: 1,
    logBytesMax: Infinity,
    freeBytes: Infinity,
    snapshotsFreeBytes: Infinity,
  };
  const compactor = new LogCompactor({
    ring,
    store: {
      uncompressedBytes: () => 16 * MIB,
      unloggedNameBytes: () => 0,
      renameGate: { close: () => () => {} },
      watchRunningWrites: () => () => true,
    },
    settings: { maxmemoryBytes: 64 * MIB },
    serverLog: () => {},
    usage: () => Promise.resolve({ ...usage, ...otherUsage }),
    heartbeats: { peers: () => [] },
    age: { rule },
    clock: { readWallMs: () => 0 },
    member: { role: "primary" },
    sender: { flush: () => Promise.resolve(true) },
    slots: {},
    catalog: { encode: () => [] },
    snapshots: {
      save(_id: string, _position: unknown, givesWay: GivesWay): Promise<never> {
        rules.push(givesWay);
        return failure === null ? new Promise(() => {}) : Promise.reject(failure);
      },
    },
  } as unknown as CompactorOptions);
  compactor.tick();
  await until("the usage is polled", () => isPolled);
  return [compactor, rules];
}

async function routineSnapshot(): Promise<[LogCompactor, GivesWay]> {
  const [compactor, rules] = await compactorWithFullLog();
  await until("a snapshot starts", () => {
    compactor.tick();
    return rules.length > 0;
  });
  return [compactor, rules[0]];
}

Deno.test("a routine snapshot gives way until writers have used a third of their space", async () => {
  const [compactor, givesWay] = await routineSnapshot();
  compactor.addBatch(15 * MIB);
  assert.ok(givesWay());
  compactor.addBatch(2 * MIB);
  assert.ok(!givesWay());
});

Deno.test("a snapshot does not give way if somebody waits for it, or for the next", async () => {
  const [compactor, givesWay] = await routineSnapshot();
  assert.ok(givesWay());
  void compactor.compact();
  assert.ok(!givesWay());
  const [other, rules] = await compactorWithFullLog();
  void other.compact();
  await until("a snapshot starts", () => rules.length > 0);
  assert.ok(!rules[0]());
});

/** Returns the number of snapshots that an old change starts in a short log, and the compactor. */
async function snapshotsByAge(
  usage: Partial<StorageUsage>,
  failure: Error | null = null,
): Promise<[number, LogCompactor]> {
  const rule = {
    isDue: false,
    rest: () => {
      rule.isDue = false;
    },
  };
  const [compactor, rules] = await compactorWithFullLog(
    { logBytes: 1000, ...usage },
    rule,
    failure,
  );
  rule.isDue = true;
  for (let i = 0; i < 5; i++) {
    compactor.tick();
    await setImmediate();
  }
  return [rules.length, compactor];
}

Deno.test("an old change starts a snapshot only if that fits the known limits", async () => {
  assert.equal((await snapshotsByAge({}))[0], 1);
  assert.equal((await snapshotsByAge({ freeBytes: 500 }))[0], 0);
  assert.equal((await snapshotsByAge({ logBytesMax: 400 }))[0], 0);
  assert.equal((await snapshotsByAge({ snapshotsFreeBytes: 500 }))[0], 0);
});

Deno.test("a snapshot by age that finds the storage full rejects no writes", async () => {
  const [count, compactor] = await snapshotsByAge({}, new StorageFull("no space"));
  assert.deepEqual([count, compactor.shortage], [1, null]);
});
