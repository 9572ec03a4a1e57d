// `mayfly import --prune`, which must remove only the rows that a table has lost.
import assert from "node:assert/strict";
import {
  hashesOf,
  ids,
  imports,
  USER_KEY,
  writeParquet,
} from "../../support/data/parquet_files.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask } from "../../support/servers/node_group.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";

const PRUNE = [...USER_KEY, "--prune"];

function numbered(folder: DataDirectory, from: number, to: number): string {
  return writeParquet(folder, "t.parquet", {
    id: ids(from, to),
    n: ids(from, to),
    m: ids(from, to),
  });
}

Deno.test("--prune removes the table's columns from the rows that it lacks", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  await imports(0, server, numbered(folder, -1, 4), ...USER_KEY);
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
  await ask(server, "HSET", "user:3", "clicks", "1");
  await ask(server, "SET", "user:8", "text");
  const path = numbered(folder, 0, 3);
  assert.match(await imports(0, server, path, ...PRUNE), /removed these columns from 2 rows/);
  const expected = {
    ...Object.fromEntries([0, 1, 2].map((id) => [`user:${id}`, { n: `${id}`, m: `${id}` }])),
    ...Object.fromEntries(others.map((key) => [key, { n: "kept" }])),
    "user:8": "+string",
  };
  assert.deepEqual(await hashesOf(server), { ...expected, "user:3": { clicks: "1" } });
  assert.match(await imports(0, server, path, ...PRUNE), /from 0 rows/);
  assert.match(await imports(0, server, path, ...PRUNE, "--replace"), /deleted 1 row /);
  assert.deepEqual(await hashesOf(server), expected);
});

Deno.test("--prune lets a string match a colon only if the table's keys have one", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  const flags = ["--key", "é[v*]:{id}.x", "--prune", "--replace", "--force"];
  const stored = ["é[v*]:a:cart.x", "é[v*]:gone.x", "é[v*]:goneyx", "év:gone.x"];
  for (const key of stored) await ask(server, "HSET", key, "n", "1");
  const keysAfter = async (id: string): Promise<string[]> => {
    await imports(0, server, writeParquet(folder, "t.parquet", { id: [id], n: [1n] }), ...flags);
    return Object.keys(await hashesOf(server)).sort();
  };
  assert.deepEqual(await keysAfter("a"), ["é[v*]:a.x", stored[0], stored[2], stored[3]]);
  assert.deepEqual(await keysAfter("b:c"), ["é[v*]:b:c.x", stored[2], stored[3]]);
});

Deno.test("--prune needs --force for over half of the rows, and then writes nothing", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  await imports(0, server, numbered(folder, 0, 20_000), ...PRUNE);
  const shifted = numbered(folder, 10_001, 50_000);
  assert.match(await imports(1, server, shifted, ...PRUNE), /remove 10001 of 20000 rows.*--force/);
  assert.equal(await ask(server, "DBSIZE"), 20_000);
  await imports(0, server, numbered(folder, 10_000, 20_000), ...PRUNE);
  assert.equal(await ask(server, "DBSIZE"), 10_000);
  await imports(0, server, numbered(folder, 0, 1), ...PRUNE, "--force");
  assert.deepEqual(await hashesOf(server), { "user:0": { n: "0", m: "0" } });
});

Deno.test("--verify also finds what --prune and --replace would remove", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  await imports(0, server, numbered(folder, 0, 9), ...USER_KEY);
  const before = await hashesOf(server);
  const flags = [numbered(folder, 0, 2), ...USER_KEY, "--columns", "n"];
  await imports(0, server, ...flags, "--verify");
  assert.match(
    await imports(1, server, ...flags, "--verify", "--prune"),
    /2 of 2 rows equal[^]* 7 different: the table lacks the row: "user:[2-8]"[^]*found 7 diff/,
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
    await imports(1, server, numbered(folder, 1, 8), ...PRUNE),
    /the key "user:4" holds a list, not a hash\. At least 0 of 7 rows were written/,
  );
  assert.equal(await ask(server, "HLEN", "user:0"), 2);
});
