// What the log says: each kind of effect with its number, its parts, and how a line of text calls them.
//
//   effect   [1, database, key, type, expiresAtMs, value]   the whole entry; never expires: 0
//            [2, database, key]                             removed
//            [3, database, key, expiresAtMs]                expires then; 0: never
//            [4, database]                                  emptied; −1: all databases
//            [5, table]                                     16 bytes: which database each number means
//            [6, database, key, offset, bytes]              written into the value there, zeros before if it was shorter
//            [16, database, key, [name, expiresAtMs, value, ...]]   fields set in a hash that was there
//            [17, database, key, [name, ...]]               fields removed, not all of them
//            [18, database, key, [name, expiresAtMs, ...]]  fields expire then
//            [19, database, key, expiresAtMs, [name, expiresAtMs, value, ...]]
//                                                           in snapshots: some fields of a hash, which begins with them
//            [20, database, key, [member, ...]]             added to a set that was there; 17 removes them
//            [21, database, key, [member, score, ...]]      scores in a sorted set that was there; members may be new
//            [22, database, key, [number, element, ...]]    elements of a list that was there; others may have had the numbers
//            [23, database, key, [first, last, ...]]        a list has no element with a number from the first to the last
//            [24, database, key, [row, bytes, ...]]         rows of a stream that was there; others may have had their names
//            [25, database, key, [first, last, ...]]        a stream has no row from the first to the last
//            [26, database, key, expiresAtMs, [row, bytes, ...]]
//                                                           in snapshots: some rows of a stream, which begins with them
//            [28, name, code]                               a library of functions; without code: removed
//            [29, database, key, type, expiresAtMs, softEndsAtMs, value]
//                                                           as 1, of a text that is stale from then on
//            [30, database, name, definition]               a search index; without definition: removed
//            [31, database, key, expiresAtMs, [member, ...]]
//                                                           in snapshots: some members of a set, which begins with them
//            [32, database, key, expiresAtMs, [member, score, ...]]
//                                                           in snapshots: some members of a sorted set, likewise
//            [33, database, key, expiresAtMs, [number, element, ...]]
//                                                           in snapshots: some elements of a list, likewise
//            [34, database, key, expiresAtMs, softEndsAtMs, ageEndsAtMs]
//                                                           the deadlines that a cache rule has set; 0: none
//
// Keys, values, names of fields, members and the table are `bin`; a value that is made of elements is one that holds
// MessagePack itself. A hash (type 2) has name, expiresAtMs, value, name, and so on, a set (type 4) its members, and a sorted
// set (type 5) each with its score. An expiry time is a uint64 that a float64 holds exactly, as the store does: it may lie
// beyond 2^53. A score is a float64.
//
// Numbers once given keep their meaning. Reserved are:
//
//   types      3 marks parts of values in the store
//   effects    27, and 35 to 63, for further collections
//              17 also removes members of sets and the like

export const PUT = 1;
export const REMOVE = 2;
export const EXPIRE = 3;
export const FLUSH = 4;
export const DATABASES = 5;
export const RANGE = 6;
export const SET_FIELDS = 16;
export const REMOVE_FIELDS = 17;
export const EXPIRE_FIELDS = 18;
export const MERGE_FIELDS = 19;
export const ADD_MEMBERS = 20;
export const SET_SCORES = 21;
export const SET_ELEMENTS = 22;
export const REMOVE_ELEMENTS = 23;
export const SET_ROWS = 24;
export const REMOVE_ROWS = 25;
export const MERGE_ROWS = 26;
export const LIBRARY = 28;
export const PUT_SOFT = 29;
export const SEARCH_INDEX = 30;
export const MERGE_MEMBERS = 31;
export const MERGE_SCORES = 32;
export const MERGE_ELEMENTS = 33;
export const DEADLINES = 34;

/** Type of a put's value, as the store numbers them. */
export const VALUE_STRING = 1;
export const VALUE_HASH = 2;
export const VALUE_SET = 4;
export const VALUE_SORTED_SET = 5;
export const VALUE_LIST = 6;
export const VALUE_STREAM = 7;
export const VALUE_JSON = 8;

/** Parts of an effect, which follow its number in this order. */
export const DATABASE = 1;
/** A database, or −1 for all. */
export const DATABASE_OR_ALL = 2;
export const KEY = 4;
export const TYPE = 8;
export const EXPIRY = 16;
export const SOFT_END = 32;
export const OFFSET = 64;
export const VALUE = 128;
/** Which database each number means. */
export const TABLE = 256;
/** An array of elements. */
export const LIST = 512;
/** The same, written before it is known how many there are: its length takes 4 bytes. */
export const OPEN_LIST = 1024;
/** The end of the maximum age. It directly follows SOFT_END, which may then be 0. */
export const AGE_END = 2048;

/** What each element of a list, or of a value that is made of elements, consists of. */
export interface ElementForm {
  /** What lines of text call them, and one of them. */
  readonly plural: string;
  readonly singular: string;
  /** Behind the name, in this order. */
  readonly hasExpiry: boolean;
  readonly hasValue: boolean;
  readonly hasScore?: boolean;
  /** 1: each has a number before its name, and the name is all of it. 2: it is the first and the last number of a range. */
  readonly numbers?: 1 | 2;
  /** What is named like the entry of a stream has an array of strings as its value. */
  readonly hasEntries?: boolean;
  /** Items that each takes in a list. */
  readonly items: number;
}

export interface EffectKind {
  /** In lines of text. */
  readonly name: string;
  readonly parts: number;
  /** Of the array that it is: its number and its parts. */
  readonly items: number;
  /** Of its list; null: it has none. */
  readonly elements: ElementForm | null;
  /** Types of value that its list applies to. */
  readonly types: readonly number[];
}

