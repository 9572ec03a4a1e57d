// Clients of one large entry share its body.
import assert from "node:assert/strict";
import { SentBodies } from "../../../src/proxy/answers/sent_bodies.ts";
import { BufferBudget } from "../../../src/proxy/resources/buffer_budget.ts";
import { COUNTER } from "../../../src/telemetry/metrics.ts";

const MIB = 2 ** 20;

Deno.test("SentBodies shares only an equal body, and keeps it until its last client is done", () => {
  const budget = new BufferBudget(new Float64Array(COUNTER.proxyBytesNow + 1), 8 * MIB);
  const sent = new SentBodies();
  const [owner, sharer, replaced] = [1, 1, 2].map((byte) => {
    const charge = budget.open();
    const description = { storedAtMs: 1, tokens: 0, modelMs: 0, headers: [] };
    const entry = sent.share("k", { description, body: charge.allocate(MIB).fill(byte) }, charge);
    sent.offer("k", entry, charge);
    assert.equal(entry.body[0], byte);
    return charge;
  });
  owner.release();
  assert.equal(budget.freeBytes, 6 * MIB);
  sharer.release();
  assert.deepEqual([budget.freeBytes, sent.has("k")], [7 * MIB, true]);
  replaced.release();
  assert.deepEqual([budget.freeBytes, sent.has("k")], [8 * MIB, false]);
});
