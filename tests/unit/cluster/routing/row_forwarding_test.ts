// HMATRIX and HROWS between two groups in one thread: who reads which keys, and while slots move.
import assert from "node:assert/strict";
import { slotOf, SLOTS } from "../../../../src/bytes/slots.ts";
import { NODE_REPLICA } from "../../../../src/process/shared_cluster_state.ts";
import { HELD } from "../../../../src/process/slot_routes.ts";
import { COUNTER } from "../../../../src/telemetry/metrics.ts";
import { plain, type Reply } from "../../../support/clients/reply_parser.ts";
import { hmatrix, hrows, matrixOf, numbered } from "../../../support/data/row_commands.ts";
import { EngineClient } from "../../../support/engine/engine_client.ts";
import {
  countRequests,
  createPair,
  keysOf,
  type PairedNode,
} from "../../../support/engine/forwarding_pair.ts";
import { isOfFirst } from "../../../support/engine/node_pair.ts";

const UNSANITIZED = { sanitizeOps: false, sanitizeResources: false };
const KEYS = keysOf(40);
const OWN_KEYS = KEYS.filter((_, i) => i % 2 === 0);
const slot = (key: string): number => slotOf(new TextEncoder().encode(key));

interface Pair {
  readonly nodes: PairedNode[];
  readonly clients: EngineClient[];
  /** Asks the first node. */
  ask(call: string[]): Promise<unknown>;
}

/** Key `i` has the field `n` with the value `i`. */
async function startPair(...flags: string[]): Promise<Pair> {
  const nodes = createPair(...flags);
  const clients = nodes.map(({ path }) => new EngineClient(path.engine));
  for (const [i, key] of KEYS.entries()) await clients[i % 2].command("HSET", key, "n", `${i}`);
  return { nodes, clients, ask: async (call) => plain(await clients[0].command(...call)) };
}

/** Gives the slot of `key` to `owner` in a node's view. */
function setOwner({ clusterState: { slots } }: PairedNode, key: string, owner: number): void {
  const owners = Uint16Array.from({ length: SLOTS }, (_, i) => isOfFirst(i) ? 1 : 2);
  owners[slot(key)] = owner;
  slots.setOwners(slots.ownGroup, owners);
}

Deno.test("any node joins the rows of all groups in order, by default", UNSANITIZED, async () => {
  const { nodes, clients, ask } = await startPair();
  const requests = countRequests(nodes[0]);
  await clients[1].command("HSET", KEYS[1], "bad", "x");
  const keys = [KEYS[3], KEYS[0], "none", KEYS[1], KEYS[3]];
  for (const client of clients) {
    assert.deepEqual(matrixOf(await client.command(...hmatrix(keys, ["n", "bad"]))), {
      values: [3, NaN, 0, NaN, NaN, NaN, 1, NaN, 3, NaN],
      statuses: [1, 1, 0, 2, 1],
    });
  }
  assert.deepEqual(await ask(hrows(keys, ["n"])), ["3", "0", null, "1", "3"]);
  assert.deepEqual(await ask(hrows([KEYS[1]], ["bad"])), ["x"]);
  assert.equal(await clients[0].json(hrows(KEYS.slice(0, 2), ["n"])), '{"result":["0","1"]}');
  assert.match(
    String(await ask(["HROWS", "2", KEYS[0], KEYS[1], "FIELDS", "2", "n"])),
    /numfields/,
  );
  assert.ok(requests() > 0);
  assert.deepEqual(await ask(hrows(OWN_KEYS, ["n"])), OWN_KEYS.map((_, i) => `${2 * i}`));
  assert.equal(requests(), 0);
});

