// The checks of old vectors, on a simulated clock.
import assert from "node:assert/strict";
import { VERSIONS_KEY } from "../../../src/process/shared_versions.ts";
import { BATCH, SINGLE } from "../../support/proxy/simulation/aged_cache.ts";
import { VersionSimulation } from "../../support/proxy/simulation/version_simulation.ts";
import { versionedRequest } from "../../support/proxy/versioned_model.ts";

/** Requests some inputs. Returns the inputs of each call that this causes. */
async function callsFor(s: VersionSimulation, input: string, outcome: string): Promise<string[]> {
  s.model.calls.length = 0;
  await s.expect(input, outcome);
  return s.model.calls.map((inputs) => inputs.join(" "));
}

Deno.test("a daily check lapses, although later checks keep its key", async () => {
  using s = new VersionSimulation(BATCH, undefined, "--proxy-revalidate", "1d");
  await s.expect("a b", "miss 1 1");
  await s.skip(2);
  await s.expect("c d", "miss 1 1");
  await s.skip(24);
  assert.deepEqual(await callsFor(s, "a b", "partial 1 1"), ["a"]);
  await s.skip(23);
  assert.deepEqual(await callsFor(s, "c d", "partial 1 1"), ["c"]);
  await s.expect("b", "hit 1");
  await s.skip(1);
  await s.expect("b", "miss 1");
  await s.expect("d", "hit 1");
});

Deno.test("a mismatch makes every earlier vector due, also in a full or flushed store", async () => {
  for (const path of [BATCH, SINGLE]) {
    using s = new VersionSimulation(path);
    for (const input of ["old", "checked", "vouched"]) {
      await s.expect(input, "miss 1");
      if (input === "old") await s.skip(2);
    }
    await s.skip(25);
    await s.expect("checked", "miss 1");
    await s.expect("vouched", "hit 1");
    s.model.weights = 2;
    s.store.isFull = true;
    await s.expect("old", "miss 2");
    s.store.isFull = false;
    s.store.values.delete(VERSIONS_KEY);
    s.restart();
    for (const outcome of ["miss 2", "hit 2"]) {
      for (const input of ["vouched", "checked", "old"]) await s.expect(input, outcome);
    }
    assert.equal(s.log.filter((line) => line.includes("failed its check")).length, 1);
  }
});

Deno.test("the answer that brings the proof has no vector of the old model", async () => {
  using s = new VersionSimulation(BATCH);
  await s.expect("a b", "miss 1 1");
  await s.skip(25);
  await s.expect("c d", "miss 1 1");
  await s.wait(1);
  s.model.weights = 2;
  await s.expect("e f", "miss 2 2");
  await s.skip(2);
  await s.expect("g h", "miss 2 2");
  const all = "a b c d e f g h";
  const calls = await callsFor(s, all, "miss 2 2 2 2 2 2 2 2");
  assert.deepEqual(calls, ["a c", "b d e f g h"]);
  await s.expect(all, "hit 2 2 2 2 2 2 2 2");
});

Deno.test("calls that span the proof store nothing and serve nothing old", async () => {
  using s = new VersionSimulation(BATCH);
  await s.expect("old", "miss 1");
  await s.skip(25);
  await s.expect("recent", "miss 1");
  s.delayMs = 500;
  const early = s.start(versionedRequest("early"));
  await s.clock.advance(10);
  s.model.weights = 2;
  const mixed = s.start(versionedRequest("recent new"));
  await s.clock.advance(10);
  s.delayMs = 0;
  await s.expect("old", "miss 2");
  await s.wait(2);
  assert.deepEqual([await early, await mixed], ["miss 1", "miss 2 2"]);
  await s.expect("early", "miss 2");
});

Deno.test("a request after the proof does not join an earlier call", async () => {
  using s = new VersionSimulation(SINGLE);
  await s.expect("old", "miss 1");
  await s.skip(25);
  s.delayMs = 500;
  const early = s.start(s.requestFor("a"));
  await s.clock.advance(10);
  s.delayMs = 0;
  s.model.weights = 2;
  await s.expect("old", "miss 2");
  await s.expect("a", "miss 2");
  assert.equal(await early, "miss 1");
});

Deno.test("a batch that has found the change computes no input twice", async () => {
  using s = new VersionSimulation(BATCH, "http://model.invalid", "--proxy-revalidate", "2s");
  for (const input of ["a b", "c d"]) await s.expect(input, "miss 1 1");
  await s.wait(3);
  s.model.weights = 2;
  s.model.calls.length = 0;
  s.delayMs = 500;
  const slow = s.start(versionedRequest("a b"));
  await s.clock.advance(800);
  s.delayMs = 0;
  await s.expect("c d", "miss 2 2");
  await s.wait(1);
  assert.equal(await slow, "miss 2 2");
  assert.deepEqual(s.model.calls.flat().sort(), ["a", "b", "c", "d"]);
  assert.equal(s.log.filter((line) => line.includes("failed its check")).length, 1);
});

Deno.test("a match does not vouch for an hour in which another model has served", async () => {
  using s = new VersionSimulation(BATCH);
  for (const [weights, input] of [[1, "a b"], [2, "c d"]] as const) {
    s.model.weights = weights;
    await s.expect(input, `miss ${weights} ${weights}`);
    await s.wait(1);
  }
  s.model.weights = 1;
  await s.skip(25);
  for (const [input, outcome] of [["c", "miss"], ["a", "miss"], ["b", "miss"], ["d", "miss"]]) {
    await s.expect(input, `${outcome} 1`);
  }
});

Deno.test("a 429 or a broken vector is no mismatch", async () => {
  using s = new VersionSimulation(BATCH);
  await s.expect("a b", "miss 1 1");
  await s.skip(25);
  await s.expect("c", "miss 1");
  s.model.status = 429;
  await s.expect("a b", "429");
  s.model.status = 200;
  s.model.vectorOf = () => [0, 0];
  await s.post(versionedRequest("a"));
  await s.expect("c", "hit 1");
});
