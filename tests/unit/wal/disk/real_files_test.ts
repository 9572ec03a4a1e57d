// Locking, measuring and writing a real data directory, with faults in its system calls.
import assert from "node:assert/strict";
import { DirectoryDisk, lockDirectory, logBytesOf } from "../../../../src/wal/disk/disk.ts";
import { succeeds } from "../../../../src/wal/disk/disk_errors.ts";
import { diskSpaceOf } from "../../../../src/wal/disk/disk_space.ts";

function directoryTest(title: string, run: (disk: DirectoryDisk) => void): void {
  Deno.test(title, () => {
    const { prototype } = Deno.FsFile;
    const { syncSync, writeSync } = prototype;
    const path = Deno.makeTempDirSync();
    try {
      run(new DirectoryDisk(path));
    } finally {
      Object.assign(prototype, { syncSync, writeSync });
      Deno.removeSync(path, { recursive: true });
    }
  });
}

directoryTest("a directory that is in use cannot be locked", ({ path }) => {
  const first = lockDirectory(path);
  const second = lockDirectory(path);
  assert.ok("ok" in first);
  first.ok.release();
  assert.match("error" in second ? second.error : "locked", /in use by another server/);
});

directoryTest("short writes are completed, and one without progress is an error", (disk) => {
  const { writeSync } = Deno.FsFile.prototype;
  const counts = [1, 2, 0];
  Deno.FsFile.prototype.writeSync = function (bytes: Uint8Array): number {
    return writeSync.call(this, bytes.subarray(0, counts.shift()));
  };
  const file = disk.create("file");
  assert.throws(() => file.write(Uint8Array.of(1, 2, 3, 4), 0), /wrote 3 of 4 bytes/);
  const found = new Uint8Array(4);
  assert.deepEqual([file.read(found, 0), [...found]], [3, [1, 2, 3, 0]]);
  file.close();
});

directoryTest("a failed sync of the directory is a disk error, and a bug is not", (disk) => {
  Deno.FsFile.prototype.syncSync = () => assert.fail(new Error("Input/output error"));
  assert.equal(succeeds(() => disk.syncDirectory()), false);
  Deno.FsFile.prototype.syncSync = () => assert.fail(new TypeError("a bug"));
  assert.throws(() => succeeds(() => disk.syncDirectory()), TypeError);
});

directoryTest("startup measures the files that it will load, and the free space", ({ path }) => {
  for (const name of ["wal-1", "snapshot-1", "other"]) {
    Deno.writeTextFileSync(`${path}/${name}`, "12345");
  }
  assert.equal(logBytesOf(path), 10);
  assert.ok(Number.isFinite(diskSpaceOf(path).freeBytes));
  assert.equal(diskSpaceOf(`${path}/missing`).freeBytes, Infinity);
});
