// Lists of byte strings, each prefixed with its length as a big-endian uint32.

export function joinLengthPrefixed(parts: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  const list = new Uint8Array(parts.reduce((sum, { length }) => sum + 4 + length, 0));
  const view = new DataView(list.buffer);
  let at = 0;
  for (const part of parts) {
    view.setUint32(at, part.length);
    list.set(part, at + 4);
    at += 4 + part.length;
  }
  return list;
}

/** Returns the strings in `bytes[start..end)`, as views without copying. */
export function splitLengthPrefixed(bytes: Uint8Array, start: number, end: number): Uint8Array[] {
  const parts: Uint8Array[] = [];
  for (let at = start; at < end;) {
    const from = at + 4;
    at = from +
      ((bytes[at] << 24 | bytes[at + 1] << 16 | bytes[at + 2] << 8 | bytes[at + 3]) >>> 0);
    parts.push(bytes.subarray(from, at));
  }
  return parts;
}
