// suite: long
// A large result that is stored in bulk must behave like a sorted set that was built incrementally.
import assert from "node:assert/strict";
import { Store } from "../../../../src/store/store.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { type Random, randomFrom } from "../../../support/store/store_access.ts";
import { checkInvariants } from "../../../support/store/store_invariants.ts";
import { SEED } from "../../../support/seed.ts";

const MEMBERS = 3_000;
const PER_COMMAND = 50;

type Scores = Map<string, number>;

/**
 * Members of all lengths, some with their own leaf, and with repeated, distinct and fractional
 * scores.
 */
function makeScores(random: Random): Scores {
  const scores: Scores = new Map();
  for (let i = 0; i < MEMBERS; i++) {
    const bytes = i % 500 === 0 ? 5_000 + random.below(9_000) : random.below(60);
    const score = [random.below(5), random.below(2 ** 31), random.below(1000) / 8][i % 3];
    scores.set(`${random.below(MEMBERS * 2)}`.padEnd(bytes, "."), score);
  }
  return scores;
}

function command(path: EnginePath, ...words: (string | number)[]): Promise<string> {
  const text = words.map((word) => `$${`${word}`.length}\r\n${word}\r\n`).join("");
  return path.allReplies(new TextEncoder().encode(`*${words.length}\r\n${text}`));
}

async function add(path: EnginePath, key: string, scores: Scores): Promise<void> {
  const pairs = [...scores].map(([member, score]) => [score, member]);
  for (let i = 0; i < pairs.length; i += PER_COMMAND) {
    await command(path, "ZADD", key, ...pairs.slice(i, i + PER_COMMAND).flat());
  }
}

async function check(path: EnginePath, key: string, expected: Scores): Promise<void> {
  const sorted = [...expected].sort(([a, x], [b, y]) => x - y || (a < b ? -1 : 1));
  const found = (await command(path, "ZRANGE", key, 0, -1)).split("\r\n").slice(1, -1);
  assert.deepEqual(found.filter((_, i) => i % 2 === 1), sorted.map(([member]) => member));
  for (let rank = 0; rank < sorted.length; rank += 7) {
    const [member, score] = sorted[rank], text = `${score}`;
    assert.equal(await command(path, "ZSCORE", key, member), `$${text.length}\r\n${text}\r\n`);
    assert.equal(await command(path, "ZRANK", key, member), `:${rank}\r\n`);
  }
}

Deno.test("a large ZUNIONSTORE result supports lookups, ranks and changes like any sorted set", async () => {
  console.log(`MAYFLY_TEST_SEED=${SEED}`);
  const random = randomFrom(SEED), path = new EnginePath(), store = new Store(path.memory);
  const a = makeScores(random), b = makeScores(random);
  await add(path, "a", a);
  await add(path, "b", b);
  const sums: Scores = new Map(a);
  for (const [member, score] of b) sums.set(member, (sums.get(member) ?? 0) + score * 2);
  const reply = await command(path, "ZUNIONSTORE", "sum", 2, "a", "b", "WEIGHTS", 1, 2);
  assert.equal(reply, `:${sums.size}\r\n`);
  await check(path, "sum", sums);
  checkInvariants(store);

  const changed = makeScores(random), members = [...sums.keys()];
  await add(path, "sum", changed);
  for (const [member, score] of changed) sums.set(member, score);
  for (const member of members.filter((_, i) => i % 3 === 0)) {
    await command(path, "ZREM", "sum", member);
    sums.delete(member);
  }
  await check(path, "sum", sums);
  checkInvariants(store);
});

Deno.test("a large result stores −0 as 0, as its replicas and its WAL replay do", async () => {
  const path = new EnginePath();
  await add(path, "a", new Map(Array.from({ length: MEMBERS }, (_, i) => [`m${i}`, i % 2])));
  await command(path, "ZUNIONSTORE", "negated", 1, "a", "WEIGHTS", -1);
  assert.equal(await command(path, "ZSCORE", "negated", "m0"), "$1\r\n0\r\n");
  assert.doesNotMatch(await command(path, "ZRANGE", "negated", 0, -1, "WITHSCORES"), /-0/);
  checkInvariants(new Store(path.memory));
});