Deno.test("the asked node counts a column that no part has, once", UNSANITIZED, async () => {
  const { nodes, clients, ask } = await startPair("--cluster-forward", "yes");
  const counts = () =>
    nodes.map(({ path }) => path.engine.metrics.counters[COUNTER.absentColumnReads]);
  const read = (keys: string[], fields: string[]) => clients[0].command(...hmatrix(keys, fields));
  await clients[0].command("HSET", KEYS[0], "first", "nan");
  await clients[1].command("HSET", KEYS[1], "second", "2");
  await read(KEYS, ["first", "n", "second"]);
  // Only the last round has a row with this field.
  await read([...Array(5000).fill(KEYS[2]), KEYS[1]], ["second"]);
  await read([`{${KEYS[0]}}none`, `{${KEYS[1]}}none`], ["n"]);
  assert.deepEqual(counts(), [0, 0]);
  const reply = await read(KEYS, ["n", "misspelt"]) as Reply[];
  assert.equal(reply.length, 2);
  // A part without rows says nothing about the fields.
  await read([`{${KEYS[0]}}none`, KEYS[1]], ["first"]);
  await read([KEYS[1]], ["first"]);
  assert.deepEqual(counts(), [3, 0]);
  // A forwarded script is not split, so its owner counts.
  const script = "return #redis.call('HMATRIX', 1, KEYS[1], 'FP32', 'TEXT', 'FIELDS', 1, 'first')";
  assert.equal(await ask(["EVAL", script, "1", KEYS[1]]), 2);
  assert.deepEqual(counts(), [3, 1]);
});

Deno.test("a forwarded VECGET is read in rounds, and is limited", UNSANITIZED, async () => {
  const { nodes, clients, ask } = await startPair("--cluster-forward", "yes");
  const requests = countRequests(nodes[0]);
  const prefix = `{${KEYS[1]}}`;
  const vector = "v".repeat(4000);
  await clients[1].command("MSET", `${prefix}1`, vector, `${prefix}2`, "short");
  const ids = Array.from(
    { length: 1000 },
    (_, i) => `${String.fromCharCode(i % 3)}${"\0".repeat(7)}`,
  );
  const call = ["VECGET", "FP32", "1000", "PREFIX", prefix, "IDS", ids.join("")];
  const [rows, statuses] = await ask(call) as string[];
  assert.equal(statuses, ids.map((id) => id[0]).join(""));
  assert.ok(rows === ids.map((_, i) => i % 3 === 1 ? vector : "\0".repeat(4000)).join(""));
  assert.equal(requests(), 4);
  assert.deepEqual(await ask(call.with(6, "")), ["", ""]);
  assert.match(String(await ask(call.with(6, "odd"))), /^-ERR IDS must/);
  assert.match(String(await ask(call.with(4, "untagged"))), /^-CROSSSLOT/);
  nodes[0].path.engine.services.settings.clientOutputBytesMax = 1_500_000;
  assert.match(String(await ask(call)), /^-TOOLARGE /);
  assert.match(String(await (await startPair()).ask(call)), /^-MOVED /);
});

Deno.test("a long call is forwarded in rounds of bounded size", UNSANITIZED, async () => {
  const { nodes, clients, ask } = await startPair();
  const requests = countRequests(nodes[0]);
  const keys = Array(50).fill(KEYS).flat();
  const fields = ["n", ...numbered("f", 199)];
  const { values } = matrixOf(await clients[0].command(...hmatrix(keys, fields)));
  assert.deepEqual(values.filter((_, i) => i % 200 === 0), keys.map((_, i) => i % 40));
  assert.ok(requests() >= 4);
  const texts = await ask(hrows(keys, fields)) as unknown[];
  assert.deepEqual(texts.filter((_, i) => i % 200 === 0), keys.map((_, i) => `${i % 40}`));
  assert.equal(texts.length, values.length);
  assert.ok(requests() >= 2);
  // The asked node limits the whole reply, also if all keys have one slot.
  nodes[0].path.engine.services.settings.clientOutputBytesMax = 1_500_000;
  assert.match(String(await ask(hrows(keys.fill(KEYS[1]), fields))), /^-TOOLARGE /);
  nodes[1].path.engine.services.settings.clientOutputBytesMax = 1000;
  assert.match(String(await ask(hmatrix(KEYS, fields))), /^-TOOLARGE .* 1000 bytes/);
});

