// The decimal text of integers that RDB encodings store in binary.
import { pooledBytes } from "../bytes/pooled_arrays.ts";
import { INTEGER_BYTES_MAX, writeBigInteger, writeInteger } from "../bytes/number_format.ts";

const digits = new Uint8Array(INTEGER_BYTES_MAX);

/** Formats a safe integer. */
export function integerText(number: number): Uint8Array {
  const text = pooledBytes(writeInteger(digits, 0, number));
  for (let i = 0; i < text.length; i++) text[i] = digits[i];
  return text;
}

/** Formats a 64-bit integer. */
export function bigIntegerText(number: bigint): Uint8Array {
  return digits.slice(0, writeBigInteger(digits, 0, number));
}
