// The payload of DUMP and RESTORE: a value in Redis's RDB encoding, followed by a footer.
//
//   type (1 byte) | value | RDB version (2 bytes) | CRC-64 (8 bytes)
import { dataViewOf } from "../bytes/pooled_arrays.ts";
import { FOOTER_BYTES, isFooterValid, versionAt, writeFooter } from "./footer.ts";
import { foreignTypeName } from "./foreign_types.ts";
import { type FieldCursor, type HashFields, isHashType, readHash, writeHash } from "./hash.ts";
import { isListType, readList, RestoredElements } from "./list.ts";
import {
  type JsonText,
  KEY_METADATA,
  readModule,
  skipKeyMetadata,
  TYPE_MODULE,
  UnknownType,
  writeJson,
} from "./module.ts";
import { PayloadOverLimit, RdbReader } from "./reader.ts";
import {
  beginSet,
  isSetType,
  type MemberCursor,
  readSet,
  type SetMembers,
  writeMembers,
} from "./set.ts";
import { isSortedSetType, readSortedSet, type RestoredScores } from "./sorted_set.ts";
import { isStreamType, readStream, type RestoredStream } from "./stream.ts";
import { RdbWriter } from "./writer.ts";

/**
 * The RDB version of our payloads. Servers reject versions above their own, so this is Redis 7.0's,
 * which all later servers accept. Field TTLs need version 12, from Redis 7.4.
 */
export const RDB_VERSION = 10;
const RDB_VERSION_FIELD_TIMES = 12;
/** The maximum size of a string's payload, not counting the string. */
export const STRING_OVERHEAD_BYTES = 32;
export const TYPE_STRING = 0;
const REUSED_BYTES_MAX = 4096;

/** The result of `readPayload()` if the checksum does not match. */
export const WRONG_PAYLOAD = "wrong payload";
/** The result if the checksum matches but the value is malformed. */
export const WRONG_FORMAT = "wrong format";
/** The result if the compressed strings expand to more than the limit. */
export const TOO_LONG = "too long";

/** The value that a payload holds: a string, a JSON document or a collection. */
export type RestoredValue =
  | Uint8Array
  | JsonText
  | HashFields
  | SetMembers
  | RestoredElements
  | RestoredScores
  | RestoredStream;

type PayloadResult =
  | RestoredValue
  | UnknownType
  | PayloadOverLimit
  | typeof WRONG_PAYLOAD
  | typeof WRONG_FORMAT
  | typeof TOO_LONG;

const reusedBytes = new Uint8Array(REUSED_BYTES_MAX + STRING_OVERHEAD_BYTES);

/**
 * Returns a writer for a payload of about `expectedBytes`. A short payload is valid only until the
 * next call, because allocating a buffer takes half the time of a DUMP.
 */
export function payloadWriter(expectedBytes = 0): RdbWriter {
  return new RdbWriter(expectedBytes <= reusedBytes.length ? reusedBytes : expectedBytes);
}

/** Returns the payload of a string, which is valid until the next `payloadWriter()`. */
export function stringPayload(value: Uint8Array): Uint8Array {
  const writer = payloadWriter(value.length + STRING_OVERHEAD_BYTES);
  writer.byte(TYPE_STRING);
  writer.string(value, 0, value.length);
  return withFooter(writer, RDB_VERSION);
}

/** Starts the payload of a string of `lengthBytes`, which the caller appends. */
export function beginString(writer: RdbWriter, lengthBytes: number): void {
  writer.byte(TYPE_STRING);
  writer.length(lengthBytes);
}

/** Returns the payload of a JSON document, in RedisJSON's format. */
export function jsonPayload(text: Uint8Array): Uint8Array {
  const writer = new RdbWriter(text.length + STRING_OVERHEAD_BYTES);
  writeJson(writer, text);
  return withFooter(writer, RDB_VERSION);
}

/**
 * Returns the payload of a hash, or null if it has no fields. `initialBytes` is the estimated size,
 * if known. The payload is valid until the next `payloadWriter()`.
 */
export function hashPayload(fields: FieldCursor, initialBytes?: number): Uint8Array | null {
  const writer = payloadWriter(initialBytes), written = writeHash(writer, fields);
  if (written.count === 0) return null;
  return withFooter(writer, written.earliestMs === 0 ? RDB_VERSION : RDB_VERSION_FIELD_TIMES);
}

/** Like `hashPayload()`, for a set. `count` is its number of members, and must be positive. */
export function setPayload(members: MemberCursor, count: number): Uint8Array {
  const writer = payloadWriter();
  beginSet(writer, count);
  members.rewind();
  writeMembers(writer, members);
  return withFooter(writer, RDB_VERSION);
}

/**
 * Decodes a payload, or returns the reason why it is invalid. The value may refer to the payload's
 * bytes. The version is ignored, because the known encodings have never changed. Compressed strings
 * may expand to `unpackedBytesMax` in total.
 */
export function readPayload(payload: Uint8Array, unpackedBytesMax: number): PayloadResult {
  return readPayloadAt(payload, dataViewOf(payload), 0, payload.length, unpackedBytesMax);
}

/** Like `readPayload()`, for `bytes[start..payloadEnd)`. `view` covers the same bytes. */
export function readPayloadAt(
  bytes: Uint8Array,
  view: DataView,
  start: number,
  payloadEnd: number,
  unpackedBytesMax: number,
): PayloadResult {
  const end = payloadEnd - FOOTER_BYTES;
  if (end < start || !isFooterValid(bytes, start, end, view)) return WRONG_PAYLOAD;
  if (end - start < 2) return WRONG_FORMAT;
  const reader = new RdbReader(view, start + 1, end, unpackedBytesMax, bytes);
  let type = bytes[start];
  if (type === KEY_METADATA) {
    if (!skipKeyMetadata(reader)) return WRONG_FORMAT;
    type = bytes[reader.at++];
  }
  try {
    const value = readValue(reader, type, versionAt(bytes, end));
    if (value instanceof UnknownType) return value;
    if (reader.isTooLong) return TOO_LONG;
    return value === null || reader.at !== end ? WRONG_FORMAT : value;
  } catch (error) {
    if (error instanceof PayloadOverLimit) return error;
    throw error;
  }
}

/** Decodes the value after its type byte. Returns null if it is malformed. */
export function readValue(
  reader: RdbReader,
  type: number,
  version: number,
): RestoredValue | UnknownType | null {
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
    : new UnknownType(type, foreignTypeName(type, version));
}

/** Returns the written bytes, followed by space for the footer. */
export function withFooterSpace(writer: RdbWriter): Uint8Array {
  return writer.finish(FOOTER_BYTES);
}

/** Returns the written bytes, followed by the footer. */
export function withFooter(writer: RdbWriter, version: number): Uint8Array {
  const payload = withFooterSpace(writer);
  writeFooter(payload, 0, payload.byteLength - FOOTER_BYTES, version);
  return payload;
}
