// Copies the keys as they are at one point in time, while clients keep writing.
//
// The first pass scans all keys, and writers mark the stripes that they change (`change_marks.ts`).
// Each further pass reads the marked stripes again. Once passes stop shrinking, writers are paused
// during each time slice, and the slices grow until the copy catches up. The point in time is the
// pause in which no marked stripe is left. This is pre-copy migration (Clark et al., 2005).
//
// A large value that changes while it is being read would never be complete. Its stripe is read
// only in that last pause, which takes correspondingly longer.
import { globMatches } from "../../bytes/glob.ts";
import { latin1 } from "../../bytes/latin1.ts";
import { isTableKey } from "../../config/table_prefix.ts";
import { DATABASE_COUNT } from "../../limits.ts";
import type { SavedIndex } from "../../rdb/saved_index.ts";
import { runNow, runSlice, type WaitingWork } from "../../runtime/pacing.ts";
import { decodeDefinition } from "../../search/definition.ts";
import { commandsOf } from "../../search/definition_commands.ts";
import { type KeyRange, record, type Shard, type Store, stripeOfHash } from "../../store/store.ts";
import { isErasedKey } from "../../table_format/table_keys.ts";
import type { CommandContext } from "../context/context.ts";
import { SLICE_MS } from "../context/turns.ts";
import type { KeySpool, ServerState } from "./key_spool.ts";
import { ValueCopier } from "./value_copier.ts";

const CHAINS_PER_STEP = 16;
const FIRST_PAUSE_MS = 4;
/** A pass that copies no more than this fits into about one pause. */
const LAST_PASS_BYTES = 65_536;

export interface KeySelection {
  /** The database numbers, as clients use them. */
  readonly databases: readonly number[];
  /** A glob pattern, or null for all keys. */
  readonly pattern: Uint8Array | null;
  /** Selects only the search indexes of the databases. */
  readonly omitsKeys?: true;
  readonly omitsTables?: true;
}

export const ALL_KEYS: KeySelection = {
  databases: Array.from({ length: DATABASE_COUNT }, (_, number) => number),
  pattern: null,
};

export class PointInTimeCopy {
  /** The longest time for which writers have been paused. */
  longestPauseMs = 0;
  readonly #context: CommandContext;
  readonly #store: Store;
  readonly #spool: KeySpool;
  readonly #copier: ValueCopier;
  readonly #selection: KeySelection;
  readonly #work = this.#copy();
  /** The internal numbers of the databases whose scans have begun. */
  readonly #scanned = new Set<number>();
  /** The keys that the last step has found, but not copied. */
  readonly #longKeys: KeyRange[] = [];
  /** The stripes that are left for the last pause. */
  readonly #lateStripes = new Set<number>();
  /** The length of the time slices that pause writers, or 0 while they do not. */
  #pauseMs = 0;

  /** No command may use `context`. The caller must have begun the store's change marks. */
  constructor(context: CommandContext, spool: KeySpool, selection: KeySelection) {
    this.#context = context;
    this.#store = context.store;
    this.#spool = spool;
    this.#copier = new ValueCopier(context, spool);
    this.#selection = selection;
  }

  get pausesWriters(): boolean {
    return this.#pauseMs > 0;
  }

  /**
   * Runs one time slice. Returns the state once the spool is complete, or else perhaps a promise to
   * wait for. Throws if a value cannot be read or written.
   */
  advance(sliceMs: number = this.#pauseMs || SLICE_MS): IteratorResult<unknown, ServerState> {
    try {
      return this.pausesWriters ? this.#runInPause(sliceMs) : this.#run(sliceMs);
    } finally {
      this.#store.releaseReadLocks();
    }
  }

