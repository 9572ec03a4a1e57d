// The order in which a snapshot and the WAL become durable, judged by what a power cut leaves.
import assert from "node:assert/strict";
import { DATABASE_COUNT } from "../../../src/limits.ts";
import { SnapshotManager } from "../../../src/persistence/snapshot_manager.ts";
import { filesOf, segmentName } from "../../../src/wal/files/segment.ts";
import { recover } from "../../../src/wal/recovery/recovery.ts";
import { LogMaker, put, SERVER_ID, StateModel } from "../../support/engine/log_maker.ts";
import { SimulatedDisk } from "../../support/faults/simulated_disk.ts";
import { SEED } from "../../support/seed.ts";
import { openStore, randomFrom } from "../../support/store/store_access.ts";

const KEYS = Array.from({ length: 32 }, (_, i) => `key:${i}`);
const afterPowerCut = (disk: SimulatedDisk) => disk.afterPowerCut(randomFrom(SEED), 0);

/** Opens a store in which one WAL record changes all keys whenever the snapshot pauses. */
function open(onDurable = () => {}) {
  const disk = new SimulatedDisk(), wal = new LogMaker(disk);
  const access = openStore({ shardCount: 2, maxmemoryBytes: 2 ** 22, hashKey: [11, 7] });
  let version = 0;
  const changeAll = () => {
    const value = Uint8Array.of(++version);
    for (const key of KEYS) assert.ok(access.put(key, value));
    wal.group(...KEYS.map((key) => put(key, value)));
  };
  changeAll();
  wal.sync();
  const log = {
    rotate: () => (wal.writer.rotate(), true),
    sync: () => (wal.sync(), true),
    failures: 0,
    reason: "disk full",
    get segmentFirst() {
      return wal.ring.number("segmentFirst");
    },
  };
  const manager = new SnapshotManager({
    disk,
    store: access.store,
    log,
    serverId: SERVER_ID,
    table: () => Uint8Array.from({ length: DATABASE_COUNT }, (_, i) => i),
    pause: changeAll,
    onDurable,
  });
  return { disk, log, manager, store: access.store };
}

Deno.test("a crash at any step of snapshot() leaves each concurrent write whole or absent", () => {
  const { disk, manager } = open(), crashed: SimulatedDisk[] = [];
  const crash = () => {
    crashed.push(afterPowerCut(disk), disk.afterPowerCut(randomFrom(SEED), 10));
    return null;
  };
  disk.fault = crash;
  assert.equal(manager.snapshot(0), null);
  crash();
  const versions = crashed.map((each) => {
    const model = new StateModel(), result = recover(each, model);
    if ("error" in result) assert.fail(result.error);
    const values = [...model.entries.values()].map(({ value }) => String(value));
    assert.deepEqual(values, KEYS.map(() => values[0]));
    return values[0];
  });
  assert.notEqual(versions.at(-1), versions[0], "keys changed during the snapshot");
});

Deno.test("snapshot() is durable before it deletes the segments that it replaces", () => {
  let names: string[] = [];
  const { disk, manager } = open(() => names = afterPowerCut(disk).list());
  assert.equal(manager.snapshot(0), null);
  assert.equal(filesOf(names, "snapshot").length, 1);
  assert.deepEqual(filesOf(names, "wal"), [segmentName(1), segmentName(2)]);
  assert.deepEqual(filesOf(afterPowerCut(disk).list(), "wal"), [segmentName(2)]);
});

Deno.test("snapshot() replaces no file if the WAL stalls or fails", () => {
  const cases = [
    [{ rotate: () => false }, "the WAL is stalled"],
    [{ sync: () => false }, "the WAL is stalled"],
    [{ failures: 1 }, "the WAL failed meanwhile: disk full"],
  ] as const;
  for (const [change, error] of cases) {
    const { disk, log, manager } = open();
    Object.assign(log, change);
    assert.equal(manager.snapshot(0), error);
    assert.deepEqual(filesOf(disk.list(), "snapshot"), []);
    assert.ok(disk.list().includes(segmentName(1)));
  }
});

Deno.test("snapshot() publishes nothing if the WAL stalls during the scan", () => {
  const { disk, log, manager } = open();
  const results = [true, false];
  log.sync = () => results.shift()!;
  assert.equal(manager.snapshot(0), "the WAL is stalled");
  assert.deepEqual(filesOf(disk.list(), "snapshot"), []);
});

Deno.test("snapshot() scans again if a RENAME cancels it after its last pause", () => {
  const { disk, manager, store } = open();
  const attempts: number[] = [];
  disk.fault = (operation, name) => {
    if (operation === "sync" && name.startsWith("snapshot-")) store.renameGate.forceOpen();
    return null;
  };
  assert.equal(manager.snapshot(0, (restarts) => attempts.push(restarts) === 1), null);
  assert.deepEqual(attempts, [0, 1]);
});

Deno.test("snapshot() reports a disk error during a scan that RENAME could cancel", () => {
  const { disk, manager } = open();
  const faults = [{ error: new Error("Input/output error") }];
  disk.fault = (operation, name) =>
    operation === "write" && name.startsWith("snapshot-") ? faults.pop() ?? null : null;
  assert.throws(() => manager.snapshot(0, () => true), /Input\/output error/);
});
