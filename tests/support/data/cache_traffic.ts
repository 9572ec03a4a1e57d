// Seeded cache traffic, and a model of the keys that it leaves.
import { seededRandom } from "./synthetic_vectors.ts";

export const SHORT_TTL_MS = 200;
const LONG_TTL_MS = 86_400_000;
const PADDING = "v".repeat(600_000);
const SCRIPT =
  "for i, key in ipairs(KEYS) do redis.call('SET', key, ARGV[i], 'PX', ARGV[#ARGV]) end";

export interface ModelKey {
  /** The start of the string, or the hash's field `tag`. It is unique to the write. */
  readonly tag: string;
  readonly isHash: boolean;
  readonly bytes: number;
  expiresAtMs: number;
  isDeleted?: boolean;
  /** Set from the server's keyspace events. */
  isEvicted?: boolean;
}

export class CacheTraffic {
  readonly keys = new Map<string, ModelKey>();
  writtenBytes = 0;
  /** The fraction of writes with a short TTL. */
  shortFraction = 0.5;
  readonly #random: () => number;
  #count = 0;

  constructor(seed: number, readonly clock: { readonly nowMs: number }) {
    this.#random = seededRandom(seed);
  }

  /** Returns the commands that write a batch of new keys. */
  additions(): string[][] {
    const ttlMs = this.#random() < this.shortFraction ? SHORT_TTL_MS : LONG_TTL_MS;
    const pairs = (count: number, bytes: number, lifeMs = ttlMs, isHash = false) =>
      Array.from({ length: count }, () => this.#write(`key:${this.#count}`, bytes, lifeMs, isHash));
    const set = (pair: string[]) => ["SET", ...pair, "PX", `${ttlMs}`];
    switch (this.#below(5)) {
      case 0:
        return [
          ttlMs === SHORT_TTL_MS
            ? ["MSETEX", "400", ...pairs(400, 3072).flat(), "PX", `${ttlMs}`]
            : ["MSET", ...pairs(400, 3072, Infinity).flat()],
        ];
      case 1:
        return [["MULTI"], ...pairs(100, 6144).map(set), ["EXEC"]];
      case 2: {
        const batch = pairs(50, 6144);
        return [[
          "EVAL",
          SCRIPT,
          "50",
          ...batch.map(([key]) => key),
          ...batch.map(([, value]) => value),
          `${ttlMs}`,
        ]];
      }
      case 3:
        return pairs(50, 400, ttlMs, true).flatMap(([key, value]) => [
          ["HSET", key, "tag", this.keys.get(key)!.tag, "features", value],
          ["PEXPIRE", key, `${ttlMs}`],
        ]);
      default:
        return [...pairs(20, 10_000 + this.#below(50_000)), ...pairs(1, 600_000)].map(set);
    }
  }

  /** Returns commands that overwrite, extend or delete recent keys. */
  changes(): string[][] {
    return Array.from({ length: 20 }, () => `key:${this.#count - this.#below(2000)}`).flatMap(
      (name) => {
        const key = this.keys.get(name), kind = this.#below(3);
        if (key === undefined || key.expiresAtMs <= this.clock.nowMs) return [];
        if (kind === 0) return [["SET", ...this.#write(name, 3072, Infinity, false)]];
        if (kind === 1) key.isDeleted = true;
        else key.expiresAtMs = this.clock.nowMs + LONG_TTL_MS;
        return [kind === 1 ? ["DEL", name] : ["PEXPIRE", name, `${LONG_TTL_MS}`]];
      },
    );
  }

  /** Returns commands that delete random keys, if the live values exceed `bytesMax`. */
  removals(bytesMax: number): string[][] {
    const { nowMs } = this.clock,
      isLive = (key: ModelKey) => !key.isDeleted && key.expiresAtMs > nowMs;
    if (
      this.keys.values().reduce((sum, key) => sum + (isLive(key) ? key.bytes : 0), 0) <= bytesMax
    ) return [];
    const removed = [...this.keys].filter(([, key]) => isLive(key) && this.#below(10) === 0);
    for (const [, key] of removed) key.isDeleted = true;
    return [["DEL", ...removed.map(([name]) => name)]];
  }

  #write(name: string, bytes: number, ttlMs: number, isHash: boolean): [string, string] {
    const tag = `${this.#count++}.`;
    this.keys.set(name, { tag, isHash, bytes, expiresAtMs: this.clock.nowMs + ttlMs });
    this.writtenBytes += bytes;
    return [name, tag + PADDING.slice(tag.length, bytes)];
  }

  #below(end: number): number {
    return Math.floor(this.#random() * end);
  }
}
