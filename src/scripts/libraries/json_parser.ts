// The parser behind `cjson.decode`, with the leniency and the errors of Redis's cjson. A NUL byte
// ends the input, and numbers are whatever C's strtod() accepts.
import { VALUE_BYTES } from "../lua_layout.ts";
import { lastAt, pushNumber } from "../lua_stack.ts";
import type { LuaState } from "../lua_api.ts";
import type { LuaMachine } from "../lua_machine.ts";
import { readNumber } from "../../bytes/double_text.ts";
import { hexDigit } from "../../bytes/hexadecimal.ts";

type Token =
  | "T_OBJ_BEGIN"
  | "T_OBJ_END"
  | "T_ARR_BEGIN"
  | "T_ARR_END"
  | "T_STRING"
  | "T_NUMBER"
  | "T_BOOLEAN"
  | "T_NULL"
  | "T_COLON"
  | "T_COMMA"
  | "T_END"
  | "T_ERROR";

const PUNCTUATION: Readonly<Record<number, Token>> = {
  0: "T_END",
  44: "T_COMMA",
  58: "T_COLON",
  91: "T_ARR_BEGIN",
  93: "T_ARR_END",
  123: "T_OBJ_BEGIN",
  125: "T_OBJ_END",
};
/** PUNCTUATION as an array, which is faster to index. */
const PUNCTUATION_BY_BYTE = Array.from({ length: 256 }, (_, byte) => PUNCTUATION[byte] ?? null);
const ESCAPED: Readonly<Record<number, number>> = {
  34: 34,
  47: 47,
  92: 92,
  98: 8,
  102: 12,
  110: 10,
  114: 13,
  116: 9,
};
const QUOTE = 34;
const BACKSLASH = 92;
const LETTER_U = 117;
const MINUS = 45;
/** The most stack slots that one level of nesting uses. */
const STACK_SLOTS = 5;
/** A buffer of up to this size is reused. */
const REUSED_BYTES_MAX = 65_536;

/**
 * The metatable field that marks a decoded array, so that an empty one is encoded as `[]` again.
 */
export const ARRAY_MARK = "__is_cjson_array";

export class JsonParser {
  marksArrays = false;
  readonly #lua: LuaMachine;
  /** A NUL-terminated copy of the input. Escapes are decoded in place. */
  #bytes = new Uint8Array(0);
  #reusedBuffer = this.#bytes;
  /** The address of the input in Lua's memory. */
  #inputAt = 0;
  #at = 0;
  #depth = 0;
  #depthMax = 0;
  #allowsInvalidNumbers = true;
  /** The offset and value of the last token. */
  #tokenAt = 0;
  #number = 0;
  #error = "";
  #textStart = 0;
  #textEnd = 0;
  #hasEscapes = false;

  constructor(lua: LuaMachine) {
    this.#lua = lua;
  }