  #run(sliceMs: number): IteratorResult<unknown, ServerState> {
    const next = () => {
      this.#spool.makeRoom();
      return this.#work.next();
    };
    return runSlice({ next }, sliceMs);
  }

  #runInPause(sliceMs: number): IteratorResult<unknown, ServerState> {
    const startedAtMs = performance.now();
    const step = this.#store.withWritersPaused(() => runSlice(this.#work, sliceMs));
    this.longestPauseMs = Math.max(this.longestPauseMs, performance.now() - startedAtMs);
    this.#spool.makeRoom();
    return step;
  }

  *#copy(): WaitingWork<ServerState> {
    for (let previousBytes = Infinity;;) {
      const bytes = (yield* this.#scanDatabases()) + (yield* this.#copyMarked());
      const isShrinking = bytes <= previousBytes / 2;
      if (this.pausesWriters) {
        if (bytes === 0) break;
        if (!isShrinking) this.#pauseMs *= 2;
      } else if (!isShrinking || bytes <= LAST_PASS_BYTES) {
        this.#pauseMs = FIRST_PAUSE_MS;
        // A promise ends the slice, so that the next pass begins in a pause.
        yield Promise.resolve();
      }
      previousBytes = bytes;
    }
    for (const stripe of this.#lateStripes) {
      runNow(this.#copyStripe(stripe), this.#context.services.reportAlive);
    }
    this.#spool.endPass();
    return this.#readState();
  }

  /**
   * Scans the selected databases that have not been scanned, of which SWAPDB can add more. Returns
   * 0 without yielding if there are none, and otherwise about the number of bytes copied.
   */
  *#scanDatabases(): WaitingWork<number> {
    if (this.#selection.omitsKeys) return 0;
    const store = this.#store;
    const databases = this.#selection.databases
      .map((number) => this.#context.services.settings.databaseAt(number))
      .filter((database) => !this.#scanned.has(database));
    for (const database of new Set(databases)) {
      this.#scanned.add(database);
      const visit = (shard: Shard, ref: number): void => {
        if (record.databaseOf(shard, ref) !== database) return;
        const hash = store.hashOfRecord(shard, ref);
        // A marked stripe will be read anyway.
        if (!store.changeMarks.stripes.has(stripeOfHash(hash))) this.#visit(shard, ref, hash);
      };
      for (const _ of store.scanInSteps(CHAINS_PER_STEP, visit, database)) {
        yield* this.#copyLongKeys();
        yield null;
      }
    }
    return databases.length + this.#spool.endPass();
  }

  /** Returns the number of bytes copied. If that is 0, it has not yielded. */
  *#copyMarked(): WaitingWork<number> {
    const { stripes } = this.#store.changeMarks;
    for (let stripe = stripes.next(0); stripe >= 0; stripe = stripes.next(stripe + 1)) {
      stripes.delete(stripe);
      if (this.#lateStripes.has(stripe)) continue;
      yield* this.#copyStripe(stripe);
      yield null;
    }
    return this.#spool.endPass();
  }

  *#copyStripe(stripe: number): WaitingWork {
    this.#store.visitStripe(stripe, this.#visit);
    if (this.#longKeys.length > 0) yield* this.#copyLongKeys();
    this.#spool.endStripe(stripe);
  }

  readonly #visit = (shard: Shard, ref: number, hash: number): void => {
    if (!this.#isSelected(shard, ref) || this.#copier.copyShort(shard, ref, hash)) return;
    this.#longKeys.push(this.#store.copyKey(shard, ref));
  };

  #isSelected(shard: Shard, ref: number): boolean {
    if (!this.#scanned.has(record.databaseOf(shard, ref))) return false;
    const { pattern, omitsTables } = this.#selection;
    const start = record.keyStartOf(shard, ref);
    const end = start + record.keyBytesOf(shard, ref);
    const isOfTable = isTableKey(shard.u8, start, end);
    if (isOfTable && omitsTables) return false;
    if (pattern === null || globMatches(pattern, shard.u8, false, start, end)) return true;
    // A table whose manifest matches must not get its erased rows back.
    return isOfTable && isErasedKey(latin1(shard.u8.subarray(start, end)));
  }

  *#copyLongKeys(): WaitingWork {
    for (const key of this.#longKeys.splice(0)) {
      const isCopied = yield* this.#copier.copyLong(key, !this.pausesWriters);
      if (!isCopied) this.#lateStripes.add(stripeOfHash(key.hash));
    }
  }

  #readState(): ServerState {
    const { settings, cluster } = this.#context.services;
    const { changeMarks, functions, searches } = this.#store;
    const databases = new Map(this.#selection.databases.map((number) => {
      const database = settings.databaseAt(number);
      return [database, { number, flushCount: changeMarks.flushCountOf(database) }];
    }));
    const indexes = searches.list().flatMap(({ database, name, text }): SavedIndex[] => {
      const number = databases.get(database)?.number;
      if (number === undefined) return [];
      return [{ database: number, commands: commandsOf(name, decodeDefinition(text)) }];
    });
    return {
      databases,
      indexes,
      slots: cluster?.slots.listedSlots?.slice() ?? null,
      libraries: functions.names.flatMap((name) => functions.find(name) ?? []),
    };
  }
}
