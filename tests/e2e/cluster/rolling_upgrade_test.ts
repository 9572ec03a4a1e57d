// suite: long
// A cluster of the previous release is upgraded node by node.
import assert from "node:assert/strict";
import { PREVIOUS_FORMAT_LEVEL } from "../../../src/process/format_levels.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { BY_ID, nightFile, table } from "../../support/data/versioned_tables.ts";
import { needs, needsAll } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, groupsOf, NodeGroup, untilReply, WAIT_MS } from "../../support/servers/node_group.ts";
import {
  extractCommit,
  needsCommit,
  PREVIOUS_COMMIT,
} from "../../support/servers/released_source.ts";
import { ROOT } from "../../support/servers/serve_task.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";
import { restoreStreams } from "../../support/servers/stream_archive.ts";
import { UpgradeLoad } from "../../support/servers/upgrade_load.ts";

const RELEASE_0_11_0 = "71365925";
const NEEDS = needsAll(needs("nats-server"), needsCommit(PREVIOUS_COMMIT));
const NUMBERS = Array.from({ length: 20 }, (_, n) => n);
const SETUP = [
  "FT.CREATE i SCHEMA n NUMERIC t TAG v VECTOR FLAT 6 TYPE UINT8 DIM 1 DISTANCE_METRIC L2",
  "FT.CREATE j ON JSON SCHEMA $.n AS n NUMERIC",
  ...NUMBERS.flatMap((n) => {
    const key = `{${"ab"[n % 2]}}${n}`;
    return [
      `HSET h${key} n ${n} t t${n % 3} v ${String.fromCharCode(65 + n)}`,
      `JSON.SET j${key} $ {"n":${n},"m":${n + 10}}`,
    ];
  }),
];
/** Queries, and their flattened replies. */
const QUERIES: Readonly<Record<string, RegExp>> = {
  "FT.SEARCH i * SORTBY n LIMIT 1 2": /^20,h{b}1,n,1,t,t1,v,B,h{a}2,n,2,t,t2,v,C$/,
  "FT.SEARCH i * SORTBY n DESC RETURN 1 t LIMIT 0 2": /^20,h{b}19,t,t1,h{a}18,t,t0$/,
  "FT.SEARCH j * SORTBY n LIMIT 0 2": /^20,j{a}0,.*"m":10},j{b}1,.*"m":11}$/,
  "FT.SEARCH i *=>[KNN_2_@v_$v] NOCONTENT PARAMS 2 v A": /^2,h{a}0,h{b}1$/,
  "FT.AGGREGATE i * LOAD 1 @t SORTBY 2 @n DESC MAX 2": /^\d+,t,t1,n,19,t,t0,n,18$/,
  "FT.AGGREGATE i * GROUPBY 1 @t REDUCE SUM 1 @n AS s SORTBY 1 @s":
    /^3,t,t2,s,57,t,t0,s,63,t,t1,s,70$/,
  "FT.AGGREGATE j * LOAD 3 $.m AS m SORTBY 1 @m MAX 3": /^\d+,m,10,m,11,m,12$/,
  "FT.HYBRID i SEARCH @n:[1_1] VSIM @v A LOAD 1 @n LIMIT 0 2": /results,n,1,n,0,/,
  "FT.TAGVALS i t": /^t0,t1,t2$/,
  "FT.INFO i": /num_docs,20,/,
};

/** Returns the flattened replies. An underscore between brackets stands for a blank. */
async function askAll(node: RunningServer, ...lines: string[]): Promise<string[]> {
  using client = await connect(node.port, { timeoutMs: WAIT_MS });
  const commands = lines.map((line) =>
    line.split(" ").map((word) => word.replace(/_(?=.*\])/g, " "))
  );
  return (await client.pipeline(commands)).map((reply) => `${plain(reply)}`);
}

function untilLevel(node: RunningServer, level: number): Promise<unknown> {
  return untilReply(node, new RegExp(`cluster_format_level:${level}\r`), "INFO", "replication");
}

/** Starts two groups of the release, runs SETUP, and upgrades the first group. */
async function upgradeHalf(
  cluster: NodeGroup,
): Promise<RunningServer[]> {
  const add = async (group: string) =>
    cluster.primary([await cluster.add("--cluster-forward", "yes", "--cluster-group", group)]);
  const untilKnown = (node: RunningServer, group: string) =>
    until(`${group} is known`, async () => (await groupsOf(node)).includes(group));
  cluster.mainPath = extractCommit(PREVIOUS_COMMIT, cluster.nats.directory);
  const [first, old] = await Promise.all(["1", "2"].map(add));
  await until("slots move", async () => await ask(first, "CLUSTER", "GIVE", "2", "3300") === "+OK");
  for (const node of [first, old]) await untilKnown(node, "2: 3300");
  for (const reply of await askAll(first, ...SETUP)) assert.doesNotMatch(reply, /^-/);
  await cluster.stop(first);
  cluster.mainPath = null;
  const upgraded = await add("1");
  await untilKnown(upgraded, "2: 3300");
  return [upgraded, old];
}

