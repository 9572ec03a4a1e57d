// One server of `simulated_tables.ts`: the real scheduler of the tables' files, on a model of its disk and
// memory. The models assert what the scheduler must never do.
import assert from "node:assert/strict";
import type { FileCalls, FileOrder } from "../../../src/commands/tables/manager_requests.ts";
import { runAction } from "../../../src/table_storage/life/actions.ts";
import { fileCalls } from "../../../src/table_storage/life/file_calls.ts";
import type {
  Disk,
  Group,
  Manifests,
  Memory,
  WatchedTable,
} from "../../../src/table_storage/life/ports.ts";
import { Scheduler } from "../../../src/table_storage/life/scheduler.ts";
import { fileNameOf, parseFileName } from "../../../src/table_format/file_format.ts";
import { isLoading, totalBytesOf } from "../../../src/table_format/manifest.ts";
import {
  DamagedPage,
  NO_SUCH_FILE,
  TableError,
  unreadableFile,
} from "../../../src/table_format/table_error.ts";
import { namedFiles, type SimulatedTables, type Tables } from "./simulated_tables.ts";

export const MB = 1_000_000;
const DISK_BYTES_PER_MS = MB / 4;
const NETWORK_BYTES_PER_MS = MB / 10;

export interface DiskFile {
  readonly bytes: number;
  isFinished: boolean;
  badCount: number;
}

export class TableNode {
  readonly files: Map<string, DiskFile> = new Map();
  diskBytes: number = Infinity;
  limitBytes: number = 100 * MB;
  /** The keys that cannot be evicted, and those that can. */
  keyBytes: number = 0;
  cacheBytes: number = 0;
  /** The counted memory of each file. */
  readonly resident: Map<string, number> = new Map();
  readonly freed: Set<string> = new Set();
  readInCount: number = 0;
  uploadCount: number = 0;
  readonly scrubbed: Set<string> = new Set();
  /** The files that each running backup needs. */
  readonly backups: Set<ReadonlySet<string>> = new Set();
  readonly log: string[] = [];
  /** The index of the last state of the tables that it has applied. */
  applied: number = 0;
  startedAtMs: number = 0;
  /** Null while it is down. */
  life: Scheduler | null = null;
  calls!: FileCalls;

  constructor(readonly world: SimulatedTables, readonly address: string) {}

  get tables(): Tables {
    return this.world.states[this.applied];
  }

  get isPrimary(): boolean {
    return this.world.primary === this;
  }

  get freeBytes(): number {
    const residentBytes = this.resident.values().reduce((sum, bytes) => sum + bytes, 0);
    return this.limitBytes - this.keyBytes - this.cacheBytes - residentBytes;
  }

  start(): void {
    const { world } = this;
    // What a crashed process has begun never ends.
    const sleep = (ms: number): Promise<void> =>
      new Promise((resolve) => world.time.after(ms, () => this.life === life && resolve()));
    const life: Scheduler = new Scheduler({
      clock: { nowMs: () => world.time.nowMs, sleep },
      manifests: this.#manifests(sleep),
      disk: this.#disk(sleep),
      memory: this.#memory(sleep),
      group: world.isCluster ? this.#group(sleep) : null,
      log: (_, text) => this.log.push(text),
      fail: (error) => world.failures.push(error),
      afterScan() {},
    }, runAction);
    this.life = life;
    this.calls = fileCalls(life);
    this.applied = world.states.length - 1;
    this.startedAtMs = world.time.nowMs;
    for (const [fileName, { bytes }] of this.files) {
      life.inventory.add({ fileName, bytes }, "unchecked");
    }
    const tick = (): void => {
      life.update().catch(life.ports.fail);
      void sleep(1000).then(tick);
    };
    tick();
  }

  crash(): void {
    this.life = null;
    for (const [fileName, { isFinished }] of this.files) {
      if (!isFinished) this.files.delete(fileName);
    }
    for (const each of [this.resident, this.freed, this.backups]) each.clear();
  }

  /** Writes keys that cannot be evicted, for which the cache and then the largest files give way. */
  writeKeys(bytes: number): void {
    this.keyBytes += bytes;
    this.cacheBytes = Math.max(0, Math.min(this.cacheBytes, this.cacheBytes + this.freeBytes));
    for (const [fileName] of [...this.resident].sort(([, a], [, b]) => b - a)) {
      if (this.freeBytes >= 0) return;
      this.resident.delete(fileName);
      this.freed.add(fileName);
    }
  }

