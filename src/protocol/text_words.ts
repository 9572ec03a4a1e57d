// The words of a text line. A quoted phrase with blanks is one word, and other quotes are plain bytes.
import type { RequestBatch } from "./request_batch.ts";

const SPACE = 32;
const TAB = 9;
const DOUBLE_QUOTE = 34;
const SINGLE_QUOTE = 39;
const BACKSLASH = 92;

/** What `splitWords()` has found in addition to the words. */
export const quoting = { hasPhrase: false, hasStrayQuote: false };

/**
 * Appends the words of `bytes[start..end)` to the batch, with their quotes and without updating
 * `argCount`. Returns their number.
 */
export function splitWords(batch: RequestBatch, start: number, end: number): number {
  const { bytes, argStart, argEnd, argCount: first } = batch;
  let count = 0;
  quoting.hasPhrase = false;
  quoting.hasStrayQuote = false;
  for (let at = skipBlanks(bytes, start, end); at < end; at = skipBlanks(bytes, at, end)) {
    argStart[first + count] = at;
    while (at < end && !endsPlainBytes(bytes[at])) at++;
    if (at < end && !isBlank(bytes[at])) at = endOfQuoted(bytes, at, end);
    argEnd[first + count] = at;
    count++;
  }
  return count;
}

/** Returns the end of the word whose first quote is at `quoteAt`. */
function endOfQuoted(bytes: Uint8Array, quoteAt: number, end: number): number {
  const wordEnd = endOfWord(bytes, quoteAt, end);
  const quote = bytes[quoteAt];
  let at = quoteAt + 1;
  for (; at < end && bytes[at] !== quote; at++) {
    if (bytes[at] === BACKSLASH && (quote === DOUBLE_QUOTE || bytes[at + 1] === quote)) at++;
  }
  // As in Redis, only a quote at the end of a word closes.
  if (at >= end || at + 1 < end && !isBlank(bytes[at + 1])) {
    quoting.hasStrayQuote = true;
    return wordEnd;
  }
  if (at > wordEnd) quoting.hasPhrase = true;
  return at + 1;
}

function endsPlainBytes(byte: number): boolean {
  return byte <= SINGLE_QUOTE && (isBlank(byte) || byte === DOUBLE_QUOTE || byte === SINGLE_QUOTE);
}

export function skipBlanks(bytes: Uint8Array, at: number, end: number): number {
  while (at < end && isBlank(bytes[at])) at++;
  return at;
}

/** Returns the offset of the next blank, or `end`. */
export function endOfWord(bytes: Uint8Array, at: number, end: number): number {
  while (at < end && !isBlank(bytes[at])) at++;
  return at;
}

export function isBlank(byte: number): boolean {
  return byte <= SPACE && (byte === SPACE || byte === TAB);
}

/** Whether `bytes[start..end)` is `name` in any case. `name` consists of lower-case letters. */
export function isWord(bytes: Uint8Array, start: number, end: number, name: string): boolean {
  if (end - start !== name.length) return false;
  for (let i = 0; i < name.length; i++) {
    if ((bytes[start + i] | 32) !== name.charCodeAt(i)) return false;
  }
  return true;
}
