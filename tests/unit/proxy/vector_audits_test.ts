// suite: long
// The random audits of old vectors, on a simulated clock.
import assert from "node:assert/strict";
import { COUNTER } from "../../../src/telemetry/metrics.ts";
import { AgedCache, BATCH, SINGLE, texts } from "../../support/proxy/simulation/aged_cache.ts";
import { WeeklyJob } from "../../support/proxy/simulation/weekly_job.ts";
import { SEED } from "../../support/seed.ts";
import { randomFrom } from "../../support/store/store_access.ts";

const [FIRST, RIGHT, WRONG] = texts(0, 3);
/** The fewest old inputs with which a request waits for its audit. */
const MANY = texts(10, 26).join(" ");
const ALL_RIGHT = " 1".repeat(16);
/** No warranty lapses during these tests, so every call is an audit. */
const DAILY = ["--proxy-revalidate", "1d"];

/** Returns a cache whose check has passed, and which audits every old vector. */
async function startChecked(path: string, ...flags: string[]): Promise<AgedCache> {
  const cache = await AgedCache.start(path, 120, [WRONG], ...DAILY, ...flags);
  await cache.expect(FIRST, "miss 1");
  cache.auditNext(Infinity);
  return cache;
}

async function inputCounts(cache: AgedCache): Promise<number[]> {
  const info = await cache.info();
  return ["inputs", "inputs_saved", "inputs_sent"].map((name) =>
    Number(new RegExp(`,${name}=(\\d+)`).exec(info)![1])
  );
}

for (const path of [BATCH, SINGLE]) {
  Deno.test(`an audit keeps a right vector, and replaces a wrong one, at ${path}`, async () => {
    using cache = await startChecked(path);
    const stored = new Map(cache.store.values);
    assert.deepEqual(await cache.expectAudit(RIGHT, 1), [RIGHT]);
    assert.deepEqual(cache.store.values, stored);
    await cache.expectAudit(WRONG, 9);
    await cache.expect(WRONG, "miss 1");
    await cache.expect(WRONG, "hit 1");
    assert.deepEqual(cache.decisions, ["in doubt"]);
  });

  Deno.test(`a failed audit serves the cached vector and pauses audits, at ${path}`, async () => {
    using cache = await startChecked(path);
    for (const status of [0, 429, 500, 400]) {
      cache.model.status = status;
      await cache.expectAudit(RIGHT, 1);
      cache.model.status = 200;
      await cache.wait(57);
      assert.equal(await cache.embed([RIGHT]), 0);
      await cache.wait(63);
      assert.deepEqual(await cache.expectAudit(RIGHT, 1), [RIGHT]);
    }
    cache.model.vectorOf = () => [0, 0];
    assert.deepEqual(await cache.expectAudit(RIGHT, 1), [RIGHT]);
    assert.deepEqual(await cache.expectAudit(RIGHT, 1), [RIGHT]);
    cache.restart(...DAILY, "--proxy-vector-tolerance", "3");
    assert.deepEqual(await cache.expectAudit(RIGHT, 1), [RIGHT]);
    assert.deepEqual(cache.decisions, []);
  });

  Deno.test(`a slow audit delays no small request, and is compared later, at ${path}`, async () => {
    using cache = await startChecked(path);
    const startMs = Date.now();
    cache.delayMs = 30_000;
    await cache.expect(WRONG, "hit 9", { "x-stainless-timeout": "600" });
    assert.equal(Date.now() - startMs, 10);
    cache.delayMs = 0;
    await cache.wait(30);
    await cache.embed(texts(10, 110));
    await cache.embed([FIRST]);
    assert.deepEqual(cache.decisions, ["in doubt", "ended"]);
    await cache.expect(WRONG, "miss 1");
  });

  Deno.test(`young vectors, only-if-cached and a share of 0 get no audit, at ${path}`, async () => {
    using cache = await startChecked(path);
    await cache.expect(WRONG, "hit 9", { "cache-control": "only-if-cached" });
    assert.deepEqual(cache.model.calls.at(-1), [FIRST]);
    await cache.expect("young", "miss 1");
    assert.deepEqual(await cache.expectAudit("young", 1), []);
    cache.restart(...DAILY, "--proxy-audit-share", "0");
    assert.deepEqual(await cache.expectAudit(WRONG, 9), []);
  });

  Deno.test(`young vectors hit while the model is down after an audit's mismatch, at ${path}`, async () => {
    using cache = await startChecked(path);
    await cache.expectAudit(WRONG, 9);
    await cache.expect(WRONG, "miss 1");
    await cache.wait(61);
    cache.model.status = 500;
    await cache.expect(WRONG, "hit 1");
  });

  Deno.test(`an audit allows for 9 %, or for the user's tolerance, at ${path}`, async () => {
    for (const [percent, tolerance, doubts] of [[8, 0, 0], [10, 0, 1], [4, 3, 1], [19, 20, 0]]) {
      using cache = await startChecked(
        path,
        ...tolerance ? [`--proxy-vector-tolerance=${tolerance}`] : [],
      );
      cache.model.vectorOf = () => [1, 0.5].map((each) => each * (1 + percent / 100));
      await cache.expectAudit(RIGHT, 1);
      assert.equal(cache.decisions.length, doubts);
    }
  });

  Deno.test(`saved and audited inputs add up to all inputs, at ${path}`, async () => {
    using cache = await startChecked(path);
    const before = await inputCounts(cache);
    cache.delayMs = 30_000;
    await cache.embed([RIGHT]);
    await cache.embed([RIGHT]);
    const [inputs, saved] = (await inputCounts(cache)).map((count, i) => count - before[i]);
    assert.deepEqual([inputs, saved], [2, 1]);
  });

  Deno.test(`vectors that vary from call to call prove no change, at ${path}`, async () => {
    using cache = await AgedCache.start(path, 1);
    let angle = 0;
    cache.model.vectorOf = () => {
      angle += 2;
      return [1 + Math.cos(angle) / 20, 0.5 + Math.sin(angle) / 20];
    };
    assert.equal(await cache.embed([FIRST]), 3);
    assert.deepEqual(cache.decisions, []);
  });
}

