// The doubt after a mismatch and its two endings, on a simulated clock.
import assert from "node:assert/strict";
import { AgedCache, BATCH, SINGLE, texts } from "../../support/proxy/simulation/aged_cache.ts";

const CACHED_ONLY = { "cache-control": "only-if-cached" };
const [FIRST, SECOND, THIRD] = texts(0, 3);

for (const path of [BATCH, SINGLE]) {
  Deno.test(`a doubt ends after 100 matches in a row, also across a restart, at ${path}`, async () => {
    using cache = await AgedCache.start(path, 200, [FIRST, SECOND]);
    await cache.expect(FIRST, "miss 1");
    assert.equal(await cache.embed(texts(10, 60)), 50);
    await cache.expect(SECOND, "miss 1");
    assert.equal(await cache.embed(texts(60, 159)), 99);
    await cache.wait(1);
    assert.ok(!cache.store.operations.includes("extend"));
    cache.restart();
    await cache.expect(THIRD, "error", CACHED_ONLY);
    assert.deepEqual(cache.decisions, ["in doubt"]);
    await cache.embed(texts(159, 160));
    cache.restart();
    assert.equal(await cache.embed(texts(160, 200)), 1);
    await cache.wait(1);
    assert.deepEqual(cache.decisions, ["in doubt", "ended"]);
    assert.ok(cache.store.operations.includes("extend"));
  });

  Deno.test(`ten gross mismatches in a row retire the rest for good, at ${path}`, async () => {
    using cache = await AgedCache.start(path, 150);
    for (const [weights, start, end] of [[2, 0, 9], [1, 9, 10], [2, 10, 19], [2, 19, 20]]) {
      assert.ok(!cache.decisions.includes("retired"));
      cache.model.weights = weights;
      await cache.embed(texts(start, end));
    }
    for (const key of cache.store.values.keys()) {
      if (/checks|versions/.test(key)) cache.store.values.delete(key);
    }
    cache.restart();
    cache.model.weights = 1;
    assert.equal(await cache.embed(texts(20, 130)), 110);
    cache.restart("--proxy-revalidate", "0");
    assert.equal(await cache.embed(texts(20, 150)), 20);
    assert.deepEqual(cache.decisions, ["in doubt", "retired"]);
  });

  Deno.test(`a check that finds another width retires at once, at ${path}`, async () => {
    using cache = await AgedCache.start(path, 3);
    cache.model.vectorOf = () => [2, 0.5, 0];
    await cache.expect(FIRST, "miss 2");
    await cache.expect(FIRST, "hit 2");
    assert.deepEqual(cache.decisions, ["retired"]);
  });
}

Deno.test("the last old replica of a fine-tune revives no vectors", async () => {
  using cache = await AgedCache.start(BATCH, 300);
  cache.model.vectorOf = (weights) => [1, weights === 1 ? 0.5 : 0.7];
  for (const [weights, start, end] of [[2, 0, 50], [1, 50, 200]]) {
    cache.model.weights = weights;
    await cache.embed(texts(start, end));
  }
  cache.model.weights = 2;
  await cache.expect(texts(200, 300).join(" "), "miss");
  assert.ok(!cache.decisions.includes("retired"));
});

Deno.test("just after a doubt, a slightly different check covers nothing and begins no other", async () => {
  using cache = await AgedCache.start(BATCH, 200, [FIRST]);
  await cache.embed(texts(0, 101));
  cache.model.vectorOf = () => [1, 0.55];
  for (const start of [110, 120]) assert.equal(await cache.embed(texts(start, start + 10)), 10);
  assert.deepEqual(cache.decisions, ["in doubt", "ended"]);
  await cache.skip(24);
  await cache.embed(texts(130, 140));
  assert.deepEqual(cache.decisions, ["in doubt", "ended", "in doubt"]);
});

