// The texts of a row's float cells, which a cursor shows in place of their bytes.
import { FLOAT_TEXT_BYTES_MAX, writeFloatText } from "../../bytes/float_text.ts";
import { ABSENT, NAMES_MAX } from "../../bytes/row_cells.ts";
import type { Shard, ShardBank } from "../shard.ts";

/** The number of a bank of texts, which no bank of the arena has. */
export const TEXT_BANK = -1;
/** Each position has its own place, so that HSCAN can collect a whole row. */
const PLACE_BYTES = FLOAT_TEXT_BYTES_MAX + 3 & ~3;

/** Its memory is shared only so that V8 sees one kind of bank. */
export function createTextBank(shard: Shard): ShardBank {
  const buffer = new SharedArrayBuffer((NAMES_MAX + 1) * PLACE_BYTES);
  const i32 = new Int32Array(buffer);
  const u8 = new Uint8Array(buffer);
  return { i32, u8, view: new DataView(buffer), shard, number: TEXT_BANK, firstPage: 0 };
}

/** Returns the offset of a position's text in its bank. The position may be torn. */
export function textStartOf(position: number): number {
  return (position & NAMES_MAX - 1) * PLACE_BYTES;
}

/** Writes the text of the float at `start` to the place of its position. Returns its length. */
export function renderFloat(
  { view }: Shard,
  cell: number,
  start: number,
  texts: ShardBank,
  position: number,
): number {
  return writeFloatText(view, start, (ABSENT - cell) * 4, texts.u8, textStartOf(position));
}