export interface ValueForm {
  /** In lines of text. */
  readonly name: string;
  /** Null: the value is bytes. */
  readonly elements: ElementForm | null;
}

const FIELDS = { plural: "fields", singular: "field", hasExpiry: true, hasValue: true, items: 3 };
const FIELD_TIMES = { ...FIELDS, hasValue: false, items: 2 };
const FIELD_NAMES = { ...FIELD_TIMES, hasExpiry: false, items: 1 };
const SCORES = {
  plural: "members",
  singular: "member",
  hasExpiry: false,
  hasValue: false,
  hasScore: true,
  items: 2,
};
const ELEMENTS: ElementForm = {
  plural: "elements",
  singular: "an element",
  hasExpiry: false,
  hasValue: false,
  numbers: 1,
  items: 2,
};
const RANGES: ElementForm = { ...ELEMENTS, plural: "ranges", singular: "a range", numbers: 2 };

/** Of streams: what their names and values say, `store/stream/row_text.ts` describes. */
const ROWS: ElementForm = {
  plural: "rows",
  singular: "row",
  hasExpiry: false,
  hasValue: true,
  hasEntries: true,
  items: 2,
};
/** From the row that is the name to the one that is the value. */
const ROW_RANGES: ElementForm = { ...ROWS, hasEntries: false, plural: "ranges", singular: "range" };

const MEMBERS = { ...FIELD_NAMES, plural: "members", singular: "member" };

const OF_KEY = DATABASE | KEY;

/** By number. */
export const EFFECT_KINDS: Readonly<Record<number, EffectKind | undefined>> = {
  [PUT]: plain("put", OF_KEY | TYPE | EXPIRY | VALUE),
  [REMOVE]: plain("remove", OF_KEY),
  [EXPIRE]: plain("expire", OF_KEY | EXPIRY),
  [FLUSH]: plain("flush", DATABASE_OR_ALL),
  [DATABASES]: plain("databases", TABLE),
  [RANGE]: plain("range", OF_KEY | OFFSET | VALUE),
  [SET_FIELDS]: listed("setFields", OF_KEY | LIST, FIELDS, [VALUE_HASH]),
  [REMOVE_FIELDS]: listed("removeFields", OF_KEY | LIST, FIELD_NAMES, [
    VALUE_HASH,
    VALUE_SET,
    VALUE_SORTED_SET,
  ]),
  [EXPIRE_FIELDS]: listed("expireFields", OF_KEY | LIST, FIELD_TIMES, [VALUE_HASH]),
  [MERGE_FIELDS]: listed("mergeFields", OF_KEY | EXPIRY | OPEN_LIST, FIELDS, [VALUE_HASH]),
  [ADD_MEMBERS]: listed("addMembers", OF_KEY | LIST, MEMBERS, [VALUE_SET]),
  [MERGE_MEMBERS]: listed("mergeMembers", OF_KEY | EXPIRY | OPEN_LIST, MEMBERS, [VALUE_SET]),
  [SET_SCORES]: listed("setScores", OF_KEY | LIST, SCORES, [VALUE_SORTED_SET]),
  [SET_ELEMENTS]: listed("setElements", OF_KEY | LIST, ELEMENTS, [VALUE_LIST]),
  [REMOVE_ELEMENTS]: listed("removeElements", OF_KEY | LIST, RANGES, [VALUE_LIST]),
  [SET_ROWS]: listed("setRows", OF_KEY | LIST, ROWS, [VALUE_STREAM]),
  [REMOVE_ROWS]: listed("removeRows", OF_KEY | LIST, ROW_RANGES, [VALUE_STREAM]),
  [MERGE_ROWS]: listed("mergeRows", OF_KEY | EXPIRY | OPEN_LIST, ROWS, [VALUE_STREAM]),
  [LIBRARY]: plain("library", KEY | VALUE),
  [MERGE_SCORES]: listed("mergeScores", OF_KEY | EXPIRY | OPEN_LIST, SCORES, [VALUE_SORTED_SET]),
  [PUT_SOFT]: plain("putSoft", OF_KEY | TYPE | EXPIRY | SOFT_END | VALUE),
  [SEARCH_INDEX]: plain("searchIndex", OF_KEY | VALUE),
  [MERGE_ELEMENTS]: listed("mergeElements", OF_KEY | EXPIRY | OPEN_LIST, ELEMENTS, [VALUE_LIST]),
  [DEADLINES]: plain("deadlines", OF_KEY | EXPIRY | SOFT_END | AGE_END),
};

/** What a put's value is, by its type. */
export const VALUE_FORMS: Readonly<Record<number, ValueForm | undefined>> = {
  [VALUE_STRING]: { name: "string", elements: null },
  [VALUE_HASH]: { name: "hash", elements: FIELDS },
  [VALUE_SET]: { name: "set", elements: MEMBERS },
  [VALUE_SORTED_SET]: { name: "zset", elements: SCORES },
  [VALUE_LIST]: { name: "list", elements: ELEMENTS },
  [VALUE_STREAM]: { name: "stream", elements: ROWS },
  [VALUE_JSON]: { name: "json", elements: null },
};

function plain(name: string, parts: number): EffectKind {
  return listed(name, parts, null, []);
}

function listed(
  name: string,
  parts: number,
  elements: ElementForm | null,
  types: readonly number[],
): EffectKind {
  let items = 1;
  for (let left = parts; left !== 0; left &= left - 1) items++;
  return { name, parts, items, elements, types };
}
