// Applies a copy of another shard group's keys to the store and to the replication log.
//
// The effects are applied in slices, each with all shards locked and the WAL ring drained. So the
// log has the changes in the same order as the store, and every eviction of an imported key is
// known before the key changes again. The rest of a key that is evicted halfway is skipped.
import { latin1 } from "../../bytes/latin1.ts";
import { slotMask, slotOf, type SlotRange } from "../../bytes/slots.ts";
import { evictionClassOf, mayEvict } from "../../config/eviction_classes.ts";
import type { Settings } from "../../config/settings.ts";
import type { ReplicaLoader } from "../../persistence/replica_loader.ts";
import * as effects from "../../wal/effect_kinds.ts";
import { filterRows, visitRows } from "../../wal/encoding/block_rows.ts";
import type { EffectReader } from "../../wal/encoding/effect_reader.ts";
import { EffectWriter } from "../../wal/encoding/effect_writer.ts";
import { EFFECT_OVERHEAD_BYTES } from "../../wal/record.ts";
import { type Batcher, wrapEffects, type WrappedEffects } from "../replication/batcher.ts";
import { runNow, runPaced, type Work } from "../../runtime/pacing.ts";
import { sleep } from "../../runtime/sleep.ts";
import {
  changesKey,
  COPY_HEADER,
  CopyDecoder,
  DATABASE_AT,
  visitEffects,
  visitRecords,
} from "./copy_format.ts";
import type { Definitions } from "./definitions.ts";
import { type EffectSlice, sliceEffects } from "./effect_slices.ts";
import { deferReserve, type LockQueue, type Store } from "../../store/store.ts";

/**
 * The bounds on the bytes of effects applied per lock hold. Keys that search indexes cover take far
 * longer than others, so the size adapts until a slice takes about SLICE_MS.
 */
const SLICE_BYTES_MIN = 1024, SLICE_BYTES_MAX = 65_536, SLICE_MS = 2;
/** After this much work the thread yields, because it also sends appends and renews the mandate. */
const BUSY_MS_MAX = 10;
/** The limit on imported effects that wait to be logged. */
const QUEUED_BYTES_MAX = 1_048_576;
/** The most attempts to store a slice. Clients may use up the memory that was freed for it. */
const MEMORY_TRIES = 100;
const RETRY_MS = 5;
const PACE = { sliceMs: BUSY_MS_MAX, pause: () => sleep(0) };

export interface ImportOptions {
  readonly slots: readonly SlotRange[];
  readonly store: Store;
  readonly locks: LockQueue;
  readonly loader: ReplicaLoader;
  readonly batcher: Batcher;
  readonly settings: Settings;
  isPrimary(): boolean;
  /** Whether JetStream has space for more data. */
  hasSpace(): boolean;
  /** Whether hashes are being packed, so that further keys fit without evictions. */
  isPacking(): boolean;
  /** Moves the ring's current records to the batcher's queue, in slices. */
  drain(): Promise<void>;
  /** Starts sending what the batcher has queued. */
  send(): void;
  /** Adopts the source's definitions, and returns the effects for its libraries and indexes. */
  adopt(definitions: Definitions, databases: readonly number[]): Uint8Array;
  /** Asks a worker to evict this many bytes, if the policy allows. Asynchronous. */
  evictFor(bytes: number): void;
}

/** The attempts to store one slice. */
interface Attempts {
  failures: number;
  /** Deletes the keys that a failed attempt has logged, if the import is abandoned. */
  removals: WrappedEffects | null;
}

export class SlotImport {
  /** Why the import cannot be completed, or null. */
  error: string | null = null;

  readonly #options: ImportOptions;
  readonly #mask: Uint8Array;
  readonly #decoder = new CopyDecoder();
  /** Maps the source's internal databases to this store's. */
  #databases: number[] = [];
  /** Imported keys that were evicted here, by database and name. */
  readonly #evicted = new Set<string>();
  #sliceBytes = SLICE_BYTES_MIN;
  /** The time spent on slices since the thread last yielded. */
  #busyMs = 0;

  constructor(options: ImportOptions) {
    this.#options = options;
    this.#mask = slotMask(options.slots);
  }

