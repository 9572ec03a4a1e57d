// `mayfly import --prune`, which must remove only the rows that a table has lost.
import assert from "node:assert/strict";
import {
  hashesOf,
  ids,
  imports,
  USER_KEY,
  writeParquet,
} from "../../support/data/parquet_files.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask } from "../../support/servers/node_group.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";

const PRUNE = [...USER_KEY, "--replace", "--prune"];
const LOCK = "mayfly-import:user:{}";

function numbered(folder: DataDirectory, from: number, to: number): string {
  return writeParquet(folder, "t.parquet", {
    id: ids(from, to),
    n: ids(from, to),
    m: ids(from, to),
  });
}

Deno.test("--prune deletes the hashes with an integer ID and one of the table's columns", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  await imports(0, server, numbered(folder, -1, 21), ...USER_KEY);
  const others = [
    "user:7:cart",
    "user:admin",
    "user:007",
    "user:",
    "user:1.5",
    "users:9",
    "user:9\n",
  ];
  for (const key of others) await ask(server, "HSET", key, "n", "kept");
  await ask(server, "HSET", "user:20", "clicks", "1");
  await ask(server, "HSET", "user:70", "clicks", "1");
  await ask(server, "SET", "user:80", "text");
  const path = numbered(folder, 0, 20);
  assert.match(await imports(0, server, path, ...PRUNE), /deleted 2 rows/);
  assert.deepEqual(await hashesOf(server), {
    ...Object.fromEntries(ids(0, 20).map((id) => [`user:${id}`, { n: `${id}`, m: `${id}` }])),
    ...Object.fromEntries(others.map((key) => [key, { n: "kept" }])),
    "user:70": { clicks: "1" },
    "user:80": "+string",
  });
  assert.match(await imports(0, server, path, ...PRUNE), /deleted 0 rows/);
});

Deno.test("--prune lets a string ID match any text, and keeps hashes without its columns", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  const flags = ["--key", "é[v*]:{id}.x", "--prune", "--replace", "--force"];
  const kept = ["é[v*]:a:cart.x", "é[v*]:goneyx", "év:gone.x"];
  await ask(server, "HSET", kept[0], "lamp", "1");
  for (const key of ["é[v*]:sso:gone.x", ...kept.slice(1)]) {
    await ask(server, "HSET", key, "n", "1");
  }
  for (const id of ["a", "b:c", "d"]) {
    await imports(0, server, writeParquet(folder, "t.parquet", { id: [id], n: [1n] }), ...flags);
    const keys = Object.keys(await hashesOf(server));
    assert.deepEqual(keys.sort(), [`é[v*]:${id}.x`, ...kept].sort());
  }
});

Deno.test("--prune doubts a string ID's hash that has another field, or lies under a row", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  const table = (n: bigint): string =>
    writeParquet(folder, "t.parquet", { id: ids(0, 50).map(String), n: Array(50).fill(n) });
  await imports(0, server, table(1n), ...PRUNE);
  for (
    const [key, fields, stays] of [
      ["user:old", ["n", "2", "dropped", "1"], false],
      ["user:7:30d", ["n", "2"], false],
      ["user:7:cart", ["n", "2", "lamp", "1"], true],
      ["user:gone:cart", ["n", "2", "lamp", "1"], true],
    ] as const
  ) {
    await ask(server, "HSET", key, ...fields);
    await ask(server, "HSET", "user:gone", "n", "2");
    const before = await hashesOf(server);
    assert.match(
      await imports(1, server, table(2n), ...PRUNE),
      new RegExp(`1 key, such as "${key}", .* so nothing was written`),
    );
    assert.deepEqual(await hashesOf(server), before);
    assert.match(
      await imports(0, server, table(1n), ...PRUNE, "--allow", "hashes,rows"),
      stays ? /deleted 1 row [^]*kept 1 key / : /deleted 2 rows/,
    );
    assert.deepEqual([await ask(server, "DEL", key), await ask(server, "DBSIZE")], [+stays, 50]);
  }
  await ask(server, "HSET", "user:sso:42", "n", "2");
  assert.match(await imports(0, server, table(1n), ...PRUNE), /deleted 1 row /);
});

