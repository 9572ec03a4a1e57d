// Formats the outcomes of conditions as a table, and as an lcov trace file.
import { outcomeOf } from "./condition_probe.ts";
import type { Condition } from "./conditions.ts";
import { CRITICAL_AREAS, isInScope } from "./critical_areas.ts";

/** The table has rows down to folders like `src/wal/recovery`. */
const FOLDER_DEPTH_MAX = 3;

/** Returns the share of conditions that were true, by folder, by critical area and in total. */
export function coverageTable(
  conditions: readonly Condition[],
  outcomes: ReadonlySet<number>,
): string[] {
  const folders = [...new Set(conditions.flatMap(({ path }) => foldersOf(path)))].sort();
  const width = Math.max("critical area".length, ...folders.map(({ length }) => length));
  const format = (name: string, ...cells: (string | number)[]): string =>
    name.padEnd(width) + cells.map((cell) => String(cell).padStart(9)).join("");
  const rowsOf = (scope: string): string[] => {
    const all = conditions.filter(({ path }) => isInScope(path, scope));
    if (all.length === 0) return [];
    const taken = all.filter(({ id }) => outcomes.has(outcomeOf(id, true))).length;
    return [format(scope, taken, all.length, `${(100 * taken / all.length).toFixed(1)} %`)];
  };
  return [
    format("folder", "taken", "of", "share"),
    ...folders.flatMap(rowsOf),
    "",
    format("critical area", "taken", "of", "share"),
    ...CRITICAL_AREAS.keys().flatMap(rowsOf),
    "",
    ...rowsOf("src"),
  ];
}

/** Returns the folders below `src` that contain the file. */
function foldersOf(path: string): string[] {
  const names = path.split("/").slice(0, -1).slice(0, FOLDER_DEPTH_MAX);
  return names.map((_, index) => names.slice(0, index + 1).join("/")).slice(1);
}

/**
 * Returns an lcov trace file. Each condition has the branches 0 for true and 1 for false. Only lines
 * with a condition are listed, and all counts are 0 or 1.
 */
export function lcovText(conditions: readonly Condition[], outcomes: ReadonlySet<number>): string {
  return [...Map.groupBy(conditions, ({ path }) => path)]
    .flatMap(([path, inFile]) => [`SF:${path}`, ...lcovRecord(inFile, outcomes), "end_of_record"])
    .map((line) => `${line}\n`).join("");
}

function lcovRecord(conditions: readonly Condition[], outcomes: ReadonlySet<number>): string[] {
  const countsOf = ({ id }: Condition): number[] =>
    [true, false].map((value) => Number(outcomes.has(outcomeOf(id, value))));
  const isEvaluated = (condition: Condition): boolean => countsOf(condition).includes(1);
  const lines = [...Map.groupBy(conditions, ({ line }) => line)];
  const branches = lines.flatMap(([line, onLine]) =>
    onLine.flatMap((condition, block) =>
      countsOf(condition).map((count, branch) =>
        `BRDA:${line},${block},${branch},${isEvaluated(condition) ? count : "-"}`
      )
    )
  );
  return [
    ...branches,
    `BRF:${branches.length}`,
    `BRH:${conditions.flatMap(countsOf).filter((count) => count > 0).length}`,
    ...lines.map(([line, onLine]) => `DA:${line},${Number(onLine.some(isEvaluated))}`),
    `LF:${lines.length}`,
    `LH:${lines.filter(([, onLine]) => onLine.some(isEvaluated)).length}`,
  ];
}
