// The `struct` library: packs Lua values into C structures and back, as on a 64-bit little-endian
// machine. The format options are:
//
//   > <                      byte order
//   !n                       alignment
//   x                        a zero byte
//   b B h H l L T i I in In  integers; upper case is unsigned
//   cn                       n characters
//   c0                       the whole string, or when unpacking, the length that was read before
//   s                        a NUL-terminated string
//   f d                      float and double
import { ByteWriter } from "../byte_writer.ts";
import { optionalLong, toUnsignedLong } from "../c_integers.ts";
import type { LuaState } from "../lua_api.ts";
import type { LuaMachine } from "../lua_machine.ts";
import type { Library } from "./library.ts";
import { latin1 } from "../../bytes/latin1.ts";

const ALIGNMENT_MAX = 8;
const SIZES: Readonly<Record<string, number>> = { b: 1, h: 2, l: 8, T: 8, f: 4, d: 8, x: 1 };
const INT_BYTES = 4;
const INT_BYTES_MAX = 32;
const INT32_MAX = 2 ** 31 - 1;

/** Iterates over the options of a format string. */
class Format {
  option = "";
  sizeBytes = 0;
  isLittle = true;
  /** The format, truncated at its first NUL. */
  readonly #text: string;
  #at = 0;
  #alignment = 1;

  constructor(readonly lua: LuaMachine, readonly l: LuaState) {
    lua.checkedAt(l, 1);
    const bytes = lua.copy(l, 1)!, end = bytes.indexOf(0);
    this.#text = latin1(end < 0 ? bytes : bytes.subarray(0, end));
  }

