// The decimal text of integers that RDB encodings store in binary.
import { INTEGER_BYTES_MAX, writeBigInteger, writeInteger } from "../bytes/number_format.ts";

const digits = new Uint8Array(INTEGER_BYTES_MAX);

/** Formats a safe integer. */
export function integerText(number: number): Uint8Array {
  return digits.slice(0, writeInteger(digits, 0, number));
}

/** Formats a 64-bit integer. */
export function bigIntegerText(number: bigint): Uint8Array {
  return digits.slice(0, writeBigInteger(digits, 0, number));
}
