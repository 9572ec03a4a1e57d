// WAL records whose bytes depend on their producer and sequence number, so that a torn, lost or
// duplicated record is detected.

export const GROUP_BYTES_MIN = 8;

/** Returns a record's bytes: the producer, the sequence number, and a pattern derived from both. */
export function groupOf(producer: number, number: number, lengthBytes: number): Uint8Array {
  const bytes = new Uint8Array(lengthBytes + 8), view = new DataView(bytes.buffer);
  for (let i = 0; i < lengthBytes; i++) bytes[i] = Math.imul(number + i, 167) + producer;
  view.setUint32(0, producer, true);
  view.setUint32(4, number, true);
  return bytes;
}
