// Reserved space on a disk of a few MiB: who may use it, and compaction before the WAL runs out of
// space.
import assert from "node:assert/strict";
import {
  LOG_RESERVE,
  ReservingDisk,
  SNAPSHOT_RESERVE,
} from "../../../../src/wal/disk/reserving_disk.ts";
import { SpaceManager } from "../../../../src/wal/disk/space_manager.ts";
import type { DiskSpace } from "../../../../src/wal/disk/space_policy.ts";
import { createRingMemory, Ring } from "../../../../src/wal/ring.ts";
import { FullDisk } from "../../../support/faults/full_disk.ts";

const MIB = 2 ** 20;
const FRAME = new Uint8Array(MIB / 4).fill(1);

/** Appends until the disk is full, and returns the number of bytes written. */
function fill(disk: ReservingDisk, name: string): number {
  const file = disk.create(name);
  let at = 64;
  file.write(new Uint8Array(at), 0);
  assert.throws(() => {
    for (;; at += FRAME.length) file.write(FRAME, at);
  }, { code: "ENOSPC" });
  return at;
}

Deno.test("on a full disk the WAL gets its reserve and one header, and the snapshot gets the rest", () => {
  const full = new FullDisk(10 * MIB), disk = new ReservingDisk(full);
  disk.reserve(LOG_RESERVE, 2 * MIB);
  disk.reserve(SNAPSHOT_RESERVE, 4 * MIB);
  assert.ok(fill(disk, "wal-1.log") > 5 * MIB);
  assert.deepEqual(
    [LOG_RESERVE, SNAPSHOT_RESERVE].map((name) => disk.reservedBytes(name as typeof LOG_RESERVE)),
    [
      0,
      4 * MIB,
    ],
  );
  full.files.set("other", { bytes: full.freeBytes });
  // The WAL can start a new segment, but has no space for anything more.
  disk.create("wal-2.log").write(new Uint8Array(64), 0);
  assert.ok(disk.reservedBytes(SNAPSHOT_RESERVE) > 3.8 * MIB);
  assert.ok(fill(disk, "snapshot-2.mfs.tmp") > 3.5 * MIB);
  assert.equal(disk.reservedBytes(SNAPSHOT_RESERVE), 0);
});

Deno.test("a snapshot that needs its reserve uses all of it before any free space", () => {
  const full = new FullDisk(10 * MIB), disk = new ReservingDisk(full);
  disk.reserve(SNAPSHOT_RESERVE, 4 * MIB);
  disk.isReserveSpentFirst = true;
  const { freeBytes } = full, snapshot = disk.create("snapshot-2.mfs.tmp");
  for (let at = 0; at < 4 * MIB; at += FRAME.length) {
    snapshot.write(FRAME, at);
    assert.ok(full.freeBytes >= freeBytes, `${at}`);
  }
  assert.equal(full.freeBytes, freeBytes);
  snapshot.write(FRAME, 4 * MIB);
  assert.equal(full.freeBytes, freeBytes - FRAME.length);
});

/**
 * Writes `count` frames to a WAL whose keys take `dataBytes`. Writing continues during compaction
 * as long as there is space. Returns the number of compactions.
 */
function live(
  capacityBytes: number,
  dataBytes: number,
  count: number,
  space: (disk: FullDisk) => DiskSpace,
): number {
  const full = new FullDisk(capacityBytes), disk = new ReservingDisk(full);
  const ring = new Ring(createRingMemory(4096));
  const options = {
    disk,
    ring,
    space: () => space(full),
    store: { uncompressedBytes: () => dataBytes, unloggedNameBytes: () => 0 },
    nowMs: () => 0,
  };
  const manager = new SpaceManager(options);
  let log = disk.create("wal-0.log"), at = 0, compactions = 0, written = 0;
  /** Does what a worker and the WAL writer do together. */
  const append = (): boolean => {
    ring.addReferred(FRAME.length);
    const isAdmitted = ring.hasSpace;
    if (isAdmitted) {
      log.write(FRAME, at);
      at += FRAME.length;
      written++;
      ring.setNumber("segmentBytes", at);
      ring.addNumber("bytes", FRAME.length);
    } else ring.reportMissingSpace(FRAME.length);
    ring.addReferred(-FRAME.length);
    return isAdmitted;
  };
  for (let refused = 0; written < count;) {
    refused = append() ? 0 : refused + 1;
    if (!manager.check()) {
      assert.ok(refused < 3, "the log waits for a snapshot that nobody makes");
      continue;
    }
    ring.setNumber("sizeBytes", at);
    const covered = `wal-${compactions++}.log`;
    log = disk.create(`wal-${compactions}.log`);
    at = 0;
    ring.setNumber("segmentBytes", 0);
    manager.begin();
    const temporary = disk.create("snapshot-1.tmp"), bytes = dataBytes * 0.9;
    for (let done = 0; done < bytes; done += FRAME.length) {
      temporary.write(FRAME, done);
      append();
    }
    while (append());
    disk.rename("snapshot-1.tmp", "snapshot-1");
    disk.remove(covered);
    ring.setNumber("sizeBytes", 0);
    ring.setNumber("snapshotBytes", bytes);
    manager.end(true);
  }
  return compactions;
}

const TOLD = (disk: FullDisk) => ({ freeBytes: disk.freeBytes, totalBytes: disk.capacityBytes });
/** Reports too much space, as under a quota. */
const TOLD_MORE = () => ({ freeBytes: 100_000 * MIB, totalBytes: 200_000 * MIB });

for (
  const [text, space] of [
    ["reports its free space", TOLD],
    ["reports too much free space", TOLD_MORE],
  ] as const
) {
  Deno.test(`a WAL of overwrites never fills a disk that ${text}`, () => {
    for (const dataMib of [1, 4, 16, 26]) {
      const compactions = live(64 * MIB, dataMib * MIB, 4000, space);
      // The WAL totals 1000 MiB, of which at most a few dozen fit next to the data.
      assert.ok(
        compactions >= 15 && compactions < 300,
        `${dataMib} MiB: ${compactions} compactions`,
      );
    }
  });
}

Deno.test("the WAL is not compacted while the disk has space, nor if that would free nothing", () => {
  assert.equal(live(1000 * MIB, 4 * MIB, 2000, TOLD), 0);
  // Everything that was written is live data.
  assert.equal(live(64 * MIB, 64 * MIB, 160, TOLD), 0);
});
