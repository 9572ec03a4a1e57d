// The replies and side effects of HMATRIX and HROWS on one server.
import assert from "node:assert/strict";
import { COUNTER } from "../../../../src/telemetry/metrics.ts";
import { plain, type Reply } from "../../../support/clients/reply_parser.ts";
import {
  fieldList,
  hmatrix,
  hrows,
  matrixOf,
  numbered,
} from "../../../support/data/row_commands.ts";
import { EngineClient } from "../../../support/engine/engine_client.ts";
import { type RowTable, startTable } from "../../../support/engine/row_table.ts";
import fc from "../../../support/seeded_fast_check.ts";

const FIELDS = numbered("feature_", 8);
const decoder = new TextDecoder();

async function startMixed(): Promise<RowTable> {
  const table = startTable();
  await table.ask("HSET", "row:good", "a", "0.1", "b", "16777217", "empty", "", "nan", "NaN");
  await table.ask("HSET", "row:bad", "a", "2", "b", "12 monkeys");
  await table.ask("SET", "row:string", "1");
  return table;
}

/** Stores rows whose field `j` of row `i` is `i + j / 8`, and returns their keys. */
async function fill({ client }: RowTable, count: number, fields = FIELDS): Promise<string[]> {
  const keys = numbered("row:", count);
  await client.pipeline(
    keys.map((key, i) => ["HSET", key, ...fields.flatMap((name, j) => [name, `${i + j / 8}`])]),
  );
  return keys;
}

Deno.test("HMATRIX returns NaN and a status for whatever is no number", async () => {
  const { client } = await startMixed();
  const keys = ["row:good", "row:none", "row:bad", "row:string", "row:good"];
  const fields = ["b", "a", "empty", "nan", "misspelt", "a"];
  const good = [16777217, 0.1, NaN, NaN, NaN, 0.1];
  const none = fields.map(() => NaN);
  const values = [...good, ...none, NaN, 2, NaN, NaN, NaN, 2, ...none, ...good];
  const statuses = [1, 0, 2, 2, 1];
  assert.deepEqual(matrixOf(await client.command(...hmatrix(keys, fields))), { values, statuses });
  assert.deepEqual(
    matrixOf(await client.command(...hmatrix(keys, fields, "fp32 text")), Float32Array),
    { values: values.map(Math.fround), statuses },
  );
});

Deno.test("HMATRIX counts a call whose rows all lack one of its fields", async () => {
  const table = await startMixed();
  const { ask, client, path } = table;
  const { counters } = path.engine.metrics;
  const packed = await fill(table, 200);
  const floats = numbered("float:", 200);
  const columns = FIELDS.flatMap((name) => [name, "FP32", "abcd".repeat(200)]);
  await ask("HSETROWS", "200", ...floats, "FIELDS", `${FIELDS.length}`, ...columns);
  await ask("HSET", packed[150], "rare", "1");
  const cases: [keys: string[], fields: string[], count: number][] = [
    [packed, FIELDS, 0],
    [floats, FIELDS, 0],
    [packed, ["rare", ...FIELDS], 0],
    [["row:bad", "row:good"], ["nan", "a", "empty"], 0],
    [["row:bad", "row:none", packed[0]], ["b", FIELDS[0]], 0],
    [["row:none", "row:string"], ["a"], 0],
    [packed, [...FIELDS, "misspelt", "dropped"], 1],
    [floats, ["misspelt", ...FIELDS], 1],
    [["row:none", "row:good"], ["a", "misspelt"], 1],
  ];
  for (const [keys, fields, count] of cases) {
    for (const format of ["FP32 TEXT", "FP64 TEXT"]) {
      const before = counters[COUNTER.absentColumnReads];
      await client.command(...hmatrix(keys, fields, format));
      assert.equal(counters[COUNTER.absentColumnReads] - before, count, `${keys[0]} ${fields}`);
    }
  }
  assert.match(String(await ask("INFO", "stats")), /^absent_column_reads:6\r$/m);
});

Deno.test("HMATRIX gives status 2 to a finite value that its type cannot hold", async () => {
  const { client, ask } = startTable();
  const limit = 2n ** 128n - 2n ** 103n;
  const texts = [`${limit - 2n ** 75n}`, `${limit}`, "-1e39", "1e400", "-inf", "-nan", "1e-60"];
  for (const text of texts) await ask("HSET", text, "f", text);
  await ask("HSET", "feast", "f", "\x29\0\0\0\0\0\0\xe0\x7f");
  const read = (keys: string[], format: string) => client.command(...hmatrix(keys, ["f"], format));
  assert.deepEqual(matrixOf(await read(texts, "FP32 TEXT"), Float32Array), {
    values: [2 ** 128 - 2 ** 104, NaN, NaN, NaN, -Infinity, NaN, 0],
    statuses: [1, 2, 2, 2, 1, 1, 1],
  });
  assert.deepEqual(matrixOf(await read(texts, "FP64 TEXT")).statuses, [1, 1, 1, 2, 1, 1, 1]);
  assert.deepEqual(matrixOf(await read(["feast"], "FP32 FEAST"), Float32Array).statuses, [2]);
});

