// suite: long
// Seeded histories of renames and JSON patches amid snapshots, expiry, eviction, cache rules, the
// disk cache, a search index and crashes. A restart must restore a state that the server has had.
import assert from "node:assert/strict";
import { load } from "../../src/persistence/loading.ts";
import { entries, record, TYPE_HASH } from "../../src/store/store.ts";
import { createRingMemory, Ring } from "../../src/wal/ring.ts";
import { plain } from "../support/clients/reply_parser.ts";
import { VALUE_BUILDERS } from "../support/data/value_builders.ts";
import { DiskMover } from "../support/engine/disk_mover.ts";
import { encodeCommands, EngineClient } from "../support/engine/engine_client.ts";
import { EnginePath } from "../support/engine/engine_path.ts";
import { LoggedPath } from "../support/engine/logged_path.ts";
import { SimulatedDisk } from "../support/faults/simulated_disk.ts";
import { SEED } from "../support/seed.ts";
import { type Random, randomFrom, StoreAccess } from "../support/store/store_access.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";
import { stateOf } from "../support/store/store_state.ts";
import { EVICT_ANY_KEY } from "../support/eviction_flags.ts";

const RUNS = Number(Deno.env.get("MAYFLY_RENAME_RUNS") ?? 3);
const ROUNDS = 12;
const KEYS = ["a", "b", "c", "doc:1", "doc:2", "aged:1", "scratch:1"];
const SIZES = [5000, 100_000, 600_000, 600_000, 700_000];
const FLAGS = [
  ...EVICT_ANY_KEY,
  "--maxmemory",
  "32mb",
  "--cache-rule",
  "scratch:* persist=no",
  "--cache-rule",
  "aged:* max-age=50s",
];
const VARIANTS = [[], ["--disk-cache", "256mb"], ["--compress-min-bytes", "1024"]];

function liveStateOf({ engine: { store }, clock, memory }: EnginePath): string {
  for (const shard of store.shards) store.sweepAll(shard, clock.nowMs);
  return stateOf(new StoreAccess(memory), null);
}

class History {
  readonly #random: Random;
  readonly #server: LoggedPath<SimulatedDisk>;
  readonly #client: EngineClient;
  readonly #mover: DiskMover | null;
  #count = 0;

