// Conversion between the elements of an effect and their JSON form.
import type { EffectReader } from "../encoding/effect_reader.ts";
import type { ElementLayout } from "../effect_kinds.ts";
import type { EffectWriter } from "../encoding/effect_writer.ts";
import { ElementReader } from "../encoding/element_reader.ts";
import { bytesOf, integerInRange, type LineLimits, writeBytes } from "./line_values.ts";
import { readNumbered, writeNumbered } from "./numbered_lines.ts";
import { FIELD_OVERHEAD_BYTES } from "../record.ts";
import { entryOf, isEntry, NO_ENTRY, writeEntry } from "./row_lines.ts";

/**
 * Writes the elements of the effect that `reader` has read, as `,"fields":[...]` or under their own
 * plural name.
 */
export function writeElements(
  layout: ElementLayout,
  reader: EffectReader,
  bytes: Uint8Array,
  write: (text: string) => void,
): void {
  const elements = new ElementReader(bytes), isNamed = hasMoreThanName(layout);
  elements.begin(layout, reader.valueStart, reader.valueEnd);
  for (let i = 0; i < reader.elementCount; i++) {
    elements.next();
    const name = bytes.subarray(elements.nameStart, elements.nameEnd);
    if (layout.numbers !== undefined) {
      write(i === 0 ? `,"${layout.plural}":[` : ",");
      writeNumbered(layout, elements, bytes, write);
      continue;
    }
    write(i === 0 ? `,"${layout.plural}":[` : ",");
    if (!isNamed) {
      writeBytes(name, write);
      continue;
    }
    write(`{"name":`);
    writeBytes(name, write);
    if (layout.hasExpiry && (elements.expiresAtMs !== 0 || !layout.hasValue)) {
      write(`,"expiresAtMs":${elements.expiresAtMs}`);
    }
    if (layout.hasScore) write(`,"score":${scoreText(elements.score)}`);
    const value = bytes.subarray(elements.valueStart, elements.valueEnd);
    if (layout.hasEntries && isEntry(name)) writeEntry(value, write);
    else if (layout.hasValue) {
      write(`,"value":`);
      writeBytes(value, write);
    }
    write("}");
  }
  write("]");
}

/**
 * Calls `begin()` with the number of elements in a JSON list, and appends them to `writer`. Returns
 * an error message, or null.
 */
export function readElements(
  json: unknown,
  layout: ElementLayout,
  writer: EffectWriter,
  limits: LineLimits,
  begin: (count: number) => void,
): string | null {
  const { plural } = layout;
  if (!Array.isArray(json) || json.length === 0) return `"${plural}" is not a list of ${plural}`;
  begin(json.length);
  for (const each of json) {
    const problem = layout.numbers === undefined
      ? readElement(each, layout, writer, limits)
      : readNumbered(each, layout, writer, limits);
    if (problem !== null) return problem;
  }
  return null;
}

function readElement(
  json: unknown,
  layout: ElementLayout,
  writer: EffectWriter,
  { elementNameBytesMax, valueBytesMax }: LineLimits,
): string | null {
  const { singular, hasExpiry, hasValue, hasScore } = layout;
  const parts = hasMoreThanName(layout) ? json as Record<string, unknown> | null : { name: json };
  if (typeof parts !== "object" || parts === null || Array.isArray(parts)) {
    return `one of "${layout.plural}" is not a JSON object`;
  }
  const name = bytesOf(parts.name);
  if (name === null) return `a ${singular}'s "name" is neither text nor {"base64":"..."}`;
  // `expiresAtMs` is optional, except where it is all that the effect sets.
  const time = hasValue ? parts.expiresAtMs ?? 0 : parts.expiresAtMs;
  const expiresAtMs = hasExpiry ? integerInRange(time, 0, Number.MAX_SAFE_INTEGER) : 0;
  if (expiresAtMs === null) return `a ${singular}'s "expiresAtMs" is not a non-negative integer`;
  const hasFields = layout.hasEntries === true && isEntry(name);
  const value = hasFields ? entryOf(parts.fields) : hasValue ? bytesOf(parts.value) : NOTHING;
  if (value === null && hasFields) return NO_ENTRY;
  if (value === null) return `a ${singular}'s "value" is neither text nor {"base64":"..."}`;
  const score = hasScore ? scoreOf(parts.score) : 0;
  if (score === null) return `a ${singular}'s "score" is neither a number nor "inf" or "-inf"`;
  if (name.length > elementNameBytesMax) {
    return `a ${singular}'s "name" has ${name.length} bytes, at most ${elementNameBytesMax}`;
  }
  if (value.length > valueBytesMax) {
    return `a ${singular}'s "value" has ${value.length} bytes, at most ${valueBytesMax}`;
  }
  for (const each of Object.keys(parts)) {
    const isKnown = each === "name" || each === "expiresAtMs" && hasExpiry ||
      each === (hasFields ? "fields" : "value") && hasValue || each === "score" && hasScore;
    if (!isKnown) return `a ${singular} has no ${JSON.stringify(each)}`;
  }
  writer.reserve(FIELD_OVERHEAD_BYTES + name.length + value.length);
  writer.binHeader(name.length);
  writer.raw(name);
  if (hasExpiry) writer.time(expiresAtMs);
  if (hasScore) writer.score(score);
  if (hasValue) {
    writer.binHeader(value.length);
    writer.raw(value);
  }
  return null;
}

/** Whether elements are written as JSON objects. A bare name is written as a plain value. */
function hasMoreThanName({ hasExpiry, hasValue, hasScore }: ElementLayout): boolean {
  return hasExpiry || hasValue || hasScore === true;
}

/** Formats a score as JSON. Infinities become strings, and −0 keeps its sign. */
function scoreText(score: number): string {
  if (Object.is(score, -0)) return "-0";
  return Number.isFinite(score) ? String(score) : score > 0 ? '"inf"' : '"-inf"';
}

function scoreOf(json: unknown): number | null {
  if (json === "inf" || json === "-inf") return json === "inf" ? Infinity : -Infinity;
  return typeof json === "number" ? json : null;
}

const NOTHING = new Uint8Array(0);
