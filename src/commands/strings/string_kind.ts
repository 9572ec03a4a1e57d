// The string type's implementation of generic key commands such as DUMP, RESTORE and COPY.
import { fillPieces, joinPieces } from "../../bytes/piecewise_bytes.ts";
import { INTEGER_BYTES_MAX, parseBigInteger } from "../../bytes/number_format.ts";
import { LONG_READ_BYTES } from "../../limits.ts";
import { beginString, STRING_OVERHEAD_BYTES, stringPayload } from "../../rdb/payload.ts";
import { INLINE_VALUE_BYTES_MAX, LONG_VALUE_BYTES_MAX, TYPE_STRING } from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";
import type { Dump, ValueKind } from "../value_kind.ts";

/** The longest string that Redis reports as `embstr`. */
const EMBEDDED_BYTES_MAX = 44;
/** The bytes that DUMP copies between yields, which takes well under a millisecond. */
const PIECE_BYTES = 262_144;
const EMPTY = new Uint8Array();

export const STRING_KIND: ValueKind = {
  name: "string",
  representation: "raw",
  exists: () => true,
  encoding,
  dump,
  restores: (value) => value instanceof Uint8Array,
  countLive: () => 1,
  restore: (c, value, _live, expiresAtMs) =>
    restoreString(c, value as Uint8Array, expiresAtMs, TYPE_STRING),
  copy: (c, fromIndex, toIndex, expiresAtMs) => c.string.putCopy(fromIndex, toIndex, expiresAtMs),
  logBytes,
};

/**
 * Returns the extra WAL space needed to log the value. Every command already reserves enough for a
 * short value, and blocks are logged by reference.
 */
function logBytes({ valueBytes }: CommandContext): number {
  const isShort = valueBytes <= INLINE_VALUE_BYTES_MAX;
  return isShort || valueBytes > LONG_VALUE_BYTES_MAX ? 0 : valueBytes;
}

function dump(c: CommandContext): Dump {
  if (c.isOnDisk) {
    // DUMP does not count as a read of the disk cache. Otherwise an export would move values into
    // memory, and so evict values that it has yet to read.
    const value = c.diskCopy()?.value;
    return value == null ? undefined : stringPayload(joinPieces(value, 0, value.lengthBytes));
  }
  if (c.valueBytes > LONG_READ_BYTES) {
    // `openRead()` requires the lock here, because a lock-free read of the length may be torn.
    return c.openRead() < 0 ? undefined : dumpPieces(c);
  }
  const value = readWholeString(c);
  return value === undefined ? undefined : stringPayload(value);
}

function dumpPieces(c: CommandContext): Dump {
  const { lengthBytes } = c.value, pieces = Math.ceil(lengthBytes / PIECE_BYTES);
  return {
    bytes: lengthBytes + STRING_OVERHEAD_BYTES,
    count: pieces,
    write(writer, from, end) {
      if (from === 0) beginString(writer, lengthBytes);
      writer.part(c.value, from * PIECE_BYTES, Math.min(lengthBytes, end * PIECE_BYTES));
    },
  };
}

/**
 * Returns the whole value, valid until the next read. Returns undefined if the handler will be
 * retried, in which case it must not reply.
 */
export function readWholeString(c: CommandContext): Uint8Array | undefined {
  const length = c.openRead();
  if (length < 0) return undefined;
  const piece = length === 0 ? EMPTY : c.piece(0, length);
  return piece.length === length ? piece : c.valueCopy();
}

function encoding(c: CommandContext): string {
  const bytes = c.valueBytes;
  if (bytes <= INTEGER_BYTES_MAX) {
    const value = c.valueCopy();
    if (parseBigInteger(value, 0, value.length) !== null) return "int";
  }
  return bytes <= EMBEDDED_BYTES_MAX ? "embstr" : "raw";
}

/**
 * Stores `value` at the key in argument 1 as a string or JSON document. Returns false if memory is
 * short, in which case the handler must not reply.
 */
export function restoreString(
  c: CommandContext,
  value: Uint8Array,
  expiresAtMs: number,
  type: number,
): boolean {
  if (value.length <= LONG_VALUE_BYTES_MAX) return c.string.putBytes(1, value, expiresAtMs, type);
  const block = c.string.freshBlock(1, value.length);
  if (block === null) return false;
  fillPieces(block, 0, value);
  return c.string.putFresh(1, expiresAtMs, type);
}
