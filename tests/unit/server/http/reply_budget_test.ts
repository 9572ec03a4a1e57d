// Batches wait while unsent responses use up their worker's budget.
import assert from "node:assert/strict";
import { ReplyBudget } from "../../../../src/server/http/reply_budget.ts";

Deno.test("ReplyBudget admits batches as responses end, and short requests at once", async () => {
  const budget = new ReplyBudget(100), ends: (() => void)[] = [];
  const batches = Array.from(
    { length: 4 },
    () => budget.admit(1000, () => ends.push(budget.hold(60))),
  );
  assert.equal(budget.admit(20, () => ends.length), 2);
  ends[0]();
  assert.equal(ends.length, 3);
  for (let i = 1; i < 4; i++) ends[i]();
  assert.deepEqual(await Promise.all(batches), [1, 2, 3, 4]);
});

Deno.test("ReplyBudget gets past an unread response and a batch that throws", async () => {
  const budget = new ReplyBudget(100), end = budget.hold(500);
  const failing = budget.admit(1000, () => assert.fail("planted")),
    next = budget.admit(1000, () => "ran");
  await assert.rejects(failing, /planted/);
  assert.equal(await next, "ran");
  end();
});
