// Adds and removes shard groups. The primaries migrate the slots; the tool only starts and watches
// the migrations.
import {
  parseRanges,
  rangesText,
  slotCount,
  slotMask,
  slotOf,
  slotsOf,
} from "../../bytes/slots.ts";
import { planMoves, type PlannedMove } from "../../cluster/migration/rebalance_plan.ts";
import { counted } from "../../config/counted.ts";
import { sleep } from "../../runtime/sleep.ts";
import type { Endpoint } from "../client/connection.ts";
import type { ToolOutput } from "../tool_failure.ts";
import { clusterStatus } from "./status.ts";
import { countStrayKeys } from "./stray_keys.ts";
import { despiteFailover, POLL_MS, Topology } from "./topology.ts";

/**
 * A migration counts as stalled after this long without progress. A step takes less time, unless it
 * moves gigabytes.
 */
const STALLED_MS = 20_000;
const BAR_WIDTH = 24;

export interface GroupChange {
  readonly added: readonly number[];
  readonly removed: number | null;
}

/** Gives each group its share of the hash ring. Repeating an interrupted call finishes it. */
export async function reshard(
  seed: Endpoint,
  output: ToolOutput,
  change: GroupChange,
): Promise<void> {
  // A wrong address fails here, without retries.
  await Topology.read(seed);
  const { moves, retiring } = await despiteFailover(() => startMigrations(seed, change));
  await watch(seed, moves, output);
  for (const group of retiring) {
    const states = await despiteFailover(async () =>
      (await Topology.read(seed)).slotStatesOf(group)
    );
    if (states.some(({ state }) => state !== "importing")) {
      throw new Error(`group ${group} still has slots: run the command again`);
    }
  }
  const status = await despiteFailover(() => clusterStatus(seed));
  output.print(`${totalSlotsOf(moves)} slots have moved\n${status}`);
}

/** Replaces all running migrations by those that the change needs. It can be repeated. */
async function startMigrations(
  seed: Endpoint,
  { added, removed }: GroupChange,
): Promise<{ moves: readonly PlannedMove[]; retiring: readonly number[] }> {
  const topology = await Topology.settled(seed, added);
  const wanted = [...new Set([...topology.owners, ...added])].filter((group) => group !== removed);
  if (wanted.length === 0) throw new Error("the last group has to keep its slots");
  // Stray keys would block an import, and would be abandoned with a group that is removed.
  const receivers = planMoves(topology.ownerOfSlots, wanted).map(({ to }) => to);
  const retiring = removed !== null && topology.hasPrimary(removed) ? [removed] : [];
  for (const group of new Set([...receivers, ...retiring])) await refuseStrayKeys(topology, group);
  // From here on the group rejects any slots offered to it.
  for (const group of retiring) await topology.askPrimary(group, ["CLUSTER", "RETIRE", "YES"]);
  for (const group of wanted) await topology.askPrimary(group, ["CLUSTER", "RETIRE", "NO"]);
  const owners = await stopMigrations(topology, [...wanted, ...retiring]);
  const moves = planMoves(owners, wanted);
  for (const { from, to, slots } of moves) {
    await topology.askPrimary(from, ["CLUSTER", "GIVE", `${to}`, ...rangesText(slots).split(" ")]);
  }
  return { moves, retiring };
}

export async function cancelMigrations(seed: Endpoint, output: ToolOutput): Promise<void> {
  await Topology.read(seed);
  await despiteFailover(async () => stopMigrations(await Topology.settled(seed), []));
  output.print(`no slots are migrating\n${await clusterStatus(seed)}`);
}