Deno.test("HMATRIX rounds FP32 from the float64, and reads only its encoding", async () => {
  const { client, ask } = startTable();
  // Just above a tie of float32, but exactly on it as float64.
  await ask("HSET", "text", "f", "16777217.0000000001");
  await ask("HSET", "feast", "f", "\x35\x00\x00\x20\xc0");
  const read = async (format: string) =>
    matrixOf(await client.command(...hmatrix(["text", "feast"], ["f"], format)), Float32Array);
  assert.deepEqual(await read("FP32 TEXT"), { values: [16777216, NaN], statuses: [1, 2] });
  assert.deepEqual(await read("FP32 FEAST"), { values: [NaN, -2.5], statuses: [2, 1] });
});

Deno.test("HMATRIX reads decimals of up to 5,120 characters", async () => {
  const { client, ask } = startTable();
  const keys = ["5120", "5121"];
  for (const key of keys) await ask("HSET", key, "f", "7".padStart(Number(key), "0"));
  const reply = await client.command(...hmatrix(keys, ["f"]));
  assert.deepEqual(matrixOf(reply), { values: [7, NaN], statuses: [1, 2] });
});

Deno.test("HROWS replies in each protocol, also inside a transaction", async () => {
  const { client, ask } = await startMixed();
  const call = hrows(["row:bad", "row:string"], ["a", "c"]);
  assert.deepEqual(await ask(...call), ["2", null, null, null]);
  assert.equal(await client.json(call), '{"result":["2",null,null,null]}');
  const line = call.join(" ");
  assert.equal(
    decoder.decode(await client.send(`${line}\nMULTI\n${line}\nECHO end\nEXEC\n`)),
    "2 (nil) (nil) (nil)\nOK\nQUEUED\nQUEUED\n2 (nil) (nil) (nil) end\n",
  );
  await ask("HELLO", "3");
  assert.equal(
    decoder.decode(await client.send(`${line}\r\n`)),
    "*4\r\n$1\r\n2\r\n_\r\n_\r\n_\r\n",
  );
});

Deno.test("HMATRIX and HROWS name the argument that is wrong", async () => {
  const { ask } = startTable();
  const errors: Readonly<Record<string, RegExp>> = {
    "HROWS 0 FIELDS 2 a b": /numkeys must be a positive integer/,
    "HROWS x k FIELDS 1 a": /numkeys/,
    "HROWS 9 k FIELDS 1 a": /numkeys/,
    "HROWS 1 k l FIELDS 1 a": /FIELDS is missing/,
    "HROWS 2 k l FIELDS 0": /FIELDS is missing/,
    "HROWS 1 k FIELDS 2 a": /numfields/,
    "HMATRIX 1 k FP16 TEXT FIELDS 1 a": /type must be FP32 or FP64/,
    "HMATRIX 1 k FP32 JSON FIELDS 1 a": /encoding must be TEXT or FEAST/,
    "HMATRIX 1 k FP32 TEXT FIELDS 1 a b": /numfields/,
  };
  for (const [line, error] of Object.entries(errors)) {
    assert.match(String(await ask(...line.split(" "))), error, line);
  }
});

Deno.test("both commands agree with HMGET on every form of hash", async () => {
  const names = [...FIELDS, "n".repeat(300), "o".repeat(9000)];
  const key = fc.constantFrom(...numbered("row:", 12).slice(6), "large", "new");
  const field = fc.constantFrom(...names);
  const value = fc.oneof(
    { weight: 9, arbitrary: fc.double().map(String) },
    fc.constantFrom("", "text", `0.${"3".repeat(3000)}`, "x".repeat(20_000), "x".repeat(500_000)),
  );
  const change = fc.oneof(
    { weight: 3, arbitrary: fc.tuple(fc.constant("HSET"), key, field, value) },
    fc.tuple(fc.constant("HDEL"), key, field),
    fc.tuple(
      key,
      fc.constantFrom("5", "5000"),
      fc.oneof(field.map((one) => [one]), fc.constant(names)),
    )
      .map(([name, ms, fields]) => ["HPEXPIRE", name, ms, ...fieldList(fields)]),
  );
  const table = startTable();
  const { client, ask, path, store } = table;
  const property = fc.asyncProperty(
    fc.array(change, { maxLength: 25 }),
    fc.array(key, { minLength: 1, maxLength: 40 }),
    fc.array(field, { minLength: 1, maxLength: 12 }),
    async (changes, keys, fields) => {
      await ask("FLUSHALL", "SYNC");
      await fill(table, 60);
      assert.ok(store.totals().schemaBytes > 0, "no row is packed");
      await ask(
        "HSET",
        "large",
        ...[...FIELDS, ...numbered("f", 600)].flatMap((name) => [name, "7"]),
      );
      await client.pipeline(changes);
      path.clock.advance(10);
      const rows = (await client.pipeline(keys.map((name) => ["HMGET", name, ...fields])))
        .map(plain) as (string | null)[][];
      const lengths = await client.pipeline(keys.map((name) => ["HLEN", name]));
      const isText = (text: string | null): boolean => /^(text|x)/.test(text ?? "");
      assert.deepEqual(await ask(...hrows(keys, fields)), rows.flat());
      assert.deepEqual(matrixOf(await client.command(...hmatrix(keys, fields))), {
        values: rows.flat().map((text) => text ? Number(text) : NaN),
        statuses: rows.map((row, i) => lengths[i] === 0 ? 0 : row.some(isText) ? 2 : 1),
      });
    },
  );
  await fc.assert(property, { numRuns: 60 });
});

