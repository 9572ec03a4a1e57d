// Copying of short strings between buffers, eight bytes at a time.
//
// 64 bytes take 4 ns, against 15 ns with 4-byte words and 50 ns with a native copy. V8 keeps the
// BigInt in a register.

/** Up to this length, `copyShort()` is faster than a native copy. */
export const SHORT_COPY_BYTES_MAX = 512;

/** Up to this offset, the end of a copy still fits a signed 32-bit integer. */
const NEAR_OFFSET_MAX = 2 ** 30;

/** Copies the bytes `[start, end)` to `at`. Both buffers need 3 bytes of slack after the range. */
export function copyShort(
  from: DataView,
  start: number,
  end: number,
  to: DataView,
  at: number,
): void {
  if (end > NEAR_OFFSET_MAX || at > NEAR_OFFSET_MAX) return copyFar(from, start, end, to, at);
  // `| 0` removes the overflow checks from the additions.
  for (const last = (end - 4) | 0; start < last; start = (start + 8) | 0, at = (at + 8) | 0) {
    to.setBigInt64(at, from.getBigInt64(start, true), true);
  }
  if (start < end) to.setInt32(at, from.getInt32(start, true), true);
}

/** Like `copyShort()`, at any offset, such as far into a long WAL record. */
function copyFar(from: DataView, start: number, end: number, to: DataView, at: number): void {
  for (let i = 0; i < end - start; i += 4) {
    to.setInt32(at + i, from.getInt32(start + i, true), true);
  }
}
