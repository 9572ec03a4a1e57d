// suite: long
// Slot migration between shard groups while clients write, primaries fail, and messages are lost or
// duplicated.
import assert from "node:assert/strict";
import { SLOT_ABSENT, SLOT_OWNED } from "../../src/cluster/migration/slot_table.ts";
import { SimulatedSlots } from "../support/simulation/simulated_slots.ts";
import { randomFrom } from "../support/store/store_access.ts";
import { SEED } from "../support/seed.ts";

const HISTORIES = Number(Deno.env.get("MAYFLY_SIM_HISTORIES") ?? 25);
const GROUPS = 3;
const SLOTS_USED = 8;
const STEPS = 300;
const STEP_MS = 20;
const HEAL_MS = 30_000;

/** Requests a random migration, as an operator would. The replication log rejects invalid ones. */
function offer(all: SimulatedSlots): void {
  const { random, groups } = all,
    first = random.below(SLOTS_USED),
    group = groups[random.below(GROUPS)]!;
  const last = Math.min(SLOTS_USED - 1, first + random.below(3)), peer = 1 + random.below(GROUPS);
  if (peer === group.number) return;
  const slots = [[first, last]] as const;
  group.primary.offer({ step: "offer", slots, peer, move: 0 });
}

async function runHistory(seed: number, isDisturbed: boolean): Promise<number> {
  const random = randomFrom(seed), all = new SimulatedSlots(random, GROUPS, SLOTS_USED);
  if (isDisturbed) {
    all.lost = 3;
    all.late = 3;
  }
  for (let step = 0; step < STEPS; step++) {
    await all.time.runTo(all.time.nowMs + STEP_MS);
    for (let i = 0; i < 3; i++) all.write(random.below(SLOTS_USED), random.below(4) === 0);
    for (let slot = 0; slot < SLOTS_USED; slot++) all.read(slot);
    if (random.below(12) === 0) offer(all);
    if (!isDisturbed) continue;
    const group = all.groups[random.below(GROUPS)]!;
    if (random.below(25) === 0) group.replace(random.below(2) === 0);
    if (random.below(60) === 0) all.flush(group);
    if (random.below(40) === 0) void group.primary.outgoing.cancel(random.below(GROUPS + 1));
    if (random.below(80) === 0) void group.primary.incoming.setRetired(random.below(2) === 0);
  }
  all.lost = all.late = 0;
  await all.time.runTo(all.time.nowMs + HEAL_MS);
  for (let slot = 0; slot < SLOTS_USED; slot++) {
    const owner = all.serving(slot);
    assert.ok(owner !== null, `nobody serves slot ${slot} in the end`);
    all.read(slot);
    for (const { primary, number } of all.groups) {
      const state = primary.slotTable.stateOf(slot);
      assert.equal(state, primary === owner ? SLOT_OWNED : SLOT_ABSENT, `slot ${slot}`);
      assert.ok(primary === owner || !primary.values.has(slot), `a key is left in group ${number}`);
    }
  }
  return all.groups.filter(({ primary }) => primary.slotTable.nextMove([[0, SLOTS_USED - 1]]) > 2)
    .length;
}

for (const isDisturbed of [false, true]) {
  const what = isDisturbed
    ? "despite failovers, lost messages and cancellations"
    : "while clients write";
  Deno.test(`slots move between groups and lose nothing, ${what}`, async () => {
    let moved = 0;
    for (let i = 0; i < HISTORIES; i++) {
      const seed = SEED + i;
      try {
        moved += await runHistory(seed, isDisturbed);
      } catch (error) {
        (error as Error).message += `\nMAYFLY_SIM_HISTORIES=1 MAYFLY_TEST_SEED=${seed}`;
        throw error;
      }
    }
    assert.ok(moved > HISTORIES, "slots have moved");
  });
}