  /** Advances to the next option. Returns false at the end. */
  next(): boolean {
    if (this.#at === this.#text.length) return false;
    this.option = this.#text[this.#at++];
    this.sizeBytes = this.#size(this.option);
    return true;
  }

  /** Returns the padding that aligns the current option at `offset`. */
  padding(offset: number): number {
    if (this.sizeBytes === 0 || this.option === "c") return 0;
    const size = Math.min(this.sizeBytes, this.#alignment);
    return (size - (offset & (size - 1))) & (size - 1);
  }

  get isInteger(): boolean {
    return "bBhHlLTiI".includes(this.option);
  }

  #size(option: string): number {
    const { lua, l } = this;
    if (option === "c") return this.#number(1);
    if (option === "i" || option === "I") {
      const size = this.#number(INT_BYTES);
      if (size > INT_BYTES_MAX) {
        lua.fail(l, `integral size ${size} is larger than limit of ${INT_BYTES_MAX}`);
      }
      return size;
    }
    if (option === "!") {
      const alignment = this.#number(ALIGNMENT_MAX);
      if (!isPowerOfTwo(alignment)) lua.fail(l, `alignment ${alignment} is not a power of 2`);
      this.#alignment = alignment;
    } else if (option === ">") this.isLittle = false;
    else if (option === "<") this.isLittle = true;
    if ("s <>!".includes(option)) return 0;
    const size = "fdx".includes(option)
      ? SIZES[option]
      : SIZES["bhl"["BHL".indexOf(option)] ?? option];
    if (size === undefined || "FDX".includes(option)) {
      lua.failArgument(l, 1, `invalid format option '${option}'`);
    }
    return size;
  }

  #number(otherwise: number): number {
    const [digits] = /^\d*/.exec(this.#text.slice(this.#at))!;
    this.#at += digits.length;
    if (digits === "") return otherwise;
    if (Number(digits) > INT32_MAX) this.lua.fail(this.l, "integral size overflow");
    return Number(digits);
  }
}

export function createStructLibrary(lua: LuaMachine): Library {
  return {
    pack: (l) => pack(lua, l),
    unpack: (l) => unpack(lua, l),
    size: (l) => {
      const format = new Format(lua, l);
      let size = 0;
      while (format.next()) {
        size += format.padding(size);
        const { option, sizeBytes } = format, isOpen = option === "c" && sizeBytes === 0;
        if (isOpen || option === "s") {
          const named = isOpen ? "c0" : "s";
          lua.failArgument(l, 1, `option '${named}' has no fixed size`);
        }
        size += format.sizeBytes;
      }
      lua.api.lua_pushnumber(l, size);
      return 1;
    },
  };
}

function pack(lua: LuaMachine, l: LuaState): number {
  const { api } = lua, format = new Format(lua, l), to = new ByteWriter(lua, l);
  let argument = 2;
  while (format.next()) {
    const { option, sizeBytes, isLittle } = format;
    const padding = format.padding(to.length), start = to.take(padding);
    to.bytes.fill(0, start, start + padding);
    if (format.isInteger) {
      writeInteger(to, api.luaL_checknumber(l, argument++), sizeBytes, isLittle);
    } else if (option === "x") to.byte(0);
    else if (option === "f" || option === "d") {
      const value = api.luaL_checknumber(l, argument++), at = to.take(sizeBytes);
      if (option === "f") to.view.setFloat32(at, value, isLittle);
      else to.view.setFloat64(at, value, isLittle);
    } else if (option === "c" || option === "s") {
      const at = lua.checkedAt(l, argument++), length = lua.length;
      if (sizeBytes > length) api.luaL_argerror(l, argument, lua.name("string too short"));
      to.add(lua.bytes, at, at + (sizeBytes || length));
      if (option === "s") to.byte(0);
    }
  }
  lua.push(l, to.bytes, 0, to.length);
  return 1;
}

function unpack(lua: LuaMachine, l: LuaState): number {
  const { api } = lua, format = new Format(lua, l), start = lua.checkedAt(l, 2), end = lua.length;
  const bytes = lua.bytes.slice(start, start + end), view = new DataView(bytes.buffer);
  const from = optionalLong(api, l, 3, 1);
  if (from === 0) api.luaL_argerror(l, 3, lua.name("offset must be 1 or greater"));
  const failTooShort = () => api.luaL_argerror(l, 2, lua.name("data string too short"));
  if (from < 0) failTooShort();
  let at = from - 1, results = 0;
  api.lua_settop(l, 2);
  while (format.next()) {
    const { option, isLittle } = format;
    let { sizeBytes } = format;
    at += format.padding(at);
    if (at + sizeBytes > end) failTooShort();
    if (api.lua_checkstack(l, 2) === 0) lua.fail(l, "stack overflow (too many results)");
    results++;
    if (format.isInteger) {
      api.lua_pushnumber(l, readInteger(bytes, at, sizeBytes, isLittle, option >= "a"));
    } else if (option === "f") api.lua_pushnumber(l, view.getFloat32(at, isLittle));
    else if (option === "d") api.lua_pushnumber(l, view.getFloat64(at, isLittle));
    else if (option === "c") {
      if (sizeBytes === 0) {
        if (results === 1 || api.lua_isnumber(l, -1) === 0) {
          lua.fail(l, "format 'c0' needs a previous size");
        }
        sizeBytes = Math.trunc(api.lua_tonumber(l, -1));
        api.lua_settop(l, -2);
        results--;
        if (!(sizeBytes >= 0 && at + sizeBytes <= end)) failTooShort();
      }
      lua.push(l, bytes, at, at + sizeBytes);
    } else if (option === "s") {
      const zero = bytes.indexOf(0, at);
      if (zero < 0) lua.fail(l, "unfinished string in data");
      lua.push(l, bytes, at, zero);
      sizeBytes = zero + 1 - at;
    } else results--;
    at += sizeBytes;
  }
  api.lua_pushnumber(l, at + 1);
  return results + 1;
}

function writeInteger(to: ByteWriter, value: number, sizeBytes: number, isLittle: boolean): void {
  const start = to.take(sizeBytes);
  let rest = toUnsignedLong(value);
  for (let i = 0; i < sizeBytes; i++, rest >>= 8n) {
    to.bytes[start + (isLittle ? i : sizeBytes - 1 - i)] = Number(rest & 255n);
  }
}

function readInteger(
  bytes: Uint8Array,
  at: number,
  sizeBytes: number,
  isLittle: boolean,
  isSigned: boolean,
): number {
  let value = 0n;
  for (let i = sizeBytes - 1; i >= 0; i--) {
    value = value << 8n | BigInt(bytes[at + (isLittle ? i : sizeBytes - 1 - i)]);
  }
  const bits = Math.min(64, sizeBytes * 8);
  return Number(isSigned ? BigInt.asIntN(bits, value) : BigInt.asUintN(64, value));
}

function isPowerOfTwo(value: number): boolean {
  return value > 0 && (value & (value - 1)) === 0;
}
