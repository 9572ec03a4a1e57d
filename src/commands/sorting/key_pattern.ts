// The patterns of SORT's BY and GET options, which map an element to a key or a hash field.

const ASTERISK = 42, NUMBER_SIGN = 35, MINUS = 45, GREATER = 62;

export interface KeyPattern {
  /** Whether the pattern is `#`, which stands for the element itself. */
  readonly isElement: boolean;
  /**
   * The key's text around the element. Null if the pattern has no asterisk and so matches no key.
   */
  readonly key: { readonly prefix: Uint8Array; readonly suffix: Uint8Array } | null;
  /** The hash field to read, or null to read the key as a string. */
  readonly field: Uint8Array | null;
}

/** Parses `prefix*suffix->field`. Copies the bytes. */
export function parseKeyPattern(argument: Uint8Array): KeyPattern {
  const pattern = argument.slice(), asterisk = pattern.indexOf(ASTERISK);
  if (asterisk < 0) {
    const isElement = pattern.length === 1 && pattern[0] === NUMBER_SIGN;
    return { isElement, key: null, field: null };
  }
  const arrow = arrowAfter(pattern, asterisk), hasField = arrow >= 0 && arrow + 2 < pattern.length;
  return {
    isElement: false,
    key: {
      prefix: pattern.subarray(0, asterisk),
      suffix: pattern.subarray(asterisk + 1, hasField ? arrow : pattern.length),
    },
    field: hasField ? pattern.subarray(arrow + 2) : null,
  };
}

function arrowAfter(pattern: Uint8Array, from: number): number {
  for (let at = from + 1; at + 1 < pattern.length; at++) {
    if (pattern[at] === MINUS && pattern[at + 1] === GREATER) return at;
  }
  return -1;
}
