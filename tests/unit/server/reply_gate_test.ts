// What replies wait for at each consistency level, with a fake replication log and replicas.
import assert from "node:assert/strict";
import { ConsistencyChoice } from "../../../src/commands/cluster/consistency_choice.ts";
import {
  createClusterMemory,
  SharedClusterState,
} from "../../../src/process/shared_cluster_state.ts";
import { SharedMandate } from "../../../src/process/shared_mandate.ts";
import { ReplyGate } from "../../../src/server/reply_gate.ts";
import {
  CONSISTENCY_ALL,
  CONSISTENCY_ONE,
  CONSISTENCY_QUORUM,
  CONSISTENCY_STRONG,
} from "../../../src/session.ts";
import { createRingMemory, Ring } from "../../../src/wal/ring.ts";

const SOME_BYTES = new Uint8Array(8), SOME_VIEW = new DataView(SOME_BYTES.buffer);

/** A primary whose mandate holds, and whose places in the ring are about to wrap. */
function createNode(usualLevel = CONSISTENCY_QUORUM) {
  const ring = new Ring(createRingMemory(4096, 2 ** 31 - 2));
  const clusterState = new SharedClusterState(createClusterMemory()),
    mandate = new SharedMandate(clusterState, () => 0);
  clusterState.everywhere = ring.synced;
  mandate.measure();
  clusterState.showClock(0);
  mandate.measure();
  clusterState.mandateEndsAtMs = 1;
  assert.ok(mandate.isHeld);
  let published = 0;
  const gate = new ReplyGate(ring, () => published, null, mandate, usualLevel);
  const write = () => {
    assert.ok(ring.takeCredit(2));
    ring.append(SOME_BYTES, SOME_VIEW, 8, false);
    published++;
  };
  return { ring, clusterState, gate, write };
}

const asking = (level: number) => ({ consistency: new ConsistencyChoice(level) });
const USUAL = { consistency: null };

Deno.test("ReplyGate holds a reply until the replication log satisfies the consistency level", () => {
  const { ring, clusterState, gate, write } = createNode();
  gate.begin();
  for (const level of [CONSISTENCY_ONE, CONSISTENCY_QUORUM, CONSISTENCY_ALL]) {
    assert.equal(gate.judge(asking(level)), null, "nothing is on its way");
  }
  write();
  const { tail } = ring;
  assert.equal(gate.judge(asking(CONSISTENCY_ONE)), null);
  assert.equal(gate.judge(asking(CONSISTENCY_QUORUM)), tail);
  assert.equal(gate.judge(USUAL), tail);
  const forAll = gate.judge(asking(CONSISTENCY_ALL))!;
  assert.ok(clusterState.takeEverywhereWanted(), "the replicas are asked");
  assert.equal(ring.tail, tail, "the record that is on its way asks them");
  ring.setSynced(tail);
  assert.ok(gate.isReached(tail));
  assert.equal(gate.isReached(forAll), false);
  assert.equal(gate.judge(USUAL), null);
  const again = gate.judge(asking(CONSISTENCY_ALL))!;
  assert.notEqual(ring.tail, tail, "a record of its own asks them");
  clusterState.everywhere = tail;
  assert.ok(gate.isReached(forAll) && gate.isReached(again));
});

Deno.test("ReplyGate checks the replication log at STRONG, and after the mandate has expired", () => {
  const { ring, clusterState, gate } = createNode();
  const before = ring.tail;
  gate.begin();
  const heldTo = gate.judge(asking(CONSISTENCY_STRONG))!;
  assert.equal(heldTo, (before + 1) | 0);
  assert.equal(gate.isReached(heldTo), false);
  ring.setSynced(heldTo);
  assert.equal(gate.judge(USUAL), null);
  clusterState.mandateEndsAtMs = -1;
  assert.equal(gate.judge(USUAL), (heldTo + 1) | 0);
  assert.equal(gate.judge(asking(CONSISTENCY_ONE)), null);
});

Deno.test("ReplyGate releases no replies of a demoted primary, except at ONE", () => {
  const { ring, gate, write } = createNode(CONSISTENCY_ONE);
  gate.begin();
  write();
  ring.setFailed("READONLY");
  assert.equal(gate.judge(USUAL), null);
  assert.ok(Number.isNaN(gate.judge(asking(CONSISTENCY_QUORUM))));
  gate.begin();
  assert.equal(gate.judge(asking(CONSISTENCY_QUORUM)), null, "a replica's own reads");
});

Deno.test("ReplyGate releases replies once the replicas have reached their position", async () => {
  const { ring, clusterState, gate, write } = createNode();
  // What waits on shared memory alone keeps no event loop.
  const alive = setInterval(() => {}, 1000);
  gate.begin();
  write();
  const forAll = gate.until(gate.judge(asking(CONSISTENCY_ALL))!);
  const forLog = gate.until(gate.judge(USUAL)!);
  ring.setSynced(ring.tail);
  clusterState.notifyProgress();
  assert.equal(await forLog, true);
  clusterState.everywhere = ring.tail;
  clusterState.notifyProgress();
  assert.equal(await forAll, true);
  clearInterval(alive);
});
