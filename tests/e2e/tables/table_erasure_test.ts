// suite: long
// TABLE.ERASE hides rows of files at once, and says so if it cannot reach one.
import assert from "node:assert/strict";
import fs from "node:fs";
import { CLAIM_MS } from "../../../src/table_format/manifest.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { ids } from "../../support/data/parquet_files.ts";
import { loadColumns, nightFile, table } from "../../support/data/versioned_tables.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ERASED_KEY, ErasureServer, mailOf, ROWS } from "../../support/servers/erasure_server.ts";
import { ask, NodeGroup } from "../../support/servers/node_group.ts";

const LOAD_ID = "0123456789abcdef";

async function countsOf(test: ErasureServer): Promise<number[][]> {
  const { versions } = await test.info();
  return versions.map(({ rows, columns }) => [rows, ...columns.map(({ nulls }) => nulls)]);
}

Deno.test("an erasure hides rows in all kept versions, but not in later ones", async () => {
  await using test = await ErasureServer.start();
  await test.load(1);
  await test.load(2);
  await test.load(3, "--no-switch");
  assert.match(`${await test.erase(1, "x")}`, /^-ERR the ID 'x' is no integer/);
  assert.equal(await test.erase(ROWS), 0);
  assert.equal(await ask(test.server, "EXISTS", ERASED_KEY), 0);
  assert.equal(await test.erase(6, 2, 6, ROWS), 2);
  assert.equal(await test.erase(2, 5), 1);
  assert.equal(await test.erase(5), 0);
  await test.server.untilLogged(/table 'users': erased the rows of 2 IDs/);
  const check = async (): Promise<void> => {
    for (const version of [1, 2, 3]) assert.deepEqual(await test.missingIn(version), [2, 5, 6]);
    assert.deepEqual(await countsOf(test), Array(3).fill([ROWS - 3, 0, 998, 666]));
  };
  await check();
  await test.restart();
  await check();
  assert.equal((await table(0, test.server, "status")).match(/rewrite/g)!.length, 3);
  await table(0, test.server, "switch", "users");
  await test.load(4);
  assert.deepEqual(await test.missingIn(4), []);
  assert.equal(await test.erase(2), 1);
  assert.deepEqual([await test.missingIn(3), await test.missingIn(4)], [[2, 5, 6], [2]]);
});

Deno.test("an erasure works in transactions and scripts, and invalidates WATCH and caches", async () => {
  await using test = await ErasureServer.start();
  await test.load(1);
  await test.load(2);
  using client = await connect(test.server.port);
  const erase = ["TABLE.ERASE", "users", "IDS"];
  const get = ["TABLE.GET", "users", "VERSION", "1", "IDS", "1"];
  const all = ids(1000, ROWS).map(String);
  const replies = await client.pipeline([["MULTI"], [...erase, "1", ...all], get, ["EXEC"]]);
  assert.deepEqual(plain(replies.at(-1)!), [1001, [null]]);
  const script = "return redis.call('TABLE.ERASE', KEYS[1], 'IDS', 1, 2)";
  assert.equal(await client.command("EVAL", script, "1", "users"), 1);
  assert.deepEqual(await test.missingIn(1), [1, 2, ...all.map(Number)]);

  await client.command("WATCH", "users");
  await test.erase(3);
  assert.equal((await client.pipeline([["MULTI"], ["PING"], ["EXEC"]])).at(-1), null);
  await client.pipeline([["HELLO", "3"], ["CLIENT", "TRACKING", "ON"], get]);
  await test.erase(4);
  assert.match(JSON.stringify(plain(await client.reply())), /invalidate.*users/);
});

Deno.test("an erasure fails while a load runs, and ends a lapsed claim", async () => {
  await using test = await ErasureServer.start();
  await test.load(1);
  await ask(test.server, "TABLE.LOAD", "BEGIN", "users", LOAD_ID);
  assert.match(`${await test.erase(1)}`, /^-ERR a load of the table 'users' is running/);
  test.clock.advance(CLAIM_MS + 1);
  assert.equal(await test.erase(ROWS), 0);
  const renewal = await ask(
    test.server,
    "TABLE.LOAD",
    "RENEW",
    "users",
    LOAD_ID,
    "1",
    "reading",
    "0",
  );
  assert.match(`${renewal}`, /^-ERR .*another load has taken it over/);
  assert.equal((await test.info()).abandoned, 0);
});

