// The RDB dialects that `mayfly export` writes, and the conversion of payloads to them.
import { dataViewOf } from "../bytes/pooled_arrays.ts";
import { withBackLengths } from "./back_lengths.ts";
import { VALKEY_TYPE_MAX, VERSION_VALKEY } from "./foreign_types.ts";
import { FOOTER_BYTES, versionAt } from "./footer.ts";
import { isHashFields, TYPE_HASH_EXPIRY, TYPE_HASH_TIMES } from "./hash.ts";
import { PLAIN, TYPE_NODES } from "./list.ts";
import { TYPE_MODULE } from "./module.ts";
import { readPayload, withFooter } from "./payload.ts";
import { portablePayload } from "./portable_stream.ts";
import { RdbReader } from "./reader.ts";
import { isStreamType } from "./stream.ts";
import { RdbWriter } from "./writer.ts";

/** The header, the highest value type, and the form of `back_lengths.ts` of each format. */
export const FILE_FORMATS = {
  portable: { header: "REDIS0010", typeMax: 19, isPadded: false },
  "redis-7.0": { header: "REDIS0010", typeMax: 19, isPadded: true },
  "redis-8.8": { header: "REDIS0014", typeMax: 28, isPadded: false },
  "valkey-9": { header: "VALKEY080", typeMax: VALKEY_TYPE_MAX, isPadded: false },
} as const;
export type FileFormat = keyof typeof FILE_FORMATS;
/** The header of a portable file that Redis 7.0 would abort on. It rejects this version instead. */
export const UNPADDED_HEADER = "REDIS0011";

/** The offset of the listpack in the payloads of small hashes, sorted sets and sets, by type. */
const LISTPACK_OFFSETS: Readonly<Record<number, number>> = { 16: 1, 17: 1, 20: 1, 25: 9 };

/** Receives the side effects of a conversion. */
export interface ConversionListener {
  /** A stream has lost the records of its idempotent producers. */
  onLoss(): void;
  /** A listpack has a length on which the servers that use its other form abort. */
  onAmbiguousLength(): void;
}

/** Returns the payload in an encoding of the format, or null if it has none. */
export function payloadFor(
  format: FileFormat,
  dumped: Uint8Array,
  listener: ConversionListener,
): Uint8Array | null {
  const [type] = dumped, isRedis8 = format === "redis-8.8";
  const isFromValkey = versionAt(dumped, dumped.length - FOOTER_BYTES) >= VERSION_VALKEY;
  if (isFromValkey && type >= TYPE_HASH_EXPIRY) {
    return format === "valkey-9" && type === TYPE_HASH_EXPIRY ? dumped : null;
  }
  // A server without the module rejects the whole file. Only Redis 8 comes with modules.
  if (type === TYPE_MODULE) return isRedis8 ? dumped : null;
  if (format === "valkey-9" && type === TYPE_HASH_TIMES) return valkeyHash(dumped);
  const payload = isRedis8 ? dumped : portablePayload(dumped, listener.onLoss);
  return payload[0] <= FILE_FORMATS[format].typeMax
    ? convertListpacks(format, payload, listener)
    : null;
}

/** Returns a listpack as the format needs it, which is usually `listpack` itself. */
export function listpackFor(
  format: FileFormat,
  listpack: Uint8Array,
  listener: ConversionListener,
): Uint8Array {
  const { isPadded } = FILE_FORMATS[format], converted = withBackLengths(listpack, isPadded);
  if (withBackLengths(converted, !isPadded) !== converted) listener.onAmbiguousLength();
  return converted;
}

function convertListpacks(
  format: FileFormat,
  payload: Uint8Array,
  listener: ConversionListener,
): Uint8Array {
  const type = payload[0], hasNodes = type === TYPE_NODES || isStreamType(type);
  const start = hasNodes ? 1 : LISTPACK_OFFSETS[type], end = payload.length - FOOTER_BYTES;
  if (start === undefined) return payload;
  const reader = new RdbReader(dataViewOf(payload), start, end, Infinity), writer = new RdbWriter();
  let copied = 0;
  for (let left = hasNodes ? reader.length() ?? 0 : 1; left > 0; left--) {
    // A stream's node starts with its ID, and a list's node with its kind.
    if (isStreamType(type)) reader.string();
    const isPlain = type === TYPE_NODES && reader.length() === PLAIN;
    const { at } = reader, bytes = reader.string();
    if (bytes === null) return payload;
    const converted = isPlain ? bytes : listpackFor(format, bytes, listener);
    if (converted === bytes) continue;
    writer.raw(payload.subarray(copied, at));
    writer.verbatim(converted);
    copied = reader.at;
  }
  if (copied === 0) return payload;
  writer.raw(payload.subarray(copied, end));
  return withFooter(writer, versionAt(payload, end));
}

function valkeyHash(payload: Uint8Array): Uint8Array | null {
  const fields = readPayload(payload, Infinity), writer = new RdbWriter(payload.length);
  if (!isHashFields(fields)) return null;
  writer.byte(TYPE_HASH_EXPIRY);
  writer.length(fields.length);
  for (fields.rewind(); fields.next();) {
    for (const { bytes, start, end } of [fields.name, fields.value]) {
      writer.string(bytes, start, end);
    }
    writer.time(fields.expiresAtMs || -1);
  }
  return withFooter(writer, VERSION_VALKEY);
}
