// The layout of Lua's values and tables in its memory, and functions that read them in place.
//
// A read takes a nanosecond, but a call into WebAssembly takes ten or more. Addresses are valid
// only until Lua code runs or Lua allocates.
//
//   TValue   number or pointer (8) · type (4) · padding (4)
//   Node     value (TValue) · key (TValue)
import { type LuaApi, type LuaState, NIL, STRING } from "./lua_api.ts";

/** Offsets in `lua_State`. */
export const TOP_AT = 8, BASE_AT = 12;
export const VALUE_BYTES = 16;
/** The offset of the type tag in a `TValue`. */
export const TYPE_AT = 8;
/** The offset of the key in a `Node`. */
export const KEY_AT = 16;
const NODE_BYTES = 32;
/** Offsets in a `TString`. */
const STRING_LENGTH_AT = 12, STRING_BYTES_AT = 16;
/** Offsets in a `Table`. The last byte of its flags is the logarithm of the number of nodes. */
const FLAGS_AT = 4, METATABLE_AT = 8, ARRAY_AT = 12, NODES_AT = 16, ARRAY_SIZE_AT = 28;

export function typeAt(words: Int32Array, valueAt: number): number {
  return words[(valueAt + TYPE_AT) >> 2];
}

/** Returns the address of a string's first byte. */
export function stringStart(words: Int32Array, valueAt: number): number {
  return words[valueAt >> 2] + STRING_BYTES_AT;
}

export function stringLength(words: Int32Array, valueAt: number): number {
  return words[(words[valueAt >> 2] + STRING_LENGTH_AT) >> 2];
}

export function hasMetatable(words: Int32Array, table: number): boolean {
  return words[(table + METATABLE_AT) >> 2] !== 0;
}

/** Returns the capacity of a table's array part. Its unused elements are nil. */
export function arraySize(words: Int32Array, table: number): number {
  return words[(table + ARRAY_SIZE_AT) >> 2];
}

/** Returns the address of an element of the array part. `index` starts at 1. */
export function elementAt(words: Int32Array, table: number, index: number): number {
  return words[(table + ARRAY_AT) >> 2] + (index - 1) * VALUE_BYTES;
}

/** Returns the capacity of a table's hash part. Its unused nodes have the value nil. */
export function nodeCount(words: Int32Array, table: number): number {
  return 1 << (words[(table + FLAGS_AT) >> 2] >>> 24);
}

/** Returns the address of a node. `next()` visits the array part, and then the nodes from 0 on. */
export function nodeAt(words: Int32Array, table: number, index: number): number {
  return words[(table + NODES_AT) >> 2] + index * NODE_BYTES;
}

/** Returns false only if the table's hash part is empty. */
export function mayHaveFields(words: Int32Array, table: number): boolean {
  return nodeCount(words, table) > 1 || typeAt(words, nodeAt(words, table, 0)) !== NIL;
}

/**
 * Verifies the offsets, which another build of Lua might change. The stack must be empty, and
 * `text` is the address of at least three bytes.
 */
export function checkLayout(api: LuaApi, l: LuaState, text: number): void {
  api.lua_createtable(l, 3, 2);
  api.lua_pushnumber(l, 0.5);
  api.lua_rawseti(l, 1, 2);
  for (const length of [2, 3]) {
    api.lua_pushlstring(l, text, length);
    api.lua_pushboolean(l, 1);
    api.lua_rawset(l, 1);
  }
  api.lua_pushlstring(l, text, 3);
  const { buffer } = api.memory, words = new Int32Array(buffer);
  const first = words[(l + BASE_AT) >> 2], table = words[first >> 2], string = first + VALUE_BYTES;
  const isKnown = words[(l + TOP_AT) >> 2] === string + VALUE_BYTES &&
    stringLength(words, string) === 3 &&
    stringStart(words, string) === api.lua_tolstring(l, 2, 0) &&
    !hasMetatable(words, table) && arraySize(words, table) === 3 && nodeCount(words, table) === 2 &&
    typeAt(words, nodeAt(words, table, 1) + KEY_AT) === STRING &&
    new Float64Array(buffer)[elementAt(words, table, 2) >> 3] === 0.5;
  if (!isKnown) throw new Error("the structures of this build of Lua are unknown");
  api.lua_settop(l, 0);
}
