// Checks that a server starts with default settings, serves, and keeps its data across a restart.
// It then checks the model proxy and the disk cache. The workflows run it on every platform:
//
//   deno run -A tests/release/smoke_check.ts                     checks `deno task serve`
//   deno run -A tests/release/smoke_check.ts dist/mayfly serve   checks any other command
//
// The server inherits the environment, so MAYFLY_PORT, MAYFLY_HTTP_PORT and MAYFLY_DATA_DIR apply.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, plain, type RespClient } from "../support/clients/resp_client.ts";
import { freePort } from "../support/servers/free_port.ts";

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

async function withServer(
  use: (client: RespClient) => Promise<void>,
  env: Record<string, string> = {},
): Promise<void> {
  // This check writes and sends SHUTDOWN, which must never reach somebody else's server.
  assert.equal(await ping(), null, `another server already listens on port ${PORT}`);
  const startedAtMs = performance.now();
  const server = new Deno.Command(program, { args, env, stdin: "null" }).spawn();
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

const model = Deno.serve(
  { hostname: "127.0.0.1", port: 0, onListen() {} },
  () => Response.json({ choices: [{ message: { content: value }, finish_reason: "stop" }] }),
);
const proxyPort = freePort(), dataDir = Deno.makeTempDirSync({ prefix: "mayfly-smoke-" });
try {
  await withServer(async (client) => {
    for (const expected of [/fwd=miss/, /; hit/]) {
      const response = await fetch(`http://127.0.0.1:${proxyPort}/v1/chat/completions`, {
        method: "POST",
        headers: { "content-type": "application/json", "x-mayfly-password": value },
        body: JSON.stringify({ model: "m", temperature: 0, messages: [] }),
      });
      assert.ok((await response.text()).includes(value), `the proxy answered ${response.status}`);
      assert.match(response.headers.get("cache-status") ?? "", expected);
    }
    // Twice maxmemory, so that the first values are on disk.
    const large = value.repeat(1820);
    for (let i = 0; i < 512; i++) await client.command("SET", `smoke:${i}`, large);
    let intactCount = 0;
    for (let i = 0; i < 512; i++) {
      if (plain(await client.command("GET", `smoke:${i}`)) === large) intactCount++;
    }
    assert.ok(intactCount > 256, `only ${intactCount} values were kept`);
    assert.match(String(plain(await client.command("INFO", "all"))), /^disk_cache_hits:[1-9]/m);
  }, {
    MAYFLY_PROXY: `http://127.0.0.1:${model.addr.port}`,
    MAYFLY_PROXY_PORT: `${proxyPort}`,
    MAYFLY_PROXY_PASSWORD: value,
    MAYFLY_DATA_DIR: dataDir,
    MAYFLY_MAXMEMORY: "16mb",
    MAYFLY_DISK_CACHE: "64mb",
    NO_PROXY: "127.0.0.1",
  });
} finally {
  await model.shutdown();
  Deno.removeSync(dataDir, { recursive: true });
}
console.log("The proxy and the disk cache served hits.");
