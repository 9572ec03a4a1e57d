// suite: long
// Files with the data of Redis 8.8's modules. They are built here from the formats in the sources of
// RedisJSON and RediSearch 8.8.0, because the reference server has no modules.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { withFooter } from "../../../src/rdb/payload.ts";
import { RdbWriter } from "../../../src/rdb/writer.ts";
import { connect, encodeCommand, plain } from "../../support/clients/resp_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, untilReply } from "../../support/servers/node_group.ts";
import { startServer } from "../../support/servers/server.ts";
import { runHere } from "../../support/servers/tool_run.ts";

const LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
const hex = (text: string) => [...Uint8Array.fromHex(text.replaceAll(" ", ""))];
const length = (n: number) => n < 64 ? [n] : [0x80, ...hex(n.toString(16).padStart(8, "0"))];
const string = (text: string | number[]) => {
  const bytes = typeof text === "string" ? [...Buffer.from(text)] : text;
  return [...length(bytes.length), ...bytes];
};

function moduleId(name: string, version: number): number[] {
  const id = [...name].reduce((all, letter) => all << 6n | BigInt(LETTERS.indexOf(letter)), 0n);
  return [0x81, ...hex((id << 10n | BigInt(version)).toString(16).padStart(16, "0"))];
}

/** An integer is saved as unsigned, a string with C's terminator, and `[x]` as a double. */
function parts(...values: (number | string | [number])[]): number[] {
  return values.flatMap((value) =>
    typeof value === "number"
      ? [2, ...length(value)]
      : typeof value === "string"
      ? [5, ...string(`${value}\0`)]
      : [4, ...new Uint8Array(Float64Array.from(value).buffer)]
  );
}

const CBOR = hex(
  "a5 6174 6568656c6c6f" + // "t": "hello"
    "616e 84 1bffffffffffffffff 3b7fffffffffffffff fb3fb999999999999a f94000" + // "n": four numbers
    "6176 d855 48 cdcccc3d 0000c03f" + // "v": float32 array
    "6169 d847 48 0100000000002000" + // "i": uint64 array
    "6173 82 64c3a90a22 f6", // "s": a string with escapes, and null
);
const TEXT = '{"t":"hello","n":[18446744073709551615,-9223372036854775808,0.1,2.0],' +
  '"v":[0.10000000149011612,1.5],"i":[9007199254740993],"s":["é\\n\\"",null]}';
const DOCUMENT = [...moduleId("ReJSON-RL", 4), 5, ...string(CBOR), 0];
const METADATA = [243, 1, 1, 2, 3, 4, ...parts(5, "x"), 0];
const INDEXES = [
  ...moduleId("ft_index0", 26),
  ...parts(1, 2),
  // Name, flags with stop words, and a text, a tag and an HNSW field with paths.
  ...parts("docs", 0x5b, 3, "t", 1, "$.t", 1, 0x1, 0, 0, [2]),
  ...parts("s", 1, "$.s[0]", 8, 0, 0, 1),
  ...[5, 1, 0],
  ...parts("v", 1, "$.v", 0x10, 0, 0, 8, 2, 1, 0, 0, 2, 2, 0, 12, 100, 20, [0.01]),
  // The rule, a stop word, the timeout and an alias.
  ...parts("JSON", 1, "doc:", 0, 0, 0, 0, [1], 9, 0, 1, "the", 0, 1, "alias"),
  // An index with an option that is not supported.
  ...parts(
    "multilingual",
    0x53,
    1,
    "n",
    0,
    2,
    0,
    0,
    "HASH",
    1,
    "",
    0,
    1,
    "lang",
    0,
    0,
    [1],
    0,
    0,
    0,
    0,
  ),
  0,
];
const RDB = Uint8Array.from([
  ...Buffer.from("REDIS0014"),
  ...[247, ...INDEXES, 247, ...moduleId("scdtype00", 1), ...parts(1, 0), 0, 254, 0],
  ...[7, ...string("doc:1"), ...DOCUMENT],
  ...[
    28,
    ...string("array"),
    ...hex("03 0103 00 03 0161 01 01 0100000000000000 02 02 0000000000000c40"),
  ],
  ...[...METADATA, 0, ...string("plain"), ...string("value")],
  ...[255, ...new Uint8Array(8)],
]);

