// The classes of `notify-keyspace-events`, parsed from Redis's letters into a bit mask.
import type { LiveValue } from "./value_kinds.ts";

/**
 * The letters of the classes. A letter's index is its bit, and Redis prints them in this order. `A`
 * stands for all letters before `n`, and the other capitals select channels. No event has the class
 * `a`, which is for arrays.
 */
const LETTERS = "g$lshzxetdanocKEmSTIV";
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
export const OVERWRITE_EVENTS: number = bitOf("o");
export const TYPE_CHANGE_EVENTS: number = bitOf("c");
export const MISS_EVENTS: number = bitOf("m");
export const BY_KEY: number = bitOf("K");
export const BY_EVENT: number = bitOf("E");
/** The channels for events on hash fields. Each constant says what the channel's name contains. */
export const FIELDS_BY_KEY: number = bitOf("S");
export const FIELDS_BY_EVENT: number = bitOf("T");
export const FIELDS_BY_NAME: number = bitOf("I");
export const FIELDS_BY_EVENT_AND_KEY: number = bitOf("V");

const INVALID = "Invalid event class character. Use 'Ag$lshzxeKEtmdnocaSTIV'.";

export const EVENT_CLASSES: LiveValue = {
  isWide: false,
  read: (text) => {
    let bits = 0;
    for (const letter of text) {
      if (letter === "A") bits |= ALL;
      else if (!LETTERS.includes(letter)) return INVALID;
      else bits |= bitOf(letter);
    }
    return bits;
  },
  write: (value) => {
    // Print `A` even if the class `a` is missing, because earlier Redis versions do not have it.
    const bits = Number(value),
      isAll = ((bits | bitOf("a")) & ALL) === ALL,
      rest = isAll ? bits & ~ALL : bits;
    return `${isAll ? "A" : ""}${
      [...LETTERS].filter((each) => (rest & bitOf(each)) !== 0).join("")
    }`;
  },
};

function bitOf(letter: string): number {
  return 1 << LETTERS.indexOf(letter);
}
