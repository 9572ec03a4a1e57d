// The RDB dialects that `mayfly export` writes, and the conversion of payloads to them.
import { VALKEY_TYPE_MAX, VERSION_VALKEY } from "./foreign_types.ts";
import { FOOTER_BYTES, versionAt } from "./footer.ts";
import { isHashFields, TYPE_HASH_EXPIRY, TYPE_HASH_TIMES } from "./hash.ts";
import { TYPE_MODULE } from "./module.ts";
import { readPayload, withFooter } from "./payload.ts";
import { portablePayload } from "./portable_stream.ts";
import { RdbWriter } from "./writer.ts";

/** The header and the highest value type of each format. */
export const FILE_FORMATS = {
  "redis-7.0": { header: "REDIS0010", typeMax: 19 },
  "redis-8.8": { header: "REDIS0014", typeMax: 28 },
  "valkey-9": { header: "VALKEY080", typeMax: VALKEY_TYPE_MAX },
} as const;
export type FileFormat = keyof typeof FILE_FORMATS;

/**
 * Returns the payload in an encoding of the format, or null if it has none. Calls `onLoss` if a
 * stream loses the records of its idempotent producers.
 */
export function payloadFor(
  format: FileFormat,
  dumped: Uint8Array,
  onLoss: () => void,
): Uint8Array | null {
  const [type] = dumped, isRedis8 = format === "redis-8.8";
  const isFromValkey = versionAt(dumped, dumped.length - FOOTER_BYTES) >= VERSION_VALKEY;
  if (isFromValkey && type >= TYPE_HASH_EXPIRY) {
    return format === "valkey-9" && type === TYPE_HASH_EXPIRY ? dumped : null;
  }
  // A server without the module rejects the whole file. Only Redis 8 comes with modules.
  if (type === TYPE_MODULE) return isRedis8 ? dumped : null;
  if (format === "valkey-9" && type === TYPE_HASH_TIMES) return valkeyHash(dumped);
  const payload = isRedis8 ? dumped : portablePayload(dumped, onLoss);
  return payload[0] <= FILE_FORMATS[format].typeMax ? payload : null;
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
