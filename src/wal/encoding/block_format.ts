// The layout of a block: the value of a SET_HASHES effect, with many packed rows and their names once.
//
//   block   names (u16) | omitted names (u16) | each name: length (u8), bytes | one or more rows
//   row     flags (u8) | key length (u8, or LONG_KEY and u16) | key | [expiry (f64)] | [shape] |
//           distinct expiry times of fields (f64 each) | values
//   shape   width and flags (u16) | cells | [order] | [number of times (u8), and a code for each cell]
//
// Numbers are little-endian. `bytes/row_cells.ts` describes cells and values. A row without a shape
// has that of the row before. The order lists the fields' positions, each in one byte, or in two if
// the width exceeds 256. A code is 0, or the number of a time.
//
// A row replaces its key, and ends with a field. With MERGES it has a cell for each name, and changes
// an existing hash: it sets its fields, deletes the absent ones, and sets the expiry time if it has one.
//
// The omitted names are those that the rows' table has, but none of the block's rows. Their number
// lets the rows find that table's schema when they are loaded.

/** The flags of a row. */
export const HAS_EXPIRY = 1;
export const HAS_SHAPE = 2;
export const MERGES = 4;
export const ROW_FLAGS = HAS_EXPIRY | HAS_SHAPE | MERGES;

/** The first number of a shape. */
export const WIDTH_MASK = 0x3ff;
export const IS_TYPED = 0x400;
export const HAS_ORDER = 0x800;
export const HAS_TIMES = 0x1000;
export const SHAPE_BITS = WIDTH_MASK | IS_TYPED | HAS_ORDER | HAS_TIMES;

export const LONG_KEY = 0xff;
export const TIME_BYTES = 8;
/** A writer starts another block from this size on. The names then take at most an eighth. */
export const BLOCK_BYTES = 262_144;
/** The offsets in a block are small integers. */
export const BLOCK_BYTES_MAX = 2 ** 29;

export function positionBytesFor(width: number): number {
  return width > 256 ? 2 : 1;
}
