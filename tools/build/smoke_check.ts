// The smoke check of a build: it serves RESP, HTTP and scripts, keeps its data across a restart,
// compresses values, and has hits in the model proxy and the disk cache.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import {
  askOnce,
  Connection,
  type Endpoint,
  type Reply,
  withTimeout,
} from "../../src/cli/client/connection.ts";

/**
 * The variables with which the check configures the server. `docker run` must name each with `--env`.
 * MAYFLY_DATA_DIR is left out, because it is a folder of the host.
 */
export const SMOKE_VARIABLES = [
  "MAYFLY_COMPRESS_MIN_BYTES",
  "MAYFLY_PROXY",
  "MAYFLY_PROXY_PORT",
  "MAYFLY_PROXY_PASSWORD",
  "MAYFLY_MAXMEMORY",
  "MAYFLY_DISK_CACHE",
] as const;

type Variables = Readonly<Record<string, string>>;
type SmokeVariables = Partial<Record<typeof SMOKE_VARIABLES[number] | "MAYFLY_DATA_DIR", string>>;
type Ask = (...command: string[]) => Promise<Reply>;

/** A command that starts a server on `port` and `httpPort`. `proxyPort` is any free port. */
export interface ServerCommand {
  readonly program: string;
  readonly args: string[];
  /** Added to this process's environment. */
  readonly env: Variables;
  readonly port: number;
  readonly httpPort: number;
  readonly proxyPort: number;
}

const HOST = "127.0.0.1";
/** The first start of a checkout downloads packages and compiles the source. */
const START_MS_MAX = 180_000;
const REPLY_MS_MAX = 60_000;
const POLL_MS = 50;

/** Runs the whole check, and throws at the first failure. */
export async function checkServer(command: ServerCommand): Promise<void> {
  // Neither this process nor the server may send local requests to an HTTP proxy.
  Deno.env.set("NO_PROXY", HOST);
  await checkRestart(command);
  console.log("The server kept its data across a restart.");
  await checkCaches(command);
  console.log("The proxy and the disk cache served hits.");
}

/** Returns `count` different ports that are free now. */
export function unusedPorts(count: number): number[] {
  const listeners = Array.from({ length: count }, () => Deno.listen({ hostname: HOST, port: 0 }));
  const ports = listeners.map(({ addr }) => addr.port);
  for (const listener of listeners) listener.close();
  return ports;
}

async function checkRestart(command: ServerCommand): Promise<void> {
  const value = crypto.randomUUID();
  const url = `http://${HOST}:${command.httpPort}`;
  // Lua, the HTTP API, the dashboard and snapshots are each loaded on first use.
  await withServer(command, {}, async (ask) => {
    assert.equal(await ask("SET", "smoke:snapshot", value), "OK");
    assert.equal(await ask("SAVE"), "OK");
    assert.equal(await ask("SET", "smoke:wal", value), "OK");
    assert.equal(await ask("EVAL", "return 6 * 7", "0"), 42);
    for (const path of ["/healthz", "/openapi.json", "/"]) await request(url + path);
    assert.equal((await request(`${url}/v1/keys/smoke:wal`)).text, value);
    await request(`${url}/v1/keys/smoke:http`, { method: "PUT", body: value });
  });
  await withServer(command, { MAYFLY_COMPRESS_MIN_BYTES: "1kb" }, async (ask) => {
    const keys = ["smoke:snapshot", "smoke:wal", "smoke:http"];
    assert.deepEqual(await ask("MGET", ...keys), [value, value, value]);
    await ask("DEL", ...keys);
    await checkCompression(ask, value.repeat(200));
  });
}

async function checkCompression(ask: Ask, text: string): Promise<void> {
  const key = "smoke:compressed";
  // This noise shrinks too little, so its frame is abandoned midway.
  const noise = String.fromCharCode(...randomBytes(2000).map((byte) => byte & 0x7f));
  for (const value of [text, noise, text]) {
    assert.equal(await ask("SET", key, value), "OK");
    assert.equal(await ask("GET", key), value);
  }
  assert.ok(Number(await ask("MEMORY", "USAGE", key)) < text.length / 2, "nothing was compressed");
  await ask("DEL", key);
}

