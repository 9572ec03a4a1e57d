// suite: long
// Random histories of one shard group, whose nodes crash, pause and are partitioned, on a
// replication log with every kind of fault.
import assert from "node:assert/strict";
import { type LogFaults, NO_FAULTS } from "../support/simulation/simulated_group_log.ts";
import { SimulatedGroup } from "../support/simulation/simulated_group.ts";
import { randomFrom } from "../support/store/store_access.ts";
import { SEED } from "../support/seed.ts";

const HISTORIES = Number(Deno.env.get("MAYFLY_SIM_HISTORIES") ?? 100);
const NODES = 3;
const STEPS = 60;
const STEP_MS = 250;
const PAUSE_MS_MAX = 6000;
/** Long enough for a stuck log, mutual waits and late duplicates to resolve. */
const HEAL_MS = 60_000;
const HEAL_STEP_MS = 1000;
const FAULTS: LogFaults = {
  lost: 0.02,
  late: 0.01,
  repeated: 0.05,
  outOfPlace: 0.02,
  behind: 0.05,
};

/** The faults of a history. The numbers of events are per thirty steps. */
interface Disturbances {
  readonly faults: LogFaults;
  readonly ofNodes: number;
  readonly lostEnds: number;
  /** The number of nodes that had data before the group was formed. */
  readonly directories?: number;
  /** Losses of single records, and of the whole log. */
  readonly gaps?: number;
  readonly wipes?: number;
  /** Whether primaries offer replicas to take over. */
  readonly hasOffers?: boolean;
  /** Whether an operator intervenes when the group is stuck. */
  readonly hasOperator?: boolean;
}

function disturbNode(group: SimulatedGroup): void {
  const { random, nodes, time, log } = group, index = random.below(NODES);
  const { link } = nodes[index]!;
  switch (random.below(9)) {
    case 0:
    case 1:
      link.isCut = true;
      break;
    case 2:
    case 3:
    case 4:
      joinAll(group);
      break;
    case 5:
      link.pausedToMs = time.nowMs + random.below(PAUSE_MS_MAX);
      break;
    case 6:
      group.restart(index);
      break;
    case 7:
      log.isUp = false;
      time.after(random.below(4000), () => log.isUp = true);
      break;
    default:
      group.trim(index);
  }
}

/** Starts a switch-over, whose offer may arrive long after it was withdrawn. */
function offer({ nodes, random, time }: SimulatedGroup): void {
  const primary = nodes.find(({ member }) => member.canSend), target = nodes[random.below(NODES)]!;
  if (primary === undefined || primary === target) return;
  const offered = { after: primary.member.last, clockMs: time.nowMs };
  primary.member.yieldMandate();
  time.after(random.below(2) * random.below(3000), () =>
    target.link.hear(() => {
      if (!target.hasEnded) target.member.takeOffer(offered, target.nowMs);
    }));
  time.after(random.below(2000), () => primary.member.withdrawOffer());
}

function joinAll({ nodes }: SimulatedGroup): void {
  for (const { link } of nodes) if (link.isCut) link.isCut = false;
}

/** Erases the log and restarts a replica. The other nodes may be unreachable until it leads. */
function wipe(group: SimulatedGroup): void {
  const { nodes, random, time } = group, replica = nodes.findIndex(({ leads }) => !leads);
  group.log.wipe();
  group.kept.clear();
  const pausedToMs = time.nowMs + random.below(2) * PAUSE_MS_MAX;
  for (const { link } of nodes) link.pausedToMs = pausedToMs;
  group.restart(replica);
}

async function settle(group: SimulatedGroup): Promise<void> {
  let ms = 0;
  do {
    await group.run(HEAL_STEP_MS);
    group.repairGaps();
  } while (!group.isSettled && (ms += HEAL_STEP_MS) < HEAL_MS);
}

