// The WAL's shared state: holding and waiting for the writer role.
import assert from "node:assert/strict";
import {
  CONTROL_BYTES,
  ROLE_OF_LOG,
  ROLE_OF_WORKERS,
  WalState,
} from "../../../src/wal/wal_state.ts";

Deno.test("WalState.waitForRole() does not sleep if the role is released right after its check", () => {
  const board = new WalState(new SharedArrayBuffer(CONTROL_BYTES));
  assert.ok(board.takeRole(ROLE_OF_WORKERS));
  const { compareExchange, wait } = Atomics;
  const patched = Atomics as { compareExchange: unknown; wait: unknown };
  patched.compareExchange = (words: Int32Array, at: number, wanted: number, value: number) => {
    const found = compareExchange(words, at, wanted, value);
    // The holder releases the role right now, and wakes nobody, because nobody is asleep yet.
    if (found === ROLE_OF_WORKERS) board.giveRole();
    return found;
  };
  patched.wait = (words: Int32Array, at: number, value: number) => {
    assert.notEqual(Atomics.load(words, at), value, "it sleeps until somebody else ends");
    return "not-equal";
  };
  try {
    board.waitForRole(ROLE_OF_LOG);
  } finally {
    Object.assign(patched, { compareExchange, wait });
  }
  assert.equal(board.role, ROLE_OF_LOG);
});
