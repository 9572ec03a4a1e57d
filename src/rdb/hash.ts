// A hash as DUMP gives it and RESTORE takes it; knows neither the store nor what lies around it in a payload.
//
// 4: count, (name, value)*                          all that Redis 7.0 needs, and so what is written if it serves
// 13: a ziplist of names and values                 how servers before Redis 7.0 write small ones
// 16: a listpack of names and values                how Redis 7.0 and Valkey write them
// 22: count, (name, value, expiry time)*            of Valkey 9: −1 for a field that does not expire
// 24: moment, count, (time, name, value)*           of Redis 7.4: time is 1 + ms after the moment, 0 for no end
// 25: moment, a listpack of names, values, moments  the same of small ones
import { fromWallMs, toWallMs } from "../clock.ts";
import { parseInteger } from "../bytes/number_format.ts";
import type { PiecewiseBytes } from "../bytes/piecewise_bytes.ts";
import { ByteRange } from "./byte_range.ts";
import { listpackElements } from "./listpack.ts";
import { ziplistElements } from "./ziplist.ts";
import { RdbReader } from "./reader.ts";
import type { RdbWriter } from "./writer.ts";

const TYPE_HASH = 4;
const TYPE_HASH_ZIPLIST = 13;
const TYPE_HASH_LISTPACK = 16;
const TYPE_HASH_EXPIRY = 22;
const TYPE_HASH_TIMES = 24;
const TYPE_HASH_LISTPACK_TIMES = 25;

/** A value in several pieces. */
export interface LongBytes extends PiecewiseBytes {
  readonly lengthBytes: number;
}

/** The fields of a hash one after the other: where they are, so that none is copied before it is written. */
export interface FieldCursor {
  /** How many there are, if none of them expires; −1: they have to be counted. */
  readonly lastingCount: number;
  rewind(): void;
  /** Goes to the next field, of which the rest tells; false at the end. */
  next(): boolean;
  readonly bytes: Uint8Array;
  /** A long name, which is not in `bytes`; else null. */
  readonly outsideName: LongBytes | null;
  readonly nameStart: number;
  readonly nameBytes: number;
  readonly valueStart: number;
  readonly valueBytes: number;
  /** A long value, which is not in `bytes`; else null. */
  readonly outsideValue: LongBytes | null;
  readonly fieldExpiresAtMs: number;
}

/** Whether a payload's type byte announces a hash. */
export function isHashType(type: number): boolean {
  return TABLES.has(type) || LISTS.has(type);
}

/**
 * The fields of a payload one after the other, for use as long as its bytes: objects for 100,000 of them would cost more than
 * all the rest.
 */
export interface HashFields {
  readonly length: number;
  rewind(): void;
  /** Goes to the next field, of which the rest tells; false at the end. */
  next(): boolean;
  readonly name: ByteRange;
  readonly value: ByteRange;
  /** 0 for one without end. */
  readonly expiresAtMs: number;
}

/** The fields behind the type byte, before the first one; names may come twice. Null for what is no such hash, or an empty one. */
export function readHash(reader: RdbReader, type: number): HashFields | null {
  const fields = TABLES.has(type) ? readTable(reader, type) : readList(reader, type);
  if (fields === null || fields.length === 0) return null;
  return fields;
}

/** Whether that is what `readHash()` gives. */
export function isHashFields(value: unknown): value is HashFields {
  return value instanceof TableFields || value instanceof ListFields;
}

/** Writes the type byte and the fields; gives how many there are, and when the first one expires, 0 if none does. */
export function writeHash(
  writer: RdbWriter,
  fields: FieldCursor,
): { count: number; earliestMs: number } {
  let count = fields.lastingCount, earliestMs = 0;
  if (count < 0) {
    count = 0;
    for (fields.rewind(); fields.next(); count++) {
      const expiresAtMs = toWallMs(fields.fieldExpiresAtMs);
      if (expiresAtMs !== 0 && (earliestMs === 0 || expiresAtMs < earliestMs)) {
        earliestMs = expiresAtMs;
      }
    }
  }
  beginHash(writer, count, earliestMs);
  fields.rewind();
  writeFields(writer, fields, earliestMs);
  return { count, earliestMs };
}

/** Writes what is before the fields. */
export function beginHash(writer: RdbWriter, count: number, earliestMs: number): void {
  writer.byte(earliestMs === 0 ? TYPE_HASH : TYPE_HASH_TIMES);
  if (earliestMs !== 0) writer.moment(earliestMs);
  writer.length(count);
}

