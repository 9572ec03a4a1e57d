// Applies a copy of another shard group's keys to the store and to the replication log.
//
// The effects are applied in slices, each with all shards locked and the WAL ring drained. So the
// log has the changes in the same order as the store, and every eviction of an imported key is
// known before the key changes again.
import { latin1 } from "../../bytes/latin1.ts";
import { slotMask, slotOf, type SlotRange } from "../../bytes/slots.ts";
import { isVolatile, NO_EVICTION } from "../../config/eviction_policies.ts";
import type { Settings } from "../../config/settings.ts";
import { WORD_PADDING_BYTES } from "../../limits.ts";
import type { ReplicaLoader } from "../../persistence/replica_loader.ts";
import * as effects from "../../wal/effect_kinds.ts";
import { EffectReader } from "../../wal/encoding/effect_reader.ts";
import { EffectWriter } from "../../wal/encoding/effect_writer.ts";
import { EFFECT_OVERHEAD_BYTES } from "../../wal/record.ts";
import type { Batcher } from "../replication/batcher.ts";
import { sleep } from "../../runtime/sleep.ts";
import { changesKey, COPY_HEADER, CopyDecoder, visitEffects, visitRecords } from "./copy_format.ts";
import type { Definitions } from "./definitions.ts";
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import type { Store } from "../../store/store.ts";

/**
 * The bounds on the bytes of effects applied per lock hold. Keys that search indexes cover take far
 * longer than others, so the size adapts until a slice takes about SLICE_MS.
 */
const SLICE_BYTES_MIN = 1024, SLICE_BYTES_MAX = 65_536, SLICE_MS = 2;
/** After this much work the thread yields, because it also sends appends and renews the lease. */
const BUSY_MS_MAX = 10;
/** The limit on imported effects that wait to be logged. */
const QUEUED_BYTES_MAX = 1_048_576;
/** The most attempts to store a slice. Clients may use up the memory that was freed for it. */
const MEMORY_TRIES = 100;
const MEMORY_RETRY_MS = 5;
/** The offset of the database in an effect, after the array header and the kind. */
const DATABASE_AT = 2;

