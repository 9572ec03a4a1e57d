// suite: long
// Tables go back to release 0.12.0, and work in a cluster that still has its nodes.
import assert from "node:assert/strict";
import { imports } from "../../support/data/parquet_files.ts";
import { expectNight, exports } from "../../support/data/stored_tables.ts";
import { BY_ID, nightFile, nightOf, table } from "../../support/data/versioned_tables.ts";
import { needs, needsAll } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import {
  extractCommit,
  needsCommit,
  STRING_TABLES_COMMIT,
} from "../../support/servers/released_source.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";

const ROW_COUNT = 2000;
const RELEASE = needsCommit(STRING_TABLES_COMMIT);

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
  const mainPath = extractCommit(STRING_TABLES_COMMIT, checkout.path);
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

Deno.test(
  "a group of 0.12.0 and this release loads and reads tables",
  needsAll(RELEASE, needs("nats-server")),
  async () => {
    using folder = new DataDirectory();
    await using cluster = await NodeGroup.start();
    cluster.mainPath = extractCommit(STRING_TABLES_COMMIT, cluster.nats.directory);
    const old = await cluster.primary([await cluster.add()]);
    cluster.mainPath = null;
    const upgraded = await cluster.add();
    let night = 0;
    for (const [primary, replica] of [[old, upgraded], [upgraded, old], [old, upgraded]]) {
      await untilReply(primary, /^\+OK$|send CLUSTER FAILOVER to a replica/, "CLUSTER", "FAILOVER");
      await cluster.primary([primary]);
      night++;
      await load(primary, folder, night);
      assert.equal(await ask(primary, "TABLE.ERASE", "users", "IDS", `${ROW_COUNT - 1}`), 1);
      for (const node of [primary, replica]) {
        await untilReply(
          node,
          /^$/,
          "TABLE.GET",
          "users",
          "VERSION",
          `${night}`,
          "IDS",
          `${ROW_COUNT - 1}`,
        );
        await expectNight(node, ["users", night], night, ROW_COUNT - 1, ROW_COUNT);
      }
      await table(0, primary, "status", "users");
    }
    await table(0, old, "rollback", "users");
    assert.equal(await nightOf(old, ROW_COUNT - 1), 2);
  },
);
