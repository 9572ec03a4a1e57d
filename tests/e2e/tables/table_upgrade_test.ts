// suite: long
// A cluster's tables of release 0.12.0, whose pages are spread over its groups, become files.
import assert from "node:assert/strict";
import { TABLES_LEVEL } from "../../../src/process/format_levels.ts";
import { copyFixture } from "../../support/data/fixture_files.ts";
import { expectNight, untilNoStrings } from "../../support/data/stored_tables.ts";
import { nightOf, statesOf, table } from "../../support/data/versioned_tables.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { ROOT } from "../../support/servers/serve_task.ts";
import type { RunningServer } from "../../support/servers/server.ts";
import { readStreams, restoreStreams } from "../../support/servers/stream_archive.ts";
import { loadOf, untilFiles } from "../../support/servers/table_cluster.ts";

const NATS = needs("nats-server");
const ROWS = 600;

function untilLevel(node: RunningServer, level: number): Promise<unknown> {
  return untilReply(node, new RegExp(`cluster_format_level:${level}\r`), "INFO", "replication");
}

function startGroups(
  cluster: NodeGroup,
  flagsOf: (group: number) => string[] = () => [],
): Promise<RunningServer[]> {
  return Promise.all(
    [1, 2].map(async (group) =>
      cluster.primary([await cluster.add("--cluster-group", `${group}`, ...flagsOf(group))])
    ),
  );
}

/**
 * In the fixtures, group 1 has the table `users` with the nights 1 and 2, whose last ten rows are erased,
 * and `items` with a live column. Group 2 has the slots below 8192.
 */
async function expectFixture(cluster: NodeGroup, nodes: readonly RunningServer[]): Promise<void> {
  for (const node of nodes) {
    await untilReply(node, /^night,2,/, "TABLE.GET", "users", "IDS", "1");
    for (const night of [1, 2]) await expectNight(node, ["users", night], night, ROWS - 10, ROWS);
    await untilReply(
      node,
      /^clicks,70,_status,1,clicks,2,_status,1$/,
      "TABLE.GET",
      "items",
      "IDS",
      "1",
      "2",
    );
    await untilLevel(node, TABLES_LEVEL);
    await untilNoStrings(node);
  }
  assert.deepEqual(await statesOf(nodes[1]), ["1 previous", "2 served"]);
  await untilFiles(cluster, 1, [nodes[0]], nodes[0]);
}

for (const fixture of ["tables-0.12.0", "tables-level-8"]) {
  Deno.test(`a cluster starts on the JetStream data ${fixture}`, NATS, async () => {
    using folder = new DataDirectory();
    await using cluster = await NodeGroup.start();
    await restoreStreams(cluster.urls, `${ROOT}tests/fixtures/${fixture}-jetstream.json.gz`);
    const nodes = await startGroups(cluster);
    await expectFixture(cluster, nodes);
    await table(0, nodes[1], ...loadOf(folder, 3, ROWS, 8));
    assert.equal(await nightOf(nodes[1], ROWS), 3);
  });
}

Deno.test(
  "a cluster is restored from a backup of 0.12.0, one group after the other",
  NATS,
  async () => {
    using first = new DataDirectory();
    using second = new DataDirectory();
    await using cluster = await NodeGroup.start();
    copyFixture("tables-0.12.0-group-1", first.path);
    copyFixture("tables-0.12.0-group-2", second.path);
    const early = await cluster.primary([await cluster.add("--data-dir", first.path)]);
    // The pages of the other group must not count as lost.
    assert.match(
      `${await ask(early, "TABLE.GET", "users", "IDS", "1")}`,
      /^-TRYAGAIN .*being converted/,
    );
    const late = await cluster.primary([
      await cluster.add("--data-dir", second.path, "--cluster-group", "2"),
    ]);
    await expectFixture(cluster, [early, late]);
    await until("no group's snapshot or log has a page", async () => {
      const messages = (await readStreams(cluster.urls)).flatMap((stream) => stream.messages);
      return !messages.some((it) => it !== null && atob(it.data).includes("589/1"));
    });
  },
);
