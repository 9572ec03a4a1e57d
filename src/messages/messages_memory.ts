// The shared memory of channels, patterns and tracked keys: reserved once by the process, opened by each worker. It imports
// nothing that uses it, since the main thread only reserves it.
import { CHANNEL_NAMES_BYTES_MAX, TRACKED_BYTES_MAX } from "../limits.ts";
import {
  createStoreMemory,
  type StoreMemory,
  type StoreOptions,
  storeReservationBytes,
} from "../store/store_memory.ts";

const CHANNEL_SHARDS = 16;
/** Patterns are listed as a whole, so they have a table of their own. */
const PATTERN_SHARDS = 1;
const TRACKED_SHARDS = 16;
/** A table is limited to the `maxmemory` at startup, but not to less than this. */
const TABLE_BYTES_MIN = 2 ** 24;
/** As many as `Messages` names. */
const BOARD_WORDS = 48;
/** Some ten thousand changes of patterns; see `ListedNames`. */
const PATTERN_CHANGES_BYTES = 2 ** 20;
/** Tracking clients share these counters by their number. A collision costs a needless invalidation at most. */
const IN_TRANSIT_WORDS = 1024;

/** What all workers share; can be posted to a thread. */
export interface MessagesMemory {
  readonly channels: StoreMemory;
  readonly patterns: StoreMemory;
  readonly patternChanges: SharedArrayBuffer;
  readonly tracked: StoreMemory;
  /** Counts of invalidations that are sent but not yet delivered; see `Tracking`. */
  readonly inTransit: SharedArrayBuffer;
  readonly board: SharedArrayBuffer;
}

/** Word of the board: clients that are told of changes because they keep copies. */
export const TRACKERS = 34;

/** Whether there are any, for threads that know nothing else of them. */
export function trackerLook({ board }: MessagesMemory): () => boolean {
  const words = new Int32Array(board);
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
    board: new SharedArrayBuffer(BOARD_WORDS * 4),
  };
}

/** The address space that `createMessagesMemory()` reserves. */
export function messagesReservationBytes(maxmemoryBytes: number): number {
  return tablesFor(maxmemoryBytes).reduce((sum, table) => sum + storeReservationBytes(table), 0);
}

/** `shardCount`: a power of two; each is looked at by itself where all names are listed. */
export function createNameMemory(maxBytes: number, shardCount: number): StoreMemory {
  return createStoreMemory(nameTable(maxBytes, shardCount));
}

function tablesFor(maxmemoryBytes: number): StoreOptions[] {
  const bytesMax = Math.max(TABLE_BYTES_MIN, maxmemoryBytes);
  return [
    nameTable(Math.min(bytesMax, CHANNEL_NAMES_BYTES_MAX), CHANNEL_SHARDS),
    nameTable(Math.min(bytesMax, CHANNEL_NAMES_BYTES_MAX), PATTERN_SHARDS),
    nameTable(Math.min(bytesMax, TRACKED_BYTES_MAX), TRACKED_SHARDS),
  ];
}

function nameTable(maxmemoryBytes: number, shardCount: number): StoreOptions {
  return { maxmemoryBytes, shardCount, maxValueBytes: 0, isKeysOnly: true };
}
