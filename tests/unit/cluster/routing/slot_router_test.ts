// Commands on a node whose cluster has another group: which run, which wait, and where clients are sent.
import assert from "node:assert/strict";
import { rangesOf, slotOf, SLOTS } from "../../../../src/bytes/slots.ts";
import {
  createClusterMemory,
  type MemberFacts,
  NODE_PRIMARY,
  NODE_REPLICA,
  SharedClusterState,
} from "../../../../src/process/shared_cluster_state.ts";
import { HELD, NO_GROUP } from "../../../../src/process/slot_routes.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { ParkingClient } from "../../../support/engine/parking_client.ts";

const OWN = 1, OTHER = 2;
const member = (node: string, role: "primary" | "replica"): MemberFacts => ({
  node,
  inbox: node,
  address: `10.0.0.1:700${node}`,
  ports: { plain: `10.0.0.1:700${node}` },
  role,
  health: "alive",
  sequence: 1,
  epoch: 3,
});
const slot = (key: string) => slotOf(new TextEncoder().encode(key));

/** The node has the slots of keys that `isOwn` holds for. */
function createNode(isOwn: (slot: number) => boolean, role = NODE_PRIMARY) {
  const clusterState = new SharedClusterState(createClusterMemory()),
    path = new EnginePath(null, [], { cluster: clusterState });
  const owners = Uint16Array.from({ length: SLOTS }, (_, i) => isOwn(i) ? OWN : OTHER);
  const groups = [
    {
      number: OWN,
      slots: rangesOf(isOwn),
      members: [member("1", "primary"), member("2", "replica")],
    },
    { number: OTHER, slots: rangesOf((i) => !isOwn(i)), members: [member("3", "primary")] },
  ];
  clusterState.role = role;
  clusterState.slots.setOwners(OWN, owners);
  clusterState.setFacts({
    name: "main",
    epoch: 3,
    groups,
    members: groups[0]!.members,
    skipped: 0,
    loads: 0,
    problem: null,
  });
  const run = (...lines: string[]) =>
    path.replies(lines.map((line) => `${line}\r\n`).join("")).trimEnd().split("\r\n");
  return { clusterState, owners, run, path };
}

Deno.test("keys of another group are redirected to its primary, also within a pipeline", () => {
  const there = slot("there"), moved = `-MOVED ${there} 10.0.0.1:7003`;
  const { run } = createNode((i) => i !== there);
  assert.deepEqual(run("set here 1", "set there 1", "get here", "get there", "get here"), [
    "+OK",
    moved,
    "$1",
    "1",
    moved,
    "$1",
    "1",
  ]);
  assert.deepEqual(run("object encoding there"), [moved]);
  assert.deepEqual(run("object help")[0]![0], "*");
  assert.deepEqual(run("ping"), ["+PONG"]);
  assert.match(run("mget here there")[0]!, /^-CROSSSLOT /);
  assert.deepEqual(run("mget {there}1 {there}2"), [moved]);
  assert.deepEqual(run("mset {here}1 a {here}2 b"), ["+OK"]);
});

Deno.test("VECGET accepts a prefix within one group, and never reports remote keys as missing", () => {
  const there = slot("there"), { run, clusterState, owners } = createNode((i) => i !== there);
  const read = (prefix: string) => run(`vecget fp32 1 prefix ${prefix} ids 12345678`);
  assert.match(read("user:")[0]!, /^-CROSSSLOT /);
  assert.match(read("{user:")[0]!, /^-CROSSSLOT /);
  assert.deepEqual(read("{there}:"), [`-MOVED ${there} 10.0.0.1:7003`]);
  assert.equal(read("{here}:")[0], "*2");
  assert.match(run("vecget fp32")[0]!, /wrong number of arguments/);
  clusterState.slots.setOwners(OWN, owners.fill(OWN));
  assert.equal(read("user:")[0], "*2");
});

Deno.test("VECGET that yields never reports keys as missing after their slot has moved", async () => {
  const { clusterState, owners, path } = createNode(() => true),
    there = slot("there");
  const begin = (prefix: string) => {
    const ids = "12345678".repeat(30_000),
      words = ["VECGET", "FP32", "1", "PREFIX", prefix, "IDS", ids];
    return path.lateReplies(
      `*7\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`,
    );
  };
  const tell = (owner: number) => {
    owners[there] = owner;
    clusterState.slots.setOwners(OWN, owners);
  };
  const begun = begin("{there}:");
  tell(HELD);
  assert.match(await begun, /^\*2/, "all is here until it has arrived");
  tell(OWN);
  const late = ["{there}:", "{here}:", "user:"].map((prefix) => {
    tell(OWN);
    const reply = begin(prefix);
    tell(OTHER);
    return reply;
  });
  const [gone, stays, several] = await Promise.all(late);
  assert.equal(gone, `-MOVED ${there} 10.0.0.1:7003\r\n`);
  assert.match(stays!, /^\*2/);
  assert.match(several!, /^-CROSSSLOT /);
});

