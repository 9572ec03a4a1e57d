// TABLE.GET in its formats, and together with the server's other features.
import assert from "node:assert/strict";
import { tableFromIPC } from "apache-arrow";
import { postCommand } from "../../support/clients/http_client.ts";
import { type Argument, connect, plain } from "../../support/clients/resp_client.ts";
import { ids } from "../../support/data/parquet_files.ts";
import {
  BY_ID,
  loadColumns,
  nightFile,
  packedIds,
  table,
  tableKeys,
} from "../../support/data/versioned_tables.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask } from "../../support/servers/node_group.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";

const USERS = {
  id: [1n, 2n, -3n],
  spend: [1.5, null, NaN],
  name: ["Ada", null, ""],
  isNew: [true, null, false],
  seen: [new Date(1500), null, new Date(-1)],
};
const GET = ["TABLE.GET", "users"];

/** Returns a server with the table `users`. */
async function serverWith(columns: Parameters<typeof loadColumns>[3], ...flags: string[]) {
  using folder = new DataDirectory();
  const server = await sharedServer({ workers: 2 });
  await loadColumns(0, server, folder, columns, ...flags);
  return server;
}

Deno.test("rows are maps in the order of their IDs, and count as hits and misses", async () => {
  await using server = await serverWith(USERS);
  await ask(server, "CONFIG", "RESETSTAT");
  assert.deepEqual(await ask(server, ...GET, "IDS", "2", "7", "1"), [
    ["spend", null, "name", null, "isNew", null, "seen", null],
    null,
    ["spend", "1.5", "name", "Ada", "isNew", 1, "seen", "1970-01-01T00:00:01.500Z"],
  ]);
  assert.match(`${await ask(server, "INFO", "stats")}`, /keyspace_hits:2\r\nkeyspace_misses:1\r/);
  assert.deepEqual(
    await ask(server, ...GET, "COLUMNS", "3", "name", "id", "name", "IDS", "-3"),
    [["name", "", "id", -3, "name", ""]],
  );
});

Deno.test("Arrow's JavaScript library reads a reply, also an empty one", async () => {
  await using server = await serverWith(USERS);
  using client = await connect(server.port);
  const read = async (...values: bigint[]) =>
    tableFromIPC(
      await client.command(
        ...GET,
        "ARROW",
        "PACKED",
        `${values.length}`,
        packedIds(values),
      ) as Uint8Array,
    );
  const rows = await read(-3n, 9n, 2n, 1n);
  assert.deepEqual(rows.toArray().map((row) => row.toArray()), [
    [NaN, "", false, -1, 1],
    [null, null, null, null, 0],
    [null, null, null, null, 1],
    [1.5, "Ada", true, 1500, 1],
  ]);
  assert.equal(rows.schema.metadata.get("mayfly.version"), "1");
  const empty = await read();
  assert.deepEqual([empty.numRows, empty.numCols], [0, 5]);
});

