// Visits, filters and slices the rows of a valid block.
import { BlockReader } from "./block_reader.ts";
import { BlockWriter } from "./block_writer.ts";
import { EffectWriter } from "./effect_writer.ts";

/** Where an effect has its block. An `EffectReader` is one. */
export interface BlockEffect {
  readonly database: number;
  readonly valueStart: number;
  readonly valueEnd: number;
}

const NO_BYTES = new Uint8Array(0);
/** No visit is interrupted, or starts another. */
const shared = new BlockReader();

/** Calls `visit` for each row. */
export function visitRows(
  bytes: Uint8Array,
  { valueStart, valueEnd }: BlockEffect,
  visit: (block: BlockReader) => void,
): void {
  shared.open(bytes, valueStart, valueEnd);
  while (shared.next()) visit(shared);
}

/** Returns an effect with the rows that pass `isKept`, which is empty if none does. */
export function filterRows(
  bytes: Uint8Array,
  effect: BlockEffect,
  isKept: (block: BlockReader) => boolean,
): Uint8Array {
  const out = new EffectWriter(0);
  const writer = new BlockWriter(out);
  visitRows(bytes, effect, (block) => {
    if (!isKept(block)) return;
    if (out.length === 0) beginLike(writer, effect.database, block);
    writer.addRow(block, block.row);
  });
  return out.length === 0 ? NO_BYTES : out.bytes.subarray(0, out.length);
}

/** Yields effects that each have about `sliceBytes()` of the rows. */
export function* sliceRows(
  bytes: Uint8Array,
  { database, valueStart, valueEnd }: BlockEffect,
  sliceBytes: () => number,
): Generator<Uint8Array> {
  const block = new BlockReader();
  block.open(bytes, valueStart, valueEnd);
  // The names are repeated in each slice, so they must not outweigh its rows.
  const bytesMin = 4 * block.offset;
  while (block.offset < valueEnd - valueStart) {
    const out = new EffectWriter(0);
    const writer = new BlockWriter(out);
    const end = block.offset + Math.max(bytesMin, sliceBytes());
    beginLike(writer, database, block);
    while (block.offset < Math.min(end, valueEnd - valueStart)) {
      if (!block.next()) throw new Error("cannot decode an effect: a row is malformed");
      writer.addRow(block, block.row);
    }
    yield out.bytes.subarray(0, out.length);
  }
}

function beginLike(writer: BlockWriter, database: number, block: BlockReader): void {
  writer.begin(database, block.nameCount, block.omittedCount);
  for (let i = 0; i < block.nameCount; i++) {
    writer.addName(block.view, block.nameStarts[i], block.nameEnds[i]);
  }
}