  /**
   * Parses `bytes`, a view of a string on Lua's stack, and pushes the value. `allowsInvalidNumbers`
   * accepts numbers such as inf, nan and 0x10.
   */
  parse(l: LuaState, bytes: Uint8Array, depthMax: number, allowsInvalidNumbers: boolean): void {
    if (bytes.length >= 2 && (bytes[0] === 0 || bytes[1] === 0)) {
      this.#lua.fail(l, "JSON parser does not support UTF-16 or UTF-32");
    }
    this.#bytes = bytes.length < this.#reusedBuffer.length
      ? this.#reusedBuffer
      : new Uint8Array(bytes.length + 1);
    if (this.#bytes.length <= REUSED_BYTES_MAX) this.#reusedBuffer = this.#bytes;
    this.#bytes.set(bytes);
    this.#bytes[bytes.length] = 0;
    this.#inputAt = bytes.byteOffset;
    this.#at = this.#depth = 0;
    this.#depthMax = depthMax;
    this.#allowsInvalidNumbers = allowsInvalidNumbers;
    this.#value(l, this.#next());
    const rest = this.#next();
    this.#bytes = this.#reusedBuffer;
    if (rest !== "T_END") this.#failExpected(l, "the end", rest);
  }

  #value(l: LuaState, token: Token): void {
    const { api } = this.#lua;
    if (token === "T_STRING") this.#pushText(l);
    else if (token === "T_NUMBER") pushNumber(this.#lua, l, this.#number);
    else if (token === "T_BOOLEAN") api.lua_pushboolean(l, this.#number);
    else if (token === "T_NULL") api.lua_pushlightuserdata(l, 0);
    else if (token === "T_OBJ_BEGIN") this.#object(l);
    else if (token === "T_ARR_BEGIN") this.#array(l);
    else this.#failExpected(l, "value", token);
  }

  #pushText(l: LuaState): void {
    const lua = this.#lua, start = this.#textStart, end = this.#textEnd;
    if (this.#hasEscapes) lua.push(l, this.#bytes, start, end);
    else lua.api.lua_pushlstring(l, this.#inputAt + start, end - start);
  }

  /**
   * Creates the table once it is known whether there is a second key, which saves two rehashes. Any
   * larger initial size would give `pairs()` another order than in Redis.
   */
  #object(l: LuaState): void {
    const lua = this.#lua, { api } = lua;
    this.#descend(l);
    const token = this.#next();
    if (token === "T_OBJ_END") api.lua_createtable(l, 0, 0);
    else {
      // A placeholder for the table.
      pushNumber(lua, l, 0);
      this.#key(l, token);
      this.#value(l, this.#next());
      let hasKey = this.#nextKey(l);
      this.#createObject(l, hasKey);
      for (; hasKey; hasKey = this.#nextKey(l)) {
        this.#value(l, this.#next());
        api.lua_rawset(l, -3);
      }
    }
    this.#depth--;
  }

  /** Replaces the placeholder and the first member with a table. A second key stays above it. */
  #createObject(l: LuaState, hasSecondKey: boolean): void {
    const lua = this.#lua, { api, words } = lua, at = lastAt(lua, l);
    const hasTwo = hasSecondKey && words[at >> 2] !== words[(at - 2 * VALUE_BYTES) >> 2];
    const index = hasSecondKey ? -4 : -3;
    if (hasSecondKey) api.lua_insert(l, -3);
    api.lua_createtable(l, 0, hasTwo ? 2 : 1);
    api.lua_replace(l, index - 1);
    api.lua_rawset(l, index);
  }

  /** Pushes a key, and reads its colon. */
  #key(l: LuaState, token: Token): void {
    if (token !== "T_STRING") this.#failExpected(l, "object key string", token);
    this.#pushText(l);
    const colon = this.#next();
    if (colon !== "T_COLON") this.#failExpected(l, "colon", colon);
  }

