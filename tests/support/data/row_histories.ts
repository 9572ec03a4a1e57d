// Tables of features whose rows differ in their order, their fields or their TTLs. Each row's history
// depends only on its number and the seed.
import { SEED } from "../seed.ts";
import { randomFrom } from "../store/store_access.ts";
import { expireFields, featureNames, rowKey, type RowWriter } from "./feature_rows.ts";

const NAMES = featureNames();

type Below = (end: number) => number;

export function setFields(n: number, names: readonly string[]): string[] {
  return ["HSET", rowKey(n), ...names.flatMap((name) => [name, `${10_000 + n % 9973}`])];
}

export function shuffled<Item>(items: readonly Item[], below: Below): Item[] {
  const left = [...items];
  return items.map(() => left.splice(below(left.length), 1)[0]);
}

/** Returns a writer that draws its numbers from the row's own generator. */
export function randomRows(write: (n: number, below: Below) => string[][]): RowWriter {
  return (n) => write(n, randomFrom(SEED + Math.imul(n, 0x9e3779b1) >>> 0).below);
}

/** Several jobs each write their share of `names`, in any order. */
function jobs(n: number, jobCount: number, names: readonly string[], below: Below): string[][] {
  const size = Math.ceil(names.length / jobCount);
  const shares = Array.from({ length: jobCount }, (_, i) => names.slice(i * size, (i + 1) * size));
  return shuffled(shares, below).map((share) => setFields(n, share));
}

function deleteSome(n: number, below: Below): string[] {
  return ["HDEL", rowKey(n), ...shuffled(NAMES, below).slice(0, 1 + below(3))];
}

export const HISTORIES = {
  "random order": randomRows((n, below) => [setFields(n, shuffled(NAMES, below))]),
  "optional fields": randomRows((n, below) => [setFields(n, NAMES.filter(() => below(5) > 0))]),
  "optional fields in random order": randomRows((n, below) => [
    setFields(n, shuffled(NAMES, below).slice(below(8))),
  ]),
  "nulls that are set again": randomRows((n, below) => {
    const deletion = deleteSome(n, below);
    return [setFields(n, NAMES), deletion, setFields(n, deletion.slice(2)), deleteSome(n, below)];
  }),
  "four jobs": randomRows((n, below) => jobs(n, 4, NAMES, below)),
  "four jobs and deletions": randomRows((
    n,
    below,
  ) => [...jobs(n, 4, NAMES, below), deleteSome(n, below)]),
  "three jobs with their own TTLs": randomRows((n, below) =>
    jobs(n, 3, NAMES, below).flatMap((write, job) => {
      const names = write.filter((_, i) => i > 0 && i % 2 === 0);
      return [write, expireFields(n, names, 3600 * (job + 1))];
    })
  ),
} as const satisfies Record<string, RowWriter>;
