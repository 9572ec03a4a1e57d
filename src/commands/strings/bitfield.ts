// BITFIELD and BITFIELD_RO: integers of 1 to 64 bits at any bit offset of a string.
import {
  BIT_OFFSET,
  BITFIELD_OVERFLOW,
  BITFIELD_READ_ONLY,
  BITFIELD_TYPE,
  NOT_AN_INTEGER,
  SYNTAX,
} from "../../protocol/error_replies.ts";
import { parseBigInteger, parseInteger } from "../../bytes/number_format.ts";
import {
  byteAt,
  FlatBytes,
  locatorOf,
  type PieceLocator,
  setByte,
} from "../../bytes/piecewise_bytes.ts";
import { INLINE_VALUE_BYTES_MAX } from "../../store/store.ts";
import { CHANGE, defineCommands, type Invocation, isWord, keyAt, READ } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";

type Overflow = "WRAP" | "SAT" | "FAIL";

interface Operation {
  readonly name: "GET" | "SET" | "INCRBY";
  readonly isSigned: boolean;
  readonly bits: number;
  /** The field's offset in bits. */
  readonly offset: number;
  readonly operand: bigint;
  readonly overflow: Overflow;
}

interface Bitmap {
  readonly cursor: PieceLocator;
  readonly lengthBytes: number;
}

const OVERFLOWS: readonly Overflow[] = ["WRAP", "SAT", "FAIL"];
const NAMES = ["GET", "SET", "INCRBY"] as const;
/** As in Redis, any offset within 512 MiB may be read, regardless of the value size limit. */
const BIT_OFFSETS_MAX = 2 ** 32;
/** The characters `i`, `u` and `#`. */
const SIGNED = 105, UNSIGNED = 117, FIELD_INDEX = 35;
/** A wider field is read and written in two parts. */
const WORD_BITS = 32;
const NO_VALUE = locatorOf(new FlatBytes(new Uint8Array(0)));

/** The most that the WAL needs for a changed range, in addition to its key and its bytes. */
const RANGE_EFFECT_BYTES = 64;

interface ByteRange {
  readonly from: number;
  to: number;
}

/**
 * BITFIELD key [GET type offset | [OVERFLOW WRAP | SAT | FAIL] SET type offset value | INCRBY type
 * offset n ...]
 */
function bitfield(c: CommandContext): void {
  const operations = readOperations(c, false);
  if (operations === null) return;
  const exists = c.findForWrite(1) !== 0;
  if (exists && !c.requireString()) return;
  const ranges = writtenRanges(operations, RANGE_EFFECT_BYTES + c.argLength(1));
  const bytesMin = ranges.at(-1)?.to ?? 0;
  if (bytesMin > c.services.settings.valueBytesMax) return c.reply.error(BIT_OFFSET);
  const grows = bytesMin > (exists ? c.valueBytes : 0);
  if (bytesMin > 0 ? !openRanges(c, ranges) : exists && c.openRead() < 0) return;
  c.reply.array(operations.length);
  const bitmap = bitmapOf(c);
  let hasChanged = false;
  for (const operation of operations) {
    const old = readField(bitmap, operation);
    if (operation.name === "GET") {
      c.reply.bigInteger(old);
      continue;
    }
    const wanted = operation.name === "INCRBY"
      ? old + operation.operand
      // As in Redis, a negative value for an unsigned field wraps to a large one.
      : operation.isSigned
      ? operation.operand
      : BigInt.asUintN(64, operation.operand);
    const value = applyOverflow(wanted, operation);
    if (value === null) {
      c.reply.nil();
      continue;
    }
    writeField(bitmap, operation, value);
    if (grows || value !== old) hasChanged = true;
    c.reply.bigInteger(operation.name === "SET" ? old : value);
  }
  if (hasChanged || grows) {
    for (const { from, to } of ranges) c.string.changed(1, from, to);
  }
  // As in Redis, there is no event if the value grew but every operation failed.
  if (hasChanged) c.notify("setbit", 1);
}

