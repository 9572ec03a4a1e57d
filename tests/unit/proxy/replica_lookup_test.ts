// Which node's reply a lookup uses when it asks replicas too.
import assert from "node:assert/strict";
import { type Asked, firstAnswer } from "../../../src/proxy/store/replica_lookup.ts";
import { encodeReplies } from "../../../src/server/entries/entry_messages.ts";

const HIT = encodeReplies([Uint8Array.of(1)]);
const MISS = encodeReplies([null]);
const REFUSALS = [encodeReplies(["moved"]), new TextEncoder().encode("-CLUSTERDOWN\r\n"), null];
const NEVER: Asked = new Promise(() => {});

const later = <Value>(value: Value, delayMs: number): Promise<Value> =>
  new Promise((resolve) => setTimeout(resolve, delayMs, value));
/** A node is late unless it has answered by the next timer. */
const sweep = {
  limit: <Value>(waiting: Promise<Value>) => Promise.race([waiting, later(null, 0)]),
};

Deno.test("firstAnswer() asks no replica if the primary is on time", async () => {
  assert.equal(await firstAnswer(sweep, Promise.resolve(MISS), [() => assert.fail()]), MISS);
});

Deno.test("firstAnswer() asks the replicas in turn, and uses the first that serves", async () => {
  for (const primary of [null, NEVER, ...REFUSALS.map((each) => Promise.resolve(each))]) {
    const replicas = [NEVER, Promise.resolve(REFUSALS[0]), Promise.resolve(HIT)];
    const asks = [...replicas.map((reply) => () => reply), () => assert.fail()];
    assert.equal(await firstAnswer(sweep, primary, asks), HIT);
  }
  assert.equal(await firstAnswer(sweep, NEVER, [() => later(HIT, 20)]), HIT);
});

Deno.test("a replica's refusal never ends the wait for the primary", async () => {
  for (const refusal of REFUSALS) {
    const replicas = [() => Promise.resolve(refusal)];
    assert.equal(await firstAnswer(sweep, later(HIT, 20), replicas), HIT);
    assert.equal(await firstAnswer(sweep, later(REFUSALS[0], 20), replicas), REFUSALS[0]);
    assert.equal(await firstAnswer(sweep, null, replicas), null);
  }
});
