// suite: long
// A disk cache that shrinks keeps what fits, wherever a power cut interrupts the move.
import assert from "node:assert/strict";
import { FlatBytes } from "../../../src/bytes/piecewise_bytes.ts";
import { keyOnDisk, sweepShard } from "../../../src/disk_cache/reference_eviction.ts";
import { shrinkRing } from "../../../src/disk_cache/ring_shrinking.ts";
import { ValueReader } from "../../../src/disk_cache/value_reader.ts";
import { EvictionLog } from "../../../src/engine/eviction_log.ts";
import { EntryLoader } from "../../../src/persistence/entry_loader.ts";
import { runNow } from "../../../src/runtime/pacing.ts";
import { Evictor } from "../../../src/store/store.ts";
import { recover } from "../../../src/wal/recovery/recovery.ts";
import { LoggedPath } from "../../support/engine/logged_path.ts";
import type { ByteDisk } from "../../support/faults/byte_disk.ts";
import { MemoryRingFile } from "../../support/faults/memory_ring_file.ts";
import { MIB, names, Server, test } from "./disk_server.ts";

const OLD_BYTES = 16 * MIB, LENGTH = 50_000;
const POWER_CUT = new Error("power cut");

/** The files of a stopped server. Each start adds a WAL, to which only a sync writes. */
class Files {
  readonly #logs: ByteDisk[];
  #oldBytes: Uint8Array;
  #newBytes: Uint8Array;

  constructor(server: Server, readonly capacityBytes: number, readonly flags: string[] = []) {
    server.sync();
    this.#logs = [server.disk];
    this.#oldBytes = server.file.bytes.slice();
    this.#newBytes = MemoryRingFile.create(capacityBytes).bytes;
  }

  #load(): LoggedPath {
    const logged = new LoggedPath(
      ["--maxmemory", "8mb", "--disk-cache", `${this.capacityBytes}`, ...this.flags],
      MIB,
    );
    for (const log of this.#logs) {
      assert.ok("ok" in recover(log, new EntryLoader(logged.path.engine.store, 1024)));
    }
    return logged;
  }

  /** Returns false if the power was cut, after `operations` writes, syncs and truncations. */
  shrink(operations = Infinity): boolean {
    const logged = this.#load(), { store } = logged.path.engine, effects = logged.createRecorder();
    const evictor = new Evictor(store, new EvictionLog(effects));
    const count = (operation?: string): void => {
      if (operation !== "carry" && operations-- === 0) throw POWER_CUT;
    };
    let fileBytes = this.#oldBytes.length, sectors = 0;
    const truncate = (sizeBytes: number): void => {
      this.#oldBytes.fill(0, fileBytes = sizeBytes);
      count();
    };
    const oldFile = Object.assign(new MemoryRingFile(this.#oldBytes), { truncate, before: count });
    const file = Object.assign(new MemoryRingFile(this.#newBytes), { before: count });
    try {
      shrinkRing({
        storeMemory: logged.path.memory,
        rules: logged.path.engine.services.settings.cacheRules,
        old: { capacityBytes: OLD_BYTES, growth: [], fileBytes },
        oldFile,
        file,
        effects,
        nowMs: () => 0,
        syncWal() {
          count();
          logged.sync();
        },
        evict(isDue) {
          for (const shard of store.shards) {
            runNow(sweepShard(store, evictor, shard, isDue, "startup"));
          }
        },
      });
    } catch (error) {
      if (error !== POWER_CUT) throw error;
    }
    this.#logs.push(logged.disk);
    this.#oldBytes = oldFile.image(() => sectors++ % 2 === 0).subarray(0, fileBytes);
    this.#newBytes = file.image(() => sectors++ % 2 === 0);
    return operations >= 0;
  }

  /** Returns the sorted keys, all of which must have an intact value in the new file. */
  keys(): string[] {
    const { store } = this.#load().path.engine, keys: string[] = [];
    const reader = new ValueReader(new MemoryRingFile(this.#newBytes), store.disk);
    runNow(store.scanInSteps(32, (shard, ref) => {
      const { key: { view, start, end }, reference } = keyOnDisk(store, shard, ref);
      assert.equal(
        reader.readNow(reference, new FlatBytes(new Uint8Array(reference.lengthBytes))),
        null,
      );
      keys.push(
        String.fromCharCode(...new Uint8Array(view.buffer, view.byteOffset + start, end - start)),
      );
    }));
    return keys.sort();
  }
}

/** Returns a server whose ring has wrapped, and its keys from the oldest to the newest. */
async function wrappedServer(): Promise<{ server: Server; keys: string[] }> {
  const server = new Server(`--disk-cache ${OLD_BYTES}`), keys = names(450);
  for (const key of keys) await server.putOnDisk([key], LENGTH);
  await server.ask("DEL", ...keys.splice(0, 170));
  assert.equal(await server.ask("DBSIZE"), keys.length);
  return { server, keys };
}

test("scattered and shared values all survive if they fit, after a power cut at any step", async () => {
  const { server, keys } = await wrappedServer(), kept = keys.filter((_, i) => i % 35 < 10);
  await server.ask("DEL", ...keys.filter((key) => !kept.includes(key)));
  const copies = kept.slice(30, 50).map((key) => [key, `copy${key}`]);
  for (const pair of copies) await server.ask("COPY", ...pair);
  const expected = [...kept, ...copies.map(([, copy]) => copy)].sort();
  for (let operations = 0, isDone = false; !isDone; operations++) {
    const files = new Files(server, 4 * MIB);
    isDone = files.shrink(operations);
    files.shrink();
    assert.deepEqual(files.keys(), expected, `after ${operations} operations`);
  }
});

test("the newest values fill a file that is too small for all", async () => {
  const { server, keys } = await wrappedServer();
  for (const capacityBytes of [4 * MIB, 13 * MIB, OLD_BYTES - 4096]) {
    const files = new Files(server, capacityBytes);
    files.shrink();
    const kept = files.keys();
    assert.ok(
      kept.length >= Math.min(keys.length, 0.95 * capacityBytes / LENGTH),
      `${kept.length}`,
    );
    assert.deepEqual(kept, keys.slice(-kept.length).sort());
  }
});

test("an empty ring shrinks, and a value above a quarter of the new file is evicted", async () => {
  const server = new Server(`--disk-cache ${OLD_BYTES}`);
  assert.ok(new Files(server, 4 * MIB).shrink());
  await server.putOnDisk(["small"]);
  await server.putOnDisk(["large"], 2 * MIB);
  const files = new Files(server, 4 * MIB);
  files.shrink();
  assert.deepEqual(files.keys(), ["small"]);
});

test("the oldest values stay under evict=no, and the file does not shrink below them", async () => {
  const { server, keys } = await wrappedServer();
  const oldest = keys.filter((key) => key.startsWith("k1"));
  const files = new Files(server, 4 * MIB, ["--cache-rule", "k1* evict=no"]);
  files.shrink();
  assert.deepEqual(files.keys().filter((key) => key.startsWith("k1")), oldest);
  const tooSmall = new Files(server, 4 * MIB, ["--cache-rule", "k* evict=no"]);
  assert.throws(() => tooSmall.shrink(), /evict=no need the former --disk-cache/);
  await server.putOnDisk(["large"], 2 * MIB);
  const tooLarge = new Files(server, 4 * MIB, ["--cache-rule", "large* evict=no"]);
  assert.throws(() => tooLarge.shrink(), /evict=no need the former --disk-cache/);
});
