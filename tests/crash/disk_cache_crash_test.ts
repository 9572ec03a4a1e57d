// suite: long
// Seeded crashes, power cuts and corruptions of a disk cache whose ring wraps and grows, also during
// snapshots and batches. No value may come back wrong or too old, and only corruption loses one.
import assert from "node:assert/strict";
import { EntryLoader } from "../../src/persistence/entry_loader.ts";
import { writeSnapshot } from "../../src/persistence/snapshot_writer.ts";
import { recover } from "../../src/wal/recovery/recovery.ts";
import { DiskMover } from "../support/engine/disk_mover.ts";
import { encodeCommands, EngineClient } from "../support/engine/engine_client.ts";
import { EnginePath } from "../support/engine/engine_path.ts";
import { SERVER_ID } from "../support/engine/log_maker.ts";
import { LoggedPath } from "../support/engine/logged_path.ts";
import { SimulatedDisk } from "../support/faults/simulated_disk.ts";
import { plain } from "../support/clients/reply_parser.ts";
import { SEED } from "../support/seed.ts";
import { type Random, randomFrom } from "../support/store/store_access.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";
import { parseFileHeader } from "../../src/disk_cache/ring_file.ts";

const FLAGS = "--maxmemory 16mb --disk-cache 1mb --disk-cache-min-bytes 256".split(" ");
const CRASHES = Number(Deno.env.get("MAYFLY_DISK_CRASHES") ?? 400);
const CRASHES_PER_RUN = 20, COMMANDS_PER_CRASH = 12;
const KEYS = Array.from({ length: 100 }, (_, i) => `key${i}`);
const CRASHES_PER_GROWTH = 40, GROWTH_BYTES = 8192;
const KINDS = ["kill", "power cut", "corruption"] as const;

/** What a crash leaves, and the values that each key may have afterwards. Null stands for none. */
interface Crash {
  readonly kind: typeof KINDS[number];
  readonly wal: SimulatedDisk;
  readonly cache: Uint8Array;
  readonly allowed: ReadonlyMap<string, readonly (string | null)[]>;
}

/** Returns the layout with which a server opens the file, if it adds `addedBytes` to it. */
function layoutOf(
  crash: Crash | null,
  addedBytes = 0,
): { capacityBytes: number; growth: number[] } {
  const { capacityBytes, growth } = (crash && parseFileHeader(crash.cache.subarray(0, 4096))) ??
    { capacityBytes: 2 ** 20, growth: [] };
  return {
    capacityBytes: capacityBytes + addedBytes,
    growth: [...addedBytes > 0 ? [capacityBytes, -1] : [], ...growth],
  };
}

function load({ engine, cacheFile }: EnginePath, { wal, cache }: Crash): void {
  engine.store.flush(-1);
  const result = recover(wal, new EntryLoader(engine.store, 1024));
  assert.ok("ok" in result, JSON.stringify(result));
  cacheFile!.bytes.set(cache.subarray(0, cacheFile!.bytes.length));
}

async function readAll(client: EngineClient): Promise<(string | null)[]> {
  return plain(await client.command("MGET", ...KEYS)) as (string | null)[];
}

/** One run of the server, from what the last crash has left. */
class Run {
  readonly logged: LoggedPath<SimulatedDisk>;
  readonly client: EngineClient;
  /** Each key's values since the WAL was last synced, the current one last. */
  readonly #history = new Map(KEYS.map((key) => [key, [null as string | null]]));
  #mover!: DiskMover;
  #version = 0;

  constructor(
    readonly random: Random,
    readonly number: number,
    diskLayout: ReturnType<typeof layoutOf>,
  ) {
    this.logged = new LoggedPath(FLAGS, 2 ** 22, new SimulatedDisk(), null, { diskLayout });
    this.client = new EngineClient(this.logged.path.engine, () => this.logged.write());
  }

  async start(crash: Crash | null): Promise<void> {
    const { path } = this.logged;
    if (crash !== null) load(path, crash);
    this.#mover = new DiskMover(this.logged);
    this.snapshot(() => {});
    await this.client.command("CLIENT", "NO-TOUCH", "ON");
    (await readAll(this.client)).forEach((value, i) => this.#history.set(KEYS[i], [value]));
    await this.client.command("CLIENT", "NO-TOUCH", "OFF");
    this.sync();
  }

  sync(): void {
    this.#noteEvictions();
    this.logged.sync();
    for (const values of this.#history.values()) values.splice(0, values.length - 1);
  }

  snapshot(pause: () => void): void {
    const { disk, path: { engine: { store } } } = this.logged;
    const table = Uint8Array.from({ length: 16 }, (_, i) => i);
    const options = { disk, store, serverId: SERVER_ID, sequence: 1, table, pause };
    const { temporaryName, name } = writeSnapshot(options);
    this.sync();
    disk.rename(temporaryName, name);
    disk.syncDirectory();
  }

  /** A value that names its key and version throughout. */
  #fresh(key: string, length: number): string {
    return "".padEnd(length, `${key}/${this.number}/${this.#version++};`);
  }

  #pick(): [string, (string | null)[]] {
    // Half of the keys are rarely used, so that their values must be carried forward.
    const key = KEYS[this.random.below(KEYS.length / (this.random.below(8) === 0 ? 1 : 2))];
    return [key, this.#history.get(key)!];
  }

  /** A write that never waits. */
  set(): void {
    const [key, values] = this.#pick();
    values.push(
      this.#fresh(key, 600 + this.random.below(this.random.below(8) === 0 ? 20_000 : 3000)),
    );
    this.logged.path.replies(encodeCommands([["SET", key, values.at(-1)!]]));
  }

  async runCommand(): Promise<void> {
    const { client, random } = this, [key, values] = this.#pick(), old = values.at(-1)!;
    const choice = random.below(10), part = this.#fresh(key, 20);
    if (choice < 4 || old === null) this.set();
    else if (choice === 4) {
      assert.equal(await client.command("APPEND", key, part), old.length + part.length);
      values.push(old + part);
    } else if (choice === 5) {
      await client.pipeline([["MULTI"], ["SETRANGE", key, "100", part], ["EXEC"]]);
      values.push(old.slice(0, 100) + part + old.slice(120));
    } else if (choice === 6) {
      await client.command("DEL", key);
      values.push(null);
    } else if (choice === 7) await client.command("EXPIRE", key, "100000");
    else {
      for (let i = 7; i < choice; i++) assert.equal(plain(await client.command("GET", key)), old);
      await this.logged.path.engine.services.yieldToClients();
    }
  }

  async moveValues(): Promise<void> {
    await this.#mover.moveAll();
    this.#noteEvictions();
  }

  moveBatch(): void {
    this.#mover.moveBatch();
  }

  #noteEvictions(): void {
    const lengths = this.logged.path.replies(encodeCommands(KEYS.map((key) => ["STRLEN", key])));
    lengths.trim().split("\r\n").forEach((length, i) => {
      const values = this.#history.get(KEYS[i])!;
      if (length === ":0" && values.at(-1) !== null) values.push(null);
    });
  }

