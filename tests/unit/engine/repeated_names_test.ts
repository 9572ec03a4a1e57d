// suite: long
// A long write that repeats its fields or members evicts only for the distinct ones.
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { PAGE_BYTES } from "../../../src/store/layout.ts";
import { elements, MIB, SmallCache } from "../../support/engine/bulk_writes.ts";
import { errorOf } from "../../support/engine/engine_client.ts";
import { LoggedPath } from "../../support/engine/logged_path.ts";
import { command } from "../../support/engine/replayed_path.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";
import { FLAGS, restart } from "../persistence/restarts.ts";

const NAMES: string[] = Array.from({ length: 23 }, (_, i) => `${i}`);
const READS: Readonly<Record<string, string[]>> = {
  HSET: ["HMGET", "key", ...NAMES],
  SADD: ["SORT", "key", "ALPHA"],
};

/** Returns a command with 2 MiB of elements. Each repetition of a field has another value. */
function repeating(name: string, bytes: number): string[] {
  const all = Array.from({ length: 2 * MIB / bytes }, (_, i) => {
    const field = NAMES[i % NAMES.length];
    if (name === "HSET") return [field, `${i}`.padEnd(bytes - i % 100, "_")];
    return [field.padEnd(bytes, "_")];
  });
  return [name, "key", ...all.flat()];
}

const CASES: [name: string, bytes: number, existingKey: string][] = [
  ["HSET", 4000, "key"],
  ["HSET", 4000, "other"],
  ["HSET", 900, "key"],
  ["SADD", 4000, "key"],
  ["SADD", 900, "other"],
];

for (const [name, bytes, key] of CASES) {
  const target = key === "key" ? "an existing key" : "a new key";
  Deno.test(`${name} on ${target} evicts nothing for repeats of ${bytes} bytes`, async () => {
    const cache = new SmallCache("volatile-lru");
    const setup = [["FLUSHALL", "SYNC"], [name, key, ...elements(name, 0, 1, 1)]];
    const commands = [repeating(name, bytes), READS[name]];
    await cache.run(...setup);
    const expected = await cache.client.pipeline(commands);
    await cache.run(...setup);
    cache.store.account.limitBytes = 4 * MIB;
    await cache.fill(0);
    assert.ok(isDeepStrictEqual(await cache.client.pipeline(commands), expected));
    assert.ok(cache.evictedBytes < MIB, `${cache.evictedBytes} bytes were evicted`);
    checkInvariants(cache.store);
  });
}

Deno.test("HSET with repeated fields changes nothing if the distinct ones do not fit", async () => {
  const cache = new SmallCache("noeviction");
  const before = await cache.run(["HSET", "key", "0", "old"], READS.HSET);
  cache.store.account.limitBytes = cache.store.account.usedBytes + PAGE_BYTES;
  assert.match(errorOf(await cache.run(repeating("HSET", 20_000))) ?? "", /^OOM/);
  assert.deepEqual(await cache.run(READS.HSET), before);
  checkInvariants(cache.store);
});

Deno.test("a restart keeps the last value of each repeated field", () => {
  const before = new LoggedPath(FLAGS, 16 * MIB);
  const { account } = before.path.engine.store;
  const pairs = repeating("HSET", 4000).slice(2);
  before.path.replies(command("HSET", "key", "0", "old"));
  account.limitBytes = account.usedBytes + MIB;
  const write = command("HSETEX", "key", "EX", 99, "FIELDS", pairs.length / 2, ...pairs);
  assert.equal(before.path.replies(write), ":1\r\n");
  const lastValues = NAMES.map((name) => pairs[pairs.lastIndexOf(name) + 1]);
  assert.ok(restart(before).replies(command(...READS.HSET)) === command(...lastValues));
});
