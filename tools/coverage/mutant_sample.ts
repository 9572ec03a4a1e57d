// The seeded sample of conditions that `deno task mutants` switches off.
import { createHash } from "node:crypto";
import type { Condition } from "./conditions.ts";

/**
 * Returns up to `count` conditions, in source order. They are ranked by a hash of their file and
 * text, so a seed draws mostly the same sample after unrelated edits.
 */
export function mutantSample(
  conditions: readonly Condition[],
  count: number,
  seed: number,
): Condition[] {
  const byText = Map.groupBy(conditions, ({ path, text }) => `${path} ${text}`);
  const ranked = [...byText].flatMap(([key, equals]) =>
    equals.map((condition, index) => ({
      condition,
      rank: createHash("sha256").update(`${seed} ${index} ${key}`).digest().readUInt32BE(),
    }))
  );
  return ranked.sort((a, b) => a.rank - b.rank).slice(0, count)
    .map(({ condition }) => condition).sort((a, b) => a.id - b.id);
}