Deno.test("--prune needs --allow rows for over a tenth of the rows, and then writes nothing", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  await imports(0, server, numbered(folder, 0, 20_000), ...PRUNE);
  const shifted = numbered(folder, 2001, 50_000);
  assert.match(
    await imports(1, server, shifted, ...PRUNE),
    /delete 2001 of 20000 rows.*--allow rows/,
  );
  assert.equal(await ask(server, "DBSIZE"), 20_000);
  await imports(0, server, numbered(folder, 2000, 20_000), ...PRUNE);
  assert.equal(await ask(server, "DBSIZE"), 18_000);
  await imports(0, server, numbered(folder, 0, 1), ...PRUNE, "--allow", "rows");
  assert.deepEqual(await hashesOf(server), { "user:0": { n: "0", m: "0" } });
});

Deno.test("a second load with --prune of one template fails, whatever its columns", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  const slow = imports(1, server, numbered(folder, 0, 6000), ...PRUNE, "--rate", "100");
  await until("the first load writes", async () => await ask(server, "EXISTS", "user:0") === 1);
  const other = writeParquet(folder, "other.parquet", { user_id: [-1n], x: [1n] });
  assert.match(
    await imports(1, server, other, "--key", "user:{user_id}", "--replace", "--prune"),
    /another import with --prune is loading the keys "user:\{\}", so nothing was written/,
  );
  assert.equal(await ask(server, "EXISTS", "user:-1"), 0);
  await imports(0, server, other, "--key", "item:{user_id}", "--replace", "--prune");
  const ttlMs = Number(await ask(server, "PTTL", LOCK));
  assert.ok(ttlMs > 0 && ttlMs <= 60_000, `${ttlMs}`);

  // The lock passes to another load, as it may after a stall.
  await ask(server, "SET", LOCK, "successor");
  assert.match(await slow, /the lock "mayfly-import:user:\{\}" has expired or was removed/);
  assert.equal(await ask(server, "GET", LOCK), "successor");
});

Deno.test("--verify also finds what --prune and --replace would remove", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  await imports(0, server, numbered(folder, 0, 9), ...USER_KEY);
  const before = await hashesOf(server);
  const flags = [numbered(folder, 0, 2), ...USER_KEY, "--columns", "n"];
  await imports(0, server, ...flags, "--verify");
  assert.match(
    await imports(1, server, ...flags, "--verify", "--replace", "--prune"),
    / 7 different: the table lacks the row: "user:[2-8]"[^]*found 9 diff/,
  );
  assert.match(
    await imports(1, server, ...flags, "--verify", "--replace"),
    /0 of 2 rows equal[^]* 2 different: the row has further fields[^]*found 2 diff/,
  );
  assert.deepEqual(await hashesOf(server), before);
  await imports(0, server, ...flags, "--replace", "--prune", "--force");
  await imports(0, server, ...flags, "--replace", "--prune", "--verify");
  await ask(server, "SET", "user:1", "text");
  assert.match(await imports(1, server, ...flags, "--replace", "--verify"), /missing: "user:1"/);
});

Deno.test("--prune removes nothing after a load that has failed", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  await imports(0, server, numbered(folder, 0, 4), ...USER_KEY);
  await ask(server, "RPUSH", "user:4", "a");
  await ask(server, "SET", "user:6", "b");
  assert.match(
    await imports(1, server, numbered(folder, 1, 8), ...PRUNE, "--force"),
    /the key "user:4" holds a list, not a hash\. At least 0 of 7 rows were written/,
  );
  assert.equal(await ask(server, "HLEN", "user:0"), 2);
  assert.equal(await ask(server, "EXISTS", LOCK), 0);
});