/** Returns the bytes that the operations write, in order. Gaps of up to `gapBytes` are included. */
function writtenRanges(operations: readonly Operation[], gapBytes: number): ByteRange[] {
  const writes = operations.filter(({ name }) => name !== "GET");
  const ranges: ByteRange[] = [];
  if (writes.length > 1) writes.sort((a, b) => a.offset - b.offset);
  for (const { offset, bits } of writes) {
    const from = Math.floor(offset / 8);
    const to = Math.ceil((offset + bits) / 8);
    const last = ranges.at(-1);
    if (last === undefined || from > last.to + gapBytes) ranges.push({ from, to });
    else last.to = Math.max(last.to, to);
  }
  return ranges;
}

/** Reserves WAL space for the ranges, each of which repeats the key, and opens them for writing. */
function openRanges(c: CommandContext, ranges: readonly ByteRange[]): boolean {
  let logBytes = INLINE_VALUE_BYTES_MAX;
  for (const { from, to } of ranges) {
    if (!c.string.openRange(from, to)) return false;
    logBytes += RANGE_EFFECT_BYTES + c.argLength(1) + 2 * (to - from);
  }
  const { from, to } = ranges.at(-1)!;
  const isReserved = ranges.length === 1 && to - from <= INLINE_VALUE_BYTES_MAX;
  return (isReserved || c.hasLogSpace(logBytes)) && c.string.openString(1, from, to);
}

/** BITFIELD_RO key [GET type offset ...] */
function bitfieldRo(c: CommandContext): void {
  const operations = readOperations(c, true);
  if (operations === null) return;
  if (c.find(1) !== 0 && (!c.requireString() || c.openPart() < 0)) return;
  c.reply.array(operations.length);
  const bitmap = bitmapOf(c);
  for (const operation of operations) c.reply.bigInteger(readField(bitmap, operation));
}

/** Parses the operations. Returns null after replying with an error. */
function readOperations(c: CommandContext, isReadOnly: boolean): Operation[] | null {
  const operations: Operation[] = [];
  let overflow: Overflow = "WRAP", hasChange = false;
  const fail = (text: string) => (c.reply.error(text), null);
  for (let i = 2; i < c.argCount;) {
    const left = c.argCount - i - 1;
    if (c.argIs(i, "OVERFLOW") && left >= 1) {
      const parsed = OVERFLOWS.find((each) => c.argIs(i + 1, each));
      if (parsed === undefined) return fail(BITFIELD_OVERFLOW);
      overflow = parsed;
      i += 2;
      continue;
    }
    const name = NAMES.find((each) => c.argIs(i, each));
    if (name === undefined || left < (name === "GET" ? 2 : 3)) return fail(SYNTAX);
    const type = readType(c, i + 1);
    if (type === null) return fail(BITFIELD_TYPE);
    const offset = readOffset(c, i + 2, type.bits);
    if (offset < 0) return fail(BIT_OFFSET);
    let operand: bigint | null = 0n;
    if (name !== "GET") {
      hasChange = true;
      operand = parseBigInteger(c.bytes, c.argStart(i + 3), c.argEnd(i + 3));
      if (operand === null) return fail(NOT_AN_INTEGER);
    }
    operations.push({ name, isSigned: type.isSigned, bits: type.bits, offset, operand, overflow });
    i += name === "GET" ? 3 : 4;
  }
  return isReadOnly && hasChange ? fail(BITFIELD_READ_ONLY) : operations;
}

/** Parses a type from `i1` to `i64` or `u1` to `u63`. Returns null for anything else. */
function readType(c: CommandContext, index: number): { isSigned: boolean; bits: number } | null {
  const start = c.argStart(index), letter = c.bytes[start], isSigned = letter === SIGNED;
  const bits = c.argLength(index) < 2 ? NaN : parseInteger(c.bytes, start + 1, c.argEnd(index));
  const isValid = (isSigned || letter === UNSIGNED) && bits >= 1 && bits <= (isSigned ? 64 : 63);
  return isValid ? { isSigned, bits } : null;
}

/**
 * Parses a bit offset, where `#n` means n times the field width. Returns −1 if it is invalid or too
 * large.
 */
function readOffset(c: CommandContext, index: number, bits: number): number {
  const start = c.argStart(index);
  const isFieldIndex = c.argLength(index) > 0 && c.bytes[start] === FIELD_INDEX;
  const parsed = parseInteger(c.bytes, isFieldIndex ? start + 1 : start, c.argEnd(index));
  const offset = isFieldIndex ? parsed * bits : parsed;
  return offset >= 0 && offset < BIT_OFFSETS_MAX ? offset : -1;
}

