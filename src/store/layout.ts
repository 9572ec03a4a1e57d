// The memory layout of a shard: offsets and flags of its header, buckets, pages and records.
//
// Shared memory is reserved once and becomes resident only as it fills. The allocator returns it 16
// bytes past a page boundary, so data that must be aligned to cache lines starts 48 bytes in.
// Without that offset, each bucket would span two cache lines.
import { DATABASE_COUNT } from "../limits.ts";

export const ALIGN_BYTES = 48;

// ---- shard header: indexes of int32 words -------------------------------------------------------
/** The seqlock. Bit 0 is the write lock, bit 1 the read lock, and the other bits count changes. */
export const LOCK = 0;
export const WAITERS = 1;
/** 1 if pending frees or resized hashes may have left free slots to compact. See `pending_frees.ts`. */
export const COMPACTION_DUE = 2;
/** Only in tests: the thread that holds the lock. See `lock_checks.ts`. */
export const LOCK_OWNER = 3;
/** The number of keys in the index, including FLUSHED_KEYS. */
export const ENTRIES = 4;
/**
 * The lowest overflow bucket. Overflow buckets are allocated downwards from the end of the bucket
 * region.
 */
export const OVERFLOW_LOW = 5;
export const OVERFLOW_FREE = 6;
export const OVERFLOW_USED = 7;
/** Index memory charged to the account, in 4 KiB units. */
export const INDEX_UNITS = 8;
/**
 * The number of listeners, watches, blocked clients and leases that must learn of this shard's
 * changes (see `interests.ts`). Every write checks it, so it shares a cache line with the lock.
 */
export const INTERESTS = 9;
/**
 * A mask that selects which insertions are reported to the eviction policy: those for which
 * `ADDED & ADDED_MASK` is 0. The mask is 0 while the admission filter is on, because the filter
 * must see every insertion.
 */
export const ADDED_MASK = 10;
/** The number of listeners for all keys. They are also counted in INTERESTS. */
export const LISTENERS = 11;
/** The number of compressed values. */
export const COMPRESSED = 12;
/** The memory that compression saves, in 8-byte units. */
export const COMPRESSED_UNITS = 13;
/** Pages of blocks that only the WAL or clients hold. They are not included in PAGES_USED. */
export const PAGES_UNKEYED = 14;
/** Head of the list of parts that await lazy freeing, or 0. See `lazy_free.ts`. */
export const LAZY_FREE_HEAD = 15;
/** Head of the list of the shard's slab pages and linked blocks, as page number + 1. */
export const OWN_PAGES = 16;
/** The resident index memory: the peak of INDEX_UNITS since unused memory was last released. */
export const INDEX_UNITS_PEAK = 17;
/** Pages that hold keys and values, including staged blocks. Changed atomically. */
export const PAGES_USED = 18;
export const SLAB_PAGES = 19;
/** Free slots in slab pages, in 8-byte units. This is what compaction could recover. */
export const FREE_SLOT_UNITS = 20;
/** The page that compaction is emptying (evacuating), as page number + 1, or 0 for none. */
export const EVACUATING = 21;
/** The offset in the page EVACUATING at which evacuation continues, in 8-byte units. */
export const EVACUATE_AT = 22;
/** The list of pages at which the search for a sparse page resumes. */
export const EVACUATE_SEARCH = 23;
/**
 * The number of expiry index leaves in use: one above the highest bucket that has had a key with a
 * TTL.
 */
