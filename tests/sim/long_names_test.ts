// suite: long
// Field names and members of any length: replies, memory, and what the WAL and snapshots restore.
//
// The reference is a second engine that runs the same commands with short aliases, which sort like
// the names.
import assert from "node:assert/strict";
import { RECORDS_MOVED } from "../../src/store/layout.ts";
import { EnginePath } from "../support/engine/engine_path.ts";
import { command, ReplayedPath } from "../support/engine/replayed_path.ts";
import { SEED } from "../support/seed.ts";
import { type Random, randomFrom } from "../support/store/store_access.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";
import { latin1Bytes } from "../support/data/latin1_bytes.ts";

type Words = readonly (string | number)[];

const LABEL = `MAYFLY_TEST_SEED=${SEED}`;
const LATE_MS = 2 ** 42;
/** Around each change of representation: inline, a chain with a full last part, a block. */
const LENGTHS = [3, 40, 5_000, 15_360, 15_361, 15_362, 16_336, 16_337, 40_000, 458_752, 458_753];

/** Texts with the same number are prefixes of each other. */
function textOf(length: number, number = 0): string {
  return `<${number}>`.padEnd(length, "0123456789abcdefghijklmnopq").slice(0, length);
}

/** Most of them differ only in length, in the last byte or in one in the middle. */
const NAMES = LENGTHS.flatMap((length) => {
  const text = textOf(length), half = length >>> 1;
  return [text, `${text.slice(0, -1)}~`, `${text.slice(0, half)}!${text.slice(half + 1)}`];
}).sort();
const ALIASES = NAMES.map((_, i) => `@${String(i).padStart(2, "0")}`);

function send(path: EnginePath, ...commands: readonly Words[]): Promise<string> {
  return path.allReplies(
    latin1Bytes(commands.map((words) => command(...words)).join("")),
  );
}

class Logged extends ReplayedPath {
  constructor(...flags: string[]) {
    super(["--max-value-bytes", "1mb", ...flags], 2 ** 24);
  }

  async send(...commands: readonly Words[]): Promise<string> {
    const replies = await send(this.path, ...commands);
    this.write();
    return replies;
  }

  check(): void {
    checkInvariants(this.path.engine.store);
    assert.ok(this.replayed(1) === this.state, `the replayed state differs, ${LABEL}`);
  }
}

/**
 * Returns a reply's lines without the length prefixes, and with names replaced by their aliases.
 */
function linesOf(reply: string): string[] {
  return reply.split("\r\n").filter((line) => !/^\$\d/.test(line))
    .map((line) => ALIASES[NAMES.indexOf(line)] ?? line);
}

