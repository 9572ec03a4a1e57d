// The disk cache's file as a ring of items, and the interface through which it is read and written.
//
// The first sector is the file's header. Each item is a header and a value, and starts at a multiple
// of 8. Each batch of items starts at a new sector, so a write never touches an older value. An item
// may continue at the start of the ring. Its header, in little-endian order:
//
//   0    float64   the ID of the server run
//   8    float64   the item's position
//   16   float64   the length of the value

import type { DiskReference } from "../store/store.ts";

/** Direct I/O needs addresses, offsets and lengths that are multiples of this. */
export const SECTOR_BYTES = 4096;
export const ITEM_HEADER_BYTES = 24;
const WASM_PAGE_BYTES = 65_536;

/** Access to the disk cache's file, by file offset. Each method may throw or reject. */
export interface RingFile {
  /** Resolves to the number of bytes read. Calls may overlap. */
  read(into: Uint8Array, offset: number): Promise<number>;
  write(bytes: Uint8Array, offset: number): void;
  sync(): void;
}

export function itemBytes(valueBytes: number): number {
  return ITEM_HEADER_BYTES + Math.ceil(valueBytes / 8) * 8;
}

export function wholeSectors(bytes: number): number {
  return Math.ceil(bytes / SECTOR_BYTES) * SECTOR_BYTES;
}

/** Returns where `position` is in the file, and how many of `bytes` fit before the ring's end. */
export function locate(
  position: number,
  bytes: number,
  capacityBytes: number,
): { offset: number; count: number } {
  const inRing = position % capacityBytes;
  return { offset: SECTOR_BYTES + inRing, count: Math.min(bytes, capacityBytes - inRing) };
}

const headerFields = new Float64Array(3), headerBytes = new Uint8Array(headerFields.buffer);

/** Encodes an item's header, in a buffer that the next call overwrites. */
export function itemHeader(
  { runId, position, lengthBytes }: Omit<DiskReference, "checksum">,
): Uint8Array {
  headerFields.set([runId, position, lengthBytes]);
  return headerBytes;
}

/** Allocates a page-aligned buffer. Throws a RangeError if address space is limited. */
export function alignedBytes(count: number): Uint8Array<ArrayBuffer> {
  const pages = Math.ceil(count / WASM_PAGE_BYTES);
  const { buffer } = new WebAssembly.Memory({ initial: pages, maximum: pages });
  return new Uint8Array(buffer as ArrayBuffer, 0, count);
}

/**
 * Like `alignedBytes()`, but falls back to an ordinary buffer, in which case the server does not
 * use direct I/O.
 */
export function ioBytes(count: number): Uint8Array<ArrayBuffer> {
  try {
    return alignedBytes(count);
  } catch {
    return new Uint8Array(count);
  }
}
