// Reads the JSON of a manifest or a schema. Any client with the permission may have written it.
import { TableError } from "./table_error.ts";

/** The format of a table whose schemas and pages are strings, as in a cluster or an RDB file. */
export const STRINGS_FORMAT = 1;
/** The format of a manifest that names files. */
export const FILES_FORMAT = 2;

/** Returns the object in `bytes`, or null unless it is valid. */
export function jsonIn<Value>(bytes: Uint8Array, isValid: (value: Value) => boolean): Value | null {
  try {
    const value = JSON.parse(new TextDecoder().decode(bytes));
    return isValid(value) ? value : null;
  } catch {
    // A value of another shape fails in any way.
    return null;
  }
}

/** Returns the object in `bytes`, or throws. `what` names it in the error. */
export function parseStored<Value extends { readonly format: number }>(
  bytes: Uint8Array,
  what: string,
  formatMax: number,
  isValid: (value: Value) => boolean,
): Value {
  const value = jsonIn<Value>(bytes, (it) => it.format > formatMax || isValid(it));
  if (value === null || !isCount(value.format - 1)) throw new TableError(`${what} is damaged`);
  if (value.format > formatMax) throw new TableError(`${what} was written by a later release`);
  return value;
}

export function isCount(value: number, max: number = Number.MAX_SAFE_INTEGER): boolean {
  return Number.isInteger(value) && value >= 0 && value <= max;
}
