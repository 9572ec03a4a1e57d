// The disk cache never serves other bytes than were last written, in any storage form.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { plain } from "../../support/clients/reply_parser.ts";
import { DiskMover } from "../../support/engine/disk_mover.ts";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { LoggedPath } from "../../support/engine/logged_path.ts";
import { command } from "../../support/engine/replayed_path.ts";

/** A value in its record, a long value, and a block that is read in two chunks. */
const LENGTHS = [5000, 20_000, 500_000];

function open() {
  const logged = new LoggedPath(["--maxmemory", "16mb", "--disk-cache", "64mb"], 2 ** 22);
  const { path } = logged, client = new EngineClient(path.engine, () => logged.write());
  return {
    path,
    file: path.cacheFile!,
    mover: new DiskMover(logged),
    ask: async (...words: string[]) => plain(await client.command(...words)),
    [Symbol.dispose]: () => path.engine.services.diskReader!.close(),
  };
}

Deno.test("a value on disk is a miss if a bit of its first or last byte has flipped", async () => {
  using server = open();
  const { file, mover, ask } = server, bytes = Buffer.from(file.bytes.buffer);
  for (const length of LENGTHS) {
    for (const offset of [0, length - 1]) {
      const key = `<${length} ${offset}>`;
      await ask("SET", key, key.padEnd(length, "v"));
      await mover.moveAll();
      bytes[bytes.indexOf(key) + offset] ^= 1;
      assert.ok(await ask("GET", key) === null, `${key} was served`);
    }
  }
});

Deno.test("a value that is overwritten on its way to disk does not come back", async () => {
  using server = open();
  const { path, file, mover, ask } = server;
  for (const length of LENGTHS) {
    await ask("SET", "key", "o".repeat(length));
    file.before = (operation) => {
      if (operation === "sync") path.replies(command("SETRANGE", "key", `${length - 1}`, "n"));
    };
    mover.moveBatch();
    assert.equal(await ask("GETRANGE", "key", "-2", "-1"), "on", `${length} bytes`);
  }
});
