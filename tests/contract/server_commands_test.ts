// suite: long
// Redis's behaviour for commands that each need a server in a particular state.
import assert from "node:assert/strict";
import { memoryFull } from "../../src/protocol/error_replies.ts";
import { connect, ErrorReply, plain } from "../support/clients/resp_client.ts";
import { startServer } from "../support/servers/server.ts";
import { sharedServer } from "../support/servers/shared_server.ts";
import { equalBulk, pattern, WAIT_MS } from "./commands_setup.ts";

Deno.test("at full memory, SET GET and GETSET keep the old value and reply only with OOM", async () => {
  await using server = await startServer({
    workers: 1,
    flags: ["--maxmemory-policy", "noeviction"],
  });
  using client = await connect(server.port);
  const old = pattern(200_000, 1);
  await client.command("SET", "block", old);
  await client.command("SET", "inline", "old");
  await client.command("SET", "n", "5");
  const before = String(plain(await client.command("CONFIG", "GET", "maxmemory")));
  const least = String(16 * 1024 * 1024);
  assert.equal(plain(await client.command("CONFIG", "SET", "maxmemory", least)), "+OK", before);
  // Fill the remaining memory with values of every size that the calls below need.
  const sizes = [1_000_000, 65_536, 4_000, 100, 1];
  for (const size of sizes) {
    for (let i = 0, full = false; !full && i < 400_000; i += 100) {
      const calls = Array.from(
        { length: 100 },
        (_, j) => ["SET", `f:${size}:${i + j}`, "x".repeat(size)],
      );
      full = (await client.pipeline(calls)).some((reply) => reply instanceof ErrorReply);
    }
  }
  const oom = `-${memoryFull(false)}`;
  const large = pattern(300_000, 2);
  const replies = await client.pipeline([
    ["GETSET", "block", large],
    ["SET", "block", large, "GET"],
    ["GETSET", "inline", large],
    ["MSET", "inline", large, "block", large],
    ["APPEND", "inline", large],
    ["GET", "inline"],
    ["INCR", "n"],
    ["PING"],
  ]);
  assert.deepEqual(replies.slice(0, 5).map(plain), [oom, oom, oom, oom, oom]);
  assert.deepEqual(replies.slice(5).map(plain), ["old", 6, "+PONG"]);
  await equalBulk(client, "block", old);
  // The rejected commands must not leak pins or pages.
  assert.match(String(plain(await client.command("INFO", "memory"))), /\r\npinned_blocks:0\r\n/);
  assert.equal(plain(await client.command("FLUSHALL")), "+OK");
  assert.equal(plain(await client.command("SET", "block", large)), "+OK");
});

Deno.test("QUIT answers OK and closes, whatever follows it", async () => {
  await using server = await sharedServer({ workers: 2 });
  using client = await connect(server.port);
  await client.send("*1\r\n$4\r\nQUIT\r\n*1\r\n$4\r\nPING\r\n");
  assert.equal(new TextDecoder().decode(await client.readToEnd(WAIT_MS)), "+OK\r\n");
  using text = await connect(server.port);
  await text.send("PING\nQUIT\nPING\n");
  assert.equal(new TextDecoder().decode(await text.readToEnd(WAIT_MS)), "PONG\nOK\n");
});

Deno.test("SHUTDOWN ends the server with exit code 0 and without a reply", async () => {
  for (const args of [["SHUTDOWN"], ["shutdown", "nosave", "now", "force"]]) {
    await using server = await startServer({ workers: 2 });
    using client = await connect(server.port);
    await client.send(`${args.join(" ")}\r\n`);
    assert.equal((await client.readToEnd(WAIT_MS)).length, 0);
    assert.equal(await server.exit(WAIT_MS), 0);
  }
});

Deno.test("SHUTDOWN SAVE is rejected by a server without a WAL, which keeps running", async () => {
  await using server = await startServer({ workers: 1 });
  using client = await connect(server.port);
  assert.match(String(plain(await client.command("SHUTDOWN", "SAVE"))), /^-ERR .*--persistence/);
  assert.equal(plain(await client.command("PING")), "+PONG");
});