/** Writes those that the cursor has yet to go to. */
export function writeFields(writer: RdbWriter, fields: FieldCursor, earliestMs: number): void {
  while (fields.next()) {
    if (earliestMs !== 0) {
      const expiresAtMs = toWallMs(fields.fieldExpiresAtMs);
      writer.length(expiresAtMs === 0 ? 0 : expiresAtMs - earliestMs + 1);
    }
    const { bytes, nameStart, valueStart, valueBytes, outsideName, outsideValue } = fields;
    if (outsideName === null) writer.string(bytes, nameStart, nameStart + fields.nameBytes);
    else writer.pieces(outsideName, outsideName.lengthBytes);
    if (outsideValue === null) writer.string(bytes, valueStart, valueStart + valueBytes);
    else writer.pieces(outsideValue, outsideValue.lengthBytes);
  }
}

function readTable(reader: RdbReader, type: number): HashFields | null {
  const earliestMs = type === TYPE_HASH_TIMES ? reader.moment() : 0, length = reader.length();
  // Each string takes a byte at least.
  if (earliestMs === null || length === null || length * 2 > reader.end - reader.at) return null;
  const fields = new TableFields(reader, type, earliestMs, length);
  while (fields.next());
  return fields.isWhole ? fields : null;
}

/** Fields that stand one by one. */
class TableFields implements HashFields {
  readonly name = new ByteRange();
  readonly value = new ByteRange();
  expiresAtMs = 0;
  /** Whether as many were read as there are to be. */
  isWhole = false;
  #left: number;
  readonly #start: number;

  constructor(
    readonly reader: RdbReader,
    readonly type: number,
    readonly earliestMs: number,
    readonly length: number,
  ) {
    this.#start = reader.at;
    this.#left = length;
  }

  rewind(): void {
    this.reader.again(this.#start);
    this.#left = this.length;
  }

  next(): boolean {
    const { reader, type } = this;
    if (this.#left === 0) {
      this.isWhole = true;
      return false;
    }
    const time = type === TYPE_HASH_TIMES ? reader.length() : 0;
    if (time === null || !reader.stringInto(this.name) || !reader.stringInto(this.value)) {
      return false;
    }
    let atMs = time === 0 ? 0 : this.earliestMs + time - 1;
    if (type === TYPE_HASH_EXPIRY) {
      atMs = reader.moment() ?? -2;
      if (atMs < -1) return false;
    }
    this.expiresAtMs = time !== 0 || atMs > 0 ? fromWallMs(atMs) : 0;
    this.#left--;
    return true;
  }
}

function readList(reader: RdbReader, type: number): HashFields | null {
  const hasTimes = type === TYPE_HASH_LISTPACK_TIMES;
  if (hasTimes && reader.moment() === null) return null;
  const packed = reader.string(), step = hasTimes ? 3 : 2;
  const elements = packed === null ? null : LISTS.get(type)!(packed);
  if (elements === null || elements.length % step !== 0) return null;
  const times: number[] = [];
  for (let i = 2; hasTimes && i < elements.length; i += step) {
    const moment = parseInteger(elements[i], 0, elements[i].length);
    if (moment !== moment || moment < 0) return null;
    times.push(moment === 0 ? 0 : fromWallMs(moment));
  }
  return new ListFields(elements, times, step);
}

/** Fields that are in one string, which was taken apart. */
class ListFields implements HashFields {
  readonly length: number;
  readonly name = new ByteRange();
  readonly value = new ByteRange();
  expiresAtMs = 0;
  #at = -1;

  constructor(
    readonly elements: readonly Uint8Array[],
    readonly times: readonly number[],
    readonly step: number,
  ) {
    this.length = elements.length / step;
  }

  rewind(): void {
    this.#at = -1;
  }

  next(): boolean {
    if (++this.#at >= this.length) return false;
    this.name.copy(this.elements[this.#at * this.step]);
    this.value.copy(this.elements[this.#at * this.step + 1]);
    this.expiresAtMs = this.times[this.#at] ?? 0;
    return true;
  }
}

/** Types whose fields stand one by one, and those that have them in one string. */
const TABLES: ReadonlySet<number> = new Set([TYPE_HASH, TYPE_HASH_EXPIRY, TYPE_HASH_TIMES]);
const LISTS: ReadonlyMap<number, (bytes: Uint8Array) => Uint8Array[] | null> = new Map([
  [TYPE_HASH_ZIPLIST, ziplistElements],
  [TYPE_HASH_LISTPACK, listpackElements],
  [TYPE_HASH_LISTPACK_TIMES, listpackElements],
]);
