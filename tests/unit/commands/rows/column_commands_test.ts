// The replies and side effects of HSETROWS on one server.
import assert from "node:assert/strict";
import { plain } from "../../../support/clients/reply_parser.ts";
import {
  type Column,
  floatColumns,
  floatMatrix,
  hmatrix,
  hsetrows,
  matrixOf,
  numbered,
} from "../../../support/data/row_commands.ts";
import { EngineClient } from "../../../support/engine/engine_client.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { checkInvariants } from "../../../support/store/store_invariants.ts";

const NAMES = numbered("feature_", 10);
const MANY = numbered("row:", 3000);
const MANY_ROWS = hsetrows(MANY, floatColumns(NAMES, MANY.length));

interface Server {
  readonly path: EnginePath;
  readonly client: EngineClient;
  ask(...words: string[]): Promise<unknown>;
}

function start(...flags: string[]): Server {
  const path = new EnginePath(null, ["--maxmemory", "32mb", ...flags]);
  const client = new EngineClient(path.engine);
  return { path, client, ask: async (...words) => plain(await client.command(...words)) };
}

Deno.test("each type of column reads as text, in rows of any form", async () => {
  const keys = numbered("k", 6);
  const columns: Column[] = [
    ["single", "FP32", [0.1, -0, NaN, Infinity, -Infinity, 3.4028234663852886e38]],
    ["double", "FP64", [0.1, 1 / 3, NaN, 5e-324, 1e21, -2]],
    ["integer", "INT64", [0n, -1n, 2n ** 63n - 1n, -(2n ** 63n), 2n ** 53n + 1n, 7n]],
    ["text", "BYTES", ["", "a", null, "\r\0", "v".repeat(254), "v".repeat(5000)]],
  ];
  for (const sharesNames of [true, false]) {
    const { ask, path } = start();
    path.engine.store.sharesNames = sharesNames;
    assert.equal(await ask(...hsetrows(keys, columns)), 6);
    const texts = [];
    for (const key of keys) texts.push(await ask("HVALS", key));
    assert.deepEqual(texts, [
      ["0.1", "0.1", "0", ""],
      ["-0", "0.3333333333333333", "-1", "a"],
      ["nan", "nan", "9223372036854775807"],
      ["inf", "5e-324", "-9223372036854775808", "\r\0"],
      ["-inf", "1e+21", "9007199254740993", "v".repeat(254)],
      ["3.4028235e+38", "-2", "7", "v".repeat(5000)],
    ]);
  }
});

Deno.test("a null deletes its field, and REPLACE drops the other fields and the TTL", async () => {
  const { ask } = start();
  for (const key of ["a", "b"]) await ask("HSET", key, "old", "1", "f", "2");
  await ask(...hsetrows(["a", "b", "c"], [["f", "BYTES", [null, "3", null]]], "EX", "50"));
  assert.deepEqual(await ask("HGETALL", "a"), ["old", "1"]);
  assert.deepEqual([await ask("EXISTS", "c"), await ask("TTL", "a")], [0, 50]);
  await ask(...hsetrows(["b"], [["g", "INT64", [1n]]]));
  assert.equal(await ask("TTL", "b"), 50);
  await ask(...hsetrows(["a", "b"], [["f", "BYTES", [null, "4"]]], "REPLACE"));
  assert.deepEqual(await ask("HGETALL", "b"), ["f", "4"]);
  assert.deepEqual([await ask("EXISTS", "a"), await ask("TTL", "b")], [0, -1]);
});

Deno.test("a wrong length, type or syntax fails before any write", async () => {
  const { ask } = start();
  const good = "a INT64 1234567812345678";
  const errors: Record<string, RegExp> = {
    [`0 k l FIELDS 1 ${good}`]: /numkeys/,
    [`9 k l FIELDS 1 ${good}`]: /numkeys/,
    [`2 k l FIELDS 2 ${good}`]: /numfields/,
    [`2 k l FIELDS 1 ${good} b`]: /numfields/,
    "2 k l EX 5 FIELDS 0": /numfields/,
    [`2 k l NX FIELDS 1 ${good}`]: /FIELDS/,
    [`2 k l EX 0 FIELDS 1 ${good}`]: /invalid expire time/,
    [`2 k l EX x FIELDS 1 ${good}`]: /not an integer/,
    [`2 k l FIELDS 2 ${good} b FP16 1234`]: /column 'b' needs the type/,
    [`2 k l FIELDS 2 ${good} b FP32 1234567`]: /has 7 bytes, but 2 FP32 values take 8/,
    [`2 k l FIELDS 2 ${good} b BYTES \0\0\0\0\x02\0\0\0x`]: /exactly 2 values/,
    [`2 k l FIELDS 2 ${good} b BYTES \0\0\0\0\0\0\0\0x`]: /exactly 2 values/,
    [`2 k l FIELDS 2 ${good} b BYTES \xfe\xff\xff\xff\0\0\0\0`]: /exactly 2 values/,
  };
  for (const [line, error] of Object.entries(errors)) {
    assert.match(`${await ask("HSETROWS", ...line.split(" "))}`, error, line);
  }
  assert.equal(await ask("DBSIZE"), 0);
});

