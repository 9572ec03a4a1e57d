// Turns a packed row into a hash that keeps its own names, small or large. Requires the write lock.
import { FLOAT_TEXT_BYTES_MAX, writeFloatText } from "../../bytes/float_text.ts";
import { CellFields } from "../../bytes/cell_fields.ts";
import { reallocateRecord } from "../entries.ts";
import type { Hash } from "../hash/hash.ts";
import * as S from "../hash/segment.ts";
import { valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import { dropRow } from "./packed_row.ts";
import { StoredRow } from "./stored_row.ts";

const row = new StoredRow();
const fields = new CellFields();
const text = new Uint8Array(FLOAT_TEXT_BYTES_MAX + 3);
const textView = new DataView(text.buffer);

/** Returns the size of a row as a segment, without the values that would be outside it. */
export function unpackedBytes(shard: Shard, ref: number): number {
  row.open(shard, ref);
  const { count, positions, starts, lengths, floats } = fields.load(row);
  let words = S.HEADER_WORDS + (row.timeCount > 0 ? S.EXPIRY_WORDS : 0);
  for (let i = 0; i < count; i++) {
    const at = positions[i];
    const bytes = floats[at] === 0
      ? lengths[at]
      : writeFloatText(shard.view, starts[at], lengths[at], text, 0);
    const nameBytes = row.nameEnd(at) - row.nameStart(at);
    words += 1 + S.entryWordsFor(nameBytes, bytes, row.expiresAtMs(at) !== 0);
  }
  return words * 4;
}

/**
 * Returns an unlinked record with a row's fields, and releases the row's schema. Returns 0 and
 * changes nothing if out of memory. `builder` is a cursor that nothing else uses.
 */
export function unpackRow(shard: Shard, ref: number, keyHash: number, builder: Hash): number {
  const bytes = Math.min(unpackedBytes(shard, ref), S.SMALL_WORDS_MAX * 4);
  const created = reallocateRecord(shard, ref, 0, bytes);
  if (created === 0) return 0;
  S.clearSegment(shard.i32, valueStartOf(shard, created) >>> 2);
  builder.openForWrite(shard, created, 0, keyHash, 0);
  const { count, positions, starts, lengths, floats } = fields;
  for (let i = 0; i < count; i++) {
    const at = positions[i];
    const isFloat = floats[at] !== 0;
    const start = isFloat ? 0 : starts[at];
    const length = isFloat
      ? writeFloatText(shard.view, starts[at], lengths[at], text, 0)
      : lengths[at];
    const result = builder.set(
      row.nameView,
      row.nameStart(at),
      row.nameEnd(at),
      isFloat ? text : shard.u8,
      isFloat ? textView : shard.view,
      start,
      start + length,
      row.expiresAtMs(at),
    );
    if (result < 0) {
      builder.discard();
      return 0;
    }
  }
  dropRow(shard, ref, valueStartOf(shard, ref) >>> 2);
  return builder.ref;
}
