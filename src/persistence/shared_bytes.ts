// Bytes of the store as a part of effects that are being written.
import type { PiecewiseBytes } from "../bytes/piecewise_bytes.ts";
import { copyFromShared } from "../bytes/shared_copy.ts";
import { isOutsideName, outsideName, type Shard } from "../store/store.ts";
import type { EffectWriter } from "../wal/encoding/effect_writer.ts";

/** Appends the bytes `[from, to)` of a value; the caller has reserved the room. */
export function writeShared(
  writer: EffectWriter,
  value: PiecewiseBytes,
  from: number,
  to: number,
): void {
  while (from < to) {
    const piece = value.piece(from, to - from);
    copyFromShared(piece, writer.bytes, writer.length);
    writer.length += piece.length;
    from += piece.length;
  }
}

/** Appends a stored field name or member as `bin`; the caller has reserved the room. */
export function writeName(writer: EffectWriter, shard: Shard, word: number, bytes: number): void {
  if (!isOutsideName(bytes)) return writer.binWords(shard.i32, word, bytes);
  writer.binHead(bytes);
  writeShared(writer, outsideName(shard, word), 0, bytes);
}
