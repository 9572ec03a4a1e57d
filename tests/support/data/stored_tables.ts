// Looks at how tables are stored: their manifests, their files and their copies.
import assert from "node:assert/strict";
import type { Manifest } from "../../../src/table_format/manifest.ts";
import { connect, plain } from "../clients/resp_client.ts";
import { until } from "../polling.ts";
import { ask } from "../servers/node_group.ts";
import { runHere } from "../servers/tool_run.ts";
import { ids } from "./parquet_files.ts";
import { statesOf, table } from "./versioned_tables.ts";

type Server = { readonly port: number };

export async function manifestOf(server: Server, name = "users"): Promise<Manifest> {
  return JSON.parse(`${await ask(server, "GET", `mayfly-table:${name}:{${name}}`)}`);
}

/** Waits until a database has no schema or page in a string. */
export async function untilNoStrings(server: Server, database = 0): Promise<void> {
  using client = await connect(server.port);
  await client.command("SELECT", `${database}`);
  const pattern = `mayfly-table:*:${"[0-9a-f]".repeat(16)}:*`;
  const read = async (): Promise<string[]> =>
    plain(await client.command("KEYS", pattern)) as string[];
  await until("the strings are deleted", read, (keys) => keys.length === 0);
}

/** Runs `mayfly export`, checks its exit code, and returns its output, its warnings and its error. */
export async function exports(
  expected: number,
  server: Server,
  ...args: string[]
): Promise<string> {
  const { code, stdout, warnings, error } = await runHere(
    "export",
    ...args,
    "-p",
    `${server.port}`,
  );
  const text = [stdout, ...warnings, error].join("");
  assert.equal(code, expected, text);
  return text;
}

export async function storeStrings(
  server: Server,
  strings: Iterable<readonly [string, Uint8Array]>,
): Promise<void> {
  using client = await connect(server.port);
  await client.pipeline(Array.from(strings, ([key, value]) => ["SET", key, value]));
}

/** Checks all cells of a version from `nightFile()`, of whose first `idCount` IDs `rowCount` have rows. */
export async function expectNight(
  server: Server,
  [name, version]: readonly [string, number],
  night: number,
  rowCount: number,
  idCount: number = rowCount,
): Promise<void> {
  const all = ids(0, idCount);
  const rows = await ask(
    server,
    "TABLE.GET",
    name,
    "VERSION",
    `${version}`,
    "IDS",
    ...all.map(String),
  );
  assert.ok(Array.isArray(rows), `${rows}`);
  assert.deepEqual(
    rows.map((row) => row && [row[1], row[3].trimEnd()]),
    all.map((id) => id < rowCount ? [`${night}`, `${id}/${night}`] : null),
  );
}

/** Checks a server that has the fixture `tables-0.12.0`, or its backup, once that is in files. */
export async function expectFixtureTables(server: Server): Promise<void> {
  assert.deepEqual(await statesOf(server), ["1 previous", "5 served"]);
  assert.deepEqual(await statesOf(server, "newer"), ["1 served", "2 rolled back"]);
  await expectNight(server, ["users", 1], 1, 590, 600);
  await expectNight(server, ["users", 5], 2, 590, 600);
  await expectNight(server, ["newer", 1], 1, 200);
  await expectNight(server, ["newer", 2], 2, 200);
  assert.deepEqual(await ask(server, "TABLE.GET", "live", "IDS", "1", "10", "20"), [
    ["clicks", 70, "city", "city 1", "last", "shoes", "_status", 1],
    null,
    ["clicks", 20, "city", null, "last", null, "_status", 1],
  ]);
  // One of the two erased rows had a null.
  assert.match(`${await ask(server, "TABLE.INFO", "live")}`, /rows,98,.*city,type,string,nulls,9,/);
  assert.match(await table(0, server, "status", "users"), /590 rows.*590 rows/s);
  assert.match(await table(0, server, "status", "users", "--db", "3"), /100 rows/);
  assert.equal((await manifestOf(server)).versions[0].loadedAtMs, 1799514696993);
  assert.equal(await ask(server, "GET", "plain"), "1");
}
