// Errors as scripts see them: tables with the message in the field `err`.
import type { LuaState } from "./lua_api.ts";
import type { LuaMachine } from "./lua_machine.ts";

/** Truncates an error or status at its first NUL, as Redis does by treating it as a C string. */
export function truncateAtNul(text: string): string {
  const end = text.indexOf("\0");
  return end < 0 ? text : text.slice(0, end);
}

/**
 * Pushes an error table. `text` starts with the error code. `isCounted` means that the error
 * statistics already include this error.
 */
export function pushErrorTable(
  lua: LuaMachine,
  l: LuaState,
  text: string,
  isCounted = false,
): void {
  const { api } = lua;
  api.lua_createtable(l, 0, 0);
  lua.pushText(l, text);
  api.lua_setfield(l, -2, lua.name("err"));
  if (!isCounted) return;
  api.lua_pushboolean(l, 1);
  api.lua_setfield(l, -2, lua.name("ignore_error_stats_update"));
}

/** Raises an error table with the code ERR. */
export function failWithTable(lua: LuaMachine, l: LuaState, text: string): never {
  pushErrorTable(lua, l, `ERR ${text}`);
  return lua.api.lua_error(l);
}