export const BOUNDS_USED = 24;
/** The number of pins on the shard's blocks. */
export const PINNED = 25;
/** Counts of lock waits and of retried lock-free reads, two words each. See `atomic_count.ts`. */
export const LOCK_WAITS = 26;
export const READ_RETRIES = 28;
/** The number of keys that the volatile policies do not evict. See `evictable_keys.ts`. */
export const LASTING_KEYS = 30;
/** Wrapping count of insertions, which advances the access clock in batches. */
export const ADDED = 31;
export const DB_ENTRIES = 32;
export const DB_EXPIRING = DB_ENTRIES + DATABASE_COUNT;
/** For each size class, the head of its list of pages with free slots, as page number + 1. */
export const CLASS_HEADS = 64;
export const CLASSES_MAX = 96;
/** Likewise for the shard's slab pages in other banks. See `remote_slot.ts`. */
export const REMOTE_CLASS_HEADS = CLASS_HEADS + CLASSES_MAX;
/** Which databases have keys in each part of the index. See `database_groups.ts`. */
export const DATABASE_GROUPS = REMOTE_CLASS_HEADS + CLASSES_MAX;
export const GROUP_COUNT = 256;
export const WATCHED_KEYS = DATABASE_GROUPS + GROUP_COUNT;
/** The number of values in the disk cache. */
export const DISK_VALUES = WATCHED_KEYS + 1;
/** The total size of the values in the disk cache, in KiB. */
export const DISK_VALUE_KIB = WATCHED_KEYS + 2;
/** The estimated memory of the keys whose values are in the disk cache, in 8-byte units. */
export const DISK_KEY_UNITS = WATCHED_KEYS + 3;
/** The bytes beyond DISK_VALUE_KIB: 0 to 1,023. */
export const DISK_VALUE_REST = WATCHED_KEYS + 4;
/** The number of hashes whose names are in a schema. See `packed_row.ts`. */
export const PACKED_ROWS = WATCHED_KEYS + 5;
/** See `manifest_count.ts`. */
export const MANIFESTS_ADDED = WATCHED_KEYS + 6;
/** The number of flushed keys that are not freed yet. See `flushed_keys.ts`. */
export const FLUSHED_KEYS = WATCHED_KEYS + 13;
/** The stripe at which the freeing of flushed keys continues. */
export const NEXT_STRIPE = WATCHED_KEYS + 15;
/** The ID of the cache rules for which LASTING_KEYS and the next two counts are valid. */
export const RULES_ID = WATCHED_KEYS + 16;
/** The number of keys that cache rules protect from eviction. */
export const PROTECTED_KEYS = RULES_ID + 1;
/** The number of keys in declared caches. */
export const CACHE_KEYS = RULES_ID + 2;
/**
 * The number of primary buckets. Every lookup reads it and the next word, so they are in a cache
 * line of their own, which other workers' writes rarely invalidate.
 */
export const BUCKETS = RULES_ID + 12;
/** The lowest power of two above the number of primary buckets, minus one. */
export const HIGH_MASK = BUCKETS + 1;
/**
 * One bit for each database that may have flushed keys. Every lookup reads it too. While it is 0,
 * the stripes are not valid. See `flush_stripes.ts`.
 */
export const FLUSHED_DATABASES = BUCKETS + 14;
/** The number of flush stripes, a power of two, minus one. */
export const STRIPE_MASK = BUCKETS + 15;
/** The first word of the counts. */
export const COUNTS = BUCKETS + 16;
export const HEADER_WORDS = RULES_ID + 64;

// ---- counts: indexes of float64s, which do not wrap. They change under the write lock -----------
export const EXPIRED_COUNT = 0;
/** The number of expired keys that the background sweep has removed. */
export const EXPIRED_ACTIVELY = 1;
/** The number of expired hash fields that have been removed. */
export const EXPIRED_FIELDS = 2;
/** The number of expired hash fields that the background sweep has removed. */
export const EXPIRED_FIELDS_ACTIVELY = 3;
export const RECORDS_MOVED = 4;
export const LONG_CHAINS = 5;
/** The number of values ever queued for lazy freeing. */
export const LAZY_VALUES = 6;
/**
 * The value that LAZY_VALUES had when the queue was last empty. That many values are fully freed.
 */
export const LAZY_VALUES_FREED = 7;
/** What the names and TTLs of the packed rows would take in segments. */
export const SHARED_NAME_BYTES = 8;
/** The total size of the small hashes that were created or changed their form without being packed, or on a host. */
export const UNPACKED_BYTES = 9;
/** The number of members in integer sets, whose digits take more space in a file. */
export const INTEGER_MEMBERS = 10;
/** An upper bound on the members of sorted sets. It still includes those of deleted keys. */
export const SCORED_MEMBERS = 11;
export const COUNTS_LENGTH = 12;