function bitmapOf(c: CommandContext): Bitmap {
  const exists = c.ref !== 0;
  return { cursor: exists ? c.cursor() : NO_VALUE, lengthBytes: exists ? c.valueBytes : 0 };
}

/** Returns up to WORD_BITS bits as an int32. Bits past the end of the value are zero. */
function readBits({ cursor, lengthBytes }: Bitmap, offset: number, bits: number): number {
  let word = 0;
  for (let at = Math.floor(offset / 8), left = 8 - (offset & 7); bits > 0; at++, left = 8) {
    const byte = at < lengthBytes ? byteAt(cursor, at) : 0, count = Math.min(left, bits);
    word = word << count | byte >> (left - count) & ((1 << count) - 1);
    bits -= count;
  }
  return word;
}

/** Writes the lowest `bits` bits of `word`. */
function writeBits({ cursor }: Bitmap, offset: number, bits: number, word: number): void {
  for (let at = Math.floor(offset / 8), left = 8 - (offset & 7); bits > 0; at++, left = 8) {
    const count = Math.min(left, bits), shift = left - count, mask = ((1 << count) - 1) << shift;
    bits -= count;
    setByte(cursor, at, byteAt(cursor, at) & ~mask | word >> bits << shift & mask);
  }
}

function readField(bitmap: Bitmap, { offset, bits, isSigned }: Operation): bigint {
  const highBits = bits > WORD_BITS ? bits - WORD_BITS : bits, unused = WORD_BITS - highBits;
  const word = readBits(bitmap, offset, highBits);
  const high = BigInt(isSigned ? word << unused >> unused : word >>> 0);
  if (bits <= WORD_BITS) return high;
  return high << 32n | BigInt(readBits(bitmap, offset + highBits, WORD_BITS) >>> 0);
}

function writeField(bitmap: Bitmap, { offset, bits }: Operation, value: bigint): void {
  const highBits = Math.max(0, bits - WORD_BITS);
  if (highBits > 0) writeBits(bitmap, offset, highBits, Number(value >> 32n));
  writeBits(bitmap, offset + highBits, bits - highBits, Number(BigInt.asIntN(32, value)));
}

/** Applies the overflow policy to `wanted`. Returns null if it overflows under FAIL. */
function applyOverflow(wanted: bigint, { bits, isSigned, overflow }: Operation): bigint | null {
  const wrapped = isSigned ? BigInt.asIntN(bits, wanted) : BigInt.asUintN(bits, wanted);
  if (overflow === "WRAP" || wrapped === wanted) return wrapped;
  if (overflow === "FAIL") return null;
  const limit = 1n << BigInt(isSigned ? bits - 1 : bits);
  return wanted > 0n ? limit - 1n : isSigned ? -limit : 0n;
}

/** Returns BITFIELD's key flags. The key is read-only if all operations are GET or OVERFLOW. */
function bitfieldKeyFlags({ batch, first, argCount }: Invocation): string {
  const end = first + argCount;
  for (let at = first + 2; at < end;) {
    if (isWord(batch, at, "GET") && at + 2 < end) at += 3;
    else if (isWord(batch, at, "OVERFLOW") && at + 1 < end) at += 2;
    else return "RW access update";
  }
  return "RO access";
}

export const BITFIELD_COMMANDS = defineCommands("bitmap", [
  {
    name: "bitfield",
    syntax: "key [operation(GET=encoding_offset(encoding offset:integer) | " +
      "write([OVERFLOW=wrap_sat_fail(WRAP | SAT | FAIL)] " +
      "write_operation(SET=encoding_offset_value(encoding offset:integer value:integer) | " +
      "INCRBY=encoding_offset_increment(encoding offset:integer increment:integer))))...]",
    keys: [keyAt(1, "RW access update variable_flags", bitfieldKeyFlags)],
    kind: CHANGE,
    flags: ["denyoom"],
    since: "3.2.0",
    complexity: "O(1)",
    summary: "Read, set and increment integers of any bit width in a string",
    run: bitfield,
  },
  {
    name: "bitfield_ro",
    syntax: "key [{GET=encoding_offset(encoding offset:integer)}...]",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["fast"],
    since: "6.0.0",
    complexity: "O(1)",
    summary: "Read integers of any bit width in a string",
    run: bitfieldRo,
  },
]);
