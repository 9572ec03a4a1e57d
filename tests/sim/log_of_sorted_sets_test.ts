// suite: long
// Sorted set commands through the engine, the recorder and the WAL writer. Replaying the WAL must
// restore the same state.
import assert from "node:assert/strict";
import { command, ReplayedPath } from "../support/engine/replayed_path.ts";
import { type Random, randomFrom } from "../support/store/store_access.ts";
import { SEED } from "../support/seed.ts";

const COMMANDS = 3000;

function randomCommand(random: Random): string {
  const key = () => `z${random.below(5)}`;
  const member = () => `m${random.below(random.below(4) === 0 ? 600 : 30)}`;
  const score = () =>
    [random.below(50), -random.below(9), random.below(99) / 8, 5e9][random.below(4)];
  const members = () => Array.from({ length: 1 + random.below(5) }, member);
  const pairs = () => members().flatMap((each) => [score(), each]);
  const choices: (() => string)[] = [
    () => command("ZADD", key(), ...pairs()),
    () => command("ZADD", key(), ...pairs()),
    () => command("ZADD", key(), "GT", ...pairs()),
    () => command("ZINCRBY", key(), score(), member()),
    () => command("ZREM", key(), ...members()),
    () => command("ZREMRANGEBYRANK", key(), random.below(20), random.below(40)),
    () => command("ZREMRANGEBYSCORE", key(), random.below(20), random.below(40)),
    () => command("ZPOPMIN", key(), random.below(4)),
    () => command("ZPOPMAX", key()),
    () => command("ZMPOP", 2, key(), key(), "MIN", "COUNT", 3),
    () => command("ZRANGESTORE", key(), key(), random.below(9), random.below(200)),
    () => command("ZUNIONSTORE", key(), 2, key(), key()),
    () => command("ZINTERSTORE", key(), 2, key(), key()),
    () => command("ZDIFFSTORE", key(), 2, key(), key()),
    () => command("PEXPIREAT", key(), 2 ** 42 + random.below(10_000)),
    () => command("PERSIST", key()),
    () => command("DEL", key()),
    () => command("SET", key(), "string"),
    () => command("HSET", key(), "f", "v"),
    () => command("RENAME", key(), key()),
    () => command("COPY", key(), key(), "REPLACE"),
    () => command("MOVE", key(), 2),
  ];
  return choices[random.below(choices.length)]();
}

function many(count: number): (string | number)[] {
  return Array.from({ length: count }, (_, i) => [i % 40, `m${i}`]).flat();
}

Deno.test("replaying the WAL once or twice restores the state of random sorted set commands", () => {
  const random = randomFrom(SEED), label = `MAYFLY_TEST_SEED=${SEED}`, logged = new ReplayedPath();
  for (let i = 0; i < COMMANDS; i++) {
    const isGroup = random.below(10) === 0, count = isGroup ? 1 + random.below(5) : 1;
    const commands = Array.from({ length: count }, () => randomCommand(random)).join("");
    // Add some large sets, which shrink again as members are removed.
    const large = random.below(60) === 0
      ? command("ZADD", `z${random.below(5)}`, ...many(500))
      : "";
    logged.run(isGroup ? command("MULTI") + commands + large + command("EXEC") : commands + large);
    if (i % 500 === 499) assert.equal(logged.replayed(1), logged.state, label);
  }
  assert.equal(logged.replayed(2), logged.state, label);
});

Deno.test("copies of a sorted set that is too large for the WAL ring are logged whole", () => {
  const logged = new ReplayedPath(), count = 12_000;
  for (let from = 0; from < count; from += 1000) {
    const pairs = Array.from({ length: 1000 }, (_, i) => [from + i, `a longer member ${from + i}`]);
    assert.equal(logged.run(command("ZADD", "large", ...pairs.flat())), ":1000\r\n");
  }
  assert.equal(logged.run(command("COPY", "large", "copied")), ":1\r\n");
  assert.equal(logged.run(command("ZUNIONSTORE", "union", 2, "large", "copied")), ":12000\r\n");
  assert.equal(logged.run(command("ZRANGESTORE", "part", "large", 1, -1)), ":11999\r\n");
  assert.equal(logged.run(command("ZREMRANGEBYRANK", "copied", 0, -2)), ":11999\r\n");
  assert.equal(logged.run(command("RENAME", "large", "renamed")), "+OK\r\n");
  assert.equal(logged.replayed(1), logged.state);
});

Deno.test("a snapshot of changing sets and sorted sets and the WAL restore their state", () => {
  const random = randomFrom(SEED + 1), logged = new ReplayedPath(), count = 4_000;
  const names = Array.from({ length: count }, (_, i) => `member ${i}`);
  const one = () => names[random.below(count)];
  for (let round = 0; round < 2; round++) {
    logged.run(command("ZADD", "board", ...names.flatMap((name, i) => [i, name])));
    logged.run(command("SADD", "tags", ...names));
    let pauses = 0;
    logged.snapshot(() => {
      const ranks = [random.below(count), random.below(count)].sort((a, b) => a - b);
      const changes = [
        command("ZADD", "board", random.below(count), one(), -random.below(9), one()),
        command("ZREM", "board", one(), one()),
        command("ZPOPMIN", "board", 3),
        command("SREM", "tags", one(), one()),
        command("SADD", "tags", one(), `new ${random.below(count)}`),
        command("ZREMRANGEBYRANK", "board", ranks[0], ranks[0] + 20),
      ];
      logged.run(changes[random.below(changes.length)]);
      // Remove nearly all members at once, both those that the snapshot has seen and the rest.
      if (++pauses === 40) logged.run(command("ZREMRANGEBYRANK", "board", 5, -6));
      if (random.below(3) === 0) logged.run(randomCommand(random));
    });
    assert.ok(pauses > 40, "the snapshot was made at once");
    assert.equal(logged.replayed(1), logged.state, `MAYFLY_TEST_SEED=${SEED}`);
  }
});
