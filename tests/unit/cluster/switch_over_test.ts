// suite: long, alone
// Planned switch-overs between in-process nodes, with a fault at each step.
import assert from "node:assert/strict";
import type { Heartbeat } from "../../../src/cluster/replication/membership.ts";
import { randomCommands, readCommands } from "../../chaos/chaos_commands.ts";
import { encodeCommand } from "../../support/clients/resp_client.ts";
import { LocalCluster, type LocalNode } from "../../support/engine/local_node.ts";
import { until } from "../../support/polling.ts";
import { concurrently } from "../../support/servers/node_group.ts";

// Waits on shared memory outlive a test.
const OPTIONS = { sanitizeOps: false, sanitizeResources: false };
const ROUNDS = Number(Deno.env.get("MAYFLY_SWITCH_OVERS") ?? 20);

const isPrimary = ({ node }: LocalNode) => node.member.role === "primary";
const isHeld = ({ path }: LocalNode) => path.engine.services.settings.isHeld;
const promote = ({ node }: LocalNode, isForced = false) => node.switchOver.promote(isForced);
const isOffer = ({ handover }: Heartbeat) => handover?.clockMs !== undefined;

/** Returns the primary first. It has a write that is not committed yet. */
async function start(cluster: LocalCluster, count = 2): Promise<LocalNode[]> {
  const nodes = Array.from({ length: count }, () => cluster.add(1));
  await until(
    "all are ready",
    () => nodes.every(({ isReady }) => isReady) && nodes.some(isPrimary),
  );
  nodes.sort((a, b) => Number(isPrimary(b)) - Number(isPrimary(a)));
  assert.equal(nodes[0].run("incr a"), ":1\r\n");
  return nodes;
}

/** One node is primary, has the first write, and replicates another. */
async function works(nodes: readonly LocalNode[]): Promise<void> {
  await until("one is primary", () => nodes.filter(isPrimary).length === 1 && !nodes.some(isHeld));
  assert.equal(nodes.find(isPrimary)!.run("incr a"), ":2\r\n");
  await until(
    "all have the write",
    () => nodes.every((node) => node.run("get a") === "$1\r\n2\r\n"),
  );
}

async function twoAtOnce(): Promise<void> {
  await using cluster = new LocalCluster();
  const nodes = await start(cluster, 3), [old, , last] = nodes;
  // As by a reply that waits for a commit, when the mandate is gone.
  cluster.carry = (heartbeat) => {
    if (isOffer(heartbeat) && isPrimary(old)) old.clusterState.ring!.mark();
    return heartbeat;
  };
  const results = await Promise.all([last, nodes[1], last].map((node) => promote(node)));
  assert.deepEqual(results, [null, "INPROG Failover already in progress", null]);
  assert.ok(isPrimary(last));
  await works(nodes);
  assert.equal(old.clusterState.facts!.loads, 0, "the former primary has reloaded");
}

/** A former primary applies its successor's changes to data that it has written itself. */
async function backAndForth(): Promise<void> {
  await using cluster = new LocalCluster();
  const nodes = await start(cluster);
  const run = ({ path }: LocalNode, command: string[]) => path.longReplies(encodeCommand(command));
  // Without the commands whose code is loaded on first use.
  const isBuiltIn = ([name]: string[]) => name !== "EVAL" && !name.startsWith("JSON.");
  const contentsOf = (node: LocalNode) =>
    readCommands("t").filter(isBuiltIn).map((
      read,
    ) => [read[0], read[1], ...run(node, read).split("\r\n").sort()]);
  for (let round = 0; round < ROUNDS; round++) {
    const primary = nodes.find(isPrimary)!, replica = nodes.find((node) => node !== primary)!;
    for (let i = 1; i <= 10; i++) {
      for (const command of randomCommands("t", round * 10 + i).filter(isBuiltIn)) {
        run(primary, command);
      }
    }
    assert.equal(await promote(replica), null);
    await until("the replica takes over", () => isPrimary(replica));
    await until("both serve", () => nodes.every((node) => node.run("exists a") === ":1\r\n"));
    assert.deepEqual(contentsOf(primary), contentsOf(replica), `round ${round}`);
  }
}