  /** Checks this group's own WAL records for flushes, and for evictions of imported keys. */
  watch(bytes: Uint8Array, start: number, end: number): Work {
    return visitRecords(bytes, start, end, ({ kind, database, keyStart, keyEnd }) => {
      if (kind === effects.FLUSH || kind === effects.DATABASES) {
        this.error ??= "a database was flushed or swapped";
      } else if (kind === effects.REMOVE && this.#mask[slotOf(bytes, keyStart, keyEnd)] !== 0) {
        this.#evicted.add(nameOf(database, bytes.subarray(keyStart, keyEnd)));
      }
    });
  }

  /**
   * Applies the next piece of the copy, or sets `error`. An empty piece waits until the earlier
   * pieces have been sent to the log.
   */
  async put(piece: Uint8Array): Promise<void> {
    const { batcher, isPrimary } = this.#options, { queuedTotal } = batcher;
    while (piece.length === 0 && isPrimary() && batcher.takenTotal < queuedTotal) await sleep(1);
    for (const { type, payload } of this.#decoder.add(piece)) {
      if (this.error !== null) return;
      if (type === COPY_HEADER) {
        await this.#adoptDefinitions(JSON.parse(new TextDecoder().decode(payload)));
      } else await this.#importEffects(payload);
    }
  }

  async #importEffects(payload: Uint8Array): Promise<void> {
    for (const slice of sliceEffects(payload, () => this.#sliceBytes)) {
      await this.#import(slice, (record) => this.#translateEffects(record));
      if (this.error !== null) return;
      if (this.#busyMs < BUSY_MS_MAX) continue;
      this.#busyMs = 0;
      await sleep(0);
    }
  }

  #adaptSlices(tookMs: number, wantedMs: number): void {
    const bytes = tookMs > wantedMs ? this.#sliceBytes / 2 : this.#sliceBytes * 2;
    this.#sliceBytes = Math.min(SLICE_BYTES_MAX, Math.max(SLICE_BYTES_MIN, bytes));
    this.#busyMs += tookMs;
  }

  async #adoptDefinitions(definitions: Definitions): Promise<void> {
    const { settings, adopt } = this.#options, own = settings.databaseTable();
    definitions.databases.forEach((internal, number) => this.#databases[internal] = own[number]!);
    await this.#import([], () => runNow(wrapEffects([adopt(definitions, this.#databases)])));
  }

