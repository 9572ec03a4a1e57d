// Sandboxed replacements for Lua's base functions. Shared tables are read-only, and only source
// text can be loaded, not bytecode.
import {
  ALL_RESULTS,
  type LuaFunction,
  type LuaState,
  NIL,
  REGISTRY,
  STRING,
  TABLE,
} from "./lua_api.ts";
import { checkInt } from "./c_integers.ts";
import type { LuaMachine } from "./lua_machine.ts";
import type { Library } from "./libraries/library.ts";
import { joinBytes } from "../bytes/piecewise_bytes.ts";
import { ByteWriter } from "./byte_writer.ts";

export const READ_ONLY = "Attempt to modify a readonly table";
/** The first byte of precompiled bytecode. */
const ESCAPE = 27;
const BLANK = 32;

/**
 * Creates the base functions. `real` is the registry reference of the table that maps each
 * read-only view to its real table. `plainNext` refers to Lua's own `next`, which is faster for
 * ordinary tables.
 */
export function createBaseFunctions(lua: LuaMachine, real: number, plainNext: number): Library {
  const { api } = lua, random = new Random();
  /** Whether the table at `index` is a read-only view. If so, pushes the real table. */
  const unwrapView = (l: LuaState, index: number): boolean => {
    if (api.lua_getmetatable(l, index) === 0) return false;
    api.lua_settop(l, -2);
    api.lua_rawgeti(l, REGISTRY, real);
    api.lua_pushvalue(l, index);
    api.lua_rawget(l, -2);
    api.lua_remove(l, -2);
    if (api.lua_type(l, -1) === TABLE) return true;
    api.lua_settop(l, -2);
    return false;
  };
  const load = (l: LuaState, text: Uint8Array, name: string): number => {
    // Prepend a space to bytecode, so that Lua parses it as source text and rejects it.
    const source = text[0] === ESCAPE ? joinBytes([Uint8Array.of(BLANK), text]) : text;
    const error = lua.compile(l, source, name);
    if (error === null) return 1;
    api.lua_pushnil(l);
    lua.pushText(l, error);
    return 2;
  };
  const next: LuaFunction = (l) => {
    api.luaL_checktype(l, 1, TABLE);
    api.lua_settop(l, 2);
    if (unwrapView(l, 1)) api.lua_replace(l, 1);
    if (api.lua_next(l, 1) !== 0) return 2;
    api.lua_pushnil(l);
    return 1;
  };
  const [unwrappingNext] = lua.addFunctions([next]);
  return {
    next,
    pairs: (l) => {
      api.luaL_checktype(l, 1, TABLE);
      if (unwrapView(l, 1)) api.lua_pushcclosure(l, unwrappingNext, 0);
      else api.lua_rawgeti(l, REGISTRY, plainNext);
      api.lua_pushvalue(l, 1);
      api.lua_pushnil(l);
      return 3;
    },
    /** The `__newindex` and `__index` metamethods of the read-only views. */
    refuse: (l) => lua.fail(l, READ_ONLY),
    missing: (l) =>
      lua.fail(l, `Script attempted to access nonexistent global variable '${lua.text(l, 2)}'`),
    rawget: (l) => {
      api.luaL_checktype(l, 1, TABLE);
      api.luaL_checkany(l, 2);
      api.lua_settop(l, 2);
      if (unwrapView(l, 1)) api.lua_replace(l, 1);
      api.lua_rawget(l, 1);
      return 1;
    },
    rawset: (l) => {
      api.luaL_checktype(l, 1, TABLE);
      api.luaL_checkany(l, 2);
      api.luaL_checkany(l, 3);
      api.lua_settop(l, 3);
      if (unwrapView(l, 1)) lua.failRaw(l, READ_ONLY);
      api.lua_rawset(l, 1);
      return 1;
    },
    setmetatable: (l) => {
      const type = api.lua_type(l, 2);
      api.luaL_checktype(l, 1, TABLE);
      if (type !== NIL && type !== TABLE) {
        api.luaL_argerror(l, 2, lua.name("nil or table expected"));
      }
      if (unwrapView(l, 1)) lua.failRaw(l, READ_ONLY);
      if (api.lua_getmetatable(l, 1) !== 0) {
        api.lua_getfield(l, -1, lua.name("__metatable"));
        if (api.lua_type(l, -1) !== NIL) lua.fail(l, "cannot change a protected metatable");
      }
      api.lua_settop(l, 2);
      api.lua_setmetatable(l, 1);
      return 1;
    },
    /**
     * If the call fails with a Redis error table, returns only its message, as in the Redis
     * versions whose errors were strings.
     */
    pcall: (l) => {
      api.luaL_checkany(l, 1);
      if (api.lua_pcall(l, api.lua_gettop(l) - 1, ALL_RESULTS, 0) === 0) {
        api.lua_pushboolean(l, 1);
      } else {
        const text = api.lua_type(l, -1) === TABLE ? lua.textOf(l, -1, "err") : null;
        if (text !== null) {
          lua.pushText(l, text);
          api.lua_replace(l, -2);
        }
        api.lua_pushboolean(l, 0);
      }
      api.lua_insert(l, 1);
      return api.lua_gettop(l);
    },
    loadstring: (l) => {
      lua.checkedAt(l, 1);
      const text = lua.copy(l, 1)!;
      return load(l, text, (api.lua_type(l, 2) === STRING ? lua.text(l, 2) : lua.text(l, 1))!);
    },
    load: (l) => {
      const name = api.lua_type(l, 2) === STRING ? lua.text(l, 2)! : "=(load)";
      const text = new ByteWriter(lua, l);
      for (;;) {
        api.lua_pushvalue(l, 1);
        api.lua_call(l, 0, 1);
        const type = api.lua_type(l, -1);
        if (type === NIL) break;
        if (type !== STRING) lua.fail(l, "reader function must return a string");
        const at = lua.at(l, -1);
        if (lua.length === 0) break;
        text.add(lua.bytes, at, at + lua.length);
        api.lua_settop(l, -2);
      }
      return load(l, text.bytes.subarray(0, text.length), name);
    },
    random: (l) => {
      const fraction = random.next(), count = api.lua_gettop(l);
      if (count > 2) lua.fail(l, "wrong number of arguments");
      if (count === 0) api.lua_pushnumber(l, fraction);
      else {
        const low = count === 1 ? 1 : checkInt(api, l, 1);
        const high = checkInt(api, l, count);
        if (low > high) api.luaL_argerror(l, count, lua.name("interval is empty"));
        api.lua_pushnumber(l, Math.floor(fraction * (high - low + 1)) + low);
      }
      return 1;
    },
    randomseed: (l) => {
      random.seed(checkInt(api, l, 1));
      return 0;
    },
  };
}

/** C's lrand48() generator, so that a seed produces the same numbers everywhere. */
class Random {
  // The generator's state. Each thread seeds it randomly, because scripts use these numbers to
  // generate names.
  #state = BigInt(Math.floor(Math.random() * 2 ** 48));

  seed(seed: number): void {
    this.#state = BigInt.asUintN(32, BigInt(seed)) << 16n | 0x330en;
  }

  /** Returns a number in [0, 1). */
  next(): number {
    this.#state = BigInt.asUintN(48, this.#state * 0x5deece66dn + 0xbn);
    return Number(this.#state >> 17n) % INT32_MAX / INT32_MAX;
  }
}

const INT32_MAX = 2 ** 31 - 1;
