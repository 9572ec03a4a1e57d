// suite: long
// The metrics of tables follow loads, damage, restarts and failovers, although no client reads them.
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { slotOf } from "../../../src/bytes/slots.ts";
import { CLAIM_MS } from "../../../src/table_format/manifest.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { BY_ID, nightFile, table, tableFilesIn } from "../../support/data/versioned_tables.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

const MINUTE_MS = 60_000;
const LOAD_ID = "0123456789abcdef";
const NONE = { served_version: undefined, rows: undefined, damaged: undefined };

type Figures = Record<string, number | undefined>;

/** Returns the samples of a table in a database, by their names without `mayfly_table_`. */
async function figuresOf({ httpPort }: RunningServer, name: string, db: number): Promise<Figures> {
  const text = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text();
  const sample = new RegExp(`^mayfly_table_(\\w+){table="${name}"(?:,db="${db}")?} (.*)$`, "gm");
  return Object.fromEntries(text.matchAll(sample).map(([, metric, value]) => [metric, +value]));
}

function untilFigures(
  server: RunningServer,
  expected: Figures,
  name: string = "users",
  db: number = 0,
): Promise<unknown> {
  let figures: Figures = {};
  return until(() => `${JSON.stringify(figures)} has ${JSON.stringify(expected)}`, async () => {
    figures = await figuresOf(server, name, db);
    return Object.entries(expected).every(([key, value]) => isDeepStrictEqual(figures[key], value));
  });
}

function load(server: RunningServer, path: string, ...flags: string[]): Promise<string> {
  return table(0, server, "load", "users", path, ...BY_ID, ...flags);
}

Deno.test("the metrics follow a table from its load to its drop", async () => {
  using folder = new DataDirectory();
  using clock = new ServerClock();
  await using server = await startServer({ workers: 2, clock });
  const overlong = "x".repeat(129);
  await ask(server, "SET", `mayfly-table:${overlong}:{${overlong}}`, "no manifest");
  await load(server, nightFile(folder, 1, 3000), "--max-age", "1h");
  const bytes = Number(/,bytes,(\d+)/.exec(`${await ask(server, "TABLE.INFO", "users")}`)![1]);
  await untilFigures(server, {
    served_version: 1,
    age_seconds: 0,
    max_age_seconds: 3600,
    rows: 3000,
    bytes,
    disk_bytes: bytes,
    resident: 1,
    rewrites_pending: 0,
    damaged: 0,
    load_abandoned: 0,
    hits_total: 0,
    misses_total: 0,
    disk_reads_total: 0,
  });
  assert.deepEqual(await figuresOf(server, "x+", 0), {});
  clock.advance(2 * MINUTE_MS);
  await load(server, nightFile(folder, 2, 3100));
  await untilFigures(server, { served_version: 2, age_seconds: 0, rows: 3100, damaged: 0 });
  await table(0, server, "rollback", "users");
  await untilFigures(server, { served_version: 1, age_seconds: 120, rows: 3000 });

  assert.equal(await ask(server, "TABLE.ERASE", "users", "IDS", "1", "2"), 2);
  await untilFigures(server, { rows: 2998, rewrites_pending: 2 });
  await ask(server, "TABLE.GET", "users", "IDS", "1", "3", "4");
  await untilFigures(server, { hits_total: 2, misses_total: 1 });
  await table(0, server, "drop", "users");
  await untilFigures(server, { ...NONE, age_seconds: undefined, load_abandoned: undefined });
  await load(server, nightFile(folder, 1, 3000));
  await untilFigures(server, { served_version: 1, rows: 3000, max_age_seconds: undefined });
});

Deno.test("damage and an abandoned load show, and scrapes check no pages", async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  using clock = new ServerClock();
  await using server = await startServer({ workers: 2, clock, flags: data.flags("never") });
  await load(server, nightFile(folder, 1, 3000));
  await untilFigures(server, { damaged: 0 });
  await ask(server, "CONFIG", "RESETSTAT");
  assert.equal(await ask(server, "TABLE.LOAD", "BEGIN", "users", LOAD_ID), "+OK");
  await ask(server, "TABLE.LOAD", "BEGIN", "first", LOAD_ID);
  await untilFigures(server, { ...NONE, damaged: 0, load_abandoned: 0 }, "first");
  clock.advance(CLAIM_MS + 1);
  for (const name of ["users", "first"]) await untilFigures(server, { load_abandoned: 1 }, name);
  await ask(server, "TABLE.LOAD", "ABORT", "users", LOAD_ID);
  await untilFigures(server, { load_abandoned: 0 });

  Deno.truncateSync(`${data.path}/${tableFilesIn(data)[0]}`, 10);
  clock.advance(10 * MINUTE_MS);
  await untilFigures(server, { served_version: 1, damaged: 1 });
  assert.doesNotMatch(
    `${await ask(server, "INFO", "commandstats")}`,
    /cmdstat_table\.(?:list|info)/,
  );
  await load(server, nightFile(folder, 2, 3000), "--keep", "1", "--force");
  await untilFigures(server, { served_version: 2, damaged: 0 });
  await ask(server, "SET", "mayfly-table:users:{users}", "{");
  await untilFigures(server, { ...NONE, damaged: 1 });
});

