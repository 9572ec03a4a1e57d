// The shared memory for channels, patterns and tracked keys. The main thread reserves it, and each
// worker opens it. This is a separate module, so that the main thread need not load the code that
// uses it.
import { CHANNEL_NAMES_BYTES_MAX, TRACKED_BYTES_MAX } from "../limits.ts";
import {
  createStoreMemory,
  type StoreMemory,
  type StoreOptions,
  storeReservationBytes,
} from "../store/store_memory.ts";

const CHANNEL_SHARDS = 16;
/** Patterns are always listed in full, so they have their own table with a single shard. */
const PATTERN_SHARDS = 1;
const TRACKED_SHARDS = 16;
/** A table's memory limit is the `maxmemory` at startup, but at least this much. */
const TABLE_BYTES_MIN = 2 ** 24;
/** The number of shared state words. It must exceed the word indexes in `messages.ts`. */
const SHARED_WORDS = 48;
/** The size of `PatternTable`'s ring of changes. It holds tens of thousands of them. */
const PATTERN_CHANGES_BYTES = 2 ** 20;
/**
 * The number of `inTransit` counters, onto which tracking clients are hashed by their number. A
 * collision causes at most a needless invalidation.
 */
const IN_TRANSIT_WORDS = 1024;

/** The memory that all workers share. It can be sent to a thread with `postMessage`. */
export interface MessagesMemory {
  readonly channels: StoreMemory;
  readonly patterns: StoreMemory;
  readonly patternChanges: SharedArrayBuffer;
  readonly tracked: StoreMemory;
  /** Counts of invalidations that are sent but not yet delivered; see `Tracking`. */
  readonly inTransit: SharedArrayBuffer;
  readonly state: SharedArrayBuffer;
}

/** The index of the shared word that counts tracking clients. */
export const TRACKERS = 34;

/**
 * Returns a function that checks whether any client uses tracking, for threads that have no
 * `Messages`.
 */
export function createTrackerCheck({ state }: MessagesMemory): () => boolean {
  const words = new Int32Array(state);
  return () => Atomics.load(words, TRACKERS) > 0;
}

export function createMessagesMemory(maxmemoryBytes = TABLE_BYTES_MIN): MessagesMemory {
  const [channels, patterns, tracked] = tablesFor(maxmemoryBytes).map(createStoreMemory);
  return {
    channels,
    patterns,
    patternChanges: new SharedArrayBuffer(PATTERN_CHANGES_BYTES),
    tracked,
    inTransit: new SharedArrayBuffer(IN_TRANSIT_WORDS * 4),
    state: new SharedArrayBuffer(SHARED_WORDS * 4),
  };
}

/** The address space that `createMessagesMemory()` reserves. */
export function messagesReservationBytes(maxmemoryBytes: number): number {
  return tablesFor(maxmemoryBytes).reduce((sum, table) => sum + storeReservationBytes(table), 0);
}

function tablesFor(maxmemoryBytes: number): StoreOptions[] {
  const bytesMax = Math.max(TABLE_BYTES_MIN, maxmemoryBytes);
  return [
    nameTable(Math.min(bytesMax, CHANNEL_NAMES_BYTES_MAX), CHANNEL_SHARDS),
    nameTable(Math.min(bytesMax, CHANNEL_NAMES_BYTES_MAX), PATTERN_SHARDS),
    nameTable(Math.min(bytesMax, TRACKED_BYTES_MAX), TRACKED_SHARDS),
  ];
}

/**
 * Returns the options for a table of names. `shardCount` must be a power of two. Listing all names
 * scans each shard separately.
 */
export function nameTable(maxmemoryBytes: number, shardCount: number): StoreOptions {
  return { maxmemoryBytes, shardCount, maxValueBytes: 0, isKeysOnly: true };
}
