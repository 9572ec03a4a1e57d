// suite: long
// The JetStream data that a released version has written opens intact, and rises in its format level.
import assert from "node:assert/strict";
import { PREVIOUS_FORMAT_LEVEL } from "../../../src/process/format_levels.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { ask, groupsOf, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { checkClusterDataset, RELEASES } from "../../support/data/release_dataset.ts";
import { connect } from "../../support/clients/resp_client.ts";
import { ROOT } from "../../support/servers/serve_task.ts";
import { restoreStreams } from "../../support/servers/stream_archive.ts";

for (const release of RELEASES) {
  Deno.test(
    `the JetStream data of release ${release} loads intact, and again after a new snapshot`,
    {
      ...needs("nats-server"),
    },
    async () => {
      await using group = await NodeGroup.start();
      await restoreStreams(
        group.urls,
        `${ROOT}tests/fixtures/release-${release}-jetstream.json.gz`,
      );
      const [node, ...sharded] = await Promise.all([
        group.add(),
        ...["1", "2"].map((number) =>
          group.add("--cluster-name", "sharded", "--cluster-group", number)
        ),
      ]);
      await group.primary([node]);
      using client = await connect(node.port);
      await checkClusterDataset(client, release);
      assert.equal(await ask(node, "SAVE"), "+OK");
      const replica = await group.add();
      await untilReply(
        replica,
        /^-MOVED /,
        "SET",
        "a",
        "1",
      );
      // The replica has the level only if the primary has logged it.
      const level = new RegExp(`cluster_format_level:${PREVIOUS_FORMAT_LEVEL}\r`);
      for (const each of [replica, ...sharded]) await untilReply(each, level, "INFO");
      await group.stop(node);
      using next = await connect((await group.primary([replica])).port);
      await checkClusterDataset(next, release);

      await until(
        "the groups have their slots",
        async () => `${await groupsOf(sharded[0])}` === "1: 2000-16383,2: 0-1999",
      );
      const sizes = await Promise.all(sharded.map((each) => ask(each, "DBSIZE"))) as number[];
      assert.ok(sizes[1] > 0 && sizes[0] + sizes[1] === 200, `${sizes}`);
    },
  );
}
