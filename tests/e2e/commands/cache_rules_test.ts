// Cache rules on a real server with two workers: coalesced and stale reads, and restarts.
import assert from "node:assert/strict";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import {
  connect,
  encodeCommand,
  plain,
  type RespClient,
} from "../../support/clients/resp_client.ts";
import { runMayfly, startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";
import { until } from "../../support/polling.ts";
import { type SharedServer, sharedServer } from "../../support/servers/shared_server.ts";

/** `llm:` waits for longer than a test runs, so a read that returns has not timed out. */
const RULES = [
  "llm:* coalesce=10m",
  "short:* coalesce=300ms",
  "soft:* soft-ttl=50ms coalesce=10m",
].flatMap((rule) => ["--cache-rule", rule]);

class Clients {
  readonly #all: RespClient[] = [];

  constructor(readonly server: SharedServer) {}

  async open(count: number): Promise<RespClient[]> {
    const clients = await Promise.all(
      Array.from({ length: count }, () => connect(this.server.port)),
    );
    this.#all.push(...clients);
    return clients;
  }

  /** The namespace's line of INFO. */
  async figures(name: string): Promise<Record<string, string>> {
    using client = await connect(this.server.port);
    const lines = String(await ask(client, "INFO everything")).split("\r\n");
    const line = lines.find((each) => each.includes(`name="${name}"`)) ?? "";
    return Object.fromEntries(line.split(",").map((field) => field.split("=")));
  }

  async untilWaiting(name: string, count: number): Promise<void> {
    const waiters = async () => (await this.figures(name)).waiters;
    await until(`${count} readers wait`, waiters, (seen) => seen === String(count));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#all) client.close();
    await this.server[Symbol.asyncDispose]();
  }
}

const OPTIONS = { workers: 2, flags: RULES };

async function start(): Promise<Clients> {
  return new Clients(await sharedServer(OPTIONS));
}

async function ask(client: RespClient, line: string): Promise<unknown> {
  return plain(await client.command(...line.split(" ")));
}

Deno.test("the first reader misses, and the others get the value that it stores", async () => {
  await using clients = await start();
  const [holder, ...readers] = await clients.open(9),
    http = `http://127.0.0.1:${clients.server.httpPort}`;
  const cases: [read: string, miss: unknown, write: string, hit: unknown][] = [
    ["GET llm:a", null, "SET llm:a v", "v"],
    ["GETEX llm:b EX 100", null, "SETEX llm:b 5 v", "v"],
    ["HGETALL llm:c", [], "HSET llm:c f v", ["f", "v"]],
    ["JSON.GET llm:d", null, "JSON.SET llm:d $ [1]", "[1]"],
  ];
  for (const [read, miss, write, hit] of cases) {
    assert.deepEqual(await ask(holder, read), miss);
    const replies = Promise.all(readers.map((reader) => ask(reader, read)));
    await clients.untilWaiting("llm", readers.length);
    assert.equal((await clients.figures("llm")).leases, "1");
    await ask(holder, write);
    assert.deepEqual(await replies, readers.map(() => hit));
  }
  const { coalesced, model_calls, leases, rule } = await clients.figures("llm");
  assert.deepEqual(
    [coalesced, model_calls, leases, rule],
    ["32", "4", "0", '"llm:* coalesce 10m"'],
  );
  const metrics = await (await fetch(`${http}/metrics`)).text();
  assert.match(metrics, /^mayfly_namespace_coalesced_reads_total\{namespace="llm"\} 32$/m);
  assert.match(metrics, /^mayfly_namespace_rule\{namespace="llm",rule="llm:\* coalesce=10m"\} 1$/m);
});

Deno.test("HTTP GET takes a lease and waits for one, and HEAD does neither", async () => {
  await using clients = await start();
  const url = `http://127.0.0.1:${clients.server.httpPort}/v1/keys/llm:a`;
  const statusOf = async (init: RequestInit) => {
    const response = await fetch(url, init);
    await response.body?.cancel();
    return response.status;
  };
  assert.equal(await statusOf({ method: "HEAD" }), 404);
  assert.equal(await statusOf({}), 404);
  const waiting = [fetch(url), fetch(url)];
  await clients.untilWaiting("llm", 2);
  assert.equal(await statusOf({ method: "HEAD" }), 404);
  await (await fetch(`${url}?ttl=100`, { method: "PUT", body: "v" })).body?.cancel();
  for (const response of await Promise.all(waiting)) {
    assert.equal(await response.text(), "v");
    assert.match(response.headers.get("mayfly-pttl")!, /^\d{5,6}$/);
  }
});

Deno.test("a wait never blocks a write, and holders, transactions and scripts never wait", async () => {
  await using clients = await start();
  const [holder, other] = await clients.open(2);
  await ask(holder, "GET llm:a");
  assert.equal(await ask(holder, "GET llm:a"), null);
  const inOnePipeline = await other.pipeline([["GET", "llm:a"], ["SET", "x", "1"]]);
  assert.deepEqual(inOnePipeline.map(plain), [null, "+OK"]);

  await other.send(encodeCommand(["GET", "llm:a"]));
  await clients.untilWaiting("llm", 1);
  await other.send(encodeCommand(["GET", "x"]));
  // Each round trip is a chance for the server to end the wait.
  for (let i = 0; i < 20; i++) await ask(holder, "PING");
  await clients.untilWaiting("llm", 1);
  await other.send(encodeCommand(["SET", "y", "v".repeat(2_000_000)]));
  assert.deepEqual([await other.reply(), await other.reply(), await other.reply()].map(plain), [
    null,
    "1",
    "+OK",
  ]);

  assert.deepEqual(plain((await other.pipeline([["MULTI"], ["GET", "llm:a"], ["EXEC"]]))[2]), [
    null,
  ]);
  assert.equal(plain(await other.command("EVAL", "return redis.call('get', 'llm:a')", "0")), null);
  await ask(other, "WATCH llm:a");
  assert.equal(await ask(other, "GET llm:a"), null);
  await ask(other, "UNWATCH");
  await ask(other, "GET llm:b");
  assert.equal(await ask(other, "GET llm:a"), null);
});

Deno.test("readers get a delayed miss if the holder dies or never writes, once for a whole pipeline", async () => {
  await using clients = await start();
  const [dying, silent, reader] = await clients.open(3);
  await ask(dying, "GET short:a");
  dying.close();
  assert.equal(await ask(reader, "GET short:a"), null);

  // The leases outlast the reader's deadline, so 100 separate waits would take 30 s.
  const keys = Array.from({ length: 100 }, (_, i) => `short:${i}`),
    [patient] = await clients.open(1);
  await silent.pipeline(keys.map((key) => ["GETLEASE", key, "LEASE", "600000"]));
  const began = performance.now(),
    replies = await patient.pipeline(keys.map((key) => ["GET", key]));
  assert.deepEqual(replies.map(plain), keys.map(() => null));
  const tookMs = performance.now() - began;
  assert.ok(tookMs >= 290 && tookMs < 15_000, `${tookMs} ms`);
});

Deno.test("DEL passes the lease to one waiter, and a waiter that leaves is forgotten", async () => {
  await using clients = await start();
  const [holder, leaving, ...readers] = await clients.open(5);
  await ask(holder, "GET llm:a");
  const replies = readers.map((reader) => ask(reader, "GET llm:a"));
  const id = await ask(leaving, "CLIENT ID");
  await leaving.send(encodeCommand(["GET", "llm:a"]));
  await clients.untilWaiting("llm", 4);
  await ask(holder, `CLIENT KILL ID ${id}`);
  await clients.untilWaiting("llm", 3);
  await ask(holder, "DEL llm:a");
  assert.equal(await Promise.race(replies), null);
  await clients.untilWaiting("llm", 2);
  await ask(holder, "SET llm:a v");
  assert.deepEqual((await Promise.all(replies)).sort(), [null, "v", "v"]);
});

Deno.test("after soft-ttl one reader misses and all others get the stale value", async () => {
  using clock = new ServerClock();
  await using clients = new Clients(await startServer({ ...OPTIONS, clock }));
  const [first, second, reading, tracking] = await clients.open(4);
  await ask(first, "ACL SETUSER reader on nopass ~* +@read");
  await ask(reading, "AUTH reader x");
  await ask(tracking, "HELLO 3");
  await ask(tracking, "CLIENT TRACKING ON");
  await ask(first, "SET soft:a old");
  await ask(first, "HSET soft:h f old");
  clock.advance(49);
  assert.equal(await ask(first, "GET soft:a"), "old");
  clock.advance(2);
  assert.deepEqual(
    [await ask(reading, "GET soft:a"), await ask(tracking, "GET soft:a")],
    ["old", "old"],
  );
  assert.match(String(await ask(first, "GET soft:h")), /WRONGTYPE/);
  assert.deepEqual(plain((await first.pipeline([["MULTI"], ["GET", "soft:a"], ["EXEC"]]))[2]), [
    "old",
  ]);
  const inOnePipeline = await first.pipeline([
    ["GET", "x"],
    ["GET", "soft:a"],
    ["HGETALL", "soft:h"],
  ]);
  assert.deepEqual(inOnePipeline.map(plain), [null, null, []]);
  assert.equal(await ask(second, "GET soft:a"), "old");
  assert.deepEqual(await ask(second, "HGETALL soft:h"), ["f", "old"]);
  assert.equal((await clients.figures("soft")).stale_hits, "4");
  await ask(first, "CONFIG SET cache-rule soft:*\tsoft-ttl=1h");
  await ask(first, "SET soft:a new");
  await ask(first, "HSET soft:h f new");
  assert.deepEqual(
    [await ask(second, "GET soft:a"), await ask(second, "HGETALL soft:h")],
    ["new", [
      "f",
      "new",
    ]],
  );
});

Deno.test("a shutdown answers waiting readers", async () => {
  await using clients = new Clients(await startServer(OPTIONS));
  const [holder, reader] = await clients.open(2);
  await ask(holder, "GET llm:a");
  const reply = ask(reader, "GET llm:a");
  await clients.untilWaiting("llm", 1);
  await holder.send(encodeCommand(["SHUTDOWN"]));
  assert.equal(await reply, null);
});

Deno.test("a bad rule stops the start, and CONFIG SET keeps the old rules", async () => {
  const { code, stderr } = await runMayfly(["serve", "--cache-rule", "llm:* coalesce=3"]);
  assert.notEqual(code, 0);
  assert.match(stderr, /--cache-rule is invalid: "llm:\*": coalesce must be a time/);
  await using clients = await start();
  const [client] = await clients.open(1), before = await ask(client, "CONFIG GET cache-rule");
  assert.match(
    String(plain(await client.command("CONFIG", "SET", "cache-rule", "a* ttl=1s"))),
    /unknown option "ttl"/,
  );
  assert.deepEqual(await ask(client, "CONFIG GET cache-rule"), before);
});

Deno.test("after kill -9 and without rules, no older value reappears and max-age still holds", async () => {
  using clock = new ServerClock();
  using directory = new DataDirectory();
  const flags = directory.flags("always");
  {
    await using server = await startServer({ clock, flags });
    using client = await connect(server.port);
    await ask(client, "MSET kv:a old kv:untouched old");
    await ask(client, "SAVE");
    await client.command("CONFIG", "SET", "cache-rule", "kv:* persist=no llm:* max-age=1h");
    await ask(client, "MSET kv:a new kv:b new llm:a v");
    await server.kill();
  }
  await using server = await startServer({ clock, flags });
  using client = await connect(server.port);
  assert.deepEqual(await ask(client, "MGET kv:a kv:b kv:untouched llm:a"), [
    null,
    null,
    "old",
    "v",
  ]);
  await ask(client, "EXPIRE llm:a 100000");
  assert.equal(await ask(client, "TTL llm:a"), 3600);
});
