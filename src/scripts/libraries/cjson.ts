// The `cjson` library: JSON encoding and decoding, with the same options and errors as in Redis.
//
// Strings pass through whether or not they are UTF-8. An empty table encodes as an object, and null
// decodes to the special value `cjson.null`.
import {
  arraySize,
  elementAt,
  hasMetatable,
  KEY_AT,
  nodeAt,
  nodeCount,
  stringLength,
  stringStart,
  typeAt,
} from "../lua_layout.ts";
import { lastAt, pop, pushCopy, pushElement, pushNumber } from "../lua_stack.ts";
import { GENERAL_BYTES_MAX, writeGeneral } from "../../bytes/general_format.ts";
import { ByteWriter } from "../byte_writer.ts";
import { checkInt } from "../c_integers.ts";
import { BOOLEAN, LIGHT_USERDATA, type LuaState, NIL, NUMBER, STRING, TABLE } from "../lua_api.ts";
import type { LuaMachine } from "../lua_machine.ts";
import { ARRAY_MARK, JsonParser } from "./json_parser.ts";
import type { Library } from "./library.ts";

const INT_MAX = 2 ** 31 - 1;
const TYPE_NAMES = [
  "nil",
  "boolean",
  "userdata",
  "number",
  "string",
  "table",
  "function",
  "userdata",
  "thread",
];

/** The default options, with which every script starts. */
const DEFAULTS = {
  convertsSparse: 0,
  sparseRatio: 2,
  sparseSafe: 10,
  encodeDepthMax: 1000,
  decodeDepthMax: 1000,
  /** For NaN and infinities: 0 raises an error, 1 writes `nan` or `inf`, and 2 writes null. */
  encodesInvalid: 0,
  decodesInvalid: 1,
  keepsBuffer: 1,
  marksArrays: 0,
  precision: 14,
};
type Options = { -readonly [Name in keyof typeof DEFAULTS]: number };

const QUOTE = 34;
const COMMA = 44;
const COLON = 58;
const OPEN_ARRAY = 91, CLOSE_ARRAY = 93;
const OPEN_OBJECT = 123, CLOSE_OBJECT = 125;
const BACKSLASH = 92;
const SLASH = 47;
const DELETE = 127;
const SHORT_ESCAPES: Readonly<Record<number, string>> = {
  8: "\\b",
  9: "\\t",
  10: "\\n",
  12: "\\f",
  13: "\\r",
  [QUOTE]: '\\"',
  [SLASH]: "\\/",
  [BACKSLASH]: "\\\\",
};
/** The escape sequence of each byte, or "" if it needs none. */
const ESCAPES = Array.from({ length: 256 }, (_, byte) => {
  if (SHORT_ESCAPES[byte] !== undefined) return SHORT_ESCAPES[byte];
  return byte < 32 || byte === DELETE ? `\\u${byte.toString(16).padStart(4, "0")}` : "";
});
const IS_ESCAPED = Uint8Array.from(ESCAPES, (escape) => escape.length);

export class CjsonLibrary {
  readonly #lua: LuaMachine;
  readonly #parser: JsonParser;
  readonly #writer: ByteWriter;
  #options: Options = { ...DEFAULTS };
  #isChanged = false;

  constructor(lua: LuaMachine) {
    this.#lua = lua;
    this.#parser = new JsonParser(lua);
    this.#writer = new ByteWriter(lua, lua.main);
  }

