// An interruptible `string.find` for plain searches in long strings. Lua's own is quadratic in the
// worst case, can run for hours, and cannot be stopped.
import { optionalLong } from "./c_integers.ts";
import type { LuaFunction, LuaState } from "./lua_api.ts";
import type { LuaMachine } from "./lua_machine.ts";
import { TEXT_SEARCH_CODE } from "./text_search_code.ts";

const MAGIC_CHARACTERS = "^$*+?.([%-";
const IS_MAGIC = new Uint8Array(256);
for (const character of MAGIC_CHARACTERS) IS_MAGIC[character.charCodeAt(0)] = 1;
/** Bytes compared between time checks: about 10 ms. */
const BYTES_PER_CHECK = 10_000_000;

/**
 * Returns the replacement for `string.find`. `tableIndex` is the original's index in the function
 * table.
 */
export function createTextSearch(lua: LuaMachine, tableIndex: number): LuaFunction {
  const { api } = lua;
  const plainFind = api.__indirect_function_table.get(tableIndex) as LuaFunction;
  const search = (l: LuaState): number => {
    const textAt = lua.at(l, 1), textBytes = lua.length, soughtAt = lua.at(l, 2);
    const soughtBytes = lua.length;
    const isPlain = api.lua_toboolean(l, 4) !== 0 || !hasMagic(lua.bytes, soughtAt, soughtBytes);
    if (!isPlain) return plainFind(l);
    const position = optionalLong(api, l, 3, 1),
      from = position < 0 ? position + textBytes + 1 : position;
    const last = textAt + textBytes - soughtBytes;
    let bytesLeft = BYTES_PER_CHECK;
    for (let at = textAt + Math.max(from - 1, 0); at <= last; at++) {
      // Reload the view, because the memory may have grown during a time check.
      const { bytes } = lua;
      let same = 0;
      while (same < soughtBytes && bytes[at + same] === bytes[soughtAt + same]) {
        same++;
        if (--bytesLeft > 0) continue;
        bytesLeft = BYTES_PER_CHECK;
        lua.onLongCall(l);
      }
      if (same === soughtBytes) {
        api.lua_pushnumber(l, at - textAt + 1);
        api.lua_pushnumber(l, at - textAt + soughtBytes);
        return 2;
      }
    }
    api.lua_pushnil(l);
    return 1;
  };
  const [searchIndex] = lua.addFunctions([search]), table = api.__indirect_function_table;
  const code = Uint8Array.fromBase64(TEXT_SEARCH_CODE);
  const { exports } = new WebAssembly.Instance(new WebAssembly.Module(code), {
    lua: { ...api },
    host: { place: tableIndex, search: table.get(searchIndex)! },
  });
  return exports.find as LuaFunction;
}

function hasMagic(bytes: Uint8Array, start: number, count: number): boolean {
  for (let i = start; i < start + count; i++) if (IS_MAGIC[bytes[i]] !== 0) return true;
  return false;
}
