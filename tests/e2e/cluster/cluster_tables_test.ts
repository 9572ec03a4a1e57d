// suite: long
// HSETROWS in a real cluster: through any node, on replicas, and while slots move.
import assert from "node:assert/strict";
import {
  binary,
  checkTable,
  connectTo,
  expectFloatCells,
  TABLE_CALL,
  TABLE_KEYS,
} from "../../support/clients/float_tables.ts";
import { plain } from "../../support/clients/resp_client.ts";
import {
  floatColumns,
  floatMatrix,
  hmatrix,
  hsetrows,
  matrixOf,
  numbered,
} from "../../support/data/row_commands.ts";
import { needs, needsAll, needsUnix } from "../../support/needs.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import type { RunningServer } from "../../support/servers/server.ts";

const FORWARD = ["--cluster-forward", "yes"];
const ROUND_ROWS = 100;

async function load(node: RunningServer): Promise<unknown> {
  using client = await connectTo(node);
  return plain(await client.command(...TABLE_CALL));
}

async function giveHalf(cluster: NodeGroup, from: RunningServer): Promise<void> {
  await untilReply(from, /^\+OK/, "CLUSTER", "GIVE", "2", "0-8191");
  for (const node of cluster.nodes) await untilReply(node, /slots,0-8191/, "CLUSTER", "GROUPS");
}

async function bytesPerRow(node: RunningServer): Promise<number> {
  const info = `${await ask(node, "INFO", "memory")}`;
  return Number(/used_memory_dataset:(\d+)/.exec(info)![1]) / Number(await ask(node, "DBSIZE"));
}

Deno.test("float cells reach replicas and other groups, from any node", {
  ...needs("nats-server"),
}, async () => {
  await using cluster = await NodeGroup.start();
  const [first, replica] = await cluster.addPair(...FORWARD);
  {
    using client = await connectTo(replica);
    const replies = await client.pipeline([TABLE_CALL, ["WAIT", "1", "0"]]);
    assert.deepEqual(replies, [TABLE_KEYS.length, 1]);
  }
  assert.equal(await ask(replica, "DBSIZE"), TABLE_KEYS.length);
  await expectFloatCells(replica);
  assert.match(`${await ask(replica, "INFO", "persistence")}`, /snapshot_max_bytes:[1-9]/);

  const second = await cluster.primary([await cluster.add("--cluster-group", "2", ...FORWARD)]);
  await giveHalf(cluster, first);
  await checkTable(second);
  assert.ok(await bytesPerRow(second) < 400);

  await ask(second, "FLUSHALL");
  {
    using client = await connectTo(second);
    await client.command("CLIENT", "CONSISTENCY", "ALL");
    assert.equal(await client.command(...TABLE_CALL), TABLE_KEYS.length);
    assert.equal(await ask(replica, "DBSIZE"), await ask(first, "DBSIZE"));
    const imports = ["a", "b"].map((key) => ["HIMPORT", "SET", key, "s", key]);
    await client.pipeline([["HIMPORT", "PREPARE", "s", "f"], ...imports]);
    assert.equal(`${await ask(first, "HROWS", "2", "a", "b", "FIELDS", "1", "f")}`, "a,b");
  }
  await ask(first, "SAVE");
  await cluster.kill(first);
  await cluster.primary([replica]);
  const late = await cluster.add(...FORWARD);
  await untilReply(late, /master_link_status:up/, "INFO", "replication");
  for (const node of cluster.nodes) await expectFloatCells(node);
});

Deno.test("a call whose owner fails closes its connection, so that clients repeat it", {
  ...needsAll(needs("nats-server"), needsUnix("SIGSTOP")),
}, async () => {
  await using cluster = await NodeGroup.start();
  const [owner, replica] = await cluster.addPair();
  await load(replica);
  Deno.kill(owner.pid, "SIGSTOP");
  await assert.rejects(load(replica), /closed|reset/i);
  await cluster.kill(owner);
  await cluster.primary([replica]);
  assert.equal(await load(replica), TABLE_KEYS.length);
});

Deno.test("no row is lost while slots move", needs("nats-server"), async () => {
  await using cluster = await NodeGroup.start();
  const first = await cluster.primary([await cluster.add()]);
  await load(first);
  const second = await cluster.primary([await cluster.add("--cluster-group", "2")]);
  using client = await connectTo(second);
  const names = numbered("f", 8);
  const keysOf = (round: number): string[] => numbered(`${round}:`, ROUND_ROWS);
  const columns = floatColumns(names, ROUND_ROWS);
  let isMoving = true;
  const moved = giveHalf(cluster, first).finally(() => {
    isMoving = false;
  });
  let rounds = 0;
  for (; isMoving; rounds++) {
    // The first call creates the rows, and the second one merges into them.
    for (const part of [columns.slice(0, 5), columns.slice(5)]) {
      const reply = await client.command(...binary(hsetrows(keysOf(rounds), part)));
      assert.equal(plain(reply), ROUND_ROWS);
    }
  }
  await moved;
  for (let round = 0; round < rounds; round++) {
    const reply = await client.command(...hmatrix(keysOf(round), names, "FP32 TEXT"));
    assert.deepEqual(matrixOf(reply, Float32Array).values, floatMatrix(ROUND_ROWS, names.length));
  }
});
