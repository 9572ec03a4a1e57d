// The WAL's shared state: holding and waiting for the writer role.
import assert from "node:assert/strict";
import {
  CONTROL_BYTES,
  ROLE_FIRST_WORKER,
  ROLE_WAL_THREAD,
  WalState,
} from "../../../src/wal/wal_state.ts";

Deno.test("WalState.waitForRole() does not sleep if the role is released right after its check", () => {
  const walState = new WalState(new SharedArrayBuffer(CONTROL_BYTES));
  assert.ok(walState.takeRole(ROLE_FIRST_WORKER));
  const { compareExchange, wait } = Atomics;
  const patched = Atomics as { compareExchange: unknown; wait: unknown };
  patched.compareExchange = (words: Int32Array, at: number, wanted: number, value: number) => {
    const found = compareExchange(words, at, wanted, value);
    // The holder releases the role right now, and wakes nobody, because nobody is asleep yet.
    if (found === ROLE_FIRST_WORKER) walState.releaseRole();
    return found;
  };
  patched.wait = (words: Int32Array, at: number, value: number) => {
    assert.notEqual(Atomics.load(words, at), value, "it sleeps until somebody else ends");
    return "not-equal";
  };
  try {
    walState.waitForRole(ROLE_WAL_THREAD);
  } finally {
    Object.assign(patched, { compareExchange, wait });
  }
  assert.equal(walState.role, ROLE_WAL_THREAD);
});