async function assertImported(server: { port: number }, report: string): Promise<void> {
  assert.match(report, /1 skipped: .*an array.*: "array"/);
  assert.match(report, /1 skipped: .*LANGUAGE_FIELD.*: "multilingual"/);
  assert.match(report, /set search-default-dialect/);
  assert.equal(await ask(server, "GET", "plain"), "value");
  assert.equal(await ask(server, "JSON.GET", "doc:1"), TEXT);
  await untilReply(server, /^1,doc:1$/, "FT.SEARCH", "alias", "@t:hello", "NOCONTENT");
  const info = String(await ask(server, "FT.INFO", "docs"));
  for (const part of [/doc:/, /german/, /WEIGHT,2.*SORTABLE/, /HNSW/, /COSINE/, /M,12/, /,the\b/]) {
    assert.match(info, part);
  }
}

Deno.test("documents, indexes and other keys arrive at startup, from a dump and by RESTORE", async () => {
  using data = new DataDirectory();
  Deno.writeFileSync(`${data.path}/dump.rdb`, RDB);
  await using server = await startServer({ workers: 1, flags: data.flags("interval") });
  await untilReply(server, /value/, "GET", "plain");
  await assertImported(server, server.output().stderr);

  await ask(server, "FT.DROPINDEX", "docs");
  await ask(server, "FLUSHALL");
  const run = await runHere(
    "import",
    `${data.path}/dump.rdb.imported`,
    "--port",
    String(server.port),
  );
  assert.equal(run.code, 1);
  await assertImported(server, run.stdout);

  using client = await connect(server.port);
  const writer = new RdbWriter();
  for (const byte of [...METADATA, 7, ...DOCUMENT]) writer.byte(byte);
  await client.command("RESTORE", "copy", "0", withFooter(writer, 14));
  assert.equal(plain(await client.command("JSON.GET", "copy")), TEXT);
});

Deno.test("the forms that only Redis and its modules log are replayed", async () => {
  using data = new DataDirectory();
  await using server = await startServer({ workers: 1 });
  const id = `${Date.now()}-0`;
  const log = [
    "FT._CREATEIFNX kept SCHEMA a TAG; _FT._CREATEIFNX kept SCHEMA a TAG",
    "FT._ALTERIFNX kept SCHEMA ADD b TAG; FT._ALTERIFNX kept SCHEMA ADD b TAG",
    "FT._CREATEIFNX dropped SCHEMA a TAG; HSET h a x b y",
    "FT._DROPINDEXIFX dropped _FORCEKEEPDOCS; _FT._DROPINDEXIFX dropped _FORCEKEEPDOCS",
    "FT._ALIASADDIFNX one kept; FT._ALIASADDIFNX one kept; FT._ALIASDELIFX none",
    `XADD s IDMP p m MAXLEN = 5 LIMIT 3 ${id} a 1; XADD s IDMP p m * a 1`,
    "XADD old IDMPAUTO p 1-0 a 1; XADD old IDMPAUTO p * a 1; PFADD p a; PFDEBUG TODENSE p",
    "SET far 1 PXAT 9223372036854775807",
  ].flatMap((line) => line.split("; ")).map((line) => encodeCommand(line.split(" ")));
  Deno.writeFileSync(`${data.path}/old.aof`, Buffer.concat([RDB, ...log]));
  const { stdout, error } = await runHere(
    "import",
    `${data.path}/old.aof`,
    "--port",
    `${server.port}`,
  );
  assert.equal(error, "2 commands failed", stdout);
  await assertImported(server, stdout);
  assert.deepEqual(String(await ask(server, "FT._LIST")).match(/\w+/g)!.sort(), ["docs", "kept"]);
  await untilReply(server, /^1,h$/, "FT.SEARCH", "one", "@b:{y}", "NOCONTENT");
  assert.equal(await ask(server, "XADD", "s", "IDMP", "p", "m", "*", "a", "1"), id);
  assert.deepEqual([await ask(server, "XLEN", "s"), await ask(server, "XLEN", "old")], [1, 1]);
  assert.equal(await ask(server, "GET", "far"), "1");
});
