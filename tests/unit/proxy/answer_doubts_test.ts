// suite: long
// How the checks of answers and rows tell noise from a change, and what that costs.
import assert from "node:assert/strict";
import {
  CHAT,
  CLASSES,
  FLAGS,
  inputs,
  LISTED,
  type Reply,
  RERANK,
  ROWS,
  STREAM,
  Traffic,
  VECTORS,
} from "../../support/proxy/simulation/warranty_traffic.ts";

const ALL = inputs(0, 40);
const [FIRST, SECOND] = ALL;

function countOf(replies: readonly Reply[], weights: number): number {
  return replies.flatMap((reply) => reply.weights).filter((each) => each === weights).length;
}

for (const kind of [CHAT, ROWS, VECTORS]) {
  // unsteady_texts_test.ts has the costs of noisy texts.
  for (const noise of kind === CHAT ? [0] : [0, 0.2, 1]) {
    Deno.test(`${kind.name} with a noise of ${noise} cost at most 6 further inputs per 100 hits`, async () => {
      using t = new Traffic(kind);
      const all = inputs(0, kind.isBatch ? 5000 : 1500);
      t.noise = noise;
      await t.job(all);
      await t.pause(7200);
      await t.job(all.toReversed());
      assert.ok(t.sentCount <= 0.06 * all.length, `nightly: ${t.sentCount}`);
      await t.pause(400);
      t.delayMs = 300;
      await t.stream(all, 100, 10);
      assert.ok(t.sentCount <= 60, `steady: ${t.sentCount}`);
      assert.deepEqual(t.log.filter((line) => line.includes("retired")), []);
    });
  }
}

for (const kind of [CHAT, STREAM, RERANK, LISTED, ROWS, CLASSES]) {
  Deno.test(`lone requests for ${kind.name} never get more calls than requests`, async () => {
    for (const [noise, weights] of [[1, 1], [0.3, 1], [0, 2]]) {
      using t = new Traffic(kind);
      t.noise = noise;
      await t.job(ALL, 1);
      t.model.weights = weights;
      for (const input of ALL) {
        await t.pause(400);
        await t.ask([input]);
        await t.clock.advance(1000);
        assert.deepEqual(t.calls, [[input]]);
      }
    }
  });

  Deno.test(`a swap retires ${kind.name}, even across a restart and an outage`, async () => {
    using t = new Traffic(kind);
    await t.job(ALL);
    await t.job(ALL, 1);
    t.model.weights = 2;
    await t.pause(61);
    for (const input of ALL.slice(0, 12)) await t.job([input, input], 1);
    assert.equal(t.log.filter((line) => line.includes("are retired")).length, 1);
    assert.ok(t.calls.length <= 22, `${t.calls.length}`);
    t.restart(...FLAGS);
    t.model.status = 503;
    assert.equal((await t.ask([ALL[30]])).status, 503);
  });
}

for (const kind of [RERANK, ROWS, CLASSES]) {
  Deno.test(`a model of ${kind.name} that never repeats itself gets a warranty of one period`, async () => {
    using t = new Traffic(kind);
    t.noise = 1;
    await t.job(ALL);
    await t.job(ALL, 1);
    await t.pause(400);
    await t.job([FIRST, FIRST, SECOND], 1);
    await t.pause(55);
    assert.equal((await t.ask([ALL[20]])).cache, "hit");
    await t.pause(26);
    assert.equal((await t.ask([ALL[21]])).cache, "miss");
  });
}

Deno.test("a steady model that replaces an unsteady one is noticed within 90 s", async () => {
  using t = new Traffic(CHAT, 1, "--proxy-audit-share", "0");
  t.noise = 1;
  await t.job(ALL);
  await t.stream(ALL, 70, 2);
  t.noise = 0;
  t.model.weights = 2;
  await t.stream(ALL, 85, 2);
  assert.equal(countOf(await t.job(ALL), 1), 0);
});

Deno.test("a swap without earlier hits costs one call more than a direct connection", async () => {
  using t = new Traffic(CHAT);
  const all = inputs(0, 100);
  await t.job(all);
  t.model.weights = 2;
  await t.pause(61);
  assert.deepEqual([countOf(await t.job(all), 1), t.calls.length], [0, 101]);
});

Deno.test("one odd answer costs 100 checks", async () => {
  using t = new Traffic(CHAT, 1, "--proxy-audit-share", "0");
  const all = inputs(0, 120);
  t.weightsOf = (input) => input === FIRST ? 9 : 1;
  await t.job(all);
  await t.job(all);
  t.weightsOf = () => 1;
  await t.pause(61);
  await t.ask([FIRST]);
  await t.pause(1);
  await t.job(all.slice(1));
  assert.equal(t.calls.length, 100);
});

for (const kind of [CHAT, ROWS]) {
  Deno.test(`audits find a change of a third of the ${kind.name}`, async () => {
    using t = new Traffic(kind);
    const all = inputs(0, 300);
    await t.job(all);
    await t.pause(61);
    await t.job(all);
    t.weightsOf = (input) => Number(input.slice(1)) % 3 === 0 ? 2 : 1;
    await t.stream(all, 55, 20);
    assert.equal(countOf(await t.job(all), 2), 100);
  });
}

Deno.test("a check of rows notices that few of them have changed", async () => {
  using t = new Traffic(ROWS);
  const all = inputs(0, 200);
  await t.ask(all);
  t.weightsOf = (input) => Number(input.slice(1)) % 5 === 3 ? 2 : 1;
  await t.pause(61);
  assert.equal(countOf([await t.ask(all)], 2), 40);
  assert.deepEqual(t.calls.map(({ length }) => length <= 32), [true, false]);
});

for (const kind of [LISTED, CLASSES]) {
  Deno.test(`${kind.name} gets only the clients' own requests, each at most once`, async () => {
    using t = new Traffic(kind);
    const size = kind.isBatch ? 40 : 1;
    t.noise = 0.1;
    for (let round = 0; round < 12; round++) {
      t.model.weights = 1 + Math.floor(round / 6);
      await t.job(inputs(0, 80), size);
      await t.clock.advance(15_000);
    }
    assert.ok(t.calls.length > 80 / size + 2);
    assert.ok(t.calls.every(({ length }) => length === size));
    assert.equal(Math.max(...t.callCounts.values()), 1);
  });
}

Deno.test("a check whose answer reports an error relays it, and grants no warranty", async () => {
  const errors = [[CHAT, '{"error":"busy"}'], [STREAM, 'data: {"error":"busy"}\n\n']] as const;
  for (const [kind, broken] of errors) {
    using t = new Traffic(kind);
    await t.job([FIRST, SECOND]);
    await t.pause(61);
    t.answerWith(() => broken);
    assert.deepEqual((await t.job([FIRST, SECOND])).map(({ text }) => text), [broken, broken]);
  }
});
