// suite: long
// FLUSHDB ASYNC among random writes, expiry, eviction, compaction and snapshots. The model is a map
// for each database, and the WAL must replay to the live state.
import assert from "node:assert/strict";
import { DATABASE_COUNT } from "../../src/limits.ts";
import type { Store } from "../../src/store/store.ts";
import { plain } from "../support/clients/resp_client.ts";
import { EngineClient, errorOf } from "../support/engine/engine_client.ts";
import { ReplayedPath } from "../support/engine/replayed_path.ts";
import { SEED } from "../support/seed.ts";
import { type Random, randomFrom } from "../support/store/store_access.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";
import { listen } from "../support/store/store_listeners.ts";
import { EnginePath } from "../support/engine/engine_path.ts";
import { EVICT_ANY_KEY } from "../support/eviction_flags.ts";

const STEPS = 300;
const NAMES = 6000;
const FLUSH_SCRIPT = "redis.call('FLUSHDB', 'ASYNC') redis.call('SET', 's:0', 'new')";

class World {
  readonly logged: ReplayedPath;
  readonly store: Store;
  readonly #client: EngineClient;
  /** The value of each string, and null for a collection. */
  readonly #databases = Array.from(
    { length: DATABASE_COUNT },
    () => new Map<string, string | null>(),
  );
  #keys = this.#databases[0];

  constructor(readonly random: Random, flags: readonly string[]) {
    this.logged = new ReplayedPath(flags, 2 ** 24);
    this.store = this.logged.path.engine.store;
    this.#client = new EngineClient(this.logged.path.engine, () => this.logged.write());
    listen(this.store, {
      changed: (event, database, key) => {
        if (event !== "expired" && event !== "evicted") return;
        const name = new TextDecoder().decode(key);
        assert.ok(this.#databases[database].delete(name), `${event}: ${name} does not exist`);
      },
      replaced() {},
      unlocked() {},
    });
  }

  async run(...commands: string[][]): Promise<unknown[]> {
    const replies = await this.#client.pipeline(commands);
    for (const reply of replies) assert.equal(errorOf(reply), null);
    this.logged.write();
    return replies.map(plain);
  }

  async select(database: number): Promise<void> {
    await this.run(["SELECT", `${database}`]);
    this.#keys = this.#databases[database];
  }

  async write(count: number): Promise<void> {
    const { below } = this.random;
    const commands: string[][] = [];
    for (let i = 0; i < count; i++) {
      const name = `s:${below(NAMES)}`;
      const value = `${below(1e9)}`.padEnd(below(500) === 0 ? 20_000 : 100, "v");
      commands.push(["SET", name, value, ...below(3) === 0 ? ["PX", `${1 + below(500)}`] : []]);
      this.#keys.set(name, value);
    }
    const verb = ["HSET", "RPUSH", "SADD", "ZADD"][below(4)];
    commands.push([verb, verb, ...Array.from({ length: 2 + 2 * below(800) }, (_, i) => `${i}`)]);
    if (verb === "HSET") {
      commands.push(["HSET", verb, "f", "v"], ["HPEXPIRE", verb, "50", "FIELDS", "1", "f"]);
    }
    this.#keys.set(verb, null);
    await this.run(...commands);
  }

  async flush(): Promise<void> {
    const set = ["SET", "s:0", "new"];
    const ways: string[][][] = [
      [["GET", "s:0"], ["FLUSHDB", "ASYNC"], set],
      [["MULTI"], ["FLUSHDB", "ASYNC"], ["SET", "s:1", "v"], ["FLUSHDB", "ASYNC"], set, ["EXEC"]],
      [["EVAL", FLUSH_SCRIPT, "0"]],
      [["FLUSHDB", "SYNC"], set],
    ];
    await this.run(...ways[this.random.below(ways.length)]);
    this.#keys.clear();
    this.#keys.set("s:0", "new");
  }

  expire(): void {
    const { clock } = this.logged.path;
    clock.advance(this.random.below(100));
    for (const shard of this.store.shards) this.store.sweepAll(shard, clock.nowMs);
  }

  /** Evicts, or frees flushed keys, for a few pages. */
  squeeze(): void {
    const { account } = this.store;
    const { limitBytes } = account;
    account.limitBytes = account.usedBytes;
    this.logged.path.engine.makeRoom(0);
    account.limitBytes = limitBytes;
  }

  async compare(): Promise<void> {
    const names = [...this.#keys.keys()].sort();
    const [size, keys, random] = await this.run(["DBSIZE"], ["KEYS", "*"], ["RANDOMKEY"]);
    assert.equal(size, names.length);
    assert.deepEqual((keys as string[]).sort(), names);
    assert.ok(random === null ? size === 0 : this.#keys.has(random as string));
    const scanned: string[] = [];
    let cursor = "0";
    do {
      const [[next, found]] = await this.run(["SCAN", cursor, "COUNT", "5000"]) as [
        [string, string[]],
      ];
      scanned.push(...found);
      cursor = next;
    } while (cursor !== "0");
    assert.deepEqual(scanned.sort(), names);
    const sample = Array.from({ length: 100 }, () => `s:${this.random.below(NAMES)}`);
    assert.deepEqual(
      await this.run(...sample.map((name) => ["GET", name])),
      sample.map((name) => this.#keys.get(name) ?? null),
    );
  }

  async step(): Promise<void> {
    const { below } = this.random;
    const { shards } = this.store;
    await this.select(below(below(2) === 0 ? 2 : DATABASE_COUNT));
    const choice = below(20);
    if (choice < 8) await this.write(below(choice < 3 ? NAMES / 2 : 50));
    else if (choice < 13) await this.flush();
    else if (choice < 15) this.expire();
    else if (choice < 16) this.squeeze();
    else this.store.compactor.compactBriefly(shards[below(shards.length)]);
    await this.compare();
  }
}

const VARIANTS: string[][] = [
  ["--maxmemory-policy", "allkeys-lru"],
  ["--maxmemory-policy", "volatile-lfu", "--cache-rule", "s:1* evict=no"],
];

for (const [index, flags] of VARIANTS.entries()) {
  Deno.test(`lazy flushes agree with a model and with the WAL: ${flags.join(" ")}`, async () => {
    const world = new World(randomFrom(SEED + index), [
      ...EVICT_ANY_KEY,
      "--maxmemory",
      "64mb",
      ...flags,
    ]);
    const { logged, store } = world;
    for (let database = 0; database < DATABASE_COUNT; database++) {
      await world.select(database);
      await world.write(50);
    }
    let pendingSteps = 0;
    for (let step = 1; step <= STEPS; step++) {
      await world.step();
      if (store.compactor.hasPendingFrees) pendingSteps++;
      if (step % 10 === 0) checkInvariants(store);
      if (step === STEPS / 2) logged.snapshot(() => {});
      if (step % 100 === 0) assert.ok(logged.replayed(1, logged.path.clock.nowMs) === logged.state);
    }
    assert.ok(pendingSteps > STEPS / 4, `flushed keys existed in ${pendingSteps} steps`);
    for (const shard of store.shards) while (logged.path.engine.makeRoomAhead(shard));
    assert.equal(store.totals().lazyFreePending, 0);
    checkInvariants(store);
  });
}

Deno.test("FLUSHDB serves other clients while it frees many keys, and then replies", async () => {
  const { engine } = new EnginePath();
  const client = new EngineClient(engine);
  const sets = (count: number) => Array.from({ length: count }, (_, i) => ["SET", `${i}`, "v"]);
  await client.pipeline([["SELECT", "1"], ...sets(1000), ["SELECT", "0"], ...sets(100_000)]);
  const flushed = client.command("FLUSHDB");
  assert.ok(engine.store.compactor.hasPendingFrees);
  assert.equal(await new EngineClient(engine).command("DBSIZE"), 0);
  await flushed;
  assert.equal(engine.store.compactor.hasPendingFrees, false);
});
