// The blocked clients of all workers, in shared memory: the keys that they wait for, their order,
// and the command to run for each when its key is ready.
//
// Each shard has a partition, guarded by the shard's lock. A client is registered while the shard
// in which it found nothing is still locked, so the next writer of the key sees it. Each wait has a
// unique number, its ticket, which is stored in one claim word. A thread ends the wait by
// atomically swapping the ticket for 0, so only one of a value, a timeout and a disconnect can end
// it. Only the worker that created a wait's entries frees them. It frees the first entry last,
// because that holds the claim word.
//
//   partition   end · free lists by size · first and last entry of each list
//   entry       header, then the length and bytes of each argument, padded to a multiple of 4
import { countInterest } from "../interests.ts";
import * as L from "../layout.ts";
import type { Shard } from "../shard.ts";

/**
 * The address space of one shard's partition, which is enough for 130,000 clients that wait for one
 * key.
 */
const PARTITION_BYTES = 2 ** 24;
/** With more shards than this, partitions shrink so that the table does not grow further. */
const PARTITIONS_MAX = 16;
/** The value types that clients can wait for. */
const AWAITED_TYPES = [L.TYPE_STRING, L.TYPE_LIST, L.TYPE_SORTED_SET, L.TYPE_STREAM];
const TICKET_COUNTER_AT = 0;
const HEADER_WORDS = 16;

// Word offsets in a partition.
const END_AT = 0;
const FREE_LISTS_AT = 1;
const SIZE_BITS_MIN = 4;
const SIZE_BITS_MAX = 17;
/** The number of linked entries. */
const COUNT_AT = 15;
const LISTS_AT = 16;
const LIST_COUNT = 1024;
const PARTITION_HEADER_WORDS = LISTS_AT + LIST_COUNT * 2;

// Word offsets in an entry.
const NEXT_AT = 0;
const PREVIOUS_AT = 1;
const SIZE_BITS_AT = 2;
/** The list that contains the entry, or 0 once it is unlinked. */
const LIST_AT = 3;
const HASH_AT = 4;
const DATABASE_AT = 5;
const TYPE_AT = 6;
const TICKET_AT = 7;
/** The offset of the claim word, which is in the wait's first entry. */
const CLAIM_OFFSET_AT = 8;
const CLAIM_WORD_AT = 9;
const WORKER_AT = 10;
const COMMAND_ROW_AT = 11;
const KEY_ARGUMENT_AT = 12;
const ARGUMENT_COUNT_AT = 13;
const ENTRY_HEADER_WORDS = 14;

export function waitTableBytes(shardCount: number): number {
  return Math.min(shardCount, PARTITIONS_MAX) * PARTITION_BYTES;
}

export function createWaitMemory(tableBytes: number): SharedArrayBuffer {
  return new SharedArrayBuffer(HEADER_WORDS * 4 + tableBytes);
}

/** A key with its hash, and the type of value that is awaited. */
export interface AwaitedKey {
  readonly hash: number;
  readonly database: number;
  readonly bytes: Uint8Array;
  readonly type: number;
}

/** A blocked client's registration for one of its keys. */
export interface WaitEntry {
  readonly key: AwaitedKey;
  readonly ticket: number;
  /** The first entry of the same wait, or 0 if this is the first. */
  readonly firstEntry: number;
  readonly worker: number;
  /** The index in the command table of the command to run. */
  readonly row: number;
  readonly args: readonly Uint8Array[];
  /** The index in `args` of the awaited key. */
  readonly keyArgument: number;
}

/** One thread's view of the table. An entry is identified by its offset, and 0 means none. */
export class WaitTable {
  readonly #words: Int32Array;
  readonly #bytes: Uint8Array;
  readonly #partitionWords: number;

  constructor(memory: SharedArrayBuffer, shardCount: number) {
    this.#words = new Int32Array(memory);
    this.#bytes = new Uint8Array(memory);
    this.#partitionWords = (this.#words.length - HEADER_WORDS) / shardCount;
  }

