// Live columns: fields of ordinary hashes, which TABLE.GET joins to the loaded rows.
import assert from "node:assert/strict";
import { tableFromIPC } from "apache-arrow";
import { connect, plain } from "../../support/clients/resp_client.ts";
import {
  checkLiveTable,
  LIVE_FILE,
  LIVE_FLAGS,
  loadLiveTable,
} from "../../support/data/live_columns.ts";
import { ids } from "../../support/data/parquet_files.ts";
import { loadColumns, packedIds, table } from "../../support/data/versioned_tables.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask } from "../../support/servers/node_group.ts";
import { startServer } from "../../support/servers/server.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";

const CLICKS = ["TABLE.GET", "users", "COLUMNS", "1", "clicks", "IDS"];

function live(template: string, columns: string): string[] {
  return ["--live", template, "--live-columns", columns];
}

async function arrowRows({ port }: { port: number }, ...words: string[]): Promise<unknown[][]> {
  using client = await connect(port);
  const reply = await client.command("TABLE.GET", "users", "ARROW", "IDS", ...words);
  return tableFromIPC(reply as Uint8Array).toArray().map((row) => row.toArray());
}

Deno.test("a live cell is the field, the file's value or null, in every format", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  await loadLiveTable(server, folder);
  await checkLiveTable(server);
  await ask(server, "CONFIG", "RESETSTAT");
  await ask(server, ...CLICKS, "1", "3", "4", "8");
  const stats = `${await ask(server, "INFO", "everything")}`;
  assert.match(stats, /keyspace_hits:3\r\nkeyspace_misses:1\r/);
  assert.match(stats, /unreadable_rows:2\r/);
  const metrics = await (await fetch(`http://127.0.0.1:${server.httpPort}/metrics`)).text();
  assert.match(metrics, /mayfly_table_hits_total\{table="users"\} 3\n/);
  assert.match(metrics, /mayfly_table_misses_total\{table="users"\} 1\n/);
  assert.match(await table(0, server, "status"), /taste +float32\[2\], live from user:\{id\}/);
});

Deno.test("a missing field gives the file's value of any width", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  const file = {
    id: [1n, 2n],
    isNew: [true, false],
    isPaid: [false, true],
    clicks: [-(2n ** 40n), 7n],
    score: Float64Array.of(0.1, NaN),
  };
  const flags = live("user:{id}", "isNew:bool,isPaid:bool,clicks:int64,score:float64");
  await loadColumns(0, server, folder, file, ...flags);
  assert.deepEqual(await arrowRows(server, "1", "2"), [
    [true, false, -(2n ** 40n), 0.1, 1],
    [false, true, 7n, NaN, 1],
  ]);
});

Deno.test("a live NaN is no null, and a float64 that overflows a float32 is unreadable", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  const file = { id: [1n, 2n], single: Float32Array.of(1, 1), double: Float64Array.of(1, 1) };
  await loadColumns(0, server, folder, file, ...live("user:{id}", "single:float32,double:float64"));
  using client = await connect(server.port);
  const large = new Uint8Array(Float64Array.of(1e39).buffer);
  await client.pipeline([
    ["HSET", "user:1", "single", "nan", "double", "nan"],
    ["HSETROWS", "1", "user:2", "FIELDS", "2", "single", "FP64", large, "double", "FP64", large],
  ]);
  assert.deepEqual(await arrowRows(server, "1", "2"), [[NaN, NaN, 1], [null, 1e39, 2]]);
});

Deno.test("live cells follow counters and TTLs, also in transactions and scripts", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  await loadColumns(0, server, folder, LIVE_FILE, ...LIVE_FLAGS);
  using client = await connect(server.port);
  const calls = [["MULTI"], ["HINCRBY", "user:2", "clicks", "4"], [...CLICKS, "2"], ["EXEC"]];
  const expected = [["clicks", 4, "_status", 1]];
  assert.deepEqual(plain((await client.pipeline(calls)).at(-1)!), [4, expected]);
  const script = "return redis.call('TABLE.GET', KEYS[1], 'COLUMNS', 1, 'clicks', 'IDS', 2)";
  assert.deepEqual(await ask(server, "EVAL", script, "1", "users"), expected);
  await ask(server, "HSETEX", "user:2", "PX", "1", "FIELDS", "1", "city", "Rome");
  await until("the file's value returns", async () => {
    const rows = await ask(
      server,
      "TABLE.GET",
      "users",
      "COLUMNS",
      "2",
      "city",
      "clicks",
      "IDS",
      "2",
    );
    return `${rows}` === "city,Lagos,clicks,4,_status,1";
  });
});

Deno.test("no load, switch, erasure or drop touches the hashes", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  await loadColumns(0, server, folder, LIVE_FILE, ...LIVE_FLAGS);
  await ask(server, "HSET", "user:2", "clicks", "7");
  await loadColumns(0, server, folder, LIVE_FILE, ...LIVE_FLAGS);
  await table(0, server, "rollback", "users");
  await ask(server, "TABLE.ERASE", "users", "IDS", "2");
  assert.deepEqual(await ask(server, ...CLICKS, "2"), [["clicks", 7, "_status", 0]]);
  await table(0, server, "drop", "users");
  assert.deepEqual(await ask(server, "KEYS", "*"), ["user:2"]);
});