Deno.test(
  "without forwarding, a primary accepts any mix of its own slots",
  UNSANITIZED,
  async () => {
    const { nodes, ask } = await startPair("--cluster-forward", "no");
    assert.deepEqual(await ask(hrows([KEYS[0], KEYS[2]], ["n"])), ["0", "2"]);
    assert.match(String(await ask(hrows([KEYS[0], KEYS[1]], ["n"]))), /^-CROSSSLOT /);
    assert.match(String(await ask(hrows([KEYS[1]], ["n"]))), /^-MOVED /);
    setOwner(nodes[0], KEYS[2], HELD);
    const waiting = ask(hrows([KEYS[0], KEYS[2]], ["n"]));
    setOwner(nodes[0], KEYS[2], 1);
    assert.deepEqual(await waiting, ["0", "2"]);
    nodes[0].clusterState.role = NODE_REPLICA;
    assert.match(String(await ask(hrows([KEYS[0], KEYS[2]], ["n"]))), /^-CROSSSLOT /);
  },
);

Deno.test("calls that take all reply memory still get their parts", UNSANITIZED, async () => {
  const { nodes } = await startPair("--maxmemory", "16mb");
  const call = hmatrix(Array(10).fill(KEYS).flat(), ["n", ...numbered("f", 79)]);
  const replies = nodes.flatMap(({ path }) =>
    Array.from({ length: 30 }, () => new EngineClient(path.engine).command(...call))
  );
  for (const reply of await Promise.all(replies)) assert.equal(matrixOf(reply).values[80], 1);
});

Deno.test("tracking, MULTI and scripts route the commands as MGET", UNSANITIZED, async () => {
  const { nodes: [{ path }], clients: [client], ask } = await startPair("--cluster-forward", "yes");
  const mixed = hrows([KEYS[0], KEYS[2]], ["n"]);
  const script = ["EVAL", "return redis.call(unpack(ARGV))", "0"];
  assert.match(String(await ask([...script, ...mixed])), /same slot/);
  const queued = await client.pipeline([["MULTI"], mixed, hrows([KEYS[1]], ["n"]), ["DISCARD"]]);
  assert.match(String(plain(queued)), /^\+OK,-CROSSSLOT .*,-MOVED /);
  path.engine.services.sessions.set(client.session.id, client.session);
  assert.equal(await ask(["CLIENT", "TRACKING", "ON"]), "+OK");
  assert.match(String(await ask(mixed)), /^-CROSSSLOT /);
  assert.match(String(await ask(hrows([KEYS[1]], ["n"]))), /^-MOVED /);
  assert.deepEqual(await ask(hrows([KEYS[2]], ["n"])), ["2"]);
});

Deno.test("the asked node checks the permissions for remote keys", UNSANITIZED, async () => {
  const { ask } = await startPair();
  await ask(["ACL", "SETUSER", "u", "on", "nopass", `~${KEYS[0]}`, `~${KEYS[1]}`, "+@read"]);
  await ask(["AUTH", "u", "any"]);
  assert.deepEqual(await ask(hrows(KEYS.slice(0, 2), ["n"])), ["0", "1"]);
  assert.match(String(await ask(hrows([KEYS[0], KEYS[3]], ["n"]))), /^-NOPERM /);
});

for (const mode of ["text", "no"]) {
  Deno.test(
    `no row is missed if its slot moves midway, forwarding ${mode}`,
    UNSANITIZED,
    async () => {
      const { nodes, clients } = await startPair("--cluster-forward", mode);
      const keys = Array(2000).fill(OWN_KEYS).flat();
      const readers = [hmatrix(keys, ["n"]), hrows(keys, ["n"])]
        .map((call) => new EngineClient(nodes[0].path.engine).command(...call));
      await clients[0].command("DEL", KEYS[2]);
      for (const node of nodes) setOwner(node, KEYS[2], 2);
      await clients[1].command("HSET", KEYS[2], "n", "2");
      const [matrix, rows] = await Promise.all(readers);
      if (mode === "no") {
        return assert.match(`${plain(matrix)} ${plain(rows)}`, /^-CROSSSLOT .* -CROSSSLOT/);
      }
      const expected = keys.map((_, i) => 2 * (i % OWN_KEYS.length));
      assert.deepEqual(matrixOf(matrix).values, expected);
      assert.deepEqual(plain(rows), expected.map(String));
    },
  );
}
