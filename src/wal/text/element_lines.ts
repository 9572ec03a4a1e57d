// Conversion between the elements of an effect and their JSON form.
import type { EffectReader } from "../encoding/effect_reader.ts";
import type { ElementForm } from "../effect_kinds.ts";
import type { EffectWriter } from "../encoding/effect_writer.ts";
import { ElementReader } from "../encoding/element_reader.ts";
import { bytesOf, type LineLimits, wholeNumber, writeBytes } from "./line_values.ts";
import { readNumbered, writeNumbered } from "./numbered_lines.ts";
import { FIELD_OVERHEAD_BYTES } from "../record.ts";
import { entryOf, isEntry, NO_ENTRY, writeEntry } from "./row_lines.ts";

/**
 * Writes the elements of the effect that `reader` has read, as `,"fields":[...]` or under their own
 * plural name.
 */
export function writeElements(
  form: ElementForm,
  reader: EffectReader,
  bytes: Uint8Array,
  write: (text: string) => void,
): void {
  const elements = new ElementReader(bytes), isNamed = hasMoreThanName(form);
  elements.begin(form, reader.valueStart, reader.valueEnd);
  for (let i = 0; i < reader.elementCount; i++) {
    elements.next();
    const name = bytes.subarray(elements.nameStart, elements.nameEnd);
    if (form.numbers !== undefined) {
      write(i === 0 ? `,"${form.plural}":[` : ",");
      writeNumbered(form, elements, bytes, write);
      continue;
    }
    write(i === 0 ? `,"${form.plural}":[` : ",");
    if (!isNamed) {
      writeBytes(name, write);
      continue;
    }
    write(`{"name":`);
    writeBytes(name, write);
    if (form.hasExpiry && (elements.expiresAtMs !== 0 || !form.hasValue)) {
      write(`,"expiresAtMs":${elements.expiresAtMs}`);
    }
    if (form.hasScore) write(`,"score":${scoreText(elements.score)}`);
    const value = bytes.subarray(elements.valueStart, elements.valueEnd);
    if (form.hasEntries && isEntry(name)) writeEntry(value, write);
    else if (form.hasValue) {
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
  told: unknown,
  form: ElementForm,
  writer: EffectWriter,
  limits: LineLimits,
  begin: (count: number) => void,
): string | null {
  const { plural } = form;
  if (!Array.isArray(told) || told.length === 0) return `"${plural}" is not a list of ${plural}`;
  begin(told.length);
  for (const each of told) {
    const problem = form.numbers === undefined
      ? readElement(each, form, writer, limits)
      : readNumbered(each, form, writer, limits);
    if (problem !== null) return problem;
  }
  return null;
}

function readElement(
  told: unknown,
  form: ElementForm,
  writer: EffectWriter,
  { elementNameBytesMax, valueBytesMax }: LineLimits,
): string | null {
  const { singular, hasExpiry, hasValue, hasScore } = form;
  const parts = hasMoreThanName(form) ? told as Record<string, unknown> | null : { name: told };
  if (typeof parts !== "object" || parts === null || Array.isArray(parts)) {
    return `one of "${form.plural}" is not a JSON object`;
  }
  const name = bytesOf(parts.name);
  if (name === null) return `a ${singular}'s "name" is neither text nor {"base64":"..."}`;
  // `expiresAtMs` is optional, except where it is all that the effect sets.
  const moment = hasValue ? parts.expiresAtMs ?? 0 : parts.expiresAtMs;
  const expiresAtMs = hasExpiry ? wholeNumber(moment, 0, Number.MAX_SAFE_INTEGER) : 0;
  if (expiresAtMs === null) return `a ${singular}'s "expiresAtMs" is not a non-negative integer`;
  const hasFields = form.hasEntries === true && isEntry(name);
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
  writer.binHead(name.length);
  writer.raw(name);
  if (hasExpiry) writer.moment(expiresAtMs);
  if (hasScore) writer.score(score);
  if (hasValue) {
    writer.binHead(value.length);
    writer.raw(value);
  }
  return null;
}

/** An element that has only a name is written as a plain value instead of an object. */
function hasMoreThanName({ hasExpiry, hasValue, hasScore }: ElementForm): boolean {
  return hasExpiry || hasValue || hasScore === true;
}

/** JSON has no infinite numbers, and −0 would lose its sign. */
function scoreText(score: number): string {
  if (Object.is(score, -0)) return "-0";
  return Number.isFinite(score) ? String(score) : score > 0 ? '"inf"' : '"-inf"';
}

function scoreOf(told: unknown): number | null {
  if (told === "inf" || told === "-inf") return told === "inf" ? Infinity : -Infinity;
  return typeof told === "number" ? told : null;
}

const NOTHING = new Uint8Array(0);
