// suite: long
// The real data directory, when the file system or the process lacks a capability or resource.
import assert from "node:assert/strict";
import { DirectoryDisk, lockDirectory } from "../../../../src/wal/disk/disk.ts";
import { isProgramError, isSyncUnsupported } from "../../../../src/wal/disk/disk_errors.ts";
import { needsLinux, needsUnix } from "../../../support/needs.ts";

/** Linux refuses to sync this directory with EINVAL, as some shared folders do. */
const UNSYNCABLE = "/proc";

Deno.test(
  "syncDirectory() accepts a file system that cannot sync directories",
  needsLinux("/proc"),
  () => {
    {
      using directory = Deno.openSync(UNSYNCABLE, { read: true });
      assert.throws(() => directory.syncSync(), { code: "EINVAL" });
    }
    new DirectoryDisk(UNSYNCABLE).syncDirectory();
  },
);

Deno.test("syncDirectory() throws real disk errors", () => {
  const path = Deno.makeTempDirSync();
  Deno.removeSync(path);
  assert.throws(() => new DirectoryDisk(path).syncDirectory(), Deno.errors.NotFound);
  assert.ok(!isSyncUnsupported(Object.assign(new Error("Input/output error"), { code: "EIO" })));
});

Deno.test(
  "isProgramError() distinguishes the system's EINVAL, which is a TypeError, from a bug",
  needsLinux("/proc"),
  () => {
    using directory = Deno.openSync(UNSYNCABLE, { read: true });
    try {
      directory.syncSync();
      assert.fail("it was synced");
    } catch (error) {
      assert.ok(error instanceof TypeError);
      assert.ok(!isProgramError(error));
    }
    assert.ok(isProgramError(new TypeError("undefined is not a function")));
  },
);

Deno.test("release() frees a directory even if unlocking fails, as it can on Windows", () => {
  const directory = Deno.makeTempDirSync(), { prototype } = Deno.FsFile, { unlockSync } = prototype;
  prototype.unlockSync = () => {
    throw new Error("Lock violation. (os error 33)");
  };
  try {
    for (let i = 0; i < 2; i++) {
      const lock = lockDirectory(directory);
      assert.ok("ok" in lock, JSON.stringify(lock));
      lock.ok.release();
    }
  } finally {
    prototype.unlockSync = unlockSync;
    Deno.removeSync(directory, { recursive: true });
  }
});

Deno.test(
  "a released directory can be locked again at once, even while processes are being spawned",
  needsUnix("fork()"),
  async () => {
    const directory = Deno.makeTempDirSync();
    const url = new URL("./spawning_worker.ts", import.meta.url);
    const worker = new Worker(url, { type: "module" });
    try {
      await new Promise((resolve) => worker.onmessage = resolve);
      for (let i = 0; i < 3000; i++) {
        const lock = lockDirectory(directory);
        assert.ok("ok" in lock, `lock ${i}: ${JSON.stringify(lock)}`);
        lock.ok.release();
      }
    } finally {
      worker.terminate();
      Deno.removeSync(directory, { recursive: true });
    }
  },
);
