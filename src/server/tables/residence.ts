// Decides which versions are in memory.
//
// A served version is read in if it fits into nine tenths of `maxmemory`, beside the smaller ones and
// what eviction cannot free. It then stays until a write or a smaller version needs the last tenth too.
// The gap between these two levels, and a rest after it has given way, keep it from coming and going.
// A replica evicts nothing, so it takes a version only into the memory that its keys leave.
import { tableLogLine } from "../../commands/tables/table_log.ts";
import { trafficBytes, usableBytes } from "../../config/memory_budget.ts";
import { TABLES_MEMORY_SHARE } from "../../limits.ts";
import { boundLibc } from "../../runtime/libc.ts";
import { fileNameOf } from "../../tables/file_format.ts";
import { hasFiles, servedVersion } from "../../tables/manifest.ts";
import { TableError } from "../../tables/table_error.ts";
import { isPrimary } from "./cluster/storage_requests.ts";
import type { WatchedTable } from "./manifest_scan.ts";
import { fillPages } from "./page_filling.ts";
import { SharedIndexes } from "./shared_indexes.ts";
import { createPagesMemory, type SharedPages } from "./shared_pages.ts";
import type { TableHost } from "./table_host.ts";
import { limitBytesOf, unevictableBytes } from "./table_memory.ts";

/** Larger versions make room for a smaller one above this share of `maxmemory`. */
const CROWDED_SHARE = 31 / 32;
/**
 * The shares of `maxmemory` up to which a replica reads a version in, and keeps it. They exceed one, because
 * its primary fills the memory beside that version.
 */
const REPLICA_FITTING_SHARE = 33 / 32;
const REPLICA_KEPT_SHARE = 17 / 16;
/** A version that was read in ahead waits this long for its switch. */
const AHEAD_MS = 10_000;
/** The rest doubles each time that a version gives way or fails. */
const REST_MS_MIN = 5000;
const REST_MS_MAX = 600_000;

interface Served {
  readonly table: WatchedTable;
  readonly fileName: string;
  readonly number: number;
  readonly bytes: number;
}

interface Held {
  readonly pages: SharedPages;
  /** It is set once the version is served. */
  served: Served | null;
  /** Until then it stays although it is not served. */
  keptUntilMs: number;
}

interface Rest {
  readonly untilMs: number;
  readonly durationMs: number;
}

export class Residence {
  readonly indexes: SharedIndexes;
  readonly #host: TableHost;
  /** All three are by the file's name. */
  #served = new Map<string, Served>();
  readonly #held = new Map<string, Held>();
  readonly #rests = new Map<string, Rest>();
  #limitBytes: number;
  #isReviewing: boolean = false;
  #isReviewDue: boolean = false;
  /** One version is read in at a time. */
  #lastTurn: Promise<unknown> = Promise.resolve();

