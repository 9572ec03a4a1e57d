// suite: long
// A write into a full cache evicts about as many bytes as it stores, whatever the cache holds.
import assert from "node:assert/strict";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { command } from "../../../support/engine/replayed_path.ts";
import { latin1Bytes } from "../../../support/data/latin1_bytes.ts";

const VECTOR = "v".repeat(1536), COUNT = 1000, WRITTEN_BYTES = COUNT * VECTOR.length;
const keysOf = (key: string) => Array.from({ length: COUNT }, (_, i) => `${key}:${i}`);
const pairsOf = (key: string) => keysOf(key).flatMap((each) => [each, VECTOR]);
const setsOf = (key: string) => keysOf(key).map((each) => command("SET", each, VECTOR)).join("");
const SCRIPT = "for _, key in ipairs(KEYS) do redis.call('SET', key, ARGV[1]) end";

const WRITES: Record<string, (key: string, dump: string) => string> = {
  pipeline: setsOf,
  MSET: (key) => command("MSET", ...pairsOf(key)),
  MSETEX: (key) => command("MSETEX", `${COUNT}`, ...pairsOf(key), "EX", "7200"),
  MULTI: (key) => command("MULTI") + setsOf(key) + command("EXEC"),
  EVAL: (key) => command("EVAL", SCRIPT, `${COUNT}`, ...keysOf(key), VECTOR),
  HSET: (key) => command("HSET", key, ...pairsOf("field")),
  RPUSH: (key) => command("RPUSH", key, ...Array(COUNT).fill(VECTOR)),
  SET: (key) => command("SET", key, VECTOR.repeat(COUNT)),
  RESTORE: (key, dump) => `*4\r\n${command("RESTORE", key, "0").slice(4)}${dump}`,
};
const CONTENTS: [name: string, sizes: number[], policy: string][] = [
  ["small values", [500], "allkeys-lru"],
  ["equal values", [VECTOR.length], "allkeys-sieve"],
  ["long values", [20_000], "volatile-lfu"],
  ["mixed values", [60, 300, 700, 1536, 3072, 6144], "allkeys-lru"],
];

for (const [contents, sizes, policy] of CONTENTS) {
  Deno.test(`writes evict about their own size from ${contents} under ${policy}`, async () => {
    const path = new EnginePath(null, ["--maxmemory", "64mb", "--maxmemory-policy", policy]);
    const { engine } = path, { store } = engine, values = sizes.map((size) => "o".repeat(size));
    const send = (request: string) => path.allReplies(latin1Bytes(request));
    await send(WRITES.HSET("source", ""));
    const dump = await send(command("DUMP", "source"));
    await send(command("DEL", "source"));
    const settle = () => {
      while (store.shards.filter((shard) => engine.makeRoomAhead(shard)).length > 0);
      return store.uncompressedBytes();
    };
    let next = 0;
    for (const [name, write] of Object.entries(WRITES)) {
      for (const before = store.totals().evicted; store.totals().evicted === before;) {
        const batch = Array.from(
          { length: 60 },
          () => command("SET", `old:${next++}`, values[next % values.length], "EX", "3600"),
        );
        await send(batch.join(""));
      }
      const before = settle();
      assert.doesNotMatch(await send(write(name, dump)), /^-/m, name);
      // The first evictions also leave each size class of each shard with a partly used page.
      const ratio = 1 + (before - settle()) / WRITTEN_BYTES, ratioMax = name === "pipeline" ? 3 : 2;
      assert.ok(ratio < ratioMax, `${name} evicted ${ratio.toFixed(1)} times its size`);
    }
  });
}
