// suite: long
// The lease under which old entries hit, for each kind of entry, on a simulated clock.
import assert from "node:assert/strict";
import {
  CHAT,
  inputs,
  KINDS,
  type Reply,
  Traffic,
  VECTOR,
  VECTORS,
} from "../../support/proxy/simulation/leased_traffic.ts";

const ALL = inputs(0, 20);
const [FIRST, SECOND, THIRD] = ALL;

function weightsOf(replies: readonly Reply[]): number[] {
  return [...new Set(replies.flatMap(({ weights }) => weights))];
}

/** Returns traffic whose entries have each hit once, and which draws no audit. */
async function startWarm(...args: ConstructorParameters<typeof Traffic>): Promise<Traffic> {
  const traffic = new Traffic(...args);
  traffic.random = () => 0.5;
  await traffic.job(ALL);
  await traffic.job(ALL);
  return traffic;
}

for (const kind of KINDS) {
  const test = (title: string, run: () => Promise<void>): void =>
    Deno.test(`${title}, for ${kind.name}`, run);

  test("one check after a pause covers later entries for a minute, also after a restart", async () => {
    using t = await startWarm(kind);
    await t.pause(58);
    assert.equal((await t.ask([FIRST])).cache, "hit");
    await t.pause(25);
    assert.equal((await t.ask([FIRST])).cache, "miss");
    await t.pause(58);
    t.restart(
      "--proxy-cache-rows",
      "/invocations input=predictions",
      "--proxy-cache-path",
      "/predict",
    );
    assert.deepEqual([weightsOf(await t.job(ALL)), t.calls], [[1], []]);
    await t.pause(25);
    assert.equal((await t.ask([SECOND])).cache, "miss");
  });

  test("a model that was swapped during a pause gives all answers, which then hit", async () => {
    using t = await startWarm(kind);
    t.model.weights = 2;
    await t.pause(61);
    assert.deepEqual(weightsOf(await t.job(ALL.toReversed())), [2]);
    await t.pause(1);
    const replies = await t.job(ALL);
    assert.deepEqual(weightsOf(replies), [2]);
    assert.ok(replies.every(({ cache }) => cache === "hit"));
  });

  test("a swap under steady traffic shows within 90 s, at any moment and rate", async () => {
    for (const [beforeS, perSecond] of [[5, 1], [62, 1], [70, 0.1], [100, 0.25]]) {
      using t = await startWarm(kind);
      await t.stream(ALL, beforeS, perSecond);
      t.model.weights = 2;
      await t.stream(ALL, 85, perSecond);
      assert.deepEqual(weightsOf(await t.job(ALL)), [2], `${beforeS}`);
    }
  });

  test("steady traffic renews its lease in the background", async () => {
    using t = await startWarm(kind);
    await t.pause(61);
    await t.job(ALL);
    await t.pause(0);
    t.delayMs = 3000;
    const replies = await t.stream(ALL, 200, 1);
    assert.ok(replies.every(({ cache, waitedMs }) => cache === "hit" && waitedMs <= 1000));
    assert.equal(t.calls.length, 3);
  });

  test("after a pause, others wait for one check for up to 2 s", async () => {
    for (const [delayMs, callCount, waitedMs] of [[1500, 1, 1500], [5000, 3, 7000]]) {
      using t = await startWarm(kind);
      await t.pause(61);
      t.delayMs = delayMs;
      const replies = await t.finish(Promise.all([FIRST, SECOND, THIRD].map((it) => t.send([it]))));
      assert.equal(t.calls.length, callCount);
      assert.equal(Math.floor(replies[2].waitedMs / 500) * 500, waitedMs);
    }
  });

  test("a job that runs newest first waits for three checks", async () => {
    using t = new Traffic(kind);
    const all = inputs(0, 200);
    await t.job(all, 2);
    await t.pause(7200);
    const replies = await t.job(all.toReversed(), 2);
    assert.equal(replies.filter(({ cache }) => cache !== "hit").length, 3);
    assert.ok(t.sentCount <= 12, `${t.sentCount}`);
  });

  test("a match of a later entry does not cover one from before a swap", async () => {
    using t = await startWarm(kind);
    t.model.weights = 2;
    await t.pause(1);
    await t.ask(["later"]);
    await t.pause(61);
    await t.ask(["later"]);
    assert.deepEqual(weightsOf(await t.job(ALL)), [2]);
  });

  test("entries hit while the model fails, and its successor is noticed", async () => {
    for (const status of [0, 404, 408, 429, 500]) {
      using t = await startWarm(kind);
      t.model.status = status;
      await t.pause(7200);
      const replies = await t.stream(ALL, 100, 1);
      assert.ok(replies.every(({ cache, weights }) => cache === "hit" && weights[0] === 1));
      assert.ok(t.calls.length <= 11, `${t.calls.length}`);
      Object.assign(t.model, { status: 200, weights: 2 });
      await t.stream(ALL, 12, 1);
      assert.deepEqual(weightsOf(await t.job(ALL)), [2]);
    }
  });

  test("a model that hangs delays only the hits of its first 10 s", async () => {
    using t = await startWarm(kind);
    await t.pause(61);
    t.delayMs = 1e9;
    const replies = await t.stream(ALL, 200, 1);
    assert.ok(replies.every(({ cache, weights }) => cache === "hit" && weights[0] === 1));
    assert.ok(replies.every(({ waitedMs }, i) => waitedMs <= Math.max(1000, 11_000 - 1000 * i)));
    assert.ok(t.calls.length <= 15, `${t.calls.length}`);
  });

  test("a slow check finishes without its client, and counts", async () => {
    for (const weights of [1, 2]) {
      using t = await startWarm(kind);
      await t.pause(61);
      t.delayMs = 40_000;
      t.model.weights = weights;
      assert.deepEqual((await t.ask([FIRST])).weights, [1]);
      t.delayMs = 0;
      for (let second = 0; second < 32; second++) await t.pause(1);
      const reply = await t.ask([SECOND]);
      assert.deepEqual([reply.cache, reply.weights], [weights === 1 ? "hit" : "miss", [weights]]);
    }
  });

  test("a revoked key loses its hits within 90 s, whichever status it gets", async () => {
    for (const status of [400, 401, 403]) {
      using t = await startWarm(kind);
      await t.stream(ALL, 62, 1);
      t.model.status = status;
      await t.stream(ALL, 85, 1);
      assert.ok((await t.job(ALL)).every((reply) => reply.status === status), `${status}`);
    }
  });

  test("only the name that a fresh answer contradicts loses its lease", async () => {
    using t = await startWarm(kind);
    const others = inputs(100, 104);
    t.nameOf = () => "fallback";
    t.model.weights = 2;
    await t.job(others);
    t.nameOf = () => "m";
    t.model.weights = 1;
    await t.pause(81);
    await t.job(ALL);
    assert.deepEqual(weightsOf(await t.job(others)), [1]);
    await t.pause(0);
    assert.deepEqual([weightsOf(await t.job([...ALL, ...others])), t.calls], [[1], []]);
    assert.deepEqual(t.log.filter((line) => /doubt|retired/.test(line)), []);
  });

  test("a router's models each cost one check", async () => {
    using t = new Traffic(kind);
    t.random = () => 0.5;
    t.nameOf = (input) => `m${Number(input.slice(1)) % 2}`;
    await t.job(ALL, 1);
    await t.pause(61);
    await t.job(ALL, 1);
    assert.deepEqual(t.calls, [[FIRST], [SECOND]]);
  });

  test("an update of the server's weights ends even the youngest lease", async () => {
    for (
      const path of [
        "/update_weights_from_disk",
        "/finish_weight_update",
        "/v2/repository/models/part/load",
      ]
    ) {
      using t = await startWarm(kind);
      await t.post({}, {}, path);
      await t.pause(0);
      assert.deepEqual([weightsOf(await t.job(ALL, 1)), t.calls], [[1], [[FIRST]]]);
      t.model.weights = 2;
      await t.post({}, {}, path);
      assert.deepEqual(weightsOf(await t.job(ALL)), [2]);
    }
  });

  test("a 401 ends its key's hits for all models until a request succeeds", async () => {
    using t = new Traffic(kind);
    const [revoked, kept] = [{ authorization: "a" }, { authorization: "b" }];
    for (const headers of [revoked, kept]) await t.ask([FIRST], headers);
    t.statuses.set("a", 401);
    await t.post({ model: "other" }, { ...revoked, "x-feature": "1" }, "/v1/images/generations");
    assert.equal((await t.ask([FIRST], revoked)).status, 401);
    assert.equal((await t.ask([FIRST], kept)).cache, "hit");
    const replay = { ...revoked, "cache-control": "only-if-cached" };
    assert.equal((await t.ask([FIRST], replay)).cache, "hit");
    t.statuses.clear();
    t.model.weights = 2;
    const [relayed, cached] = await t.job([FIRST, FIRST], 1, revoked);
    assert.deepEqual([relayed.cache, relayed.weights], ["bypass", [2]]);
    assert.deepEqual([cached.cache, cached.weights], ["hit", [1]]);
  });

  test("a chosen age is kept, apart from the daily check of vectors", async () => {
    const choices: [flags: string[], control: string, isChecked: boolean][] = [
      [[], "max-age=900000", true],
      [[], "only-if-cached", true],
      [["--ttl-rule", "proxy:*=9d"], "", true],
      [["--proxy-ttl", "9d"], "", false],
      [["--proxy-revalidate", "0"], "", false],
    ];
    for (const [flags, control, isChecked] of choices) {
      using t = await startWarm(kind, 1, ...flags);
      const headers = { "cache-control": control };
      t.random = () => 0;
      await t.pause(23 * 3600);
      assert.deepEqual([weightsOf(await t.job(ALL, 10, headers)), t.calls], [[1], []]);
      await t.pause(2 * 3600);
      const { cache } = await t.ask([FIRST], headers);
      assert.equal(cache === "hit", !(kind.isVector && isChecked), `${flags} ${control}`);
    }
  });

  test("saved inputs and calls are all less those that the model has computed", async () => {
    using t = new Traffic(kind);
    const count = async (name: string): Promise<number> =>
      (await t.info()).matchAll(new RegExp(`,${name}=(\\d+)`, "g"))
        .reduce((sum, [, digits]) => sum + Number(digits), 0);
    const saved = async (): Promise<number> => await count("inputs") - await count("inputs_saved");
    const [before, callsBefore] = [await saved(), await count("model_calls")];
    const unsaved = async (): Promise<number> =>
      await count("(?:hits|collapsed|partial|misses|model_calls_extra)") -
      await count("model_calls_avoided");
    const unsavedBefore = await unsaved();
    t.noise = kind.isBatch ? 0 : 1;
    await t.job(ALL);
    await t.stream(ALL, 150, 2);
    await t.job(ALL);
    assert.ok(t.sentCount > ALL.length + 1);
    assert.equal(await saved() - before, t.sentCount);
    assert.equal(await count("model_calls") - callsBefore, t.calls.length);
    assert.equal(await unsaved() - unsavedBefore, t.calls.length);
  });
}

