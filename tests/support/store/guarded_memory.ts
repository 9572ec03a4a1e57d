// Wraps a shard's memory to detect out-of-bounds reads and any writes by readers.
import type { Shard } from "../../../src/store/store.ts";

type Words = Int32Array | Float64Array | Uint8Array | Uint16Array;

/** Returns a proxy that throws on an out-of-bounds index, which would otherwise only deoptimize. */
function guarded<T extends Words>(array: T, what: string, isWritable: boolean): T {
  const check = (property: string | symbol) => {
    if (typeof property === "symbol" || !/^[-\d.eE+]+$|^NaN$/.test(property)) return;
    const index = Number(property);
    if (!Number.isInteger(index) || index < 0 || index >= array.length) {
      throw new Error(`${what}[${property}] of ${array.length}`);
    }
  };
  return new Proxy(array, {
    get(target, property) {
      check(property);
      const value = Reflect.get(target, property, target);
      return typeof value === "function" ? value.bind(target) : value;
    },
    set(target, property, value) {
      check(property);
      if (!isWritable) throw new Error(`a reader stored into ${what}[${String(property)}]`);
      return Reflect.set(target, property, value, target);
    },
  });
}

/**
 * Replaces the shard's views with proxies that throw on out-of-bounds reads, and on writes other
 * than to access clocks.
 */
export function guard(shard: Shard): void {
  Object.assign(shard, {
    buckets: guarded(shard.buckets, "buckets", false),
    clocks: guarded(shard.clocks, "clocks", true),
    pages: guarded(shard.pages, "pages", false),
    i32: guarded(shard.i32, "i32", false),
    f64: guarded(shard.f64, "f64", false),
    u8: guarded(shard.u8, "u8", false),
  });
  for (let number = 0; number < shard.banks.i32.length; number++) {
    const bank = shard.bankAt(number);
    Object.assign(bank, {
      i32: guarded(bank.i32, "i32", false),
      u8: guarded(bank.u8, "u8", false),
    });
  }
}

/**
 * Zeroes about half of the 4 KiB pages among the first `count` words, as releasing them to the
 * system does.
 */
export function zeroPages(words: Int32Array, count: number, below: (n: number) => number): void {
  for (let at = 0; at < count; at += 1024) if (below(2) === 0) words.fill(0, at, at + 1024);
}
