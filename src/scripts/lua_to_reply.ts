// Conversion of a script's return value to a reply, as in Redis. Fields are read without
// metamethods, because nothing would catch an error raised in one.
import type { ReplyWriter } from "../protocol/reply_writer.ts";
import { truncateAtNul } from "./error_table.ts";
import { BOOLEAN, type LuaState, NIL, NUMBER, STRING, TABLE } from "./lua_api.ts";
import { type LuaMachine, TYPE_AT, VALUE_BYTES } from "./lua_machine.ts";

/** Stack slots needed per level of nesting. */
const STACK_SLOTS = 4;
/** The maximum nesting depth, which also ends the recursion for a table that contains itself. */
const DEPTH_MAX = 500;
/**
 * How often the time limit is checked. A result whose tables share subtables can expand to billions
 * of values.
 */
const VALUES_PER_TIME_CHECK = 65_536;
const INT64_MIN = -(2n ** 63n);
const INT64_LIMIT = 2 ** 63;

export class LuaToReply {
  readonly #lua: LuaMachine;
  #depth = 0;
  #bytesMax = 0;
  #values = 0;
  /** The error from `checkTime` that aborted the last reply, or null. */
  stopReason: string | null = null;

  /** `checkTime` returns an error if the script has to end. */
  constructor(lua: LuaMachine, readonly checkTime: () => string | null) {
    this.#lua = lua;
  }

  /**
   * Replies with the value on top of the stack and pops it. A number is left there, because the
   * next script resets the stack anyway. `version` is the one set by `redis.setresp()`.
   *
   * Returns false, with the reply incomplete, if it exceeds `bytesMax`. That is possible because a
   * table can refer to the same string many times.
   */
  reply(l: LuaState, to: ReplyWriter, version: number, bytesMax: number): boolean {
    const lua = this.#lua, { words, numbers } = lua, at = lua.topAt(l) - VALUE_BYTES;
    // Most scripts return a number.
    if (words[(at + TYPE_AT) >> 2] === NUMBER) {
      integer(to, numbers[at >> 3]);
      return true;
    }
    this.#depth = this.#values = 0;
    this.stopReason = null;
    this.#bytesMax = bytesMax;
    this.#value(l, to, version);
    return to.out.segmentBytes <= bytesMax && this.stopReason === null;
  }

  #value(l: LuaState, to: ReplyWriter, version: number): void {
    const lua = this.#lua, { api } = lua;
    if (++this.#values % VALUES_PER_TIME_CHECK === 0) this.stopReason ??= this.checkTime();
    if (to.out.segmentBytes > this.#bytesMax || this.stopReason !== null) {
      return api.lua_settop(l, -2);
    }
    if (this.#depth === DEPTH_MAX || api.lua_checkstack(l, STACK_SLOTS) === 0) {
      to.error("ERR reached lua stack limit");
    } else {
      switch (api.lua_type(l, -1)) {
        case STRING: {
          const at = lua.at(l, -1);
          to.bulk(lua.bytes, at, at + lua.length);
          break;
        }
        case NUMBER:
          integer(to, api.lua_tonumber(l, -1));
          break;
        case BOOLEAN: {
          const isTrue = api.lua_toboolean(l, -1) !== 0;
          if (version === 3) to.boolean(isTrue);
          else if (isTrue) to.integer(1);
          else to.nil();
          break;
        }
        case TABLE:
          this.#depth++;
          this.#table(l, to, version);
          this.#depth--;
          break;
        default:
          to.nil();
      }
    }
    api.lua_settop(l, -2);
  }

  #table(l: LuaState, to: ReplyWriter, version: number): void {
    const lua = this.#lua, { api } = lua;
    const error = this.#textField(l, "err");
    if (error !== null) return to.error(truncateAtNul(error));
    const status = this.#textField(l, "ok");
    if (status !== null) return to.status(truncateAtNul(status));
    if (this.#field(l, "double") === NUMBER) {
      to.double(api.lua_tonumber(l, -1));
      return api.lua_settop(l, -2);
    }
    api.lua_settop(l, -2);
    const digits = this.#textField(l, "big_number");
    if (digits !== null) return to.bigNumber(digits);
    if (this.#field(l, "verbatim_string") === TABLE) {
      const text = lua.textOf(l, -1, "string");
      if (text !== null && lua.textOf(l, -1, "format") !== null) {
        to.verbatim(text);
        return api.lua_settop(l, -2);
      }
    }
    api.lua_settop(l, -2);
    if (this.#field(l, "map") === TABLE) return this.#pairs(l, to, version, true);
    api.lua_settop(l, -2);
    if (this.#field(l, "set") === TABLE) return this.#pairs(l, to, version, false);
    api.lua_settop(l, -2);
    let count = 0;
    for (let isMore = true; isMore; api.lua_settop(l, -2)) {
      api.lua_rawgeti(l, -1, count + 1);
      isMore = api.lua_type(l, -1) !== NIL;
      if (isMore) count++;
    }
    to.array(count);
    for (let i = 1; i <= count; i++) {
      api.lua_rawgeti(l, -1, i);
      this.#value(l, to, version);
    }
  }

  /**
   * Pops the table on top of the stack, and replies with it as a map, or with its keys as a set.
   */
  #pairs(l: LuaState, to: ReplyWriter, version: number, isMap: boolean): void {
    const { api } = this.#lua;
    let count = 0;
    api.lua_pushnil(l);
    for (; api.lua_next(l, -2) !== 0; count++) api.lua_settop(l, -2);
    if (isMap) to.map(count);
    else to.set(count);
    api.lua_pushnil(l);
    while (api.lua_next(l, -2) !== 0) {
      // Work on a copy of the key, because converting a number in place would confuse `lua_next()`.
      if (isMap) {
        api.lua_pushvalue(l, -2);
        this.#value(l, to, version);
        this.#value(l, to, version);
      } else {
        api.lua_settop(l, -2);
        api.lua_pushvalue(l, -1);
        this.#value(l, to, version);
      }
    }
    api.lua_settop(l, -2);
  }

  /** Pushes a field of the table on top of the stack, and returns its type. */
  #field(l: LuaState, name: string): number {
    const { api } = this.#lua;
    api.lua_pushlstring(l, this.#lua.name(name), name.length);
    api.lua_rawget(l, -2);
    return api.lua_type(l, -1);
  }

  #textField(l: LuaState, name: string): string | null {
    const text = this.#field(l, name) === STRING ? this.#lua.text(l, -1) : null;
    this.#lua.api.lua_settop(l, -2);
    return text;
  }
}

/** Converts like C's cast to int64: truncates, and yields INT64_MIN for values out of range. */
function integer(to: ReplyWriter, value: number): void {
  const whole = Math.trunc(value);
  if (Number.isSafeInteger(whole)) to.integer(whole + 0);
  else if (whole >= -INT64_LIMIT && whole < INT64_LIMIT) to.bigInteger(BigInt(whole));
  else to.bigInteger(INT64_MIN);
}