Deno.test("an audit shares the call for new inputs, and gets none of its own", async () => {
  using cache = await startChecked(BATCH);
  cache.model.calls.length = 0;
  await cache.expect(`${MANY} new`, `partial${ALL_RIGHT} 1`);
  await cache.wait(2);
  assert.deepEqual(cache.model.calls, [[...texts(10, 26), "new"]]);
  await cache.expect(`${MANY} ${WRONG} other`, `miss${ALL_RIGHT} 1 1`);
  await cache.expect(`${MANY} ${WRONG} other`, `hit${ALL_RIGHT} 1 1`);
});

Deno.test("audits pause once a tenth of a rate limit is used, but the oldest input goes along", async () => {
  const names = [
    ["x-ratelimit-limit-tokens", "x-ratelimit-remaining-tokens"],
    ["x-ratelimit-limit-project-tokens", "x-ratelimit-remaining-project-tokens"],
    ...["input", "output"].map((unit) =>
      ["limit", "remaining"].map((part) => `anthropic-priority-${unit}-tokens-${part}`)
    ),
    ...["requests", "tokens", "input-tokens", "output-tokens"].map((unit) =>
      ["limit", "remaining"].map((part) => `anthropic-ratelimit-${unit}-${part}`)
    ),
  ];
  for (const [limit, remaining] of names) {
    for (const first of [[RIGHT], [RIGHT, "new"]]) {
      for (const [left, auditCount] of [[95, 3], [85, 0]]) {
        using cache = await startChecked(BATCH);
        cache.headers = [...cache.headers, [limit, "100"], [remaining, `${left}`]];
        await cache.embed(first);
        await cache.wait(1);
        assert.equal(await cache.embed(texts(10, 13)), auditCount, limit);
        assert.equal(await cache.embed([...texts(10, 13), "other"]), 1 + (auditCount || 1), limit);
      }
    }
  }
});

Deno.test("an audit retires vectors only if a second answer agrees", async () => {
  for (const other of [[2, 0.5], [2, 0.5, 0]]) {
    for (const [callCount, ending] of [[1, "ended"], [2, "retired"]] as const) {
      using cache = await startChecked(BATCH);
      cache.model.vectorOf = () => cache.model.calls.length < callCount ? other : [1, 0.5];
      await cache.embed(texts(10, 120));
      assert.deepEqual(cache.decisions, ["in doubt", ending]);
    }
  }
});

Deno.test("only a request with 16 old inputs waits for its audit, and for at most 2 s", async () => {
  using cache = await startChecked(BATCH);
  await cache.embed(["young"]);
  for (
    const [inputs, delayMs, outcome, waitedMs] of [
      [[...texts(10, 25), "young"], 700, "hit", 0],
      [texts(10, 26), 700, "miss", 700],
      [texts(10, 26), 30_000, "hit", 2000],
    ] as const
  ) {
    const before = await inputCounts(cache);
    const startMs = Date.now();
    cache.delayMs = delayMs;
    await cache.expect(inputs.join(" "), outcome + ALL_RIGHT, { "x-stainless-timeout": "0.1" });
    assert.equal(Math.floor((Date.now() - startMs) / 100) * 100, waitedMs);
    await cache.wait(31);
    const [all, saved, sent] = (await inputCounts(cache)).map((count, i) => count - before[i]);
    assert.deepEqual([all, saved + sent], [16, 16]);
  }
});

