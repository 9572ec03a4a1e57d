// The data sets whose restart is measured.
import type { Argument } from "../../tests/support/clients/resp_client.ts";
import { bytesOf, syntheticVectors } from "../../tests/support/data/synthetic_vectors.ts";

export interface DataSet {
  readonly name: string;
  /** The number of commands that write it. */
  readonly count: number;
  command(i: number, isMayfly: boolean): Argument[];
}

export const DIMENSIONS = 384;
export const vectorOf = syntheticVectors("diffuse", DIMENSIONS);
const BATCH = 100;

/** Returns a data set whose commands each add a batch of elements. */
function batched(name: string, count: number, start: string, of: (i: number) => string[]): DataSet {
  const command = (batch: number): string[] =>
    start.split(" ").concat(...Array.from({ length: BATCH }, (_, i) => of(batch * BATCH + i)));
  return { name, count: count / BATCH, command };
}

export const EMPTY: DataSet = { name: "empty", count: 0, command: () => [] };

export const VECTORS: DataSet = {
  name: "vectors",
  count: 50_000,
  command: (i, isMayfly) =>
    isMayfly
      ? ["HSET", `k${i}`, "v", bytesOf(vectorOf(i))]
      : ["VADD", "set", "FP32", bytesOf(vectorOf(i)), `k${i}`],
};

export const DATA_SETS: readonly DataSet[] = [
  VECTORS,
  batched("strings", 1e6, "MSET", (i) => [`key:${i}`, `${i}`.padStart(100, "v")]),
  {
    name: "hashes",
    count: 500_000,
    command: (i) => ["HSET", `user:${i}`, ...[..."abcde"].flatMap((f) => [`field-${f}`, f + i])],
  },
  batched("hash", 1e6, "HSET k", (i) => [`field:${i}`, `value:${i}`]),
  batched("set", 2e6, "SADD k", (i) => [`member:${i}`]),
  batched("zset", 1e6, "ZADD k", (i) => [`${i * 7919 % 1_000_003 / 8}`, `member:${i}`]),
  batched("list", 5e6, "RPUSH k", (i) => [`element:${i}`]),
  {
    name: "stream",
    count: 1e6,
    command: (
      i,
    ) => ["XADD", "k", `${1.7e12 + (i >> 2)}-${i & 3}`, "user", `u${i}`, "event", "view"],
  },
];
