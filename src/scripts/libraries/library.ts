// Types shared by the Lua libraries.
import type { LuaFunction } from "../lua_api.ts";
import type { LuaMachine } from "../lua_machine.ts";

/** A library's functions, by their Lua names. */
export type Library = Readonly<Record<string, LuaFunction>>;

/** Creates a library for one interpreter. */
export type LibraryFactory = (lua: LuaMachine) => Library;