function commandsOf(random: Random): Record<"set" | "hash" | "zset", (() => Words)[]> {
  const m = () => ALIASES[random.below(ALIASES.length)], score = () => random.below(3);
  const s = () => `s${random.below(3)}`, h = () => `h${random.below(3)}`;
  const z = () => `z${random.below(3)}`, anyScore = () => [0, 1, 2, 70_000, 0.5][random.below(5)];
  const value = () => textOf([4, 200, 2_000, 20_000][random.below(4)], 1);
  const filler = (each: (i: number) => Words) =>
    Array.from({ length: 150 }, (_, i) => each(i)).flat();
  const onKeys = (key: () => string): (() => Words)[] => [
    () => ["COPY", key(), key(), "REPLACE"],
    () => ["RENAME", key(), key()],
    () => ["PEXPIREAT", key(), LATE_MS],
    () => ["EVAL", RELOAD, 2, key(), key()],
  ];
  return {
    set: [
      ...onKeys(s),
      () => ["SADD", s(), m()],
      () => ["SADD", s(), m(), m(), 7, m(), m(), m()],
      () => ["SADD", s(), ...filler((i) => [`f${i}`])],
      () => ["SREM", s(), ...filler((i) => [`f${i}`])],
      () => ["SREM", s(), m(), m()],
      () => ["SMOVE", s(), s(), m()],
      () => ["SMISMEMBER", s(), m(), m()],
      () => ["SMEMBERS", s()],
      () => ["SRANDMEMBER", s(), 1000],
      () => ["SSCAN", s(), 0, "COUNT", 1000],
      () => ["SORT", s(), "ALPHA", "BY", "none:*"],
      () => [["SUNION", "SINTER", "SDIFF"][random.below(3)], s(), s()],
      () => [["SUNIONSTORE", "SINTERSTORE", "SDIFFSTORE"][random.below(3)], s(), s(), s()],
      () => ["SINTERCARD", 2, s(), s()],
      () => ["ZUNION", 2, s(), s()],
      () => ["EVAL", "return redis.call('SADD', KEYS[1], ARGV[1])", 1, s(), m()],
    ],
    hash: [
      ...onKeys(h),
      () => ["HSET", h(), m(), value()],
      () => ["HSET", h(), m(), value(), m(), textOf(458_753, 2), m(), value()],
      () => ["HSET", h(), ...filler((i) => [`f${i}`, i])],
      () => ["HDEL", h(), ...filler((i) => [`f${i}`])],
      () => ["HSETNX", h(), m(), 5],
      () => ["HINCRBY", h(), m(), 1],
      () => ["HSETEX", h(), "PXAT", LATE_MS, "FIELDS", 2, m(), value(), m(), value()],
      () => ["HPEXPIREAT", h(), LATE_MS, "FIELDS", 3, m(), m(), m()],
      () => ["HPEXPIREAT", h(), 1, "FIELDS", 1, m()],
      () => ["HPEXPIRETIME", h(), "FIELDS", 2, m(), m()],
      () => ["HPERSIST", h(), "FIELDS", 2, m(), m()],
      () => ["HGETDEL", h(), "FIELDS", 1, m()],
      () => ["HDEL", h(), m(), m()],
      () => ["HMGET", h(), m(), m()],
      () => ["HGETALL", h()],
      () => ["HRANDFIELD", h(), 1000],
      () => ["HSCAN", h(), 0, "COUNT", 1000, "NOVALUES"],
    ],
    zset: [
      ...onKeys(z),
      () => ["ZADD", z(), anyScore(), m()],
      () => ["ZADD", z(), score(), m(), score(), m(), score(), m(), anyScore(), m()],
      () => ["ZADD", z(), ...filler((i) => [i % 3, `f${i}`])],
      () => ["ZREM", z(), ...filler((i) => [`f${i}`])],
      () => ["ZINCRBY", z(), anyScore(), m()],
      () => ["ZREM", z(), m(), m()],
      () => ["ZRANK", z(), m(), "WITHSCORE"],
      () => ["ZRANGE", z(), 0, -1, "WITHSCORES"],
      () => ["ZPOPMIN", z(), 2],
      () => ["ZREMRANGEBYRANK", z(), 1, 3],
      () => ["ZRANGESTORE", z(), z(), 1, -1],
      () => ["ZRANDMEMBER", z(), 1000],
      () => ["ZSCAN", z(), 0, "COUNT", 1000],
      () => ["SORT", z(), "ALPHA"],
      () => [["ZUNION", "ZINTER", "ZDIFF"][random.below(3)], 2, z(), z(), "WITHSCORES"],
      () => [["ZUNIONSTORE", "ZINTERSTORE", "ZDIFFSTORE"][random.below(3)], z(), 2, z(), z()],
      () => ["GEOADD", "geo", 13, 52, m()],
      () => ["GEOSEARCH", "geo", "FROMLONLAT", 13, 52, "BYRADIUS", 1, "km"],
    ],
  };
}

const RELOAD = "local dump = redis.call('DUMP', KEYS[1]) " +
  "return dump and redis.call('RESTORE', KEYS[2], 0, dump, 'REPLACE')";
const UNORDERED = /^(S(MEMBERS|UNION|INTER|DIFF|ORT)|HGETALL|.SCAN|.RAND.*)$/;

