// Types and constants of Lua 5.1's C API, as the WebAssembly module exports it.

/** A `lua_State *`: the interpreter, or one of its coroutines. */
export type LuaState = number;

export const REGISTRY = -10000;
export const GLOBALS = -10002;
/** LUA_MULTRET. */
export const ALL_RESULTS = -1;

export const NONE = -1;
export const NIL = 0;
export const BOOLEAN = 1;
export const LIGHT_USERDATA = 2;
export const NUMBER = 3;
export const STRING = 4;
export const TABLE = 5;
export const FUNCTION = 6;

export const HOOK_COUNT = 8;

/**
 * The exports of the Lua module. Pointers are numbers, and strings without a length parameter are
 * NUL-terminated.
 */
export interface LuaApi {
  readonly memory: WebAssembly.Memory;
  readonly __indirect_function_table: WebAssembly.Table;
  __wasm_call_ctors(): void;
  stackSave(): number;
  stackRestore(pointer: number): void;
  setThrew(threw: number, value: number): void;
  malloc(bytes: number): number;
  free(pointer: number): void;

  luaL_newstate(): LuaState;
  luaL_loadbuffer(l: LuaState, text: number, bytes: number, name: number): number;
  luaL_where(l: LuaState, level: number): void;
  luaL_argerror(l: LuaState, argument: number, text: number): number;
  luaL_typerror(l: LuaState, argument: number, type: number): number;
  luaL_checktype(l: LuaState, argument: number, type: number): void;
  luaL_checkany(l: LuaState, argument: number): void;
  luaL_checknumber(l: LuaState, argument: number): number;
  luaL_checklstring(l: LuaState, argument: number, length: number): number;
  luaL_ref(l: LuaState, table: number): number;
  luaL_unref(l: LuaState, table: number, reference: number): void;

  lua_call(l: LuaState, argumentCount: number, resultCount: number): void;
  lua_checkstack(l: LuaState, count: number): number;
  lua_concat(l: LuaState, count: number): void;
  lua_createtable(l: LuaState, elements: number, fields: number): void;
  lua_error(l: LuaState): never;
  lua_getfield(l: LuaState, index: number, name: number): void;
  lua_getmetatable(l: LuaState, index: number): number;
  lua_gettop(l: LuaState): number;
  lua_insert(l: LuaState, index: number): void;
  lua_isnumber(l: LuaState, index: number): number;
  lua_next(l: LuaState, index: number): number;
  lua_objlen(l: LuaState, index: number): number;
  lua_pcall(l: LuaState, argumentCount: number, resultCount: number, handler: number): number;
  lua_pushboolean(l: LuaState, value: number): void;
  lua_pushcclosure(l: LuaState, tableIndex: number, upvalues: number): void;
  lua_pushlightuserdata(l: LuaState, pointer: number): void;
  lua_pushlstring(l: LuaState, text: number, bytes: number): void;
  lua_pushnil(l: LuaState): void;
  lua_pushnumber(l: LuaState, value: number): void;
  lua_pushvalue(l: LuaState, index: number): void;
  lua_rawget(l: LuaState, index: number): void;
  lua_rawgeti(l: LuaState, index: number, element: number): void;
  lua_rawset(l: LuaState, index: number): void;
  lua_rawseti(l: LuaState, index: number, element: number): void;
  lua_remove(l: LuaState, index: number): void;
  lua_replace(l: LuaState, index: number): void;
  lua_setfield(l: LuaState, index: number, name: number): void;
  lua_setfenv(l: LuaState, index: number): number;
  lua_sethook(l: LuaState, hook: number, mask: number, count: number): number;
  lua_setmetatable(l: LuaState, index: number): number;
  lua_settable(l: LuaState, index: number): void;
  lua_settop(l: LuaState, index: number): void;
  lua_toboolean(l: LuaState, index: number): number;
  lua_tocfunction(l: LuaState, index: number): number;
  lua_tolstring(l: LuaState, index: number, length: number): number;
  lua_tonumber(l: LuaState, index: number): number;
  lua_type(l: LuaState, index: number): number;

  readonly luaopen_base: LuaFunction;
  readonly luaopen_table: LuaFunction;
  readonly luaopen_string: LuaFunction;
  readonly luaopen_math: LuaFunction;
  readonly luaopen_debug: LuaFunction;
}

/**
 * A `lua_CFunction`. It reads its arguments from the stack, pushes its results and returns their
 * number.
 */
export type LuaFunction = (l: LuaState) => number;
