// The file of a table's version, which never changes. All numbers are little-endian.
//
//   pages         in order; zeros pad each to a multiple of the unit, and its last word is its CRC-32
//   index         a uint32 for each page with its first slice, and then the number of slices;
//                 a uint32 for each page with the unit at which it starts, and then the number of units
//   description   JSON
//   trailer       six words: the mark, the format, the index's CRC-32, the description's length and
//                 CRC-32, and the CRC-32 of these five
import { crc32 } from "node:zlib";
import { type DirectoryShape, isDirectoryShape } from "./page_directory.ts";
import { isSchema, type Schema } from "./schema.ts";
import { isCount } from "./stored_json.ts";
import { VERSION_ID, VERSION_ID_LENGTH } from "./table_keys.ts";
import type { WordViews } from "./word_buffer.ts";

export const CRC_BYTES = 4;
export const TRAILER_BYTES = 24;
/** "MFT1". */
export const FILE_MARK = 0x3154464d;
export const FILE_FORMAT = 1;
/** A page of short rows is read from one block of the disk. */
export const BLOCK_UNIT_BITS = 12;
/** Long rows would waste up to half of each block. */
export const PACKED_UNIT_BITS = 6;
/** The index counts units of 64 bytes in 32 bits. */
export const FILE_BYTES_MAX: number = 2 ** (32 + PACKED_UNIT_BITS) - 1;
const SHORT_ROW_BYTES = 512;
const FILE_NAME = new RegExp(`^snapshot-table-([\\w.-]+)-([\\da-f]{${VERSION_ID_LENGTH}})\\.mfs$`);

/** What a file says about its rows. */
export interface FileContents {
  readonly schema: Schema;
  /** It has the form of an ID, and gives the seed of the hashes and the marks of the pages. */
  readonly seed: string;
  readonly rowCount: number;
}

export interface FileDescription extends FileContents, DirectoryShape {
  /** A unit has two to the power of this many bytes. */
  readonly unitBits: number;
  /** The length of all pages. */
  readonly unitCount: number;
}

/** Each array has an element for each page, and then the end. */
export interface FileIndex {
  readonly firstSlices: Int32Array;
  readonly starts: Uint32Array;
  readonly pageBytesMax: number;
}

/** The name matches the pattern of the manual's backup, but not that of a snapshot. */
export function fileNameOf(name: string, id: string): string {
  return `snapshot-table-${name}-${id}.mfs`;
}

/** Returns null unless the name is that of a version's file. */
export function parseFileName(fileName: string): { name: string; id: string } | null {
  const [, name, id] = FILE_NAME.exec(fileName) ?? [];
  return name === undefined ? null : { name, id };
}

export function unitBitsFor(rowBytes: number, rowCount: number): number {
  return rowBytes <= SHORT_ROW_BYTES * rowCount ? BLOCK_UNIT_BITS : PACKED_UNIT_BITS;
}

/** Returns the units that a page with a header and rows of this length takes. */
export function unitsOf(pageBytes: number, unitBits: number): number {
  return Math.ceil((pageBytes + CRC_BYTES) / 2 ** unitBits);
}

export function indexBytesOf({ pageCount }: DirectoryShape): number {
  return 8 * (pageCount + 1);
}

export function descriptionBytes(
  { schema, seed, rowCount, pageCount, binBits, sliceCount, unitBits, unitCount }: FileDescription,
): Uint8Array {
  const { keys, columns, live, hasSuccess } = schema;
  const numbers = { rowCount, pageCount, binBits, sliceCount, unitBits, unitCount };
  const stored = { seed, ...numbers, schema: { keys, columns, live, hasSuccess } };
  return new TextEncoder().encode(JSON.stringify(stored));
}

export function fileBytesOf(description: FileDescription): number {
  return description.unitCount * 2 ** description.unitBits + indexBytesOf(description) +
    descriptionBytes(description).length + TRAILER_BYTES;
}

export function isDescription(description: FileDescription): boolean {
  const { schema, seed, rowCount, unitBits, unitCount } = description;
  return isDirectoryShape(description) && isSchema(schema) && typeof seed === "string" &&
    VERSION_ID.test(seed) && isCount(rowCount) && isCount(unitCount, 2 ** 32 - 1) &&
    [BLOCK_UNIT_BITS, PACKED_UNIT_BITS].includes(unitBits);
}

/** Writes the checksum of the page that takes `bytes` from `at` on. */
export function sealPage({ u8, i32 }: WordViews, at: number, bytes: number): void {
  i32[(at + bytes >> 2) - 1] = crc32(u8.subarray(at, at + bytes - CRC_BYTES));
}

/** Whether a page has its checksum. The mark rejects an intact page of another place or seed. */
export function isSealed({ u8, i32 }: WordViews, at: number, bytes: number, mark: number): boolean {
  return i32[at >> 2] === mark &&
    i32[(at + bytes >> 2) - 1] === (crc32(u8.subarray(at, at + bytes - CRC_BYTES)) | 0);
}
