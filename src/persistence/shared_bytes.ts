// Copying of bytes from the store's shared memory into effects.
import { copyPiece, type PiecewiseBytes } from "../bytes/piecewise_bytes.ts";
import { isOutsideName, outsideName, type ShardBank } from "../store/store.ts";
import type { EffectWriter } from "../wal/encoding/effect_writer.ts";

/** Appends bytes `[from, to)` of a value. The caller must have reserved the space. */
export function writeShared(
  writer: EffectWriter,
  value: PiecewiseBytes,
  from: number,
  to: number,
): void {
  while (from < to) {
    const count = copyPiece(value, from, to - from, writer.bytes, writer.length);
    writer.length += count;
    from += count;
  }
}

/** Appends a stored field name or member as `bin`. The caller must have reserved the space. */
export function writeName(
  writer: EffectWriter,
  bank: ShardBank,
  word: number,
  bytes: number,
): void {
  if (!isOutsideName(bytes)) return writer.binWords(bank.i32, word, bytes);
  writer.binHeader(bytes);
  writeShared(writer, outsideName(bank, word), 0, bytes);
}
