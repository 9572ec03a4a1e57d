// Clients that wait for keys, of all workers, in shared memory: who waits for which key, in which order, and what is to be
// run for each once there is something. It knows no client and no command.
//
// Each shard has a part of the table, which its lock guards. So a client is entered while the shard in which it found nothing
// is still locked, and who changes a key there finds it. One word decides whose a client is: who exchanges its ticket for 0
// ends the wait, be it with a value, for its timeout, or because the client left. Entries are freed by the worker that made
// them alone, and the first of a wait, which holds that word, last.
//
//   part    end · free entries by size · first and last entry of each list
//   entry   head, then the command to run: for each argument its length and its bytes, to a multiple of 4
import { countInterest } from "../interests.ts";
import * as L from "../layout.ts";
import type { Shard } from "../shard.ts";

/** Address space per shard, enough for 130,000 clients that wait for one key. More than 16 shards divide the same total. */
const PART_BYTES = 2 ** 24;
const PARTS_MAX = 16;
/** What clients can wait for. */
const AWAITED_TYPES = [L.TYPE_STRING, L.TYPE_LIST, L.TYPE_SORTED_SET, L.TYPE_STREAM];
const TICKETS = 0;
const HEADER_WORDS = 16;

// Words of a part.
const END = 0;
const FREE = 1;
const SIZE_BITS_MIN = 4;
const SIZE_BITS_MAX = 17;
/** Entries that are in a list. */
const COUNT = 15;
const LISTS = 16;
const LIST_COUNT = 1024;
const PART_HEADER_WORDS = LISTS + LIST_COUNT * 2;

// Words of an entry.
const NEXT = 0;
const PREVIOUS = 1;
const SIZE_BITS = 2;
/** The list that it is in; 0: it is in none any more. */
const LIST = 3;
const HASH = 4;
const DATABASE = 5;
const TYPE = 6;
const TICKET = 7;
/** Where the word is that decides; of the first entry of a wait, its own. */
const CLAIM_AT = 8;
const CLAIM = 9;
const WORKER = 10;
const ROW = 11;
const KEY_ARGUMENT = 12;
const ARGUMENTS = 13;
const HEAD_WORDS = 14;

export function waitTableBytes(shardCount: number): number {
  return Math.min(shardCount, PARTS_MAX) * PART_BYTES;
}

export function createWaitMemory(tableBytes: number): SharedArrayBuffer {
  return new SharedArrayBuffer(HEADER_WORDS * 4 + tableBytes);
}

/** A key with its hash, as `KeyRange`; `type`: of the values that are waited for. */
export interface AwaitedKey {
  readonly hash: number;
  readonly database: number;
  readonly bytes: Uint8Array;
  readonly type: number;
}

/** A client that waits for one of its keys. */
export interface WaitEntry {
  readonly key: AwaitedKey;
  readonly ticket: number;
  /** The first entry of the same wait, 0 for this one. */
  readonly firstEntry: number;
  readonly worker: number;
  /** What is to be run: the row of the command, its arguments, and which of them is the key. */
  readonly row: number;
  readonly args: readonly Uint8Array[];
  readonly keyArgument: number;
}

/** One thread's view; a number stands for an entry, 0 for none. */
export class WaitTable {
  readonly #words: Int32Array;
  readonly #bytes: Uint8Array;
  readonly #partWords: number;

  constructor(memory: SharedArrayBuffer, shardCount: number) {
    this.#words = new Int32Array(memory);
    this.#bytes = new Uint8Array(memory);
    this.#partWords = (this.#words.length - HEADER_WORDS) / shardCount;
  }

