// HyperLogLog calls whose replies and stored bytes must match Redis's.
import type { Call } from "./redis_calls.ts";

const elements = (count: number, first = 0) =>
  Array.from({ length: count }, (_, i) => `element:${i + first}`).join(" ");
const head = (encoding: string) => `HYLL\\x0${encoding}\\x00\\x00\\x00${"\\x00".repeat(8)}`;

/** Each group begins with empty databases on a fresh connection to each server. */
export const HYPERLOGLOG_CALL_GROUPS: Readonly<Record<string, readonly Call[]>> = {
  hyperloglog: [
    ...["PFADD", "PFCOUNT", "PFMERGE", "PFCOUNT none", "PFCOUNT none nobody"],
    "PFADD empty",
    "GET empty",
    "PFADD empty",
    "PFCOUNT empty",
    ...Array.from({ length: 24 }, (_, i) => [
      // Every length of the hash function's final block, and a duplicate element.
      `PFADD grows ${"x".repeat(i)}1 ${"y".repeat(i * 3)}2`,
      "GET grows",
      `PFADD grows ${"x".repeat(i)}1`,
    ]).flat(),
    'PFADD grows ""',
    "PFADD grows \\x00\\xff\\r\\n",
    "GET grows",
    "PFCOUNT grows",
    ...Array.from({ length: 30 }, (_, i) => [
      `PFADD many ${elements(50, i * 50)}`,
      "GET many",
      "STRLEN many",
    ]).flat(),
    `PFADD many ${elements(3000, 1000)}`,
    "GET many",
    "PFADD many element:1",
    "PFADD many one more element",
    "GET many",
    // Redis caches the count in the value, so the bytes differ from here on.
    "PFCOUNT many",
    "PFCOUNT many grows none",
    "PFMERGE merged grows empty",
    "GET merged",
    "PFMERGE merged many none",
    "GETRANGE merged 16 -1",
    "PFMERGE merged",
    "PFCOUNT merged",
    "PFMERGE new",
    "GET new",
    "EXPIRE grows 1000",
    "PFADD grows yet another",
    "TTL grows",
    "TYPE grows",
    "CONFIG SET hll-sparse-max-bytes 40",
    `PFADD short ${elements(5)}`,
    "GET short",
    `PFADD short ${elements(8)}`,
    "STRLEN short",
    "GET short",
    "CONFIG SET hll-sparse-max-bytes 3000",
    "CONFIG GET hll-sparse-max-bytes",
  ],
  "hyperloglog: what is none": [
    "SET string HYLL",
    "SET long HYLLxxxxxxxxxxxxxxxxxx",
    `SET dense ${head("0")}`,
    `SET sparse ${head("1")}`,
    `SET over ${head("1")}\\x7f\\xff\\x7f\\xff`,
    `SET counted ${head("1").replace(/(?:\\x00){8}$/, "\\x05" + "\\x00".repeat(7))}`,
    "SADD set a",
    ...["string", "long", "dense", "sparse", "set"].flatMap((key) => [
      `PFADD ${key}`,
      `PFADD ${key} a`,
      `PFCOUNT ${key}`,
      `PFCOUNT none ${key}`,
      `PFMERGE into none ${key}`,
      `PFMERGE ${key} none`,
    ]),
    "PFCOUNT counted",
    "EXISTS into",
  ],
};
