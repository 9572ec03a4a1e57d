// Strings as the commands for any key see them.
import { fillPieces } from "../../bytes/piecewise_bytes.ts";
import { INTEGER_BYTES_MAX, parseBigInteger } from "../../bytes/number_format.ts";
import { LONG_READ_BYTES } from "../../limits.ts";
import { beginString, STRING_OVERHEAD_BYTES, stringPayload } from "../../rdb/payload.ts";
import { INLINE_VALUE_BYTES_MAX, LONG_VALUE_BYTES_MAX, TYPE_STRING } from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";
import { dumpLong } from "../context/long_dump.ts";
import type { ValueKind } from "../value_kind.ts";

/** Longer strings are `raw` in Redis. */
const EMBEDDED_BYTES_MAX = 44;
/** So much is copied in well below a millisecond. */
const PIECE_BYTES = 262_144;
const EMPTY = new Uint8Array();

export const STRING_KIND: ValueKind = {
  name: "string",
  heldAs: "raw",
  isThere: () => true,
  encoding,
  dump,
  restores: (value) => value instanceof Uint8Array,
  countLive: () => 1,
  restore: (c, value, _live, expiresAtMs) =>
    restoreText(c, value as Uint8Array, expiresAtMs, TYPE_STRING),
  copy: (c, fromIndex, toIndex, expiresAtMs) => c.string.putCopy(fromIndex, toIndex, expiresAtMs),
  logBytes,
};

/** Any command reserves what a short one takes, and one in a block is not copied. */
function logBytes({ valueBytes }: CommandContext): number {
  const isShort = valueBytes <= INLINE_VALUE_BYTES_MAX;
  return isShort || valueBytes > LONG_VALUE_BYTES_MAX ? 0 : valueBytes;
}

function dump(c: CommandContext): Uint8Array | undefined {
  if (c.valueBytes > LONG_READ_BYTES) {
    // Under the lock alone: without it the length may be torn.
    if (c.openRead() >= 0) dumpPieces(c);
    return undefined;
  }
  const value = wholeText(c);
  return value === undefined ? undefined : stringPayload(value);
}

function dumpPieces(c: CommandContext): void {
  const { lengthBytes } = c.value, pieces = Math.ceil(lengthBytes / PIECE_BYTES);
  dumpLong(c, lengthBytes + STRING_OVERHEAD_BYTES, pieces, (writer, from, end) => {
    if (from === 0) beginString(writer, lengthBytes);
    writer.part(c.value, from * PIECE_BYTES, Math.min(lengthBytes, end * PIECE_BYTES));
  });
}

/** The value's bytes, until the next ones are asked for; undefined: the handler runs again, return without reply. */
export function wholeText(c: CommandContext): Uint8Array | undefined {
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

/** Stores a value at argument 1 that is text of this type; false: no memory, return without reply. */
export function restoreText(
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
