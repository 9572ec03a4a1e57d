// suite: long
// Writes of many elements in a full cache: how much they evict, and that they are all or nothing.
import assert from "node:assert/strict";
import { PAGE_BYTES } from "../../../src/store/layout.ts";
import { BULK_COMMANDS, elements, MIB, SmallCache } from "../../support/engine/bulk_writes.ts";
import { errorOf } from "../../support/engine/engine_client.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";

type Words = readonly string[];

const COUNT_COMMANDS: Readonly<Record<string, string>> = {
  RPUSH: "LLEN",
  SADD: "SCARD",
  ZADD: "ZCARD",
  HSET: "HLEN",
};

/** Compares what `write` evicts from a full cache with what it takes in an empty one. */
async function assertEvictsItsSize(
  setup: readonly Words[],
  write: readonly Words[],
): Promise<void> {
  const empty = new SmallCache("volatile-lru");
  await empty.run(...setup);
  const bytesBefore = empty.store.account.usedBytes;
  const reply = await empty.run(...write);
  const usedBytes = empty.store.account.usedBytes - bytesBefore;
  const full = new SmallCache("volatile-lru");
  await full.run(...setup);
  await full.fill(0);
  assert.equal(errorOf(reply), null);
  assert.deepEqual(await full.run(...write), reply);
  assert.ok(full.evictedBytes <= 1.5 * usedBytes + MIB, `${full.evictedBytes} for ${usedBytes}`);
  checkInvariants(full.store);
}

for (const name of BULK_COMMANDS) {
  Deno.test(`${name} evicts about as much as it stores`, async () => {
    for (const bytes of [30, 1000, 6000, 20_000, MIB]) {
      const args = elements(name, 1, Math.round(3 * MIB / (bytes + 30)), bytes);
      for (const key of ["key", "other"]) {
        const setup = [[name, key, ...elements(name, 0, 1, 1)]];
        await assertEvictsItsSize(setup, [[name, "key", ...args]]);
        if (bytes < 6000) continue;
        await assertEvictsItsSize(setup, [["MULTI"], [name, "key", ...args], ["EXEC"]]);
        const script = `return redis.call('${name}', KEYS[1], unpack(ARGV))`;
        await assertEvictsItsSize(setup, [["EVAL", script, "1", "key", ...args]]);
      }
    }
  });

  Deno.test(`${name} stores all of its elements or none`, async () => {
    const cache = new SmallCache("noeviction");
    const { account } = cache.store;
    for (const bytes of [10, 100, 900, 6000]) {
      for (let pages = 0; pages < 8; pages++) {
        const count = Math.ceil(20_000 / (bytes + 20));
        account.limitBytes = 16 * MIB;
        await cache.run(["FLUSHALL", "SYNC"], [name, "key", ...elements(name, 0, 1, 1)]);
        account.limitBytes = account.usedBytes + pages * PAGE_BYTES;
        const reply = await cache.run([name, "key", ...elements(name, 1, count, bytes)]);
        const isStored = errorOf(reply) === null;
        if (isStored) assert.equal(reply, name === "RPUSH" ? count + 1 : count);
        assert.equal(await cache.run([COUNT_COMMANDS[name], "key"]), isStored ? count + 1 : 1);
        checkInvariants(cache.store);
      }
    }
  });

  Deno.test(`${name} evicts nothing for elements that can never fit`, async () => {
    const mixed = [...elements(name, 1, 9, MIB), ...elements(name, 10, 9000, 1000)];
    const short = elements(name, 1, name === "RPUSH" ? 17_000 : 14_500, 1000);
    for (const key of ["key", "other"]) {
      for (const args of [mixed, short]) {
        const cache = new SmallCache("allkeys-lru");
        await cache.run([name, key, ...elements(name, 0, 1, 1)]);
        await cache.fill(4 * MIB);
        assert.match(errorOf(await cache.run([name, "key", ...args])) ?? "", /^OOM/);
        assert.equal(cache.evictedBytes, 0);
      }
    }
  });

  if (name === "RPUSH") continue;
  Deno.test(`${name} evicts nothing for the elements that the key already has`, async () => {
    const setup = [[name, "key", ...elements(name, 0, 5000, 900)]];
    await assertEvictsItsSize(setup, [[name, "key", ...elements(name, 0, 6000, 900)]]);
  });
}

Deno.test("SORT with STORE evicts about as much as it stores", async () => {
  const setup = [["RPUSH", "source", ...elements("RPUSH", 0, 200_000, 6)]];
  await assertEvictsItsSize(setup, [["SORT", "source", "BY", "nosort", "STORE", "key"]]);
});

Deno.test("SUNIONSTORE evicts nothing for the members that its sources share", async () => {
  const setup = [0, 1, 2, 3].map((
    i,
  ) => ["SADD", `s${i}`, ...elements("SADD", i === 3 ? 2000 : 0, 2000, 800)]);
  await assertEvictsItsSize(setup, [["SUNIONSTORE", "key", "s0", "s1", "s2", "s3"]]);
});