  /** Restores the default options after a script. */
  reset(): void {
    this.#writer.restart(this.#lua.main);
    if (this.#isChanged) this.#options = { ...DEFAULTS };
    this.#isChanged = false;
  }

  functions(): Library {
    const lua = this.#lua, { api } = lua;
    return {
      encode: (l) => this.#encode(l),
      decode: (l) => {
        if (api.lua_gettop(l) !== 1) api.luaL_argerror(l, 1, lua.name("expected 1 argument"));
        const at = lua.checkedAt(l, 1),
          { decodeDepthMax, decodesInvalid, marksArrays } = this.#options;
        const bytes = lua.bytes.subarray(at, at + lua.length);
        this.#parser.marksArrays = marksArrays !== 0;
        this.#parser.parse(l, bytes, decodeDepthMax, decodesInvalid !== 0);
        return 1;
      },
      encode_sparse_array: (l) => {
        this.#begin(l, 3);
        this.#choice(l, 1, "convertsSparse", ["off", "on"]);
        this.#number(l, 2, "sparseRatio", 0, INT_MAX);
        return 2 + this.#number(l, 3, "sparseSafe", 0, INT_MAX);
      },
      encode_max_depth: (l) =>
        this.#begin(l, 1) && this.#number(l, 1, "encodeDepthMax", 1, INT_MAX),
      decode_max_depth: (l) =>
        this.#begin(l, 1) && this.#number(l, 1, "decodeDepthMax", 1, INT_MAX),
      encode_number_precision: (l) => this.#begin(l, 1) && this.#number(l, 1, "precision", 1, 14),
      decode_array_with_array_mt: (l) =>
        this.#begin(l, 1) && this.#choice(l, 1, "marksArrays", ["off", "on"]),
      encode_keep_buffer: (l) =>
        this.#begin(l, 1) && this.#choice(l, 1, "keepsBuffer", ["off", "on"]),
      encode_invalid_numbers: (l) =>
        this.#begin(l, 1) && this.#choice(l, 1, "encodesInvalid", ["off", "on", "null"]),
      decode_invalid_numbers: (l) =>
        this.#begin(l, 1) && this.#choice(l, 1, "decodesInvalid", ["off", "on"]),
    };
  }

  // ---- options ----

  /**
   * Prepares a call of an option function: checks the argument count and pads the arguments with
   * nil. Always returns 1, so that callers can chain it with `&&`.
   */
  #begin(l: LuaState, argumentsMax: number): number {
    const lua = this.#lua, { api } = lua;
    if (api.lua_gettop(l) > argumentsMax) {
      api.luaL_argerror(l, argumentsMax + 1, lua.name("found too many arguments"));
    }
    api.lua_settop(l, argumentsMax);
    this.#isChanged = true;
    return 1;
  }

  #number(l: LuaState, argument: number, name: keyof Options, min: number, max: number): number {
    const lua = this.#lua, { api } = lua;
    if (api.lua_type(l, argument) !== NIL) {
      const value = checkInt(api, l, argument);
      if (value < min || value > max) {
        lua.failArgument(l, 1, `expected integer between ${min} and ${max}`);
      }
      this.#options[name] = value;
    }
    api.lua_pushnumber(l, this.#options[name]);
    return 1;
  }