  /** Returns the next ticket. Tickets increase until they wrap, and are never 0. */
  takeTicket(): number {
    const ticket = (Atomics.add(this.#words, TICKET_COUNTER_AT, 1) + 1) | 0;
    return ticket === 0 ? this.takeTicket() : ticket;
  }

  // ---- with the shard locked --------------------------------------------------------------------

  /** Inserts a client in ticket order. Returns its entry, or 0 if the partition is full. */
  add(shard: Shard, entry: WaitEntry): number {
    const { key, ticket, args } = entry, words = this.#words;
    const size = args.reduce(
      (sum, { length }) => sum + 1 + ((length + 3) >>> 2),
      ENTRY_HEADER_WORDS,
    );
    const at = this.#allocate(shard, size);
    if (at === 0) return 0;
    const list = this.#listOf(shard, key.hash, key.type);
    words[at + HASH_AT] = key.hash;
    words[at + DATABASE_AT] = key.database;
    words[at + TYPE_AT] = key.type;
    words[at + TICKET_AT] = ticket;
    words[at + CLAIM_OFFSET_AT] = (entry.firstEntry === 0 ? at : entry.firstEntry) + CLAIM_WORD_AT;
    words[at + WORKER_AT] = entry.worker;
    words[at + COMMAND_ROW_AT] = entry.row;
    words[at + KEY_ARGUMENT_AT] = entry.keyArgument;
    words[at + ARGUMENT_COUNT_AT] = args.length;
    let word = at + ENTRY_HEADER_WORDS;
    for (const arg of args) {
      words[word] = arg.length;
      this.#bytes.set(arg, (word + 1) * 4);
      word += 1 + ((arg.length + 3) >>> 2);
    }
    let before = words[list + 1];
    while (before !== 0 && (words[before + TICKET_AT] - ticket | 0) > 0) {
      before = words[before + PREVIOUS_AT];
    }
    this.#link(at, list, before);
    if (entry.firstEntry === 0) Atomics.store(words, at + CLAIM_WORD_AT, ticket);
    countInterest(shard, key.hash, 1);
    words[this.#partitionOf(shard) + COUNT_AT]++;
    return at;
  }

  /** A quick check of whether any client may be waiting for a key with this hash. */
  mayAwait(shard: Shard, hash: number): boolean {
    if (this.#words[this.#partitionOf(shard) + COUNT_AT] === 0) return false;
    for (let i = 0; i < AWAITED_TYPES.length; i++) {
      if (this.#words[this.#listOf(shard, hash, AWAITED_TYPES[i])] !== 0) return true;
    }
    return false;
  }

  /** Whether any client waits for the key, for a value of any type. */
  isAwaited(shard: Shard, key: AwaitedKey): boolean {
    return this.mayAwait(shard, key.hash) &&
      AWAITED_TYPES.some((type) => this.first(shard, { ...key, type }) !== 0);
  }

  /** Returns the client that has waited longest for this key and type. */
  first(shard: Shard, key: AwaitedKey): number {
    return this.#findMatching(this.#words[this.#listOf(shard, key.hash, key.type)], key);
  }

  /** Returns the next client after `entry` that waits for the same key and type. */
  next(entry: number, key: AwaitedKey): number {
    return this.#findMatching(this.#words[entry + NEXT_AT], key);
  }

  /** Removes the entry from its list, if it is still linked. */
  unlink(shard: Shard, entry: number): void {
    const words = this.#words, list = words[entry + LIST_AT];
    if (list === 0) return;
    const next = words[entry + NEXT_AT], previous = words[entry + PREVIOUS_AT];
    words[previous === 0 ? list : previous + NEXT_AT] = next;
    words[next === 0 ? list + 1 : next + PREVIOUS_AT] = previous;
    words[entry + LIST_AT] = 0;
    countInterest(shard, words[entry + HASH_AT], -1);
    words[this.#partitionOf(shard) + COUNT_AT]--;
  }

  /** Frees an entry after its wait has ended. Only the worker that added it may call this. */
  free(shard: Shard, entry: number): void {
    this.unlink(shard, entry);
    const words = this.#words,
      list = this.#partitionOf(shard) + FREE_LISTS_AT + words[entry + SIZE_BITS_AT] - SIZE_BITS_MIN;
    words[entry + NEXT_AT] = words[list];
    words[list] = entry;
  }

  ticketOf(entry: number): number {
    return this.#words[entry + TICKET_AT];
  }

  workerOf(entry: number): number {
    return this.#words[entry + WORKER_AT];
  }

  rowOf(entry: number): number {
    return this.#words[entry + COMMAND_ROW_AT];
  }

  /** Returns copies of the command's arguments. */
  argsOf(entry: number): Uint8Array<ArrayBuffer>[] {
    const words = this.#words, args: Uint8Array<ArrayBuffer>[] = [];
    let word = entry + ENTRY_HEADER_WORDS;
    for (let i = 0; i < words[entry + ARGUMENT_COUNT_AT]; i++) {
      const start = (word + 1) * 4;
      args.push(new Uint8Array(this.#bytes.subarray(start, start + words[word])));
      word += 1 + ((words[word] + 3) >>> 2);
    }
    return args;
  }

  /** Whether two entries have the same command, and the same bytes as argument `index`. */
  sharesArgument(entry: number, other: number, index: number): boolean {
    const words = this.#words, bytes = this.#bytes;
    if (words[entry + COMMAND_ROW_AT] !== words[other + COMMAND_ROW_AT]) return false;
    const a = this.#argumentWord(entry, index), b = this.#argumentWord(other, index);
    if (words[a] !== words[b]) return false;
    for (let i = 4; i < 4 + words[a]; i++) if (bytes[a * 4 + i] !== bytes[b * 4 + i]) return false;
    return true;
  }

  // ---- at any time ------------------------------------------------------------------------------

  /**
   * Ends the entry's wait. Returns false if it had already ended. Workers other than the entry's
   * own must hold its shard's lock.
   */
  claim(entry: number, ticket: number): boolean {
    const words = this.#words;
    return Atomics.compareExchange(words, words[entry + CLAIM_OFFSET_AT], ticket, 0) === ticket;
  }

  // ---- lists and space --------------------------------------------------------------------------

  #findMatching(entry: number, { hash, database, bytes, type }: AwaitedKey): number {
    const words = this.#words;
    for (; entry !== 0; entry = words[entry + NEXT_AT]) {
      if (words[entry + HASH_AT] !== hash || words[entry + DATABASE_AT] !== database) continue;
      if (words[entry + TYPE_AT] === type && this.#hasKey(entry, bytes)) return entry;
    }
    return 0;
  }

  #hasKey(entry: number, key: Uint8Array): boolean {
    const words = this.#words, bytes = this.#bytes;
    const word = this.#argumentWord(entry, words[entry + KEY_ARGUMENT_AT]);
    if (words[word] !== key.length) return false;
    const start = (word + 1) * 4;
    for (let i = 0; i < key.length; i++) if (bytes[start + i] !== key[i]) return false;
    return true;
  }

  /** The word with an argument's length. Its bytes follow. */
  #argumentWord(entry: number, index: number): number {
    let word = entry + ENTRY_HEADER_WORDS;
    for (let i = 0; i < index; i++) word += 1 + ((this.#words[word] + 3) >>> 2);
    return word;
  }

  /** Returns the offset of the head and tail words of the list for this hash and type. */
  #listOf(shard: Shard, hash: number, type: number): number {
    const number = ((hash >>> shard.addressShift) + type) & (LIST_COUNT - 1);
    return this.#partitionOf(shard) + LISTS_AT + number * 2;
  }

  #link(entry: number, list: number, before: number): void {
    const words = this.#words, next = before === 0 ? words[list] : words[before + NEXT_AT];
    words[entry + LIST_AT] = list;
    words[entry + PREVIOUS_AT] = before;
    words[entry + NEXT_AT] = next;
    words[before === 0 ? list : before + NEXT_AT] = entry;
    words[next === 0 ? list + 1 : next + PREVIOUS_AT] = entry;
  }

  /** Allocates `size` words, rounded up to a power of two. Returns 0 if there is no space. */
  #allocate(shard: Shard, size: number): number {
    const words = this.#words, partition = this.#partitionOf(shard);
    const bits = Math.max(SIZE_BITS_MIN, 32 - Math.clz32(size - 1));
    if (bits > SIZE_BITS_MAX) return 0;
    const list = partition + FREE_LISTS_AT + bits - SIZE_BITS_MIN, free = words[list];
    if (free !== 0) {
      words[list] = words[free + NEXT_AT];
      return free;
    }
    const end = words[partition + END_AT] || PARTITION_HEADER_WORDS;
    if (end + 2 ** bits > this.#partitionWords) return 0;
    words[partition + END_AT] = end + 2 ** bits;
    words[partition + end + SIZE_BITS_AT] = bits;
    return partition + end;
  }

  #partitionOf({ number }: Shard): number {
    return HEADER_WORDS + number * this.#partitionWords;
  }
}
