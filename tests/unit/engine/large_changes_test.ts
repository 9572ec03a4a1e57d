// suite: long
// Every command that may store a megabyte, in a full cache: alone, within EXEC and by a script, with a log and without.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { ForgetfulDisk } from "../../support/faults/forgetful_disk.ts";
import { LoggedPath } from "../../support/engine/logged_path.ts";
import { ReplayedPath } from "../../support/engine/replayed_path.ts";
import { randomFrom } from "../../support/store/store_access.ts";
import { SEED } from "../../support/seed.ts";
import { EVICT_ANY_KEY } from "../../support/eviction_flags.ts";

const LONG = 1_200_000, RING_BYTES = 2 ** 23;
const long = "v".repeat(LONG),
  part = "p".repeat(400),
  indexes = Array.from({ length: 3000 }, (_, i) => i);
const texts = indexes.map((i) => `${i}:${part}`);
const scored = texts.flatMap((text, i) => [`${i}`, text]);
const places = texts.flatMap((text) => ["10", "10", text]);
const fields = texts.flatMap((_, i) => [`${i}`, part]);

/** What there has to be, a command that stores a megabyte, and its reply; `a` and `b` are new keys each time. */
const CASES: readonly (readonly [before: readonly string[][], command: string[], reply: RegExp])[] =
  [
    [[], ["SET", "b", long], /^\+OK/],
    [[], ["PUT", "b", long], /^\+/],
    [[], ["SETEX", "b", "100", long], /^\+OK/],
    [[], ["SETNX", "b", long], /^:1/],
    [[["SET", "b", "x"]], ["GETSET", "b", long], /^\$1\r\nx/],
    [[], ["MSET", "b", long, "c", long], /^\+OK/],
    [
      [],
      ["MSET", ...texts.slice(0, 40).flatMap((_, i) => [`b${i}`, long.slice(0, 30_000)])],
      /^\+OK/,
    ],
    [[["SET", "b", "x"]], ["APPEND", "b", long], /^:1200001/],
    [[["SET", "b", long]], ["APPEND", "b", long.slice(0, 400_000)], /^:1600000/],
    [[], ["SETRANGE", "b", `${LONG}`, "x"], /^:1200001/],
    [[], ["SETRANGE", "b", "300000", "x"], /^:300001/],
    [[["SET", "b", "x"]], ["SETRANGE", "b", `${LONG}`, "x"], /^:1200001/],
    [[], ["SETBIT", "b", `${LONG * 8}`, "1"], /^:0/],
    [[], ["BITFIELD", "b", "SET", "u8", `${LONG * 8}`, "1"], /^\*1\r\n:0/],
    [[["SET", "a", long]], ["BITOP", "NOT", "b", "a"], /^:1200000/],
    [[["SET", "a", long]], ["COPY", "a", "b"], /^:1/],
    [[["SET", "a", long.slice(0, 400_000)]], ["COPY", "a", "b"], /^:1/],
    [[["SET", "a", long]], ["RENAME", "a", "b"], /^\+OK/],
    [[["SET", "a", long]], ["MOVE", "a", "3"], /^:1/],
    [[["HSET", "a", ...fields]], ["COPY", "a", "b"], /^:1/],
    [[["HSET", "a", "f", long]], ["COPY", "a", "b"], /^:1/],
    [[["HSET", "a", ...fields]], ["RENAMENX", "a", "b"], /^:1/],
    [[], ["HSET", "b", ...fields], /^:3000/],
    [[], ["HSET", "b", "f", long], /^:1/],
    [[["RPUSH", "a", ...texts]], ["COPY", "a", "b"], /^:1/],
    [[["RPUSH", "a", ...texts]], ["SORT", "a", "ALPHA", "STORE", "b"], /^:3000/],
    [[["RPUSH", "a", long]], ["LMOVE", "a", "b", "LEFT", "RIGHT"], /^\$1200000/],
    [[], ["RPUSH", "b", ...texts], /^:3000/],
    [[["RPUSH", "b", "x"]], ["LSET", "b", "0", long], /^\+OK/],
    [[["RPUSH", "b", "x"]], ["LINSERT", "b", "BEFORE", "x", long], /^:2/],
    [[], ["SADD", "b", ...texts], /^:3000/],
    [[["SADD", "a", ...texts]], ["SUNIONSTORE", "b", "a"], /^:3000/],
    [[["SADD", "a", ...texts]], ["COPY", "a", "b"], /^:1/],
    [[], ["ZADD", "b", ...scored], /^:3000/],
    [[["ZADD", "a", ...scored]], ["ZUNIONSTORE", "b", "1", "a"], /^:3000/],
    [[["ZADD", "a", ...scored]], ["ZRANGESTORE", "b", "a", "0", "-1"], /^:3000/],
    [[["ZADD", "a", ...scored]], ["COPY", "a", "b"], /^:1/],
    [
      [["GEOADD", "a", ...places]],
      ["GEOSEARCHSTORE", "b", "a", "FROMLONLAT", "10", "10", "BYRADIUS", "9", "km"],
      /^:3000/,
    ],
    [[], ["XADD", "b", "1-1", "f", long], /^\$3\r\n1-1/],
    [[["XADD", "a", "1-1", "f", long]], ["COPY", "a", "b"], /^:1/],
    [[], ["JSON.SET", "b", "$", JSON.stringify(long)], /^\+OK/],
  ];

function request(words: readonly string[]): Uint8Array {
  const parts = words.map((word) => `$${word.length}\r\n${word}\r\n`);
  return Buffer.from(`*${words.length}\r\n${parts.join("")}`);
}

