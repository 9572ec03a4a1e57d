// The command cases over RESP and text, and behaviour that needs more than a call and its reply.
import assert from "node:assert/strict";
import { connect, ErrorReply, plain, type RespClient } from "../support/clients/resp_client.ts";
import { until } from "../support/polling.ts";
import { startServer } from "../support/servers/server.ts";
import { ServerClock } from "../support/servers/server_clock.ts";
import { CASES, textLine } from "./command_cases.ts";
import { sharedServer } from "../support/servers/shared_server.ts";
import { equalBulk, pattern, WAIT_MS } from "./commands_setup.ts";

const BIG = 3_000_000;

Deno.test("the command cases pass over RESP and the text protocol", async (t) => {
  using clock = new ServerClock();
  await using server = await startServer({ workers: 2, clock });
  for (const { name, calls, inText } of CASES) {
    await t.step(`${name}, RESP`, async () => {
      using client = await connect(server.port);
      await client.command("FLUSHALL");
      for (const [args, reply] of calls) {
        assert.deepEqual(plain(await client.command(...args)), reply, args.join(" "));
      }
    });
    await t.step(`${name}, RESP in one pipeline`, async () => {
      using client = await connect(server.port);
      await client.command("FLUSHALL");
      const replies = await client.pipeline(calls.map(([args]) => args));
      assert.deepEqual(replies.map(plain), calls.map(([, reply]) => reply));
    });
    if (inText === false) continue;
    await t.step(`${name}, text`, async () => {
      using client = await connect(server.port);
      await client.command("FLUSHALL");
      for (const [args, reply, text] of calls) {
        await client.send(`${args.join(" ")}\n`);
        const line = new TextDecoder().decode(await client.readRaw("\n"));
        assert.equal(line, `${text ?? textLine(reply)}\n`, args.join(" "));
      }
    });
  }
});

Deno.test("a text session answers line by line", async () => {
  using clock = new ServerClock();
  await using server = await startServer({ clock });
  using client = await connect(server.port);
  await client.send(
    'SET a hello world EX 10\nGET a\nPUT b 2 EX 5\nMGET a b c\nDEL b\nGET b\n\nSET m {"score": 0.95} ' +
      "EX 3600\nGET m\nTTL m\nINCR n\nDELETE n\nFOO\nSET k EX 5\nGET k\n",
  );
  await client.closeWrite();
  assert.equal(
    new TextDecoder().decode(await client.readToEnd()),
    'OK\nhello world\nOK\nhello world 2 EX 5 (nil)\nOK\n(nil)\nOK\n{"score": 0.95}\n3600\n1\nOK\n' +
      "ERROR: Unknown command\nOK\nEX 5\n",
  );
});

Deno.test("commands treat large values as they do small ones", async () => {
  using clock = new ServerClock();
  await using server = await startServer({ workers: 2, clock });
  using client = await connect(server.port);
  const one = pattern(BIG, 1), two = pattern(BIG + 77, 2), small = pattern(100, 3);

  assert.equal(await client.command("STRLEN", "v"), 0);
  assert.equal(plain(await client.command("SET", "v", one)), "+OK");
  await equalBulk(client, "v", one);
  assert.equal(await client.command("STRLEN", "v"), BIG);
  assert.deepEqual(await client.command("GETSET", "v", two), one);
  assert.deepEqual(await client.command("SET", "v", small, "GET", "EX", "100"), two);
  assert.equal(await client.command("TTL", "v"), 100);
  await equalBulk(client, "v", small);
  assert.deepEqual(await client.command("SET", "v", one, "GET", "KEEPTTL"), small);
  assert.equal(await client.command("TTL", "v"), 100);
  assert.ok(await client.command("INCR", "v") instanceof ErrorReply);
  assert.equal(await client.command("SETNX", "v", two), 0);
  assert.equal(await client.command("SETNX", "w", two), 1);
  assert.equal(plain(await client.command("SETEX", "x", "50", one)), "+OK");
  const block = pattern(200_000, 7), other = pattern(200_000, 8);
  assert.equal(plain(await client.command("SET", "z", block)), "+OK");
  assert.equal(await client.command("SET", "z", one, "IFEQ", other), null);
  await equalBulk(client, "z", block);
  assert.equal(plain(await client.command("SET", "z", one, "IFEQ", block)), "+OK");
  await equalBulk(client, "z", one);
  assert.equal(
    plain(await client.command("SET", "z", small, "IFEQ", one)),
    "-ERR IFEQ compares with at most 262144 bytes",
  );
  assert.equal(await client.command("DEL", "z"), 1);
  assert.deepEqual(await client.command("MGET", "v", "nosuch", "w", "x"), [one, null, two, one]);
  assert.equal(plain(await client.command("MSET", "v", two, "y", small, "w", one)), "+OK");
  assert.deepEqual(await client.command("MGET", "v", "y", "w"), [two, small, one]);
  assert.deepEqual(await client.command("GETDEL", "v"), two);
  assert.equal(await client.command("GET", "v"), null);

  let whole = new Uint8Array(0);
  for (const part of [small, one, small, pattern(16_384, 4), pattern(1, 5), two]) {
    const next = new Uint8Array(whole.length + part.length);
    next.set(whole);
    next.set(part, whole.length);
    whole = next;
    assert.equal(await client.command("APPEND", "a", part), whole.length);
    await equalBulk(client, "a", whole);
  }
  assert.equal(await client.command("DEL", "a", "w", "x", "y"), 4);
  assert.match(String(plain(await client.command("INFO", "memory"))), /\r\npinned_blocks:0\r\n/);
});