Deno.test("a transaction must stay in one slot, and is discarded if that is remote", () => {
  const there = slot("there"), { run, clusterState, owners } = createNode((i) => i !== there);
  assert.deepEqual(run("multi", "set {a}1 1", "ping", "set {a}2 2", "exec").slice(-4), [
    "*3",
    "+OK",
    "+PONG",
    "+OK",
  ]);
  // As in Redis Cluster, it is EXEC that finds several slots.
  const [, ...queued] = run("multi", "set a 1", "set b 2", "exec", "exists a");
  assert.match(queued.join(), /^\+QUEUED,\+QUEUED,-CROSSSLOT .*,:0$/);
  assert.match(run("multi", "set there 1", "exec")[1]!, /^-MOVED /);
  assert.deepEqual(run("multi", "set a 1"), ["+OK", "+QUEUED"]);
  owners[slot("a")] = OTHER;
  clusterState.slots.setOwners(OWN, owners);
  assert.match(run("exec")[0]!, /^-MOVED /);
  assert.deepEqual(run("ping"), ["+PONG"], "nothing is queued any more");
});

Deno.test("a replica serves reads, and redirects writes to its primary", () => {
  const there = slot("there"), { run } = createNode((i) => i !== there, NODE_REPLICA);
  assert.deepEqual(run("get here"), ["$-1"]);
  assert.deepEqual(run("set here 1"), [`-MOVED ${slot("here")} 10.0.0.1:7001`]);
  assert.deepEqual(run("client consistency next strong", "get here"), [
    "+OK",
    `-MOVED ${slot("here")} 10.0.0.1:7001`,
  ]);
});

Deno.test("a demoted node closes its connections before it answers on them", () => {
  const { run, clusterState, path } = createNode(() => true), { sessions } = path.engine.services;
  let kills = 0;
  path.session.kill = () => kills++;
  sessions.set(1, path.session);
  assert.deepEqual(run("get a"), ["$-1"]);
  assert.equal(kills, 0);
  clusterState.role = NODE_REPLICA;
  run("get a");
  assert.equal(kills, 1);
  run("get a");
  assert.equal(kills, 1, "who comes later knows that it is a replica");
});

Deno.test("an unowned slot is not served, and commands wait for a migrating one", () => {
  const { run, clusterState, owners } = createNode(() => true);
  assert.equal(clusterState.slots.isShared, false);
  assert.deepEqual(run("mset a 1 b 2"), ["+OK"], "alone a group takes keys of any slots");
  owners[slot("a")] = NO_GROUP;
  owners[slot("b")] = HELD;
  assert.ok(clusterState.slots.setOwners(OWN, owners));
  assert.equal(clusterState.slots.setOwners(OWN, owners), false);
  assert.match(run("get a")[0]!, /^-CLUSTERDOWN /);
  assert.throws(() => run("get b"), /0 of 1 commands ran/);
});

Deno.test("a blocked client is redirected when its key's slot moves", async () => {
  const { clusterState, owners, path: { engine } } = createNode(() => true),
    facts = clusterState.facts!;
  const replies: Record<string, string> = {};
  const wait = (id: number, ...keys: string[]) =>
    void new ParkingClient(engine, id).take(keys).then((reply) => replies[keys.join()] = reply);
  const follow = async () => {
    engine.followCluster();
    for (let i = 0; i < 5; i++) await Promise.resolve();
    return Object.keys(replies);
  };
  wait(1, "a");
  wait(2, "here");
  wait(3, "a", "here");
  const tell = (owner: number) => {
    owners[slot("a")] = owner;
    clusterState.slots.setOwners(OWN, owners);
  };
  assert.deepEqual(await follow(), []);
  tell(HELD);
  assert.deepEqual(await follow(), [], "it may stay here");
  clusterState.setFacts({ ...facts, groups: facts.groups.slice(0, 1) });
  tell(OTHER);
  assert.deepEqual(await follow(), ["a,here"], "nobody leads the other group yet");
  assert.match(replies["a,here"]!, /^-CROSSSLOT /);
  clusterState.setFacts(facts);
  assert.deepEqual(await follow(), ["a,here", "a"]);
  assert.equal(replies["a"], `-MOVED ${slot("a")} 10.0.0.1:7003\r\n`);
  await engine.services.bus.ask("client-unblock", { id: 2, isError: false });
  assert.deepEqual(await follow(), ["a,here", "a", "here"]);
  assert.equal(engine.store.watchCount(), 0);
});

Deno.test("SlotRoutes reports when all commands that saw an older slot map have ended", () => {
  const { slots } = new SharedClusterState(createClusterMemory());
  slots.enter(3);
  const runs = slots.runs();
  assert.equal(slots.hasPassed(runs), false);
  slots.enter(5);
  slots.leave(3);
  assert.equal(slots.hasPassed(runs), true, "who began later has seen the new ones");
});

Deno.test("a replica of the only group redirects writes, unless it keeps the reply of 0.1.0", () => {
  const { clusterState, run } = createNode(() => true, NODE_REPLICA);
  const moved = `-MOVED ${slot("a")} 10.0.0.1:7001`;
  clusterState.redirectsWrites = true;
  assert.deepEqual(run("set a 1", "mset a 1 b 2", "get a", "mget a b"), [
    moved,
    moved,
    "$-1",
    "*2",
    "$-1",
    "$-1",
  ]);
  assert.deepEqual(run("multi", "set a 1", "exec").slice(0, 2), ["+OK", moved]);
  clusterState.redirectsWrites = false;
  assert.doesNotMatch(run("set a 1")[0], /MOVED/);
});
