// Reads a table's values as numbers, as numpy converts them.
import { isDecimal, type TypeName, type ValueType, widthOf } from "./value_type.ts";

export type NumberReader = (view: DataView, at: number) => number;

/** An int64 whose high word is below this in size is exact as a double. */
const EXACT_HIGH_END = 2 ** 21;
/** The low bits of a longer one, which only decide a tie when it is rounded to float32. */
const STICKY_BITS = 0xfff;

const READERS: Readonly<Partial<Record<TypeName, NumberReader>>> = {
  null: () => NaN,
  bool: (view, at) => view.getUint8(at),
  int8: (view, at) => view.getInt8(at),
  int16: (view, at) => view.getInt16(at, true),
  int32: (view, at) => view.getInt32(at, true),
  int64: (view, at) => view.getInt32(at + 4, true) * 2 ** 32 + view.getUint32(at, true),
  uint8: (view, at) => view.getUint8(at),
  uint16: (view, at) => view.getUint16(at, true),
  uint32: (view, at) => view.getUint32(at, true),
  uint64: (view, at) => view.getUint32(at + 4, true) * 2 ** 32 + view.getUint32(at, true),
  float16: (view, at) => view.getFloat16(at, true),
  float32: (view, at) => view.getFloat32(at, true),
  float64: (view, at) => view.getFloat64(at, true),
};

/** The result of these is rounded to float32 as the integer itself would be. */
const SINGLE_READERS: Readonly<Partial<Record<TypeName, NumberReader>>> = {
  int64: (view, at) => forSingle(view.getInt32(at + 4, true), view.getUint32(at, true)),
  uint64: (view, at) => forSingle(view.getUint32(at + 4, true), view.getUint32(at, true)),
};

/** Returns undefined for a type that is no number. `isSingle` says that the result becomes a float32. */
export function numberReader(type: ValueType, isSingle: boolean): NumberReader | undefined {
  if (isDecimal(type)) return (view, at) => Number(`${integerAt(view, at, type)}e-${type.digits}`);
  return (isSingle ? SINGLE_READERS[type.name] : undefined) ?? READERS[type.name];
}

/** Returns a signed integer of 8, 16 or 32 bytes. */
export function integerAt(view: DataView, at: number, type: ValueType): bigint {
  let offset = widthOf(type) - 8;
  let value = view.getBigInt64(at + offset, true);
  for (offset -= 8; offset >= 0; offset -= 8) {
    value = value << 64n | view.getBigUint64(at + offset, true);
  }
  return value;
}

function forSingle(high: number, low: number): number {
  const isExact = Math.abs(high) < EXACT_HIGH_END || (low & STICKY_BITS) === 0;
  return high * 2 ** 32 + (isExact ? low : low - (low & STICKY_BITS) + (STICKY_BITS + 1) / 2);
}
