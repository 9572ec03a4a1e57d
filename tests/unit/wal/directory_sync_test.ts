// Directory syncs under Windows' rule that only a handle with write access can be flushed.
import assert from "node:assert/strict";

const DISK = new URL("../../../src/wal/disk/disk.ts", import.meta.url);

/** Syncs a directory in a process whose file API enforces that rule. */
async function syncAs(platform: string): Promise<string> {
  const code = `
    import { DirectoryDisk } from "${DISK}";
    Deno.openSync = (_path, { write }) => ({
      syncSync: () => console.log(write ? "synced" : "access denied"),
      close() {},
    });
    new DirectoryDisk("data").syncDirectory();`;
  const { stdout } = await new Deno.Command(Deno.execPath(), {
    args: ["eval", code],
    env: { MAYFLY_TEST_PLATFORM: platform },
  }).output();
  return new TextDecoder().decode(stdout).trim();
}

Deno.test("syncDirectory() opens the directory for writing on Windows, and only there", async () => {
  assert.equal(await syncAs("windows-x86_64"), "synced");
  assert.equal(await syncAs("linux-x86_64"), "access denied");
});
