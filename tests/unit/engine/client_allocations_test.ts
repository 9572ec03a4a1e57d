// suite: long, alone
// Short requests that ask for much memory get an error before it is allocated, and large ordinary
// ones still work.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { latin1 } from "../../../src/bytes/latin1.ts";
import { StreamId } from "../../../src/bytes/stream_id.ts";
import * as limits from "../../../src/limits.ts";
import { RestoredElements } from "../../../src/rdb/list.ts";
import { RDB_VERSION, readPayload, withFooter } from "../../../src/rdb/payload.ts";
import { RestoredStream, type StreamGroup, writeStream } from "../../../src/rdb/stream.ts";
import { RdbWriter } from "../../../src/rdb/writer.ts";
import { encodeCommands, EngineClient } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";

type Run = (...words: (string | readonly string[])[]) => Promise<string>;

const MIB = 2 ** 20;
const times = (count: number, word: string): string[] => Array(count).fill(word);
const numbered = (count: number, prefix: string): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${i}`);

/** Returns a function that connects a client. Replies are limited to 4 MiB. */
function start(): () => Run {
  const { engine } = new EnginePath(null, ["--maxmemory", "128mb"]);
  engine.services.settings.clientOutputBytesMax = 4 * MIB;
  return () => {
    const client = new EngineClient(engine);
    return async (...words) =>
      Buffer.from(await client.send(encodeCommands([words.flat()]))).toString("latin1");
  };
}

function payloadOf(write: (writer: RdbWriter) => void): Uint8Array {
  const writer = new RdbWriter();
  write(writer);
  return withFooter(writer, RDB_VERSION);
}

/** Runs `use`, and asserts that RSS has grown by less than this. */
async function within<Result>(mib: number, use: () => Result): Promise<Awaited<Result>> {
  const before = Deno.memoryUsage().rss, result = await use();
  const grown = (Deno.memoryUsage().rss - before) / MIB;
  assert.ok(grown < mib, `RSS grew by ${grown} MiB`);
  return result;
}

Deno.test("JSON commands walk a large array without an object for each element", async () => {
  const run = start()(), count = 2_000_000;
  await run("JSON.SET", "a", "$", `[${"0,".repeat(count)}1]`);
  await within(80, async () => {
    assert.equal(await run("JSON.ARRINDEX", "a", ".", "1"), `:${count}\r\n`);
    assert.match(await run("JSON.GET", "a", "$[-1:]"), /\[1\]/);
    assert.equal(await run("JSON.ARRTRIM", "a", ".", "-2", "-1"), ":2\r\n");
  });
  assert.match(await run("JSON.GET", "a"), /\[0,1\]/);
});

Deno.test("JSON.SET and JSON.MERGE handle duplicate and escaped names in a large object", async () => {
  const run = start()(), members = numbered(50_000, '"k').map((name) => `${name}":1`);
  await run("JSON.SET", "o", "$", `{"a":1,"b":{"x":1},${members},"\\u0061":2}`);
  await run("JSON.MERGE", "o", "$", '{"k1":null,"b":{"y":{"z":null}},"c\\n":3}');
  const expected = `{"a":2,"b":{"x":1,"y":{}},${members.toSpliced(1, 1)},"c\\n":3}`;
  assert.ok(await run("JSON.GET", "o") === `$${expected.length}\r\n${expected}\r\n`);
});

Deno.test("JSON paths that repeat a match cannot multiply a reply or a document", async () => {
  const run = start()(), many = `[${times(1000, "0")}]`, text = `"${"x".repeat(100_000)}"`;
  await run("JSON.SET", "j", "$", `[[[${text}],{${text}:1}]]`);
  const objects = "[1,1]";
  for (
    const words of [
      ["JSON.GET", "j", `$${many}${many}`],
      ["JSON.GET", "j", numbered(100, "$[0:1").map((path) => `${path}]`)],
      ["JSON.RESP", "j", `$${many}${many}`],
      ["JSON.OBJKEYS", "j", `$${many}${objects}`],
      ["JSON.ARRPOP", "j", `$${many}${many}`],
    ]
  ) assert.match(await run(...words), /^-TOOLARGE /, words.slice(0, 2).join(" "));
  assert.match(await run("JSON.MGET", times(500, "j"), "$[0]"), /-TOOLARGE /);
  const longPaths = numbered(100, `$.${"a".repeat(16_000)}`);
  assert.match(await run("JSON.GET", "j", longPaths), /^-ERR the paths are longer than/);
  await run("JSON.SET", "m", "$", `[${times(4000, "[1]")}]`);
  assert.match(await run("JSON.MERGE", "m", "$[*]", `{"a":${text}}`), /^-OOM /);
  assert.match(await within(100, () => run("JSON.ARRAPPEND", "m", "$[*]", text)), /^-OOM /);
});

