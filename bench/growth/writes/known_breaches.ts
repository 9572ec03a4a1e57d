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
  rows: /: (RENAME|RENAMENX|MOVE) /,
  measures: ["logged", "memory", "time"],
  reason: "the value is copied to its new name, and logged whole",
}, {
  rows: /^string: (SETRANGE|SETBIT|BITFIELD) .* during a snapshot$/,
  measures: ["memory", "evictions", "time"],
  reason: "a pinned string is copied whole before an edit",
}, {
  rows: /: LINSERT /,
  measures: ["logged", "memory"],
  reason: "the list is renumbered and logged whole when two neighbours have no number between them",
}, {
  rows: /: JSON\./,
  measures: ["logged"],
  reason: "an edit that changes the length of a document logs all of it",
}, {
  rows: /: JSON\./,
  measures: ["memory", "time"],
  reason: "a document is one text, which an edit scans, and copies if its length changes",
}, {
  rows: /: JSON\.(?!DEL|FORGET|CLEAR|ARRPOP|ARRTRIM)/,
  measures: ["evictions"],
  reason: "only an edit that removes values may exceed maxmemory for its copy of the document",
}];

export function titleOf(dataset: Dataset, row: Row, hasSnapshot: boolean): string {
  return `${dataset.name}: ${row.command}${hasSnapshot ? " during a snapshot" : ""}`;
}

/** Returns the measures in which a row is known to break the law. */
export function knownBreaches(dataset: Dataset, row: Row, hasSnapshot: boolean): Measure[] {
  const title: string = titleOf(dataset, row, hasSnapshot);
  return KNOWN_BREACHES.filter(({ rows }) => rows.test(title)).flatMap(({ measures }) => measures);
}