  /**
   * Sets and pushes an enumerated option. The first two `choices` may be given as false and true.
   */
  #choice(l: LuaState, argument: number, name: keyof Options, choices: readonly string[]): number {
    const lua = this.#lua, { api } = lua, type = api.lua_type(l, argument);
    if (type === BOOLEAN) this.#options[name] = api.lua_toboolean(l, argument);
    else if (type !== NIL) {
      lua.checkedAt(l, argument);
      const text = lua.text(l, argument)!, chosen = choices.indexOf(text);
      if (chosen < 0) lua.failArgument(l, argument, `invalid option '${text}'`);
      this.#options[name] = chosen;
    }
    const value = this.#options[name];
    if (value < 2) api.lua_pushboolean(l, value);
    else lua.pushText(l, choices[value]);
    return 1;
  }

  // ---- encoding ----

  #encode(l: LuaState): number {
    const lua = this.#lua, { api } = lua, to = this.#writer.restart(l);
    if (api.lua_gettop(l) !== 1) api.luaL_argerror(l, 1, lua.name("expected 1 argument"));
    this.#value(l, to, 0);
    lua.push(l, to.bytes, 0, to.length);
    return 1;
  }

  /** Appends the value on top of the stack, without popping it. */
  #value(l: LuaState, to: ByteWriter, depth: number): void {
    const lua = this.#lua, { words } = lua, at = lastAt(lua, l), type = typeAt(words, at);
    if (type === STRING) this.#string(to, at);
    else if (type === NUMBER) this.#appendNumber(l, to, at);
    else if (type === BOOLEAN) to.text(words[at >> 2] !== 0 ? "true" : "false");
    else if (type === TABLE) this.#table(l, to, words[at >> 2], depth + 1);
    else if (type === NIL || (type === LIGHT_USERDATA && words[at >> 2] === 0)) {
      to.text("null");
    } else this.#failToEncode(l, type, "type not supported");
  }

  /**
   * Appends the table on top of the stack, whose address is `table`. Looking up ARRAY_MARK in an
   * element can run Lua code that resizes the table, so its parts are read again in each step.
   */
  #table(l: LuaState, to: ByteWriter, table: number, depth: number): void {
    const lua = this.#lua, { api } = lua;
    if (depth > this.#options.encodeDepthMax || api.lua_checkstack(l, 3) === 0) {
      lua.fail(l, `Cannot serialise, excessive nesting (${depth})`);
    }
    const isMarked = hasMetatable(lua.words, table) && this.#isMarkedArray(l);
    const length = isMarked ? api.lua_objlen(l, -1) : this.#arrayLength(l, table);
    if (isMarked && length === 0) return to.text("[]");
    if (length > 0) {
      for (let i = 1; i <= length; i++) {
        to.byte(i === 1 ? OPEN_ARRAY : COMMA);
        pushElement(lua, l, i);
        this.#value(l, to, depth);
        pop(lua, l);
      }
      return to.byte(CLOSE_ARRAY);
    }
    to.byte(OPEN_OBJECT);
    let count = 0;
    for (let i = 1; i <= arraySize(lua.words, table); i++) {
      const at = elementAt(lua.words, table, i);
      if (typeAt(lua.words, at) === NIL) continue;
      if (count++ > 0) to.byte(COMMA);
      pushNumber(lua, l, i);
      this.#member(l, to, at, depth);
    }
    for (let i = 0; i < nodeCount(lua.words, table); i++) {
      const at = nodeAt(lua.words, table, i);
      if (typeAt(lua.words, at) === NIL) continue;
      if (count++ > 0) to.byte(COMMA);
      pushCopy(lua, l, at + KEY_AT);
      this.#member(l, to, at, depth);
    }
    to.byte(CLOSE_OBJECT);
  }

  /** Pops a key, and appends it with the value at `valueAt`. */
  #member(l: LuaState, to: ByteWriter, valueAt: number, depth: number): void {
    const lua = this.#lua, keyAt = lastAt(lua, l), type = typeAt(lua.words, keyAt);
    if (type === STRING) this.#string(to, keyAt);
    else if (type === NUMBER) {
      to.byte(QUOTE);
      this.#appendNumber(l, to, keyAt);
      to.byte(QUOTE);
    } else this.#failToEncode(l, type, "table key must be a number or string");
    to.byte(COLON);
    pushCopy(lua, l, valueAt);
    this.#value(l, to, depth);
    pop(lua, l, 2);
  }

  /** Whether `decode_array_with_array_mt` has marked the table on top of the stack as an array. */
  #isMarkedArray(l: LuaState): boolean {
    const { api } = this.#lua;
    if (api.lua_getmetatable(l, -1) === 0) return false;
    api.lua_getfield(l, -1, this.#lua.name(ARRAY_MARK));
    const isMarked = api.lua_toboolean(l, -1) !== 0;
    api.lua_settop(l, -3);
    return isMarked;
  }

  /** Returns the length of the table if it is an array, otherwise 0 or −1. */
  #arrayLength(l: LuaState, table: number): number {
    const { words, numbers } = this.#lua,
      { sparseRatio, sparseSafe, convertsSparse } = this.#options;
    let max = 0, items = 0;
    for (let i = 1, size = arraySize(words, table); i <= size; i++) {
      if (typeAt(words, elementAt(words, table, i)) === NIL) continue;
      max = i;
      items++;
    }
    for (let i = 0, count = nodeCount(words, table); i < count; i++) {
      const at = nodeAt(words, table, i);
      if (typeAt(words, at) === NIL) continue;
      const key = typeAt(words, at + KEY_AT) === NUMBER ? numbers[(at + KEY_AT) >> 3] : 0;
      if (key < 1 || !Number.isInteger(key)) return -1;
      max = Math.max(max, key);
      items++;
    }
    if (sparseRatio === 0 || max <= items * sparseRatio || max <= sparseSafe) return max;
    if (convertsSparse === 0) this.#failToEncode(l, TABLE, "excessively sparse array");
    return -1;
  }

  #string(to: ByteWriter, valueAt: number): void {
    const { words, bytes } = this.#lua;
    const start = stringStart(words, valueAt), end = start + stringLength(words, valueAt);
    to.byte(QUOTE);
    let done = start;
    for (let at = start; at < end; at++) {
      if (IS_ESCAPED[bytes[at]] === 0) continue;
      to.add(bytes, done, at);
      to.text(ESCAPES[bytes[at]]);
      done = at + 1;
    }
    to.add(bytes, done, end);
    to.byte(QUOTE);
  }

  #appendNumber(l: LuaState, to: ByteWriter, valueAt: number): void {
    const value = this.#lua.numbers[valueAt >> 3], { encodesInvalid, precision } = this.#options;
    if (Number.isFinite(value)) {
      const at = to.take(GENERAL_BYTES_MAX);
      to.length = writeGeneral(to.bytes, at, value, precision);
    } else if (encodesInvalid === 0) this.#failToEncode(l, NUMBER, "must not be NaN or Inf");
    else if (encodesInvalid === 2) to.text("null");
    else to.text(value !== value ? "nan" : value > 0 ? "inf" : "-inf");
  }

  #failToEncode(l: LuaState, type: number, reason: string): never {
    return this.#lua.fail(l, `Cannot serialise ${TYPE_NAMES[type]}: ${reason}`);
  }
}