  crash(kind: Crash["kind"]): Crash {
    const { random, logged } = this, isCut = kind === "power cut";
    logged.write();
    const keptOfTen = isCut ? random.below(11) : 10;
    const cache = logged.path.cacheFile!.image(() => random.below(10) < keptOfTen);
    for (let left = kind === "corruption" ? 100 : 0; left > 0; left--) {
      const at = 4096 + random.below(cache.length - 8192);
      if (left % 10 === 0) cache.copyWithin(at & ~4095, 8192, 12_288);
      else cache[at] ^= 1 << random.below(8);
    }
    const allowed = new Map([...this.#history].map(([key, values]) => [
      key,

      [...isCut ? values : values.slice(-1), ...kind === "corruption" ? [null] : []],
    ]));
    return { kind, wal: logged.disk.afterPowerCut(random, keptOfTen), cache, allowed };
  }
}

Deno.test({
  name: "after crashes, power cuts and corruptions, every value on disk is right or missing",
  sanitizeOps: false,
  sanitizeResources: false,
  async fn() {
    const random = randomFrom(SEED),
      seen = { snapshot: 0, batch: 0, carrying: 0, growth: 0, hits: 0, failed: 0 };
    let run!: Run, crash: Crash | null = null, checker = new EnginePath(null, FLAGS);
    for (let number = 0; number < CRASHES; number++) {
      if (number % CRASHES_PER_RUN === 0) {
        run = new Run(
          random,
          number,
          layoutOf(crash, number % CRASHES_PER_GROWTH === 0 ? GROWTH_BYTES : 0),
        );
        await run.start(crash);
      }
      const kind = KINDS[number % KINDS.length],
        moment = random.below(6),
        { cacheFile, engine } = run.logged.path;
      let taken: Crash | undefined, isCarrying = false;
      const crashIn = (step: keyof typeof seen) => taken ??= (seen[step]++, run.crash(kind));
      cacheFile!.before = (operation) => {
        isCarrying ||= operation === "carry";
        if (operation !== "sync") return;
        if (engine.store.disk.growth[1] < 0) crashIn("growth");
        else if (isCarrying && moment > 1) crashIn("carrying");
        else if (moment === 1) crashIn("batch");
      };
      for (let i = 0; i < COMMANDS_PER_CRASH; i++) {
        await run.runCommand();
        if (random.below(12) === 0) await run.moveValues();
        if (random.below(30) === 0) run.sync();
      }
      if (moment === 0) {
        run.snapshot(() => {
          run.set();
          run.moveBatch();
          if (random.below(2) === 0) crashIn("snapshot");
        });
      }
      crash = taken ?? run.crash(kind);

      const diskLayout = layoutOf(crash);
      if (diskLayout.growth.join() !== checker.engine.store.disk.growth.join()) {
        checker = new EnginePath(null, FLAGS, { diskLayout });
      }
      load(checker, crash);
      const client = new EngineClient(checker.engine), { store } = checker.engine;
      if (number % 100 === 0) checkInvariants(store);
      await client.command("CLIENT", "NO-TOUCH", "ON");
      (await readAll(client)).forEach((value, i) => {
        const what = `seed ${SEED}, crash ${number} (${kind}): ${KEYS[i]}`;
        assert.ok(
          crash!.allowed.get(KEYS[i])!.includes(value),
          `${what} is ${value?.slice(0, 40)}`,
        );
      });
      seen.hits += store.disk.counter("hits");
      seen.failed += store.disk.counter("read_failed");
      store.disk.resetCounters();
    }
    const { head, capacityBytes } = run.logged.path.engine.store.disk;
    console.log(seen);
    assert.ok(Math.min(...Object.values(seen)) > CRASHES / 50);
    assert.ok(seen.hits > 30 * CRASHES && seen.failed > CRASHES / 10);
    assert.ok(head > CRASHES / 100 * capacityBytes);
  },
});