Deno.test("APPEND stops at the longest value", async () => {
  await using server = await startServer({ flags: ["--max-value-bytes", "100000"] });
  using client = await connect(server.port);
  assert.equal(await client.command("APPEND", "a", pattern(60_000, 1)), 60_000);
  assert.equal(
    plain(await client.command("APPEND", "a", pattern(40_001, 1))),
    "-ERR string exceeds maximum allowed size (proto-max-bulk-len)",
  );
  assert.equal(await client.command("APPEND", "a", pattern(40_000, 1)), 100_000);
});

Deno.test("CLIENT LIST and CLIENT KILL reach the clients of every worker", async () => {
  await using server = await startServer({ workers: 3 });
  const clients: RespClient[] = [];
  try {
    for (let i = 0; i < 12; i++) {
      const client = await connect(server.port);
      clients.push(client);
      assert.equal(plain(await client.command("CLIENT", "SETNAME", `c${i}`)), "+OK");
    }
    const ids = await Promise.all(clients.map((client) => client.command("CLIENT", "ID")));
    assert.equal(new Set(ids).size, 12);
    const list = String(plain(await clients[0].command("CLIENT", "LIST")));
    assert.ok(list.endsWith("\n"));
    const lines = list.trimEnd().split("\n");
    assert.equal(lines.length, 12);
    clients.forEach((client, i) => {
      const line = lines.find((each) => each.includes(` name=c${i} `))!;
      assert.ok(line.startsWith(`id=${ids[i]} addr=127.0.0.1:${client.localPort} `), line);
    });
    const two = String(
      plain(await clients[0].command("CLIENT", "LIST", "ID", `${ids[5]}`, `${ids[2]}`)),
    );
    assert.match(two, /^id=\d+ .* name=c5 .*\nid=\d+ .* name=c2 .*\n$/);
    assert.equal(plain(await clients[0].command("CLIENT", "LIST", "TYPE", "pubsub")), "");
    const info = String(plain(await clients[3].command("CLIENT", "INFO")));
    assert.match(info, new RegExp(`^id=${ids[3]} .* name=c3 .* cmd=client\\|info .*\\n$`));

    assert.equal(await clients[0].command("CLIENT", "KILL", "ID", `${ids[7]}`), 1);
    await clients[7].ended(WAIT_MS);
    const address = `127.0.0.1:${clients[8].localPort}`;
    assert.equal(plain(await clients[0].command("CLIENT", "KILL", address)), "+OK");
    await clients[8].ended(WAIT_MS);
    assert.equal(plain(await clients[0].command("CLIENT", "KILL", address)), "-ERR No such client");
    assert.equal(await clients[0].command("CLIENT", "KILL", "MAXAGE", "100000"), 0);
    // Kill all other clients. Then kill the caller mid-pipeline, which closes it after its reply.
    assert.equal(await clients[0].command("CLIENT", "KILL", "TYPE", "normal"), 9);
    for (const client of clients.slice(1)) await client.ended(WAIT_MS);
    assert.equal(plain(await clients[0].command("PING")), "+PONG");
    assert.equal(await clients[0].command("CLIENT", "KILL", "ID", `${ids[0]}`, "SKIPME", "no"), 1);
    await clients[0].ended(WAIT_MS);
  } finally {
    for (const client of clients) client.close();
  }
});

Deno.test("parked commands keep the order of a pipeline's replies", async () => {
  await using server = await sharedServer({ workers: 2 });
  using client = await connect(server.port);
  const replies = await client.pipeline([
    ["SET", "a", "1"],
    ["CLIENT", "LIST"],
    ["GET", "a"],
    ["CLIENT", "KILL", "1.2.3.4:5"],
    ["CLIENT", "LIST", "ID", "abc"],
    ["INCR", "a"],
  ]);
  const [ok, list, got, kill, bad, sum] = replies.map(plain);
  assert.deepEqual(
    [ok, got, kill, bad, sum],
    ["+OK", "1", "-ERR No such client", "-ERR Invalid client ID", 2],
  );
  assert.match(String(list), /^id=/);
});

