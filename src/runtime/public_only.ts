// The switch that disables all use of Deno's internals.
//
// Each fast path in this folder has a fallback on the public API, for versions of Deno whose
// internals differ. The server's tests also run with this switch on, to keep the fallbacks working.

const VARIABLE = "MAYFLY_PUBLIC_RUNTIME";

/** Whether the switch is on. Each thread reads it once. */
export const isPublicOnly: boolean = readSwitch();

function readSwitch(): boolean {
  try {
    const text = Deno.env.get(VARIABLE) ?? "";
    return text !== "" && text !== "no";
  } catch {
    // Without permission to read the variable, treat it as unset.
    return false;
  }
}
