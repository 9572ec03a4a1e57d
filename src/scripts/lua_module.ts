// Loads Lua's WebAssembly module on first use, so that a server without scripts does not pay for
// its code or memory.
import { patchLongCalls } from "./long_calls.ts";

let loading: Promise<WebAssembly.Module> | null = null;

/** Returns this thread's compiled module. */
export function loadLuaModule(): Promise<WebAssembly.Module> {
  return loading ??= import("lua5.1.wasm", { with: { type: "bytes" } })
    .then(({ default: bytes }) => WebAssembly.compile(patchLongCalls(bytes)));
}
