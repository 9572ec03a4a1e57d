// Conversion of a command's RESP2 or RESP3 reply to Lua values, as in Redis.
import { pushArray, pushNumber } from "./lua_stack.ts";
import { decodeLossless } from "../bytes/lossless_utf8.ts";
import { ReplyCursor } from "../bytes/reply_cursor.ts";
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
const LETTER_T = 116;
/** Stack slots needed to build one value. */
const STACK_SLOTS = 5;
/** The length of a verbatim string's prefix, `txt:`. */
const FORMAT_BYTES = 4;

export class ReplyToLua {
  readonly #lua: LuaMachine;
  readonly #cursor = new ReplyCursor(new Uint8Array(0));
  /** The RESP version of the reply. */
  #version = 2;

  constructor(lua: LuaMachine) {
    this.#lua = lua;
  }

  /**
   * Pushes the writer's only reply onto the stack, and empties the writer. Returns true for an
   * error.
   */
  take(l: LuaState, { out }: ReplyWriter, version: number): boolean {
    this.#version = version;
    const cursor = this.#cursor;
    if (out.segments.length === 0) {
      cursor.bytes = out.bytes;
      out.position = 0;
    } else cursor.bytes = out.takeBytes();
    cursor.at = 0;
    const isError = cursor.bytes[0] === MINUS;
    this.#value(l);
    // Do not keep the copy of a long reply alive.
    cursor.bytes = out.bytes;
    return isError;
  }

  #value(l: LuaState): void {
    const lua = this.#lua, { api } = lua, cursor = this.#cursor, type = cursor.type();
    switch (type) {
      case DOLLAR: {
        const count = cursor.number();
        if (count < 0) return api.lua_pushboolean(l, 0);
        const start = cursor.skip(count);
        return lua.push(l, cursor.bytes, start, start + count);
      }
      case COLON:
        return pushNumber(lua, l, cursor.number());
    }
    if (api.lua_checkstack(l, STACK_SLOTS) === 0) lua.failRaw(l, "stack overflow");
    switch (type) {
      case PLUS:
        return this.#field(l, "ok");
      case MINUS:
        return pushErrorTable(lua, l, decodeLossless(cursor.line()), true);
      case STAR: {
        const count = cursor.number();
        if (count < 0) return api.lua_pushboolean(l, 0);
        // RESP3's null becomes nil, which does not make a table grow.
        pushArray(lua, l, this.#version === 2 ? count : 0);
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
      case COMMA:
        api.lua_createtable(l, 0, 0);
        api.lua_pushnumber(l, cursor.double());
        return api.lua_setfield(l, -2, lua.name("double"));
      case HASH:
        return api.lua_pushboolean(l, cursor.bytes[cursor.skipLine()] === LETTER_T ? 1 : 0);
      case OPEN_PARENTHESIS:
        return this.#field(l, "big_number");
      case UNDERSCORE:
        cursor.skipLine();
        return api.lua_pushnil(l);
      case EQUALS:
        return this.#verbatim(l);
      default:
        throw new Error(`a reply that begins with byte ${type}`);
    }
  }

  /** Pushes a table whose field `name` is the rest of the line. */
  #field(l: LuaState, name: string): void {
    const lua = this.#lua, cursor = this.#cursor, start = cursor.skipLine();
    lua.api.lua_createtable(l, 0, 0);
    lua.push(l, cursor.bytes, start, cursor.at - 2);
    lua.api.lua_setfield(l, -2, lua.name(name));
  }

  #collection(l: LuaState, name: "map" | "set"): void {
    const { api } = this.#lua, count = this.#cursor.number();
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
    const lua = this.#lua, { api } = lua, cursor = this.#cursor, { bytes } = cursor;
    const start = cursor.skip(cursor.number()), end = cursor.at - 2;
    api.lua_createtable(l, 0, 0);
    api.lua_createtable(l, 0, 0);
    lua.push(l, bytes, start + FORMAT_BYTES, end);
    api.lua_setfield(l, -2, lua.name("string"));
    lua.push(l, bytes, start, start + FORMAT_BYTES - 1);
    api.lua_setfield(l, -2, lua.name("format"));
    api.lua_setfield(l, -2, lua.name("verbatim_string"));
  }
}
