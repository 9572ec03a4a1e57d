// Where everything lies in a shard's memory: header words, buckets, pages, records; numbers only.
//
// Every region is a SharedArrayBuffer of its own, reserved once and touched only as it fills.
// The allocator returns such memory 16 bytes past a page boundary, so everything that should keep to
// cache lines starts 48 bytes in (with it a bucket is one line, without it two).
import { DATABASE_COUNT } from "../limits.ts";

export const ALIGN_BYTES = 48;

// ---- header: Int32Array; the first line is what a reader needs -------------------------------------
/** Bit 0 changing, bit 1 held for reading, the rest counts changes. */
export const LOCK = 0;
export const WAITERS = 1;
/** Buckets addressed by hash now; `HIGH_MASK` is the next power of two above it, less one. */
export const BUCKETS = 2;
export const HIGH_MASK = 3;
export const ENTRIES = 4;
/** Overflow buckets lie at the far end of the bucket region and grow downwards. */
export const OVERFLOW_LOW = 5;
export const OVERFLOW_FREE = 6;
export const OVERFLOW_USED = 7;
/** Index memory charged to the account, in 4 KiB units. */
export const INDEX_UNITS = 8;
/** Interests in changes of this shard, see `interests.ts`: each change looks here, in the line that its lock has loaded. */
export const WATCHES = 9;
/** Which bits of ADDED have to be 0 for an added entry to be told of: of each one while uses are counted. */
export const ADDED_MASK = 10;
/** Those of WATCHES that are in every change, whatever its key. */
export const LISTENERS = 11;
/** Values that lie compressed, and what that saves, in 8-byte units. */
export const COMPRESSED = 12;
export const COMPRESSED_UNITS = 13;
/** Pages of blocks that no entry needs, held by the log or by clients: in use, but not part of PAGES_USED. */
export const PAGES_ASIDE = 14;
/** The first part of removed values that is not free yet, 0 for none; see `remnants.ts`. */
export const REMNANTS = 15;
/** Head of the list of the shard's slab pages and blocks, page + 1. */
export const OWN_PAGES = 16;
/** The peak of INDEX_UNITS since the unused part was last released: memory that is resident. */
export const INDEX_UNITS_MOST = 17;
/** Pages that entries need, those that are staged for them included. */
export const PAGES_USED = 18;
export const SLAB_PAGES = 19;
/** Freed slots inside slab pages, in 8-byte units: what moving records could win back. */
export const FREE_SLOT_UNITS = 20;
/** The page whose records are being moved out, page + 1, and the unit the move has reached. */
export const EVACUATING = 21;
export const EVACUATE_AT = 22;
/** The size class at which the search for a sparse page goes on. */
export const EVACUATE_SEARCH = 23;
/** One above the highest bucket that ever had a bound in the index of expiry. */
export const BOUNDS_USED = 24;
export const PINNED = 25;
export const EXPIRED_COUNT = 26;
export const RECORDS_MOVED = 27;
export const LONG_CHAINS = 28;
/** How often somebody waited for the lock, and a reader without lock had to repeat; by Atomics, and they wrap. */
export const LOCK_WAITS = 29;
export const READ_RETRIES = 30;
/** Entries added so far, of which the access clock is told now and then; wraps. */
export const ADDED = 31;
export const DB_ENTRIES = 32;
export const DB_EXPIRING = DB_ENTRIES + DATABASE_COUNT;
/** Per size class: head of the list of pages with room, page + 1. */
export const CLASS_HEADS = 64;
export const CLASSES_MAX = 96;
/** Which databases have entries in which part of the index; see `database_groups.ts`. */
export const DATABASE_GROUPS = CLASS_HEADS + CLASSES_MAX;
export const GROUP_COUNT = 256;
export const HEADER_WORDS = DATABASE_GROUPS + GROUP_COUNT;

// ---- buckets: 16 words = one line: 6 hashes, overflow bucket, 6 references, 6 clocks of 16 bits -----
// Clocks lie here and not in an array of their own, because that would be one more line for each read. They
// are all that a reader without lock stores into, and these bytes are never anything else: index memory
// never becomes arena memory, and a bucket that is freed and used again has its clocks in the same place.
export const BUCKET_WORDS = 16;
export const BUCKET_SLOTS = 6;
export const BUCKET_OVERFLOW = 6;
export const BUCKET_REFS = 7;
/** First clock of a bucket, in 16-bit units from the bucket. */
export const BUCKET_CLOCKS = 26;
/** The header's words lie before them, its first line in the 48 bytes before a cache line's end. */
export const BUCKET_BASE = HEADER_WORDS + ALIGN_BYTES / 4;
export const BUCKETS_AT_START = 16;

