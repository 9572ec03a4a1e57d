// suite: long
// The format level of a cluster, and nodes that are too old for it.
import assert from "node:assert/strict";
import { LATEST_FORMAT_LEVEL, PREVIOUS_FORMAT_LEVEL } from "../../../src/process/format_levels.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { copyFixture } from "../../support/data/fixture_files.ts";
import { needs, needsAll } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup, untilReply, WAIT_MS } from "../../support/servers/node_group.ts";
import { extractCommit, needsCommit } from "../../support/servers/released_source.ts";
import { runMayfly, type RunningServer } from "../../support/servers/server.ts";
import { runHere, type ToolRun } from "../../support/servers/tool_run.ts";

const RELEASE_0_12_0 = "8a1f8a7a";

/** Creates the indexes with the numbers `[from, end)`, and returns the distinct replies. */
async function createIndexes(node: RunningServer, from: number, end: number): Promise<string> {
  using client = await connect(node.port, { timeoutMs: WAIT_MS });
  const replies = new Set<unknown>();
  for (let i = from; i < end; i++) {
    const line = `FT.CREATE i${i} PREFIX 1 {b}${i}: SCHEMA t TAG`;
    replies.add(plain(await client.command(...line.split(" "))));
  }
  return [...replies].join();
}

function cluster(node: RunningServer, ...words: string[]): Promise<ToolRun> {
  return runHere("cluster", ...words, "--port", String(node.port));
}

function untilLevel(node: RunningServer, level: number): Promise<unknown> {
  return untilReply(node, new RegExp(`cluster_format_level:${level}\r`), "INFO", "replication");
}

async function addPrimary(group: NodeGroup, ...flags: string[]): Promise<RunningServer> {
  return await group.primary([await group.add(...flags)]);
}

Deno.test("a node refuses to join a cluster of 0.12.0, which goes on unchanged", {
  ...needsAll(needs("nats-server"), needsCommit(RELEASE_0_12_0)),
}, async () => {
  await using group = await NodeGroup.start();
  group.mainPath = extractCommit(RELEASE_0_12_0, group.nats.directory);
  const groupTwo = ["--cluster-group", "2"];
  const [first, second] = await Promise.all([addPrimary(group), addPrimary(group, ...groupTwo)]);
  assert.equal(await ask(first, "SET", "k", "v"), "+OK");
  // After this resignation, the next node of the group could be its primary at once.
  await group.stop(first);
  using data = new DataDirectory();
  const flags = ["--port", "0", "--http-port", "0", "--workers", "1", "--data-dir", data.path];
  for (const more of [[], groupTwo]) {
    const { code, stderr } = await runMayfly(["serve", ...flags, "--cluster", group.urls, ...more]);
    assert.equal(code, 1, stderr);
    assert.ok(stderr.includes(`:${second.port} runs a release older than 0.13.0. Upgrade`), stderr);
  }
  const again = await addPrimary(group);
  await untilLevel(again, 7);
  assert.equal(await ask(again, "GET", "k"), "v");
});

Deno.test("a new cluster has the latest level, which replicas, new groups and backups get", {
  ...needs("nats-server"),
}, async () => {
  await using group = await NodeGroup.start();
  const [primary, replica] = await group.addPair();
  assert.equal(await createIndexes(primary, 0, 130), "+OK");
  await untilLevel(replica, LATEST_FORMAT_LEVEL);

  const backup = `${group.nats.directory}/backup`;
  assert.equal((await cluster(primary, "backup", backup)).error, "");
  const restore = ["--cluster-name", "restored", "--data-dir", `${backup}/group-1`];
  const [restored, second] = await Promise.all([
    addPrimary(group, ...restore),
    addPrimary(group, "--cluster-group", "2"),
  ]);
  assert.equal(await createIndexes(restored, 130, 131), "+OK");

  await untilLevel(second, PREVIOUS_FORMAT_LEVEL);
  await untilReply(primary, /^\+OK/, "CLUSTER", "GIVE", "2", "0-16383");
  await untilReply(second, /group,2,slots,0-16383/, "CLUSTER", "GROUPS");
  assert.equal(await createIndexes(second, 130, 131), "+OK");
  for (const node of [restored, second]) await untilLevel(node, LATEST_FORMAT_LEVEL);
});

Deno.test("a cluster that starts from a backup of 0.4.0 gets the previous release's level", {
  ...needs("nats-server"),
}, async () => {
  await using group = await NodeGroup.start();
  using backup = new DataDirectory();
  copyFixture("backup-0.4.0", backup.path);
  const restored = await addPrimary(group, "--data-dir", backup.path);
  await untilReply(restored, /^1,\{b\}127:a$/, "FT.SEARCH", "i127", "*", "NOCONTENT");
  assert.equal(await createIndexes(restored, 128, 129), "+OK");
  await untilLevel(restored, PREVIOUS_FORMAT_LEVEL);

  const latest = `${LATEST_FORMAT_LEVEL}`;
  const { stdout } = await cluster(restored, "set-format", latest);
  assert.equal(stdout, `the cluster's format level is ${latest}\n`);
  for (const level of [PREVIOUS_FORMAT_LEVEL - 1, LATEST_FORMAT_LEVEL + 1]) {
    assert.match(`${await ask(restored, "CLUSTER", "SETFORMAT", `${level}`)}`, /levels from \d to/);
  }
});
