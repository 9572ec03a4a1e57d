// What DUMP gives and RESTORE takes: a value in Redis's RDB encoding with its version and checksum behind.
//
// type, 1 byte | the value | RDB version, 2 bytes | CRC-64, 8 bytes
import { FOOTER_BYTES, isFooterRight, writeFooter } from "./footer.ts";
import { type FieldCursor, type HashFields, isHashType, readHash, writeHash } from "./hash.ts";
import { isListType, readList, RestoredElements } from "./list.ts";
import { type JsonText, readModule, TYPE_MODULE, UnknownType, writeJson } from "./module.ts";
import { PayloadOverLimit, RdbReader } from "./reader.ts";
import { isSetType, type MemberCursor, readSet, type SetMembers, writeSet } from "./set.ts";
import { isSortedSetType, readSortedSet, type RestoredScores } from "./sorted_set.ts";
import { isStreamType, readStream, type RestoredStream } from "./stream.ts";
import { RdbWriter } from "./writer.ts";

/**
 * Servers refuse versions above their own: this is that of Redis 7.0, which all that came later take too. Fields with an
 * expiry time came with version 12, of Redis 7.4.
 */
export const RDB_VERSION = 10;
const RDB_VERSION_FIELD_TIMES = 12;
/** What a string's payload takes beside its bytes, at most. */
export const STRING_OVERHEAD_BYTES = 32;
const TYPE_STRING = 0;
const REUSED_BYTES_MAX = 4096;

/** What `readPayload()` gives for a payload that was changed. */
export const WRONG_PAYLOAD = "wrong payload";
/** And for one that is whole, but no value can be read from it. */
export const WRONG_FORMAT = "wrong format";
/** And for one whose compressed strings come to more than was allowed. */
export const TOO_LONG = "too long";

/** What a payload holds: a string, a JSON document, the fields of a hash, or the members or elements of another collection. */
export type RestoredValue =
  | Uint8Array
  | JsonText
  | HashFields
  | SetMembers
  | RestoredElements
  | RestoredScores
  | RestoredStream;

/** For short strings: memory for each took half the time of a DUMP. */
const reused = new RdbWriter(REUSED_BYTES_MAX + STRING_OVERHEAD_BYTES);

/** The payload of a string; where that has at most `REUSED_BYTES_MAX` bytes, it is there until the next one is made. */
export function stringPayload(value: Uint8Array): Uint8Array {
  const isShort = value.length <= REUSED_BYTES_MAX;
  const writer = isShort ? reused : new RdbWriter(value.length + STRING_OVERHEAD_BYTES);
  if (isShort) writer.clear();
  writer.byte(TYPE_STRING);
  writer.string(value, 0, value.length);
  return sealed(writer, RDB_VERSION);
}

/** Begins the payload of a string of so many bytes, which follow. */
export function beginString(writer: RdbWriter, lengthBytes: number): void {
  writer.byte(TYPE_STRING);
  writer.length(lengthBytes);
}

/** The payload of a JSON document, as servers with RedisJSON have it. */
export function jsonPayload(text: Uint8Array): Uint8Array {
  const writer = new RdbWriter(text.length + STRING_OVERHEAD_BYTES);
  writeJson(writer, text);
  return sealed(writer, RDB_VERSION);
}

/** The payload of a hash; null if it has no field. `bytesStart`: about what it takes, where that is known. */
export function hashPayload(fields: FieldCursor, bytesStart?: number): Uint8Array | null {
  const writer = new RdbWriter(bytesStart), written = writeHash(writer, fields);
  if (written.count === 0) return null;
  return sealed(writer, written.earliestMs === 0 ? RDB_VERSION : RDB_VERSION_FIELD_TIMES);
}

/** The payload of a set of `count` members, above 0. */
export function setPayload(members: MemberCursor, count: number): Uint8Array {
  const writer = new RdbWriter();
  writeSet(writer, members, count);
  return sealed(writer, RDB_VERSION);
}

/**
 * The value of a payload, or what is wrong with it. Its bytes may be the payload's own,
 * valid as long as those. Its type says what it is, not its version: encodings that are known never changed. What is
 * compressed in it may come to `unpackedBytesMax`.
 */
export function readPayload(
  payload: Uint8Array,
  unpackedBytesMax: number,
):
  | RestoredValue
  | UnknownType
  | PayloadOverLimit
  | typeof WRONG_PAYLOAD
  | typeof WRONG_FORMAT
  | typeof TOO_LONG {
  const opened = openPayload(payload);
  if (opened === null) return WRONG_PAYLOAD;
  const { view, end } = opened;
  if (end < 2) return WRONG_FORMAT;
  const reader = new RdbReader(view, 1, end, unpackedBytesMax), type = payload[0];
  try {
    const value = readValue(reader, type);
    if (value instanceof UnknownType) return value;
    if (reader.isTooLong) return TOO_LONG;
    return value === null || reader.at !== end ? WRONG_FORMAT : value;
  } catch (error) {
    if (error instanceof PayloadOverLimit) return error;
    throw error;
  }
}

function readValue(reader: RdbReader, type: number): RestoredValue | UnknownType | null {
  return type === TYPE_STRING
    ? reader.string()
    : isHashType(type)
    ? readHash(reader, type)
    : isSetType(type)
    ? readSet(reader, type)
    : isListType(type)
    ? readList(reader, type)
    : isSortedSetType(type)
    ? readSortedSet(reader, type)
    : isStreamType(type)
    ? readStream(reader, type)
    : type === TYPE_MODULE
    ? readModule(reader)
    : new UnknownType(type);
}

/** Where the footer begins; null if that does not fit what is before it. */
export function openPayload(payload: Uint8Array): { view: DataView; end: number } | null {
  const end = payload.length - FOOTER_BYTES;
  if (end < 0 || !isFooterRight(payload, end)) return null;
  return { view: new DataView(payload.buffer, payload.byteOffset, payload.length), end };
}

/** What was written, with room for version and checksum behind it. */
export function unsealed(writer: RdbWriter): Uint8Array {
  return writer.finish(FOOTER_BYTES);
}

/** What was written, with version and checksum behind it. */
export function sealed(writer: RdbWriter, version: number): Uint8Array {
  const payload = unsealed(writer);
  writeFooter(payload, 0, payload.length - FOOTER_BYTES, version);
  return payload;
}