// ---- pages: 64 KiB; a cache line of description each, because neighbours may be of different shards ----
export const PAGE_BYTES = 65_536;
export const PAGE_UNITS = PAGE_BYTES / 8;
export const PAGE_WORDS = 16;
/** Size class + 1; or one of the values below; 0 when free. */
export const PAGE_KIND = 0;
export const KIND_BLOCK = -1;
export const KIND_BLOCK_MORE = -2;
/** Slab: live slots. Block's first page: pages in the chain. */
export const PAGE_LIVE = 1;
/** Slab: first free slot (a reference), 0 if none. Block's first page: its state. */
export const PAGE_SLOTS = 2;
/** Slab: units handed out at the end of the page so far. */
export const PAGE_FILLED = 3;
/** Block's first page: those of its pins that are the log's. */
export const PAGE_LOG_PINS = 3;
/** Next page of the class's list or the block's chain, page + 1; and the one before, which for the list's head is its last. */
export const PAGE_NEXT = 4;
export const PAGE_PREVIOUS = 5;
/** Block's first page: how often it is pinned, by readers and by the log; and the chain's last page, page + 1. */
export const PAGE_PINS = 6;
export const PAGE_LAST = 7;
/** The shard that has the page, its number + 1; 0 when free. */
export const PAGE_OWNER = 8;
/** Slab, and block's first page: neighbours in the list of what the shard has, page + 1. */
export const PAGE_OWN_NEXT = 9;
export const PAGE_OWN_PREVIOUS = 10;
/** Free page: 1 if its memory was returned to the operating system. */
export const PAGE_RELEASED = 11;
export const BLOCK_STAGED = 1;
export const BLOCK_LINKED = 2;
export const BLOCK_DEAD = 3;
/** Holds a group of effects for the log. */
export const BLOCK_OF_LOG = 4;
/** Being received from a client, or received: its command has not run. */
export const BLOCK_RECEIVED = 5;

// ---- arena: 8-byte units; a reference is a unit, 0 is none -----------------------------------------
export const ARENA_BASE_UNITS = ALIGN_BYTES / 8;

// ---- record ----------------------------------------------------------------------------------------
//   word 0   key bytes (16) | flags (8) | database (4) | type (4); 0 marks a free slot, whose word 1 is
//            the next free one
//   word 1   value length in bytes
//   with FLAG_EXPIRY, a float64: the moment it expires, in ms since 1970; 0 for never
//   then the key, padded with zeros to whole words
//   with FLAG_MAX_AGE, a float64: the time beyond which no TTL extends
//   with FLAG_SOFT_END, a float64: the time from which on the value is stale
//   then the value (or one word: the first page + 1 of a block, or the first part of a long string)
// Most entries of many caches never expire, and then 8 bytes of 100 would say so.
export const RECORD_HEADER_BYTES = 8;
export const RECORD_HEADER_WORDS = 2;
export const EXPIRY_BYTES = 8;
// Types of values, by the numbers that the log and snapshots use too. Each has a row in `value_types.ts`.
export const TYPE_STRING = 1;
export const TYPE_HASH = 2;
/** A slot of a large value: no entry refers to it, its owner does (see `part.ts`). */
export const TYPE_PART = 3;
export const TYPE_SET = 4;
export const TYPE_SORTED_SET = 5;
export const TYPE_LIST = 6;
export const TYPE_STREAM = 7;
/** Text of JSON, which is stored as strings are. */
export const TYPE_JSON = 8;
export const TYPE_MASK = 15;
export const DATABASE_SHIFT = 4;
export const FLAG_BLOCK = 1 << 8;
export const FLAG_EXPIRY = 1 << 15;
/** The record holds the time from which its value is stale. */
export const FLAG_SOFT_END = 1 << 14;
export const SOFT_END_BYTES = 8;
/** Shifts FLAG_SOFT_END to the bytes by which the value lies further back. */
export const SOFT_END_TO_BYTES = 11;
/** The record holds the end of its maximum age. MAX_AGE_TO_BYTES shifts the flag to the size of that field. */
export const FLAG_MAX_AGE = 1 << 13;
export const MAX_AGE_TO_BYTES = 10;
/** The key is in neither the WAL nor snapshots. */
export const FLAG_TRANSIENT = 1 << 10;
/** The state that only cache rules give a key. */
export const FLAGS_MARKED = FLAG_MAX_AGE | FLAG_TRANSIENT;
/** Shifts FLAG_EXPIRY to the bytes, and the words, by which the key lies further back. */
export const EXPIRY_TO_BYTES = 12;
export const EXPIRY_TO_WORDS = 14;
/** A value with parts outside its record, which says how to find them (of a hash: `hash/directory.ts`). */
export const FLAG_PARTS = 1 << 12;
/** A string of which the record holds its length, one word, and what its bytes were compressed to. */
export const FLAG_COMPRESSED = 1 << 9;
/** Of a part: it is one of a long value (see `long_value.ts`), and not one that its type has for itself. */
export const FLAG_OF_VALUE = 1 << 8;
/** With any of these the value is not what the type alone says. */
export const FLAGS_ELSEWHERE = FLAG_BLOCK | FLAG_PARTS | FLAG_COMPRESSED;
export const KEY_SHIFT = 16;
/** The part of word 0 that names a key: its length and database. */
export const KEY_NAME_MASK = 0xffff00f0 | 0;

