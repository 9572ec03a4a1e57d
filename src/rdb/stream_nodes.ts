// The entries of a stream in RDB, which are packed into nodes of a 16-byte ID and a listpack.
//
// A node's listpack starts with the numbers of live and deleted entries, and the field names of its
// first entry. Each entry then has its flags, its ID relative to the node's, its fields, and its
// number of elements. An entry with the same field names as the first stores only its values.
import { dataViewOf } from "../bytes/pooled_arrays.ts";
import { parseInteger } from "../bytes/number_format.ts";
import { StreamId } from "../bytes/stream_id.ts";
import { ByteRange } from "./byte_range.ts";
import { EntryCursor, type EntryString } from "./entry_cursor.ts";
import { ListpackCursor, textOf } from "./listpack.ts";
import { ListpackWriter } from "./listpack_writer.ts";
import type { RdbReader } from "./reader.ts";

export const ID_BYTES = 16;
/** Redis's default limits for one node. */
const NODE_ENTRIES_MAX = 100;
const NODE_BYTES_MAX = 4_096;
const DELETED = 1;
const SAME_FIELDS = 2;
const WORD_RANGE = 2 ** 32;
const INTEGER = /^-?\d{1,19}$/;
const decoder = new TextDecoder();

/** Reads an ID of ID_BYTES. */
export function idAt(view: DataView, at: number): StreamId {
  return new StreamId().set(
    view.getUint32(at),
    view.getUint32(at + 4),
    view.getUint32(at + 8),
    view.getUint32(at + 12),
  );
}

/** A node that is being filled. */
export class NodeWriter {
  /** The ID of the first entry. */
  readonly id: StreamId;
  readonly #listpack: ListpackWriter;
  /** The start and end of each field name in the listpack. */
  readonly #names: number[] = [];
  #count = 0;
  #estimatedBytes = 0;

  /** Starts a node with the cursor's current entry. `previous` suggests its size. */
  constructor(entry: EntryCursor, previous: NodeWriter | null) {
    const listpack = this.#listpack = new ListpackWriter(
      previous === null ? 0 : Math.min(previous.#listpack.length, NODE_BYTES_MAX),
    );
    this.id = entry.id.clone();
    listpack.integer(0);
    listpack.integer(0);
    listpack.integer(entry.stringCount >> 1);
    for (let i = 0; i < entry.stringCount; i += 2) {
      const { bytes, start, end } = entry.strings[i], at = listpack.string(bytes, start, end);
      this.#names.push(at, at + end - start);
    }
    listpack.integer(0);
    this.add(entry);
  }

