// suite: long
// Sorted sets that are filled or cut in bulk equal those that are changed member by member.
import assert from "node:assert/strict";
import { RDB_VERSION, withFooter } from "../../../../src/rdb/payload.ts";
import { beginSortedSet, writeScored } from "../../../../src/rdb/sorted_set.ts";
import { RdbWriter } from "../../../../src/rdb/writer.ts";
import { Store } from "../../../../src/store/store.ts";
import { EngineClient, errorOf } from "../../../support/engine/engine_client.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { checkInvariants } from "../../../support/store/store_invariants.ts";

const path = new EnginePath(), client = new EngineClient(path.engine);

/** Returns scores and members in order, with ties, fractions and two very long members. */
function ascendingPairs(length: number): string[][] {
  return Array.from({ length }, (_, i) => [
    `${i < 1_000 ? i >> 2 : i + 0.5}`,
    `${10_000 + i}`.padEnd(i === 100 ? 20_000 : i === 110 ? 5_000 : i % 40, "."),
  ]);
}

/** Checks that `z` has the result of adding the pairs one by one, and deletes it. */
async function expectPairs(pairs: string[][]): Promise<void> {
  await client.pipeline(pairs.map((pair) => ["ZADD", "model", ...pair]));
  const read = (key: string) =>
    client.pipeline([
      ["ZRANGE", key, "0", "-1", "WITHSCORES"],
      ["ZMSCORE", key, "absent", ...pairs.map((pair) => pair[1])],
    ]);
  assert.deepEqual(await read("z"), await read("model"));
  checkInvariants(new Store(path.memory));
  await client.command("DEL", "z", "model");
}

Deno.test("ZADD creates a sorted set from many members, in order or not, or repeated", async () => {
  const pairs = ascendingPairs(1_200);
  for (const each of [pairs, pairs.toReversed(), [...pairs, ["inf", pairs[5][1]]]]) {
    assert.equal(await client.command("ZADD", "z", ...each.flat()), 1_200);
    await expectPairs(each);
  }
});

Deno.test("removing a large range keeps the members that share its first or last score", async () => {
  const pairs = ascendingPairs(1_200);
  for (const [from, end] of [[2, 602], [0, 1_200], [501, 1_200], [50, 1_000]]) {
    await client.command("ZADD", "z", ...pairs.flat());
    if (from === 0) await client.command("ZPOPMIN", "z", `${end - 3}`);
    await client.command("ZREMRANGEBYRANK", "z", `${from}`, `${end - 1}`);
    await expectPairs(pairs.toSpliced(from, end - from));
  }
});

Deno.test("ZRANGESTORE stores short ranges of any members", async () => {
  const pairs = ascendingPairs(1_200);
  await client.command("ZADD", "all", ...pairs.flat());
  for (const [from, count] of [[0, 1], [99, 3], [109, 3], [200, 128], [200, 129], [990, 20]]) {
    await client.command("ZRANGESTORE", "z", "all", `${from}`, `${from + count - 1}`);
    await expectPairs(pairs.slice(from, from + count));
  }
});

Deno.test("RESTORE keeps the first score of a repeated member", async () => {
  const writer = new RdbWriter(), names = new TextEncoder().encode("abac");
  beginSortedSet(writer, names.length);
  for (let i = 0; i < names.length; i++) writeScored(writer, names, i, i + 1, i);
  await client.command(
    "RESTORE",
    "z",
    "0",
    String.fromCharCode(...withFooter(writer, RDB_VERSION)),
  );
  await expectPairs([["0", "a"], ["1", "b"], ["3", "c"]]);
});

Deno.test("a bulk insertion that runs out of memory leaves no key", async () => {
  const pairs = ascendingPairs(3_000).flat();
  for (
    const [add, count, size] of [
      ["ZADD", "ZCARD", 3_000],
      ["HSET", "HLEN", 2_250],
      ["SADD", "SCARD", 5_250],
    ] as const
  ) {
    const full = new EnginePath(null, ["--maxmemory", "8mb", "--maxmemory-policy", "noeviction"]);
    const writer = new EngineClient(full.engine);
    for (let i = 0, failures = 0; failures < 10; i++) {
      assert.ok(i < 500, "memory never ran out");
      const error = errorOf(await writer.command(add, `k${i}`, ...pairs));
      if (error !== null) {
        assert.match(error, /^OOM/);
        failures++;
      }
      assert.equal(await writer.command(count, `k${i}`), error === null ? size : 0, add);
    }
    checkInvariants(new Store(full.memory));
  }
});
