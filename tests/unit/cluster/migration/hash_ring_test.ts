// The assignment of slots to shard groups, and which slots move when the groups change.
import assert from "node:assert/strict";
import { rangesText, slotCount, SLOTS, slotsOf } from "../../../../src/bytes/slots.ts";
import { planMoves } from "../../../../src/cluster/migration/rebalance_plan.ts";
import { ringOwners } from "../../../../src/cluster/migration/hash_ring.ts";

Deno.test("ringOwners() gives each group its share", () => {
  for (let count = 1; count <= 12; count++) {
    const groups = Array.from({ length: count }, (_, i) => i + 1),
      shares = new Map<number, number>();
    for (const group of ringOwners(groups)) shares.set(group, (shares.get(group) ?? 0) + 1);
    assert.equal(shares.size, count);
    const mean = SLOTS / count;
    for (const [group, share] of shares) {
      assert.ok(share < mean * 1.2 && share > mean * 0.8, `group ${group} of ${count}: ${share}`);
    }
  }
});

Deno.test("planMoves() moves slots only to a new group, and back again when it is removed", () => {
  const two = ringOwners([1, 2]), moves = planMoves(two, [1, 2, 3]);
  assert.deepEqual(moves.map(({ from, to }) => [from, to]), [[1, 3], [2, 3]]);
  const moved = moves.reduce((count, { slots }) => count + slotCount(slots), 0);
  assert.ok(Math.abs(moved / SLOTS - 1 / 3) < 0.05, `${moved} slots move`);
  for (const { from, to, slots } of moves) {
    for (const slot of slotsOf(slots)) {
      assert.equal(two[slot], from);
      two[slot] = to;
    }
  }
  assert.deepEqual(planMoves(two, [1, 2, 3]), []);
  const back = planMoves(two, [1, 2]);
  assert.deepEqual(back.map(({ from, to, slots }) => [to, from, rangesText(slots)]), [
    ...moves.map(({ from, to, slots }) => [from, to, rangesText(slots)]),
  ]);
});
