// The `bit` library: 32-bit operations, as in Redis's scripts.
import { NONE } from "../lua_api.ts";
import type { LibraryFactory } from "./library.ts";

/**
 * Adding this constant to a number rounds it to an integer, and leaves its low 32 bits at the end
 * of the mantissa.
 */
const ROUNDING_BIAS = 2 ** 52 + 2 ** 51;

export const createBitLibrary: LibraryFactory = (lua) => {
  const { api } = lua, conversion = new DataView(new ArrayBuffer(8));
  const bits = (l: number, argument: number): number => {
    conversion.setFloat64(0, api.lua_tonumber(l, argument) + ROUNDING_BIAS, true);
    const found = conversion.getInt32(0, true);
    if (found === 0 && api.lua_isnumber(l, argument) === 0) {
      api.luaL_typerror(l, argument, lua.name("number"));
    }
    return found;
  };
  const result = (l: number, value: number): number => {
    api.lua_pushnumber(l, value | 0);
    return 1;
  };
  const each = (join: (a: number, b: number) => number) => (l: number): number => {
    let value = bits(l, 1);
    for (let i = api.lua_gettop(l); i > 1; i--) value = join(value, bits(l, i));
    return result(l, value);
  };
  const shift = (move: (a: number, count: number) => number) => (l: number): number =>
    result(l, move(bits(l, 1), bits(l, 2) & 31));
  return {
    tobit: (l) => result(l, bits(l, 1)),
    bnot: (l) => result(l, ~bits(l, 1)),
    band: each((a, b) => a & b),
    bor: each((a, b) => a | b),
    bxor: each((a, b) => a ^ b),
    lshift: shift((a, count) => a << count),
    rshift: shift((a, count) => a >>> count),
    arshift: shift((a, count) => a >> count),
    rol: shift((a, count) => (a << count) | (a >>> (32 - count) % 32)),
    ror: shift((a, count) => (a << (32 - count) % 32) | (a >>> count)),
    bswap: (l) => {
      const value = bits(l, 1);
      return result(
        l,
        (value >>> 24) | ((value >> 8) & 0xff00) | ((value & 0xff00) << 8) | (value << 24),
      );
    },
    tohex: (l) => {
      const value = bits(l, 1), digits = api.lua_type(l, 2) === NONE ? 8 : bits(l, 2);
      const text = (value >>> 0).toString(16).padStart(8, "0");
      const count = Math.min(8, Math.abs(digits));
      lua.pushText(l, (digits < 0 ? text.toUpperCase() : text).slice(8 - count));
      return 1;
    },
  };
};