Deno.test("an erasure fails for a version with another key, but not for one with another type", async () => {
  await using test = await ErasureServer.start();
  const { server, folder } = test;
  await loadColumns(0, server, folder, { shop: ids(0, 9), x: ids(0, 9) }, "--key", "shop");
  await loadColumns(0, server, folder, { id: ids(0, 9), x: ids(0, 9) }, "--force");
  await loadColumns(0, server, folder, { id: ["7", "ann", "8"], x: ids(0, 3) }, "--force");
  assert.match(
    `${await test.erase("ann", 7, 1)}`,
    /^-ERR the erasure is incomplete: .* version 1 has another key \("shop"\)/,
  );
  assert.deepEqual((await test.info()).versions.map(({ rows }) => rows), [9, 7, 1]);
  await test.untilRewritten();
  const get = ["TABLE.GET", "users", "IDS", "7", "ann", "8"];
  assert.deepEqual(await ask(server, ...get), [null, null, ["x", 2]]);
});

Deno.test("an erasure names the versions whose damage keeps it from a row", async () => {
  await using test = await ErasureServer.start();
  for (const night of [1, 2, 3]) await test.load(night);
  const pathOf = (night: number): string => `${test.data.path}/${test.filesWith(mailOf(7, night))}`;
  await test.server.kill();
  fs.rmSync(pathOf(1));
  const bytes = fs.readFileSync(pathOf(2));
  bytes[bytes.indexOf(mailOf(7, 2)) - 1] ^= 1;
  fs.writeFileSync(pathOf(2), bytes);
  await test.restart();
  const erased = ids(0, 100).map(Number);
  assert.match(
    `${await test.erase(...erased)}`,
    /^-ERR the erasure is incomplete: .* version 1, 2,/,
  );
  assert.deepEqual(await test.missingIn(3), erased);
  const { rows, bad_pages: badCount } = (await test.info()).versions[1];
  assert.ok(rows > ROWS - 100 && rows < ROWS - 50, `${rows}`);
  assert.equal(badCount, 1);
  await test.untilRewritten();
  await until(
    "the damaged page has lost its rows",
    () => test.filesWith(mailOf(7, 2)).length === 0,
  );
  const read = await ask(test.server, "TABLE.GET", "users", "VERSION", "2", "IDS", "7");
  assert.match(`${read}`, /^-ERR .* is damaged/);
});

Deno.test("reads and verify see pending erasures, and fail rather than forget them", async () => {
  await using test = await ErasureServer.start();
  const { server, folder } = test;
  await table(0, server, "load", "users", nightFile(folder, 1, 500), "--key", "id");
  await test.erase(499);
  assert.match(
    await table(1, server, "verify", "users", nightFile(folder, 1, 500)),
    /lacks the row: "499"/,
  );
  await table(0, server, "verify", "users", nightFile(folder, 1, 499));
  assert.match(`${await ask(server, "TABLE._FILES", "TRIM", "users")}`, /only for the server/);
  await ask(server, "DEL", ERASED_KEY);
  assert.match(
    `${await ask(server, "TABLE.GET", "users", "IDS", "499")}`,
    /erased IDs .* are missing/,
  );
});

Deno.test("rows are erased and rewritten at maxmemory", async () => {
  await using test = await ErasureServer.start(
    "--maxmemory",
    "32mb",
    "--maxmemory-policy",
    "noeviction",
  );
  await test.load(1);
  await test.load(2);
  using client = await connect(test.server.port);
  let count = 0;
  for (const bytes of [100_000, 1000, 100]) {
    let replies: unknown[] = [];
    while (!`${replies}`.includes("-OOM")) {
      const sets = Array.from({ length: 100 }, () => ["SET", `key:${count++}`, "x".repeat(bytes)]);
      replies = (await client.pipeline(sets)).map(plain);
    }
  }
  const erased = ids(0, 1500).map(Number);
  assert.equal(await test.erase(...erased), erased.length);
  await test.untilRewritten();
  assert.deepEqual(await test.missingIn(1), erased);
  await until("the IDs are gone", async () => await ask(test.server, "EXISTS", ERASED_KEY) === 0);
});

Deno.test(
  "a cluster's erasure fails for another key, and ends a lapsed claim",
  needs("nats-server"),
  async () => {
    using folder = new DataDirectory();
    await using cluster = await NodeGroup.start();
    const node = await cluster.primary([await cluster.add()]);
    await loadColumns(0, node, folder, { shop: ids(0, 9), x: ids(0, 9) }, "--key", "shop");
    await loadColumns(0, node, folder, { id: ids(0, 9), x: ids(0, 9) }, "--force");
    const key = "mayfly-table:users:{users}";
    const claim = { id: LOAD_ID, expiresAtMs: 1, percent: 0 };
    const manifest = JSON.parse(`${await ask(node, "GET", key)}`);
    await ask(node, "SET", key, JSON.stringify({ ...manifest, stamp: LOAD_ID, claim }));
    assert.match(
      `${await ask(node, "TABLE.ERASE", "users", "IDS", "7")}`,
      /version 1 has another key/,
    );
    assert.match(`${await ask(node, "TABLE.INFO", "users")}`, /abandoned,0.*,rows,9,.*,rows,8,/);
  },
);
