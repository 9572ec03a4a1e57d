// suite: long
// Tables go back to release 0.12.0.
import assert from "node:assert/strict";
import { imports } from "../../support/data/parquet_files.ts";
import { expectNight, exports } from "../../support/data/stored_tables.ts";
import { BY_ID, nightFile, nightOf, table } from "../../support/data/versioned_tables.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask } from "../../support/servers/node_group.ts";
import {
  extractCommit,
  needsCommit,
  PREVIOUS_COMMIT,
} from "../../support/servers/released_source.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";

const ROW_COUNT = 2000;
const RELEASE = needsCommit(PREVIOUS_COMMIT);

function load(server: RunningServer, folder: DataDirectory, night: number): Promise<string> {
  return table(0, server, "load", "users", nightFile(folder, night, ROW_COUNT), ...BY_ID);
}

Deno.test("0.12.0 starts from an export with two versions", RELEASE, async () => {
  using checkout = new DataDirectory();
  using folder = new DataDirectory();
  using data = new DataDirectory();
  await using server = await startServer({ flags: data.flags("never") });
  const address = `redis://127.0.0.1:${server.port}`;
  for (const night of [1, 2, 3]) await load(server, folder, night);
  await ask(server, "TABLE.ERASE", "users", "IDS", `${ROW_COUNT - 1}`);
  await exports(0, server, `${checkout.path}/three.rdb`);
  await table(0, server, "drop", "users", "--version", "1");
  await exports(0, server, `${folder.path}/dump.rdb`, "--format", "redis-8.8");
  const mainPath = extractCommit(PREVIOUS_COMMIT, checkout.path);
  await using released = await startServer({
    mainPath,
    runtime: "deno",
    flags: folder.flags("never"),
  });
  for (const n of [2, 3]) await expectNight(released, ["users", n], n, ROW_COUNT - 1, ROW_COUNT);
  const info = `${await ask(released, "TABLE.INFO", "users")}`;
  assert.match(info, /served,3,.*rows,1999,.*bad_pages,0/);
  await imports(0, released, address, "--verify");
  await ask(released, "FLUSHALL");
  assert.match(await imports(1, released, `${checkout.path}/three.rdb`), /at most two versions/);
  await imports(0, released, address);
  assert.equal(await nightOf(released, ROW_COUNT - 1), 3);
});
