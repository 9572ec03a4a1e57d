// suite: long
// Keys in slots that a shard group does not own are reported and kept; leftovers of an import are not.
import assert from "node:assert/strict";
import { slotOf, SLOTS } from "../../../../src/bytes/slots.ts";
import { SLOT_OWNED } from "../../../../src/cluster/migration/slot_table.ts";
import { LocalCluster, type LocalNode } from "../../../support/engine/local_node.ts";
import { until } from "../../../support/polling.ts";

// Waits on shared memory outlive a test.
const OPTIONS = { sanitizeOps: false, sanitizeResources: false };
const SLOT = slotOf(new TextEncoder().encode("a"));
const SLOTS_OF_A = [[SLOT, SLOT]] as const;

const isPrimary = ({ node }: LocalNode) => node.member.role === "primary";
const owns = ({ node }: LocalNode) => node.slots.entries.some(({ state }) => state === SLOT_OWNED);

/** Commits writes without the slot check. */
async function writeUnchecked(node: LocalNode, ...lines: string[]): Promise<void> {
  const { slots } = node.clusterState;
  const owners = Array.from({ length: SLOTS }, (_, slot) => slots.ownerOf(slot));
  slots.setOwners(node.group, owners.map(() => node.group));
  assert.equal(node.run(...lines), "+OK\r\n".repeat(lines.length));
  slots.setOwners(node.group, owners);
  await node.committed();
}

/** Hands group 2 over to a new node. */
async function failOver(cluster: LocalCluster, primary: LocalNode): Promise<LocalNode> {
  const next = cluster.add(2);
  await until("the replica is ready", () => next.isReady);
  assert.ok(await primary.node.leave(10_000));
  await until("the replica is primary", () => isPrimary(next));
  return next;
}

Deno.test("stray keys survive a failover and block an import until dropped", OPTIONS, async () => {
  await using cluster = new LocalCluster();
  const first = cluster.add(1), old = cluster.add(2);
  await until("both are primary", () => isPrimary(first) && isPrimary(old));
  // A group without slots pauses while it copies the users of the first.
  await until("it has seen the first", () => old.clusterState.slots.ownerOf(SLOT) === 1);
  await until("it serves", () => old.run("dbsize") === ":0\r\n");
  assert.equal(first.run("set a owner"), "+OK\r\n");
  await writeUnchecked(old, "set a stray", "set b stray");
  const second = await failOver(cluster, old), { slots } = second.clusterState;
  await until("they are counted", () => slots.strayKeyCount === 2);
  assert.ok(second.logLines.some((line) => line.startsWith("warning: found 2 stray keys")));
  assert.ok(slots.hasStrayKeys(SLOT) && !slots.hasStrayKeys(SLOT + 1));

  assert.equal(await first.node.slots.offer(SLOTS_OF_A, 2), null);
  const refusal = `warning: cannot import slots ${SLOT} until their stray keys are dropped`;
  await until("the import is declined", () => second.logLines.includes(refusal));
  assert.equal(second.store.entryCounts(0).entries, 2);
  assert.equal(second.run("dbsize"), ":0\r\n");
  assert.equal(first.run("get a"), "$5\r\nowner\r\n");

  slots.requestStrayKeyDrop();
  await until("the migration has continued", () => owns(second));
  assert.equal(second.run("get a", "dbsize"), "$5\r\nowner\r\n:1\r\n");
  assert.equal(slots.strayKeyCount, 0);
  assert.ok(second.logLines.includes("warning: dropped 2 stray keys on request"));
});

Deno.test("a new primary deletes only the keys of an unfinished import", OPTIONS, async () => {
  await using cluster = new LocalCluster();
  const old = cluster.add(2);
  await until("it is primary", () => isPrimary(old));
  const begin = {
    type: "begin",
    id: "x",
    from: 1,
    slots: SLOTS_OF_A,
    move: 2,
    oldestMs: 0,
  } as const;
  assert.equal(await old.node.slots.answer(begin), "ok");
  await writeUnchecked(old, "set a copy", "set b stray");
  const next = await failOver(cluster, old);
  await until("the import is cleaned up", () => next.node.slots.entries.length === 0);
  await until("the stray key is counted", () => next.clusterState.slots.strayKeyCount > 0);
  assert.equal(next.clusterState.slots.strayKeyCount, 1);
  assert.equal(
    await next.path.lateReplies("cluster straykeys read\r\nkeys *\r\n"),
    "+OK\r\n*1\r\n$1\r\nb\r\n",
  );
});
