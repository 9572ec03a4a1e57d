// The bound on a batch's model calls, against a model and a store that never settle. A batch throws
// at a transition that `NEXT_PHASES` lacks, which fails every simulation.
import assert from "node:assert/strict";
import { OUTPUT_CALLS_MAX, REQUEST_CALLS_MAX } from "../../../src/proxy/batches/batch_phases.ts";
import { decodeOutput, encodeEntry } from "../../../src/proxy/store/cache_entry.ts";
import { AgedCache, BATCH, texts } from "../../support/proxy/simulation/aged_cache.ts";
import { SEED } from "../../support/seed.ts";
import { randomFrom } from "../../support/store/store_access.ts";

const RUNS = 12;
const ROUNDS = 12;
const TEXT_COUNT = 60;

async function simulate(seed: number): Promise<number> {
  const { below } = randomFrom(seed);
  using cache = await AgedCache.start(BATCH, TEXT_COUNT);
  const { model, store } = cache;
  const widths = 1 + below(2);
  model.namesVersion = below(2) === 0;
  model.replica = () => 1 + below(9);
  model.vectorOf = (weights) => [weights, 0.5, ...Array(weights % widths).fill(0)];
  cache.random = () => below(4) === 0 ? 0 : 0.5;
  cache.onAnswer = () => {
    for (const key of store.values.keys()) if (below(40) === 0) store.values.delete(key);
  };
  for (let round = 0; round < ROUNDS; round++) {
    const pending = new Set<Promise<unknown>>();
    const outcomes: string[][] = [];
    for (let client = 0; client < 4; client++) {
      const start = below(TEXT_COUNT);
      const request = cache.requestFor(texts(start, start + 20).join(" "));
      const running: Promise<unknown> = cache.start(request)
        .then((outcome) => outcomes.push(outcome.split(" ")))
        .finally(() => pending.delete(running));
      pending.add(running);
    }
    while (pending.size > 0) {
      cache.delayMs = 1 + below(100);
      await cache.clock.advance(20);
    }
    assert.deepEqual(outcomes.map(({ length }) => length - 1), [20, 20, 20, 20]);
    await cache.skip(below(2) * 25);
  }
  return Math.max(...cache.callCounts.values());
}

Deno.test("unequal replicas and evictions leave each request within its calls", async () => {
  const counts: number[] = [];
  for (let seed = SEED; seed < SEED + RUNS; seed++) counts.push(await simulate(seed));
  assert.ok(Math.max(...counts) > 3, "no request has needed several rounds");
  assert.ok(Math.max(...counts) <= REQUEST_CALLS_MAX, `${counts}`);
});

Deno.test("a batch whose entries keep changing ends with a call for all inputs", async () => {
  using cache = await AgedCache.start(BATCH, TEXT_COUNT, [], "--proxy-vector-tolerance", "3");
  const { model, store } = cache;
  const old = new Map(store.values);
  model.weights = 2;
  await cache.embed(texts(0, 1));
  model.calls.length = 0;
  // Another writer keeps replacing the doubted entries with slightly later ones, one fewer each time.
  store.delayMs = (operation) => {
    const keys = operation === "claim" ? [...old.keys()] : [];
    for (const key of keys.slice(2 + model.calls.length)) {
      const { description, body } = decodeOutput(old.get(key)!.slice())!;
      const later = { ...description, storedAtMs: description.storedAtMs + 1 + model.calls.length };
      store.values.set(key, encodeEntry({ description: later, body }));
    }
    return 0;
  };
  await cache.expect(texts(0, TEXT_COUNT).join(" "), `miss${" 2".repeat(TEXT_COUNT)}`);
  assert.equal(model.calls.at(-1)!.length, TEXT_COUNT);
  assert.equal(model.calls.length, OUTPUT_CALLS_MAX);
});