/** What a record has of a value that is stored elsewhere. */
export const REFERENCE_BYTES = 4;
/** The most that a record, or a part, holds: hashes and compressed strings may be as long. */
export const INLINE_VALUE_BYTES_MAX = 16_384;
/** Plain strings above this are long values, in parts, and those above the next are blocks: rounding up takes a seventh at most. */
export const PLAIN_VALUE_BYTES_MAX = 8_000;
export const LONG_VALUE_BYTES_MAX = 7 * PAGE_BYTES;
/** Readable past the last page, so that a torn reference with torn lengths still lies in the view. */
export const ARENA_SLACK_BYTES = 196_608;

// ---- watches: a table of buckets, 4 entries of 3 words: hash, sessions that watch it (0: free), changes (wraps)
export const WATCH_ENTRY_WORDS = 3;
export const WATCH_BUCKET_ENTRIES = 4;
export const WATCH_BUCKETS = 256;
/** Behind them a count for each bucket: interests in its keys, of whatever kind. */
export const KEY_INTERESTS = WATCH_BUCKETS * WATCH_BUCKET_ENTRIES * WATCH_ENTRY_WORDS;
export const WATCH_TABLE_BYTES = (KEY_INTERESTS + WATCH_BUCKETS) * 4;

// ---- bounds of expiry: a tree over the buckets ------------------------------------------------------
/** Children of a cell: 8 cache lines, read in order. */
export const BOUND_FAN_OUT_BITS = 6;
export const BOUND_FAN_OUT = 1 << BOUND_FAN_OUT_BITS;

/** First cells of the levels above the leaves, for so many buckets, and the number of cells in all. */
export function boundLevels(bucketCount: number): readonly [number, number, number, number] {
  const cells = (count: number) =>
    Math.ceil(Math.max(count, BOUND_FAN_OUT) / BOUND_FAN_OUT) * BOUND_FAN_OUT;
  const first = cells(bucketCount);
  const second = first + cells(bucketCount >>> BOUND_FAN_OUT_BITS);
  const third = second + cells(bucketCount >>> (2 * BOUND_FAN_OUT_BITS));
  return [first, second, third, third + cells(bucketCount >>> (3 * BOUND_FAN_OUT_BITS))];
}

// ---- the account of memory, shared by all shards: units of 4 KiB -----------------------------------
export const ACCOUNT_BYTES = 192;
export const ACCOUNT_USED = 0;
export const ACCOUNT_LIMIT = 1;
/** What RENAME and MOVE hold only until they free the original. It raises the limit meanwhile. */
export const ACCOUNT_LENT = 2;
/** The limit for which memory was reserved, and how much that reservation can hold. */
export const ACCOUNT_PLANNED = 3;
export const ACCOUNT_CAPACITY = 4;
/** Beside what is used, in a cache line of their own: what only the log needs, its bound, and what only clients need. */
export const ACCOUNT_LOG = 16;
export const ACCOUNT_LOG_MAX = 17;
export const ACCOUNT_CLIENTS = 18;
/** Index memory that was touched and is not in use. */
export const ACCOUNT_IDLE = 19;
/** What may be beside entries until it counts as used; and the part of it that the log's ring takes. */
export const ACCOUNT_BESIDE_MAX = 20;
export const ACCOUNT_RING = 21;
/** Blocks that the log has yet to write, whoever else needs them; and their bound. */
export const ACCOUNT_UNWRITTEN = 22;
export const ACCOUNT_UNWRITTEN_MAX = 23;
export const ACCOUNT_UNIT_BYTES = 4096;
export const PAGE_ACCOUNT_UNITS = PAGE_BYTES / ACCOUNT_UNIT_BYTES;