  constructor(host: TableHost) {
    this.#host = host;
    this.indexes = new SharedIndexes(host);
    this.#limitBytes = limitBytesOf(host.engine);
    host.folder.onDeleted((fileName) => this.#drop(fileName, "it was deleted"));
  }

  /** Takes all tables, every second and after each change. Long work continues in the background. */
  follow(tables: readonly WatchedTable[]): void {
    const present = tables.flatMap(servedOf).filter(({ fileName }) => !this.#host.awaits(fileName));
    const served = new Map(present.map((it) => [it.fileName, it]));
    const nowMs = this.#host.engine.clock.nowMs();
    this.#served = served;
    for (const [fileName, held] of this.#held) {
      if (served.has(fileName)) held.keptUntilMs = 0;
      if (held.pages.isFreed) this.#giveUp(fileName, "its memory was needed");
      else if (served.has(fileName)) this.#noteServed(fileName);
      else if (held.keptUntilMs <= nowMs) this.#drop(fileName, "its file is no longer served");
    }
    for (const fileName of this.#rests.keys()) {
      if (!served.has(fileName)) this.#rests.delete(fileName);
    }
    this.indexes.dropUnless((fileName) => served.has(fileName));
    this.#isReviewDue = true;
    if (!this.#isReviewing) this.#reviewWhileDue().catch(this.#host.fail);
  }

  /** Makes a version resident before it is served, if that fits. Otherwise it prepares its index. */
  readIn(fileName: string): Promise<void> {
    return this.#inTurn(async () => {
      const { engine, folder } = this.#host;
      try {
        using file = folder.open(fileName);
        const keptBytes = await this.#keptBytes(file.bytes) + engine.store.account.residentBytes;
        if (this.#fits(keptBytes, file.bytes)) await this.#fill(fileName);
        else await this.indexes.read(fileName);
      } catch (error) {
        // The reads that need the file report it.
        TableError.from(error);
      }
      const held = this.#held.get(fileName);
      if (held !== undefined) held.keptUntilMs = engine.clock.nowMs() + AHEAD_MS;
    });
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    const done = this.#lastTurn.then(work);
    this.#lastTurn = done.catch(() => {});
    return done;
  }

  async #reviewWhileDue(): Promise<void> {
    this.#isReviewing = true;
    try {
      while (this.#isReviewDue) {
        this.#isReviewDue = false;
        await this.#followLimit();
        await this.#review();
      }
    } finally {
      this.#isReviewing = false;
    }
  }

  async #followLimit(): Promise<void> {
    const { engine } = this.#host;
    const limitBytes = limitBytesOf(engine);
    if (!isPrimary(engine.services)) {
      const { usedBytes, residentBytes } = engine.store.account;
      const bytesMax = REPLICA_KEPT_SHARE * limitBytes - (usedBytes - residentBytes);
      this.#dropLargest(bytesMax, "this replica's keys need its memory");
    }
    const limitBefore = this.#limitBytes;
    this.#limitBytes = limitBytes;
    if (limitBytes !== limitBefore) this.#rests.clear();
    if (limitBytes >= limitBefore) return;
    const bytesMax = TABLES_MEMORY_SHARE * limitBytes - await this.#keptBytes(0);
    this.#dropLargest(bytesMax, "maxmemory was lowered");
  }

  /** Reads in the served versions that fit, the smallest first. */
  async #review(): Promise<void> {
    const { engine } = this.#host;
    const { clock } = engine;
    const crowdedShare = isPrimary(engine.services) ? CROWDED_SHARE : REPLICA_FITTING_SHARE;
    const isCandidate = ({ fileName, bytes }: Served): boolean =>
      !this.#held.has(fileName) && this.#served.has(fileName) && this.#fits(0, bytes) &&
      (this.#rests.get(fileName)?.untilMs ?? 0) <= clock.nowMs();
    const all = [...this.#served.values()];
    if (!all.some(isCandidate)) return;
    let smallerBytes = 0;
    for (const served of all.sort((a, b) => a.bytes - b.bytes)) {
      const { fileName, bytes } = served;
      if (isCandidate(served)) {
        const keptBytes = await this.#keptBytes(bytes);
        if (!this.#fits(keptBytes + smallerBytes, bytes)) return;
        await this.#inTurn(async () => {
          if (!isCandidate(served)) return;
          const bytesMax = crowdedShare * limitBytesOf(engine) - keptBytes - bytes;
          if (this.#dropLargest(bytesMax, "a smaller table needs its memory", bytes)) {
            await this.#fillServed(served);
          }
        });
      }
      smallerBytes += this.#held.get(fileName)?.pages.bytes ?? 0;
    }
  }

