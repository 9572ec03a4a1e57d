// suite: long
// The entries that `stale-if-error` serves when their check fails.
import assert from "node:assert/strict";
import {
  FLAGS,
  inputs,
  KINDS,
  Traffic,
  VECTORS,
  weightsOf,
} from "../../support/proxy/simulation/warranty_traffic.ts";

const ALL = inputs(0, 40);
const [FIRST, SECOND] = ALL;
const STALE = { "cache-control": "stale-if-error=600" };

for (const kind of KINDS) {
  const test = (title: string, run: () => Promise<void>): void =>
    Deno.test(`${title}, for ${kind.name}`, run);

  test("stale-if-error covers a failed connection, 408, 424, 429 and 5xx, and is counted", async () => {
    using t = await Traffic.warm(kind, ALL);
    const count = async (): Promise<number> =>
      (await t.info()).matchAll(/,stale_hits=(\d+)/g).reduce((sum, [, n]) => sum + Number(n), 0);
    const before = await count();
    await t.pause(61);
    for (const status of [0, 408, 424, 429, 500, 504]) {
      t.model.status = status;
      assert.deepEqual((await t.ask([FIRST], STALE)).weights, [1]);
      assert.match(t.last.cacheStatus, /^mayfly; hit; detail=stale-if-error; key=/);
    }
    assert.deepEqual([await count() - before, t.calls.length], [6, 6]);
    for (const status of [400, 404, 422, 403, 401]) {
      t.model.status = status;
      assert.equal((await t.ask([FIRST], STALE)).status, status);
    }
  });

  test("stale-if-error counts from the end of the first period, or of the warranty", async () => {
    for (const hasWarranty of [false, true]) {
      using t = await Traffic.warm(kind, ALL);
      if (hasWarranty) await t.pause(7200).then(() => t.job(ALL));
      t.model.status = 503;
      await t.pause(655);
      assert.equal((await t.ask([ALL[39]], STALE)).cache, "hit");
      await t.pause(10);
      assert.equal((await t.ask([ALL[39]], STALE)).status, 503);
    }
  });

  test("the flag applies unless the request has its own time, and a 502 names it", async () => {
    using t = await Traffic.warm(kind, ALL);
    t.model.status = 0;
    await t.pause(120);
    assert.match((await t.ask([FIRST])).text, /simulated; .*--proxy-stale-if-error/);
    assert.doesNotMatch((await t.ask(["new"])).text, /stale/);
    t.restart(...FLAGS, "--proxy-stale-if-error", "1h");
    assert.equal((await t.ask([FIRST])).cache, "hit");
    for (const control of ["stale-if-error=0", "stale-if-error=30", "no-cache"]) {
      assert.equal((await t.ask([FIRST], { "cache-control": control })).status, 502, control);
    }
  });

  test("stale-if-error shortens no hang, and hides no new model", async () => {
    using t = await Traffic.warm(kind, ALL);
    await t.pause(61);
    t.delayMs = 15_000;
    t.model.weights = 2;
    assert.deepEqual((await t.ask([FIRST], STALE)).weights, [2]);
  });

  test("stale-if-error serves no entry in doubt, retired, or from before an update", async () => {
    for (const changedCount of [0, 1, 30]) {
      using t = await Traffic.warm(kind, ALL);
      await t.pause(61);
      t.model.weights = 2;
      if (changedCount === 0) await t.post({}, {}, "/update_weights_from_disk");
      await t.job(ALL.slice(0, changedCount));
      await t.pause(1);
      t.model.status = 503;
      assert.equal((await t.ask([ALL[39]], STALE)).status, 503, `${changedCount}`);
    }
  });

  test("stale-if-error serves no entry whose doubt has begun during its check", async () => {
    using t = await Traffic.warm(kind, ALL);
    await t.pause(61);
    t.delayMs = 5000;
    t.model.status = 503;
    const slow = t.send([FIRST], STALE);
    await t.pause(1);
    t.delayMs = 0;
    Object.assign(t.model, { status: 200, weights: 2 });
    await t.ask([SECOND]);
    assert.equal((await t.finish(slow)).status, 503);
  });
}

Deno.test("stale-if-error serves a whole batch, but none with a new input", async () => {
  using t = await Traffic.warm(VECTORS, ALL);
  await t.pause(61);
  t.model.status = 503;
  const reply = await t.ask(ALL, STALE);
  assert.deepEqual([reply.weights.length, weightsOf([reply])], [ALL.length, [1]]);
  assert.equal((await t.ask([...ALL, "new"], STALE)).status, 503);
});
