// Reads a feature that Feast has stored, as a number.
//
// A feature is the protobuf message `feast.types.Value`, which has one field. A view's `_ts:` field
// is a `google.protobuf.Timestamp`. No value starts with one of its tags, so both can be told apart.

// A tag is a field's number and wire type.
const INT32_TAG = 0x18;
const INT64_TAG = 0x20;
const DOUBLE_TAG = 0x29;
const FLOAT_TAG = 0x35;
const BOOL_TAG = 0x38;
const UNIX_TIMESTAMP_TAG = 0x40;
/** The two bytes of this tag, in little-endian order. */
const NULL_TAG = 0x0198;
const SECONDS_TAG = 0x08;
const NANOSECONDS_TAG = 0x10;

const VARINT_BYTES_MAX = 10;
const NOT_A_VARINT = -1;
/** The high word of the lowest int64, which Feast stores for a missing time. */
const MISSING_TIME_HIGH = -(2 ** 31);
const NANOSECONDS_PER_S = 1e9;

/** The low and the high word of the integer that `readVarint()` has read last. */
const varint = new Int32Array(2);

/**
 * Stores the value of the message `[start, end)` in `into[index]`, because V8 would allocate a
 * returned float. A time becomes Unix seconds, and a null NaN. Returns false if the message has
 * another type, is malformed or has further bytes. It must not be empty, and may be torn.
 */
export function readFeastFeature(
  view: DataView,
  start: number,
  end: number,
  into: Float64Array,
  index: number,
): boolean {
  const tag = view.getUint8(start);
  const bytes = end - start;
  if (tag === FLOAT_TAG && bytes === 5) into[index] = view.getFloat32(start + 1, true);
  else if (tag === DOUBLE_TAG && bytes === 9) into[index] = view.getFloat64(start + 1, true);
  else if (tag === SECONDS_TAG || tag === NANOSECONDS_TAG) {
    return readTimestamp(view, start, end, into, index);
  } else if (bytes > 2 && view.getUint16(start, true) === NULL_TAG) {
    into[index] = NaN;
    return readVarint(view, start + 2, end) === end;
  } else if (readVarint(view, start + 1, end) !== end) return false;
  else if (tag === INT64_TAG) into[index] = varintValue();
  else if (tag === INT32_TAG) into[index] = varint[0];
  else if (tag === BOOL_TAG) into[index] = (varint[0] | varint[1]) === 0 ? 0 : 1;
  else if (tag === UNIX_TIMESTAMP_TAG) {
    into[index] = varint[1] === MISSING_TIME_HIGH && varint[0] === 0 ? NaN : varintValue();
  } else return false;
  return true;
}

/** Reads seconds and nanoseconds. Protobuf omits either if it is 0. */
function readTimestamp(
  view: DataView,
  start: number,
  end: number,
  into: Float64Array,
  index: number,
): boolean {
  const hasSeconds = view.getUint8(start) === SECONDS_TAG;
  const at = hasSeconds ? readVarint(view, start + 1, end) : start;
  if (at === NOT_A_VARINT) return false;
  into[index] = hasSeconds ? varintValue() : 0;
  if (at === end) return true;
  if (view.getUint8(at) !== NANOSECONDS_TAG || readVarint(view, at + 1, end) !== end) return false;
  const nanoseconds = varintValue();
  into[index] += nanoseconds / NANOSECONDS_PER_S;
  return nanoseconds >= 0 && nanoseconds < NANOSECONDS_PER_S;
}

/** Reads a 64-bit integer into `varint`. Returns the offset after it, or NOT_A_VARINT. */
function readVarint(view: DataView, start: number, end: number): number {
  const count = Math.min(end - start, VARINT_BYTES_MAX);
  let low = 0;
  let high = 0;
  for (let i = 0; i < count; i++) {
    const byte = view.getUint8(start + i);
    const bits = byte & 0x7f;
    const shift = 7 * i;
    if (shift < 32) low |= bits << shift;
    if (shift > 32) high |= bits << shift - 32;
    else if (shift === 28) high = bits >>> 4;
    if (byte >= 0x80) continue;
    varint[0] = low;
    varint[1] = high;
    return i === VARINT_BYTES_MAX - 1 && byte > 1 ? NOT_A_VARINT : start + i + 1;
  }
  return NOT_A_VARINT;
}

function varintValue(): number {
  return varint[1] * 2 ** 32 + (varint[0] >>> 0);
}
