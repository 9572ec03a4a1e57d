// The RDB encodings of sets, for DUMP and RESTORE.
//
//    2  count, member*          written, because every server reads it
//   11  an intset               small sets of integers: width (4) | count (4) | sorted integers
//   20  a listpack of members   other small sets, in Redis 7.2 and later, and Valkey
import { ByteRange } from "./byte_range.ts";
import { listpackElements } from "./listpack.ts";
import { bigIntegerText, integerText } from "./number_text.ts";
import { checkPackedCount, type RdbReader } from "./reader.ts";
import type { RdbWriter } from "./writer.ts";

const TYPE_SET = 2;
const TYPE_SET_INTSET = 11;
const TYPE_SET_LISTPACK = 20;
const INTSET_HEADER_BYTES = 8;

/** An iterator over members. It refers to them in place, to avoid copies. */
export interface MemberCursor {
  rewind(): void;
  /**
   * Advances to the next member, `bytes[start..end)`. `view` covers the same bytes. Returns false
   * at the end.
   */
  next(): boolean;
  readonly bytes: Uint8Array;
  readonly view: DataView;
  readonly start: number;
  readonly end: number;
}

/** The members of a payload, valid as long as the payload's bytes. There may be duplicates. */
export interface RestoredMembers extends MemberCursor {
  readonly count: number;
}

/** Whether a payload's type byte announces a set. */
export function isSetType(type: number): boolean {
  return type === TYPE_SET || type === TYPE_SET_INTSET || type === TYPE_SET_LISTPACK;
}

/** Reads the set after the type byte. Returns null if it is malformed or empty. */
export function readSet(reader: RdbReader, type: number): SetMembers | null {
  if (type === TYPE_SET) {
    const count = reader.length();
    // Each string takes at least one byte.
    if (count === null || count === 0 || count > reader.end - reader.at) return null;
    const members = new SetMembers(count, reader, []);
    return reader.skipStrings(count, new ByteRange()) < 0 ? null : members;
  }
  const packed = reader.string();
  if (packed === null) return null;
  const members = type === TYPE_SET_INTSET ? intsetElements(packed) : listpackElements(packed);
  return members === null || members.length === 0
    ? null
    : new SetMembers(members.length, null, members);
}

/** Writes the header that precedes the members. */
export function beginSet(writer: RdbWriter, count: number): void {
  writer.byte(TYPE_SET);
  writer.length(count);
}

/** Writes the cursor's remaining members. */
export function writeMembers(writer: RdbWriter, members: MemberCursor): void {
  while (members.next()) writer.string(members.bytes, members.start, members.end);
}

/** Members that are encoded as separate strings, or were unpacked from an intset or listpack. */
export class SetMembers extends ByteRange implements RestoredMembers {
  readonly #payloadStart: number;
  #at = 0;

  constructor(
    readonly count: number,
    readonly reader: RdbReader | null,
    readonly listed: readonly Uint8Array[],
  ) {
    super();
    this.#payloadStart = reader?.at ?? 0;
  }

  rewind(): void {
    this.#at = 0;
    this.reader?.rewindTo(this.#payloadStart);
  }

  next(): boolean {
    if (this.#at === this.count) return false;
    if (this.reader === null) this.copy(this.listed[this.#at]);
    else if (!this.reader.stringInto(this)) return false;
    this.#at++;
    return true;
  }
}

/** Decodes an intset. Returns null if it is malformed or not sorted. */
function intsetElements(packed: Uint8Array): Uint8Array[] | null {
  const view = new DataView(packed.buffer, packed.byteOffset, packed.length);
  if (packed.length < INTSET_HEADER_BYTES) return null;
  const size = view.getUint32(0, true), count = view.getUint32(4, true);
  if (size !== 2 && size !== 4 && size !== 8) return null;
  if (packed.length !== INTSET_HEADER_BYTES + count * size) return null;
  checkPackedCount(count);
  const numbers: Uint8Array[] = [];
  let before: number | bigint = -Infinity;
  for (let at = INTSET_HEADER_BYTES; at < packed.length; at += size) {
    const small = size === 2 ? view.getInt16(at, true) : view.getInt32(at, true);
    const number = size === 8 ? view.getBigInt64(at, true) : small;
    if (number <= before) return null;
    before = number;
    numbers.push(typeof number === "bigint" ? bigIntegerText(number) : integerText(number));
  }
  return numbers;
}