Deno.test("a wrong or forgotten declaration is refused", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  const first = live("user:{id}", "clicks:int64,city:string");
  await loadColumns(0, server, folder, LIVE_FILE, ...first);
  const refusals: [code: number, flags: string[], message: RegExp][] = [
    [1, [], /suspicious .* lack "clicks"; its --live-columns lack "city"/],
    [1, live("u:{id}", first[3]), /its --live is u:\{id\} instead of user:\{id\}/],
    [1, live(first[1], "clicks:bool,city:string"), /"clicks" is bool instead of int64/],
    [1, live(first[1], `new:bool,${first[3]}`), /moves the column "clicks"\. If/],
    [1, live(first[1], "spend:float64"), /"spend" is float64, but the file has it as float32/],
    [1, live("user:{city}", "a:bool"), /each of the key's columns once, and no other: \{id\}/],
    [1, live("{id}:{id}", "a:bool"), /each of the key's columns once/],
    [1, live(`${"x".repeat(257)}{id}`, "a:bool"), /at most 256 characters/],
    [1, live(first[1], "id:int64"), /"id" is repeated, in the key/],
    [1, live(first[1], "a:bool,a:bool"), /"a" is repeated/],
    [2, live(first[1], "clicks:int32"), /"clicks:int32" as a name, a colon, and one of/],
    [2, live(first[1], "taste:float32[0]"), /one of the types/],
    [2, first.slice(0, 2), /need each other/],
  ];
  for (const [code, flags, message] of refusals) {
    assert.match(await loadColumns(code, server, folder, LIVE_FILE, ...flags), message);
  }
  await loadColumns(0, server, folder, LIVE_FILE, "--force");
  assert.match(`${await ask(server, ...CLICKS, "1")}`, /no such column 'clicks'/);
  await table(0, server, "rollback", "users");
  assert.deepEqual(await ask(server, ...CLICKS, "1"), [["clicks", null, "_status", 1]]);
});

Deno.test("an ambiguous ID is refused by the loader, and reads with status 2", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  const flags = ["--key", "shop,item", ...live("s:{shop}:{item}", "clicks:int64")];
  const load = (code: number, item: string) =>
    loadColumns(code, server, folder, { shop: ["a"], item: [item], x: [1] }, ...flags);
  assert.match(await load(1, "b:c"), /the ID "a, b:c" a key that another ID could have too/);
  await load(0, "b");
  for (const key of ["s:a:b", "s:a:b:c", ""]) await ask(server, "HSET", key, "clicks", "3");
  assert.deepEqual(await ask(server, ...CLICKS, "a", "b", "a:b", "c", "a", "b:c", "a", "b\0"), [
    ["clicks", 3, "_status", 1],
    ...Array(3).fill(["clicks", null, "_status", 2]),
  ]);
});

Deno.test("a reader of live columns needs the permission for their hashes", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  await loadColumns(0, server, folder, LIVE_FILE, ...LIVE_FLAGS);
  await ask(server, "ACL", "SETUSER", "default", "resetkeys", "%R~users", "%R~user:1", "%W~user:2");
  assert.deepEqual(await ask(server, ...CLICKS, "1"), [["clicks", null, "_status", 1]]);
  assert.match(`${await ask(server, ...CLICKS, "1", "2")}`, /^-NOPERM/);
  assert.match(`${await ask(server, "ACL", "LOG")}`, /object,user:2/);
  const script = "return redis.call('TABLE.GET', KEYS[1], 'IDS', 2)";
  await ask(server, "ACL", "SETUSER", "default", "~users");
  assert.match(`${await ask(server, "EVAL", script, "1", "users")}`, /ACL failure in script/);
  assert.deepEqual(await ask(server, "TABLE.GET", "users", "COLUMNS", "1", "id", "IDS", "2"), [
    ["id", 2],
  ]);
});

Deno.test("a client-side cache keeps no reply with live columns", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  await loadColumns(0, server, folder, LIVE_FILE, ...LIVE_FLAGS);
  using cache = await connect(server.port);
  await cache.pipeline([["HELLO", "3"], ["CLIENT", "TRACKING", "ON"], [...CLICKS, "2"]]);
  assert.deepEqual(plain(await cache.reply()), ["invalidate", ["users"]]);
});

Deno.test("each row's live cells are read atomically, in calls of many steps", async () => {
  const count = 3000;
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  const file = { id: ids(0, count), night: new Float32Array(count) };
  await loadColumns(0, server, folder, file, ...live("u:{id}", "n:int64,text:string"));
  const textOf = (n: number): string => `${n}`.padEnd(n % 5 * 700);
  const writeAll = async (round: number): Promise<void> => {
    using writer = await connect(server.port);
    await writer.pipeline(file.id.map((id) => {
      const n = round * count + Number(id);
      return ["HSET", `u:${id}`, "n", `${n}`, "text", textOf(n)];
    }));
  };
  await writeAll(0);
  using client = await connect(server.port);
  for (let round = 1; round <= 8; round++) {
    const written = Promise.all([writeAll(2 * round), writeAll(2 * round + 1)]);
    const call = ["TABLE.GET", "users", "ARROW", "PACKED", `${count}`, packedIds(file.id)];
    const rows = tableFromIPC(await client.command(...call) as Uint8Array).toArray();
    await written;
    assert.deepEqual(rows.map(({ n }) => Number(n) % count), file.id.map(Number));
    assert.ok(rows.every(({ n, text }) => text === textOf(Number(n))));
  }
});