Deno.test("a lone outlier costs a large batch about 200 inputs", async () => {
  using cache = await AgedCache.start(BATCH, 2000, [SECOND]);
  await cache.embed([FIRST]);
  cache.auditNext();
  await cache.embed(texts(1, 2000));
  assert.deepEqual(cache.model.calls.map(({ length }) => length), [1, 101, 100, 1]);
  await cache.expect(SECOND, "hit 1");
});

Deno.test("outliers cost concurrent large batches only their samples", async () => {
  using cache = await AgedCache.start(BATCH, 3000, [SECOND, ...texts(2005, 2006)]);
  await cache.embed([FIRST]);
  cache.model.calls.length = 0;
  cache.delayMs = 100;
  const answers = [cache.start(cache.requestFor([...texts(2, 1000), "new"].join(" ")))];
  await cache.clock.advance(10);
  cache.delayMs = 0;
  cache.auditNext();
  await cache.expect(SECOND, "hit 9");
  await cache.clock.advance(10);
  for (const start of [1000, 2000]) {
    cache.delayMs = start;
    answers.push(cache.start(cache.requestFor(texts(start, start + 1000).join(" "))));
    await cache.clock.advance(10);
  }
  await cache.wait(10);
  assert.doesNotMatch(`${await Promise.all(answers)}`, /9/);
  assert.ok(cache.model.calls.flat().length < 320);
  assert.deepEqual(cache.decisions, ["in doubt", "ended"]);
});

Deno.test("vectors in doubt fail with the model, and unusable ones do not end the doubt", async () => {
  using cache = await AgedCache.start(BATCH, 150, [FIRST]);
  await cache.embed([FIRST]);
  cache.model.status = 429;
  await cache.expect(SECOND, "429");
  cache.model.status = 200;
  cache.model.vectorOf = () => [0, 0];
  await cache.embed(texts(1, 150));
  assert.deepEqual(cache.decisions, ["in doubt"]);
});

Deno.test("a full store neither prevents a retirement nor makes checks repeat in a request", async () => {
  using cache = await AgedCache.start(BATCH, 30);
  cache.store.isFull = true;
  assert.equal(await cache.embed(texts(0, 30)), 1);
  assert.equal(await cache.embed(texts(0, 30)), 0);
  await cache.wait(61);
  cache.model.weights = 2;
  assert.equal(await cache.embed(texts(0, 30)), 30);
  assert.deepEqual(cache.decisions, ["in doubt", "retired"]);
});

Deno.test("a retirement costs other parameters a check, and other clients nothing", async () => {
  using cache = await AgedCache.start(BATCH, 10, texts(0, 10));
  const other = { ...cache.requestFor("a b"), dimensions: 2 };
  await cache.post(other);
  await cache.expect("a", "miss 1", { authorization: "k" });
  await cache.embed(texts(0, 10));
  assert.equal(await cache.post(other), "partial 1 1");
  await cache.expect("a", "hit 1", { authorization: "k" });
  assert.deepEqual(cache.decisions, ["in doubt", "retired"]);
});

Deno.test("one change puts each set of parameters in doubt under the same mark", async () => {
  using cache = await AgedCache.start(BATCH, 1);
  const other = (input: string) => cache.post({ ...cache.requestFor(input), dimensions: 2 });
  await other("a b c");
  cache.model.weights = 2;
  await cache.expect(FIRST, "miss 2");
  assert.equal(await other("a"), "miss 2");
  await cache.expect(FIRST, "hit 2");
  cache.model.weights = 1;
  assert.equal(await other("b c"), "miss 1 1");
});

Deno.test("a match from before a mismatch covers nothing after it", async () => {
  using cache = await AgedCache.start(BATCH, 1);
  const other = (input: string) => ({ ...cache.requestFor(input), dimensions: 2 });
  await cache.post(other("a b"));
  await cache.skip(48);
  cache.delayMs = 500;
  const early = cache.start(other("a"));
  await cache.clock.advance(10);
  cache.delayMs = 0;
  cache.model.weights = 2;
  await cache.expect(FIRST, "miss 2");
  await cache.wait(1);
  assert.deepEqual([await early, await cache.post(other("b"))], ["miss 1", "miss 2"]);
});

