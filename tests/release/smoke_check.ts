// Checks that a server starts with default settings, serves, and keeps its data across a restart.
// The workflows run it on every platform:
//
//   deno run -A tests/release/smoke_check.ts                     checks `deno task serve`
//   deno run -A tests/release/smoke_check.ts dist/mayfly serve   checks any other command
//
// The server inherits the environment, so MAYFLY_PORT, MAYFLY_HTTP_PORT and MAYFLY_DATA_DIR apply.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, plain, type RespClient } from "../support/clients/resp_client.ts";

const PORT = Number(Deno.env.get("MAYFLY_PORT") ?? 6379);
const HTTP_URL = `http://127.0.0.1:${Deno.env.get("MAYFLY_HTTP_PORT") ?? 7171}`;
/** The first start downloads packages and compiles the source. */
const START_MS_MAX = 180_000;
const [program, ...args] = Deno.args.length > 0 ? Deno.args : [Deno.execPath(), "task", "serve"];

/** The reply to PING, or null if nothing listens. */
async function ping(): Promise<unknown> {
  try {
    using client = await connect(PORT);
    return plain(await client.command("PING"));
  } catch {
    return null;
  }
}

async function withServer(use: (client: RespClient) => Promise<void>): Promise<void> {
  // This check writes and sends SHUTDOWN, which must never reach somebody else's server.
  assert.equal(await ping(), null, `another server already listens on port ${PORT}`);
  const startedAtMs = performance.now();
  const server = new Deno.Command(program, { args, stdin: "null" }).spawn();
  let hasExited = false;
  const status = server.status.finally(() => hasExited = true);
  try {
    while (await ping() !== "+PONG") {
      assert.ok(!hasExited, "the server exited during startup");
      assert.ok(performance.now() - startedAtMs < START_MS_MAX, "the server did not start in time");
      await sleep(50);
    }
    console.log(`PONG after ${((performance.now() - startedAtMs) / 1000).toFixed(1)} s`);
    using client = await connect(PORT, { timeoutMs: 60_000 });
    await use(client);
    await client.command("SHUTDOWN").catch(() => {}); // It closes without a reply.
    assert.equal((await status).code, 0, "exit code after SHUTDOWN");
  } finally {
    if (!hasExited) server.kill();
  }
}

const value = crypto.randomUUID();

// Lua, the HTTP API, the dashboard and snapshots are each loaded on first use.
await withServer(async (client) => {
  assert.equal(plain(await client.command("SET", "smoke:snapshot", value)), "+OK");
  assert.equal(plain(await client.command("SAVE")), "+OK");
  assert.equal(plain(await client.command("SET", "smoke:wal", value)), "+OK");
  assert.equal(plain(await client.command("EVAL", "return 6 * 7", "0")), 42);
  for (const path of ["/healthz", "/openapi.json", "/"]) {
    const response = await fetch(HTTP_URL + path);
    assert.equal(response.status, 200, `GET ${path}: ${await response.text()}`);
  }
});
await withServer(async (client) => {
  const keys = ["smoke:snapshot", "smoke:wal"];
  assert.deepEqual(plain(await client.command("MGET", ...keys)), [value, value]);
  await client.command("DEL", ...keys);
});
console.log("The server kept its data across a restart.");