// ---- buckets -----------------------------------------------------------------------------------
// A bucket is one cache line of 16 words: 6 hashes, the overflow bucket's number, 6 record
// references and 6 access clocks of 16 bits. A separate array of clocks would cost each read
// another cache line.
//
// The clocks are the only data that a lock-free reader writes. A write to a bucket that has since
// changed is harmless, because these bytes always hold clocks. Index memory never becomes arena
// memory, and a reused bucket has its clocks at the same offset.
export const BUCKET_WORDS = 16;
export const BUCKET_SLOTS = 6;
export const BUCKET_OVERFLOW = 6;
export const BUCKET_REFS = 7;
/** Offset of the first clock in a bucket, in 16-bit units. */
export const BUCKET_CLOCKS = 26;
/**
 * Word index of the first bucket. The header precedes it, and starts 48 bytes before the end of a
 * cache line.
 */
export const BUCKET_BASE = HEADER_WORDS + ALIGN_BYTES / 4;
export const INITIAL_BUCKETS = 16;

// ---- pages -------------------------------------------------------------------------------------
// Each 64 KiB page has a descriptor with the words below. A descriptor fills a cache line, because
// adjacent pages may belong to different shards.
export const PAGE_BYTES = 65_536;
export const PAGE_UNITS = PAGE_BYTES / 8;
export const PAGE_WORDS = 16;
/** The size class + 1 of a slab page, one of the KIND_ values, or 0 for a free page. */
export const PAGE_KIND = 0;
export const KIND_BLOCK = -1;
export const KIND_BLOCK_CONTINUATION = -2;
/** A pinned page that has left its block. See `page_pins.ts`. */
export const KIND_ORPHAN = -3;
/** An orphan that an edit has replaced, and that does not count against the memory of keys. */
export const KIND_REPLACED = -4;
/** In a slab page, the number of live slots. In a block's first page, the number of its pages. */
export const PAGE_LIVE = 1;
/** In a slab page, the first free slot or 0. In a block's first page, its BLOCK_ state. */
export const PAGE_SLOTS = 2;
/** In a slab page, the offset in units from which no slot has been allocated yet. */
export const PAGE_FILLED = 3;
/**
 * The next and previous page in the size class's list or the block's chain, as page number + 1. The
 * head of a list has the last page as its previous one.
 */
export const PAGE_NEXT = 4;
export const PAGE_PREVIOUS = 5;
/** The number of pins by readers and the WAL. */
export const PAGE_PINS = 6;
/** In a block's first page, the block's last page, as page number + 1. */
export const PAGE_LAST = 7;
/** The owning shard's number + 1, or 0 for a free page. */
export const PAGE_OWNER = 8;
/** Links in the shard's list of slab pages and blocks (OWN_PAGES), as page number + 1. */
export const PAGE_OWN_NEXT = 9;
export const PAGE_OWN_PREVIOUS = 10;
/** In a free page, 1 if its memory was returned to the operating system. */
export const PAGE_RELEASED = 11;
/** How many of the page's pins belong to the WAL. */
export const PAGE_WAL_PINS = 12;
export const BLOCK_STAGED = 1;
export const BLOCK_LINKED = 2;
/** The block holds a WAL record. */
export const BLOCK_WAL_RECORD = 4;
/** The block holds a value from a client whose command has not run yet. */
export const BLOCK_RECEIVED = 5;

// ---- arena: a reference (`ref`) is an offset in 8-byte units, and 0 means none ------------------
export const ARENA_BASE_UNITS = ALIGN_BYTES / 8;

