// What a client of SYNC receives when the backup waits or fails.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { RdbTransfer } from "../../../../src/commands/backup/rdb_transfer.ts";
import { ProcessState } from "../../../../src/config/settings.ts";
import { EngineClient } from "../../../support/engine/engine_client.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { until } from "../../../support/polling.ts";

/** A server with 3 MB of values, whose temporary file cannot be written. */
async function startServer() {
  const { engine } = new EnginePath();
  const { store, services } = engine;
  const client = new EngineClient(engine);
  const file = { closeCount: 0 };
  services.prepareScratchFile = () =>
    Promise.resolve(() => ({
      write: () => assert.fail("the disk\nis full"),
      read() {},
      close: () => void file.closeCount++,
    }));
  await client.pipeline(Array.from({ length: 3000 }, (_, i) => ["SET", `k${i}`, "v".repeat(1000)]));
  const pushed: Uint8Array[] = [];
  const receive = async (previous: Promise<unknown> = Promise.resolve()): Promise<string> => {
    pushed.length = 0;
    Object.assign(client.session, { push: (bytes: Uint8Array) => pushed.push(bytes) });
    await new RdbTransfer({ store, services, runners: engine }, client.session).send({}, previous);
    return Buffer.concat(pushed).toString("latin1").trimStart();
  };
  return { client, file, pushed, receive, store, settings: services.settings };
}

Deno.test("a backup that cannot write its file sends an error, and releases the store", async () => {
  const { client, file, receive, store } = await startServer();
  assert.equal(await receive(), "-ERR the backup failed: the disk is full\r\n");
  assert.deepEqual([file.closeCount, store.watchCount()], [1, 0]);
  await client.command("FLUSHALL");
  assert.match(await receive(), /^\$EOF:(\w{40})\r\nREDIS[^]*\1$/);
});

Deno.test("a backup sends empty lines while it waits for the previous one", async () => {
  const { client, pushed, receive } = await startServer();
  await client.command("FLUSHALL");
  const previous = Promise.withResolvers<void>();
  const received = receive(previous.promise);
  await until("something is sent", () => pushed.length > 0);
  assert.match(Buffer.concat(pushed).toString(), /^\n+$/);
  previous.resolve();
  assert.match(await received, /^\$EOF:/);
});

Deno.test("a backup fails if its node begins to reload", async () => {
  const { client, receive, settings } = await startServer();
  await client.command("FLUSHALL");
  settings.state = ProcessState.STARTING;
  assert.match(await receive(), /^-ERR the backup failed: this node is reloading/);
});
