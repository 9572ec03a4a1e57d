// suite: long
// Who checks and who waits once a warranty has lapsed, and how a slow model's warranty is renewed.
import assert from "node:assert/strict";
import {
  CHAT,
  inputs,
  type Kind,
  LETTER,
  type Reply,
  ROWS,
  STREAM,
  Traffic,
  VECTOR,
  VECTORS,
  weightsOf,
} from "../../support/proxy/simulation/warranty_traffic.ts";

const ALL = inputs(0, 40);
const MODEL_MS = 4000;

/** Returns traffic whose model took 4 s for each entry, and whose warranty has lapsed. */
async function startLapsed(kind: Kind): Promise<Traffic> {
  const traffic = new Traffic(kind);
  traffic.random = () => 0.5;
  traffic.delayMs = MODEL_MS;
  await traffic.together(ALL);
  await traffic.pause(61);
  return traffic;
}

function secondsOf(replies: readonly Reply[]): number[] {
  const seconds = new Set(replies.map(({ waitedMs }) => Math.floor(waitedMs / 1000)));
  return [...seconds].sort((a, b) => a - b);
}

for (const kind of [CHAT, LETTER, STREAM, ROWS, VECTORS, VECTOR]) {
  const test = (title: string, run: () => Promise<void>): void =>
    Deno.test(`${title}, for ${kind.name}`, run);

  test("only the checks run that a warranty needs, and the other requests then hit", async () => {
    using t = await startLapsed(kind);
    const replies = await t.together(ALL);
    assert.equal(t.calls.length, t.matchCount);
    assert.equal(replies.filter(({ cache }) => cache === "hit").length, ALL.length - t.matchCount);
    assert.deepEqual(secondsOf(replies), [4]);
  });

  test("waiting requests go to the model as soon as a check fails or differs", async () => {
    for (const change of [{ status: 503 }, { weights: 2 }]) {
      using t = await startLapsed(kind);
      Object.assign(t.model, change);
      t.delayMs = 1000;
      const replies = await t.together(ALL);
      assert.deepEqual(secondsOf(replies), [1, 2]);
      assert.deepEqual(weightsOf(replies), "weights" in change ? [2] : []);
    }
  });

  test("a request waits for a hung check for twice the time that its entry took", async () => {
    using t = await startLapsed(kind);
    t.delayMs = 30_000;
    const hung = Promise.all(ALL.slice(0, t.matchCount).map((input) => t.send([input])));
    await t.pause(1);
    t.delayMs = 0;
    assert.deepEqual(secondsOf([await t.ask([ALL[39]])]), [7]);
    await t.pause(30);
    await hung;
  });

  test("a request that leaves while it waits causes no call", async () => {
    using t = await startLapsed(kind);
    t.model.status = 503;
    const checks = Promise.all(ALL.slice(0, t.matchCount).map((input) => t.send([input])));
    await t.pause(1);
    const leaving = new AbortController();
    t.signal = leaving.signal;
    const left = t.send([ALL[39]]).catch(() => {});
    await t.pause(1);
    leaving.abort();
    await t.finish(Promise.all([checks, left]));
    await t.clock.advance(1000);
    assert.deepEqual(t.calls, []);
  });

  test("a slow model's hits do not stall under steady traffic", async () => {
    using t = new Traffic(kind);
    t.random = () => 0.5;
    t.delayMs = 30_000;
    const stored = t.together(ALL);
    await t.pause(30);
    await stored;
    const replies = await t.stream(ALL, 300, 0.5);
    assert.ok(replies.every(({ cache, waitedMs }) => cache === "hit" && waitedMs <= 2000));
    assert.ok(t.calls.length <= 8, `${t.calls.length}`);
  });
}

for (const kind of [CHAT, VECTORS]) {
  Deno.test(`a waiting request takes over from a check whose client has left, for ${kind.name}`, async () => {
    using t = new Traffic(kind, 1, "--proxy-grace-time", "0");
    t.delayMs = MODEL_MS;
    await t.together(ALL);
    await t.pause(61);
    const leaving = new AbortController();
    t.random = () => 0.5;
    t.signal = leaving.signal;
    const left = t.send([ALL[0]]).catch(() => {});
    await t.clock.advance(100);
    t.signal = null;
    const replies = Promise.all(ALL.slice(1).map((input) => t.send([input])));
    await t.clock.advance(1000);
    leaving.abort();
    assert.deepEqual(secondsOf(await t.finish(replies)), [5]);
    assert.equal(t.calls.length, 2);
    await left;
  });
}

Deno.test("requests keep waiting while the checks of a serial model keep matching", async () => {
  using t = await startLapsed(LETTER);
  const replies: Promise<Reply>[] = [];
  for (const [i, input] of ALL.entries()) {
    t.delayMs = (i + 1) * 1000;
    replies.push(t.send([input]));
    await t.clock.advance(1);
  }
  await t.finish(Promise.all(replies));
  assert.equal(t.calls.length, 32);
});

Deno.test("equal requests that share a check leave nobody waiting for more", async () => {
  using t = await startLapsed(LETTER);
  const replies = await t.together(Array.from({ length: 80 }, (_, i) => ALL[i % 4]));
  assert.deepEqual([t.calls.length, secondsOf(replies)], [4, [4]]);
});
