// The result of `Engine.run()`: where and why it has stopped.
import type { Wait } from "../commands/context/wait.ts";
import type { RemainingKeys } from "./remaining_keys.ts";

/**
 * Why `run()` has stopped: the batch is done, a command waits, the connection must close, or the
 * output buffer is full.
 */
export const DONE = 0;
export const WAIT = 1;
export const CLOSE = 2;
export const FULL = 3;

/** The result of `Engine.run()`. Each worker reuses one, so copy its fields before any `await`. */
export class RunResult {
  outcome: typeof DONE | typeof WAIT | typeof CLOSE | typeof FULL = DONE;
  /** The index of the command to continue with. */
  next = 0;
  /**
   * The wait, if the outcome is WAIT. The caller awaits `wait.done`, calls `writeReply()`, and
   * continues the batch. The reply goes to the writers that were passed to `run()`.
   */
  wait!: Wait;
  writeReply!: () => void;
  /**
   * After FULL: the remaining keys of an MGET, for `Engine.resume()`. The caller resets it to null.
   */
  remainingKeys: RemainingKeys | null = null;
}
