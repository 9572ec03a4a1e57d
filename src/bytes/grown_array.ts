// Growth of the typed arrays behind buffers and lists.

type TypedArray = Uint8Array | Uint16Array | Int32Array | Float32Array | Float64Array;

/**
 * Returns a zero-padded copy of `array` with `count` elements. It has a buffer of its own, unless
 * `allocate` is given. Pass only the used part of a large array, so that the rest is not copied.
 */
export function grown<Elements extends TypedArray>(
  array: Elements,
  count: number = array.length * 2,
  allocate?: (count: number) => Elements,
): Elements {
  const copy = allocate?.(count) ??
    new (array.constructor as new (count: number) => Elements)(count);
  copy.set(array);
  return copy;
}
