// A server survives an exception in a command handler, so tests have to look for it in the server's
// log.
import { HANDLER_EXCEPTION } from "../../src/engine/command_failures.ts";

/** Throws with the logged stack if `output` reports such an exception. */
export function assertNoHandlerException(output: string): void {
  const at = output.indexOf(HANDLER_EXCEPTION);
  if (at >= 0) throw new Error(`The server logged an ${output.slice(at, at + 3000)}`);
}
