// Operations on Lua's stack that avoid calls into WebAssembly. As with the C API, the caller must
// have reserved the slots. The garbage collector needs no write barrier for a stack.
import { type LuaState, NUMBER } from "./lua_api.ts";
import { arraySize, elementAt, TOP_AT, TYPE_AT, VALUE_BYTES } from "./lua_layout.ts";
import type { LuaMachine } from "./lua_machine.ts";

export function pushNumber({ words, numbers }: LuaMachine, l: LuaState, value: number): void {
  const top = words[(l + TOP_AT) >> 2];
  numbers[top >> 3] = value;
  words[(top + TYPE_AT) >> 2] = NUMBER;
  words[(l + TOP_AT) >> 2] = top + VALUE_BYTES;
}

/** Pushes the value at an address. */
export function pushCopy({ words }: LuaMachine, l: LuaState, valueAt: number): void {
  const top = words[(l + TOP_AT) >> 2], from = valueAt >> 2, to = top >> 2;
  words[to] = words[from];
  words[to + 1] = words[from + 1];
  words[to + 2] = words[from + 2];
  words[(l + TOP_AT) >> 2] = top + VALUE_BYTES;
}

/** Pushes an element of the table on top of the stack, like `lua_rawgeti()`. `index` is from 1. */
export function pushElement(lua: LuaMachine, l: LuaState, index: number): void {
  const { words } = lua, table = words[lastAt(lua, l) >> 2];
  if (index <= arraySize(words, table)) pushCopy(lua, l, elementAt(words, table, index));
  else lua.api.lua_rawgeti(l, -1, index);
}

/**
 * Pushes a table for `count` elements that are not nil. It has the capacity to which Lua would grow
 * it, because the capacity affects `#` and `pairs()` once a script modifies the table.
 */
export function pushArray({ api }: LuaMachine, l: LuaState, count: number): void {
  api.lua_createtable(l, count === 0 ? 0 : 1 << (32 - Math.clz32(count - 1)), 0);
}

export function pop({ words }: LuaMachine, l: LuaState, count = 1): void {
  words[(l + TOP_AT) >> 2] -= count * VALUE_BYTES;
}

/** Returns the address of the value on top of the stack. */
export function lastAt(lua: LuaMachine, l: LuaState): number {
  return lua.topAt(l) - VALUE_BYTES;
}
