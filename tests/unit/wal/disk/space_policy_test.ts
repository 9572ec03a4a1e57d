// When a shortage of disk space causes a snapshot, and when it makes writes wait.
import assert from "node:assert/strict";
import {
  type DiskUse,
  isCompactionDue,
  logBound,
  missingReserve,
  nextSnapshotBytes,
  startupBound,
} from "../../../../src/wal/disk/space_policy.ts";

const MIB: number = 2 ** 20;

/** Returns the use of a disk of 1 GiB that has no snapshot. */
function useOf(logMib: number, keysMib: number, freeMib: number): DiskUse {
  return {
    totalBytes: 1024 * MIB,
    freeBytes: freeMib * MIB,
    logBytes: logMib * MIB,
    snapshotBytes: 0,
    entryBytesMax: keysMib * MIB,
    unloggedNameBytes: 0,
    entryBytes: keysMib * MIB,
    reservedForLogBytes: 0,
    reservedForSnapshotBytes: 0,
  };
}

Deno.test("a short WAL causes neither snapshots nor reserve files, even on a full disk", () => {
  const use = useOf(0.5, 0.1, 10);
  assert.equal(isCompactionDue(use, true), false);
  assert.deepEqual(missingReserve(use), { log: 0, snapshot: 0 });
});

Deno.test("the WAL is compacted for a large write that would leave no space for a snapshot", () => {
  const use = useOf(500, 100, 300);
  assert.deepEqual([MIB, 150 * MIB].map((bytes) => isCompactionDue(use, false, bytes)), [
    false,
    true,
  ]);
});

Deno.test("writes do not wait for a snapshot that would free nothing", () => {
  assert.equal(logBound(useOf(500, 500, 520)), Infinity);
  assert.ok(logBound(useOf(500, 100, 520)) < 420 * MIB);
});

Deno.test("the next snapshot may exceed the files by the absent names of rows", () => {
  const use = useOf(100, 400, 900);
  assert.equal(nextSnapshotBytes(use), 100 * MIB);
  assert.equal(nextSnapshotBytes({ ...use, unloggedNameBytes: 150 * MIB }), 250 * MIB);
  assert.equal(nextSnapshotBytes({ ...use, unloggedNameBytes: 350 * MIB }), 400 * MIB);
});

Deno.test("the WAL leaves space for the absent names of the rows that it may yet receive", () => {
  const space = { freeBytes: 700 * MIB, totalBytes: 1024 * MIB };
  for (const [absentMib, growth] of [[0, 1], [100, 1.5], [200, 3], [400, 3]]) {
    const bytes = startupBound(space, {
      entryBytesMax: 300 * MIB,
      unloggedNameBytes: absentMib * MIB,
    });
    const neededMib = (bytes + bytes * growth) / MIB + 300;
    assert.ok(neededMib > 670 && neededMib < 700, `${neededMib} MiB`);
  }
});