Deno.test("a sampled answer is never compared, but its model's others are", async () => {
  using t = new Traffic(CHAT, 1, "--proxy-cache-sampled");
  for (const temperature of [0, 1]) await t.ask([FIRST], {}, { temperature });
  t.model.weights = 2;
  await t.pause(61);
  assert.deepEqual((await t.ask([FIRST], {}, { temperature: 0 })).weights, [2]);
  assert.deepEqual((await t.ask([FIRST], {}, { temperature: 1 })).weights, [1]);
});

Deno.test("a batch with a new input gets no old vector from a model that has just come back", async () => {
  using t = await startWarm(VECTORS);
  t.model.status = 503;
  await t.pause(61);
  assert.equal((await t.ask(ALL)).cache, "hit");
  Object.assign(t.model, { status: 200, weights: 2 });
  assert.deepEqual(weightsOf([await t.ask([...ALL, "new"])]), [2]);
});

Deno.test("an outage does not excuse the vectors from before an update of their server", async () => {
  using t = await startWarm(VECTORS);
  await t.post({}, {}, "/update_weights_from_disk");
  t.model.status = 503;
  assert.equal((await t.ask(ALL)).status, 503);
  t.model.status = 200;
  await t.ask(ALL);
  t.model.status = 503;
  await t.pause(7200);
  assert.equal((await t.ask(ALL)).cache, "hit");
});

