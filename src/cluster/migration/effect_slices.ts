// Cuts effects into slices that are quick to apply.
//
// A large effect becomes several with the same result. A collection's put continues as merges, as
// in a snapshot, a string's put as ranges, and a block as blocks. One element or JSON document is never
// cut.
import * as effects from "../../wal/effect_kinds.ts";
import { sliceRows } from "../../wal/encoding/block_rows.ts";
import { EffectReader } from "../../wal/encoding/effect_reader.ts";
import { EffectWriter } from "../../wal/encoding/effect_writer.ts";
import { ElementReader } from "../../wal/encoding/element_reader.ts";
import {
  ARRAY_0,
  ARRAY_32,
  BIN_32,
  EFFECT_OVERHEAD_BYTES,
  NIL,
  UINT_64,
} from "../../wal/record.ts";
import { DATABASE_AT, readEffect } from "./copy_format.ts";

/** Whole effects, as pieces to be joined. */
export type EffectSlice = readonly Uint8Array[];

/** Smaller effects stay whole, so that a document is indexed only once. */
const WHOLE_BYTES_MAX = 65_536;
/** Strings are much quicker to store than elements. This is too long to be compressed. */
const STRING_SLICE_BYTES = 262_144;
const UINT_64_BYTES = 9;

const MERGE_KINDS: Readonly<Record<number, number>> = {
  [effects.VALUE_HASH]: effects.MERGE_FIELDS,
  [effects.VALUE_SET]: effects.MERGE_MEMBERS,
  [effects.VALUE_SORTED_SET]: effects.MERGE_SCORES,
  [effects.VALUE_LIST]: effects.MERGE_ELEMENTS,
  [effects.VALUE_STREAM]: effects.MERGE_ROWS,
};

/** Yields slices of about `sliceBytes()`, which may change between them. Throws on a bad effect. */
export function* sliceEffects(bytes: Uint8Array, sliceBytes: () => number): Generator<EffectSlice> {
  const reader = new EffectReader(bytes, false);
  let from = 0;
  for (let start = 0; start < bytes.length;) {
    const end = readEffect(reader, start, bytes.length);
    const isBlock = reader.kind === effects.SET_HASHES;
    if (end - start > (isBlock ? sliceBytes() : WHOLE_BYTES_MAX)) {
      if (from < start) yield [bytes.subarray(from, start)];
      if (isBlock) yield* sliceRows(bytes, reader, sliceBytes).map((block) => [block]);
      else if (reader.elements !== null) yield* sliceElements(bytes, start, reader, sliceBytes);
      else if (isLongString(reader)) yield* sliceString(bytes, start, reader);
      else yield [bytes.subarray(start, end)];
      from = end;
    } else if (end - from >= sliceBytes() || end === bytes.length) {
      yield [bytes.subarray(from, end)];
      from = end;
    }
    start = end;
  }
}

function isLongString({ kind, type, valueStart, valueEnd }: EffectReader): boolean {
  const isPut = kind === effects.PUT || kind === effects.PUT_SOFT;
  const isString = isPut ? type === effects.VALUE_STRING : kind === effects.RANGE;
  return isString && valueEnd - valueStart > STRING_SLICE_BYTES;
}

function* sliceString(
  bytes: Uint8Array,
  start: number,
  { kind, database, keyStart, keyEnd, offset, valueStart, valueEnd }: EffectReader,
): Generator<EffectSlice> {
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  const key = { database, view, start: keyStart, end: keyEnd };
  for (let at = valueStart; at < valueEnd; at += STRING_SLICE_BYTES) {
    const part = bytes.subarray(at, Math.min(valueEnd, at + STRING_SLICE_BYTES));
    const header = new EffectWriter(EFFECT_OVERHEAD_BYTES + valueStart - start);
    if (kind === effects.RANGE) header.range(key, offset + at - valueStart, part.length);
    else if (at > valueStart) header.range(key, at - valueStart, part.length);
    else {
      // The header of such a long value ends with a 32-bit length.
      header.raw(bytes.subarray(start, valueStart));
      header.view.setUint32(header.length - 4, part.length);
    }
    yield [header.bytes.subarray(0, header.length), part];
  }
}

function* sliceElements(
  bytes: Uint8Array,
  start: number,
  effect: EffectReader,
  sliceBytes: () => number,
): Generator<EffectSlice> {
  const elements = new ElementReader(bytes);
  elements.begin(effect.elements!, effect.valueStart, effect.valueEnd);
  for (let { kind } = effect; !elements.isAtEnd;) {
    const header = startEffect(kind, bytes, start, effect);
    const lengthAt = header.openLength(kind === effects.PUT ? BIN_32 : ARRAY_32);
    let from = elements.offset;
    // A list element may omit its number only if it follows its predecessor.
    if (effect.elements!.numbers !== undefined && bytes[from] === NIL) {
      header.number(elements.last + 1, NaN);
      from++;
    }
    let count = 0;
    for (const end = from + sliceBytes(); !elements.isAtEnd && elements.offset < end; count++) {
      if (!elements.next()) throw new Error("cannot decode an effect: an element is malformed");
    }
    if (kind === effects.PUT) {
      header.endPut(lengthAt, elements.offset - from);
      kind = MERGE_KINDS[effect.type]!;
    } else header.endList(kind, lengthAt, count);
    yield [header.bytes.subarray(0, header.length), bytes.subarray(from, elements.offset)];
  }
}

/** Starts an effect of this kind, with the key and the expiry time of the one at `start`. */
function startEffect(
  kind: number,
  bytes: Uint8Array,
  start: number,
  effect: EffectReader,
): EffectWriter {
  const { items, parts } = effects.EFFECT_KINDS[kind]!;
  const timeAt = effect.kind === effects.PUT ? effect.keyEnd + 1 : effect.keyEnd;
  const writer = new EffectWriter(EFFECT_OVERHEAD_BYTES + effect.valueStart - start);
  writer.raw(Uint8Array.of(ARRAY_0 | items, kind));
  writer.raw(bytes.subarray(start + DATABASE_AT, kind === effects.PUT ? timeAt : effect.keyEnd));
  if ((parts & effects.EXPIRY) !== 0) {
    writer.raw(bytes.subarray(timeAt, timeAt + (bytes[timeAt] === UINT_64 ? UINT_64_BYTES : 1)));
  }
  return writer;
}
