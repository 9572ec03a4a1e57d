// The `cmsgpack` library: MessagePack encoding and decoding, compatible with Redis's scripts.
import { ByteWriter } from "../byte_writer.ts";
import { optionalLong, toLong } from "../c_integers.ts";
import { BOOLEAN, type LuaState, NIL, NUMBER, STRING, TABLE } from "../lua_api.ts";
import type { LuaMachine } from "../lua_machine.ts";
import type { LibraryFactory } from "./library.ts";

/** Deeper tables are written as nil, which ends the recursion for a table that contains itself. */
const NESTING_MAX = 16;
const INT64_LIMIT = 2 ** 63;

export const createCmsgpackLibrary: LibraryFactory = (lua) => {
  const { api } = lua;
  const unpackPart = (l: LuaState, limit: number, offset: number): number => {
    api.lua_settop(l, 1);
    return unpack(lua, l, limit, offset, true);
  };
  return {
    pack: (l) => {
      const count = api.lua_gettop(l);
      if (count === 0) api.luaL_argerror(l, 0, lua.name("MessagePack pack needs input."));
      const packer = new Packer(lua, l);
      for (let i = 1; i <= count; i++) {
        api.lua_pushvalue(l, i);
        packer.value(l, 0);
      }
      lua.push(l, packer.to.bytes, 0, packer.to.length);
      return 1;
    },
    unpack: (l) => unpack(lua, l, 0, 0, false),
    unpack_one: (l) => unpackPart(l, 1, optionalLong(api, l, 2, 0)),
    unpack_limit: (l) =>
      unpackPart(l, toLong(api.luaL_checknumber(l, 2)), optionalLong(api, l, 3, 0)),
  };
};

class Packer {
  readonly to: ByteWriter;
  readonly #lua: LuaMachine;

  constructor(lua: LuaMachine, l: LuaState) {
    this.#lua = lua;
    this.to = new ByteWriter(lua, l);
  }

  /** Pops the value on top of the stack and appends it. */
  value(l: LuaState, level: number): void {
    const { api } = this.#lua, type = api.lua_type(l, -1);
    if (type === STRING) this.#string(l);
    else if (type === BOOLEAN) this.to.byte(api.lua_toboolean(l, -1) !== 0 ? 0xc3 : 0xc2);
    else if (type === NUMBER) this.#number(api.lua_tonumber(l, -1));
    else if (type === TABLE && level < NESTING_MAX) this.#table(l, level + 1);
    else this.to.byte(0xc0);
    api.lua_settop(l, -2);
  }

