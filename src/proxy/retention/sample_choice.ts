// Chooses the cached vectors that the model has to compute again before a request is answered.
import { covers, SHORT_SIZE_MAX, type StoredVector, withMatch } from "./check_coverage.ts";
import { MATCHES_TO_CLEAR, mayEndSoon } from "./doubt_streak.ts";
import type { SampleRole } from "./sample.ts";
import type { VectorChecks } from "./vector_checks.ts";

/** The vectors that cannot simply hit. Those that are `replaced` are not compared. */
export type Choice<Vector> = Map<Vector, SampleRole | "replaced">;

/** The vectors that are examined in one step. */
const VECTORS_PER_STEP = 128;

/**
 * Takes the vectors from before `freshSinceMs()`. Repeat it after each call, until it chooses none.
 * Unless it `maySample`, it replaces all that would depend on a sample.
 */
export async function chooseSamples<Vector extends StoredVector>(
  checks: VectorChecks,
  vectors: readonly Vector[],
  maySample: boolean = true,
): Promise<Choice<Vector>> {
  const { audits, retention, pacer } = checks.parts;
  const { retiredUntilMs, distrustedUntilMs } = checks.standing;
  const { coverage, streak } = checks.record;
  const choice: Choice<Vector> = new Map();
  const doubted: Vector[] = [];
  const due: Vector[] = [];
  await pacer.forEach(vectors, VECTORS_PER_STEP, (vector) => {
    if (vector.storedAtMs <= retiredUntilMs) choice.set(vector, "replaced");
    else if (retention.revalidateMs === 0) return;
    else if (vector.storedAtMs <= distrustedUntilMs) doubted.push(vector);
    else if (!covers(coverage, vector)) due.push(vector);
  });
  const assign = (chosen: readonly Vector[], role: SampleRole | "replaced"): void => {
    for (const vector of chosen) choice.getOrInsert(vector, role);
  };
  if (!maySample) assign([...doubted, ...due], "replaced");
  else if (due.length > 0) assign(await chooseChecks(checks, due), "check");
  assign(spreadOver(doubted, MATCHES_TO_CLEAR, audits.random), "doubted");
  // Otherwise the rest awaits the next choice, since these samples may end the doubt.
  if (!mayEndSoon(streak)) assign(doubted, "replaced");
  return choice;
}

/** Returns the fewest vectors that cover the others if they match. */
async function chooseChecks<Vector extends StoredVector>(
  checks: VectorChecks,
  due: Vector[],
): Promise<Vector[]> {
  const { coverage, markedAtMs } = checks.record;
  const nowMs = checks.parts.unixMs();
  const samples: Vector[] = [];
  let planned = coverage;
  due.sort((a, b) => a.storedAtMs - b.storedAtMs || b.size - a.size);
  await checks.parts.pacer.forEach(due, VECTORS_PER_STEP, (vector) => {
    if (covers(planned, vector)) return;
    planned = withMatch(planned, vector, nowMs, markedAtMs);
    samples.push(vector);
  });
  // A fine-tune or a prefix moves short inputs most.
  const shortest = due.reduce((a, b) => b.size < a.size ? b : a);
  const areLong = samples.every(({ size }) => size > Math.max(SHORT_SIZE_MAX, 2 * shortest.size));
  const isFirst = coverage.roundAtMs === 0;
  return areLong && (isFirst || due[0].storedAtMs <= markedAtMs) ? [...samples, shortest] : samples;
}

/** Returns a random item from each of `count` equal parts of the list, or all of a shorter one. */
function spreadOver<Item>(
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
