// The time at which a replica may claim to be primary, given the heartbeats of its peers.
import assert from "node:assert/strict";
import {
  CLAIM_RANK_MS,
  claimAtMs,
  type ElectionView,
  STUCK_MS,
} from "../../../../src/cluster/replication/election.ts";
import { type Heartbeat, Membership } from "../../../../src/cluster/replication/membership.ts";
import { CLAIM_MS, SUSPECT_MS } from "../../../../src/limits.ts";

const recordAt = (number: number) => ({ sequence: number, epoch: { number: 1, id: 1n }, number });

const VIEW: ElectionView = {
  node: "b",
  last: recordAt(10),
  logEnd: 10,
  recordAtMs: 0,
  endReachedAtMs: 0,
  hasResigned: false,
  hasSeed: false,
  hasRival: false,
  isPreferred: false,
  lackedFileCount: 0,
};

/** Returns the time of the claim beside one peer, whose last heartbeat arrived at time 0. */
function claimBeside(peer: Partial<Heartbeat>, view: Partial<ElectionView> = {}, nowMs = 0) {
  const members = new Membership();
  const replica = { node: "c", address: "c:1", ports: {}, role: "replica" } as const;
  members.onHeartbeat({ ...replica, last: VIEW.last, ...peer }, 0);
  return claimAtMs({ ...VIEW, ...view }, members, nowMs);
}

Deno.test("claimAtMs() waits for a peer that holds more of the records that the log has lost", () => {
  const last = recordAt(11);
  assert.equal(claimBeside({ last }), Infinity);
  assert.equal(claimBeside({ last }, { isPreferred: true }), Infinity);
  assert.equal(claimBeside({ last, isAhead: true }, { logEnd: 20 }), Infinity);
  assert.equal(claimBeside({ last, isAhead: true }, { hasRival: true }), Infinity);
});

Deno.test("claimAtMs() does not wait for a peer that is silent, is loading or holds no more", () => {
  const last = recordAt(11);
  assert.equal(claimBeside({ last }, {}, SUSPECT_MS), CLAIM_MS);
  assert.equal(claimBeside({ last, role: "loading" }), CLAIM_MS);
  assert.equal(claimBeside({ isAhead: true }, { logEnd: 5 }), CLAIM_MS);
});

Deno.test("claimAtMs() ranks replicas by preference, progress and node ID", () => {
  const secondMs = CLAIM_MS + CLAIM_RANK_MS;
  assert.equal(claimBeside({ isPreferred: true }), secondMs);
  assert.equal(claimBeside({ last: recordAt(11) }, { logEnd: 11 }), secondMs);
  assert.equal(claimBeside({ node: "a" }), secondMs);
  assert.equal(claimBeside({ node: "a", last: recordAt(9) }), CLAIM_MS);
  assert.equal(claimBeside({ node: "a" }, { isPreferred: true }), CLAIM_MS);
});

Deno.test("claimAtMs() prefers, among equal logs, the replica that has the tables' files", () => {
  const secondMs = CLAIM_MS + CLAIM_RANK_MS;
  assert.equal(claimBeside({}, { lackedFileCount: 1 }), secondMs);
  assert.equal(claimBeside({ node: "a", lackedFileCount: 2 }, { lackedFileCount: 1 }), CLAIM_MS);
  assert.equal(claimBeside({ last: recordAt(11), lackedFileCount: 1 }, { logEnd: 11 }), secondMs);
});

Deno.test("claimAtMs() waits longer for a live primary, and not at all after it resigns", () => {
  assert.equal(claimBeside({ role: "primary" }, { recordAtMs: 7 }), 7 + STUCK_MS);
  assert.equal(claimBeside({ role: "primary" }, { endReachedAtMs: 7, hasResigned: true }), 7);
});
