// The classes of `notify-keyspace-events`, parsed from Redis's letters into a bit mask.
import type { LiveValue } from "./value_kinds.ts";

/**
 * A letter's index is its bit. K and E select the keyspace and keyevent channels. The frequent
 * events `n` (new key) and `m` (key miss) are not part of `A`.
 */
const LETTERS = "g$lshzxetdnKEm";
const ALL = 2 ** LETTERS.indexOf("n") - 1;

export const GENERIC_EVENTS: number = bitOf("g");
export const STRING_EVENTS: number = bitOf("$");
export const LIST_EVENTS: number = bitOf("l");
export const HASH_EVENTS: number = bitOf("h");
export const SET_EVENTS: number = bitOf("s");
export const SORTED_SET_EVENTS: number = bitOf("z");
export const EXPIRED_EVENTS: number = bitOf("x");
export const EVICTED_EVENTS: number = bitOf("e");
export const STREAM_EVENTS: number = bitOf("t");
export const MODULE_EVENTS: number = bitOf("d");
export const NEW_EVENTS: number = bitOf("n");
export const MISS_EVENTS: number = bitOf("m");
export const BY_KEY: number = bitOf("K");
export const BY_EVENT: number = bitOf("E");

const INVALID = "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.";

export const EVENT_CLASSES: LiveValue = {
  isWide: false,
  read: (text) => {
    let bits = 0;
    for (const letter of text) {
      if (letter === "A") bits |= ALL;
      // Redis 8.8 writes the class of arrays, which do not exist here.
      else if (letter === "a") continue;
      else if (!LETTERS.includes(letter)) return INVALID;
      else bits |= bitOf(letter);
    }
    return bits;
  },
  write: (value) => {
    const bits = Number(value), isAll = (bits & ALL) === ALL, rest = isAll ? bits & ~ALL : bits;
    return `${isAll ? "A" : ""}${
      [...LETTERS].filter((each) => (rest & bitOf(each)) !== 0).join("")
    }`;
  },
};

function bitOf(letter: string): number {
  return 1 << LETTERS.indexOf(letter);
}