Deno.test("a flood of hits gets a burst of audits, and then one a second", async () => {
  using t = await startWarm(CHAT);
  await t.pause(61);
  await t.job(ALL);
  await t.pause(0);
  t.random = () => 0;
  await t.stream(ALL, 5, 50);
  assert.equal(t.calls.length, 24);
});

Deno.test("hits continue, and a swap is noticed, while the store serves only entries", async () => {
  using t = await startWarm(CHAT);
  t.store.isDown = (key) => key.endsWith(":checks");
  t.store.claim = (keys) => Promise.resolve(keys.map(() => "failed"));
  await t.pause(61);
  const replies = await t.stream(ALL, 200, 1);
  assert.ok(replies.every(({ cache }) => cache === "hit"));
  t.model.weights = 2;
  await t.stream(ALL, 85, 1);
  assert.deepEqual(weightsOf(await t.job(ALL)), [2]);
});

Deno.test("a weekly job waits for a model that starts slowly, unless a check was recent", async () => {
  for (const [checkedAgoH, weights] of [[168, 2], [23, 1]]) {
    using t = await startWarm(VECTORS);
    await t.pause(168 * 3600);
    await t.ask(ALL);
    await t.pause(checkedAgoH * 3600);
    t.model.weights = 2;
    t.delayMs = 13_000;
    assert.deepEqual(weightsOf([await t.ask(ALL)]), [weights]);
  }
});

Deno.test("a retirement also ends the hits of young answers", async () => {
  using t = await startWarm(CHAT);
  await t.pause(81);
  await t.job(["young"]);
  await t.pause(1);
  t.model.weights = 2;
  await t.job(ALL);
  assert.deepEqual(weightsOf(await t.job(["young"])), [2]);
});

Deno.test("vectors that each have parameters of their own share three checks", async () => {
  using t = new Traffic(VECTOR);
  const job = async (): Promise<Reply[]> =>
    await Array.fromAsync(ALL, (title) => t.ask([title], {}, { title }));
  await job();
  await t.pause(61);
  await job();
  assert.equal(t.calls.length, 3);
  t.model.weights = 2;
  await t.pause(61);
  assert.deepEqual(weightsOf(await job()), [2]);
});

Deno.test("entries that are stored under a lease need no check of their own", async () => {
  using t = await startWarm(CHAT);
  await t.pause(7200);
  await t.job(ALL);
  t.delayMs = 2000;
  for (const input of inputs(100, 104)) {
    await t.stream(ALL, 30, 1);
    await t.ask([input]);
  }
  await t.stream(ALL, 100, 1);
  assert.ok((await t.job(inputs(100, 104))).every(({ cache }) => cache === "hit"));
});
