// suite: long
// Hash and set commands through the engine, the recorder and the WAL writer. Replaying the WAL must
// restore the same state.
import assert from "node:assert/strict";
import { command, ReplayedPath } from "../support/engine/replayed_path.ts";
import { type Random, randomFrom } from "../support/store/store_access.ts";
import { SEED } from "../support/seed.ts";

const COMMANDS = 3000;

function randomCommand(random: Random): string {
  const key = () => `h${random.below(6)}`, name = () => `f${random.below(30)}`;
  const value = () => "v".repeat(random.below(20) === 0 ? random.below(9000) : random.below(30));
  const names = () => Array.from({ length: 1 + random.below(4) }, name);
  const pairs = () => names().flatMap((each) => [each, value()]);
  const momentMs = 2 ** 42 + random.below(10_000);
  // Integers and strings, so that sets take both forms.
  const member = () => random.below(4) > 0 ? random.below(40) : `m${random.below(20)}`;
  const members = () => Array.from({ length: 1 + random.below(6) }, member);
  const choices: (() => string)[] = [
    () => command("HSET", key(), ...pairs()),
    () => command("HSET", key(), ...pairs()),
    () => command("HMSET", key(), ...pairs()),
    () => command("HSETNX", key(), name(), value()),
    () => command("HDEL", key(), ...names()),
    () => command("HDEL", key(), ...Array.from({ length: 30 }, (_, i) => `f${i}`)),
    () => command("HINCRBY", key(), `n${random.below(3)}`, random.below(100)),
    () => command("HINCRBYFLOAT", key(), `n${random.below(3)}`, "0.25"),
    () => {
      const told = names();
      return command("HPEXPIREAT", key(), momentMs, "FIELDS", told.length, ...told);
    },
    () => {
      const told = names();
      return command("HPEXPIREAT", key(), 1, "FIELDS", told.length, ...told);
    },
    () => {
      const told = names();
      return command("HPERSIST", key(), "FIELDS", told.length, ...told);
    },
    () => {
      const told = names();
      return command("HGETDEL", key(), "FIELDS", told.length, ...told);
    },
    () => {
      const told = names();
      return command("HGETEX", key(), "PXAT", momentMs, "FIELDS", told.length, ...told);
    },
    () => {
      const told = pairs();
      const keeps = random.below(2) === 0 ? ["KEEPTTL"] : ["PXAT", momentMs];
      return command("HSETEX", key(), ...keeps, "FIELDS", told.length / 2, ...told);
    },
    () => command("SADD", key(), ...members()),
    () => command("SADD", key(), ...members()),
    () => command("SADD", key(), ...members(), 2 ** 40),
    () => command("SREM", key(), ...members()),
    () => command("SREM", key(), ...Array.from({ length: 40 }, (_, i) => i)),
    () => command("SMOVE", key(), key(), member()),
    () => command("SPOP", key(), random.below(5)),
    () => command("SUNIONSTORE", key(), key(), key()),
    () => command("SDIFFSTORE", key(), key(), key()),
    () => command("SINTERSTORE", key(), key(), key()),
    () => command("PEXPIREAT", key(), momentMs),
    () => command("PERSIST", key()),
    () => command("DEL", key()),
    () => command("SET", key(), value()),
    () => command("RENAME", key(), key()),
    () => command("COPY", key(), key(), "REPLACE"),
    () => command("COPY", key(), key(), "DB", 1, "REPLACE"),
    () => command("MOVE", key(), 2),
  ];
  return choices[random.below(choices.length)]();
}

Deno.test("replaying the WAL once or twice restores the state of random hash and set commands", () => {
  const random = randomFrom(SEED), label = `MAYFLY_TEST_SEED=${SEED}`, logged = new ReplayedPath();
  for (let i = 0; i < COMMANDS; i++) {
    const isGroup = random.below(10) === 0, count = isGroup ? 1 + random.below(5) : 1;
    const commands = Array.from({ length: count }, () => randomCommand(random)).join("");
    // Add some large values, which shrink again as their fields are deleted.
    const many = random.below(60) === 0
      ? command("HSET", `h${random.below(6)}`, ...manyFields(400)) +
        command("SADD", `h${random.below(6)}`, ...manyFields(400))
      : "";
    logged.run(isGroup ? command("MULTI") + commands + many + command("EXEC") : commands + many);
    if (i % 500 === 499) assert.equal(logged.replayed(1), logged.state, label);
  }
  assert.equal(logged.replayed(2), logged.state, label);
});

