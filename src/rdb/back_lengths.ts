// Conversion between the two forms of the length that follows a listpack element.
//
// Redis 7.0 and Valkey 9.0 pad the lengths 2^14 − 1, 2^21 − 1 and 2^28 − 1 with a leading zero byte.
// Redis 8.8 and Valkey 9.1 do not. Each server aborts on the other form, and the RDB version does
// not show which one a file has.
import { dataViewOf } from "../bytes/pooled_arrays.ts";
import { isBoundaryLength, ListpackCursor } from "./listpack.ts";
import { RdbWriter } from "./writer.ts";

const BOUNDARY_BYTES_MIN = 16_383;
const LONG_STRING_HEADER_BYTES = 5;
const LENGTH_BITS = 0x7f, CONTINUED = 0x80;

/** Returns a listpack in the given form. The result is `listpack` itself if nothing differs. */
export function withBackLengths(listpack: Uint8Array, isPadded: boolean): Uint8Array {
  if (listpack.length < BOUNDARY_BYTES_MIN) return listpack;
  const cursor = new ListpackCursor(), writer = new RdbWriter();
  if (!cursor.open(listpack)) return listpack;
  let copied = 0;
  for (let start = cursor.offset; cursor.next(); start = cursor.offset) {
    const entryBytes = LONG_STRING_HEADER_BYTES + cursor.textBytes, at = start + entryBytes;
    if (!isBoundaryLength(entryBytes) || (listpack[at] === 0) === isPadded) continue;
    writer.raw(listpack.subarray(copied, at));
    if (isPadded) writer.byte(0);
    writer.byte(isPadded ? CONTINUED | LENGTH_BITS : LENGTH_BITS);
    copied = at + (isPadded ? 1 : 2);
  }
  if (copied === 0) return listpack;
  writer.raw(listpack.subarray(copied));
  const converted = writer.finish(0);
  dataViewOf(converted).setUint32(0, converted.length, true);
  return converted;
}