  #manifests(sleep: (ms: number) => Promise<void>): Manifests {
    const { world } = this;
    let known: readonly WatchedTable[] = [];
    return {
      read: async () => {
        const { isPrimary, tables: state } = this;
        known = Array.from(state, ([name, { manifest, isGarbled }]) => {
          const loadId = isLoading(manifest, world.time.nowMs) ? manifest.claim!.id : null;
          const shown = isGarbled ? null : manifest;
          return known.find((it) =>
            it.name === name && it.manifest === shown && it.loadId === loadId
          ) ??
            {
              name,
              database: 0,
              slot: 0,
              manifest: shown,
              isArriving: false,
              loadId,
              isAbandoned: false,
              erasureLogBytes: 0,
            };
        });
        const isComplete = !world.hasFaults || world.random(50) > 0;
        const tables = isComplete ? known : known.slice(1);
        // Much may happen before a scan ends.
        await sleep(world.hasFaults && world.random(10) === 0 ? 700 : 1);
        return { tables, isComplete, isPrimary };
      },
      sync: async () => {
        const { applied } = this;
        await sleep(world.random(200));
        world.syncedIndex = Math.max(world.syncedIndex, applied);
      },
      replace: async ({ table: { name }, version: old }, id, { bytes, erasedCount }) => {
        await sleep(1);
        world.change(this, name, (manifest) => {
          if (!manifest.versions.some((it) => it.id === old.id)) {
            throw new TableError("the version was dropped");
          }
          const versions = manifest.versions.map((it) =>
            it.id === old.id ? { ...it, id, bytes, erasedCount: it.erasedCount! - erasedCount } : it
          );
          return { ...manifest, versions };
        });
      },
      trim: () => Promise.resolve(true),
    };
  }

  #disk(sleep: (ms: number) => Promise<void>): Disk {
    const { files, world } = this;
    const freeBytes = (): number => this.diskBytes - totalBytesOf([...files.values()]);
    const spaceLeft = (bytes: number, droppableBytes: number): number => {
      if (bytes <= freeBytes() + droppableBytes) return freeBytes() - bytes;
      throw new TableError("the version does not fit on the disk");
    };
    return {
      spaceLeft: (...args) => sleep(1).then(() => spaceLeft(...args)),
      freeBytes: () => sleep(1).then(freeBytes),
      create: async (orders: readonly FileOrder[]) => {
        await sleep(1);
        spaceLeft(totalBytesOf(orders), 0);
        for (const { fileName, bytes } of orders) {
          if (files.has(fileName)) {
            throw new TableError("the table already has a file with this ID");
          }
          files.set(fileName, { bytes, isFinished: false, badCount: 0 });
        }
      },
      finish: async (fileName) => {
        await sleep(20);
        this.#open(fileName).isFinished = true;
      },
      rename: async (from, to) => {
        await sleep(1);
        const old = files.get(to);
        const file = this.#open(from);
        assert.ok(
          !old?.isFinished || file.badCount <= old.badCount,
          `${to} is replaced by a worse copy`,
        );
        files.set(to, file);
        files.delete(from);
      },
      delete: async (fileName) => {
        if (files.get(fileName)?.isFinished) {
          // A cluster's node can download a file again, and may have missed an offer.
          const durable = world.isCluster ? [] : world.states.slice(world.syncedIndex);
          assert.ok(!durable.some((it) => namedFiles(it).has(fileName)), `${fileName} is named`);
          assert.ok(
            !this.isPrimary || !namedFiles(this.tables).has(fileName) || world.isNewPrimary,
            `${fileName} is named`,
          );
          assert.ok(
            !this.backups.values().some((it) => it.has(fileName)),
            `a backup needs ${fileName}`,
          );
        }
        files.delete(fileName);
        await sleep(5);
      },
      checkFooter: async ({ table, version }) => {
        await sleep(1);
        this.#open(fileNameOf(table.name, version.id));
      },
      checkPages: async ({ fileName, pageCount, bytesPerMs, isCancelled }) => {
        const file = files.get(fileName);
        this.scrubbed.add(fileName);
        const stepMs = (file?.bytes ?? 0) / Math.min(DISK_BYTES_PER_MS, bytesPerMs) / 4;
        for (let step = 0; step < 4; step++) {
          await sleep(stepMs);
          if (isCancelled?.()) return;
        }
        return file?.badCount ?? pageCount;
      },
      rewrite: async ({ table, version, copyName, acceptsDamage, create, isCancelled }) => {
        const fileName = fileNameOf(table.name, version.id);
        assert.ok(this.isPrimary || world.isNewPrimary, "a replica rewrites a file");
        const { bytes, badCount } = this.#open(fileName);
        if (badCount > 0 && acceptsDamage) world.assertNoIntactCopy(fileName);
        await create([{ fileName: copyName, bytes }]);
        await sleep(bytes / DISK_BYTES_PER_MS);
        if (isCancelled()) return;
        if (badCount > 0 && !acceptsDamage) throw new DamagedPage(fileName, 0);
        this.#open(copyName).badCount = badCount;
        return { bytes, erasedCount: version.erasedCount!, badPageCount: badCount };
      },
    };
  }

  #open(fileName: string): DiskFile {
    const file = this.files.get(fileName);
    if (file === undefined) throw unreadableFile(fileName, NO_SUCH_FILE);
    return file;
  }

  #memory(sleep: (ms: number) => Promise<void>): Memory {
    const { resident, freed } = this;
    return {
      levels: () => ({
        limitBytes: this.limitBytes,
        otherBytes: this.keyBytes + this.cacheBytes,
        residentBytesMax: Infinity,
        isFreed: (fileName) => freed.has(fileName),
      }),
      unevictableBytes: () =>
        sleep(2).then(() => this.keyBytes + (this.isPrimary ? 0 : this.cacheBytes)),
      readIn: async ({ fileName, mayEvict, isCancelled }) => {
        const { bytes, badCount } = this.#open(fileName);
        this.readInCount++;
        await sleep(bytes / DISK_BYTES_PER_MS);
        if (isCancelled()) return;
        const evictedBytes = this.isPrimary ? Math.max(0, bytes - this.freeBytes) : 0;
        if (evictedBytes > (mayEvict ? this.cacheBytes : 0)) return;
        const { name } = parseFileName(fileName)!;
        const isSecondCopy = resident.keys().some((it) => parseFileName(it)!.name === name);
        assert.ok(
          evictedBytes === 0 || !isSecondCopy,
          `keys are evicted for a second copy of ${name}`,
        );
        this.cacheBytes -= evictedBytes;
        resident.set(fileName, bytes);
        return badCount;
      },
      free: (fileName) => {
        resident.delete(fileName);
        freed.delete(fileName);
      },
      shareIndex: () => Promise.resolve(),
      shareDamage: () => Promise.resolve(),
    };
  }

  #group(sleep: (ms: number) => Promise<void>): Group {
    const { world } = this;
    const { stream } = world;
    const isPrimary = (): boolean => this.isPrimary;
    return {
      number: 1,
      get isPrimary(): boolean {
        return isPrimary();
      },
      termOf: () => `${world.term}`,
      nodesOf: (group) =>
        world.liveNodes.map(({ address, isPrimary }) => ({
          group,
          inbox: address,
          address,
          isPrimary,
        })),
      ask: async ({ address }, call, ...args) => {
        await sleep(2);
        const peer = world.liveNodes.find((node) => node.address === address);
        const answer = peer === undefined ? [] : [Reflect.apply(peer.calls[call], null, args)];
        return await Promise.race([...answer, sleep(1500).then(() => null)]);
      },
      list: async () => {
        const all = [...stream.keys()];
        const complete = all.filter((id) => stream.get(id)!.isFinished);
        await sleep(world.random(300));
        return { all, complete };
      },
      roomBytes: () => sleep(2).then(() => world.streamBytes - totalBytesOf([...stream.values()])),
      upload: async (id, fileName) => {
        if (stream.get(id)?.isFinished) return;
        const copy = { ...this.#open(fileName), isFinished: false };
        stream.set(id, copy);
        this.uploadCount++;
        await sleep(copy.bytes / NETWORK_BYTES_PER_MS);
        this.#open(fileName);
        if (!stream.get(id)?.isFinished) stream.set(id, { ...copy, isFinished: true });
      },
      download: async (id, fileName) => {
        await sleep((stream.get(id)?.bytes ?? 0) / NETWORK_BYTES_PER_MS);
        const copy = stream.get(id);
        if (!copy?.isFinished) throw new TableError("the stream does not have it");
        this.#open(fileName).badCount = copy.badCount;
      },
      purge: async (id) => {
        await sleep(2);
        if (!this.isPrimary) throw new TableError("this node is not the primary");
        const isNamed = namedFiles(this.tables).values().some((it) => parseFileName(it)!.id === id);
        const copy = stream.get(id);
        assert.ok(
          !isNamed || !copy?.isFinished || copy.badCount > 0,
          `JetStream loses the named file ${id}`,
        );
        if (copy !== undefined) copy.isFinished = false;
        await sleep((copy?.bytes ?? 0) / NETWORK_BYTES_PER_MS);
        if (stream.get(id) === copy) stream.delete(id);
      },
    };
  }
}
