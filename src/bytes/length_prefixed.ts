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

/** Iterates over the strings in `bytes[start..end)`, as views without copying. */
export function* splitLengthPrefixed(
  bytes: Uint8Array,
  start: number,
  end: number,
): Generator<Uint8Array> {
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  for (let at = start; at < end;) {
    const from = at + 4;
    at = from + view.getUint32(at);
    yield bytes.subarray(from, at);
  }
}