Deno.test(
  "searches work in both directions during an upgrade",
  NEEDS,
  async () => {
    await using cluster = await NodeGroup.start();
    const [upgraded, old] = await upgradeHalf(cluster);
    assert.equal(await ask(old, "DBSIZE"), NUMBERS.length);
    for (const node of [upgraded, old]) {
      for (const [line, expected] of Object.entries(QUERIES)) {
        assert.match(`${await askAll(node, line)}`, expected);
      }
      const [page] = await askAll(node, "FT.AGGREGATE i * SORTBY 1 @n MAX 6 WITHCURSOR COUNT 2");
      const read = `FT.CURSOR READ i ${page.split(",").at(-1)}`;
      assert.match(`${await askAll(node, read)}`, /^2,n,2,n,3,/);
      if (node === upgraded) {
        assert.equal((await askAll(node, "MULTI", read, "EXEC"))[2], "2,n,4,n,5,0");
      }
      const replies = await askAll(
        node,
        "FT.CREATE k PREFIX 1 k SCHEMA x TAG",
        "HSET k{a} x 1",
        "HSET k{b} x 1",
        "FT.SEARCH k * LIMIT 0 0",
        "FT.DROPINDEX k DD",
        "EXISTS k{a} k{b}",
      );
      assert.equal(`${replies}`, "+OK,1,1,2,+OK,0");
    }
    const [repeated] = await askAll(upgraded, "FT.SEARCH i * SORTBY n RETURN 3 n n t LIMIT 0 2");
    assert.equal(repeated, "20,h{a}0,n,0,t,t0,h{b}1,n,1,t,t1");
  },
);

Deno.test("a cluster at level 7 is upgraded under load, and can go back", NEEDS, async () => {
  await using cluster = await NodeGroup.start();
  await restoreStreams(cluster.urls, `${ROOT}tests/fixtures/release-0.10.0-jetstream.json.gz`);
  const released = extractCommit(PREVIOUS_COMMIT, cluster.nats.directory);
  const flagsOf = (group: number): string[] =>
    `--cluster-name sharded --cluster-forward yes --cluster-group ${group + 1}`.split(" ");
  cluster.mainPath = released;
  const pairs = [await cluster.addPair(...flagsOf(0)), await cluster.addPair(...flagsOf(1))];
  await using load = new UpgradeLoad(cluster);
  await load.progress(40);

  for (const [group, [primary, replica]] of pairs.entries()) {
    cluster.mainPath = null;
    const upgraded = await cluster.add(...flagsOf(group));
    await untilLevel(upgraded, 7);
    await load.progress(40);
    // An upgraded primary raises the level, with a replica of the previous release behind it.
    await untilReply(upgraded, /^\+OK$|send CLUSTER FAILOVER to a replica/, "CLUSTER", "FAILOVER");
    for (const node of [upgraded, replica]) await untilLevel(node, PREVIOUS_FORMAT_LEVEL);
    await cluster.stop(primary);
    await load.progress(40);
    assert.equal(await ask(upgraded, "SAVE"), "+OK");
    await cluster.stop(replica);
    pairs[group] = [upgraded, await cluster.add(...flagsOf(group))];
    await load.progress(40);
  }
  await load[Symbol.asyncDispose]();
  await load.check(pairs[0][1]);

  for (const node of [...cluster.nodes]) await cluster.stop(node);
  cluster.mainPath = released;
  const back = await Promise.all([0, 1].map((group) => cluster.add(...flagsOf(group))));
  for (const node of back) await cluster.primary([node]);
  await untilReply(
    back[0],
    /^200$/,
    "EXISTS",
    ...Array.from({ length: 200 }, (_, n) => `key:${n}`),
  );
  await load.check(back[0]);
});

Deno.test("a server goes back to 0.11.0 once its tables are dropped", {
  ...needsCommit(RELEASE_0_11_0),
}, async () => {
  using data = new DataDirectory();
  using folder = new DataDirectory();
  const flags = data.flags("always");
  {
    await using server = await startServer({ flags });
    await ask(server, "SET", "kept", "1");
    await table(0, server, "load", "users", nightFile(folder, 1, 500), ...BY_ID);
    await ask(server, "SAVE");
    await table(0, server, "drop", "users");
  }
  const mainPath = extractCommit(RELEASE_0_11_0, folder.path);
  await using back = await startServer({ flags, mainPath });
  assert.deepEqual(await ask(back, "KEYS", "*"), ["kept"]);
});
