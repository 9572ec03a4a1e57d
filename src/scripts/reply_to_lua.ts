// Conversion of a command's RESP2 or RESP3 reply to Lua values, as in Redis.
import { decodeLossless } from "../bytes/lossless_utf8.ts";
import type { ReplyWriter } from "../protocol/reply_writer.ts";
import type { LuaState } from "./lua_api.ts";
import type { LuaMachine } from "./lua_machine.ts";
import { pushErrorTable } from "./error_table.ts";

const PLUS = 43;
const MINUS = 45;
const COLON = 58;
const DOLLAR = 36;
const STAR = 42;
const COMMA = 44;
const PERCENT = 37;
const TILDE = 126;
const EQUALS = 61;
const OPEN_PARENTHESIS = 40;
const UNDERSCORE = 95;
const HASH = 35;
const CR = 13;
const LETTER_T = 116;
/** Stack slots needed to build one value. */
const STACK_SLOTS = 5;
/** The length of a verbatim string's prefix, `txt:`. */
const FORMAT_BYTES = 4;

export class ReplyToLua {
  readonly #lua: LuaMachine;
  #bytes: Uint8Array = new Uint8Array(0);
  #at = 0;

  constructor(lua: LuaMachine) {
    this.#lua = lua;
  }

  /**
   * Pushes the writer's only reply onto the stack, and empties the writer. Returns true for an
   * error.
   */
  take(l: LuaState, { out }: ReplyWriter): boolean {
    if (out.segments.length === 0) {
      this.#bytes = out.bytes;
      out.position = 0;
    } else this.#bytes = out.takeBytes();
    this.#at = 0;
    const isError = this.#bytes[0] === MINUS;
    this.#value(l);
    return isError;
  }

  #value(l: LuaState): void {
    const lua = this.#lua, { api } = lua, bytes = this.#bytes, type = bytes[this.#at++];
    switch (type) {
      case DOLLAR: {
        const count = this.#number();
        if (count < 0) return api.lua_pushboolean(l, 0);
        const start = this.#at;
        this.#at += count + 2;
        return lua.push(l, bytes, start, start + count);
      }
      case COLON:
        return api.lua_pushnumber(l, this.#number());
    }
    if (api.lua_checkstack(l, STACK_SLOTS) === 0) lua.failRaw(l, "stack overflow");
    switch (type) {
      case PLUS:
        return this.#field(l, "ok");
      case MINUS:
        return pushErrorTable(lua, l, decodeLossless(this.#line()), true);
      case STAR: {
        const count = this.#number();
        if (count < 0) return api.lua_pushboolean(l, 0);
        api.lua_createtable(l, 0, 0);
        for (let i = 1; i <= count; i++) {
          this.#value(l);
          api.lua_rawseti(l, -2, i);
        }
        return;
      }
      case PERCENT:
        return this.#collection(l, "map");
      case TILDE:
        return this.#collection(l, "set");
      case COMMA: {
        const text = decoder.decode(this.#line());
        api.lua_createtable(l, 0, 0);
        api.lua_pushnumber(l, text === "inf" ? Infinity : text === "-inf" ? -Infinity : +text);
        return api.lua_setfield(l, -2, lua.name("double"));
      }
      case HASH:
        api.lua_pushboolean(l, bytes[this.#at] === LETTER_T ? 1 : 0);
        this.#line();
        return;
      case OPEN_PARENTHESIS:
        return this.#field(l, "big_number");
      case UNDERSCORE:
        this.#line();
        return api.lua_pushnil(l);
      case EQUALS:
        return this.#verbatim(l);
      default:
        throw new Error(`a reply that begins with byte ${type}`);
    }
  }

  /** Pushes a table whose field `name` is the rest of the line. */
  #field(l: LuaState, name: string): void {
    const lua = this.#lua, bytes = this.#bytes, start = this.#at;
    let end = start;
    while (bytes[end] !== CR) end++;
    this.#at = end + 2;
    lua.api.lua_createtable(l, 0, 0);
    lua.push(l, bytes, start, end);
    lua.api.lua_setfield(l, -2, lua.name(name));
  }

  #collection(l: LuaState, name: "map" | "set"): void {
    const { api } = this.#lua, count = this.#number();
    api.lua_createtable(l, 0, 0);
    api.lua_createtable(l, 0, 0);
    for (let i = 0; i < count; i++) {
      this.#value(l);
      if (name === "map") this.#value(l);
      else api.lua_pushboolean(l, 1);
      api.lua_rawset(l, -3);
    }
    api.lua_setfield(l, -2, this.#lua.name(name));
  }

  #verbatim(l: LuaState): void {
    const lua = this.#lua, { api } = lua, bytes = this.#bytes, count = this.#number();
    const start = this.#at, end = start + count;
    this.#at = end + 2;
    api.lua_createtable(l, 0, 0);
    api.lua_createtable(l, 0, 0);
    lua.push(l, bytes, start + FORMAT_BYTES, end);
    api.lua_setfield(l, -2, lua.name("string"));
    lua.push(l, bytes, start, start + FORMAT_BYTES - 1);
    api.lua_setfield(l, -2, lua.name("format"));
    api.lua_setfield(l, -2, lua.name("verbatim_string"));
  }

  /** Reads an integer and its CRLF. Beyond 2^53, the result is the nearest double. */
  #number(): number {
    const bytes = this.#bytes;
    let at = this.#at, value = 0;
    const isNegative = bytes[at] === MINUS;
    if (isNegative) at++;
    const first = at;
    for (; bytes[at] !== CR; at++) value = value * 10 + bytes[at] - 48;
    this.#at = at + 2;
    // With more digits, the loop above would round at every step.
    if (at - first > 15) value = Number(decoder.decode(bytes.slice(first, at)));
    return isNegative ? -value : value;
  }

  #line(): Uint8Array {
    const start = this.#at, end = this.#bytes.indexOf(CR, start);
    this.#at = end + 2;
    return this.#bytes.slice(start, end);
  }
}

const decoder = new TextDecoder();
