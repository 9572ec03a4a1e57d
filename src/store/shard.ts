// One thread's view of a shard: typed arrays over its memory, and the results of the last lookup.
import { MAPPED_BYTES_MIN } from "../bytes/mapped_bytes.ts";
import { CacheRules } from "../config/cache_rules.ts";
import { type AccessClock, ADDED_PER_REPORT } from "./eviction/access_clock.ts";
import type { Account } from "./memory/account.ts";
import { windowWords } from "./eviction/admission_window.ts";
import type { Banks } from "./memory/bank.ts";
import type { ChangeListeners } from "./change_listeners.ts";
import { sketchBlocksMax, sketchEnd } from "./eviction/frequency_sketch.ts";
import * as L from "./layout.ts";
import type { SchemaTable } from "./rows/schema_table.ts";
import type { PlacementTable } from "./shared_state/placement_table.ts";

/** Arena bytes per bucket. With this ratio, the index can hold as many keys as fit in the arena. */
const BYTES_PER_BUCKET = 128;
/** Reserved buckets per flush stripe. A shard that is full of 100-byte keys has 20 in a stripe. */
const BUCKETS_PER_STRIPE = 16;

/** A region's offset is a multiple of this, which keeps the alignment that `layout.ts` assumes. */
const REGION_ALIGN_BYTES = 4096;
/**
 * The gap between shards: an odd number of cache lines. Without it all headers would have the same
 * offset in their pages, and compete for one set of the CPU's first-level cache.
 */
const GAP_BYTES = 3 * 64;
/**
 * Shards share a buffer up to this size. Linux refuses a single mapping that is larger than RAM and
 * swap.
 */
const BUFFER_BYTES_MAX = 2 ** 30;

/** One shard's range of a shared buffer. It can be posted to another thread. */
export interface ShardMemory {
  readonly bucketCount: number;
  readonly buffer: SharedArrayBuffer;
  readonly start: number;
}

/**
 * Returns the byte offsets of a shard's regions. They are, in order: header and buckets, expiry
 * index, watch table, flush stripes, two sets of bucket marks, admission sketch and window.
 */
function regionsOf(bucketCount: number) {
  const align = (bytes: number) => Math.ceil(bytes / REGION_ALIGN_BYTES) * REGION_ALIGN_BYTES;
  const reachBytes = bucketCount * BYTES_PER_BUCKET;
  const bounds = align((L.BUCKET_BASE + bucketCount * L.BUCKET_WORDS) * 4);
  const watches = bounds + align(L.ALIGN_BYTES + L.boundLevels(bucketCount)[3] * 8);
  const stripes = watches + align(L.WATCH_TABLE_BYTES);
  const marks = stripes + align(bucketCount / BUCKETS_PER_STRIPE * 2);
  const admission = marks + align(2 * bucketCount / 8);
  const end = admission + align((sketchEnd(reachBytes) + windowWords(reachBytes)) * 4);
  return { bounds, watches, stripes, marks, admission, end };
}

/** Returns the address space of one shard whose index is sized for `reachBytes` of records. */
export function shardBytes(reachBytes: number): number {
  return regionsOf(reachBytes / BYTES_PER_BUCKET).end + GAP_BYTES;
}

/**
 * Reserves `count` shards, each with an index for `reachBytes` of arena (a power of two, at most 1
 * GiB). Throws RangeError if the system refuses.
 */
export function createShardMemories(count: number, reachBytes: number): ShardMemory[] {
  const bucketCount = reachBytes / BYTES_PER_BUCKET, bytes = shardBytes(reachBytes);
  const shards: ShardMemory[] = [], perBuffer = Math.floor(BUFFER_BYTES_MAX / bytes);
  while (shards.length < count) {
    const shardsInBuffer = Math.min(perBuffer, count - shards.length);
    // Enforce a minimum size, so that the buffer gets its own mapping. The C library may serve a
    // shorter buffer from its heap and zero it, which makes all of it resident.
    const buffer = new SharedArrayBuffer(Math.max(shardsInBuffer * bytes, MAPPED_BYTES_MIN));
    for (let start = 0; start < shardsInBuffer * bytes; start += bytes) {
      const header = new Int32Array(buffer, start, L.HEADER_WORDS);
      header[L.BUCKETS] = L.INITIAL_BUCKETS;
      header[L.HIGH_MASK] = L.INITIAL_BUCKETS * 2 - 1;
      header[L.OVERFLOW_LOW] = bucketCount;
      header[L.ADDED_MASK] = ADDED_PER_REPORT - 1;
      shards.push({ bucketCount, buffer, start });
    }
  }
  return shards;
}