  /** The next ticket: above all before it, until it wraps; never 0. */
  takeTicket(): number {
    const ticket = (Atomics.add(this.#words, TICKETS, 1) + 1) | 0;
    return ticket === 0 ? this.takeTicket() : ticket;
  }

  // ---- with the shard locked ------------------------------------------------------------------------

  /** Enters a client behind all with a lower ticket; 0: there is no space. */
  add(shard: Shard, entry: WaitEntry): number {
    const { key, ticket, args } = entry, words = this.#words;
    const size = args.reduce((sum, { length }) => sum + 1 + ((length + 3) >>> 2), HEAD_WORDS);
    const at = this.#allocate(shard, size);
    if (at === 0) return 0;
    const list = this.#listOf(shard, key.hash, key.type);
    words[at + HASH] = key.hash;
    words[at + DATABASE] = key.database;
    words[at + TYPE] = key.type;
    words[at + TICKET] = ticket;
    words[at + CLAIM_AT] = (entry.firstEntry === 0 ? at : entry.firstEntry) + CLAIM;
    words[at + WORKER] = entry.worker;
    words[at + ROW] = entry.row;
    words[at + KEY_ARGUMENT] = entry.keyArgument;
    words[at + ARGUMENTS] = args.length;
    let word = at + HEAD_WORDS;
    for (const arg of args) {
      words[word] = arg.length;
      this.#bytes.set(arg, (word + 1) * 4);
      word += 1 + ((arg.length + 3) >>> 2);
    }
    let before = words[list + 1];
    while (before !== 0 && (words[before + TICKET] - ticket | 0) > 0) {
      before = words[before + PREVIOUS];
    }
    this.#link(at, list, before);
    if (entry.firstEntry === 0) Atomics.store(words, at + CLAIM, ticket);
    countInterest(shard, key.hash, 1);
    words[this.#partOf(shard) + COUNT]++;
    return at;
  }

  /** Whether anybody may wait for a key with this hash: a few looks, and nobody does as a rule. */
  mayAwait(shard: Shard, hash: number): boolean {
    if (this.#words[this.#partOf(shard) + COUNT] === 0) return false;
    for (let i = 0; i < AWAITED_TYPES.length; i++) {
      if (this.#words[this.#listOf(shard, hash, AWAITED_TYPES[i])] !== 0) return true;
    }
    return false;
  }

  /** Whether anybody waits for the key, for a value of any type. */
  isAwaited(shard: Shard, key: AwaitedKey): boolean {
    return AWAITED_TYPES.some((type) => this.first(shard, { ...key, type }) !== 0);
  }

  /** The client that has waited longest for a value of this type at the key. */
  first(shard: Shard, key: AwaitedKey): number {
    return this.#matching(this.#words[this.#listOf(shard, key.hash, key.type)], key);
  }

  /** The one behind `entry`. */
  next(entry: number, key: AwaitedKey): number {
    return this.#matching(this.#words[entry + NEXT], key);
  }

  /** Takes the entry out of its list, if it is in one: nobody comes upon it any more. */
  unlink(shard: Shard, entry: number): void {
    const words = this.#words, list = words[entry + LIST];
    if (list === 0) return;
    const next = words[entry + NEXT], previous = words[entry + PREVIOUS];
    words[previous === 0 ? list : previous + NEXT] = next;
    words[next === 0 ? list + 1 : next + PREVIOUS] = previous;
    words[entry + LIST] = 0;
    countInterest(shard, words[entry + HASH], -1);
    words[this.#partOf(shard) + COUNT]--;
  }

  /** For the worker that has entered it, once the wait is over. */
  free(shard: Shard, entry: number): void {
    this.unlink(shard, entry);
    const words = this.#words,
      list = this.#partOf(shard) + FREE + words[entry + SIZE_BITS] - SIZE_BITS_MIN;
    words[entry + NEXT] = words[list];
    words[list] = entry;
  }

  ticketOf(entry: number): number {
    return this.#words[entry + TICKET];
  }

  workerOf(entry: number): number {
    return this.#words[entry + WORKER];
  }

  rowOf(entry: number): number {
    return this.#words[entry + ROW];
  }

  /** Copies of the arguments of what is to be run. */
  argsOf(entry: number): Uint8Array<ArrayBuffer>[] {
    const words = this.#words, args: Uint8Array<ArrayBuffer>[] = [];
    let word = entry + HEAD_WORDS;
    for (let i = 0; i < words[entry + ARGUMENTS]; i++) {
      const start = (word + 1) * 4;
      args.push(new Uint8Array(this.#bytes.subarray(start, start + words[word])));
      word += 1 + ((words[word] + 3) >>> 2);
    }
    return args;
  }

  /** Whether two entries have the same command, and the same bytes as argument `index`. */
  sharesArgument(entry: number, other: number, index: number): boolean {
    const words = this.#words, bytes = this.#bytes;
    if (words[entry + ROW] !== words[other + ROW]) return false;
    const a = this.#argumentWord(entry, index), b = this.#argumentWord(other, index);
    if (words[a] !== words[b]) return false;
    for (let i = 4; i < 4 + words[a]; i++) if (bytes[a * 4 + i] !== bytes[b * 4 + i]) return false;
    return true;
  }

  // ---- at any time ----------------------------------------------------------------------------------

  /** Ends the wait that the entry belongs to; false: it had ended. For its own worker, or with the entry's shard locked. */
  claim(entry: number, ticket: number): boolean {
    const words = this.#words;
    return Atomics.compareExchange(words, words[entry + CLAIM_AT], ticket, 0) === ticket;
  }

  // ---- lists and space ------------------------------------------------------------------------------

  #matching(entry: number, { hash, database, bytes, type }: AwaitedKey): number {
    const words = this.#words;
    for (; entry !== 0; entry = words[entry + NEXT]) {
      if (words[entry + HASH] !== hash || words[entry + DATABASE] !== database) continue;
      if (words[entry + TYPE] === type && this.#hasKey(entry, bytes)) return entry;
    }
    return 0;
  }

  #hasKey(entry: number, key: Uint8Array): boolean {
    const words = this.#words, bytes = this.#bytes;
    const word = this.#argumentWord(entry, words[entry + KEY_ARGUMENT]);
    if (words[word] !== key.length) return false;
    const start = (word + 1) * 4;
    for (let i = 0; i < key.length; i++) if (bytes[start + i] !== key[i]) return false;
    return true;
  }

  /** The word with an argument's length. Its bytes follow. */
  #argumentWord(entry: number, index: number): number {
    let word = entry + HEAD_WORDS;
    for (let i = 0; i < index; i++) word += 1 + ((this.#words[word] + 3) >>> 2);
    return word;
  }

  /** The first of the two words of a list: of keys with this hash, and others. */
  #listOf(shard: Shard, hash: number, type: number): number {
    const number = ((hash >>> shard.addressShift) + type) & (LIST_COUNT - 1);
    return this.#partOf(shard) + LISTS + number * 2;
  }

  #link(entry: number, list: number, before: number): void {
    const words = this.#words, next = before === 0 ? words[list] : words[before + NEXT];
    words[entry + LIST] = list;
    words[entry + PREVIOUS] = before;
    words[entry + NEXT] = next;
    words[before === 0 ? list : before + NEXT] = entry;
    words[next === 0 ? list + 1 : next + PREVIOUS] = entry;
  }

  /** Space of so many words, or more: sizes are powers of two. */
  #allocate(shard: Shard, size: number): number {
    const words = this.#words, part = this.#partOf(shard);
    const bits = Math.max(SIZE_BITS_MIN, 32 - Math.clz32(size - 1));
    if (bits > SIZE_BITS_MAX) return 0;
    const list = part + FREE + bits - SIZE_BITS_MIN, free = words[list];
    if (free !== 0) {
      words[list] = words[free + NEXT];
      return free;
    }
    const end = words[part + END] || PART_HEADER_WORDS;
    if (end + 2 ** bits > this.#partWords) return 0;
    words[part + END] = end + 2 ** bits;
    words[part + end + SIZE_BITS] = bits;
    return part + end;
  }

  #partOf({ number }: Shard): number {
    return HEADER_WORDS + number * this.#partWords;
  }
}
