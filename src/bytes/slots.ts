// The 16,384 slots of Redis Cluster: which one a key has, and sets of them as ranges; knows no group and no node.

export const SLOTS = 16_384;
/** The polynomial of CRC-16/XMODEM. */
const CRC_POLYNOMIAL = 0x1021;
const OPEN_BRACE = 0x7b, CLOSE_BRACE = 0x7d;

const CRC = Uint16Array.from({ length: 256 }, (_, byte) => {
  let crc = byte << 8;
  for (let bit = 0; bit < 8; bit++) {
    crc = (crc & 0x8000) !== 0 ? (crc << 1) ^ CRC_POLYNOMIAL : crc << 1;
  }
  return crc;
});

/** First and last slot. */
export type SlotRange = readonly [first: number, last: number];

/** The slot of the key `bytes[start..end)`, or of the part in its first pair of braces. */
export function slotOf(bytes: Uint8Array, start = 0, end = bytes.length): number {
  const tag = tagIn(bytes, start, end);
  let from = start, to = end;
  if (tag !== 0) {
    from = to = tag;
    while (bytes[to] !== CLOSE_BRACE) to++;
  }
  let crc = 0;
  for (let i = from; i < to; i++) crc = (crc << 8 & 0xffff) ^ CRC[crc >> 8 ^ bytes[i]!]!;
  return crc % SLOTS;
}

/**
 * Where the part in braces begins that alone decides the slot of `bytes[start..end)`, and of all keys that begin so; 0 if there
 * is none.
 */
export function tagIn(bytes: Uint8Array, start: number, end: number): number {
  // Never past the key: what is around it may be all of memory.
  let open = start;
  while (open < end && bytes[open] !== OPEN_BRACE) open++;
  let close = open + 1;
  while (close < end && bytes[close] !== CLOSE_BRACE) close++;
  return close < end && close > open + 1 ? open + 1 : 0;
}

/** The slots for which `has` is true. */
export function rangesOf(has: (slot: number) => boolean): SlotRange[] {
  const ranges: SlotRange[] = [];
  for (let slot = 0; slot < SLOTS; slot++) {
    if (!has(slot)) continue;
    const first = slot;
    while (slot + 1 < SLOTS && has(slot + 1)) slot++;
    ranges.push([first, slot]);
  }
  return ranges;
}

export function* slotsOf(ranges: readonly SlotRange[]): Generator<number> {
  for (const [first, last] of ranges) for (let slot = first; slot <= last; slot++) yield slot;
}

/** A byte for each slot, which is 1 for those in the ranges. */
export function slotMask(ranges: readonly SlotRange[]): Uint8Array {
  const mask = new Uint8Array(SLOTS);
  for (const [first, last] of ranges) mask.fill(1, first, last + 1);
  return mask;
}

export function slotCount(ranges: readonly SlotRange[]): number {
  return ranges.reduce((count, [first, last]) => count + last - first + 1, 0);
}

/** As Redis writes them: `0-5460 5462`. */
export function rangesText(ranges: readonly SlotRange[], separator = " "): string {
  return ranges.map(([first, last]) => first === last ? `${first}` : `${first}-${last}`)
    .join(separator);
}

/** The reverse of `rangesText()`, for text that a server has written. */
export function parseRanges(text: string): SlotRange[] {
  return text.split(" ").filter((range) => range !== "").map((range) => {
    const [first, last = first] = range.split("-").map(Number);
    return [first, last];
  });
}
