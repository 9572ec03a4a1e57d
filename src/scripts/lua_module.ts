// Loads Lua's WebAssembly module on first use, so that a server without scripts does not pay for
// its code or memory.
import { patchLongCalls } from "./long_calls.ts";
import { lateImport } from "../runtime/late_import.ts";

/** Returns this thread's compiled module. */
export const loadLuaModule = lateImport("Lua", async () => {
  const { default: bytes } = await import("lua5.1.wasm", { with: { type: "bytes" } });
  return await WebAssembly.compile(patchLongCalls(bytes));
});