  /** Appends the cursor's current entry. Returns false if it must start a new node. */
  add(entry: EntryCursor): boolean {
    const { id, strings, stringCount } = entry, first = this.id, listpack = this.#listpack;
    const ms = (id.msHigh - first.msHigh) * WORD_RANGE + (id.msLow - first.msLow);
    const seq = (id.seqHigh - first.seqHigh) * WORD_RANGE + (id.seqLow - first.seqLow);
    this.#estimatedBytes += entry.stringBytes + stringCount * 2 + 8;
    const isSafe = Number.isSafeInteger(ms) && Number.isSafeInteger(seq);
    const isFull = this.#count === NODE_ENTRIES_MAX || this.#estimatedBytes > NODE_BYTES_MAX;
    if (this.#count > 0 && (isFull || !isSafe)) return false;
    const isSame = this.#hasNamesOf(entry), fields = stringCount >> 1;
    listpack.integer(isSame ? SAME_FIELDS : 0);
    listpack.integer(ms);
    listpack.integer(seq);
    if (!isSame) listpack.integer(fields);
    for (let i = isSame ? 1 : 0; i < stringCount; i += isSame ? 2 : 1) {
      listpack.string(strings[i].bytes, strings[i].start, strings[i].end);
    }
    listpack.integer(isSame ? fields + 3 : fields * 2 + 4);
    this.#count++;
    return true;
  }

  #hasNamesOf({ strings, stringCount }: EntryCursor): boolean {
    const names = this.#names;
    if (stringCount !== names.length) return false;
    for (let i = 0; i < stringCount; i += 2) {
      if (!isEqual(strings[i], this.#listpack.bytes, names[i], names[i + 1])) return false;
    }
    return true;
  }

  /** Returns the listpack. */
  finish(): Uint8Array {
    this.#listpack.replaceFirst(this.#count);
    return this.#listpack.finish();
  }
}

function isEqual(
  { bytes, start, end }: EntryString,
  other: Uint8Array,
  at: number,
  otherEnd: number,
): boolean {
  if (end - start !== otherEnd - at) return false;
  while (start < end) if (bytes[start++] !== other[at++]) return false;
  return true;
}

/** The entries of a payload. `next()` also returns false at a malformed node. */
export class PackedEntries extends EntryCursor {
  /** Whether all the announced nodes were read. */
  isComplete = false;
  /** The number of entries, of their strings, and of the strings' bytes, once `isComplete`. */
  readonly totals = { entries: 0, strings: 0, bytes: 0 };
  readonly #reader: RdbReader;
  readonly #start: number;
  readonly #listpack = new ListpackCursor();
  /** The field names of the current node. */
  readonly #names: ByteRange[] = [];
  #nameCount = 0;
  /** The strings that the current entry stores itself, by their index in `strings`. */
  readonly #stored: ByteRange[] = [];
  #nodeId = this.id;
  #nodesRead = 0;
  #entriesLeft = 0;
  /** The result of `#readSum()`. */
  #high = 0;
  #low = 0;

  constructor(reader: RdbReader, readonly nodeCount: number) {
    super();
    this.#reader = reader;
    this.#start = reader.at;
  }

  rewind(): void {
    this.#reader.rewindTo(this.#start);
    this.#nodesRead = this.#entriesLeft = 0;
  }

  next(): boolean {
    for (;;) {
      while (this.#entriesLeft === 0) if (!this.#enterNode()) return this.#stop();
      this.#entriesLeft--;
      const flags = this.#readInteger();
      if (flags !== flags || !this.#readEntry((flags & SAME_FIELDS) !== 0)) return this.#stop();
      if ((flags & DELETED) === 0) break;
    }
    if (!this.isComplete) {
      this.totals.entries++;
      this.totals.strings += this.stringCount;
      this.totals.bytes += this.stringBytes;
    }
    return true;
  }

  /** Skips the rest of the node, so that too many elements are reported even if it is malformed. */
  #stop(): false {
    while (this.#listpack.next());
    return false;
  }

  #enterNode(): boolean {
    if (this.#nodesRead > 0 && !this.#listpack.isAtEnd) return false;
    if (this.#nodesRead === this.nodeCount) {
      this.isComplete = true;
      return false;
    }
    const id = this.#reader.string(), packed = id === null ? null : this.#reader.string();
    if (packed === null || !this.#listpack.open(packed) || id?.length !== ID_BYTES) return false;
    this.#nodesRead++;
    this.#nodeId = idAt(dataViewOf(id), 0);
    const count = this.#readInteger() + this.#readInteger(), nameCount = this.#readInteger();
    if (!(count >= 0 && nameCount >= 0 && count + nameCount < packed.length)) return false;
    this.#entriesLeft = count | 0;
    this.#nameCount = nameCount | 0;
    for (let i = 0; i < nameCount; i++) {
      if (!this.#listpack.nextInto(this.#names[i] ??= new ByteRange())) return false;
    }
    // A zero ends the node's master entry.
    return this.#readInteger() === 0;
  }

  #readEntry(hasSameFields: boolean): boolean {
    const first = this.#nodeId;
    if (!this.#readSum(first.msHighBits, first.msLowBits)) return false;
    const msHigh = this.#high, msLow = this.#low;
    if (!this.#readSum(first.seqHighBits, first.seqLowBits)) return false;
    this.id.set(msHigh, msLow, this.#high, this.#low);
    const fields = hasSameFields ? this.#nameCount : this.#readInteger();
    let count = 0;
    for (; count < fields * 2; count++) {
      const isShared = hasSameFields && count % 2 === 0;
      const string = isShared ? this.#names[count >> 1] : this.#stored[count] ??= new ByteRange();
      if (!isShared && !this.#listpack.nextInto(string)) return false;
      // It is usually the same object, and storing a reference costs a write barrier.
      if (this.strings[count] !== string) this.strings[count] = string;
    }
    this.stringCount = count;
    return fields >= 0 && this.#readInteger() > 0;
  }

  /** Reads an element as a number. Returns NaN if there is none, or if it is not an integer. */
  #readInteger(): number {
    const listpack = this.#listpack;
    if (!listpack.next()) return NaN;
    return listpack.isInt32 ? listpack.int32 : integerOf(textOf(listpack.value));
  }

  /** Adds the next element to a 64-bit number in two int32s. Returns false if it is not an integer. */
  #readSum(high: number, low: number): boolean {
    const listpack = this.#listpack;
    if (!listpack.next()) return false;
    if (!listpack.isInt32) return this.#addLong(high, low);
    const change = listpack.int32, sum = this.#low = low + change | 0;
    this.#high = high + (change >> 31) + (sum >>> 0 < low >>> 0 ? 1 : 0) | 0;
    return true;
  }

  #addLong(high: number, low: number): boolean {
    const text = decoder.decode(textOf(this.#listpack.value));
    if (!INTEGER.test(text)) return false;
    const sum = (BigInt(high) << 32n) + BigInt(low >>> 0) + BigInt(text);
    this.#high = Number(BigInt.asIntN(32, sum >> 32n));
    this.#low = Number(BigInt.asIntN(32, sum));
    return true;
  }
}

/** Parses an integer of up to 19 digits, or returns NaN. */
function integerOf(bytes: Uint8Array): number {
  const small = parseInteger(bytes, 0, bytes.length);
  if (small === small) return small;
  const text = decoder.decode(bytes);
  return INTEGER.test(text) ? Number(text) : NaN;
}
