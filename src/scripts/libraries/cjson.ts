// The `cjson` library: JSON encoding and decoding, with the same options and errors as in Redis.
//
// Strings pass through whether or not they are UTF-8. An empty table encodes as an object, and null
// decodes to the special value `cjson.null`.
import { formatGeneral } from "../../bytes/general_format.ts";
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
const OPEN_ARRAY = 91;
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
    const { api } = this.#lua, type = api.lua_type(l, -1);
    if (type === STRING) this.#string(l, to, -1);
    else if (type === NUMBER) to.text(this.#numberText(l, -1));
    else if (type === BOOLEAN) to.text(api.lua_toboolean(l, -1) !== 0 ? "true" : "false");
    else if (type === TABLE) this.#table(l, to, depth + 1);
    else if (type === NIL || (type === LIGHT_USERDATA && api.lua_touserdata(l, -1) === 0)) {
      to.text("null");
    } else this.#failToEncode(l, type, "type not supported");
  }

  #table(l: LuaState, to: ByteWriter, depth: number): void {
    const lua = this.#lua, { api } = lua;
    if (depth > this.#options.encodeDepthMax || api.lua_checkstack(l, 3) === 0) {
      lua.fail(l, `Cannot serialise, excessive nesting (${depth})`);
    }
    const isMarked = this.#isMarkedArray(l);
    const length = isMarked ? api.lua_objlen(l, -1) : this.#arrayLength(l);
    if (isMarked && length === 0) return to.text("[]");
    if (length > 0) {
      for (let i = 1; i <= length; i++) {
        to.byte(i === 1 ? OPEN_ARRAY : COMMA);
        api.lua_rawgeti(l, -1, i);
        this.#value(l, to, depth);
        api.lua_settop(l, -2);
      }
      return to.text("]");
    }
    to.text("{");
    api.lua_pushnil(l);
    for (let isFirst = true; api.lua_next(l, -2) !== 0; isFirst = false) {
      if (!isFirst) to.byte(COMMA);
      const type = api.lua_type(l, -2);
      if (type === NUMBER) to.text(`"${this.#numberText(l, -2)}"`);
      else if (type === STRING) this.#string(l, to, -2);
      else this.#failToEncode(l, type, "table key must be a number or string");
      to.byte(COLON);
      this.#value(l, to, depth);
      api.lua_settop(l, -2);
    }
    to.text("}");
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

  /** Returns the length of the table on top of the stack if it is an array, otherwise 0 or −1. */
  #arrayLength(l: LuaState): number {
    const { api } = this.#lua, { sparseRatio, sparseSafe, convertsSparse } = this.#options;
    let max = 0, items = 0;
    api.lua_pushnil(l);
    for (; api.lua_next(l, -2) !== 0; items++) {
      const key = api.lua_type(l, -2) === NUMBER ? api.lua_tonumber(l, -2) : 0;
      if (key < 1 || !Number.isInteger(key)) {
        api.lua_settop(l, -3);
        return -1;
      }
      max = Math.max(max, key);
      api.lua_settop(l, -2);
    }
    if (sparseRatio === 0 || max <= items * sparseRatio || max <= sparseSafe) return max;
    if (convertsSparse === 0) this.#failToEncode(l, TABLE, "excessively sparse array");
    return -1;
  }

  #string(l: LuaState, to: ByteWriter, index: number): void {
    const lua = this.#lua, start = lua.at(l, index), end = start + lua.length, { bytes } = lua;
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

  #numberText(l: LuaState, index: number): string {
    const value = this.#lua.api.lua_tonumber(l, index),
      { encodesInvalid, precision } = this.#options;
    if (Number.isFinite(value)) return formatGeneral(value, precision);
    if (encodesInvalid === 0) this.#failToEncode(l, NUMBER, "must not be NaN or Inf");
    if (encodesInvalid === 2) return "null";
    return value !== value ? "nan" : value > 0 ? "inf" : "-inf";
  }

  #failToEncode(l: LuaState, type: number, reason: string): never {
    return this.#lua.fail(l, `Cannot serialise ${TYPE_NAMES[type]}: ${reason}`);
  }
}