/** One shard's view of a bank. References that are stored in it lead to the shard's home bank. */
export interface ShardBank {
  readonly i32: Int32Array<SharedArrayBuffer>;
  readonly u8: Uint8Array<SharedArrayBuffer>;
  readonly view: DataView<SharedArrayBuffer>;
  readonly shard: Shard;
  readonly number: number;
  readonly firstPage: number;
}

export class Shard {
  /** The header. It is the same view as `buckets`, so that a lookup touches one object fewer. */
  readonly words: Int32Array<SharedArrayBuffer>;
  readonly buckets: Int32Array<SharedArrayBuffer>;
  /** The statistics in the header that can exceed 32 bits. */
  readonly counts: Float64Array<SharedArrayBuffer>;
  /** The access clocks in the buckets, which are the only data that a lock-free reader writes. */
  readonly clocks: Uint16Array<SharedArrayBuffer>;
  /**
   * The nodes of the expiry index: lower bounds of expiry times in Unix ms, starting with one leaf
   * per bucket.
   */
  readonly bounds: Float64Array<SharedArrayBuffer>;
  /** The offsets in `bounds` of the first, second and third level above the leaves. */
  readonly boundsFirst: number;
  readonly boundsSecond: number;
  readonly boundsThird: number;
  readonly pages: Int32Array<SharedArrayBuffer>;
  readonly i32: Int32Array<SharedArrayBuffer>;
  readonly f64: Float64Array<SharedArrayBuffer>;
  readonly u8: Uint8Array<SharedArrayBuffer>;
  readonly view: DataView<SharedArrayBuffer>;
  /** The change counters for WATCH. See `watch_table.ts`. */
  readonly watches: Int32Array<SharedArrayBuffer>;
  /** The flushed databases of each stripe. See `flush_stripes.ts`. */
  readonly stripes: Uint16Array<SharedArrayBuffer>;
  /** Each has one bit per primary bucket. See `bucket_marks.ts`. */
  readonly volatileMarks: Int32Array<SharedArrayBuffer>;
  readonly cacheMarks: Int32Array<SharedArrayBuffer>;
  /** The admission filter's estimates of how often keys are accessed. See `frequency_sketch.ts`. */
  readonly sketch: Int32Array<SharedArrayBuffer>;
  /** The most blocks of counters that `sketch` may grow to. */
  readonly sketchBlocksMax: number;
  /** The hashes of the newest keys, which await admission. See `admission_window.ts`. */
  readonly window: Int32Array<SharedArrayBuffer>;
  /** Masks that keep a torn bucket number or reference within its view. */
  readonly bucketMask: number;
  readonly unitMask: number;
  /** The mask that keeps a torn page number in range. */
  readonly pageMask: number;
  /** The bank (shared pool of pages) that holds this shard's records. */
  readonly home: ShardBank;
  /** The schema table, as the bank that holds the names of packed rows. */
  readonly schemaBank: ShardBank;
  /** The results of `bankAt()`. Most shards only ever use their home bank. */
  readonly #openedBanks: (ShardBank | undefined)[] = [];

