// The rows of the write sweep that break the law, each with its reason. The test fails if a listed
// row keeps the law in an exact measure, so a fix must shorten this list.
import type { Measure } from "./law.ts";
import type { Dataset, Row } from "./rows.ts";

export interface KnownBreach {
  /** Matches the `titleOf()` each row. */
  readonly rows: RegExp;
  readonly measures: readonly Measure[];
  readonly reason: string;
}

export const KNOWN_BREACHES: readonly KnownBreach[] = [{
  rows: /^(?!huge).*: (RENAME|RENAMENX|MOVE) .* during a snapshot$/,
  measures: ["logged", "time"],
  reason: "a value below 4 MiB is logged whole, which costs less than starting the snapshot again",
}, {
  rows: /^(?!huge|string|JSON).*: (RENAME|RENAMENX|MOVE) .* during a snapshot$/,
  measures: ["memory"],
  reason: "the WAL record of such a collection is a copy, whereas that of a string refers to it",
}, {
  rows: /: JSON\./,
  measures: ["memory", "time"],
  reason: "a document is one text, which an edit scans and copies",
}];

export function titleOf(dataset: Dataset, row: Row, hasSnapshot: boolean): string {
  return `${dataset.name}: ${row.command}${hasSnapshot ? " during a snapshot" : ""}`;
}

/** Returns the measures in which a row is known to break the law. */
export function knownBreaches(dataset: Dataset, row: Row, hasSnapshot: boolean): Measure[] {
  const title: string = titleOf(dataset, row, hasSnapshot);
  return KNOWN_BREACHES.filter(({ rows }) => rows.test(title)).flatMap(({ measures }) => measures);
}
