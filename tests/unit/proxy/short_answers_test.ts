// suite: long
// The 32 matches that short answers and rows need for a warranty.
import assert from "node:assert/strict";
import {
  CHAT,
  inputs,
  LETTER,
  ROWS,
  Traffic,
} from "../../support/proxy/simulation/warranty_traffic.ts";

const ALL = inputs(0, 100);

for (const kind of [LETTER, ROWS]) {
  const test = (title: string, run: () => Promise<void>): void =>
    Deno.test(`${title}, for ${kind.name}`, run);

  test("a fine-tune that changes a tenth of the results gets none of the old ones", async () => {
    using t = await Traffic.warm(kind, ALL);
    t.weightsOf = (input) => input.endsWith("9") ? 2 : 1;
    await t.pause(61);
    const replies = await t.job(ALL, 4);
    assert.equal(replies.flatMap(({ weights }) => weights).filter((it) => it === 2).length, 10);
  });

  test("a pause of a minute needs 32 matches even within the grace time", async () => {
    using t = await Traffic.warm(kind, ALL);
    for (const [pauseS, sentCount] of [[7200, 32], [61, 32]]) {
      await t.pause(pauseS);
      await t.job(ALL, 1);
      assert.equal(t.sentCount, sentCount);
    }
  });

  test("one match renews a warranty that no pause has broken", async () => {
    using t = await Traffic.warm(kind, ALL);
    await t.pause(40);
    await t.ask([ALL[0]]);
    await t.pause(30);
    await t.job(ALL, 1);
    assert.equal(t.sentCount, 1);
  });

  test("a matched entry hits for a period and then counts again", async () => {
    const few = ALL.slice(0, 8);
    using t = await Traffic.warm(kind, few);
    await t.pause(61);
    const missCounts: number[] = [];
    for (let round = 0; round < 24; round++) {
      missCounts.push((await t.job(few, 1)).filter(({ cache }) => cache !== "hit").length);
      await t.pause(15.5);
    }
    assert.deepEqual(missCounts.slice(0, 13), [8, 0, 0, 0, 8, 0, 0, 0, 8, 0, 0, 0, 8]);
    assert.deepEqual([...new Set(missCounts.slice(13))], [0]);
  });

  test("the count survives an outage, but neither a pause nor an update", async () => {
    for (const [event, sentCount] of [["outage", 12], ["pause", 32], ["update", 32]] as const) {
      using t = await Traffic.warm(kind, ALL);
      await t.pause(61);
      await t.job(ALL.slice(0, 20), 1);
      t.model.status = event === "outage" ? 503 : 200;
      if (event === "outage") await t.stream(ALL.slice(20), 120, 0.2);
      else if (event === "update") await t.post({}, {}, "/update_weights_from_disk");
      t.model.status = 200;
      await t.pause(event === "pause" ? 61 : 0);
      await t.job(ALL.slice(20), 1);
      assert.equal(t.sentCount, sentCount, event);
    }
  });
}

Deno.test("an equal text of 200 characters is enough, and one of 199 is not", async () => {
  for (const [length, callCount] of [[200, 1], [199, 32]]) {
    const choices = [{ message: { content: "x".repeat(length) }, finish_reason: "stop" }];
    using t = await Traffic.warm({ ...CHAT, answerOf: () => ({ choices }) }, ALL);
    await t.pause(61);
    await t.job(ALL);
    assert.equal(t.calls.length, callCount);
  }
});

Deno.test("rows that concurrent batches check count once", async () => {
  using t = await Traffic.warm(ROWS, ALL);
  await t.pause(61);
  t.delayMs = 100;
  await t.finish(Promise.all([1, 2, 3, 4].map(() => t.send(ALL.slice(0, 10)))));
  await t.pause(0);
  await t.job(ALL.slice(10), 1);
  assert.equal(t.sentCount, 22);
});

Deno.test("a large batch of rows gets its warranty from one call", async () => {
  using t = await Traffic.warm(ROWS, ALL);
  await t.pause(61);
  await t.ask(ALL);
  assert.deepEqual(t.calls.map(({ length }) => length), [32]);
});