  /** Applies and logs the effects that `select` makes of the slice under the locks. */
  async #import(
    slice: EffectSlice,
    select: (record: WrappedEffects) => WrappedEffects,
  ): Promise<void> {
    const { store, locks, batcher, isPrimary, send, evictFor } = this.#options;
    const attempts: Attempts = { failures: 0, removals: null };
    for (let isDone = false; !isDone;) {
      // The batcher frees a record that it has sent, so each attempt needs its own.
      const record = (await runPaced(wrapEffects(slice), PACE))!;
      const { failures } = attempts;
      const bytes = record.effects.length;
      await this.#awaitLog();
      isDone = await locks.run(store.shards, "write", (holdMs) => {
        if (!isPrimary()) {
          this.error = "this node is no longer primary";
          return true;
        }
        if (!batcher.drain()) return false;
        const startMs = performance.now();
        const isApplied = this.error === null && this.#tryApply(select(record), attempts);
        // As after a load, keys that just fit must not be evicted for a reserve of free slots.
        deferReserve(store);
        this.#adaptSlices(performance.now() - startMs, Math.max(SLICE_MS, holdMs));
        if (this.error !== null && attempts.removals !== null) {
          this.#apply(attempts.removals);
          batcher.insert(attempts.removals);
        }
        return isApplied || this.error !== null;
      });
      send();
      if (!isDone && attempts.failures > failures) evictFor(bytes);
      if (!isDone) await sleep(RETRY_MS);
    }
  }

  /** Waits until the log can take more, and until little is left to drain under the locks. */
  async #awaitLog(): Promise<void> {
    const { batcher, settings, isPrimary, hasSpace, isPacking, drain } = this.#options;
    // A switch-over needs everything committed.
    const mustWait = () => batcher.queuedBytes > QUEUED_BYTES_MAX || !hasSpace() || settings.isHeld;
    while (isPrimary() && (mustWait() || isPacking())) await sleep(1);
    await drain();
  }

  /** Returns false if that failed. It then sets `error`, unless an eviction may help. */
  #tryApply(record: WrappedEffects, attempts: Attempts): boolean {
    if (this.error !== null || record.effects.length === 0) return true;
    const problem = this.#apply(record);
    // A failed attempt may have stored some keys, so it is logged too. Replicas must have every key
    // that the primary has.
    if (problem === null || attempts.failures === 0) this.#options.batcher.insert(record);
    if (problem === null) return true;
    attempts.failures++;
    attempts.removals ??= removalsOf(record.effects);
    if (!problem.startsWith("no memory") || attempts.failures > MEMORY_TRIES) this.error = problem;
    return false;
  }

  #apply({ effects: { buffer, byteOffset: start, length } }: WrappedEffects): string | null {
    const { loader, store, settings } = this.#options;
    // With other rules than the workers, this thread would invalidate their counts of evictable keys.
    store.useRules(settings.cacheRules);
    return loader.take(new Uint8Array(buffer), new DataView(buffer), start, start + length) ??
      loader.endFrame();
  }

  /**
   * Gives the effects this store's database numbers, and returns them without partial changes to
   * keys that were evicted here.
   */
  #translateEffects(record: WrappedEffects): WrappedEffects {
    const bytes = record.effects;
    const kept: Uint8Array[] = [];
    let from = 0;
    visitEffects(bytes, (reader, start, end) => {
      const database = this.#databases[reader.database]!;
      bytes[start + DATABASE_AT] = database;
      const rest = this.#evicted.size === 0 ? null : this.#withoutEvicted(bytes, reader, database);
      if (rest === null) return;
      kept.push(bytes.subarray(from, start), rest);
      from = end;
    });
    return from === 0 ? record : runNow(wrapEffects([...kept, bytes.subarray(from)]));
  }

  /** Returns what replaces an effect, or null if it stays as it is. */
  #withoutEvicted(bytes: Uint8Array, reader: EffectReader, database: number): Uint8Array | null {
    const { kind, expiresAtMs, keyStart, keyEnd, valueStart, valueEnd } = reader;
    if (kind === effects.SET_HASHES) {
      return filterRows(
        bytes,
        { database, valueStart, valueEnd },
        (row) => this.#applies(database, row.key, !row.merges, row.expiresAtMs || null),
      );
    }
    const isPut = kind === effects.PUT || kind === effects.PUT_SOFT;
    const key = bytes.subarray(keyStart, keyEnd);
    const newExpiresAtMs = kind === effects.EXPIRE ? expiresAtMs : null;
    return this.#applies(database, key, isPut, newExpiresAtMs) ? null : new Uint8Array(0);
  }

  /** Returns false for a partial change to an evicted key. `expiresAtMs` is null if it keeps the TTL. */
  #applies(database: number, key: Uint8Array, isPut: boolean, expiresAtMs: number | null): boolean {
    const name = nameOf(database, key);
    if (isPut) this.#evicted.delete(name);
    if (!this.#evicted.has(name)) return true;
    const { evictionPolicy, cacheRules } = this.#options.settings;
    const keyClass = evictionClassOf(cacheRules, key, 0, key.length);
    if (expiresAtMs !== null && !mayEvict(evictionPolicy, keyClass, expiresAtMs !== 0)) {
      this.error = "a key was evicted here before the source changed its TTL";
    }
    return false;
  }
}

function nameOf(database: number, key: Uint8Array): string {
  return `${database} ${latin1(key)}`;
}

/** Returns effects that delete every key that the effects in `bytes` change. */
function removalsOf(bytes: Uint8Array): WrappedEffects {
  const writer = new EffectWriter(0);
  const remove = (database: number, view: DataView, start: number, end: number): void => {
    writer.reserve(EFFECT_OVERHEAD_BYTES + end - start);
    writer.remove({ database, view, start, end });
  };
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  visitEffects(bytes, (reader) => {
    const { kind, database, keyStart, keyEnd } = reader;
    if (changesKey(kind)) remove(database, view, keyStart, keyEnd);
    else if (kind === effects.SET_HASHES) {
      visitRows(bytes, reader, (row) => remove(database, row.view, row.keyStart, row.keyEnd));
    }
  });
  return runNow(wrapEffects([writer.bytes.subarray(0, writer.length)]));
}