for (const type of ["set", "hash", "zset"] as const) {
  Deno.test(`${type} commands treat long names like short ones, and their data is restored`, async () => {
    const random = randomFrom(SEED), choices = commandsOf(random)[type];
    const long = new Logged(), short = new EnginePath();
    for (let i = 0; i < 400; i++) {
      const words = choices[random.below(choices.length)]();
      const inFull = words.map((word) => NAMES[ALIASES.indexOf(word as string)] ?? word);
      const isQueued = random.below(5) === 0;
      const wrap = (each: Words) => isQueued ? [["MULTI"], each, ["EXEC"]] : [each];
      const found = linesOf(await long.send(...wrap(inFull)));
      const expected = linesOf(await send(short, ...wrap(words)));
      if (UNORDERED.test(String(words[0]))) found.sort(), expected.sort();
      const shorten = (lines: Words) => lines.map((line) => String(line).slice(0, 60));
      const label = `${shorten(words.slice(0, 9))}, ${LABEL}`;
      assert.deepEqual(shorten(found), shorten(expected), label);
      assert.ok(found.join() === expected.join(), label);
      if (i === 250) long.snapshot(() => {});
      if (i % 200 === 199) long.check();
    }
  });
}

Deno.test("lexicographic ranges compare all bytes of long members and bounds", async () => {
  const logged = new Logged();
  await logged.send(...NAMES.toReversed().map((name) => ["ZADD", "z", 0, name]));
  for (const [rank, name] of NAMES.entries()) {
    const counts = await logged.send(
      ["ZLEXCOUNT", "z", "-", `(${name}`],
      ["ZLEXCOUNT", "z", "-", `[${name}`],
      ["ZLEXCOUNT", "z", "-", `(${name}\0`],
    );
    assert.equal(counts, `:${rank}\r\n:${rank + 1}\r\n:${rank + 1}\r\n`);
  }
});

Deno.test("SPOP, HRANDFIELD and MATCH see whole long names", async () => {
  const logged = new Logged(), names = NAMES.filter((name) => name.length > 15_360);
  const aliases = names.map((name) => ALIASES[NAMES.indexOf(name)]);
  const namesIn = (reply: string) => linesOf(reply).filter((line) => line.startsWith("@")).sort();
  for (const name of names) {
    await logged.send(["SADD", "s", name], ["HSET", "h", name, 1], ["ZADD", "z", 1, name]);
  }
  const ending = aliases.filter((_, i) => names[i].endsWith("~"));
  for (const [scan, key] of [["SSCAN", "s"], ["HSCAN", "h"], ["ZSCAN", "z"]]) {
    const reply = await logged.send([scan, key, 0, "MATCH", "*~", "COUNT", 100]);
    assert.deepEqual(namesIn(reply), ending);
  }
  assert.equal(new Set(namesIn(await logged.send(["HRANDFIELD", "h", 3]))).size, 3);
  const first = await logged.send(["SPOP", "s"], ["SPOP", "s", 4]);
  logged.check();
  assert.deepEqual(namesIn(first + await logged.send(["SPOP", "s", 100])), aliases);
});

Deno.test("a large union stores long members among many short ones", async () => {
  const logged = new Logged(), many = Array.from({ length: 1200 }, (_, i) => [i % 5, i]).flat();
  await logged.send(["ZADD", "a", ...many], ...NAMES.map((name, i) => ["ZADD", "b", i % 6, name]));
  assert.equal(await logged.send(["ZUNIONSTORE", "b", 2, "a", "b"]), `:${1200 + NAMES.length}\r\n`);
  logged.check();
});

Deno.test("names that exceed the WAL ring are logged when added, moved and removed", async () => {
  const logged = new ReplayedPath(), [a, b] = [textOf(900_000, 1), textOf(400_000, 2)];
  await send(
    logged.path,
    ["SADD", "s", 1],
    ["SADD", "t", 1],
    ["HSET", "h", 1, 1],
    ["ZADD", "z", 1, 1],
  );
  for (const isQueued of [false, true]) {
    for (
      const words of [a, b].flatMap((name) => [
        ["SADD", "s", name],
        ["SMOVE", "s", "t", name],
        ["SREM", "t", name],
        ["HSET", "h", name, 1],
        ["HINCRBY", "h", name, 0],
        ["HDEL", "h", name],
        ["ZADD", "z", 1, name],
        ["ZREM", "z", name],
      ])
    ) {
      const commands = isQueued ? [["MULTI"], words, ["EXEC"]] : [words];
      assert.match(await send(logged.path, ...commands), /:1\r\n$/, String(words[0]));
      logged.write();
    }
  }
  await send(logged.path, ["ZADD", "z", 1, a]);
  assert.ok(logged.replayed(1) === logged.state);
});

