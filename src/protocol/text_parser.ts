// The tokenizer for the plain text protocol, as typed into nc.
//
// The value of SET and PUT is the rest of the line, and quotes are plain bytes. Redis's quoting
// applies to two kinds of lines, which would otherwise store what nobody meant: a SET with a
// decisive option such as NX, and any other command with a quoted phrase.
import { TEXT_OPTIONS_AMBIGUOUS, TEXT_QUOTES_UNBALANCED } from "./error_replies.ts";
import { splitInline } from "./inline_parser.ts";
import type { RequestBatch } from "./request_batch.ts";
import { EXPIRY, findDecisiveOptions, optionKind } from "./text_options.ts";
import { endOfWord, isBlank, isWord, quoting, skipBlanks, splitWords } from "./text_words.ts";

const MINUS = 45;
const ZERO = 48;
const LOWER_E = 101;
const LOWER_X = 120;
/** These names in lower case, as little-endian numbers. */
const SET = 0x746573;
const PUT = 0x747570;
/** The positions of SET's arguments. */
const VALUE = 2;
const FIRST_OPTION = 3;

/**
 * Splits the line `bytes[start..end)`. Appends the arguments to the batch without updating
 * `argCount`, and returns their number.
 */
export function splitText(batch: RequestBatch, start: number, end: number): number {
  batch.reserveArguments(batch.argCount + ((end - start) >> 1) + 1);
  const { bytes, argStart, argEnd, argCount: first } = batch;
  const name = skipBlanks(bytes, start, end);
  const nameEnd = name + 3;
  const letters = batch.view.getInt32(name, true) & 0xffffff | 0x202020;
  const isSet = letters === SET;
  if (!isSet && letters !== PUT || nameEnd >= end || !isBlank(bytes[nameEnd])) {
    const count = splitWords(batch, name, end);
    return quoting.hasPhrase ? unquote(batch, name, end) : count;
  }
  const key = skipBlanks(bytes, nameEnd, end);
  const keyEnd = endOfWord(bytes, key, end);
  if (isSet && findDecisiveOptions(batch, keyEnd, end, true) >= 0) {
    const count = splitSetAsRedis(batch, name, end);
    if (count > 0) return count;
  }
  argStart[first] = name;
  argEnd[first] = nameEnd;
  if (key === end) return 1;
  argStart[first + 1] = key;
  argEnd[first + 1] = keyEnd;
  if (keyEnd === end) return 2;
  argStart[first + VALUE] = keyEnd + 1;
  argEnd[first + VALUE] = end;
  return isSet ? splitExpiry(batch, first + VALUE) : 3;
}

/** Splits the line again, as Redis does. */
function unquote(batch: RequestBatch, start: number, end: number): number {
  const count = splitInline(batch, start, end);
  return count < 0 ? batch.refuseLine(start, TEXT_QUOTES_UNBALANCED) : count;
}

/** Splits a SET whose trailing options seem to include a decisive one. Returns 0 if they do not. */
function splitSetAsRedis(
  batch: RequestBatch,
  start: number,
  end: number,
): number {
  const { argStart, argEnd, argCount: first } = batch;
  let count = splitWords(batch, start, end);
  if (count <= FIRST_OPTION) return 0;
  // Look again after the value, because the words that were found may be part of a quoted phrase.
  const valueLast = argEnd[first + VALUE] - 1;
  if (findDecisiveOptions(batch, valueLast, end, true) !== argStart[first + FIRST_OPTION]) {
    const isText = findDecisiveOptions(batch, valueLast, end, false) < 0;
    return isText ? 0 : batch.refuseLine(start, TEXT_OPTIONS_AMBIGUOUS);
  }
  // A word such as {"a":1}, which Redis would reject, stays as it is.
  if (quoting.hasPhrase || !quoting.hasStrayQuote) count = unquote(batch, start, end);
  for (let i = FIRST_OPTION; i < count; i++) rewriteTtl(batch, first + i);
  return count;
}

/**
 * Splits a trailing `EX|PX|EXAT|PXAT|TTL <integer>` off argument `value`, with one blank before it
 * and any after it, unless that would leave the value empty. Returns the argument count.
 */
function splitExpiry(batch: RequestBatch, value: number): number {
  const { bytes, argStart, argEnd } = batch;
  const start = argStart[value];
  let end = argEnd[value];
  while (end > start && isBlank(bytes[end - 1])) end--;
  let number = end;
  while (number > start && bytes[number - 1] >= ZERO && bytes[number - 1] <= ZERO + 9) number--;
  if (number === end) return 3;
  if (number > start && bytes[number - 1] === MINUS) number--;
  let optionEnd = number;
  while (optionEnd > start && isBlank(bytes[optionEnd - 1])) optionEnd--;
  if (optionEnd === number) return 3;
  let option = optionEnd;
  while (option > start && !isBlank(bytes[option - 1])) option--;
  // The option must be preceded by a blank and at least one byte of value.
  if (option - 1 <= start || optionKind(bytes, option, optionEnd) !== EXPIRY) return 3;
  argEnd[value] = option - 1;
  argStart[value + 1] = option;
  argEnd[value + 1] = optionEnd;
  argStart[value + 2] = number;
  argEnd[value + 2] = end;
  rewriteTtl(batch, value + 1);
  return 5;
}

/** Overwrites the argument with EX if it is TTL. */
function rewriteTtl(batch: RequestBatch, index: number): void {
  const { bytes, argStart, argEnd } = batch;
  const start = argStart[index];
  if (!isWord(bytes, start, argEnd[index], "ttl")) return;
  batch.saveLine(start, argEnd[index]);
  bytes[start] = LOWER_E;
  bytes[start + 1] = LOWER_X;
  argEnd[index] = start + 2;
}