export interface ImportOptions {
  readonly slots: readonly SlotRange[];
  readonly store: Store;
  readonly loader: ReplicaLoader;
  readonly batcher: Batcher;
  readonly settings: Settings;
  isPrimary(): boolean;
  /** Whether JetStream has space for more data. */
  hasSpace(): boolean;
  /** Starts sending what the batcher has queued. */
  send(): void;
  /** Adopts the source's definitions, and returns the effects for its libraries and indexes. */
  adopt(definitions: Definitions, databases: readonly number[]): Uint8Array;
  /** Asks a worker to evict this many bytes, if the policy allows. Asynchronous. */
  evictFor(bytes: number): void;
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
  watch(bytes: Uint8Array, start: number, end: number): void {
    visitRecords(bytes, start, end, (reader) => {
      const { kind, database, keyStart, keyEnd } = reader;
      if (kind === effects.FLUSH || kind === effects.DATABASES) {
        this.error ??= "a database was flushed or swapped";
      } else if (kind === effects.REMOVE && this.#mask[slotOf(bytes, keyStart, keyEnd)] !== 0) {
        this.#evicted.add(nameOf(database, bytes, reader));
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
    const ends: number[] = [];
    visitEffects(new EffectReader(payload), 0, payload.length, (_, _start, end) => ends.push(end));
    let from = 0;
    for (const end of ends) {
      if (end - from < this.#sliceBytes && end < payload.length) continue;
      const slice = payload.subarray(from, end);
      from = end;
      await this.#import(() => this.#translateEffects(slice));
      if (this.#busyMs < BUSY_MS_MAX) continue;
      this.#busyMs = 0;
      await sleep(0);
    }
  }

  #adaptSlices(tookMs: number): void {
    const bytes = tookMs > SLICE_MS ? this.#sliceBytes / 2 : this.#sliceBytes * 2;
    this.#sliceBytes = Math.min(SLICE_BYTES_MAX, Math.max(SLICE_BYTES_MIN, bytes));
    this.#busyMs += tookMs;
  }

  async #adoptDefinitions(definitions: Definitions): Promise<void> {
    const { settings, adopt } = this.#options, own = settings.databaseTable();
    definitions.databases.forEach((internal, number) => this.#databases[internal] = own[number]!);
    await this.#import(() => joinWithPadding([adopt(definitions, this.#databases)]));
  }

  /** Applies and logs the effects that `select` returns under the lock. */
  async #import(select: () => Uint8Array): Promise<void> {
    const { store, batcher, isPrimary, hasSpace, send, evictFor } = this.#options;
    while (isPrimary() && (batcher.queuedBytes > QUEUED_BYTES_MAX || !hasSpace())) await sleep(1);
    for (let tries = 0; this.error === null; tries++) {
      if (!isPrimary()) this.error = "this node is no longer primary";
      const startMs = performance.now();
      const missingBytes = store.changeAtomically(() => this.#tryApply(select, tries));
      this.#adaptSlices(performance.now() - startMs);
      send();
      if (missingBytes === 0) return;
      evictFor(missingBytes);
      await sleep(MEMORY_RETRY_MS);
    }
  }

  /** Returns the bytes to evict before retrying, or 0 if no retry is needed. */
  #tryApply(select: () => Uint8Array, tries: number): number {
    const { batcher } = this.#options;
    if (this.error !== null) return 0;
    batcher.drain();
    const bytes = select();
    if (this.error !== null || bytes.length === 0) return 0;
    const problem = this.#apply(bytes);
    // A failed attempt may have stored some keys, so it is logged too. Replicas must have every key
    // that the primary has.
    if (problem === null || tries === 0) batcher.insert(bytes);
    if (problem === null) return 0;
    if (problem.startsWith("no memory") && tries < MEMORY_TRIES) return bytes.length;
    this.error = problem;
    const removals = removalsOf(bytes);
    this.#apply(removals);
    batcher.insert(removals);
    return 0;
  }

  #apply(bytes: Uint8Array): string | null {
    const { loader } = this.#options, padded = new Uint8Array(bytes.buffer);
    return loader.take(padded, new DataView(bytes.buffer), 0, bytes.length) ?? loader.endFrame();
  }

  /**
   * Returns a copy of the effects with this store's database numbers. It omits partial changes to
   * keys that were evicted here.
   */
  #translateEffects(slice: Uint8Array): Uint8Array {
    const bytes = joinWithPadding([slice]), evicted = this.#evicted, kept: Uint8Array[] = [];
    const { evictionPolicy: policy } = this.#options.settings;
    let from = 0;
    visitEffects(new EffectReader(bytes), 0, bytes.length, (reader, start, end) => {
      const { kind, expiresAtMs } = reader, database = this.#databases[reader.database]!;
      bytes[start + DATABASE_AT] = database;
      const name = evicted.size === 0 ? "" : nameOf(database, bytes, reader);
      if (!evicted.has(name)) return;
      if (kind === effects.PUT || kind === effects.PUT_SOFT) return void evicted.delete(name);
      const isEvictable = policy !== NO_EVICTION && (!isVolatile(policy) || expiresAtMs !== 0);
      if (kind === effects.EXPIRE && !isEvictable) {
        this.error = "a key was evicted here before the source changed its TTL";
      }
      kept.push(bytes.subarray(from, start));
      from = end;
    });
    return from === 0 ? bytes : joinWithPadding([...kept, bytes.subarray(from)]);
  }
}

function nameOf(database: number, bytes: Uint8Array, { keyStart, keyEnd }: EffectReader): string {
  return `${database} ${latin1(bytes.subarray(keyStart, keyEnd))}`;
}

/** Concatenates the pieces into a buffer with WORD_PADDING_BYTES of padding after them. */
function joinWithPadding(pieces: readonly Uint8Array[]): Uint8Array {
  const padded = joinBytes([...pieces, new Uint8Array(WORD_PADDING_BYTES)]);
  return padded.subarray(0, -WORD_PADDING_BYTES);
}

/** Returns effects that delete every key that the effects in `bytes` change. */
function removalsOf(bytes: Uint8Array): Uint8Array {
  const writer = new EffectWriter(0), view = new DataView(bytes.buffer);
  visitEffects(new EffectReader(bytes), 0, bytes.length, ({ kind, database, keyStart, keyEnd }) => {
    if (!changesKey(kind)) return;
    writer.reserve(EFFECT_OVERHEAD_BYTES + keyEnd - keyStart);
    writer.remove({ database, view, start: keyStart, end: keyEnd });
  });
  return writer.bytes.subarray(0, writer.length);
}
