// suite: long
// The tables of release 0.13.0 open, and stay in service while its cluster is upgraded node by node.
import assert from "node:assert/strict";
import { copyFixture } from "../../support/data/fixture_files.ts";
import { imports } from "../../support/data/parquet_files.ts";
import { expectTables, fillTables, ROW_COUNT } from "../../support/data/upgraded_tables.ts";
import { nightOf, table } from "../../support/data/versioned_tables.ts";
import { needs, needsAll } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import {
  extractCommit,
  needsCommit,
  PREVIOUS_COMMIT,
} from "../../support/servers/released_source.ts";
import { ROOT } from "../../support/servers/serve_task.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";
import { restoreStreams } from "../../support/servers/stream_archive.ts";
import { giveSlots, loadOf } from "../../support/servers/table_cluster.ts";

const FIXTURE = "tables-0.13.0";
const NATS = needs("nats-server");

async function addPrimary(
  cluster: NodeGroup,
  group: number,
  ...flags: string[]
): Promise<RunningServer> {
  return await cluster.primary([await cluster.add("--cluster-group", `${group}`, ...flags)]);
}

/** Loads the next night, and waits until each node serves it. */
async function expectRefresh(nodes: readonly RunningServer[]): Promise<void> {
  using folder = new DataDirectory();
  await table(0, nodes[0], ...loadOf(folder, 5, ROW_COUNT, 8));
  for (const node of nodes) {
    await untilReply(node, /^night,5,/, "TABLE.GET", "users", "IDS", "1");
    assert.equal(await nightOf(node, ROW_COUNT), 5);
  }
}

Deno.test("a cluster starts on the JetStream data of 0.13.0", NATS, async () => {
  await using cluster = await NodeGroup.start();
  await restoreStreams(cluster.urls, `${ROOT}tests/fixtures/${FIXTURE}-jetstream.json.gz`);
  const nodes = await Promise.all([1, 2].map((group) => addPrimary(cluster, group)));
  for (const node of nodes) await expectTables(node);
  await expectRefresh(nodes);
});

Deno.test("a cluster is restored from a backup of 0.13.0", NATS, async () => {
  using first = new DataDirectory();
  using second = new DataDirectory();
  await using cluster = await NodeGroup.start();
  const nodes = await Promise.all([first, second].map(({ path }, index) => {
    copyFixture(`${FIXTURE}-group-${index + 1}`, path);
    return addPrimary(cluster, index + 1, "--data-dir", path);
  }));
  for (const node of nodes) await expectTables(node);
  await expectRefresh(nodes);
});

Deno.test("an export of 0.13.0 is restored at startup, and equals its file", async () => {
  using data = new DataDirectory();
  using backup = new DataDirectory();
  for (const { path } of [data, backup]) copyFixture(`${FIXTURE}-backup`, path);
  await using server = await startServer({ flags: data.flags("never") });
  await expectTables(server);
  assert.match(await imports(0, server, `${backup.path}/dump.rdb`, "--verify"), /2 tables/);
});

Deno.test(
  "a cluster of the previous release serves its tables at each step of a rolling upgrade",
  needsAll(NATS, needsCommit(PREVIOUS_COMMIT)),
  async () => {
    await using cluster = await NodeGroup.start();
    const released = extractCommit(PREVIOUS_COMMIT, cluster.nats.directory);
    cluster.mainPath = released;
    const first = await cluster.addPair();
    const second = await cluster.addPair("--cluster-group", "2");
    await giveSlots(cluster, first[0], 2, "0-8191");
    await fillTables(first[0], released);

    cluster.mainPath = null;
    for (const [index, [primary, replica]] of [first, second].entries()) {
      for (const old of [replica, primary]) {
        await cluster.stop(old);
        await cluster.add(
          "--cluster-group",
          `${index + 1}`,
          "--data-dir",
          cluster.dataDirs.get(old)!,
        );
        for (const node of cluster.nodes) await expectTables(node);
      }
    }
    await expectRefresh(cluster.nodes);
  },
);