/** Runs one history and lets the group heal. Returns the acknowledged and the surviving changes. */
async function runHistory(seed: number, disturbances: Disturbances) {
  const { faults, ofNodes, lostEnds, directories, gaps = 0, wipes = 0, hasOperator } = disturbances;
  const random = randomFrom(seed), group = new SimulatedGroup(random, NODES), { log } = group;
  // Servers with earlier data. The group adopts the data of one of them, or none.
  for (let i = 0; i < (directories ?? 0); i++) {
    group.directories.set(i, [group.newChange(), group.newChange()]);
  }
  log.faults = faults;
  group.loadsFromPeers = gaps + wipes === 0;
  for (let step = 0; step < STEPS; step++) {
    await group.run(STEP_MS);
    for (const node of group.nodes) {
      // A node that has started a new log without the data takes no writes in these histories.
      if (wipes > 0 && !group.acknowledged.slice(0, 1).every((i) => node.changes.includes(i))) {
        continue;
      }
      if (random.below(3) > 0 && node.link.pausedToMs * wipes <= group.time.nowMs * wipes) {
        node.change();
      }
      // No stale reads: a node that may answer has every acknowledged change.
      if (!node.canAnswer || lostEnds > 0) continue;
      for (const change of group.acknowledged.slice(-5)) {
        assert.ok(node.changes.includes(change), `${node.node} may answer without ${change}`);
      }
    }
    if (disturbances.hasOffers === true && random.below(3) === 0) offer(group);
    const drawn = random.below(30);
    if (drawn < ofNodes) disturbNode(group);
    else if (drawn < ofNodes + lostEnds && group.isBegun) log.loseEnd(1 + random.below(12));
    else if (drawn >= 30 - gaps && group.isBegun) log.loseRecord();
    else if (drawn >= 30 - wipes && group.acknowledged.length > 0 && group.isBegun && group.isLed) {
      wipe(group);
    }
    if (random.below(8) === 0) group.repairGaps();
  }
  log.faults = NO_FAULTS;
  log.isUp = true;
  joinAll(group);
  await group.run(PAUSE_MS_MAX);
  await settle(group);
  let isOperated = false;
  for (let i = 0; hasOperator === true && !group.isSettled && i < NODES; i++) {
    isOperated = group.operate() || isOperated;
    await settle(group);
  }
  const count = group.acknowledged.length, leading = group.nodes.filter(({ leads }) => leads);
  assert.equal(leading.length, 1, `${leading.length} nodes lead in the end`);
  leading[0]!.change();
  await settle(group);
  assert.equal(group.acknowledged.length, count + 1, "the group takes no changes in the end");
  for (const { changes, node } of group.nodes) {
    assert.deepEqual(changes, leading[0]!.changes, `${node} holds something else`);
  }
  if (directories === 1 && ofNodes === 0) {
    assert.deepEqual(leading[0]!.changes.slice(0, 2), group.directories.get(0));
  }
  return { acknowledged: isOperated ? [] : group.acknowledged, held: new Set(leading[0]!.changes) };
}

function histories(what: string, disturbances: Disturbances, isAllKept: boolean): void {
  Deno.test(what, async () => {
    for (let i = 0; i < HISTORIES; i++) {
      const seed = SEED + i;
      try {
        const { acknowledged, held } = await runHistory(seed, disturbances);
        const lost = isAllKept ? acknowledged.filter((change) => !held.has(change)) : [];
        assert.deepEqual(lost, [], "acknowledged changes are gone");
      } catch (error) {
        (error as Error).message += `\nMAYFLY_SIM_HISTORIES=1 MAYFLY_TEST_SEED=${seed}`;
        throw error;
      }
    }
  });
}

histories(
  "a group loses no acknowledged change, whatever happens to its nodes",
  { faults: FAULTS, ofNodes: 9, lostEnds: 0 },
  true,
);
histories(
  "a switch-over loses no acknowledged change, and allows no stale read",
  { faults: FAULTS, ofNodes: 4, lostEnds: 0, hasOffers: true },
  true,
);
histories(
  "a group restores the lost end of its log from a node that still has it",
  { faults: { ...NO_FAULTS, lost: 0.02 }, ofNodes: 0, lostEnds: 1 },
  true,
);
histories(
  "a group converges after its log is truncated and grows again without some nodes",
  { faults: FAULTS, ofNodes: 8, lostEnds: 2, hasOperator: true },
  false,
);
histories(
  "a new group adopts the data of a standalone server",
  { faults: { ...NO_FAULTS, late: 0.01 }, ofNodes: 0, lostEnds: 0, directories: 1 },
  true,
);
histories(
  "a new group adopts the data of at most one server, whichever nodes start and fail",
  { faults: FAULTS, ofNodes: 9, lostEnds: 0, directories: 2 },
  true,
);
histories(
  "no node serves or leads without a record that the log has lost, unless an operator says so",
  { faults: { ...NO_FAULTS, lost: 0.02 }, ofNodes: 6, lostEnds: 0, gaps: 3, hasOperator: true },
  true,
);
histories(
  "a group rebuilds a lost log, and a node without data never overrides it",
  { faults: { ...NO_FAULTS, lost: 0.02 }, ofNodes: 0, lostEnds: 0, wipes: 2 },
  true,
);