async function laggingReplica(): Promise<void> {
  await using cluster = new LocalCluster();
  const nodes = await start(cluster), [primary, replica] = nodes, { last } = replica.node.member;
  let wasHeld = false;
  cluster.carry = (heartbeat) => {
    wasHeld ||= isHeld(primary);
    return heartbeat.role === "replica" ? { ...heartbeat, last } : heartbeat;
  };
  await primary.committed();
  assert.match((await promote(replica))!, /has failed: the replica has not caught up$/);
  assert.ok(isPrimary(primary) && !wasHeld);
  await works(nodes);
}

async function straightBack(): Promise<void> {
  await using cluster = new LocalCluster();
  const nodes = await start(cluster);
  for (let round = 1; round <= 4; round++) {
    const replica = nodes[round % 2];
    assert.equal(await promote(replica), null, `round ${round}`);
    await until("the replica takes over", () => isPrimary(replica));
  }
  await works(nodes);
}

async function lateHeartbeat(earlier: Partial<Heartbeat>): Promise<void> {
  await using cluster = new LocalCluster();
  const nodes = await start(cluster), [primary, replica] = nodes;
  let last: Heartbeat | undefined;
  cluster.carry = (heartbeat) => heartbeat.role === "replica" ? last = heartbeat : heartbeat;
  await until("a heartbeat", () => last);
  cluster.carry = (heartbeat) => heartbeat.role === "replica" ? null : heartbeat;
  primary.node.onHeartbeat({ ...last!, ...earlier });
  const request = { primary: `n${cluster.nodes.indexOf(primary)}`, to: last!.node };
  const answer = primary.node.switchOver.answer(request);
  cluster.carry = (heartbeat) => heartbeat;
  primary.node.onHeartbeat(last!);
  assert.deepEqual(await answer, { error: null });
  await until("the replica takes over", () => isPrimary(replica));
  await works(nodes);
}

async function lostOffer(): Promise<void> {
  await using cluster = new LocalCluster();
  const nodes = await start(cluster), [primary, replica] = nodes;
  let offer: Heartbeat | undefined, written: Promise<string> | undefined;
  cluster.carry = (heartbeat) => {
    if (!isOffer(heartbeat)) return heartbeat;
    offer = heartbeat;
    written ??= primary.path.lateReplies("set held 1\r\n");
    return null;
  };
  assert.match((await promote(replica))!, /has failed: the replica has not taken over$/);
  primary.path.engine.followCluster();
  assert.equal(await written, "", "a command has run while the replica could take over");
  replica.node.onHeartbeat(offer!);
  await works(nodes);
  assert.ok(isPrimary(primary), "a late offer was taken");
}

async function lostLog(): Promise<void> {
  await using cluster = new LocalCluster();
  const nodes = await start(cluster), [primary, replica] = nodes;
  let isWithdrawn = false;
  cluster.carry = (heartbeat) => {
    if (isOffer(heartbeat)) cluster.isLogDown = true;
    else isWithdrawn ||= cluster.isLogDown && heartbeat.role === "primary";
    return heartbeat;
  };
  const result = promote(replica);
  await until("the offer is withdrawn", () => isWithdrawn);
  assert.ok(isHeld(primary), "the claim may still commit, so no write may be acknowledged");
  cluster.carry = (heartbeat) => heartbeat;
  cluster.isLogDown = false;
  assert.equal(await result === null, isPrimary(replica));
  await works(nodes);
}

async function deadPrimary(): Promise<void> {
  await using cluster = new LocalCluster();
  const [primary, ...replicas] = await start(cluster, 3);
  await primary.committed();
  await primary.node.leave(0);
  assert.match((await promote(replicas[1]))!, /^ERR Master is down or failed, .* FORCE$/);
  // The other replica would go first.
  assert.equal(await promote(replicas[1], true), null);
  await works(replicas);
}

Deno.test("a switch-over loses no write", OPTIONS, (test) =>
  concurrently(test, {
    "a replica that lags is rejected without holding commands": laggingReplica,
    "of two requests at once, the first wins": twoAtOnce,
    "both nodes hold the same data after each of many": backAndForth,
    "a request that overtakes the replica's heartbeat waits for it": () =>
      lateHeartbeat({ role: "loading" }),
    "a request waits for a replica that was catching up": () =>
      lateHeartbeat({ condition: "catching-up" }),
    "a former primary can take over again at once": straightBack,
    "the primary resumes if the replica does not claim": lostOffer,
    "commands stay held while the log cannot decide": lostLog,
    "FORCE chooses the successor of a dead primary": deadPrimary,
  }));