Deno.test("a hash whose fields have all expired is missing, whatever its size", async () => {
  const { client, ask, path } = startTable();
  const keys = ["4", "900"];
  for (const key of keys) {
    const names = numbered("f", Number(key));
    await ask("HSETEX", key, "PX", "5", "FIELDS", key, ...names.flatMap((name) => [name, "1"]));
  }
  assert.deepEqual(matrixOf(await client.command(...hmatrix(keys, ["f1"]))).statuses, [1, 1]);
  path.clock.advance(5);
  assert.deepEqual(matrixOf(await client.command(...hmatrix(keys, ["f1"]))).statuses, [0, 0]);
});

for (const build of [hmatrix, hrows]) {
  const name = build([], [])[0];
  const numbersOf = (reply: Reply): number[] =>
    build === hmatrix
      ? matrixOf(reply).values
      : (plain(reply) as (string | null)[]).map((text) => Number(text ?? NaN));

  Deno.test(`a long ${name} yields, except in a transaction or script`, async () => {
    const table = startTable();
    const { client, path } = table;
    const other = new EngineClient(path.engine);
    const keys = Array(40).fill(await fill(table, 1000)).flat();
    const call = build(keys, FIELDS);
    const row = (i: number): number[] => FIELDS.map((_, j) => i + j / 8);
    const expected = keys.flatMap((_, i) => row(i % 1000));
    const script = "return redis.call(unpack(ARGV))";
    const called = await client.command("EVAL", script, "0", ...build(keys.slice(0, 3000), FIELDS));
    assert.deepEqual(numbersOf(called), expected.slice(0, 3000 * FIELDS.length));
    const executing = client.pipeline([["MULTI"], call, ["EXEC"]]);
    assert.deepEqual(numbersOf(((await executing)[2] as Reply[])[0]), expected);
    // The rows' schema is freed between two steps, and its address is used for other names.
    const reading = client.command(...call);
    await other.command("FLUSHALL", "SYNC");
    await fill({ ...table, client: other }, 1000, FIELDS.toReversed());
    const values = numbersOf(await reading);
    assert.deepEqual(values.slice(0, FIELDS.length), row(0));
    assert.deepEqual(values.slice(-FIELDS.length), row(999).toReversed());
  });

  Deno.test(`${name} counts hits, misses and unreadable rows, also by namespace`, async () => {
    const { ask, client, path } = await startMixed();
    await client.command(
      ...build(["row:good", "row:bad", "row:string", "none:1", "none:2"], ["b"]),
    );
    const { counters } = path.engine.metrics;
    assert.deepEqual([counters[COUNTER.hits], counters[COUNTER.misses]], [3, 2]);
    assert.match(
      String(await ask("INFO", "stats")),
      build === hrows ? /unreadable_rows:1/ : /unreadable_rows:2/,
    );
    const namespaces = String(await ask("INFO", "namespaces"));
    assert.match(namespaces, /name="row",.*hits=3,misses=0,/);
    assert.match(namespaces, /name="none",.*hits=0,misses=2,/);
  });

  Deno.test(`${name} records an access to each key, unless the client says NO-TOUCH`, async () => {
    const { ask, client, path } = await startMixed();
    path.clock.advance(60_000);
    await client.command(...build(["row:good"], ["a"]));
    await ask("CLIENT", "NO-TOUCH", "ON");
    await client.command(...build(["row:bad"], ["a"]));
    assert.equal(await ask("OBJECT", "IDLETIME", "row:good"), 0);
    assert.ok(Number(await ask("OBJECT", "IDLETIME", "row:bad")) >= 58);
  });

  Deno.test(`${name} needs permission to read every key, in the selected database`, async () => {
    const { ask, client } = await startMixed();
    await ask("ACL", "SETUSER", "ranker", "on", "nopass", "%R~row:*", "+@hash", "+select");
    await ask("AUTH", "ranker", "any");
    assert.match(String(await ask(...build(["row:good", "secret"], ["a"]))), /^-NOPERM .*key/);
    assert.deepEqual(numbersOf(await client.command(...build(["row:good"], ["a"]))), [0.1]);
    const replies = await client.pipeline([["SELECT", "3"], build(["row:good"], ["a"])]);
    assert.deepEqual(numbersOf(replies[1]), [NaN]);
  });
}
