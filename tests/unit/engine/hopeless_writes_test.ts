// suite: long
// Writes that cannot fit even after all evictable keys are gone. They evict nothing, and scan
// nothing twice.
import assert from "node:assert/strict";
import { candidateCount, needsRecount } from "../../../src/store/eviction/evictable_keys.ts";
import { ALLKEYS_LRU, VOLATILE_TTL } from "../../../src/config/eviction_policies.ts";
import { cpuMs } from "../../support/cpu_time.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { command } from "../../support/engine/replayed_path.ts";
import { randomFrom } from "../../support/store/store_access.ts";
import { SEED } from "../../support/seed.ts";
import { EVICT_ANY_KEY } from "../../support/eviction_flags.ts";

const MB = 1_000_000, RULE = ["--cache-rule", "job:* evict=no"];
const text = (bytes: number) => "x".repeat(bytes);

/** In each, `job:` keys must stay, and keys that are written with `ttl` may be evicted. */
const SETUPS: Readonly<Record<string, { flags: string[]; jobTtl: string[] }>> = {
  "allkeys-lru with evict=no": {
    flags: RULE,
    jobTtl: [],
  },
  "allkeys-sieve with evict=no": {
    flags: [...RULE, "--maxmemory-policy", "allkeys-sieve"],
    jobTtl: [],
  },
  "allkeys-lfu with evict=no and TinyLFU": {
    flags: [...RULE, "--maxmemory-policy", "allkeys-lfu", "--admission", "tinylfu"],
    jobTtl: [],
  },
  "noeviction with a declared cache": {
    flags: ["--maxmemory-policy", "noeviction", "--cache-rule", "answer:* evict=yes"],
    jobTtl: ["EX", "1000"],
  },
  "volatile-lru": { flags: ["--maxmemory-policy", "volatile-lru"], jobTtl: [] },
  "volatile-ttl with evict=no": {
    flags: [...RULE, "--maxmemory-policy", "volatile-ttl"],
    jobTtl: ["EX", "1000"],
  },
};

class Cache {
  readonly path: EnginePath;

  constructor(flags: readonly string[]) {
    this.path = new EnginePath(null, [
      ...EVICT_ANY_KEY,
      "--maxmemory",
      "16mb",
      "--workers",
      "2",
      ...flags,
    ]);
  }

  run(...requests: string[]): Promise<string> {
    return this.path.allReplies(new TextEncoder().encode(requests.join("")));
  }

  async fill(prefix: string, count: number, bytes: number, options: string[]): Promise<string> {
    const value = text(bytes);
    return await this.run(
      ...Array.from({ length: count }, (_, i) => command("SET", prefix + i, value, ...options)),
    );
  }

  get evicted(): number {
    return this.path.engine.store.totals().evicted;
  }
}

const pairs = (count: number, bytes: number) =>
  Array.from({ length: count }, (_, i) => [`new:${i}`, text(bytes)]).flat();

/** Each needs 9 MB. */
const HOPELESS: Readonly<Record<string, string>> = {
  SET: command("SET", "new", text(9 * MB)),
  SETRANGE: command("SETRANGE", "new", 9 * MB, "x"),
  APPEND: command("APPEND", "answer:1", text(9 * MB)),
  "MSET of blocks": command("MSET", ...pairs(9, MB)),
  "MSET of short values": command("MSET", ...pairs(9000, 1000)),
  "HSET of blocks": command("HSET", "new", ...pairs(9, MB)),
  "HSET of short values": command("HSET", "new", ...pairs(9000, 1000)),
  "RPUSH of short values": command("RPUSH", "new", ...pairs(9000, 1000)),
  MULTI: command("MULTI") +
    Array.from({ length: 9 }, (_, i) => command("SET", `new:${i}`, text(MB))).join("") +
    command("EXEC"),
};

for (const [name, { flags, jobTtl }] of Object.entries(SETUPS)) {
  Deno.test(`a write that cannot fit evicts nothing under ${name}`, async () => {
    const cache = new Cache(flags);
    await cache.fill("job:", 500, 20_000, jobTtl);
    await cache.fill("answer:", 2000, 2000, ["EX", "1000"]);
    for (const [write, request] of Object.entries(HOPELESS)) {
      assert.match((await cache.run(request)).slice(-300), /OOM/, write);
      assert.equal(cache.evicted, 0, write);
    }
    assert.equal(await cache.run(command("SET", "new", text(4 * MB))), "+OK\r\n");
    assert.ok(cache.evicted > 0);
    assert.equal(await cache.run(command("EXISTS", "job:0", "job:499")), ":2\r\n");
  });

  Deno.test(`rejections are cheap, and stop when their cause is gone, under ${name}`, async () => {
    const cache = new Cache(flags);
    assert.match(await cache.fill("job:", 70_000, 220, jobTtl), /OOM/);
    const startMs = cpuMs(), refusals = await cache.fill("job:more:", 3000, 2000, jobTtl);
    assert.ok(refusals.split("OOM").length > 2900);
    // It was 3 to 15 ms each.
    assert.ok(cpuMs() - startMs < 1500, `${cpuMs() - startMs} ms`);

    // A few large evictable keys among many that must stay are still found.
    await cache.run(...Array.from({ length: 30_000 }, (_, i) => command("DEL", `job:${i}`)));
    assert.doesNotMatch(await cache.fill("answer:", 40, 500_000, ["EX", "1000"]), /OOM/);
    assert.equal(await cache.run(command("EXISTS", "job:30000", "job:50000")), ":2\r\n");
  });
}

