// Runs commands inside a microtask, where no other microtask can interrupt them.
//
// Deno loads many of its modules on first use, and then runs the pending microtasks, unless it is
// already running one. Such a microtask could start another client's command while this thread
// holds locks or fills a shared reply buffer. So a callback of the runtime never runs a command
// directly.
import { runtimeCore } from "./core.ts";
import { noteFallback } from "./fallbacks.ts";

export const RESOLVED: Promise<void> = Promise.resolve();

if (runtimeCore?.runNextTicks === undefined) noteFallback("http-responses");

/**
 * Calls `call` in a microtask. Returns its result directly if the runtime lets that microtask run
 * at once, because Deno answers an HTTP request faster without a promise.
 */
export function callInMicrotask<Result>(
  call: () => Result | Promise<Result>,
): Result | Promise<Result> {
  let isDone = false, result!: Result | Promise<Result>;
  const called = RESOLVED.then(() => {
    isDone = true;
    try {
      result = call();
    } catch (error) {
      result = Promise.reject(error);
    }
    // The runtime looks for unhandled rejections before the caller gets this promise.
    if (result instanceof Promise) result.catch(ignore);
  });
  runtimeCore?.runNextTicks?.();
  return isDone ? result : called.then(() => result);
}

function ignore(): void {}
