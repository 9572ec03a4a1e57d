// Commands that a replica has forwarded within its only group, just as slots move to a second one.
import assert from "node:assert/strict";
import { SLOTS } from "../../../../src/bytes/slots.ts";
import { NODE_TOPIC } from "../../../../src/process/node_inboxes.ts";
import { NODE_REPLICA } from "../../../../src/process/shared_cluster_state.ts";
import {
  createNode,
  createPair,
  keysOf,
  type PairedNode,
  send,
} from "../../../support/engine/forwarding_pair.ts";
import { isOfFirst } from "../../../support/engine/node_pair.ts";

const [MOVED, KEPT, ALSO_MOVED] = keysOf(3);

/**
 * Returns a replica of group 2, and the primaries of groups 1 and 2. Until the first answer arrives,
 * the replica does not know that group 1 has taken half of the slots.
 */
function createSplit(): PairedNode[] {
  const pair = createPair();
  const replica = createNode(pair[0].pubSub, 2, ["--cluster-forward", "yes"], "replica");
  const { clusterState, pubSub } = replica;
  const owners = Uint16Array.from({ length: SLOTS }, (_, slot) => isOfFirst(slot) ? 1 : 2);
  clusterState.slots.setOwners(2, new Uint16Array(SLOTS).fill(2));
  clusterState.role = NODE_REPLICA;
  pubSub.carries = (topic) => {
    if (topic === NODE_TOPIC.answer) clusterState.slots.setOwners(2, owners);
    return true;
  };
  return [replica, ...pair];
}

Deno.test("a refused command runs once, at its slot's new owner", async () => {
  const cases = [
    [`INCR ${MOVED}\n`, "1\n"],
    [`EVAL "return redis.call('INCR', KEYS[1])" 1 ${MOVED}\r\n`, ":1\r\n"],
    [`MSETNX ${MOVED} 1 {${MOVED}}other 2\r\n`, ":1\r\n"],
  ];
  for (const [line, reply] of cases) {
    const [node, owner] = createSplit();
    assert.equal(await send(node, line), reply);
    assert.equal(await owner.ask(`GET ${MOVED}`), "$1\r\n1\r\n");
  }
});

Deno.test("a pipeline that is refused midway repeats none of its writes", async () => {
  for (const keys of [[KEPT, MOVED, KEPT, MOVED], [MOVED, KEPT, MOVED, KEPT]]) {
    const [node] = createSplit();
    assert.equal(await send(node, ...keys.map((key) => `INCR ${key}\n`)), "1\n1\n2\n2\n");
  }
});

Deno.test("a refused command with several slots is split, or gets CROSSSLOT", async () => {
  const [node, added, other] = createSplit();
  assert.equal(await node.ask(`MSET ${MOVED} 1 ${KEPT} 2 ${ALSO_MOVED} 3`), "+OK\r\n");
  assert.deepEqual([await added.ask("DBSIZE"), await other.ask("DBSIZE")], [":2\r\n", ":1\r\n"]);
  for (const keys of [`${MOVED} 1 ${KEPT}`, `${MOVED} 1 ${ALSO_MOVED}`]) {
    assert.match(await createSplit()[0].ask(`MSETNX ${keys} 2`), /^-CROSSSLOT /);
  }
});
