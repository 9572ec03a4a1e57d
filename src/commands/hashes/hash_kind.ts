// The hash type's implementation of generic key commands such as DUMP, RESTORE and COPY.
import { LONG_READ_BYTES } from "../../limits.ts";
import { beginHash, type HashFields, isHashFields, writeFields } from "../../rdb/hash.ts";
import { hashPayload, type RestoredValue } from "../../rdb/payload.ts";
import type { RdbWriter } from "../../rdb/writer.ts";
import type { CommandContext } from "../context/context.ts";
import type { Dump, ValueKind } from "../value_kind.ts";

/**
 * Estimated overhead of a DUMP payload: two lengths per field, usually short, plus the header and
 * footer.
 */
const PAYLOAD_BYTES_PER_FIELD = 4;
const PAYLOAD_BYTES = 64;

export const HASH_KIND: ValueKind = {
  name: "hash",
  representation: "hash",
  exists,
  encoding,
  dump,
  restores: isHashFields,
  countLive,
  restore,
  copy: (c, _fromIndex, toIndex, expiresAtMs) => c.hash.putCopy(toIndex, expiresAtMs),
  logBytes: (c) => c.hash.logBytes(),
};

/**
 * Whether the hash has an unexpired field. A large hash is assumed to have one, because checking
 * would take as long as HLEN.
 */
function exists({ hash }: CommandContext): boolean {
  hash.openPeeked();
  return !hash.isSmall || hash.count() > 0;
}

/**
 * Derives the encoding from the current content and Redis's thresholds, not from the actual
 * storage. Unlike in Redis, a hash that has shrunk is a listpack again.
 */
function encoding({ hash, services: { settings } }: CommandContext): string {
  const bytesMax = settings.hashListpackBytesMax;
  hash.openPeeked();
  let isListpack = hash.count() <= settings.hashListpackFieldsMax;
  if (isListpack) {
    hash.rewind();
    while (hash.next()) {
      if (hash.nameBytes > bytesMax || hash.valueBytes > bytesMax) isListpack = false;
    }
  }
  return isListpack ? "listpack" : "hashtable";
}

function dump(c: CommandContext): Dump {
  const { hash } = c;
  hash.openPeeked();
  // Estimate the size only under the lock, because a lock-free read of it may be torn.
  const bytes = c.isLocked ? hash.bytesBound(PAYLOAD_BYTES_PER_FIELD) + PAYLOAD_BYTES : undefined;
  // A hash with a few long fields also gets a long read, with a single piece. Its checksum takes
  // most of the time, and a long read computes that in steps.
  const pieces = hash.pieces || (bytes !== undefined && bytes > LONG_READ_BYTES ? 1 : 0);
  if (pieces > 0 && hash.persistentCount >= 0) {
    return {
      bytes: bytes!,
      count: pieces,
      write: (to, from, end) => writePieces(c, to, from, end),
    };
  }
  const payload = hashPayload(hash, bytes);
  return c.needsLock ? undefined : payload;
}

/**
 * Writes the pieces `[from, end)` of a hash without field TTLs. Returns false if the read must
 * restart.
 */
function writePieces({ hash }: CommandContext, to: RdbWriter, from: number, end: number): boolean {
  if (!hash.resume()) return false;
  if (from === 0) beginHash(to, hash.persistentCount, 0);
  hash.rewind(from, end);
  writeFields(to, hash, 0);
  return true;
}

function restore(
  { hash }: CommandContext,
  value: RestoredValue,
  _live: number,
  expiresAtMs: number,
): boolean {
  return hash.putAll(1, value as HashFields, expiresAtMs);
}

function countLive({ nowMs }: CommandContext, value: RestoredValue): number {
  const fields = value as HashFields;
  if (!fields.hasTimes) return fields.length;
  let live = 0;
  for (fields.rewind(); fields.next();) {
    if (fields.expiresAtMs === 0 || fields.expiresAtMs > nowMs) live++;
  }
  return live;
}