  /**
   * Set by a lookup: the word index of the key's index slot. On a miss it is the empty slot where
   * the key would go, or 0 if the chain is full.
   */
  slot = 0;
  /** Set by a lookup that misses: the last bucket of the chain. */
  lastBucket = 0;
  /** Set by `sweepExpired()`: how overdue the oldest deleted key was, in ms. */
  lateMs = 0;
  /** This thread's version of the cache rules, which decide what may be evicted. */
  rules: CacheRules = CacheRules.NONE;
  /** Whether this thread has write-locked the shard through the `Store`. */
  isWriteLocked = false;
  /** Set by `hintedRecord()`: the byte offset of the value. */
  valueStart = 0;
  /** Set by `hintedField()`: the word index of the field's slot, or 0 in a packed row. */
  fieldSlot = 0;
  /** Set by `hintedField()`: the length of the value. */
  fieldBytes = 0;
  /** Set by `predictField()`: the word index of the field's probable entry, or 0. */
  entryWord = 0;
  /**
   * Memory that this thread has reserved for its next write, in 4 KiB units. See `grantPages()`.
   */
  grantedUnits = 0;
  /** Accesses that this thread has counted in the sketch but not yet added to the shared total. */
  unreportedUses = 0;

  /** The low `addressShift` bits of a hash select the shard, and the rest select the bucket. */
  constructor(
    readonly number: number,
    readonly addressShift: number,
    readonly account: Account,
    readonly accessClock: AccessClock,
    readonly listeners: ChangeListeners,
    readonly banks: Banks,
    readonly placements: PlacementTable,
    readonly schemas: SchemaTable,
    memory: ShardMemory,
    /** Shared by all shards; see `slot_counts.ts`. Null outside a cluster. */
    readonly slotCounts: Int32Array | null = null,
  ) {
    const { bucketCount, buffer, start } = memory, reachBytes = bucketCount * BYTES_PER_BUCKET;
    const regions = regionsOf(bucketCount), levels = L.boundLevels(bucketCount);
    this.buckets = new Int32Array(buffer, start, L.BUCKET_BASE + bucketCount * L.BUCKET_WORDS);
    this.words = this.buckets;
    this.counts = new Float64Array(buffer, start + L.COUNTS * 4, L.COUNTS_LENGTH);
    this.clocks = new Uint16Array(buffer, start, this.buckets.length * 2);
    this.bounds = new Float64Array(buffer, start + regions.bounds + L.ALIGN_BYTES, levels[3]);
    this.home = this.bankAt(number % banks.homeCount);
    const { i32, u8, view } = schemas;
    this.schemaBank = { i32, u8, view, shard: this, number: 0, firstPage: 0 };
    this.pages = banks.pages;
    this.i32 = this.home.i32;
    this.f64 = banks.f64[this.home.number];
    this.u8 = this.home.u8;
    this.view = this.home.view;
    this.watches = new Int32Array(buffer, start + regions.watches, L.WATCH_TABLE_BYTES / 4);
    this.stripes = new Uint16Array(
      buffer,
      start + regions.stripes,
      bucketCount / BUCKETS_PER_STRIPE,
    );
    const marks = new Int32Array(buffer, start + regions.marks, 2 * bucketCount / 32);
    this.volatileMarks = marks.subarray(0, marks.length / 2);
    this.cacheMarks = marks.subarray(marks.length / 2);
    this.bucketMask = bucketCount - 1;
    [this.boundsFirst, this.boundsSecond, this.boundsThird] = levels;
    this.sketch = new Int32Array(buffer, start + regions.admission, sketchEnd(reachBytes));
    this.sketchBlocksMax = sketchBlocksMax(reachBytes);
    this.window = new Int32Array(
      buffer,
      start + regions.admission + sketchEnd(reachBytes) * 4,
      windowWords(reachBytes),
    );
    this.unitMask = (1 << banks.pageShift) * L.PAGE_UNITS - 1;
    this.pageMask = (banks.u8.length << banks.pageShift) - 1;
  }

  /** Returns this shard's view of a bank. A torn number is masked. */
  bankAt(number: number): ShardBank {
    const { i32, u8, views, pageShift } = this.banks;
    number &= i32.length - 1;
    return this.#openedBanks[number] ??= {
      i32: i32[number],
      u8: u8[number],
      view: views[number],
      shard: this,
      number,
      firstPage: number << pageShift,
    };
  }
}
