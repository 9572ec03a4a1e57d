// The kinds of a table's keys in every form, the flags that name columns, and annotations that need care.
import assert from "node:assert/strict";
import { ByteWriter, ParquetWriter, type SchemaElement } from "hyparquet-writer";
import { hashesOf, imports, USER_KEY, writeParquet } from "../../support/data/parquet_files.ts";
import { BY_ID, packedIds, table } from "../../support/data/versioned_tables.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask } from "../../support/servers/node_group.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";

type Element = Omit<SchemaElement, "name">;
type Word = string | Uint8Array;
/** A column's type in Parquet's schema, and its values. */
type Typed = readonly [Element, unknown[]];

const UUID = "0123abcd-0000-4000-8000-00000000ffee";
const INT64: Element = { type: "INT64" };
const STRING: Element = { type: "BYTE_ARRAY", converted_type: "UTF8" };
const UUIDS: Element = { ...fixed(16), logical_type: { type: "UUID" } };

function fixed(length: number): Element {
  return { type: "FIXED_LEN_BYTE_ARRAY", type_length: length };
}

function timestamp(isAdjustedToUTC: boolean, unit: "MILLIS" | "NANOS" = "MILLIS"): Element {
  return { ...INT64, logical_type: { type: "TIMESTAMP", unit, isAdjustedToUTC } };
}

function decimal(scale: number): Element {
  return { ...fixed(16), converted_type: "DECIMAL", scale, precision: 38 };
}

function write(folder: DataDirectory, columns: Record<string, Typed>, name = "t.parquet"): string {
  const entries = Object.entries(columns);
  const schema: SchemaElement[] = [
    { name: "root", num_children: entries.length },
    ...entries.map(([name, [element]]) => ({
      name,
      repetition_type: "OPTIONAL" as const,
      ...element,
    })),
  ];
  const values = Object.fromEntries(entries.map(([name, [, data]]) => [name, data]));
  return writeParquet(folder, name, values, { schema, statistics: false });
}

async function get(server: RunningServer, ...words: Word[]): Promise<unknown> {
  using client = await connect(server.port);
  return plain(await client.command("TABLE.GET", "t", ...words));
}