async function checkCaches(command: ServerCommand): Promise<void> {
  const value = crypto.randomUUID();
  await using model = Deno.serve(
    { hostname: HOST, port: 0, onListen() {} },
    async (call) =>
      (await call.json()).stream
        ? new Response(eventsOf(value), { headers: { "content-type": "text/event-stream" } })
        : Response.json({ choices: [{ message: { content: value }, finish_reason: "stop" }] }),
  );
  const dataDir = Deno.makeTempDirSync({ prefix: "mayfly-smoke-" });
  const env: SmokeVariables = {
    MAYFLY_PROXY: `http://${HOST}:${model.addr.port}`,
    MAYFLY_PROXY_PORT: `${command.proxyPort}`,
    MAYFLY_PROXY_PASSWORD: value,
    MAYFLY_DATA_DIR: dataDir,
    MAYFLY_MAXMEMORY: "16mb",
    MAYFLY_DISK_CACHE: "64mb",
  };
  try {
    await withServer(command, env, async (ask) => {
      for (const stream of [false, true]) await checkProxy(command.proxyPort, value, stream);
      await checkDiskCache(ask, value);
    });
  } finally {
    Deno.removeSync(dataDir, { recursive: true });
  }
}

/** Returns a streamed answer that is long enough to be stored compressed. */
function eventsOf(content: string): string {
  const event = (choice: object): string => `data: ${JSON.stringify({ choices: [choice] })}\n\n`;
  return event({ index: 0, delta: { content } }).repeat(30) +
    event({ index: 0, delta: {}, finish_reason: "stop" }) + "data: [DONE]\n\n";
}

/** `value` is both the proxy's password and the model's answer. */
async function checkProxy(port: number, value: string, stream: boolean): Promise<void> {
  for (const expected of [/fwd=miss/, /; hit/]) {
    const { text, headers } = await request(`http://${HOST}:${port}/v1/chat/completions`, {
      method: "POST",
      headers: { "content-type": "application/json", "x-mayfly-password": value },
      body: JSON.stringify({ model: "m", temperature: 0, messages: [], stream }),
    });
    assert.ok(
      stream ? text === eventsOf(value) : text.includes(value),
      `the proxy answered ${text}`,
    );
    assert.match(headers.get("cache-status") ?? "", expected);
  }
}

async function checkDiskCache(ask: Ask, value: string): Promise<void> {
  // Twice maxmemory, so that the first values are on disk.
  const large = value.repeat(1820);
  for (let i = 0; i < 512; i++) await ask("SET", `smoke:${i}`, large);
  let intactCount = 0;
  for (let i = 0; i < 512; i++) {
    if (await ask("GET", `smoke:${i}`) === large) intactCount++;
  }
  assert.ok(intactCount > 256, `only ${intactCount} values were kept`);
  assert.match(String(await ask("INFO", "all")), /^disk_cache_hits:[1-9]/m);
}

async function request(
  url: string,
  init: RequestInit = {},
): Promise<{ text: string; headers: Headers }> {
  const response = await fetch(url, { ...init, signal: AbortSignal.timeout(REPLY_MS_MAX) });
  const text = await response.text();
  assert.ok(response.ok, `${url} answered ${response.status}: ${text}`);
  return { text, headers: response.headers };
}

async function withServer(
  { program, args, env, port }: ServerCommand,
  moreEnv: SmokeVariables,
  use: (ask: Ask) => Promise<void>,
): Promise<void> {
  const open = () => Deno.connect({ hostname: HOST, port });
  const endpoint: Endpoint = { name: `${HOST}:${port}`, login: null, open };
  // This check writes and sends SHUTDOWN, which must never reach somebody else's server.
  const other = await open().catch(() => null);
  other?.close();
  assert.ok(other === null, `another server already listens on port ${port}`);
  const startedAtMs = performance.now();
  const server = new Deno.Command(program, { args, env: { ...env, ...moreEnv }, stdin: "null" })
    .spawn();
  let hasExited = false;
  const status = server.status.finally(() => hasExited = true);
  try {
    while (await askOnce(endpoint, ["PING"], REPLY_MS_MAX).catch(() => null) !== "PONG") {
      assert.ok(!hasExited, "the server exited during startup");
      assert.ok(performance.now() - startedAtMs < START_MS_MAX, "the server did not start in time");
      await sleep(POLL_MS);
    }
    console.log(`PONG after ${((performance.now() - startedAtMs) / 1000).toFixed(1)} s`);
    using connection = new Connection(endpoint);
    await connection.open();
    const ask: Ask = (...words) =>
      withTimeout(connection, REPLY_MS_MAX, () => connection.ask(words));
    await use(ask);
    await ask("SHUTDOWN").catch(() => {}); // It closes without a reply.
    assert.equal((await status).code, 0, "exit code after SHUTDOWN");
  } finally {
    if (!hasExited) server.kill();
    await status;
  }
}