Deno.test("a row is merged into a hash that is too large to pack", async () => {
  const { ask } = start();
  await ask("HSET", "k", ...Array.from({ length: 2000 }, (_, i) => [`f${i}`, "old"]).flat());
  const columns = ["f1", "FP32", "\0\0\xc0\x3f", "f2", "BYTES", "\xff\xff\xff\xff"];
  const added = ["g", "FP32", "\0\0\0\x40", "h", "BYTES", "\x01\0\0\0x"];
  assert.equal(await ask("HSETROWS", "1", "k", "FIELDS", "4", ...columns, ...added), 1);
  const values = await ask("HMGET", "k", "f0", "f1", "f2", "g", "h");
  assert.deepEqual(values, ["old", "1.5", null, "2", "x"]);
  assert.equal(await ask("HLEN", "k"), 2001);
});

Deno.test("a key of another type ends the call, which can be repeated", async () => {
  const { ask, client } = start();
  await ask("SET", MANY[2000], "text");
  assert.match(`${await ask(...MANY_ROWS)}`, /WRONGTYPE/);
  assert.equal(await ask("GETDEL", MANY[2000]), "text");
  assert.equal(await ask(...MANY_ROWS), MANY.length);
  const reply = await client.command(...hmatrix(MANY, NAMES, "FP32 TEXT"));
  assert.deepEqual(matrixOf(reply, Float32Array).values, floatMatrix(MANY.length, NAMES.length));
});

Deno.test("a lack of memory ends the call, and leaves whole rows", async () => {
  const { ask, path } = start("--maxmemory", "8mb", "--maxmemory-policy", "noeviction");
  const keys = numbered("row:", 900);
  const columns = floatColumns(numbered("f", 250), keys.length);
  let reply: unknown = keys.length;
  let round = 0;
  for (; reply === keys.length; round++) {
    reply = await ask(...hsetrows(keys.map((key) => `${round}${key}`), columns));
  }
  assert.match(`${reply}`, /OOM/);
  for (const key of keys) assert.match(`${await ask("HLEN", `${round - 1}${key}`)}`, /^(0|250)$/);
  checkInvariants(path.engine.store);
});

Deno.test("a large call lets others run, except in a transaction or script", async () => {
  const { ask, client, path } = start();
  const other = new EngineClient(path.engine);
  const keys = numbered("row:", 40_000);
  const call = hsetrows(keys, floatColumns(NAMES.slice(0, 4), keys.length));
  const sizesDuring = async (work: Promise<unknown>): Promise<unknown[]> => {
    const sizes: unknown[] = [];
    const timer = setInterval(async () => sizes.push(await other.command("DBSIZE")), 0);
    await work;
    clearInterval(timer);
    assert.equal(await ask("DBSIZE"), keys.length);
    await ask("FLUSHALL");
    return sizes.filter((size) => size !== 0 && size !== keys.length);
  };
  assert.notDeepEqual(await sizesDuring(ask(...call)), []);
  assert.deepEqual(await sizesDuring(client.pipeline([["MULTI"], call, ["EXEC"]])), []);
  assert.equal(await ask("EVAL", "return redis.call(unpack(ARGV))", "0", ...MANY_ROWS), 3000);
});

Deno.test("a user needs every key, also of the last group", async () => {
  const { ask } = start();
  await ask("ACL", "SETUSER", "loader", "on", "nopass", "+@all", "~row:*");
  await ask("AUTH", "loader", "any");
  assert.match(`${await ask(...MANY_ROWS.with(MANY.length + 1, "secret"))}`, /NOPERM/);
  assert.equal(await ask("EXISTS", MANY[0]), 0);
  assert.equal(await ask(...MANY_ROWS), MANY.length);
});

Deno.test("cache rules treat each key by itself", async () => {
  const { ask } = start("--cache-rule", "row:1*\tmax-age=60s");
  await ask(...MANY_ROWS);
  const ttls = [];
  for (const key of ["row:0", "row:1", "row:1999", "row:2000"]) ttls.push(await ask("TTL", key));
  assert.deepEqual(ttls, [-1, 60, 60, -1]);
});

Deno.test("a default TTL reaches new rows only, as with HSET", async () => {
  const { ask } = start("--default-ttl", "100");
  await ask("HSET", "row:1", "a", "1");
  await ask("HSET", "plain", "a", "1");
  await ask("PERSIST", "row:1");
  await ask(...MANY_ROWS);
  const ttls = [];
  for (const key of ["plain", "row:0", "row:2999", "row:1"]) ttls.push(await ask("TTL", key));
  assert.deepEqual(ttls, [100, 100, 100, -1]);
});

Deno.test("WATCH sees a written row", async () => {
  const { client, path } = start();
  await client.command("WATCH", MANY[2999]);
  await new EngineClient(path.engine).command(...MANY_ROWS);
  assert.equal(plain((await client.pipeline([["MULTI"], ["EXEC"]]))[1]), null);
});
