// The switch that disables all use of Deno's internals.
//
// Each fast path in this folder has a fallback on the public API, for versions of Deno whose
// internals differ. The server's tests also run with this switch on, to keep the fallbacks working.
import { readVariable } from "./environment.ts";

const VARIABLE = "MAYFLY_PUBLIC_RUNTIME";

/** Whether the switch is on. Each thread reads it once. */
export const isPublicOnly: boolean = !["", "no"].includes(readVariable(VARIABLE));
