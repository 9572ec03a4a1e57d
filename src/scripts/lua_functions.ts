// Wraps JavaScript functions so that they can be stored in a WebAssembly table, by generating a
// module that imports and re-exports them.
import type { LuaFunction, LuaState } from "./lua_api.ts";

const MAGIC = [0, 0x61, 0x73, 0x6d, 1, 0, 0, 0];
const TYPE_SECTION = 1;
const IMPORT_SECTION = 2;
const EXPORT_SECTION = 7;
const FUNCTION = 0x60;
const INT32 = 0x7f;

/** Wraps functions of the type `(i32) -> i32`, or with `isHook` of the type `(i32, i32) -> ()`. */
export function wrapFunctions(
  functions: readonly (LuaFunction | ((l: LuaState) => void))[],
  isHook = false,
): CallableFunction[] {
  const type = isHook ? [FUNCTION, 2, INT32, INT32, 0] : [FUNCTION, 1, INT32, 1, INT32];
  const count = unsigned(functions.length);
  const imported = functions.flatMap((_, i) => [0, ...name(i), 0, 0]);
  const exported = functions.flatMap((_, i) => [...name(i), 0, ...unsigned(i)]);
  const module = new WebAssembly.Module(Uint8Array.from([
    ...MAGIC,
    ...section(TYPE_SECTION, [1, ...type]),
    ...section(IMPORT_SECTION, [...count, ...imported]),
    ...section(EXPORT_SECTION, [...count, ...exported]),
  ]));
  const from = Object.fromEntries(functions.map((each, i) => [String(i), each]));
  const { exports } = new WebAssembly.Instance(module, { "": from });
  return functions.map((_, i) => exports[String(i)] as CallableFunction);
}

function section(number: number, content: readonly number[]): number[] {
  return [number, ...unsigned(content.length), ...content];
}

function name(number: number): number[] {
  const digits = String(number);
  return [digits.length, ...Array.from(digits, (digit) => digit.charCodeAt(0))];
}

/** Encodes an unsigned LEB128 number. */
export function unsigned(value: number): number[] {
  return value < 128 ? [value] : [(value & 127) | 128, ...unsigned(value >>> 7)];
}
