// Conversion of a script's return value to a reply, as in Redis. Fields are read without
// metamethods, because nothing would catch an error raised in one.
import { mayHaveFields, stringLength, stringStart, typeAt } from "./lua_layout.ts";
import { lastAt, pop, pushElement } from "./lua_stack.ts";
import type { ReplyWriter } from "../protocol/reply_writer.ts";
import { truncateAtNul } from "./error_table.ts";
import { BOOLEAN, type LuaState, NIL, NUMBER, STRING, TABLE } from "./lua_api.ts";
import type { LuaMachine } from "./lua_machine.ts";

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
   * Replies with the value on top of the stack and pops it. `version` is the one set by
   * `redis.setresp()`.
   *
   * Returns false, with the reply incomplete, if it exceeds `bytesMax`. That is possible because a
   * table can refer to the same string many times.
   */
  reply(l: LuaState, to: ReplyWriter, version: number, bytesMax: number): boolean {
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
      return pop(lua, l);
    }
    const { words } = lua, at = lastAt(lua, l), type = typeAt(words, at);
    if (this.#depth === DEPTH_MAX || (type === TABLE && api.lua_checkstack(l, STACK_SLOTS) === 0)) {
      to.error("ERR reached lua stack limit");
    } else if (type === STRING) {
      const start = stringStart(words, at);
      to.bulk(lua.bytes, start, start + stringLength(words, at));
    } else if (type === NUMBER) integer(to, lua.numbers[at >> 3]);
    else if (type === BOOLEAN) {
      const isTrue = words[at >> 2] !== 0;
      if (version === 3) to.boolean(isTrue);
      else if (isTrue) to.integer(1);
      else to.nil();
    } else if (type === TABLE) {
      this.#depth++;
      this.#table(l, to, version);
      this.#depth--;
    } else to.nil();
    pop(lua, l);
  }

  #table(l: LuaState, to: ReplyWriter, version: number): void {
    const lua = this.#lua, { api, words } = lua;
    if (!mayHaveFields(words, words[lastAt(lua, l) >> 2])) return this.#array(l, to, version);
    const error = this.#textField(l, "err");
    if (error !== null) return to.error(truncateAtNul(error));
    const status = this.#textField(l, "ok");
    if (status !== null) return to.status(truncateAtNul(status));
    if (this.#field(l, "double") === NUMBER) {
      to.double(api.lua_tonumber(l, -1));
      return pop(lua, l);
    }
    pop(lua, l);
    const digits = this.#textField(l, "big_number");
    if (digits !== null) return to.bigNumber(digits);
    if (this.#field(l, "verbatim_string") === TABLE) {
      const text = lua.textOf(l, -1, "string");
      if (text !== null && lua.textOf(l, -1, "format") !== null) {
        to.verbatim(text);
        return pop(lua, l);
      }
    }
    pop(lua, l);
    if (this.#field(l, "map") === TABLE) return this.#pairs(l, to, version, true);
    pop(lua, l);
    if (this.#field(l, "set") === TABLE) return this.#pairs(l, to, version, false);
    pop(lua, l);
    this.#array(l, to, version);
  }

  /** Replies with the elements of the table on top of the stack, up to the first nil. */
  #array(l: LuaState, to: ReplyWriter, version: number): void {
    const lua = this.#lua;
    let count = 0;
    for (let isMore = true; isMore; pop(lua, l)) {
      pushElement(lua, l, count + 1);
      isMore = typeAt(lua.words, lastAt(lua, l)) !== NIL;
      if (isMore) count++;
    }
    to.array(count);
    for (let i = 1; i <= count; i++) {
      pushElement(lua, l, i);
      this.#value(l, to, version);
    }
  }

  /**
   * Pops the table on top of the stack, and replies with it as a map, or with its keys as a set.
   */
  #pairs(l: LuaState, to: ReplyWriter, version: number, isMap: boolean): void {
    const lua = this.#lua, { api } = lua;
    let count = 0;
    api.lua_pushnil(l);
    for (; api.lua_next(l, -2) !== 0; count++) pop(lua, l);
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
        pop(lua, l);
        api.lua_pushvalue(l, -1);
        this.#value(l, to, version);
      }
    }
    pop(lua, l);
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
    pop(this.#lua, l);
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