function manyFields(count: number): string[] {
  return Array.from({ length: count }, (_, i) => [`m${i}`, `value ${i}`]).flat();
}

/** Enough fields for a WAL record that exceeds the ring's limit and spills into a block. */
const LARGE_FIELDS = 12_000;

function putLarge(logged: ReplayedPath, key: string): void {
  for (let from = 0; from < LARGE_FIELDS; from += 1000) {
    const pairs = Array.from(
      { length: 1000 },
      (_, i) => [`field:${from + i}`, `value:${from + i}`],
    );
    assert.equal(logged.run(command("HSET", key, ...pairs.flat())), ":1000\r\n");
  }
}

Deno.test("RENAME, COPY and MOVE log a whole hash that is too large for the WAL ring", () => {
  const logged = new ReplayedPath();
  putLarge(logged, "large");
  const cases = [
    [command("RENAME", "large", "renamed"), "+OK\r\n"],
    [command("COPY", "renamed", "copied"), ":1\r\n"],
    [command("COPY", "renamed", "copied", "DB", 3), ":1\r\n"],
    [command("MOVE", "copied", 5), ":1\r\n"],
    // Two commands in one batch, with the smaller record first.
    [command("COPY", "renamed", "again") + command("HDEL", "again", "field:1"), ":1\r\n:1\r\n"],
    [
      command("COPY", "again", "less") + command("COPY", "renamed", "more"),
      ":1\r\n:1\r\n",
    ],
  ];
  for (const [request, replies] of cases) {
    assert.equal(logged.run(request), replies, request);
  }
  assert.equal(logged.replayed(1), logged.state);
});

Deno.test("EXEC logs copies of large hashes, including ones that the transaction has grown", () => {
  const logged = new ReplayedPath();
  putLarge(logged, "large");
  const commands = [
    command("MULTI"),
    command("HSET", "large", ...manyFields(2000)),
    command("COPY", "large", "copied"),
    command("RENAME", "large", "renamed"),
    command("SELECT", 1),
    command("HSET", "other", "f", "v"),
    command("RENAME", "other", "moved"),
    command("EXEC"),
  ];
  const replies = logged.run(commands.join(""));
  assert.ok(replies.endsWith("*6\r\n:2000\r\n:1\r\n+OK\r\n+OK\r\n:1\r\n+OK\r\n"), replies);
  assert.equal(logged.replayed(1), logged.state);
});

Deno.test("a copy of a large hash that runs out of memory is rejected and not logged", () => {
  const logged = new ReplayedPath(["--maxmemory", "16mb", "--maxmemory-policy", "noeviction"]);
  putLarge(logged, "large");
  // Fill memory until another such hash no longer fits.
  const filler = "x".repeat(8000);
  for (let i = 0, reply = "+OK\r\n"; reply === "+OK\r\n"; i++) {
    reply = logged.path.replies(command("SET", `filler:${i}`, filler));
    if (i % 50 === 0) logged.write();
  }
  const before = logged.state;
  assert.match(logged.run(command("COPY", "large", "copied")), /^-OOM /);
  assert.equal(logged.state, before);
  assert.equal(logged.replayed(1), before);
  // These may overdraw the memory. A transaction that adds data must start within it.
  const copy = command("MULTI") + command("COPY", "large", "copied") + command("EXEC");
  assert.match(logged.run(copy), /:1\r\n$/);
  assert.equal(logged.run(command("DEL", "large")), ":1\r\n");
  assert.equal(logged.run(command("RENAME", "copied", "other")), "+OK\r\n");
  assert.equal(logged.replayed(1), logged.state);
});
