// The options at the end of a SET line in the text protocol.
import type { RequestBatch } from "./request_batch.ts";
import { isBlank, isWord } from "./text_words.ts";

/** The kinds of words, as bits. */
const NO_OPTION = 0;
const FLAG = 1;
const WITH_OPERAND = 2;
export const EXPIRY = WITH_OPERAND | 4;
/** An option that hardly ends a sentence, as GET or LEASE can, and so shows that options are meant. */
const DECISIVE = 8;
const ZERO = 48;

const OPTIONS: readonly { readonly name: string; readonly kind: number }[] = [
  ...["ex", "px", "exat", "pxat", "ttl"].map((name) => ({ name, kind: EXPIRY })),
  ...["nx", "xx", "keepttl"].map((name) => ({ name, kind: FLAG | DECISIVE })),
  ...["softex", "softpx", "ifeq", "ifne", "ifdeq", "ifdne"]
    .map((name) => ({ name, kind: WITH_OPERAND | DECISIVE })),
  { name: "get", kind: FLAG },
  { name: "lease", kind: WITH_OPERAND },
];
/** The options by their first letter, in lower case. */
const OPTIONS_BY_INITIAL = Array.from(
  { length: 256 },
  (_, byte) => OPTIONS.filter(({ name }) => name.charCodeAt(0) === byte),
);
/** Options and operands are shorter, so that a long value need not be scanned. A UUID or a SHA-256 fits. */
const WORD_BYTES_MAX = 65;

export function optionKind(bytes: Uint8Array, start: number, end: number): number {
  const options = OPTIONS_BY_INITIAL[bytes[start] | 32];
  for (let i = 0; i < options.length; i++) {
    if (isWord(bytes, start, end, options[i].name)) return options[i].kind;
  }
  return NO_OPTION;
}

/**
 * Returns the offset of the options at the end of `bytes[start..end)` if they are meant as options,
 * and otherwise −1. They are if one of them is decisive, or if GET or LEASE follows an expiry. With
 * `inAnyOrder`, the expiry may also come last, as it can after a sentence that ends in "get".
 *
 * The first word is always the value. A decisive option's operand may be invalid or missing, so that
 * SET rejects a mistyped option instead of storing it.
 */
export function findDecisiveOptions(
  { bytes, view }: RequestBatch,
  start: number,
  end: number,
  inAnyOrder: boolean,
): number {
  let optionsAt = -1;
  let isDecided = false;
  let needsOption = false;
  let precedesNumber = false;
  let hasExpiry = false;
  let hasGetOrLease = false;
  while (start < end && isBlank(bytes[start])) start++;
  for (let wordEnd = end; wordEnd > start;) {
    while (isBlank(bytes[wordEnd - 1])) wordEnd--;
    const wordMin = Math.max(start, wordEnd - WORD_BYTES_MAX);
    let word = wordEnd;
    // Four bytes at a time, which saves about 30 ns for a long value.
    while (word - 4 >= wordMin && !mayHaveBlank(view.getInt32(word - 4, true))) word -= 4;
    while (word > wordMin && !isBlank(bytes[word - 1])) word--;
    if (word === wordMin) break;
    const kind = optionKind(bytes, word, wordEnd);
    if (needsOption && (kind & WITH_OPERAND) === 0) break;
    needsOption = kind === NO_OPTION;
    if (!needsOption) optionsAt = word;
    if (kind === EXPIRY && precedesNumber) {
      hasExpiry = true;
      isDecided ||= hasGetOrLease;
    } else if (kind === FLAG || kind === WITH_OPERAND && precedesNumber) {
      hasGetOrLease = true;
      isDecided ||= hasExpiry && inAnyOrder;
    } else isDecided ||= (kind & DECISIVE) !== 0;
    precedesNumber = bytes[word] >= ZERO && bytes[word] <= ZERO + 9;
    wordEnd = word;
  }
  return isDecided ? optionsAt : -1;
}

/** Whether one of the four bytes is a space or lower. */
function mayHaveBlank(bytes: number): boolean {
  return ((bytes - 0x21212121 | 0) & ~bytes & 0x80808080) !== 0;
}
