// Chooses the cached entries that the model has to compute again.
import { covers, SHORT_SIZE_MAX, type StoredEntry, withMatch } from "./check_coverage.ts";
import type { Plan } from "./warranty_rule.ts";
import type { Knowledge, SampleRole } from "./sample.ts";
import { MATCHES_TO_CLEAR } from "./vector_rule.ts";

/** The entries that are computed again. Those that are `replaced` are not compared. */
export type Roles<Entry> = Map<Entry, SampleRole | "replaced">;
/** Which of the due entries are checked. With `none` they are replaced, like those in doubt. */
export type Sampling = "fewest" | "all" | "none";

interface ChoiceOptions {
  readonly checks: Sampling;
  readonly nowMs: number;
  readonly random: () => number;
}

/** The entries that are examined between two yields. */
const ENTRIES_PER_STEP = 128;
/** After more mismatches, a doubt is unlikely to end soon. */
const OUTLIERS_MAX = 9;

export function* chooseSamples<Entry extends StoredEntry>(
  known: Knowledge,
  { retired, doubted, due }: Pick<Plan<Entry>, "retired" | "doubted" | "due">,
  { checks, nowMs, random }: ChoiceOptions,
): Generator<void, Roles<Entry>> {
  const roles: Roles<Entry> = new Map();
  const assign = (chosen: readonly Entry[], role: SampleRole | "replaced"): void => {
    for (const entry of chosen) roles.getOrInsert(entry, role);
  };
  assign(retired, "replaced");
  if (checks === "none") assign([...doubted, ...due], "replaced");
  else if (checks === "all") assign(due, "check");
  else if (due.length > 0) assign(yield* chooseChecks(known, [...due], nowMs), "check");
  assign(spreadOver(doubted, MATCHES_TO_CLEAR, random), "doubted");
  // While these samples may end the doubt, the rest awaits the next choice.
  if (known.streak.mismatchCount > OUTLIERS_MAX) assign(doubted, "replaced");
  return roles;
}

/** Returns the fewest entries that cover the others if they match. */
function* chooseChecks<Entry extends StoredEntry>(
  { coverage, markedAtMs }: Knowledge,
  due: Entry[],
  nowMs: number,
): Generator<void, Entry[]> {
  const samples: Entry[] = [];
  let planned = coverage;
  due.sort((a, b) => a.storedAtMs - b.storedAtMs || b.size - a.size);
  for (const [i, entry] of due.entries()) {
    if ((i + 1) % ENTRIES_PER_STEP === 0) yield;
    if (covers(planned, entry)) continue;
    planned = withMatch(planned, entry, nowMs, markedAtMs);
    samples.push(entry);
  }
  // A fine-tune or a prefix moves short inputs most.
  const shortest = due.reduce((a, b) => b.size < a.size ? b : a);
  const areLong = samples.every(({ size }) => size > Math.max(SHORT_SIZE_MAX, 2 * shortest.size));
  const isFirst = coverage.roundAtMs === 0;
  return areLong && (isFirst || due[0].storedAtMs <= markedAtMs) ? [...samples, shortest] : samples;
}

/** Returns a random item from each of `count` equal parts of the list, or all of a shorter one. */
export function spreadOver<Item>(
  items: readonly Item[],
  count: number,
  random: () => number,
): readonly Item[] {
  if (items.length <= count) return items;
  const startOf = (part: number): number => Math.floor(part * items.length / count);
  return Array.from(
    { length: count },
    (_, i) => items[startOf(i) + Math.floor(random() * (startOf(i + 1) - startOf(i)))],
  );
}
