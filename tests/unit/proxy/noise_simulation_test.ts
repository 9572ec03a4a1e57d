// suite: long
// A short form of bench/proxy/noise.ts. Its seeds are fixed, because its bounds are statistical.
import assert from "node:assert/strict";
import { meanOf, simulateNoise } from "../../support/proxy/noise/noise_traffic.ts";
import { CHANGES, MODELS } from "../../support/proxy/noise/noisy_models.ts";

const RUN_COUNT: number = 4;
/** The mean calls of an unchanged model's evaluation, under a rule by which noise grants a warranty. */
const LENIENT_CALLS = { batch2: 169, hosted5: 69, fixed2: 69, tool30: 75 } as const;
const NOISY_NAMES = Object.keys(LENIENT_CALLS) as (keyof typeof LENIENT_CALLS)[];

for (const name of [...NOISY_NAMES, "fixed-exact", "never"] as const) {
  Deno.test(`an evaluation of the model ${name} gets no old answer after a change`, async () => {
    for (const change of [CHANGES.tune10, CHANGES.other]) {
      const results = await simulateNoise(MODELS[name], change, "eval32", 1, RUN_COUNT);
      assert.deepEqual(results.filter(({ oldCount }) => oldCount > 0), []);
    }
  });

  Deno.test(`steady traffic of the model ${name} seldom gets an old answer after 90 s`, async () => {
    const results = await simulateNoise(MODELS[name], CHANGES.tune10, "zipf", 1, RUN_COUNT);
    assert.ok(meanOf(results, "oldCount") > 0);
    // A fine-tune keeps the start of one text in 200, which can renew a warranty.
    const lateCounts = results.map(({ lateCount }) => lateCount);
    assert.ok(lateCounts.filter(Boolean).length <= 1, `${lateCounts}`);
  });
}

for (const name of NOISY_NAMES) {
  Deno.test(`an evaluation of the unchanged model ${name} needs at most 20 further calls`, async () => {
    const results = await simulateNoise(MODELS[name], CHANGES.none, "eval32", 1, RUN_COUNT);
    const callCount = meanOf(results, "callCount");
    assert.ok(callCount <= LENIENT_CALLS[name] + 20, `${callCount}`);
  });
}

Deno.test("steady traffic of an unsteady model's short texts gets few old answers after 90 s", async () => {
  const results = await simulateNoise(MODELS["short-batch2"], CHANGES.tune10, "zipf", 1, 20);
  assert.ok(meanOf(results, "lateCount") <= 8, `${results.map(({ lateCount }) => lateCount)}`);
});

Deno.test("an unchanged exact model needs no further call", async () => {
  for (const [traffic, callCountMax] of [["eval32", 2], ["eval1", 3], ["zipf", 29]] as const) {
    const results = await simulateNoise(MODELS.exact, CHANGES.none, traffic, 1, RUN_COUNT);
    const callCount = meanOf(results, "callCount");
    assert.ok(callCount <= callCountMax, `${traffic}: ${callCount}`);
  }
});
