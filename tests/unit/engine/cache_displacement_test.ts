// suite: long
// Other keys get as much memory beside a full declared cache as without one.
import assert from "node:assert/strict";
import { ErrorReply } from "../../support/clients/resp_client.ts";
import { named, SmallCache, TTL } from "../../support/engine/small_cache.ts";
import { SEED } from "../../support/seed.ts";
import { randomFrom } from "../../support/store/store_access.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";

/** Each returns the command that adds `bytes` under a new name. */
const WRITES: Readonly<Record<string, (name: string, value: string) => string[]>> = {
  "strings": (name, value) => ["SET", name, value, ...TTL],
  "one list": (_name, value) => ["RPUSH", "jobs", value],
  "one hash": (name, value) => ["HSET", "table", name, value],
  "one set": (name, value) => ["SADD", "seen", name + value],
  "a stream": (_name, value) => ["XADD", "events", "*", "item", value],
  "pairs": (name, value) => ["MSET", name, value, `${name}:copy`, value],
  "scripts": (
    name,
    value,
  ) => ["EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", "1", name, value],
};

/** Returns the number of writes that succeed before the first one fails. */
async function writesUntilFull(cache: SmallCache, kind: string, bytes: number): Promise<number> {
  const value = "x".repeat(bytes);
  const length = Math.ceil(20_000 / bytes);
  for (let count = 0;; count += length) {
    const calls = Array.from({ length }, (_, i) => WRITES[kind](`own:${count + i}`, value));
    const failed = (await cache.client.pipeline(calls)).findIndex((it) => it instanceof ErrorReply);
    if (failed >= 0) return count + failed;
  }
}

for (const kind of Object.keys(WRITES)) {
  Deno.test(`a full cache takes no memory from other keys: ${kind}`, async () => {
    const random = randomFrom(SEED);
    for (const bytes of [100, 2000, 30_000, 600_000]) {
      const flags = ["--maxmemory", "8mb", "--cache-rule", "kv:* evict=yes"];
      const expected = await writesUntilFull(new SmallCache(...flags), kind, bytes);
      const cache = new SmallCache(...flags);
      for (let round = 0; round < 20; round++) {
        const size = Math.ceil(2 ** (9 + random.below(900) / 100));
        await cache.fill(named(`kv:${round}`), Math.ceil(500_000 / size), size);
      }
      const count = await writesUntilFull(cache, kind, bytes);
      // Size classes and splits round differently when memory is short.
      assert.ok(count >= Math.floor(expected * 0.9), `${count} of ${expected} of ${bytes} bytes`);
      checkInvariants(cache.path.engine.store);
    }
  });
}