// ---- records -----------------------------------------------------------------------------------
//   word 0              key length (16 bits) | flags (8) | database (4) | type (4)
//   word 1              value length in bytes
//   if FLAG_EXPIRY      float64: the expiry time in Unix ms, or 0 for none
//   key                 padded with zeros to whole words
//   if FLAG_MAX_AGE     float64: the time beyond which no TTL extends
//   if FLAG_SOFT_TTL    float64: the time at which the value becomes stale
//   value               or one word: a block's first page + 1, or a long string's first part
//
// In a free slot, word 0 is 0 and word 1 refers to the next free slot. The expiry time is optional
// because many caches have few TTLs, and it would waste 8 bytes of a 100-byte record.
export const RECORD_HEADER_BYTES = 8;
export const RECORD_HEADER_WORDS = 2;
export const EXPIRY_BYTES = 8;
// Value types. The WAL and snapshots use the same numbers. Each has a row in `value_types.ts`.
export const TYPE_STRING = 1;
export const TYPE_HASH = 2;
/** A part of a large value. Its owner refers to it, and the index does not. See `part.ts`. */
export const TYPE_PART = 3;
export const TYPE_SET = 4;
export const TYPE_SORTED_SET = 5;
export const TYPE_LIST = 6;
export const TYPE_STREAM = 7;
/** A JSON document, which is stored like a string. */
export const TYPE_JSON = 8;
export const TYPE_MASK = 15;
export const DATABASE_SHIFT = 4;
export const FLAG_BLOCK = 1 << 8;
export const FLAG_EXPIRY = 1 << 15;
/** The record has a soft TTL: the time at which its value becomes stale. */
export const FLAG_SOFT_TTL = 1 << 14;
export const SOFT_TTL_BYTES = 8;
/** `(header & FLAG_SOFT_TTL) >> SOFT_TTL_TO_BYTES` is the size of that field: 8 or 0. */
export const SOFT_TTL_TO_BYTES = 11;
/** The record has a maximum age. Shifting the flag by MAX_AGE_TO_BYTES gives that field's size. */
export const FLAG_MAX_AGE = 1 << 13;
export const MAX_AGE_TO_BYTES = 10;
/** The key is transient: it is written to neither the WAL nor snapshots. */
export const FLAG_TRANSIENT = 1 << 10;
/** The flags that only cache rules set. */
export const FLAGS_CACHE_RULE = FLAG_MAX_AGE | FLAG_TRANSIENT;
/**
 * Shifting FLAG_EXPIRY right by these amounts gives the size of the expiry field, in bytes or in
 * words.
 */
export const EXPIRY_TO_BYTES = 12;
export const EXPIRY_TO_WORDS = 14;
/**
 * The value has parts outside its record, which refers to them. See `value_types.ts`.
 */
export const FLAG_PARTS = 1 << 12;
/**
 * A string that is compressed or on disk. The record holds one word of plain length, then the
 * compressed bytes or the rest of a reference (`disk_reference.ts`).
 */
export const FLAG_ENCODED = 1 << 9;
/** The record has a disk reference. Without FLAG_ENCODED, the value is in memory too. */
export const FLAG_ON_DISK = 1 << 11;
export const DISK_REFERENCE_BYTES = 24;
/**
 * Set on a part that belongs to a long value (`long_value.ts`), not to a collection's structure.
 */
export const FLAG_VALUE_PART = 1 << 8;
/** With any of these flags, the record holds something other than plain inline bytes. */
export const FLAGS_INDIRECT = FLAG_BLOCK | FLAG_PARTS | FLAG_ENCODED | FLAG_ON_DISK;
export const KEY_SHIFT = 16;
/** The bits of word 0 that help identify a key: its length and database. */
export const KEY_NAME_MASK = 0xffff00f0 | 0;

/** Size of the reference that replaces a value stored outside its record. */
export const REFERENCE_BYTES = 4;
/** The longest value in a record or part. Hashes and compressed strings can reach this size. */
export const INLINE_VALUE_BYTES_MAX = 16_384;
/**
 * Longer uncompressed strings are stored in parts, and those above LONG_VALUE_BYTES_MAX in blocks.
 * With these limits, rounding up wastes at most a seventh of a value's size.
 */
export const PLAIN_VALUE_BYTES_MAX = 8_000;
export const LONG_VALUE_BYTES_MAX = 7 * PAGE_BYTES;
/** Readable bytes after the last page, so that a torn reference or length stays within the view. */
export const ARENA_SLACK_BYTES = 196_608;