  /** Returns the memory that cannot give way, or an upper bound if `addedBytes` fit in any case. */
  async #keptBytes(addedBytes: number): Promise<number> {
    const { engine } = this.#host;
    const { usedBytes, residentBytes } = engine.store.account;
    if (!isPrimary(engine.services) || this.#fits(usedBytes, addedBytes)) {
      return usedBytes - residentBytes;
    }
    return await unevictableBytes(engine);
  }

  #fits(keptBytes: number, addedBytes: number): boolean {
    const { store, services } = this.#host.engine;
    const { config } = services;
    const limitBytes = limitBytesOf(this.#host.engine);
    const share = isPrimary(services) ? TABLES_MEMORY_SHARE : REPLICA_FITTING_SHARE;
    if (
      addedBytes > TABLES_MEMORY_SHARE * limitBytes || keptBytes + addedBytes > share * limitBytes
    ) return false;
    if (boundLibc() !== null) return true;
    // Without FFI, the process keeps the memory of evicted keys.
    const { usedBytes, freePageBytes } = store.totals();
    const usable = usableBytes(config.grantedBytes, config.workerCount) - trafficBytes(limitBytes);
    return usedBytes + freePageBytes + addedBytes <= Math.max(limitBytes, usable);
  }

  /** Drops versions above `keptBytesMax` until the rest take `bytesMax`. Returns whether they do. */
  #dropLargest(bytesMax: number, reason: string, keptBytesMax: number = 0): boolean {
    const { account } = this.#host.engine.store;
    if (account.residentBytes <= bytesMax) return true;
    const largestFirst = [...this.#held].sort(([, a], [, b]) => b.pages.bytes - a.pages.bytes);
    for (const [fileName, { pages }] of largestFirst) {
      if (account.residentBytes <= bytesMax || pages.bytes <= keptBytesMax) break;
      this.#drop(fileName, reason);
    }
    return account.residentBytes <= bytesMax;
  }

  async #fillServed(served: Served): Promise<void> {
    try {
      await this.#fill(served.fileName);
    } catch (error) {
      const { message } = TableError.from(error);
      if (!this.#served.has(served.fileName)) return;
      this.#log("warning", served, `cannot become resident: ${message}`);
      this.#rest(served.fileName);
    }
  }

  async #fill(fileName: string): Promise<void> {
    if (this.#held.has(fileName)) return;
    const host = this.#host;
    const [footer, index] = await this.indexes.read(fileName);
    const memory = createPagesMemory(footer, index);
    // Every worker must be able to free the memory before any of it is counted.
    await host.memory.announce({ fileName, pages: memory });
    const pages = host.memory.pagesOf(fileName)!;
    const keptUntilMs = this.#served.has(fileName) ? 0 : Infinity;
    this.#held.set(fileName, { pages, served: null, keptUntilMs });
    let isFilled = false;
    try {
      isFilled = await fillPages(host, fileName, footer, index, pages);
    } finally {
      if (isFilled) this.#noteServed(fileName);
      else {
        // The last read may have ended after the memory was freed.
        pages.free();
        this.#giveUp(fileName, "its memory was needed");
      }
    }
  }

  #noteServed(fileName: string): void {
    const held = this.#held.get(fileName);
    const served = this.#served.get(fileName);
    if (held === undefined || served === undefined || !held.pages.isReadable) return;
    if (held.served === null) this.#log("info", served, "is resident");
    held.served = served;
  }

  #giveUp(fileName: string, reason: string): void {
    if (!this.#held.has(fileName)) return;
    this.#drop(fileName, reason);
    if (this.#served.has(fileName)) this.#rest(fileName);
  }

  #rest(fileName: string): void {
    const lastMs = this.#rests.get(fileName)?.durationMs ?? 0;
    const durationMs = Math.min(REST_MS_MAX, Math.max(REST_MS_MIN, 2 * lastMs));
    this.#rests.set(fileName, {
      durationMs,
      untilMs: this.#host.engine.clock.nowMs() + durationMs,
    });
  }

  #drop(fileName: string, reason: string): void {
    const held = this.#held.get(fileName);
    if (held === undefined) return;
    this.#held.delete(fileName);
    held.pages.free();
    void this.#host.memory.announce({ fileName, pages: null });
    if (held.served === null) return;
    const level = this.#served.has(fileName) ? "warning" : "info";
    this.#log(level, held.served, `is no longer resident, because ${reason}`);
  }

  #log(level: "info" | "warning", { table, number }: Served, text: string): void {
    const line = tableLogLine(table.name, table.database, `version ${number} ${text}`);
    this.#host.engine.services.log(level, line);
  }
}

function servedOf(table: WatchedTable): Served[] {
  const version = hasFiles(table.manifest) ? servedVersion(table.manifest) : undefined;
  if (version === undefined) return [];
  const { id, number, bytes } = version;
  return [{ table, fileName: fileNameOf(table.name, id), number, bytes }];
}
