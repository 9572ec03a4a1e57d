// The indexes of a worker's tracking clients.
import assert from "node:assert/strict";
import { Receivers } from "../../../src/pubsub/receivers.ts";
import type { Session } from "../../../src/session.ts";

Deno.test("Receivers finds redirected and BCAST clients until they are deleted", () => {
  const receivers = new Receivers(), key = Uint8Array.of(97);
  const session = { id: 1, protocolVersion: 3 } as Session;
  const all = [1, 2, 3].map((number) => (
    { number, session, readerId: number, isNoLoop: false, prefixes: number > 1 ? [key] : null }
  ));
  for (const each of all) receivers.add(each);
  assert.deepEqual(receivers.redirectedTo(session), [all[1], all[2]]);
  receivers.delete(all[1]);
  assert.deepEqual(receivers.redirectedTo(session), [all[2]]);
  receivers.notifyByPrefix(0, key);
  assert.deepEqual(all.map((each) => receivers.take(each) !== null), [false, false, true]);
  receivers.delete(all[2]);
  assert.deepEqual(receivers.redirectedTo(session), []);
});
