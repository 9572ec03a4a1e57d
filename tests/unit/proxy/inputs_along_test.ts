// The cached inputs that a batch takes along when it calls the model anyway.
import assert from "node:assert/strict";
import {
  CLASSES,
  inputs,
  ROWS,
  Traffic,
  VECTORS,
  weightsOf,
} from "../../support/proxy/simulation/warranty_traffic.ts";

const ALL = inputs(0, 40);

for (const kind of [VECTORS, ROWS]) {
  Deno.test(`a batch of ${kind.name} with a new input mixes no models, young or under a warranty`, async () => {
    for (const pauseS of [1, 61]) {
      using t = await Traffic.warm(kind, ALL);
      await t.pause(pauseS);
      await t.ask(ALL);
      await t.pause(1);
      t.model.weights = 2;
      assert.deepEqual(weightsOf([await t.ask([...ALL, "new"])]), [2]);
    }
  });

  Deno.test(`a batch of ${kind.name} takes its oldest cached input along`, async () => {
    using t = await Traffic.warm(kind, ALL);
    await t.pause(1);
    const reply = await t.ask([ALL[30], ALL[0], "new", ALL[20]]);
    assert.deepEqual([reply.cache, t.calls], ["partial", [[ALL[0], "new"]]]);
  });

  Deno.test(`equal batches of ${kind.name} with a new input share one call`, async () => {
    using t = await Traffic.warm(kind, ALL);
    await t.pause(1);
    await Promise.all([0, 0, 0, 1, 2].map((at) => t.ask([ALL[at], ALL[9], "new"])));
    assert.deepEqual(t.calls, [[ALL[0], "new"]]);
  });

  Deno.test(`batches of ${kind.name} with new inputs make one call each, whatever is audited`, async () => {
    using t = await Traffic.warm(kind, ALL);
    await t.pause(61);
    t.random = () => t.below(4) === 0 ? 0 : 0.5;
    for (const input of inputs(100, 200)) {
      await t.ask([...ALL, input]);
      await t.clock.advance(2000);
    }
    assert.equal(t.calls.length, 100);
    assert.ok(t.calls.every((call) => new Set(call).size === call.length));
    assert.ok(t.calls.slice(1).some(({ length }) => length > 2));
  });
}

Deno.test("a model whose rows vary costs one measurement, and then nothing goes along", async () => {
  using t = new Traffic(ROWS);
  t.noise = 1;
  await t.ask(ALL);
  await t.pause(1);
  for (const input of inputs(100, 120)) await t.ask([...ALL, input]);
  assert.deepEqual([t.calls.length, t.sentCount], [21, 22]);
});

Deno.test("nothing goes along with a chosen age, without audits, or to a route with side effects", async () => {
  const choices = [
    [VECTORS, [], "max-age=600"],
    [VECTORS, ["--proxy-audit-share", "0"], ""],
    [VECTORS, ["--proxy-revalidate", "0"], ""],
    [CLASSES, [], ""],
  ] as const;
  for (const [kind, flags, control] of choices) {
    using t = await Traffic.warm(kind, ALL, ...flags);
    await t.pause(1);
    await t.ask([ALL[0], ALL[1], "new"], { "cache-control": control });
    // A route with side effects may get its client's whole batch.
    assert.ok([1, 3].includes(t.sentCount) && t.calls.length === 1, `${t.calls}`);
  }
});