const ADD: Readonly<Record<string, (names: readonly string[]) => Words>> = {
  SADD: (names) => names,
  HSET: (names) => names.flatMap((name) => [name, 1]),
  ZADD: (names) => names.flatMap((name) => [1, name]),
};
const COUNT = { SADD: "SCARD", HSET: "HLEN", ZADD: "ZCARD" };
const REMOVE = { SADD: "SREM", HSET: "HDEL", ZADD: "ZREM" };

for (const add of ["SADD", "HSET", "ZADD"] as const) {
  Deno.test(`${add} of long names stores all or none when memory is full`, async () => {
    const logged = new Logged("--maxmemory", "12mb", "--maxmemory-policy", "noeviction");
    const counts = new Map<string, number>();
    let rejected = 0;
    for (let i = 0; rejected < 8; i++) {
      const names = [500_000, 20_000, 300_000].map((length) => textOf(length, i));
      const key = i % 2 === 0 ? "old" : `new ${i}`;
      const reply = await logged.send([add, key, ...ADD[add](names)]);
      if (reply.startsWith("-OOM")) rejected++;
      else {
        assert.equal(reply, ":3\r\n");
        counts.set(key, (counts.get(key) ?? 0) + 3);
      }
      assert.equal(await logged.send([COUNT[add], key]), `:${counts.get(key) ?? 0}\r\n`);
    }
    assert.match(await logged.send(["COPY", "old", "copy"]), /^-OOM/);
    assert.equal(await logged.send([REMOVE[add], "old", textOf(500_000)]), ":1\r\n");
    logged.check();
  });

  Deno.test(`${add} of long names evicts other keys and their names`, async () => {
    const logged = new Logged("--maxmemory", "12mb", "--maxmemory-policy", "allkeys-lru");
    for (let i = 0; i < 40; i++) {
      const names = [500_000, 20_000, 100_000].map((length) => textOf(length, i));
      assert.equal(await logged.send([add, `key ${i}`, ...ADD[add](names)]), ":3\r\n");
    }
    logged.check();
  });

  Deno.test(`long names of ${add} survive compaction, and are freed with their key`, async () => {
    const path = new EnginePath(), { store } = path.engine;
    const names = Array.from({ length: 450 }, (_, i) => textOf(16_400, i));
    for (const name of names) await send(path, [add, "key", ...ADD[add]([name])]);
    for (const [i, name] of names.entries()) {
      if (i % 9 !== 0) await send(path, [REMOVE[add], "key", name]);
    }
    for (let i = 0; i < 100; i++) await send(path, [add, "key", ...ADD[add]([textOf(9_000, i)])]);
    assert.ok(store.shards.some(({ words }) => words[RECORDS_MOVED] > 0), "nothing was moved");
    checkInvariants(store);
    for (let i = 0; i < names.length; i += 9) {
      assert.equal(await send(path, [add, "key", ...ADD[add]([names[i]])]), ":0\r\n");
    }
    assert.match(await send(path, ["MEMORY", "USAGE", "key"]), /^:[12]\d{6}\r\n$/);
    await send(path, ["DEL", "key"]);
    assert.equal(checkInvariants(store).liveSlotBytes, 0);
  });
}

Deno.test("expired fields free their long names", async () => {
  const logged = new Logged(), { store } = logged.path.engine;
  await logged.send(["HSET", "h", "stays", 1]);
  for (const name of NAMES) {
    await logged.send(["HSETEX", "h", "PXAT", LATE_MS, "FIELDS", 1, name, 1]);
  }
  for (const shard of store.shards) store.sweepAll(shard, LATE_MS + 1);
  assert.equal(await logged.send(["HKEYS", "h"]), "*1\r\n$5\r\nstays\r\n");
  assert.equal(checkInvariants(store).blockBytes, 0);
});