  #string(l: LuaState): void {
    const lua = this.#lua, at = lua.at(l, -1), count = lua.length;
    if (count < 32) this.to.byte(0xa0 | count);
    else this.#header(count, 0xd9, 0xda, 0xdb);
    this.to.add(lua.bytes, at, at + count);
  }

  /** Writes an integer in its shortest form, and any other number as the smallest exact float. */
  #number(value: number): void {
    const { to } = this;
    if (Number.isInteger(value) && value >= -INT64_LIMIT && value < INT64_LIMIT) {
      if (value >= 0) {
        if (value < 128) to.byte(value);
        else if (value < 2 ** 32) this.#header(value, 0xcc, 0xcd, 0xce);
        else this.#integer64(0xcf, (view, at) => view.setBigUint64(at, BigInt(value)));
      } else if (value >= -32) to.byte(value & 0xff);
      else if (value >= -(2 ** 31)) this.#negative(value);
      else this.#integer64(0xd3, (view, at) => view.setBigInt64(at, BigInt(value)));
    } else if (Math.fround(value) === value) {
      to.byte(0xca);
      const at = to.take(4);
      to.view.setFloat32(at, value);
    } else this.#integer64(0xcb, (view, at) => view.setFloat64(at, value));
  }

  #negative(value: number): void {
    const { to } = this, size = value >= -128 ? 1 : value >= -32_768 ? 2 : 4;
    to.byte(size === 1 ? 0xd0 : size === 2 ? 0xd1 : 0xd2);
    const at = to.take(size);
    if (size === 1) to.view.setInt8(at, value);
    else if (size === 2) to.view.setInt16(at, value);
    else to.view.setInt32(at, value);
  }

  #integer64(type: number, write: (view: DataView, at: number) => void): void {
    this.to.byte(type);
    const at = this.to.take(8);
    write(this.to.view, at);
  }

  /** Writes a type byte and `count` in 1, 2 or 4 bytes. `type8` is 0 if there is no 1-byte form. */
  #header(count: number, type8: number, type16: number, type32: number): void {
    const { to } = this, size = type8 !== 0 && count < 256 ? 1 : count < 65_536 ? 2 : 4;
    to.byte(size === 1 ? type8 : size === 2 ? type16 : type32);
    const at = to.take(size);
    if (size === 1) to.view.setUint8(at, count);
    else if (size === 2) to.view.setUint16(at, count);
    else to.view.setUint32(at, count);
  }

  #table(l: LuaState, level: number): void {
    const lua = this.#lua, { api } = lua;
    if (api.lua_checkstack(l, 4) === 0) lua.fail(l, "stack overflow");
    const { items, isArray } = this.#shape(l);
    if (items < 16) this.to.byte((isArray ? 0x90 : 0x80) | items);
    else if (isArray) this.#header(items, 0, 0xdc, 0xdd);
    else this.#header(items, 0, 0xde, 0xdf);
    if (isArray) {
      for (let i = 1; i <= items; i++) {
        api.lua_rawgeti(l, -1, i);
        this.value(l, level);
      }
      return;
    }
    api.lua_pushnil(l);
    while (api.lua_next(l, -2) !== 0) {
      api.lua_pushvalue(l, -2);
      this.value(l, level);
      this.value(l, level);
    }
  }

  /** Counts the items of the table on top of the stack. It is an array if its keys are 1 to n. */
  #shape(l: LuaState): { items: number; isArray: boolean } {
    const { api } = this.#lua;
    let items = 0, max = 0, isArray = true;
    api.lua_pushnil(l);
    for (; api.lua_next(l, -2) !== 0; items++) {
      api.lua_settop(l, -2);
      const key = api.lua_type(l, -1) === NUMBER ? api.lua_tonumber(l, -1) : 0;
      if (key < 1 || !Number.isInteger(key)) isArray = false;
      max = Math.max(max, key);
    }
    return { items, isArray: isArray && max === items };
  }
}

/**
 * Decodes the MessagePack string in argument 1, and pushes its values. With `isPart`, the first
 * result is the offset at which to continue, or −1 at the end.
 */
function unpack(
  lua: LuaMachine,
  l: LuaState,
  limit: number,
  offset: number,
  isPart: boolean,
): number {
  const at = lua.checkedAt(l, 1), { length } = lua, { api } = lua;
  if (offset < 0 || limit < 0) {
    lua.fail(l, `Invalid request to unpack with offset of ${offset | 0} and limit of ${length}.`);
  }
  if (offset > length) {
    lua.fail(l, `Start offset ${offset | 0} greater than input length ${length}.`);
  }
  const reader = new Unpacker(lua, lua.bytes.slice(at, at + length), offset);
  // As in Redis, a limit and an offset of 0 unpack everything.
  const isAll = !isPart || (limit === 0 && offset === 0);
  let count = 0;
  for (; reader.at < length && (isAll || count < limit); count++) reader.value(l);
  if (isAll) return count;
  api.lua_pushnumber(l, reader.at === length ? -1 : reader.at);
  api.lua_insert(l, 2);
  return count + 1;
}

class Unpacker {
  readonly #lua: LuaMachine;
  readonly #bytes: Uint8Array;
  readonly #view: DataView;

