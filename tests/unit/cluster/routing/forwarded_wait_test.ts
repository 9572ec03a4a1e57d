// WAIT after forwarded writes counts the replicas of the groups that hold them.
import assert from "node:assert/strict";
import { SLOTS } from "../../../../src/bytes/slots.ts";
import { NODE_REPLICA } from "../../../../src/process/shared_cluster_state.ts";
import { EngineClient } from "../../../support/engine/engine_client.ts";
import {
  changeOwner,
  createPair,
  keysOf,
  type PairedNode,
  send,
} from "../../../support/engine/forwarding_pair.ts";
import { until } from "../../../support/polling.ts";

const [LOCAL, REMOTE] = keysOf(2);
const WRITE = `SET ${REMOTE} v\n`;
const AT_ONE = "CLIENT CONSISTENCY NEXT ONE\n";
const IN_DOUBT = /^ERROR: a write at consistency level ONE may be lost/;

function setReplicas({ clusterState }: PairedNode, count: number): void {
  clusterState.setReplicaCursors(Array(count).fill(0));
  clusterState.notifyProgress();
}

function pairWithReplicas(...counts: number[]): PairedNode[] {
  const pair = createPair();
  pair.forEach((node, i) => setReplicas(node, counts[i]));
  return pair;
}

function raiseEpoch({ clusterState }: PairedNode): void {
  clusterState.setFacts({ ...clusterState.facts!, epoch: clusterState.facts!.epoch + 1 });
}

Deno.test("WAIT answers the minimum over the groups that the client has written to", async () => {
  const [node] = pairWithReplicas(1, 2);
  assert.equal(await send(node, `GET ${REMOTE}\n`, "WAIT 0 0\n"), "(nil)\n1\n");
  assert.equal(await send(node, WRITE, "WAIT 2 0\n", "WAIT 0 0\n"), "OK\n2\n2\n");
  assert.equal(await send(node, `SET ${LOCAL} v\n`, "WAIT 1 0\n"), "OK\n1\n");
});

Deno.test("every kind of forwarded write counts for WAIT", async () => {
  const script = `EVAL return(redis.call('SET',KEYS[1],1)) 1 ${REMOTE}\n`;
  for (const write of [WRITE, script, `MSET ${LOCAL} 1 ${REMOTE} 2\n`, "DELPREFIX k\n"]) {
    const [node] = pairWithReplicas(1, 0);
    await send(node, write);
    assert.equal(await send(node, "WAIT 1 5\n"), "0\n", write);
    assert.equal(await send(node, "MULTI\n", "WAIT 1 0\n", "EXEC\n"), "OK\nQUEUED\n0\n");
  }
});

Deno.test("WAIT ends when the replicas arrive, and keeps its count if it is cut short", async () => {
  const [node, owner] = pairWithReplicas(3, 1);
  const admin = new EngineClient(node.path.engine);
  const isWaiting = async (): Promise<boolean> => /blocked_clients:1/.test(await owner.ask("info"));
  const replies = send(node, WRITE, "WAIT 2 0\n");
  await until("the owner waits for the second replica", isWaiting);
  setReplicas(owner, 2);
  assert.equal(await replies, "OK\n2\n");
  const cut = send(node, "WAIT 3 0\n");
  await until("the owner waits for the third replica", isWaiting);
  await admin.command("CLIENT", "UNBLOCK", `${node.path.session.id}`);
  assert.equal(await cut, "2\n");
  await owner.link.stop();
});

Deno.test("WAIT keeps its timeout while a group has no primary", async () => {
  const [node] = pairWithReplicas(1, 1);
  await send(node, WRITE);
  changeOwner(node, { health: "dead" });
  assert.equal(await send(node, "WAIT 1 5\n", "WAIT 0 0\n"), "0\n0\n");
});

Deno.test("a replica's client can wait for its forwarded writes, at any level", async () => {
  const [replica] = pairWithReplicas(0, 1);
  replica.clusterState.slots.setOwners(2, new Uint16Array(SLOTS).fill(2));
  replica.clusterState.role = NODE_REPLICA;
  assert.match(await send(replica, "WAIT 1 0\n"), /cannot be used with replica/);
  const replies = await send(replica, "CLIENT CONSISTENCY STRONG\n", WRITE, "WAIT 1 0\n");
  assert.equal(replies, "OK\nOK\n1\n");
});

Deno.test("after a failover, WAIT fails unless the writes are known to be committed", async () => {
  const [node, owner] = pairWithReplicas(1, 1);
  await send(node, WRITE);
  raiseEpoch(owner);
  assert.equal(await send(node, "WAIT 1 0\n"), "1\n", "at QUORUM");
  await send(node, AT_ONE, WRITE, "WAIT 1 0\n");
  raiseEpoch(owner);
  assert.equal(await send(node, "WAIT 1 0\n"), "1\n", "a replica had it");
  await send(node, `SET ${LOCAL} v\n`, AT_ONE, WRITE);
  raiseEpoch(owner);
  assert.match(await send(node, "WAIT 1 0\n"), IN_DOUBT);
  assert.match(await send(node, "WAIT 1 0\n"), IN_DOUBT, "until the client writes again");
  assert.equal(await send(node, AT_ONE, WRITE, "WAIT 1 0\n"), "OK\nOK\n1\n");
  await send(node, AT_ONE, WRITE);
  raiseEpoch(owner);
  await send(node, AT_ONE, WRITE);
  assert.match(await send(node, "WAIT 1 0\n"), IN_DOUBT, "a later write hides nothing");
});

Deno.test("a count of 0 does not show that a write is committed", async () => {
  const [node, owner] = pairWithReplicas(1, 0);
  assert.equal(await send(node, AT_ONE, WRITE, "WAIT 0 0\n"), "OK\nOK\n0\n");
  raiseEpoch(owner);
  assert.match(await send(node, "WAIT 0 0\n"), IN_DOUBT);
});

Deno.test("after a slot has moved, WAIT counts its new group or fails", async () => {
  for (const level of ["QUORUM", "ONE"]) {
    const [node] = pairWithReplicas(1, 2);
    await send(node, `CLIENT CONSISTENCY ${level}\n`, WRITE);
    node.clusterState.slots.setOwners(1, new Uint16Array(SLOTS).fill(1));
    assert.match(await send(node, "WAIT 1 0\n"), level === "ONE" ? IN_DOUBT : /^1\n$/);
  }
});
