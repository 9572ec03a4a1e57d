// A helper module that runs a short script with one call into WebAssembly instead of seven or more.
import type { LuaApi, LuaState } from "./lua_api.ts";
import { SCRIPT_CALL_CODE } from "./script_call_code.ts";

/**
 * Runs the function with the registry reference `script`, under the error handler at stack index 1.
 * Returns the status of `lua_pcall()`.
 *
 * `at` is the address of `count` strings, each a 4-byte-aligned int32 length followed by its bytes.
 * The first `keyCount` go into the table at stack index 3, and the rest into the table at index 4.
 * `keysBefore` and `othersBefore` are the previous lengths of those tables.
 */
export type ScriptCall = (
  l: LuaState,
  script: number,
  at: number,
  keyCount: number,
  count: number,
  keysBefore: number,
  othersBefore: number,
) => number;

export function createScriptCall(lua: LuaApi): ScriptCall {
  const bytes = Uint8Array.fromBase64(SCRIPT_CALL_CODE);
  const module = new WebAssembly.Module(bytes);
  return new WebAssembly.Instance(module, { lua: { ...lua } }).exports.run as ScriptCall;
}
