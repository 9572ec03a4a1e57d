// `callInMicrotask()` keeps other microtasks out of a call.
import assert from "node:assert/strict";
import { runtimeCore } from "../../../src/runtime/core.ts";
import { callInMicrotask } from "../../../src/runtime/microtask_call.ts";

/** Calls `call` from a timer, which runs outside any microtask. */
function fromTimer<Result>(call: () => Result): Promise<[Result]> {
  return new Promise((resolve) => setTimeout(() => resolve([call()])));
}

/** Does what the runtime does when it loads a module. Returns whether a microtask ran meanwhile. */
function isInterrupted(): boolean {
  let hasRun = false;
  queueMicrotask(() => hasRun = true);
  runtimeCore!.runNextTicks!();
  return hasRun;
}

Deno.test("a call from a callback returns at once, and is not interrupted", async () => {
  assert.deepEqual(await fromTimer(isInterrupted), [true]);
  assert.deepEqual(await fromTimer(() => callInMicrotask(isInterrupted)), [false]);
});

Deno.test("a call from a microtask, and one that fails, return a promise", async () => {
  await null;
  assert.equal(await callInMicrotask(() => 1), 1);
  for (const fail of [() => assert.fail("broken"), () => Promise.reject(new Error("broken"))]) {
    const [failed] = await fromTimer(() => Promise.resolve(callInMicrotask(fail)).catch(String));
    assert.match(await failed, /broken/);
  }
});
