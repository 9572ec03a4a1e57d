// The tables that a release's own loader stores for the tests of upgrades, and their expected rows.
import assert from "node:assert/strict";
import { DataDirectory } from "../servers/data_directory.ts";
import { ask, untilReply } from "../servers/node_group.ts";
import { runMayfly } from "../servers/server.ts";
import { ids, writeParquet } from "./parquet_files.ts";
import { expectNight } from "./stored_tables.ts";
import { BY_ID, nightFile, statesOf } from "./versioned_tables.ts";

type Server = { readonly port: number };

export const ROW_COUNT = 600;
/** The later rows of `users` are erased. */
export const KEPT_COUNT = 590;
const STATES = ["1 previous", "2 served", "3 rolled back", "4 staged"];

/**
 * Gives `users` a version in each state, and `items` a live column and an update. The server must own the
 * slots from 8192 on, which have both tables and the live row.
 */
export async function fillTables(server: Server, mainPath: string): Promise<void> {
  using folder = new DataDirectory();
  const table = async (...words: string[]): Promise<void> => {
    const { code, stderr } = await runMayfly(["table", ...words, "-p", `${server.port}`], {
      mainPath,
    });
    assert.equal(code, 0, stderr);
  };
  const load = (night: number, ...flags: string[]): Promise<void> =>
    table("load", "users", nightFile(folder, night, ROW_COUNT), ...BY_ID, ...flags);
  for (const night of [1, 2, 3]) await load(night);
  await table("rollback", "users");
  await load(4, "--no-switch");

  const whole = writeParquet(folder, "whole.parquet", { id: [1n, 2n, 3n], clicks: [1n, 2n, 3n] });
  await table(
    "load",
    "items",
    whole,
    ...BY_ID,
    "--live",
    "item:{id}",
    "--live-columns",
    "clicks:int64",
  );
  await table("update", "items", writeParquet(folder, "some.parquet", { id: [3n], clicks: [30n] }));
  assert.equal(await ask(server, "HSET", "item:1", "clicks", "70"), 1);
  const erased = ids(KEPT_COUNT, ROW_COUNT).map(String);
  assert.equal(await ask(server, "TABLE.ERASE", "users", "IDS", ...erased), erased.length);
}

export async function expectTables(server: Server): Promise<void> {
  const items = /^clicks,70,_status,1,clicks,2,_status,1,clicks,30,_status,1$/;
  await untilReply(server, items, "TABLE.GET", "items", "IDS", "1", "2", "3");
  await untilReply(server, /^night,2,/, "TABLE.GET", "users", "IDS", "1");
  assert.deepEqual(await statesOf(server), STATES);
  for (const night of [1, 2, 3, 4]) {
    await expectNight(server, ["users", night], night, KEPT_COUNT, ROW_COUNT);
  }
  assert.match(`${await ask(server, "TABLE.INFO", "items")}`, /is_update,1,.*last_whole_load,1/);
}
