// Commands that write tables of features, for the tests of shared field names.
import { ErrorReply, type Reply } from "../clients/reply_parser.ts";

export const FEATURE_COUNT = 30;

export interface Pipeliner {
  pipeline(commands: string[][]): Promise<Reply[]>;
}

/** Returns the commands that write row number `n`. */
export type RowWriter = (n: number) => string[][];

export const rowKey = (n: number): string => `row:${1_000_000 + n}`;
export const featureName = (schema: number, i: number): string => `view_${schema}_feature_${i}`;

export function featureNames(schema = 0): string[] {
  return Array.from({ length: FEATURE_COUNT }, (_, i) => featureName(schema, i));
}

export function expireFields(n: number, names: readonly string[], seconds = 99): string[] {
  return ["HEXPIRE", rowKey(n), `${seconds}`, "FIELDS", `${names.length}`, ...names];
}

export function featurePairs(n: number, schema = 0): string[] {
  const pairs: string[] = [];
  for (let i = 0; i < FEATURE_COUNT; i++) {
    pairs.push(featureName(schema, i), `${10_000 + (n * 31 + i) % 9973}`);
  }
  return pairs;
}

export function wholeRow(n: number, schema = 0): string[][] {
  return [["HSET", rowKey(n), ...featurePairs(n, schema)]];
}

/** Writes a row, and deletes up to six of its fields, which differ from row to row. */
export function thinnedRow(n: number, schema = 0): string[][] {
  const mixed = Math.imul(n + 1, 0x9e3779b1);
  const names = [0, 5, 10, 15, 20, 25].map((shift) => featureName(schema, mixed >>> shift & 31));
  return [...wholeRow(n, schema), ["HDEL", rowKey(n), ...names]];
}

/** Writes the rows `[from, end)`, and returns the number of commands that lacked memory. */
export async function writeRows(
  client: Pipeliner,
  end: number,
  write: RowWriter = wholeRow,
  from = 0,
): Promise<number> {
  let refused = 0;
  for (let first = from; first < end; first += 200) {
    const rows = Array.from({ length: Math.min(200, end - first) }, (_, i) => write(first + i));
    for (const reply of await client.pipeline(rows.flat())) {
      if (!(reply instanceof ErrorReply)) continue;
      if (!reply.text.startsWith("OOM")) throw new Error(reply.text);
      refused++;
    }
  }
  return refused;
}