Deno.test("vectors in doubt hit once checks are turned off", async () => {
  using cache = await AgedCache.start(BATCH, 2, [FIRST]);
  await cache.embed([FIRST]);
  cache.restart("--proxy-revalidate", "0");
  await cache.expect(SECOND, "hit 1");
});

Deno.test("a doubt holds when no further record of a subject fits", async () => {
  using cache = await AgedCache.start(BATCH, 5, [FIRST]);
  const ruling = {
    upstream: "",
    model: "",
    version: "doubted",
    source: "answers",
    savedAtMs: 1,
    changedAtMs: 0,
    ruledUntilMs: 1,
  };
  cache.file = JSON.stringify(texts(0, 4096).map((id) => ({ ...ruling, id })));
  cache.restart();
  await cache.embed([FIRST]);
  assert.equal(await cache.embed(texts(1, 5)), 4);
  assert.equal(JSON.parse(cache.file).length, 4097);
});

Deno.test("another width retires young vectors, whether or not a batch mixes the two", async () => {
  for (const flags of [["--proxy-audit-share", "0"], ["--proxy-ttl", "0"]]) {
    for (const requests of [["a new"], ["new", "a"]]) {
      using cache = new AgedCache(BATCH, undefined, ...flags);
      await cache.expect("a b c d", "miss 1 1 1 1");
      cache.model.vectorOf = () => [2, 0.5, 0];
      for (const input of requests) {
        assert.doesNotMatch(await cache.post(cache.requestFor(input)), /1/);
      }
      cache.restart(...flags);
      await cache.expect("b", "miss 2");
      assert.equal(await cache.embed([..."abcd"]), 2);
      assert.deepEqual(cache.decisions, ["retired"]);
    }
  }
});

Deno.test("widths that depend on the input or on the parameters retire nothing", async () => {
  using cache = new AgedCache(BATCH);
  cache.model.vectorOf = (_, input) => [1, 0.5, ...Array(input.length).fill(1)];
  await cache.expect("a", "miss 1");
  await cache.post({ ...cache.requestFor("ccc"), dimensions: 5 });
  await cache.expect("a", "hit 1");
  for (const input of ["bb", "a", "dddd"]) await cache.expect(input, "miss 1");
  for (const input of ["bb", "a"]) await cache.expect(input, "hit 1");
  assert.deepEqual(cache.decisions, []);
});

Deno.test("ten gross mismatches retire vectors, even if later inputs of the batch match", async () => {
  using cache = await AgedCache.start(BATCH, 30, texts(0, 20));
  await cache.embed(texts(0, 30));
  assert.deepEqual(cache.decisions, ["in doubt", "retired"]);
});

Deno.test("the model's error reaches a batch whose check has put its other vectors in doubt", async () => {
  using s = await AgedCache.start(BATCH, 5);
  s.model.weights = 9;
  s.onAnswer = () => Object.assign(s.model, { status: 429 });
  await s.expect(texts(0, 5).join(" "), "429");
});

Deno.test("a swap is noticed although the record of the checks cannot be stored", async () => {
  using s = await AgedCache.start(BATCH, 2);
  s.store.isDown = (key) => key.endsWith(":checks");
  const write = s.store.write.bind(s.store);
  s.store.write = (leases, entries) => {
    assert.ok(leases.every(({ token }) => token > 0), "a write needs a lease");
    return write(leases, entries);
  };
  s.model.weights = 9;
  await s.expect(texts(0, 2).join(" "), "miss 9 9");
});

Deno.test("a batch stops sampling after five calls, however its samples turn out", async () => {
  using cache = await AgedCache.start(BATCH, 1000, [FIRST]);
  await cache.embed([FIRST]);
  // One outlier in each call keeps the doubt open.
  cache.model.vectorOf = (_, input, batch) => [input === batch[0] ? 9 : 1, 0.5];
  await cache.embed(texts(1, 1000));
  assert.deepEqual(cache.model.calls.map(({ length }) => length), [100, 100, 100, 100, 100, 499]);
});