/** A cache that is full of values of 500 bytes. */
class FullCache {
  readonly #log: LoggedPath | null;
  readonly #path: EnginePath;
  #filled = 0;

  constructor(isLogged: boolean) {
    const flags = [...EVICT_ANY_KEY, "--maxmemory", "8mb"];
    this.#log = isLogged ? new LoggedPath(flags, RING_BYTES, new ForgetfulDisk()) : null;
    this.#path = this.#log?.path ?? new EnginePath(null, flags);
    this.fill(16_000);
  }

  fill(count: number): void {
    for (const end = this.#filled + count; this.#filled < end;) {
      let lines = "";
      for (let i = 0; i < 200; i++) {
        lines += `SET s:${this.#filled++} ${part}${part.slice(0, 100)}\r\n`;
      }
      this.#path.longReplies(Buffer.from(lines));
      this.#log?.write();
    }
  }

  async run(words: readonly string[]): Promise<string> {
    // Some wait until the log has written more.
    const writing = this.#log === null ? 0 : setInterval(() => this.#log!.write(), 1);
    const replies = await this.#path.allReplies(request(words));
    clearInterval(writing);
    this.#log?.write();
    return replies;
  }
}

const WAYS: Readonly<Record<string, (cache: FullCache, words: string[]) => Promise<string>>> = {
  alone: (cache, words) => cache.run(words),
  "within EXEC": async (cache, words) => {
    await cache.run(["MULTI"]);
    assert.equal(await cache.run(words), "+QUEUED\r\n");
    return (await cache.run(["EXEC"])).replace("*1\r\n", "");
  },
  "by a script": (cache, words) => {
    return cache.run(["EVAL", "return redis.call(unpack(ARGV))", "0", ...words]);
  },
};

for (const isLogged of [false, true]) {
  Deno.test(`a full cache evicts for any write of a megabyte, ${isLogged ? "with" : "without"} a WAL`, async () => {
    const cache = new FullCache(isLogged);
    await cache.run(["EVAL", "return 1", "0"]);
    for (const [way, run] of Object.entries(WAYS)) {
      for (const [before, command, expected] of CASES) {
        const title = `${way}: ${before.map(([name]) => name)} ${
          command.slice(0, 3).join(" ").slice(0, 40)
        }`;
        await cache.run(["DEL", "a", "b", "c"]);
        for (const words of before) assert.doesNotMatch(await cache.run(words), /^-/, title);
        cache.fill(400);
        assert.match((await run(cache, command)).slice(0, 80), expected, title);
      }
    }
  });
}

Deno.test("the changes and evictions of transactions in a full cache survive a restart", async () => {
  const seed = SEED;
  const random = randomFrom(seed);
  const flags = ["--maxmemory", "4mb", "--maxmemory-policy", "allkeys-random"];
  const logged = new ReplayedPath(flags), { path } = logged;
  const run = async (text: string) => {
    const replies = await path.allReplies(Buffer.from(text));
    logged.write();
    return replies;
  };
  const key = () => `k${random.below(6000)}`;
  const command = () => {
    const roll = random.below(12);
    if (roll < 6) return `SET ${key()} ${"v".repeat(random.below(1500))}`;
    if (roll < 7) return `SETRANGE ${key()} ${random.below(300_000)} x`;
    if (roll < 8) return `COPY ${key()} ${key()} REPLACE`;
    if (roll < 9) return `DEL ${key()} ${key()}`;
    if (roll < 10) return `RENAME ${key()} ${key()}`;
    return `HSET h${random.below(50)} f${random.below(50)} ${"v".repeat(random.below(3000))}`;
  };
  await run("EVAL 'return 1' 0\r\n");
  for (let i = 0; i < 6000; i += 100) {
    await run(
      Array.from({ length: 100 }, (_, j) => `SET k${i + j} ${"v".repeat(900)}\r\n`).join(""),
    );
  }
  for (let round = 0; round < 60; round++) {
    const commands = Array.from({ length: 1 + random.below(40) }, command);
    const calls = commands.map((each) => `redis.pcall('${each.split(" ").join("','")}')`).join(" ");
    const replies = await run(
      round % 2 === 0 ? ["MULTI", ...commands, "EXEC", ""].join("\r\n") : `EVAL "${calls}" 0\r\n`,
    );
    assert.doesNotMatch(replies, /OOM/, `seed ${seed}, round ${round}`);
    if (round % 20 === 19) {
      assert.equal(logged.replayed(1), logged.state, `seed ${seed}, round ${round}`);
    }
  }
});

Deno.test("copies in EXEC and scripts are logged even if they exceed the ring", async () => {
  const logged = new ReplayedPath(), { path } = logged;
  const run = async (...words: string[]) => {
    const reply = await path.allReplies(request(words));
    logged.write();
    return reply;
  };
  await run("EVAL", "return 1", "0");
  await run("MULTI");
  const copies = [["COPY", "a", "b"], ["COPY", "b", "c"], ["RENAME", "b", "d"], ["SET", "e", "f"]];
  for (const words of [["HSET", "a", ...fields], ...copies]) await run(...words);
  assert.equal(await run("EXEC"), "*5\r\n:3000\r\n:1\r\n:1\r\n+OK\r\n+OK\r\n");
  const script =
    "redis.call('COPY', 'a', 'x') redis.call('RENAME', 'x', 'y') return redis.call('SET', 'z', 1)";
  assert.equal(await run("EVAL", script, "0"), "+OK\r\n");
  assert.equal(logged.replayed(1), logged.state);
});