Deno.test("AUTH and HELLO authenticate a client, and RESET deauthenticates it", async () => {
  await using server = await startServer({ env: { MAYFLY_REQUIREPASS: "sesame" } });
  using client = await connect(server.port);
  const calls: [string[], string][] = [
    [["GET", "a"], "-NOAUTH Authentication required."],
    [["CLIENT", "ID"], "-NOAUTH Authentication required."],
    [["HELLO", "2"], "-NOAUTH HELLO must be called with the client already authenticated, "],
    [["AUTH", "wrong"], "-WRONGPASS invalid username-password pair or user is disabled."],
    [["AUTH", "other", "sesame"], "-WRONGPASS "],
    [["HELLO", "2", "AUTH", "default", "wrong", "SETNAME", "x"], "-WRONGPASS "],
    [["AUTH", "a", "b", "c"], "-ERR syntax error"],
    [["GET", "a"], "-NOAUTH "],
    [["AUTH", "sesame"], "+OK"],
    [["SET", "a", "1"], "+OK"],
    [["CLIENT", "GETNAME"], "null"],
    [["AUTH", "wrong"], "-WRONGPASS "],
    [["GET", "a"], "1"],
    [["RESET"], "+RESET"],
    [["GET", "a"], "-NOAUTH "],
    [["AUTH", "default", "sesame"], "+OK"],
    [["GET", "a"], "1"],
    [["CONFIG", "GET", "requirepass"], "requirepass,"],
  ];
  for (const [args, start] of calls) {
    const reply = String(plain(await client.command(...args)));
    assert.ok(reply.startsWith(start), `${args.join(" ")}: ${reply}`);
  }
  assert.ok(!server.output().stderr.includes("sesame"));
  using other = await connect(server.port);
  const hello = plain(
    await other.command("HELLO", "2", "AUTH", "default", "sesame", "SETNAME", "me"),
  );
  assert.ok(Array.isArray(hello));
  const fields = new Map(Array.from({ length: 7 }, (_, i) => [hello[i * 2], hello[i * 2 + 1]]));
  assert.equal(hello.length, 14);
  assert.ok(Number.isInteger(fields.get("id")));
  assert.deepEqual(
    [...fields].filter(([name]) => name !== "id"),
    [
      ["server", "redis"],
      ["version", "8.4.0"],
      ["proto", 2],
      ["mode", "standalone"],
      ["role", "master"],
      ["modules", []],
    ],
  );
  assert.equal(plain(await other.command("CLIENT", "GETNAME")), "me");
});

Deno.test("STATS returns its counters as one line of JSON", async () => {
  await using server = await sharedServer({ workers: 2 });
  using client = await connect(server.port);
  await client.pipeline([["SET", "a", "1"], ["GET", "a"], ["GET", "a"], ["MGET", "a", "b"]]);
  await client.command("PING");
  const text = String(plain(await client.command("STATS")));
  assert.ok(!text.includes("\n"));
  const stats = JSON.parse(text);
  assert.equal(stats.cache_hits, 3);
  assert.equal(stats.cache_misses, 1);
  assert.equal(stats.hit_rate, 75);
  assert.ok(stats.total_requests >= 5, text);
  assert.equal(stats.keys, 1);
  assert.equal(stats.workers, 2);
  assert.equal(stats.connections_per_worker.length, 2);
  assert.deepEqual(Object.keys(stats.histogram), [
    "<1ms",
    "<5ms",
    "<10ms",
    "<50ms",
    "<100ms",
    ">=100ms",
  ]);
  for (const name of ["avg", "p50", "p95", "p99"]) {
    assert.ok(stats[`${name}_latency_us`] > 0, `${name}: ${text}`);
  }
  for (const name of ["p99_tail_events", "batch_avg_size", "uptime_seconds"]) {
    assert.equal(typeof stats[name], "number", name);
  }
  assert.equal(typeof stats.p50_less_than_1ms, "boolean");
});

Deno.test("CONFIG SET changes all of its parameters or none", async () => {
  await using server = await sharedServer({ workers: 2 });
  using client = await connect(server.port);
  const set = (...args: string[]) => client.command("CONFIG", "SET", ...args);
  assert.equal(plain(await set("timeout", "11", "maxclients", "500")), "+OK");
  assert.ok((await set("timeout", "12", "maxclients", "x")) instanceof ErrorReply);
  assert.ok((await set("timeout", "12", "nosuch", "1")) instanceof ErrorReply);
  assert.deepEqual(
    plain(await client.command("CONFIG", "GET", "timeou?", "maxclients")),
    ["maxclients", "500", "timeout", "11"],
  );
  assert.equal(plain(await set("maxmemory", "64mb")), "+OK");
  using other = await connect(server.port);
  assert.match(String(plain(await other.command("INFO", "memory"))), /\r\nmaxmemory:67108864\r\n/);
});
