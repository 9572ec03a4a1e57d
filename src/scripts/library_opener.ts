// Installs the libraries in a new interpreter: Lua's own, those that Redis adds, and the constants
// of the `redis` table.
import { wrapIntegerArguments } from "./integer_arguments.ts";
import { createBitLibrary } from "./libraries/bit.ts";
import type { CjsonLibrary } from "./libraries/cjson.ts";
import { createCmsgpackLibrary } from "./libraries/cmsgpack.ts";
import type { Library } from "./libraries/library.ts";
import { createStructLibrary } from "./libraries/struct.ts";
import { GLOBALS, type LuaFunction } from "./lua_api.ts";
import type { LuaMachine } from "./lua_machine.ts";
import { createTextSearch } from "./text_search.ts";

/**
 * Opens Lua's standard libraries, with an interruptible `string.find` and 64-bit integer handling.
 */
export function openLuaLibraries(lua: LuaMachine): void {
  const { api, main } = lua, table = api.__indirect_function_table;
  const openers: readonly [string, LuaFunction][] = [
    ["", api.luaopen_base],
    ["table", api.luaopen_table],
    ["string", api.luaopen_string],
    ["math", api.luaopen_math],
    ["debug", api.luaopen_debug],
  ];
  for (const [name, open] of openers) {
    const tableIndex = table.grow(1);
    table.set(tableIndex, open);
    api.lua_pushcclosure(main, tableIndex, 0);
    lua.pushText(main, name);
    api.lua_call(main, 1, 0);
  }
  api.lua_getfield(main, GLOBALS, lua.name("string"));
  api.lua_getfield(main, -1, lua.name("find"));
  const tableIndex = table.grow(1);
  table.set(tableIndex, createTextSearch(lua, api.lua_tocfunction(main, -1)));
  api.lua_pushcclosure(main, tableIndex, 0);
  api.lua_setfield(main, -3, lua.name("find"));
  api.lua_settop(main, 0);
  wrapIntegerArguments(lua);
}

/** Pushes the `host` table that is passed to the sandbox. */
export function pushHostLibraries(lua: LuaMachine, base: Library, cjson: CjsonLibrary): void {
  const { api, main } = lua;
  api.lua_createtable(main, 0, 0);
  pushLibrary(lua, base);
  api.lua_setfield(main, -2, lua.name("base"));
  api.lua_createtable(main, 0, 0);
  pushLibrary(lua, cjson.functions());
  api.lua_pushlightuserdata(main, 0);
  api.lua_setfield(main, -2, lua.name("null"));
  setTexts(lua, { _NAME: "cjson", _VERSION: "2.1.0" });
  api.lua_setfield(main, -2, lua.name("cjson"));
  pushLibrary(lua, createCmsgpackLibrary(lua));
  setTexts(lua, { _NAME: "cmsgpack", _VERSION: "lua-cmsgpack 0.4.0" });
  api.lua_setfield(main, -2, lua.name("cmsgpack"));
  pushLibrary(lua, createStructLibrary(lua));
  api.lua_setfield(main, -2, lua.name("struct"));
  pushLibrary(lua, createBitLibrary(lua));
  api.lua_setfield(main, -2, lua.name("bit"));
  pushLibrary(lua, { clock: (l) => (api.lua_pushnumber(l, performance.now() / 1000), 1) });
  api.lua_setfield(main, -2, lua.name("os"));
  api.lua_setfield(main, -2, lua.name("libraries"));
}

/** Pushes a table of functions. */
export function pushLibrary(lua: LuaMachine, library: Library): void {
  const { api, main } = lua, names = Object.keys(library);
  api.lua_createtable(main, 0, 0);
  lua.addFunctions(Object.values(library)).forEach((tableIndex, i) => {
    api.lua_pushcclosure(main, tableIndex, 0);
    api.lua_setfield(main, -2, lua.name(names[i]));
  });
}

/** Sets the constants in the `redis` table, which is on top of the stack. */
export function setConstants(
  lua: LuaMachine,
  numbers: Readonly<Record<string, number>>,
  version: string,
): void {
  const { api, main } = lua;
  const all = { ...numbers, REDIS_VERSION_NUM: versionNumber(version) };
  for (const [name, value] of Object.entries(all)) {
    api.lua_pushnumber(main, value);
    api.lua_setfield(main, -2, lua.name(name));
  }
  setTexts(lua, { REDIS_VERSION: version });
}

function setTexts(lua: LuaMachine, texts: Readonly<Record<string, string>>): void {
  for (const [name, text] of Object.entries(texts)) {
    lua.pushText(lua.main, text);
    lua.api.lua_setfield(lua.main, -2, lua.name(name));
  }
}

/** Encodes a version with one byte per part. For example, 7.0.15 is 0x07000f. */
function versionNumber(version: string): number {
  return version.split(".").reduce((sum, part) => sum * 256 + Number(part), 0);
}