Deno.test("the metrics show a table that is read from its file", async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  await using server = await startServer({ flags: data.flags("never") });
  await load(server, nightFile(folder, 1, 2000, 10_000));
  await untilFigures(server, { resident: 1 });
  assert.equal(await ask(server, "CONFIG", "SET", "maxmemory", "16mb"), "+OK");
  await untilFigures(server, { resident: 0 });
  await ask(server, "TABLE.GET", "users", "IDS", "7");
  await untilFigures(server, { disk_reads_total: 1 });
});

Deno.test("the scrub counts the damaged pages of a version that nobody reads", async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  using clock = new ServerClock();
  await using server = await startServer({ workers: 2, clock, flags: data.flags("never") });
  await load(server, nightFile(folder, 1, 30_000));
  const path = `${data.path}/${tableFilesIn(data)[0]}`;
  await load(server, nightFile(folder, 2, 30_000));
  const intact = Deno.readFileSync(path);
  Deno.writeFileSync(path, intact.map((byte, at) => at === 500 || at === 600_000 ? ~byte : byte));
  await untilReply(server, /bad_pages,0.*bad_pages,0/, "TABLE.INFO", "users");
  clock.advance(MINUTE_MS);
  await server.untilLogged(/table 'users': version 1 has 2 bad pages/);
  await untilFigures(server, { damaged: 1 });
  await untilReply(server, /bad_pages,2.*bad_pages,0/, "TABLE.INFO", "users");
  Deno.writeFileSync(path, intact);
  const untilDamaged = (value: number): Promise<unknown> =>
    until(`damaged is ${value}`, async () => {
      clock.advance(MINUTE_MS);
      return (await figuresOf(server, "users", 0)).damaged === value;
    });
  await untilDamaged(0);
  Deno.removeSync(path);
  await untilDamaged(1);
});

Deno.test("the metrics cover other databases, after a restart and after SWAPDB", async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  const options = { workers: 2, flags: data.flags("always") };
  {
    await using server = await startServer(options);
    await load(server, nightFile(folder, 1, 500));
    await ask(server, "SAVE");
    await load(server, nightFile(folder, 1, 700), "--db", "3", "--version", "9");
    await server.kill();
  }
  await using server = await startServer(options);
  await untilFigures(server, { served_version: 1, rows: 500, damaged: 0 });
  await untilFigures(server, { served_version: 9, rows: 700, damaged: 0 }, "users", 3);
  await ask(server, "SWAPDB", "3", "5");
  await untilFigures(server, { served_version: 9, rows: 700, damaged: 0 }, "users", 5);
  await untilFigures(server, NONE, "users", 3);
  using client = await connect(server.port);
  assert.deepEqual((await client.pipeline([["SELECT", "5"], ["FLUSHDB"]])).map(plain), [
    "+OK",
    "+OK",
  ]);
  await untilFigures(server, NONE, "users", 5);
  await untilFigures(server, { rows: 500 });
});

Deno.test("each node of a table's group reports it", needs("nats-server"), async () => {
  using folder = new DataDirectory();
  await using cluster = await NodeGroup.start();
  const pair = await cluster.addPair();
  const second = await cluster.primary([await cluster.add("--cluster-group", "2")]);
  await load(pair[0], nightFile(folder, 1, 3000));
  for (const node of pair) await untilFigures(node, { served_version: 1, rows: 3000, damaged: 0 });
  await untilFigures(second, NONE);
  const slot = slotOf(new TextEncoder().encode("users"));
  await untilReply(pair[0], /^\+OK/, "CLUSTER", "GIVE", "2", `${slot}`);
  await untilFigures(second, { served_version: 1, rows: 3000, damaged: 0 });
  for (const node of pair) await untilFigures(node, NONE);
});