  constructor(readonly seed: number, readonly flags: readonly string[]) {
    this.#random = randomFrom(seed);
    this.#server = new LoggedPath(flags, 2 ** 25, new SimulatedDisk(), null, {
      hasIndexMemory: true,
      hashKey: [seed, 1],
    });
    this.#client = new EngineClient(this.#server.path.engine, () => this.#server.write());
    this.#mover = flags.includes("--disk-cache") ? new DiskMover(this.#server) : null;
  }

  async run(): Promise<void> {
    const server = this.#server;
    const random = this.#random;
    for (let round = 0; round < ROUNDS; round++) {
      await this.#client.command(..."FT.CREATE docs PREFIX 1 doc: SCHEMA tag TAG".split(" "));
      for (let i = 0; i < 50; i++) {
        await this.#client.pipeline(this.#nextCommands());
        this.#doBackgroundWork();
      }
      if (random.below(2) === 0) server.compact(() => this.#interruptSnapshot());
      await this.#checkIndex();
      this.#crash();
      // The invariants do not know the memory of indexes.
      await this.#client.command("FT.DROPINDEX", "docs");
      checkInvariants(server.path.engine.store);
    }
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)];
  }

  #nextCommands(): string[][] {
    const key = this.#pick(KEYS);
    const other = this.#pick(KEYS);
    this.#count++;
    const tag = `t${this.#count}`;
    const ttlMs = String(1 + this.#random.below(20_000));
    const create = (
      bytes: number,
    ) => [["DEL", key], ...this.#pick(Object.values(VALUE_BUILDERS))(key, bytes, tag)];
    const choice = this.#random.below(100);
    if (choice < 1) return [...create(4_300_000), ["RENAME", key, other]];
    if (choice < 22) return create(this.#pick(SIZES));
    if (choice < 50) return [[this.#pick(["RENAME", "RENAMENX"]), key, other]];
    if (choice < 51) return [["SELECT", "1"], ["FLUSHDB", "ASYNC"], ["SELECT", "0"]];
    return this.#pick([
      [["MOVE", key, "1"]],
      [["SELECT", "1"], ["MOVE", key, "0"], ["SELECT", "0"]],
      [["RENAME", key, "swap"], ["RENAME", other, key], ["RENAME", "swap", other]],
      [["PEXPIRE", key, ttlMs], ["HPEXPIRE", other, ttlMs, "FIELDS", "2", "f0", "f1"]],
      [["PERSIST", key], ["HPERSIST", key, "FIELDS", "1", "f0"]],
      [
        ["HSET", key, tag, tag.repeat(400)],
        ["HDEL", key, "f2"],
        ["SADD", key, tag],
        ["APPEND", key, tag],
      ],
      [
        ["RPUSH", key, tag.repeat(400)],
        ["LTRIM", key, "1", "-1"],
        ["ZADD", key, "1", tag],
        ["XADD", key, "*", "f", tag],
      ],
      KEYS.flatMap((each) => [["JSON.NUMINCRBY", each, "$.n", this.#pick(["1", "-1"])]]),
      KEYS.flatMap((each) => [["JSON.ARRINSERT", each, "$.items", "1", `"${tag}"`]]),
    ]);
  }

  #doBackgroundWork(): void {
    const { clock, engine: { store } } = this.#server.path;
    const shard = this.#pick(store.shards);
    this.#server.write();
    this.#pick([
      () => clock.advance(this.#random.below(3000)),
      () => store.sweepAll(shard, clock.nowMs),
      () => store.compactor.compactFully(shard),
      () => store.cleanPlacements(shard),
      () => this.#random.below(8) === 0 && this.#mover?.moveBatch(),
      () => {
        store.account.limitBytes = this.#pick([8, 32]) * 2 ** 20;
      },
    ])();
  }

  /** Runs the commands as a transaction, which never waits for the snapshot, unless they need the disk. */
  #runNow(commands: readonly string[][]): void {
    const access = new StoreAccess(this.#server.path.memory);
    const isOnDisk = (name: string) =>
      [0, 1].some((database) => {
        const key = access.key(name, database);
        const shard = access.store.shardOf(key.hash);
        return record.isOnDisk(shard, entries.findKey(shard, key));
      });
    if (commands.some((words) => words.slice(1, 3).some(isOnDisk))) return;
    this.#server.path.engine.store.disk.readyUntilMs = 0;
    this.#server.path.replies(encodeCommands([["MULTI"], ...commands, ["EXEC"]]));
    this.#server.write();
  }

  #interruptSnapshot(): void {
    if (this.#random.below(3) > 0) return;
    this.#runNow(this.#nextCommands());
    this.#doBackgroundWork();
    if (this.#random.below(60) === 0) this.#crash();
  }

  async #checkIndex(): Promise<void> {
    const { clock, memory } = this.#server.path;
    const access = new StoreAccess(memory);
    const hashes = ["doc:1", "doc:2"].filter((name) => {
      const key = access.key(name);
      const shard = access.store.shardOf(key.hash);
      return record.typeOf(shard, access.store.find(shard, key, clock.nowMs, -1)) === TYPE_HASH;
    });
    const found = plain(
      await this.#client.command("FT.SEARCH", "docs", "*", "NOCONTENT"),
    ) as string[];
    assert.deepEqual(found.slice(1).sort(), hashes, `seed ${this.seed}`);
  }

  /** Cuts the power while a rename is not synced, and loads what is left. */
  #crash(): void {
    const { path, disk } = this.#server;
    path.engine.store.account.limitBytes = 2 ** 25;
    this.#server.sync();
    const states = [liveStateOf(path)];
    this.#runNow([["RENAME", this.#pick(KEYS), this.#pick(KEYS)]]);
    states.push(liveStateOf(path));
    const restarted = new EnginePath(null, this.flags, {
      clock: path.clock,
      hashKey: [this.#count, 2],
    });
    const { store, clock, services: { settings } } = restarted.engine;
    const result = load({
      disk: disk.afterPowerCut(this.#random, this.#pick([0, 5, 10])),
      walState: new Ring(createRingMemory(2 ** 20)),
      store,
      settings,
      keyBytesMax: 1024,
      clock,
      onProgress: () => {},
      log: () => {},
    });
    assert.ok("ok" in result, JSON.stringify(result));
    assert.ok(states.includes(liveStateOf(restarted)), `seed ${this.seed}, step ${this.#count}`);
    checkInvariants(store);
  }
}

Deno.test("a crash amid renames, patches and snapshots restores a state that the server has had", {
  sanitizeOps: false,
  sanitizeResources: false,
}, async () => {
  for (let seed = SEED; seed < SEED + RUNS; seed++) {
    await new History(seed, [...FLAGS, ...VARIANTS[seed % VARIANTS.length]]).run();
  }
});
