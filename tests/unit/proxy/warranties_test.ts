// suite: long
// The warranty under which old entries hit, for each kind of entry, on a simulated clock.
import assert from "node:assert/strict";
import {
  CHAT,
  FLAGS,
  inputs,
  type Kind,
  KINDS,
  type Reply,
  Traffic,
  VECTOR,
  weightsOf,
} from "../../support/proxy/simulation/warranty_traffic.ts";

const ALL = inputs(0, 40);
const [FIRST, SECOND] = ALL;

function startWarm(kind: Kind, ...flags: string[]): Promise<Traffic> {
  return Traffic.warm(kind, ALL, ...flags);
}

for (const kind of KINDS) {
  const test = (title: string, run: () => Promise<void>): void =>
    Deno.test(`${title}, for ${kind.name}`, run);

  test("the checks after a pause cover later entries for a minute, also after a restart", async () => {
    using t = await startWarm(kind);
    await t.pause(58);
    assert.equal((await t.ask([FIRST])).cache, "hit");
    await t.pause(25);
    await t.job(ALL, 1);
    assert.deepEqual(t.calls.flat(), ALL.slice(0, t.matchCount));
    await t.pause(58);
    t.restart(...FLAGS);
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

  test("steady traffic renews its warranty in the background", async () => {
    using t = await startWarm(kind);
    await t.pause(61);
    await t.job(ALL);
    await t.pause(0);
    t.delayMs = 3000;
    const replies = await t.stream(ALL, 200, 1);
    assert.ok(replies.every(({ cache, waitedMs }) => cache === "hit" && waitedMs <= 1000));
    assert.equal(t.calls.length, 3);
  });

  test("a job that runs newest first waits for three checks that pass", async () => {
    using t = new Traffic(kind);
    const all = inputs(0, 200);
    await t.job(all, 2);
    await t.pause(7200);
    const replies = await t.job(all.toReversed(), 2);
    const earlierCount = kind.isBatch && kind.isShort ? 15 : t.matchCount - 1;
    assert.equal(replies.filter(({ cache }) => cache !== "hit").length, earlierCount + 3);
    assert.ok(t.sentCount <= t.matchCount + 11, `${t.sentCount}`);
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

  test("after a pause, requests get the model's error, and then its successor's answers", async () => {
    for (const status of [0, 404, 408, 429, 503]) {
      using t = await startWarm(kind);
      t.model.status = status;
      await t.pause(61);
      const replies = await t.stream(ALL, 10, 1);
      assert.deepEqual([...new Set(replies.map((it) => it.status))], [status || 502]);
      assert.equal(t.calls.length, 10);
      Object.assign(t.model, { status: 200, weights: 2 });
      assert.deepEqual(weightsOf(await t.job(ALL)), [2]);
    }
  });

  test("a request waits for a slow model's answer", async () => {
    using t = await startWarm(kind);
    await t.pause(61);
    t.delayMs = 40_000;
    t.model.weights = 2;
    const replies = Promise.all([t.send([FIRST]), t.send([SECOND])]);
    await t.pause(42);
    assert.deepEqual(weightsOf(await t.finish(replies)), [2]);
  });

  test("a failed renewal is tried again, and extends nothing", async () => {
    for (const outageS of [10, 30]) {
      using t = await startWarm(kind);
      await t.stream(ALL, 59, 1);
      t.model.status = 503;
      const replies = await t.stream(ALL, outageS, 1);
      t.model.status = 200;
      replies.push(...await t.stream(ALL, 30 - outageS, 1));
      const hitCount = replies.filter(({ cache }) => cache === "hit").length;
      assert.ok(outageS === 10 ? hitCount === 30 : hitCount >= 20 && hitCount <= 22, `${hitCount}`);
    }
  });

  test("a warranty and entries that are dated in the future have lapsed", async () => {
    for (const pauseS of [0, 7200]) {
      using t = await startWarm(kind);
      await t.pause(pauseS);
      await t.job(ALL);
      t.setBackMs = 3_600_000;
      t.model.weights = 2;
      assert.deepEqual(weightsOf(await t.job(ALL)), [2]);
      await t.pause(0);
      assert.ok((await t.job(ALL)).every(({ cache }) => cache === "hit"));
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

  test("only the name that a fresh answer contradicts loses its warranty", async () => {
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

  test("a router's models each get a warranty", async () => {
    using t = new Traffic(kind);
    t.random = () => 0.5;
    t.nameOf = (input) => `m${Number(input.slice(1)) % 2}`;
    const all = inputs(0, 120);
    await t.job(all, 1);
    await t.pause(61);
    await t.job(all, 1);
    assert.equal(t.calls.length, 2 * t.matchCount);
  });

  test("an update of the server's weights ends even the youngest warranty", async () => {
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
      assert.deepEqual(weightsOf(await t.job(ALL, 1)), [1]);
      assert.deepEqual(t.calls.flat(), ALL.slice(0, t.matchCount));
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

  test("a 403 ends its key's hits for that model until a request succeeds", async () => {
    using t = new Traffic(kind);
    const aged = { authorization: "a", "cache-control": "max-age=86400" };
    const askOther = (): Promise<string> =>
      t.post({ ...t.bodyFor([FIRST]), model: "n" }, aged, kind.path.replace("/m:", "/n:"));
    await askOther();
    await t.ask([FIRST], aged);
    await t.ask([FIRST], { authorization: "b" });
    t.statuses.set("a", 403);
    await t.ask([SECOND], { authorization: "a", "cache-control": "no-store" });
    assert.equal((await t.ask([FIRST], aged)).status, 403);
    assert.match(await askOther(), /^hit/);
    assert.equal((await t.ask([FIRST], { authorization: "b" })).cache, "hit");
    t.statuses.clear();
    const replies = await t.job([FIRST, FIRST], 1, aged);
    assert.deepEqual(replies.map(({ cache }) => cache), ["bypass", "hit"]);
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
      using t = await startWarm(kind, ...flags);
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

Deno.test("a flood of hits gets a burst of audits, and then one a second", async () => {
  using t = await startWarm(CHAT);
  await t.pause(61);
  await t.job(ALL);
  await t.pause(0);
  t.random = () => 0;
  await t.stream(ALL, 5, 50);
  assert.equal(t.calls.length, 24);
});

Deno.test("steady hits continue, and a swap is noticed, while the store serves only entries", async () => {
  using t = await startWarm(CHAT);
  t.store.isDown = (key) => key.endsWith(":checks");
  t.store.claim = (keys) => Promise.resolve(keys.map(() => "failed"));
  const replies = await t.stream(ALL, 200, 1);
  assert.ok(replies.every(({ cache }) => cache === "hit"));
  t.model.weights = 2;
  await t.stream(ALL, 85, 1);
  assert.deepEqual(weightsOf(await t.job(ALL)), [2]);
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

Deno.test("entries that are stored under a warranty need no check of their own", async () => {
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
