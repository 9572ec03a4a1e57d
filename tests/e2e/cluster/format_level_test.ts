// suite: long
// The format level of a cluster, which allows search indexes and effects that 0.4.0 cannot serve.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { copyFixture } from "../../support/data/fixture_files.ts";
import { needs, needsAll } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup, untilReply, WAIT_MS } from "../../support/servers/node_group.ts";
import { extractCommit, needsCommit } from "../../support/servers/released_source.ts";
import type { RunningServer } from "../../support/servers/server.ts";
import { runHere, type ToolRun } from "../../support/servers/tool_run.ts";

const RELEASE_0_4_0 = "76a9a8f";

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

/** Replaces the only node of a shard group by one of another release. Null is this release. */
async function replace(
  group: NodeGroup,
  node: RunningServer,
  mainPath: string | null,
  ...flags: string[]
): Promise<RunningServer> {
  await group.stop(node);
  group.mainPath = mainPath;
  return await addPrimary(group, ...flags);
}

Deno.test("a cluster of 0.4.0 passes 128 indexes only on request, once every node is upgraded", {
  ...needsAll(needs("nats-server"), needsCommit(RELEASE_0_4_0)),
}, async () => {
  await using group = await NodeGroup.start();
  const released = extractCommit(RELEASE_0_4_0, group.nats.directory);
  const groupTwo = ["--cluster-group", "2"];
  group.mainPath = released;
  let [first, second] = await Promise.all([addPrimary(group), addPrimary(group, ...groupTwo)]);
  await untilReply(first, /^\+OK/, "CLUSTER", "GIVE", "2", "16000-16383");
  await untilReply(first, /0-15999.*16000-16383/, "CLUSTER", "GROUPS");

  first = await replace(group, first, null);
  await untilReply(first, /0-15999.*16000-16383/, "CLUSTER", "GROUPS");
  assert.equal(await createIndexes(first, 0, 128), "+OK");
  const command = `mayfly cluster set-format 2 --host 127.0.0.1 --port ${first.port}`;
  assert.ok((await createIndexes(first, 128, 129)).endsWith(`run: ${command}`));
  const refused = await runHere(...command.split(" ").slice(1));
  assert.equal(refused.code, 1);
  assert.ok(refused.error.includes(`needs a newer release on 127.0.0.1:${second.port}:`));

  // Until the level is raised, the earlier release can still take over.
  await ask(first, "HSET", "{b}127:a", "t", "x");
  assert.equal(await ask(first, "SAVE"), "+OK");
  await ask(first, "JSON.SET", "{b}draft", "$", JSON.stringify(["x".repeat(600_000)]));
  await ask(first, "JSON.ARRAPPEND", "{b}draft", "$", "7");
  await ask(first, "RENAME", "{b}draft", "{b}final");
  first = await replace(group, first, released);
  await untilReply(first, /^\[7\]$/, "JSON.GET", "{b}final", "$[1]");
  await untilReply(first, /^1,\{b\}127:a$/, "FT.SEARCH", "i127", "*", "NOCONTENT");

  first = await replace(group, first, null);
  second = await replace(group, second, null, ...groupTwo);
  await untilLevel(first, 1);
  assert.equal(
    (await cluster(second, "set-format", "2")).stdout,
    "the cluster's format level is 2\n",
  );
  assert.equal(await createIndexes(second, 128, 130), "+OK");
  assert.match((await cluster(first, "set-format", "1")).error, /is 2, and cannot be lowered/);
  assert.match(String(await ask(first, "CLUSTER", "SETFORMAT", "6")), /levels from 1 to 5$/);

  // The level is in the log, also after a snapshot has replaced the log's start.
  assert.equal(await ask(first, "SAVE"), "+OK");
  for (const node of [first, second]) await group.kill(node);
  [first, second] = await Promise.all([addPrimary(group), addPrimary(group, ...groupTwo)]);
  for (const node of [first, second]) await untilLevel(node, 2);
  assert.equal((await ask(second, "FT._LIST") as string[]).length, 130);

  group.mainPath = released;
  const late = await group.add();
  await untilReply(late, /master_link_status:up/, "INFO", "replication");
  assert.ok(first.output().stderr.includes(`:${late.port} runs a release that does not support`));
});

Deno.test("a new cluster has the latest level, which replicas, new groups and backups get", {
  ...needs("nats-server"),
}, async () => {
  await using group = await NodeGroup.start();
  const [primary, replica] = await group.addPair();
  assert.equal(await createIndexes(primary, 0, 130), "+OK");
  await untilLevel(replica, 5);

  const backup = `${group.nats.directory}/backup`;
  assert.equal((await cluster(primary, "backup", backup)).error, "");
  const restore = ["--cluster-name", "restored", "--data-dir", `${backup}/group-1`];
  const [restored, second] = await Promise.all([
    addPrimary(group, ...restore),
    addPrimary(group, "--cluster-group", "2"),
  ]);
  assert.equal(await createIndexes(restored, 130, 131), "+OK");

  await untilLevel(second, 1);
  await untilReply(primary, /^\+OK/, "CLUSTER", "GIVE", "2", "0-16383");
  await untilReply(second, /group,2,slots,0-16383/, "CLUSTER", "GROUPS");
  assert.equal(await createIndexes(second, 130, 131), "+OK");
});

Deno.test("a cluster that starts from a backup of 0.4.0 keeps the first level", {
  ...needs("nats-server"),
}, async () => {
  await using group = await NodeGroup.start();
  using backup = new DataDirectory();
  copyFixture("backup-0.4.0", backup.path);
  const restored = await addPrimary(group, "--data-dir", backup.path);
  await untilReply(restored, /^1,\{b\}127:a$/, "FT.SEARCH", "i127", "*", "NOCONTENT");
  assert.match(await createIndexes(restored, 128, 129), /at most 128 .* set-format 2/);
});
