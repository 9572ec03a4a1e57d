// The JSON form of numbered list elements, and of ranges of their numbers.
//
//   "elements":[{"number":0,"value":"a"},{"number":1,"value":"b"}]
//   "ranges":[{"first":0,"last":7}]
import type { ElementLayout } from "../effect_kinds.ts";
import type { EffectWriter } from "../encoding/effect_writer.ts";
import type { ElementReader } from "../encoding/element_reader.ts";
import { bytesOf, type LineLimits, writeBytes } from "./line_values.ts";
import { FIELD_OVERHEAD_BYTES } from "../record.ts";

/** Writes the element that `elements` has just read from `bytes`. */
export function writeNumbered(
  layout: ElementLayout,
  elements: ElementReader,
  bytes: Uint8Array,
  write: (text: string) => void,
): void {
  const { number, last, nameStart, nameEnd } = elements;
  if (layout.numbers === 2) return write(`{"first":${number},"last":${last}}`);
  write(`{"number":${number},"value":`);
  writeBytes(bytes.subarray(nameStart, nameEnd), write);
  write("}");
}

/** Appends one element or range from its JSON form. Returns an error message, or null. */
export function readNumbered(
  json: unknown,
  { singular, plural, numbers }: ElementLayout,
  writer: EffectWriter,
  { valueBytesMax }: LineLimits,
): string | null {
  const parts = json as Record<string, unknown> | null;
  if (typeof parts !== "object" || parts === null || Array.isArray(parts)) {
    return `one of "${plural}" is not a JSON object`;
  }
  const names = numbers === 2 ? ["first", "last"] : ["number", "value"];
  for (const each of Object.keys(parts)) {
    if (!names.includes(each)) return `${singular} has no ${JSON.stringify(each)}`;
  }
  for (const name of names) {
    if (name !== "value" && typeof parts[name] !== "number") {
      return `the "${name}" of ${singular} is not a number`;
    }
  }
  if (numbers === 2) {
    writer.reserve(FIELD_OVERHEAD_BYTES);
    writer.number(parts.first as number, NaN);
    writer.number(parts.last as number, NaN);
    return null;
  }
  const value = bytesOf(parts.value);
  if (value === null) return `the "value" of ${singular} is neither text nor {"base64":"..."}`;
  if (value.length > valueBytesMax) {
    return `the "value" of ${singular} has ${value.length} bytes, at most ${valueBytesMax}`;
  }
  writer.reserve(FIELD_OVERHEAD_BYTES + value.length);
  writer.number(parts.number as number, NaN);
  writer.binHeader(value.length);
  writer.raw(value);
  return null;
}