// ---- watch table -------------------------------------------------------------------------------
// A bucket has 4 entries of 3 words: the key's hash, the number of watching sessions (0 if the
// entry is free), and a wrapping count of changes.
export const WATCH_ENTRY_WORDS = 3;
export const WATCH_BUCKET_ENTRIES = 4;
export const WATCH_BUCKETS = 256;
/** Offset of the interest counts that follow the table, one per bucket. See `interests.ts`. */
export const KEY_INTERESTS = WATCH_BUCKETS * WATCH_BUCKET_ENTRIES * WATCH_ENTRY_WORDS;
export const WATCH_TABLE_BYTES = (KEY_INTERESTS + WATCH_BUCKETS) * 4;

// ---- expiry index: a tree of earliest expiry times over the buckets -----------------------------
/** A node has 64 children, which fill 8 consecutive cache lines. */
export const BOUND_FAN_OUT_BITS = 6;
export const BOUND_FAN_OUT = 1 << BOUND_FAN_OUT_BITS;

/** Returns the offsets of the three levels above the leaves, and the total number of nodes. */
export function boundLevels(bucketCount: number): readonly [number, number, number, number] {
  const nodes = (count: number) =>
    Math.ceil(Math.max(count, BOUND_FAN_OUT) / BOUND_FAN_OUT) * BOUND_FAN_OUT;
  const first = nodes(bucketCount);
  const second = first + nodes(bucketCount >>> BOUND_FAN_OUT_BITS);
  const third = second + nodes(bucketCount >>> (2 * BOUND_FAN_OUT_BITS));
  return [first, second, third, third + nodes(bucketCount >>> (3 * BOUND_FAN_OUT_BITS))];
}

// ---- memory account: shared by all shards, in units of 4 KiB ------------------------------------
export const ACCOUNT_STRUCT_BYTES = 192;
export const ACCOUNT_USED = 0;
export const ACCOUNT_LIMIT = 1;
/**
 * Memory that RENAME, MOVE and JSON edits use temporarily for a copy. It is added to the limit until
 * they have freed the original.
 */
export const ACCOUNT_LENT = 2;
/**
 * The base of the overdraft: memory use is allowed to exceed this level or the limit, whichever is
 * higher. See `account.ts`.
 */
export const ACCOUNT_PLANNED = 3;
/** The most memory that keys can get from the reserved address space. */
export const ACCOUNT_CAPACITY = 4;
/** The memory in use after loading, or 0 once eviction has begun. */
export const ACCOUNT_LOADED = 5;
/** The part of ACCOUNT_USED that resident versions of tables take. It gives way to writes. */
export const ACCOUNT_RESIDENT = 6;
/** The part that the indexes of tables' files take, and those files in a tmpfs. */
export const ACCOUNT_TABLE_FILES = 7;
/** The memory that only the WAL holds. It does not count as used, and starts a new cache line. */
export const ACCOUNT_WAL = 16;
/** The limit on ACCOUNT_WAL, at which writers wait. */
export const ACCOUNT_WAL_MAX = 17;
/** The memory that only clients hold. It is not included in ACCOUNT_USED. */
export const ACCOUNT_CLIENTS = 18;
/** Index memory that is resident but unused. */
export const ACCOUNT_IDLE = 19;
/**
 * How much memory client buffers and unused index may take before it counts as used. The size of
 * the WAL ring has already been subtracted from this allowance.
 */
export const ACCOUNT_UNKEYED_MAX = 20;
/** The size of the WAL ring. */
export const ACCOUNT_RING = 21;
/**
 * The size of the blocks that the WAL has yet to write, whether or not a key still refers to them.
 */
export const ACCOUNT_UNWRITTEN = 22;
/** The limit on ACCOUNT_UNWRITTEN, at which writers wait. */
export const ACCOUNT_UNWRITTEN_MAX = 23;
/** The size of the pages of KIND_REPLACED. */
export const ACCOUNT_REPLACED = 31;
export const ACCOUNT_UNIT_BYTES = 4096;
export const PAGE_ACCOUNT_UNITS = PAGE_BYTES / ACCOUNT_UNIT_BYTES;