async function post({ httpPort }: RunningServer, body: unknown): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${httpPort}/v1/tables/t/rows`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  });
  return await response.text();
}

/** A key's value in a file, in IDS, in PACKED, and in the key of its live hash. */
const KEYS: readonly (readonly [Element, unknown, string, Word, string])[] = [
  [{ type: "INT32", converted_type: "DATE" }, -1, "1969-12-31", packedIds([-1n]), "1969-12-31"],
  [
    timestamp(false),
    1500n,
    "1970-01-01T00:00:01.500",
    packedIds([1500n]),
    "1970-01-01T00:00:01.500",
  ],
  [timestamp(true), 0n, "1970-01-01T09:00:00+09:00", packedIds([0n]), "1970-01-01T00:00:00Z"],
  [decimal(0), -5_000_000_000n, "-5000000000", packedIds([-5_000_000_000n]), "-5000000000"],
  [{ type: "BYTE_ARRAY" }, Uint8Array.of(0, 65), "\0A", Uint8Array.of(2, 0, 0, 0, 0, 65), "0041"],
  [UUIDS, UUID, UUID.toUpperCase(), `${UUID.toUpperCase()}\0`, UUID],
];

Deno.test("each kind of key is read, joined to its live hash, verified and erased", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  for (const [element, value, word, packed, live] of KEYS) {
    const path = write(folder, { shop: [STRING, ["a"]], id: [element, [value]], x: [INT64, [1n]] });
    for (const shop of [[], ["a"]]) {
      const flags = [
        ...["--key", shop.length > 0 ? "shop,id" : "id", "--columns", "x", "--latest", "x"],
        ...["--live", shop.length > 0 ? "{shop}:{id}" : "a:{id}", "--live-columns", "y:int64"],
      ];
      await ask(server, "FLUSHALL");
      await table(0, server, "load", "t", path, ...flags);
      await ask(server, "HSET", `a:${live}`, "y", "2");
      const row = [["x", 1, "y", 2, "_status", 1]];
      assert.deepEqual(await get(server, "IDS", ...shop, word), row, word);
      assert.deepEqual(
        await get(server, "PACKED", "1", ...shop.map((it) => `${it}\0`), packed),
        row,
      );
      const { rows: [{ id }] } = JSON.parse(
        await post(server, { ids: [[...shop, word]], columns: ["id"] }),
      );
      assert.equal(`${id}`, word === "\0A" ? word : live);
      await table(0, server, "verify", "t", path);
      assert.equal(await ask(server, "TABLE.ERASE", "t", "IDS", ...shop, word), 1);
      assert.match(await post(server, { ids: [[...shop, word]] }), /"statuses":\[0\]/);
    }
  }
});

Deno.test("an ID that is no exact value of its key is an error, and so is such a key", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  const load = async (code: number, id: Typed, ...flags: string[]): Promise<string> => {
    const path = write(folder, { id, x: [INT64, id[1].map(() => 1n)] });
    return await table(code, server, "load", "t", path, ...BY_ID, ...flags);
  };
  const wrongIds: readonly (readonly [Typed, string[]])[] = [
    [[KEYS[0][0], [0]], ["1970-02-30", "1970-01-01T00:00:00", "19700101", "0", ""]],
    [[timestamp(false), [0n]], ["1970-01-01T00:00:00Z", "1970-01-01", "1970-01-01T00:00:00.0001"]],
    [
      [timestamp(true, "NANOS"), [0n]],
      ["1970-01-01T00:00:00", "9999-01-01T00:00:00Z", "1970-01-01T00:00:60Z"],
    ],
  ];
  for (const [id, words] of wrongIds) {
    await load(0, id, "--force");
    for (const word of words) {
      assert.match(
        `${await get(server, "IDS", word)}`,
        /no value of the key's type.* as 1970-01-01/,
      );
    }
  }
  // PACKED would mean other times.
  assert.match(await load(1, [timestamp(true), [0n]]), /\(timestamp\[ms, UTC\]\) instead of/);
  assert.match(
    await load(1, [timestamp(true), [5n, 5n]]),
    /"1970-01-01T00:00:00.005Z" is repeated/,
  );
  assert.match(await load(1, [decimal(0), [2n ** 63n]]), /9223372036854775808 does not fit int64/);
  assert.match(await load(1, [decimal(2), [1n]]), /has the type decimal\(38, 2\)/);
  await load(0, [timestamp(true), [2n ** 63n - 1n]], "--force");
  assert.deepEqual(await get(server, "IDS", `${2n ** 63n - 1n}`), [["x", 1]]);
  await load(0, [fixed(2), [Uint8Array.of(0xff, 0)]], "--force");
  assert.equal(
    await post(server, { ids: [{ base64: "/wA=" }, { base64: "/w==" }], columns: ["id"] }),
    '{"rows":[{"id":{"base64":"/wA="}},null],"version":5,"statuses":[1,0]}',
  );
  for (const bytes of [[1], [9, 0, 0, 0, 1], [0, 0, 0, 0, 1], [255, 255, 255, 255]]) {
    assert.match(
      `${await get(server, "PACKED", "1", Uint8Array.from(bytes))}`,
      /follow their length/,
    );
  }
});

Deno.test("a UUID in capitals is also erased from a version that has it as a string", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  for (const element of [STRING, UUIDS]) {
    const path = write(folder, { id: [element, [UUID]], x: [INT64, [1n]] });
    await table(0, server, "load", "t", path, ...BY_ID);
    const row = element === UUIDS ? ["x", 1] : null;
    assert.deepEqual(await get(server, "IDS", UUID.toUpperCase()), [row]);
  }
  assert.equal(await ask(server, "TABLE.ERASE", "t", "IDS", UUID.toUpperCase(), UUID), 1);
  assert.deepEqual(await get(server, "VERSION", "1", "IDS", UUID), [null]);
  assert.match(await table(0, server, "status", "t"), /^(?!.*\b1 row).*0 rows.*0 rows/s);
});

Deno.test("--latest decides a tie by its further columns, and a name may have a comma", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  const rows = (id: bigint[], a: Typed, b: unknown[], c: unknown[]): Record<string, Typed> => (
    {
      id: [INT64, id],
      a,
      b: [STRING, b],
      "b,c": [{ type: "DOUBLE" }, c],
      "n, m": [INT64, id.map((_, i) => BigInt(i))],
    }
  );
  const first = rows(
    [1n, 1n, 2n, 2n, 3n, 3n, 3n],
    [INT64, [256n, -1n, 0n, 0n, -2n, -2n, null]],
    [...["a", "z", "a\0", "a", "", "", "z"]],
    [0, 9, 0, 9, -1, -2, 9],
  );
  write(folder, first, "0.parquet");
  write(folder, rows([1n], [decimal(1), [2560n]], ["a"], [NaN]), "1.parquet");
  const flags = ["--latest", "a,b,b,c", "--columns", "n, m"];
  await table(0, server, "load", "t", folder.path, ...BY_ID, ...flags);
  assert.deepEqual(await get(server, "IDS", "1", "2", "3"), [0, 2, 4].map((n) => ["n, m", n]));
  await table(0, server, "verify", "t", folder.path, "--latest", "a", "--latest", "b,b\\,c");
  const tie = await table(1, server, "load", "t", folder.path, ...BY_ID, "--latest", "a,b");
  assert.match(tie, /the key "1" has its latest value both in/);
  await ask(server, "FLUSHALL");
  await imports(0, server, folder.path, ...USER_KEY, ...flags);
  const hashes = {
    "user:1": { "n, m": "0" },
    "user:2": { "n, m": "2" },
    "user:3": { "n, m": "4" },
  };
  assert.deepEqual(await hashesOf(server), hashes);
});

Deno.test("an annotation gets its meaning, or is refused on a physical type that it does not fit", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  /** The writer would convert the value, so the annotation is added only for the footer. */
  const file = ({ logical_type, converted_type, ...physical }: Element, value: unknown): string => {
    const x: SchemaElement = { name: "x", repetition_type: "REQUIRED", ...physical };
    const id: SchemaElement = { name: "id", repetition_type: "REQUIRED", ...INT64 };
    const writer = new ByteWriter();
    const parquet = new ParquetWriter({
      writer,
      schema: [{ name: "root", num_children: 2 }, id, x],
    });
    parquet.write({ columnData: [{ name: "id", data: [1n] }, { name: "x", data: [value] }] });
    Object.assign(x, { logical_type, converted_type });
    parquet.finish();
    Deno.writeFileSync(`${folder.path}/t`, new Uint8Array(writer.getBuffer()));
    return `${folder.path}/t`;
  };
  const served = async (path: string): Promise<unknown> => {
    await table(0, server, "load", "t", path, ...BY_ID, "--force");
    return ((await get(server, "IDS", "1")) as unknown[][])[0][1];
  };
  const older: Element = { ...INT64, converted_type: "TIMESTAMP_MILLIS" };
  assert.equal(await served(file(older, 0n)), "1970-01-01T00:00:00Z");
  await served(file(timestamp(false), 0n));
  assert.equal(await served(file(older, 0n)), "1970-01-01T00:00:00", "the served type stays");
  const wide = new Uint8Array(12).fill(0xff);
  const wideFile = file({ ...timestamp(true, "NANOS"), ...fixed(12) }, wide);
  assert.equal(await served(wideFile), "1969-12-31T23:59:59.999999999Z");
  await imports(0, server, wideFile, ...USER_KEY);
  assert.equal(await ask(server, "HGET", "user:1", "x"), "-0.000000001");
  const refused: readonly (readonly [Element, unknown, string])[] = [
    [
      { ...timestamp(true), ...fixed(4) },
      new Uint8Array(4),
      "TIMESTAMP on FIXED_LEN_BYTE_ARRAY(4)",
    ],
    [{ ...INT64, logical_type: { type: "DATE" } }, 1n, "DATE on INT64"],
    [{ type: "DOUBLE", converted_type: "INT_32" }, 1, "INT_32 on DOUBLE"],
    [{ type: "INT32", converted_type: "TIME_MICROS" }, 1, "TIME_MICROS on INT32"],
    [{ ...INT64, converted_type: "ENUM" }, 1n, "ENUM on INT64"],
  ];
  for (const [element, value, text] of refused) {
    const path = file(element, value);
    assert.ok(
      (await table(1, server, "load", "t", path, ...BY_ID)).includes(`"x" (${text})`),
      text,
    );
    assert.ok((await imports(1, server, path, ...USER_KEY)).includes(`"x" (${text})`), text);
  }
});

Deno.test("JSON has nested values as objects and arrays, and the sign of a zero", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  const schema: SchemaElement[] = [
    { name: "root", num_children: 2 },
    { name: "id", ...INT64, repetition_type: "REQUIRED" },
    { name: "s", repetition_type: "OPTIONAL", num_children: 3 },
    { name: "zero", type: "FLOAT", repetition_type: "OPTIONAL" },
    { name: "_status", ...INT64, repetition_type: "OPTIONAL" },
    { name: "m", converted_type: "MAP", repetition_type: "OPTIONAL", num_children: 1 },
    { name: "key_value", repetition_type: "REPEATED", num_children: 2 },
    { name: "key", ...STRING, repetition_type: "REQUIRED" },
    { name: "value", ...INT64, repetition_type: "OPTIONAL" },
  ];
  const s = [{ zero: -0, _status: 7n, m: { books: 3n } }];
  await table(
    0,
    server,
    "load",
    "t",
    writeParquet(folder, "t", { id: [1n], s }, { schema }),
    ...BY_ID,
  );
  assert.equal(
    await post(server, { ids: [1, 2] }),
    '{"rows":[{"s":{"zero":-0.0,"_status":7,"m":{"books":3}}},null],"version":1,"statuses":[1,0]}',
  );
});