  constructor(lua: LuaMachine, bytes: Uint8Array<ArrayBuffer>, public at: number) {
    this.#lua = lua;
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer);
  }

  /** Decodes and pushes the next value. */
  value(l: LuaState): void {
    const lua = this.#lua, { api } = lua, view = this.#view;
    if (api.lua_checkstack(l, 4) === 0) {
      lua.fail(
        l,
        "stack overflow (too many return values at once; use unpack_one or unpack_limit instead.)",
      );
    }
    const type = this.#bytes[this.#take(l, 1)];
    if (type < 0x80) return api.lua_pushnumber(l, type);
    if (type >= 0xe0) return api.lua_pushnumber(l, type - 256);
    if (type < 0x90) return this.#map(l, type & 15);
    if (type < 0xa0) return this.#array(l, type & 15);
    if (type < 0xc0) return this.#string(l, type & 31);
    switch (type) {
      case 0xc0:
        return api.lua_pushnil(l);
      case 0xc2:
      case 0xc3:
        return api.lua_pushboolean(l, type & 1);
      case 0xca:
        return api.lua_pushnumber(l, view.getFloat32(this.#take(l, 4)));
      case 0xcb:
        return api.lua_pushnumber(l, view.getFloat64(this.#take(l, 8)));
      case 0xcc:
        return api.lua_pushnumber(l, view.getUint8(this.#take(l, 1)));
      case 0xcd:
        return api.lua_pushnumber(l, view.getUint16(this.#take(l, 2)));
      case 0xce:
        return api.lua_pushnumber(l, view.getUint32(this.#take(l, 4)));
      case 0xd0:
        return api.lua_pushnumber(l, view.getInt8(this.#take(l, 1)));
      case 0xd1:
        return api.lua_pushnumber(l, view.getInt16(this.#take(l, 2)));
      case 0xd2:
        return api.lua_pushnumber(l, view.getInt32(this.#take(l, 4)));
      // As in Redis, a uint64 of 2^63 or more becomes negative.
      case 0xcf:
      case 0xd3:
        return api.lua_pushnumber(l, Number(view.getBigInt64(this.#take(l, 8))));
      case 0xd9:
        return this.#string(l, view.getUint8(this.#take(l, 1)));
      case 0xda:
        return this.#string(l, view.getUint16(this.#take(l, 2)));
      case 0xdb:
        return this.#string(l, view.getUint32(this.#take(l, 4)));
      case 0xdc:
        return this.#array(l, view.getUint16(this.#take(l, 2)));
      case 0xdd:
        return this.#array(l, view.getUint32(this.#take(l, 4)));
      case 0xde:
        return this.#map(l, view.getUint16(this.#take(l, 2)));
      case 0xdf:
        return this.#map(l, view.getUint32(this.#take(l, 4)));
      default:
        lua.fail(l, "Bad data format in input.");
    }
  }

  #string(l: LuaState, count: number): void {
    const start = this.#take(l, count);
    this.#lua.push(l, this.#bytes, start, start + count);
  }

  #array(l: LuaState, count: number): void {
    const { api } = this.#lua;
    api.lua_createtable(l, 0, 0);
    for (let i = 1; i <= count; i++) {
      this.value(l);
      api.lua_rawseti(l, -2, i);
    }
  }

  #map(l: LuaState, count: number): void {
    const lua = this.#lua, { api } = lua;
    api.lua_createtable(l, 0, 0);
    for (let i = 0; i < count; i++) {
      this.value(l);
      this.value(l);
      if (api.lua_type(l, -2) === NIL) lua.fail(l, "table index is nil");
      // Lua itself rejects a NaN key here.
      api.lua_settable(l, -3);
    }
  }

  /** Consumes `count` bytes and returns their offset. */
  #take(l: LuaState, count: number): number {
    const start = this.at;
    if (count > this.#bytes.length - start) this.#lua.fail(l, "Missing bytes in input.");
    this.at += count;
    return start;
  }
}
