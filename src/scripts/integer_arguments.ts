// Makes Lua's standard library treat integers as a 64-bit Redis does.
//
// In WebAssembly, C's `long` and `ptrdiff_t` have 32 bits, and a larger number converts to −2^31.
// Every library function that converts a number to an integer is therefore wrapped. Calls with
// small numbers reach the original without leaving WebAssembly.
import { formatLong, optionalLong, parseUnsignedLong } from "./c_integers.ts";
import { INTEGER_ARGUMENTS_CODE } from "./integer_arguments_code.ts";
import { GLOBALS, type LuaFunction, type LuaState, STRING, TABLE } from "./lua_api.ts";
import type { LuaMachine } from "./lua_machine.ts";

interface Wrapped {
  /**
   * The function exported by `integer_arguments.wat` that handles the calls. The default is
   * `narrow`.
   */
  readonly wrapper?: "unlessSmall" | "unlessUnary";
  /** The first and the last integer argument, counted from 1. */
  readonly first?: number;
  readonly last?: number;
  /** Calls with fewer arguments have no integer argument. */
  readonly countMin?: number;
  /**
   * Whether the arguments are string positions, which have 64 bits in Redis and are clamped here.
   * Other arguments are C `int`s, which wrap around.
   */
  readonly isPosition?: boolean;
  /** A 64-bit version of the function, for calls where converting the arguments is not enough. */
  readonly wide?: (lua: LuaMachine, l: LuaState, original: LuaFunction) => number;
}

const WRAPPED: Readonly<Record<string, Wrapped>> = {
  "collectgarbage": { first: 2, last: 2 },
  "error": { first: 2, last: 2 },
  "select": { first: 1, last: 1 },
  "tonumber": { wrapper: "unlessUnary", wide: tonumber },
  "unpack": { wrapper: "unlessSmall", wide: unpack },
  "math.ldexp": { first: 2, last: 2 },
  "string.byte": { first: 2, last: 3, isPosition: true },
  "string.char": { first: 1, last: 2 ** 31 - 1 },
  "string.find": { first: 3, last: 3, isPosition: true },
  "string.format": { wrapper: "unlessSmall", wide: format },
  "string.gsub": { first: 4, last: 4 },
  "string.match": { first: 3, last: 3, isPosition: true },
  "string.rep": { first: 2, last: 2 },
  "string.sub": { first: 2, last: 3, isPosition: true },
  "table.concat": { first: 3, last: 4 },
  "table.insert": { first: 2, last: 2, countMin: 3 },
  "table.remove": { first: 2, last: 2 },
};

/**
 * Matches one item of a `string.format` format: `%%`, or flags, width, precision and conversion.
 */
const FORMAT_ITEM = /%(?:%|([-+ #0]{0,5})(\d{0,2})(?:\.(\d{0,2}))?([^]))/g;
const NO_HEX_DIGITS = /^\s*[+-]?0x(?!\.?[\da-f])/i;
const INTEGER_CONVERSIONS = "diouxX";

let module: WebAssembly.Module | null = null;

/** Replaces the functions in the open standard libraries with their wrappers. */
export function wrapIntegerArguments(lua: LuaMachine): void {
  const { api, main } = lua, table = api.__indirect_function_table;
  module ??= new WebAssembly.Module(Uint8Array.fromBase64(INTEGER_ARGUMENTS_CODE));
  for (const [path, wrapped] of Object.entries(WRAPPED)) {
    const { first = 0, last = 0, countMin = 0, isPosition = false, wide } = wrapped;
    const [name, library = "_G"] = path.split(".").reverse();
    api.lua_getfield(main, GLOBALS, lua.name(library));
    api.lua_getfield(main, -1, lua.name(name));
    const original = api.lua_tocfunction(main, -1), call = table.get(original) as LuaFunction;
    const { exports } = new WebAssembly.Instance(module, {
      lua: { memory: api.memory, table, tonumber: api.lua_tonumber },
      host: {
        original,
        wide: wide === undefined ? original : lua.addFunctions([(l) => wide(lua, l, call)])[0],
        first,
        last,
        countMin,
        isPosition: Number(isPosition),
      },
    });
    const tableIndex = table.grow(1);
    table.set(tableIndex, exports[wrapped.wrapper ?? "narrow"] as LuaFunction);
    api.lua_pushcclosure(main, tableIndex, 0);
    api.lua_setfield(main, -3, lua.name(name));
    api.lua_settop(main, 0);
  }
}

/**
 * `string.format` with 64-bit integers. It formats the integer items itself and passes them to the
 * original as `%s`, so that Lua still handles all other items and all errors.
 */
function format(lua: LuaMachine, l: LuaState, original: LuaFunction): number {
  const { api } = lua;
  lua.checkedAt(l, 1);
  let argument = 1;
  const rewritten = lua.text(l, 1)!.replace(
    FORMAT_ITEM,
    (item, flags: string, width: string, precision: string | undefined, conversion: string) => {
      if (item === "%%") return item;
      argument++;
      const isInteger = INTEGER_CONVERSIONS.includes(conversion);
      if (!isInteger || argument > api.lua_gettop(l) || api.lua_isnumber(l, argument) === 0) {
        return item;
      }
      const value = api.lua_tonumber(l, argument), digits = Number(precision ?? -1);
      lua.pushText(l, formatLong(value, flags, Number(width), digits, conversion));
      api.lua_replace(l, argument);
      return "%s";
    },
  );
  lua.pushText(l, rewritten);
  api.lua_replace(l, 1);
  return original(l);
}

/** `tonumber(text, base)` */
function tonumber(lua: LuaMachine, l: LuaState, original: LuaFunction): number {
  const { api } = lua, base = optionalLong(api, l, 2, 10) | 0;
  if (base === 10) {
    api.lua_settop(l, 1);
    if (api.lua_type(l, 1) !== STRING || !NO_HEX_DIGITS.test(lua.text(l, 1)!)) return original(l);
    api.lua_pushnil(l);
    return 1;
  }
  lua.checkedAt(l, 1);
  if (base < 2 || base > 36) lua.failArgument(l, 2, "base out of range");
  const value = parseUnsignedLong(lua.text(l, 1)!, base);
  if (value === null) api.lua_pushnil(l);
  else api.lua_pushnumber(l, value);
  return 1;
}

/**
 * `unpack(table, first, last)`. In Lua's original, the result count can overflow, which makes it
 * write past the Lua stack.
 */
function unpack(lua: LuaMachine, l: LuaState, original: LuaFunction): number {
  const { api } = lua;
  api.luaL_checktype(l, 1, TABLE);
  const first = optionalLong(api, l, 2, 1) | 0;
  const last = optionalLong(api, l, 3, api.lua_objlen(l, 1)) | 0;
  if (last - first >= 2 ** 30) lua.fail(l, "too many results to unpack");
  api.lua_settop(l, 1);
  api.lua_pushnumber(l, first);
  api.lua_pushnumber(l, last);
  return original(l);
}