Deno.test("the wait for an audit ends when the buffers are full", async () => {
  using cache = await startChecked(BATCH);
  const { counters } = cache.engine.metrics;
  cache.delayMs = 1500;
  const answer = cache.start(cache.requestFor(MANY));
  await cache.clock.advance(100);
  counters[COUNTER.proxyBytesNow] += 2 ** 40;
  await cache.clock.advance(100);
  counters[COUNTER.proxyBytesNow] -= 2 ** 40;
  await cache.wait(2);
  assert.equal(await answer, `hit${ALL_RIGHT}`);
});

Deno.test("audits do not queue up at a slow model", async () => {
  using cache = await startChecked(BATCH);
  cache.delayMs = 1500;
  assert.equal(await cache.embed(texts(10, 12)), 2);
  assert.equal(await cache.embed(texts(12, 14)), 0);
  await cache.wait(2);
  assert.equal(await cache.embed(texts(12, 14)), 2);
  await cache.wait(2);
});

Deno.test("audits take one small request in 16, and each large one", async () => {
  using cache = await AgedCache.start(BATCH, 800);
  await cache.embed([FIRST]);
  const sizes: number[] = [];
  for (const [i, count] of [...Array(16).fill(50), 800].entries()) {
    let drawCount = 3 * i;
    cache.random = () => (drawCount++ % 50 + 0.5) / 50;
    sizes.push(await cache.embed(texts(0, count)));
  }
  assert.deepEqual(sizes, [16, ...Array(15).fill(0), 16]);
});

Deno.test("a late audit gives up its memory when the buffers are full", async () => {
  using cache = await startChecked(BATCH);
  const { counters } = cache.engine.metrics;
  const idleBytes = counters[COUNTER.proxyBytesNow];
  cache.delayMs = 1e9;
  await cache.expect(MANY, `hit${ALL_RIGHT}`);
  counters[COUNTER.proxyBytesNow] += 2 ** 40;
  await cache.wait(1);
  counters[COUNTER.proxyBytesNow] -= 2 ** 40;
  assert.equal(counters[COUNTER.proxyBytesNow], idleBytes);
});

Deno.test("a hung model gets a bounded number of audits", async () => {
  using cache = await startChecked(BATCH);
  cache.delayMs = 1e9;
  for (let round = 0; round < 2; round++) {
    cache.model.calls.length = 0;
    const answers = [];
    for (let i = 0; i < 100; i++) answers.push(cache.start(cache.requestFor(MANY)));
    await cache.wait(3);
    assert.deepEqual(new Set(await Promise.all(answers)), new Set([`hit${ALL_RIGHT}`]));
    assert.equal(cache.model.calls.length, 32);
    await cache.wait(430);
  }
});

Deno.test("audits cost 2 %, and rid a weekly job of a faulty replica's vectors", async () => {
  const { below } = randomFrom(SEED);
  using cache = await AgedCache.start(BATCH, 1000, texts(300, 700));
  cache.random = () => below(1000) / 1000;
  for (let week = 0; week < 6; week++) {
    await cache.embed(texts(0, 1000));
    await cache.skip(168);
  }
  assert.doesNotMatch(await cache.post(cache.requestFor(texts(0, 1000).join(" "))), /9/);
  let drawCount = 0;
  cache.random = () => drawCount++ % 1000 / 1000;
  assert.equal(await cache.embed(texts(0, 1000)), 20);
});

Deno.test("audits of a noisy model match, and an outlier does not cancel its measured noise", async () => {
  using job = new WeeklyJob();
  job.noise = 0.2;
  await job.week();
  job.random = () => 0;
  await job.week([job.batches[0].slice(0, 5), ["b0"]]);
  assert.equal(job.changeCount, 0);
  job.shiftOf = (_, input) => Number(input === "b1");
  await job.expect("b1", "hit");
  await job.wait(1);
  assert.equal(job.changeCount, 1);
  assert.deepEqual(await job.week([["c0", "c1", "c2"]]), ["c0", "c1", "c2"]);
});

Deno.test("a failed measurement of noise begins no doubt", async () => {
  using cache = await startChecked(BATCH);
  cache.model.vectorOf = () => [1, 0.7];
  cache.onAnswer = () => {
    cache.model.status = 500;
  };
  assert.deepEqual(await cache.expectAudit(RIGHT, 1), [RIGHT]);
  assert.deepEqual(cache.decisions, []);
});

Deno.test("a noisy model that repeats a lone input exactly begins no doubt", async () => {
  using job = new WeeklyJob();
  job.noise = 0.2;
  await job.week();
  await job.week();
  job.noise = 0;
  for (let week = 0; week < 6; week++) await job.week([["b0"]]);
  assert.equal(job.changeCount, 0);
});