Deno.test("SCAN visits every key exactly once while nothing changes", async () => {
  await using server = await sharedServer({ workers: 2 });
  using client = await connect(server.port);
  using other = await connect(server.port);
  const names = Array.from({ length: 3000 }, (_, i) => `key:${i}`);
  await client.pipeline(names.map((name) => ["SET", name, "x"]));
  await client.command("SELECT", "1");
  await client.command("SET", "elsewhere", "x");
  const seen: string[] = [];
  let cursor = "0", steps = 0;
  do {
    const reply = plain(await other.command("SCAN", cursor, "COUNT", "50")) as [string, string[]];
    assert.match(reply[0], /^\d{1,16}$/);
    cursor = reply[0];
    seen.push(...reply[1]);
  } while (cursor !== "0" && ++steps < 10_000);
  assert.equal(cursor, "0");
  assert.deepEqual(seen.sort(), names.sort());
});

Deno.test("COMMAND reports Redis's ten fields for every command", async () => {
  await using server = await sharedServer({ workers: 2 });
  using client = await connect(server.port);
  const all = plain(await client.command("COMMAND")) as unknown[][];
  assert.equal(await client.command("COMMAND", "COUNT"), all.length);
  for (const row of all) {
    assert.equal(row.length, 10);
    const [name, arity, flags, first, last, step, categories, tips, keys, subcommands] = row;
    assert.match(String(name), /^[a-z_.]+$/);
    for (const number of [arity, first, last, step]) assert.ok(Number.isInteger(number));
    for (const list of [flags, categories, tips, keys, subcommands]) assert.ok(Array.isArray(list));
    for (const status of flags as string[]) assert.match(status, /^\+[a-z_]+$/);
    for (const status of categories as string[]) assert.match(status, /^\+@[a-z]+$/);
    // A command has key specs exactly if it has a first key position or movable keys.
    const isMovable = (flags as string[]).includes("+movablekeys");
    assert.equal((keys as unknown[]).length > 0, first !== 0 || isMovable, String(name));
  }
  const get = plain(await client.command("COMMAND", "INFO", "GET")) as unknown[][];
  assert.deepEqual(get, [all.find((row) => row[0] === "get")]);
  assert.deepEqual(get[0].slice(0, 7), [
    "get",
    2,
    ["+readonly", "+fast"],
    1,
    1,
    1,
    ["+@read", "+@string", "+@fast"],
  ]);
  const docs = plain(await client.command("COMMAND", "DOCS", "get", "nosuch")) as unknown[];
  assert.equal(docs.length, 2);
  assert.equal(docs[0], "get");
  const keysOf = async (...args: string[]) =>
    plain(await client.command("COMMAND", "GETKEYSANDFLAGS", ...args));
  assert.deepEqual(await keysOf("DELEX", "k"), [["k", ["+RM", "+delete"]]]);
  assert.deepEqual(await keysOf("DELEX", "k", "IFEQ", "v"), [["k", ["+RW", "+delete"]]]);
});

Deno.test("INFO has the fields that clients rely on, in each section", async () => {
  await using server = await startServer({ workers: 2 });
  using client = await connect(server.port);
  await client.pipeline([["SET", "a", "1"], ["SET", "b", "1", "EX", "100"], ["GET", "a"]]);
  const text = await until(
    "the other worker to close the connection that probed the start",
    async () => String(plain(await client.command("INFO"))),
    (info) => !info.includes("\r\nconnected_clients:2\r\n"),
  );
  const fields = new Map(
    text.split("\r\n").filter((line) => line.includes(":")).map((line) => {
      const at = line.indexOf(":");
      return [line.slice(0, at), line.slice(at + 1)];
    }),
  );
  assert.equal(fields.get("redis_version"), "8.4.0");
  assert.equal(fields.get("tcp_port"), String(server.port));
  assert.equal(fields.get("process_id"), String(server.pid));
  assert.match(fields.get("run_id")!, /^[0-9a-f]{40}$/);
  assert.equal(fields.get("connected_clients"), "1");
  assert.match(fields.get("db0")!, /^keys=2,expires=1,avg_ttl=\d+,subexpiry=0$/);
  assert.ok(Number(fields.get("used_memory")) > 0);
  assert.ok(Number(fields.get("used_memory_rss")) > Number(fields.get("used_memory")));
  assert.equal(fields.get("evicted_keys"), "0");
  assert.ok(Number(fields.get("total_net_input_bytes")) > 0);
  assert.ok(Number(fields.get("total_net_output_bytes")) > 0);
  const some = String(plain(await client.command("INFO", "KEYSPACE", "nosuch")));
  assert.match(some, /^# Keyspace\r\ndb0:keys=2,expires=1,[^\n]+\r\n$/);
});