Deno.test("repeated fields, keys and IDs cannot multiply a reply beyond its limit", async () => {
  const run = start()(), value = "x".repeat(400_000), count = 5000;
  await run("HSET", "h", "f", value);
  await run("SADD", "s", value.slice(0, 10_000));
  await run("ZADD", "z", "1", value.slice(0, 10_000));
  await run("XADD", "x", "1-1", "f", value);
  await run("XGROUP", "CREATE", "x", "g", "0");
  await run("XREADGROUP", "GROUP", "g", "c", "STREAMS", "x", ">");
  for (
    const words of [
      ["HMGET", "h", times(count, "f")],
      ["HGETEX", "h", "EX", "100", "FIELDS", `${count}`, times(count, "f")],
      ["HRANDFIELD", "h", "-1000000", "WITHVALUES"],
      ["SRANDMEMBER", "s", "-1000000"],
      ["ZRANDMEMBER", "z", "-1000000"],
      ["XREAD", "STREAMS", times(count, "x"), times(count, "0")],
      ["XREADGROUP", "GROUP", "g", "c", "STREAMS", times(count, "x"), times(count, "0")],
      ["XCLAIM", "x", "g", "c", "0", times(count, "1-1")],
      ["COMMAND", "DOCS", times(count, "client")],
      ["COMMAND", "INFO", times(count, "client")],
    ]
  ) {
    assert.match(await run(...words), /^-TOOLARGE [^\n]*\n$/, String(words[0]));
    await run("MULTI");
    await run(...words);
    assert.match(await run("EXEC"), /^\*1\r\n-TOOLARGE [^\n]*\n$/, String(words[0]));
  }
  assert.equal(await run("HTTL", "h", "FIELDS", "1", "f"), "*1\r\n:-1\r\n");
});

Deno.test("repeated source keys are neither copied nor opened again", async () => {
  const run = start()(), count = 100_000;
  await run("SET", "b", "x".repeat(100_000));
  await run("SADD", "s", "a", "b");
  await run("SADD", "t", "b");
  await run("ZADD", "z", "1", "a", "2", "b".repeat(100));
  await within(150, async () => {
    assert.equal(await run("BITOP", "OR", "to", times(3000, "b")), ":100000\r\n");
    assert.equal(await run("SINTER", times(count, "s"), "t"), "*1\r\n$1\r\nb\r\n");
    assert.equal(await run("SDIFF", times(count, "s")), "*0\r\n");
    assert.equal(await run("ZINTERSTORE", "to", `${count}`, times(count, "z")), ":2\r\n");
  });
  assert.match(await run("BITOP", "OR", "to", times(50_000, "b")), /^-ERR repeated source keys/);
  await run("SADD", "u", numbered(1000, "m"));
  assert.match(await run("ZUNION", "30000", times(30_000, "u")), /^-ERR repeated source keys/);
  assert.match(await run("ZSCORE", "to", "b".repeat(100)), /\b200000\b/);
});

Deno.test("SORT stops copying values for GET at its limit", async () => {
  const run = start()();
  await run("RPUSH", "l", "1");
  await run("SET", "v1", "x".repeat(400_000));
  const reply = await run("SORT", "l", Array(3000).fill(["GET", "v*"]).flat());
  assert.match(reply, new RegExp(`^-TOOLARGE .*${limits.SORTED_VALUES_BYTES_MIN}`));
});

Deno.test("RESTORE reads a long list without an object for each element", async () => {
  const count = 3_000_000,
    payload = payloadOf((writer) => {
      writer.byte(1);
      writer.length(count);
      for (let i = 0; i < count; i++) writer.byte(0);
    });
  const list = await within(100, () => readPayload(payload, MIB));
  assert.ok(list instanceof RestoredElements && list.count === count);
});

