// The 16,384 hash slots of Redis Cluster: the slot of a key, and sets of slots as ranges.

export const SLOTS = 16_384;
/** The polynomial of CRC-16/XMODEM. */
const CRC_POLYNOMIAL = 0x1021;
const OPEN_BRACE = 0x7b, CLOSE_BRACE = 0x7d;

const CRC_TABLE = Uint16Array.from({ length: 256 }, (_, byte) => {
  let crc = byte << 8;
  for (let bit = 0; bit < 8; bit++) {
    crc = (crc & 0x8000) !== 0 ? (crc << 1) ^ CRC_POLYNOMIAL : crc << 1;
  }
  return crc;
});

/** An inclusive range. */
export type SlotRange = readonly [first: number, last: number];

/** Returns the slot of the key `bytes[start..end)`, or of its hash tag if it has one. */
export function slotOf(bytes: Uint8Array, start = 0, end = bytes.length): number {
  const tag = hashTagStart(bytes, start, end);
  let from = start, to = end;
  if (tag !== 0) {
    from = to = tag;
    while (bytes[to] !== CLOSE_BRACE) to++;
  }
  let crc = 0;
  for (let i = from; i < to; i++) crc = (crc << 8 & 0xffff) ^ CRC_TABLE[crc >> 8 ^ bytes[i]!]!;
  return crc % SLOTS;
}

/**
 * Returns the offset of the hash tag's content in `bytes[start..end)`, or 0 if there is no tag. If
 * these bytes are a key prefix with a tag, all keys with that prefix are in the same slot.
 */
export function hashTagStart(bytes: Uint8Array, start: number, end: number): number {
  // Avoid indexOf(), which would search past the key and possibly through the whole store.
  let open = start;
  while (open < end && bytes[open] !== OPEN_BRACE) open++;
  let close = open + 1;
  while (close < end && bytes[close] !== CLOSE_BRACE) close++;
  return close < end && close > open + 1 ? open + 1 : 0;
}

/** Returns the ranges of slots for which `has` is true. */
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

/** Returns one byte per slot, which is 1 if the slot is in a range. */
export function slotMask(ranges: readonly SlotRange[]): Uint8Array {
  const mask = new Uint8Array(SLOTS);
  for (const [first, last] of ranges) mask.fill(1, first, last + 1);
  return mask;
}

export function slotCount(ranges: readonly SlotRange[]): number {
  return ranges.reduce((count, [first, last]) => count + last - first + 1, 0);
}

/** Formats ranges as Redis does: `0-5460 5462`. */
export function rangesText(ranges: readonly SlotRange[]): string {
  return ranges.map(([first, last]) => first === last ? `${first}` : `${first}-${last}`).join(" ");
}

/** The inverse of `rangesText()`. It does not validate, so the text must come from a server. */
export function parseRanges(text: string): SlotRange[] {
  return text.split(" ").filter((range) => range !== "").map((range) => {
    const [first, last = first] = range.split("-").map(Number);
    return [first, last];
  });
}
