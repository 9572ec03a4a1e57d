// Large keys of every type, and banks so small that a few megabytes outgrow them.
import { BANK_BYTES_VARIABLE } from "../../../src/store/store_plan.ts";

export const SMALL_BANK_BYTES = 2 ** 22;
const BATCH_BYTES = 40_000;

/** Gives small banks to the stores and servers that are created until it is disposed of. */
export function useSmallBanks(): Disposable {
  Deno.env.set(BANK_BYTES_VARIABLE, String(SMALL_BANK_BYTES));
  return { [Symbol.dispose]: () => Deno.env.delete(BANK_BYTES_VARIABLE) };
}

/** For each type, the commands that add elements. Each element starts with its number. */
export const WRITES: Readonly<Record<string, (key: string, elements: string[]) => string[][]>> = {
  hash: (key, all) => [["HSET", key, ...all.flatMap((each) => [`${parseInt(each)}`, each])]],
  list: (key, all) => [["RPUSH", key, ...all]],
  set: (key, all) => [["SADD", key, ...all]],
  zset: (key, all) => [["ZADD", key, ...all.flatMap((each) => [`${parseInt(each) % 97}`, each])]],
  stream: (key, all) => all.map((each) => ["XADD", key, `${parseInt(each)}-1`, "field", each]),
};

/** Yields pipelines that store `totalBytes` in one key. */
export function* largeKey(
  type: string,
  key: string,
  totalBytes: number,
  elementBytes: number,
): Generator<string[][]> {
  const length = Math.ceil(BATCH_BYTES / elementBytes);
  for (let first = 0; first * elementBytes < totalBytes; first += length) {
    const elements = Array.from({ length }, (_, i) => `${first + i}`.padEnd(elementBytes, `.${i}`));
    yield WRITES[type](key, elements);
  }
}