Deno.test("RESTORE rejects oversized nodes, names and groups", async () => {
  const run = start()(), id = new StreamId(), name = new Uint8Array(9000);
  const restore = (payload: Uint8Array) => run("RESTORE", "k", "0", latin1(payload));
  const packed = new Uint8Array(7 + 2 * (limits.PACKED_ELEMENTS_MAX + 1)).fill(1);
  new DataView(packed.buffer).setUint32(0, packed.length, true);
  packed[packed.length - 1] = 0xff;
  const set = payloadOf((writer) => {
    writer.byte(20);
    writer.string(packed, 0, packed.length);
  });
  assert.match(await restore(set), /^-ERR DUMP payload has more than \d+ elements/);
  const group = {
    name: name.subarray(0, 1),
    lastId: id,
    entriesRead: 0,
    consumers: [],
    pending: [],
  };
  const streamOf = (groups: StreamGroup[]) =>
    payloadOf((writer) => writeStream(writer, new RestoredStream([], id, id, 0, groups)));
  const consumers = [{ name, seenAtMs: 0, activeAtMs: 0 }];
  for (const changed of [{ name }, { consumers }]) {
    assert.match(
      await restore(streamOf([{ ...group, ...changed }])),
      /^-ERR group or consumer name/,
    );
  }
  const crowded = readPayload(streamOf(Array(70_000).fill(group)), MIB);
  assert.match(String(crowded), /more than 65536 groups/);
  const libraries = payloadOf((writer) => {
    for (let i = 0; i <= limits.RESTORED_LIBRARIES_MAX; i++) writer.byte(245), writer.byte(0);
  });
  assert.match(await run("FUNCTION", "RESTORE", latin1(libraries)), /more than \d+ libraries/);
  assert.equal(await run("EXISTS", "k"), ":0\r\n");
});

Deno.test("Lua cannot allocate outside its memory limit", async () => {
  const run = start()(), long = "local s = string.rep('x', 2^22) ";
  const lack = /not enough memory/;
  assert.match(await run("EVAL", `${long} load(function() return s end)`, "0"), lack);
  const library = "#!lua name=l\nlocal s = 'x' for i = 1, 22 do s = s .. s end for i = 1, 999 do " +
    "redis.register_function{function_name='f' .. i, description=s, callback=function() end} end";
  assert.match(await run("FUNCTION", "LOAD", library), lack);
  const log =
    `${long} local t = {} for i = 1, 5000 do t[i] = s end redis.log(0, unpack(t)) return 1`;
  assert.equal(await run("EVAL", log, "0"), ":1\r\n");
  const binary = await run("EVAL", "return {ok = string.rep('a\\255', 20000)}", "0");
  assert.ok(binary === `+${"a\xff".repeat(20_000)}\r\n`);
  const shebang = `#!lua${" a".repeat(40_000)}\nreturn 1`;
  assert.match(await run("EVAL", shebang, "0"), /shebang is longer/);
  assert.match(await run("FUNCTION", "LOAD", shebang), /shebang is longer/);
});

Deno.test("the time limit ends a loop of slow string functions, and an exponential reply", async () => {
  const path = new EnginePath(), client = new EngineClient(path.engine);
  path.engine.services.settings.scriptMsMax = 20;
  for (
    const script of [
      "local s = string.rep('x', 2^17) for i = 1, 15000 do local t = s:upper() end return 1",
      "local t = {} for i = 1, 40 do t = {t, t} end return t",
    ]
  ) {
    const reply = await client.send(encodeCommands([["EVAL", script, "0"]]));
    assert.match(latin1(reply), /^-.* 20 ms/);
  }
});

Deno.test("watches, subscriptions and blocked keys are limited for all clients of a worker together", async () => {
  const connect = start(), keys = numbered(4500, "k".repeat(2000));
  for (const command of ["WATCH", "SUBSCRIBE"]) {
    const clients: Run[] = [];
    let reply = "";
    while (!reply.includes("-OOM") && clients.length < 20) {
      reply = await clients[clients.push(connect()) - 1](command, keys);
    }
    assert.ok(clients.length > 5 && clients.length < 20, `${command}: ${clients.length} clients`);
    for (const run of clients.slice(0, 2)) await run("RESET");
    assert.ok(!(await connect()(command, keys)).includes("-OOM"));
  }
  assert.match(await connect()("BLPOP", times(200_000, "k"), "0.01"), /^-(ERR|OOM) /);
});

Deno.test("names, ACL rules and quoted arguments are limited", async () => {
  const run = start()(), long = "x".repeat(MIB);
  for (
    const words of [
      ["CLIENT", "SETNAME"],
      ["CLIENT", "SETINFO", "LIB-VER"],
      ["HELLO", "2", "SETNAME"],
    ]
  ) assert.match(await run(words, long), /^-ERR name .*4096/);
  assert.ok((await run("EXPIRE", "k", "1", long)).length < 2000);
  await run("AUTH", long, "password");
  assert.ok((await run("ACL", "LOG")).length < 3000);
  assert.match(await run("ACL", "SETUSER", "u", times(1001, "(+get)")), /at most 1000 selectors/);
  assert.match(await run("ACL", "SETUSER", "u", times(5, `~${long}`)), /rules are longer/);
});