/** Cancels all migrations, and returns each slot's owner according to the primaries themselves. */
async function stopMigrations(topology: Topology, more: readonly number[]): Promise<Uint16Array> {
  const running = topology.groups.map(({ group }) => group).filter((n) => topology.hasPrimary(n));
  const groups = new Set([...topology.owners, ...more, ...running]), owners = topology.ownerOfSlots;
  await Promise.all(
    groups.values().map((group) => topology.askPrimary(group, ["CLUSTER", "CANCELGIVE"])),
  );
  for (const group of groups) {
    for (const { state, slots } of await topology.slotStatesOf(group)) {
      if (state === "owned") {
        for (const slot of slotsOf(parseRanges(slots))) owners[slot] = group;
      }
    }
  }
  return owners;
}

/** Waits until the slots have moved, and their sources have deleted the keys. */
async function watch(
  seed: Endpoint,
  moves: readonly PlannedMove[],
  output: ToolOutput,
): Promise<void> {
  const total = totalSlotsOf(moves), sources = [...new Set(moves.map(({ from }) => from))];
  let before = 0, movedAtMs = performance.now(), idleSinceMs = Infinity;
  try {
    for (;; await sleep(POLL_MS)) {
      const topology = await despiteFailover(() => Topology.read(seed));
      const owners = topology.ownerOfSlots;
      const moved = moves.reduce(
        (sum, { to, slots }) => sum + [...slotsOf(slots)].filter((i) => owners[i] === to).length,
        0,
      );
      // A primary that does not answer is being replaced, and its successor continues.
      const states = await Promise.all(sources.map((group) => topology.slotStatesOf(group)))
        .catch(() => null);
      const isIdle = states !== null && states.flat().every(({ group }) => group === 0);
      if (isIdle && moved === total) return;
      idleSinceMs = isIdle ? Math.min(idleSinceMs, performance.now()) : Infinity;
      if (performance.now() - idleSinceMs > STALLED_MS / 4) {
        throw new Error(`the migration was cancelled after ${moved} of ${total} slots`);
      }
      if (moved !== before) movedAtMs = performance.now();
      else if (performance.now() - movedAtMs > STALLED_MS / 4) {
        await refuseLostTables(topology, moves);
      }
      before = moved;
      output.progress?.(progressText(moved, total, performance.now() - movedAtMs));
    }
  } finally {
    output.progress?.("");
  }
}

/** A table moves only with its files, so one that is lost would block its slots for good. */
async function refuseLostTables(topology: Topology, moves: readonly PlannedMove[]): Promise<void> {
  for (const { from, slots } of moves) {
    const mask = slotMask(slots);
    const lost = (await topology.tablesOf(from)).find(({ name, lostNumber }) =>
      lostNumber > 0 && mask[slotOf(new TextEncoder().encode(name))] !== 0
    );
    if (lost === undefined) continue;
    await despiteFailover(() => stopMigrations(topology, []));
    throw new Error(
      `the migration was cancelled, because no node of group ${from} has the file of version ` +
        `${lost.lostNumber} of the table ${lost.label}: load the table again if that version is ` +
        "served, drop the version, and run the command again",
    );
  }
}

function totalSlotsOf(moves: readonly PlannedMove[]): number {
  return moves.reduce((count, { slots }) => count + slotCount(slots), 0);
}

async function refuseStrayKeys(topology: Topology, group: number): Promise<void> {
  await topology.slotStatesOf(group);
  const primary = topology.primaryOf(group), count = await countStrayKeys(primary);
  if (count === 0) return;
  throw new Error(
    `group ${group} holds ${counted(count, "stray key")} in slots that it does not own: on its ` +
      `primary ${primary.name}, save them with mayfly export --stray-keys, then run mayfly cluster ` +
      "drop-stray-keys",
  );
}

export function progressText(moved: number, total: number, silentMs: number): string {
  const filled = Math.floor(BAR_WIDTH * moved / Math.max(1, total));
  const text = `[${"#".repeat(filled).padEnd(BAR_WIDTH, "-")}] ${moved} of ${total} slots`;
  if (silentMs < STALLED_MS) return text;
  return `${text}, none for ${Math.floor(silentMs / 1000)} s: see the primaries' logs`;
}