Deno.test("a key of several columns is given row by row, or in one buffer per column", async () => {
  const columns = { shop: ["a", "a", "", "ab"], item: [1n, 2n, 1n, 1n], x: [1, 2, 3, 4] };
  await using server = await serverWith(columns, "--key", "shop, item");
  using client = await connect(server.port);
  const read = async (...words: Argument[]): Promise<number[]> => {
    const [matrix] = await client.command(...GET, "FP64", ...words) as Uint8Array[];
    return [...new Float64Array(Uint8Array.from(matrix).buffer)];
  };
  assert.deepEqual(await read("IDS", "ab", "1", "", "1", "a", "3", "a\0", "1"), [4, 3, NaN, NaN]);
  assert.deepEqual(await read("PACKED", "2", "a\0\0", packedIds([2n, 1n])), [2, 3]);
  for (const texts of ["a\0", "a\0b", "a\0b\0c\0", "a\0b\0c"]) {
    const reply = await client.command(...GET, "PACKED", "2", texts, packedIds([2n, 1n]));
    assert.match(`${plain(reply)}`, /^-ERR buffer 1 of PACKED does not hold 2 strings/, texts);
  }
  assert.match(`${await ask(server, ...GET, "IDS", "a")}`, /^-ERR the table's key has 2 columns/);
});

Deno.test("packed strings of any length find their rows, in a call of several steps", async () => {
  const id = Array.from({ length: 5000 }, (_, i) => i === 0 ? "" : `${i}`.padEnd(i % 23, "\x01"));
  await using server = await serverWith({ id, x: id.map((_, i) => i) }, ...BY_ID);
  using client = await connect(server.port);
  const read = (count: number, texts: string): Promise<unknown> =>
    client.command(...GET, "FP64", "PACKED", `${count}`, texts);
  const wanted = id.map((text) => `${text}\0${text}?\0`).join("");
  const [matrix] = await read(2 * id.length, wanted) as Uint8Array[];
  const values = [...new Float64Array(Uint8Array.from(matrix).buffer)];
  assert.deepEqual(values, id.flatMap((_, i) => [i, NaN]));
  for (const texts of ["abc\0", "a\0b", "a\0bcde", "a\0b\0c\0", "a\0b\0c"]) {
    const reply = await client.command(...GET, "PACKED", "2", texts);
    assert.match(`${plain(reply)}`, /^-ERR buffer 1 of PACKED does not hold 2 strings/, texts);
  }
});

Deno.test("a wrong call is an error that names its cause", async () => {
  await using server = await serverWith(USERS);
  const errors: Record<string, RegExp> = {
    "items IDS 1": /no such table 'items'/,
    "us{ers IDS 1": /a table's name has 1 to 128 letters/,
    "users VERSION 2 IDS 1": /has no version 2/,
    "users COLUMNS 1 spent IDS 1": /no such column 'spent'/,
    "users COLUMNS 3 spend IDS 1": /syntax/,
    "users FP32 IDS 1": /'name'/,
    "users IDS 1 1.0": /the ID '1.0' is no integer/,
    "users IDS 9223372036854775808": /is no integer/,
    "users PACKED 1 1234567": /does not hold 1 int64/,
    "users PACKED 2 12345678": /does not hold 2 int64/,
    "users ARROW FP32 IDS 1": /syntax/,
  };
  for (const [words, error] of Object.entries(errors)) {
    assert.match(`${await ask(server, "TABLE.GET", ...words.split(" "))}`, error, words);
  }
});

Deno.test("a table is read in transactions, in scripts and over HTTP", async () => {
  await using server = await serverWith(USERS);
  using client = await connect(server.port);
  const call = [...GET, "COLUMNS", "1", "name", "IDS", "1", "7"];
  const rows = [["name", "Ada"], null];
  const erase = ["TABLE.ERASE", "users", "IDS", "1"];
  assert.deepEqual(await postCommand(server.httpPort, call), { result: [{ name: "Ada" }, null] });
  const script = "return redis.call(unpack(ARGV))";
  assert.deepEqual(await ask(server, "EVAL_RO", script, "0", ...call), rows);
  const replies = await client.pipeline([["MULTI"], call, erase, call, ["EXEC"]]);
  assert.deepEqual(plain(replies.at(-1)!), [rows, 1, [null, null]]);
});

Deno.test("a call of many IDs has them all, whatever its steps", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  await table(0, server, "load", "users", nightFile(folder, 1, 30_000, 40), ...BY_ID);
  using client = await connect(server.port);
  const wanted = ids(-5000, 35_000).reverse();
  const texts = wanted.map((id) => id >= 0 && id < 30_000 ? `${id}/1`.padEnd(40) : null);
  const packed = ["PACKED", `${wanted.length}`, packedIds(wanted)];
  const stream = await client.command(...GET, "ARROW", ...packed) as Uint8Array;
  assert.deepEqual([...tableFromIPC(stream).getChild("text")!], texts);
  const maps = plain(await client.command(...GET, "COLUMNS", "1", "text", ...packed));
  assert.deepEqual(maps, texts.map((text) => text && ["text", text]));
});

Deno.test("a switch, an erasure and a drop end a WATCH and invalidate caches", async () => {
  using folder = new DataDirectory();
  await using server = await serverWith(USERS);
  const changes = [
    () => loadColumns(0, server, folder, USERS),
    () => ask(server, "TABLE.SWITCH", "users", "1"),
    () => ask(server, "TABLE.ERASE", "users", "IDS", "1"),
    () => ask(server, "TABLE.DROP", "users"),
  ];
  for (const change of changes) {
    using watcher = await connect(server.port);
    using cache = await connect(server.port);
    await watcher.command("WATCH", "users");
    await cache.pipeline([["HELLO", "3"], ["CLIENT", "TRACKING", "ON"], [...GET, "IDS", "2"]]);
    await change();
    assert.equal((await watcher.pipeline([["MULTI"], ["PING"], ["EXEC"]])).at(-1), null);
    assert.deepEqual(plain(await cache.reply()), ["invalidate", ["users"]]);
  }
  assert.deepEqual(await tableKeys(server), []);
});