Deno.test("a copy that cannot fit beside its source evicts nothing", async () => {
  const cache = new Cache(RULE);
  await cache.fill("job:", 400, 20_000, []);
  await cache.run(command("SET", "text", text(4.5 * MB)));
  await cache.fill("answer:", 1000, 2000, []);
  assert.match(await cache.run(command("COPY", "text", "copy")), /OOM/);
  await cache.run(command("DEL", "text"), command("HSET", "hash", ...pairs(4500, 1000)));
  assert.match(await cache.run(command("COPY", "hash", "copy")), /OOM/);
  assert.equal(cache.evicted, 0);
});

Deno.test("a write of many short elements evicts about what it needs, or nothing", async () => {
  const members = (count: number, before: (i: number) => (string | number)[]) =>
    Array.from({ length: count }, (_, i) => [...before(i), `m${1e8 + i}`]).flat();
  const writes: Record<string, (i: number) => (string | number)[]> = {
    ZADD: (i) => [i],
    HSET: (i) => [`f${i}`],
    SADD: () => [],
    RPUSH: () => [],
  };
  for (const [name, before] of Object.entries(writes)) {
    const cache = new Cache(RULE), { account } = cache.path.engine.store;
    await cache.fill("job:", 500, 20_000, []);
    await cache.fill("answer:", 5000, 1000, []);
    const evicted = cache.evicted,
      write = (count: number) => {
        const words = [name, "new", ...members(count, before)];
        const parts = words.map((word) => `$${String(word).length}\r\n${word}\r\n`);
        return cache.run(`*${words.length}\r\n${parts.join("")}`);
      };
    if (name === "ZADD") {
      assert.match(await write(260_000), /OOM/);
      assert.equal(cache.evicted, evicted);
    }
    assert.equal(await write(80_000), ":80000\r\n", name);
    const freeBytes = account.limitBytes - account.usedBytes;
    assert.ok(freeBytes < 1.5 * MB, `${name}: ${freeBytes} bytes are free`);
  }
});

Deno.test("values that exceed maxmemory together evict nothing", async () => {
  const cache = new Cache([]);
  await cache.fill("answer:", 5000, 2000, []);
  assert.match(await cache.run(command("MSET", ...pairs(18, MB))), /OOM/);
  assert.match(await cache.run(command("RPUSH", "list", ...pairs(18, MB))), /OOM/);
  assert.equal(cache.evicted, 0);
});

Deno.test("a large value fits when evictable keys are thinly spread among protected ones", async () => {
  const cache = new Cache(RULE), value = text(500);
  await cache.run(...Array.from(
    { length: 28_000 },
    (_, i) => command("SET", `${i % 8 === 0 ? "any" : "job"}:${i}`, value),
  ));
  const { usedBytes, limitBytes } = cache.path.engine.store.account;
  assert.equal(
    await cache.run(command("SET", "new", text(limitBytes - usedBytes + MB))),
    "+OK\r\n",
  );
});

Deno.test("the counts of evictable keys follow every change, and new rules", async () => {
  const cache = new Cache(RULE), random = randomFrom(SEED), { engine } = cache.path;
  const key = () => `${["job", "any"][random.below(2)]}:${random.below(40)}`;
  const calls = [
    () => command("SET", key(), text(random.below(300))),
    () => command("SET", key(), "v", "EX", 1000),
    () => command("EXPIRE", key(), 1000),
    () => command("PERSIST", key()),
    () => command("DEL", key()),
    () => command("RENAME", key(), key()),
    () => command("HSET", key(), random.below(200), "v"),
  ];
  for (const [round, prefix] of ["job", "job", "any", "any"].entries()) {
    engine.services.settings.setCacheRules(`${prefix}:* evict=no`);
    if (round === 3) await cache.run(command("FLUSHALL"));
    for (const shard of engine.store.shards) engine.makeRoomAhead(shard);
    await cache.run(...Array.from({ length: 3000 }, () => calls[random.below(calls.length)]()));
    const names = (await cache.run(command("KEYS", "*"))).match(/[a-z]+:\d+/g)!;
    const evictable = names.filter((name) => !name.startsWith(prefix));
    const ttls = await cache.run(...evictable.map((name) => command("TTL", name)));
    const count = (policy: number) =>
      engine.store.shards.reduce((sum, shard) => sum + candidateCount(shard, policy), 0);
    assert.ok(!engine.store.shards.some(needsRecount));
    assert.equal(count(ALLKEYS_LRU), evictable.length);
    assert.equal(count(VOLATILE_TTL), ttls.match(/:\d+/g)!.length);
  }
});
