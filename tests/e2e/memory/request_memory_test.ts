// suite: long, alone
// The memory of one large request is returned, although no similar request follows it.
import assert from "node:assert/strict";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { needsLinux } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { statusMib } from "../../support/servers/process_memory.ts";
import { startServer } from "../../support/servers/server.ts";

/** Compiled code and pooled buffers stay. Each case allocates about twice as much, or more. */
const KEPT_MIB = 30;

const CASES: Readonly<Record<string, (client: RespClient, httpPort: number) => Promise<void>>> = {
  async "a script, after V8 has optimized the calls of its interpreter"(client) {
    const calls = Array(1000).fill(["EVAL", "return redis.call('incr', 'n')", "0"]);
    for (let i = 0; i < 30; i++) await client.pipeline(calls);
    const script = "local t = {} for i = 1, 600 do t[i] = string.rep('x', 1e5) .. i end return #t";
    assert.equal(Number(plain(await client.command("EVAL", script, "0"))), 600);
  },
  async "a script that does not compile"(client) {
    const reply = await client.command("SCRIPT", "LOAD", `x x '${"x".repeat(6e7)}`);
    assert.match(String(plain(reply)), /Error compiling/);
  },
  async "long transactions"(client) {
    const text = "x".repeat(10_000);
    for (const write of [["ZADD", "zset", "1"], ["HSET", "hash", "field"], ["SET", "key"]]) {
      await client.pipeline([["MULTI"], ...Array(2500).fill([...write, text])]);
      assert.equal((await client.command("EXEC") as unknown[]).length, 2500);
    }
  },
  async "DUMP of a large value"(client) {
    await client.command("SET", "key", new Uint8Array(6e7).fill(120));
    assert.ok((await client.command("DUMP", "key") as Uint8Array).length > 6e7);
  },
  async "SORT with STORE"(client) {
    await client.pipeline(Array(3000).fill(["RPUSH", "list", "x".repeat(20_000)]));
    assert.equal(plain(await client.command("SORT", "list", "BY", "none", "STORE", "to")), 3000);
  },
  async "HTTP commands and their replies"(_, httpPort) {
    const text = "x".repeat(15_000), texts = Array(1000).fill(text);
    const commands = [
      ["ZADD", "zset", ...texts.flatMap((each) => ["1", each])],
      ["HSET", "hash", ...texts],
      ["HMGET", "hash", ...texts],
      ["SET", "key", texts.join("")],
    ];
    for (const command of commands) {
      const response = await fetch(`http://127.0.0.1:${httpPort}/v1/command`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify(command),
      });
      await response.bytes();
      assert.equal(response.status, 200);
    }
  },
};

for (const [name, run] of Object.entries(CASES)) {
  Deno.test(`RSS falls back after ${name}`, needsLinux("/proc"), async () => {
    await using server = await startServer({ workers: 1, flags: ["--maxmemory", "1gb"] });
    using client = await connect(server.port, { timeoutMs: 60_000 });
    // The code for Lua and HTTP is loaded on first use, and stays.
    await client.command("EVAL", "return 1", "0");
    await (await fetch(`http://127.0.0.1:${server.httpPort}/v1/keys/none/ttl`)).bytes();
    const beforeMib = statusMib(server, "RssAnon");
    await run(client, server.httpPort!);
    await client.command("FLUSHALL");
    const grownMib = () => statusMib(server, "RssAnon") - beforeMib;
    await until("RSS falls back", grownMib, (mib) => mib < KEPT_MIB, 60_000);
  });
}