  /** Pushes the key after a member. Returns false at the end of the object. */
  #nextKey(l: LuaState): boolean {
    const token = this.#next();
    if (token === "T_OBJ_END") return false;
    if (token !== "T_COMMA") this.#failExpected(l, "comma or object end", token);
    this.#key(l, this.#next());
    return true;
  }

  #array(l: LuaState): void {
    const { api } = this.#lua;
    this.#descend(l);
    api.lua_createtable(l, 0, 0);
    if (this.marksArrays) {
      api.lua_createtable(l, 0, 0);
      api.lua_pushboolean(l, 1);
      api.lua_setfield(l, -2, this.#lua.name(ARRAY_MARK));
      api.lua_setmetatable(l, -2);
    }
    for (let token = this.#next(), i = 1;; i++) {
      if (i === 1 && token === "T_ARR_END") break;
      this.#value(l, token);
      api.lua_rawseti(l, -2, i);
      token = this.#next();
      if (token === "T_ARR_END") break;
      if (token !== "T_COMMA") this.#failExpected(l, "comma or array end", token);
      token = this.#next();
    }
    this.#depth--;
  }

  /** Enters a level of nesting. */
  #descend(l: LuaState): void {
    const { api } = this.#lua;
    if (++this.#depth > this.#depthMax || api.lua_checkstack(l, STACK_SLOTS) === 0) {
      this.#lua.fail(
        l,
        `Found too many nested data structures (${this.#depth}) at character ${this.#at}`,
      );
    }
  }

  #next(): Token {
    const bytes = this.#bytes;
    let byte = bytes[this.#at];
    while (byte === 32 || byte === 9 || byte === 10 || byte === 13) byte = bytes[++this.#at];
    const single = PUNCTUATION_BY_BYTE[byte];
    this.#tokenAt = this.#at;
    if (single !== null) {
      if (single !== "T_END") this.#at++;
      return single;
    }
    if (byte === QUOTE) return this.#string();
    if (byte === MINUS || (byte >= 48 && byte <= 57)) {
      return !this.#allowsInvalidNumbers && this.#isNonJsonNumber()
        ? this.#fail("invalid number")
        : this.#digits();
    }
    if (this.#isNextWord("true") || this.#isNextWord("false")) {
      this.#number = byte === 116 ? 1 : 0;
      this.#at += byte === 116 ? 4 : 5;
      return "T_BOOLEAN";
    }
    if (this.#isNextWord("null")) {
      this.#at += 4;
      return "T_NULL";
    }
    const mayBeNumber = "+iInN".includes(String.fromCharCode(byte));
    return mayBeNumber && this.#allowsInvalidNumbers && this.#isNonJsonNumber()
      ? this.#digits()
      : this.#fail("invalid token");
  }

  #isNextWord(word: string): boolean {
    for (let i = 0; i < word.length; i++) {
      if (this.#bytes[this.#at + i] !== word.charCodeAt(i)) return false;
    }
    return true;
  }

  /** Whether the input starts with a number that strtod() accepts but JSON does not. */
  #isNonJsonNumber(): boolean {
    const text = String.fromCharCode(...this.#bytes.slice(this.#at, this.#at + 4)).toLowerCase();
    return /^(?:\+|-?(?:0[x\d]|inf|nan))/.test(text);
  }

  #digits(): Token {
    const found = readNumber(this.#bytes, this.#at);
    if (found === null) return this.#fail("invalid number");
    this.#number = found.value;
    this.#at = found.end;
    return "T_NUMBER";
  }

  #string(): Token {
    const bytes = this.#bytes, start = ++this.#at;
    let end = start;
    while (bytes[end] !== QUOTE && bytes[end] !== BACKSLASH && bytes[end] !== 0) end++;
    this.#hasEscapes = bytes[end] !== QUOTE;
    if (!this.#hasEscapes) {
      this.#textStart = start;
      this.#textEnd = end;
      this.#at = end + 1;
      return "T_STRING";
    }
    return this.#escapedString(end);
  }

  /** Reads the rest of a string, whose first escape is at `at` or later. */
  #escapedString(at: number): Token {
    const bytes = this.#bytes;
    let end = at;
    this.#textStart = this.#at;
    for (this.#at = at; bytes[this.#at] !== QUOTE;) {
      const byte = bytes[this.#at];
      if (byte === 0) return this.#fail("unexpected end of string");
      if (byte !== BACKSLASH) {
        bytes[end++] = byte;
        this.#at++;
        continue;
      }
      const letter = bytes[this.#at + 1];
      if (letter === LETTER_U) {
        const codePoint = this.#codePoint();
        if (codePoint < 0) return this.#fail("invalid unicode escape code");
        end = writeUtf8(bytes, end, codePoint);
      } else if (ESCAPED[letter] === undefined) return this.#fail("invalid escape code");
      else {
        bytes[end++] = ESCAPED[letter];
        this.#at += 2;
      }
    }
    this.#at++;
    this.#textEnd = end;
    return "T_STRING";
  }

  /** Decodes `\uXXXX` or a surrogate pair of them. Returns −1 if it is invalid. */
  #codePoint(): number {
    const unit = this.#codeUnitAt(this.#at);
    if (unit < 0) return -1;
    if ((unit & 0xf800) !== 0xd800) {
      this.#at += 6;
      return unit;
    }
    const second = this.#codeUnitAt(this.#at + 6);
    if ((unit & 0x400) !== 0 || (second & 0xfc00) !== 0xdc00 || second < 0) return -1;
    this.#at += 12;
    return 0x10000 + ((unit & 0x3ff) << 10 | second & 0x3ff);
  }

  #codeUnitAt(at: number): number {
    const bytes = this.#bytes;
    if (bytes[at] !== BACKSLASH || bytes[at + 1] !== LETTER_U) return -1;
    let unit = 0;
    // An invalid digit sets all bits.
    for (let i = at + 2; i < at + 6 && unit >= 0; i++) unit = unit << 4 | hexDigit(bytes[i]);
    return unit;
  }

  #fail(error: string): Token {
    this.#tokenAt = this.#at;
    this.#error = error;
    return "T_ERROR";
  }

  #failExpected(l: LuaState, expected: string, found: Token): never {
    return this.#lua.fail(
      l,
      `Expected ${expected} but found ${found === "T_ERROR" ? this.#error : found} ` +
        `at character ${this.#tokenAt + 1}`,
    );
  }
}

/** Writes a code point at `at`, and returns the position after it. */
function writeUtf8(bytes: Uint8Array, at: number, codePoint: number): number {
  const following = codePoint < 0x80 ? 0 : codePoint < 0x800 ? 1 : codePoint < 0x10000 ? 2 : 3;
  bytes[at++] = following === 0 ? codePoint : 0xff80 >> following | codePoint >> 6 * following;
  for (let i = following - 1; i >= 0; i--) bytes[at++] = 0x80 | codePoint >> 6 * i & 0x3f;
  return at;
}
