// The savings, and the causes of model calls, that an operator reads in INFO proxy.
import assert from "node:assert/strict";
import { decodeAnswer, encodeEntry } from "../../../src/proxy/store/cache_entry.ts";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { AgedCache, BATCH, texts } from "../../support/proxy/simulation/aged_cache.ts";
import { VersionSimulation } from "../../support/proxy/simulation/version_simulation.ts";

const CHAT = "/v1/chat/completions";

/** Simulations with equal flags share their counters. */
async function resetCounts({ engine }: VersionSimulation): Promise<void> {
  await new EngineClient(engine).pipeline([["CONFIG", "RESETSTAT"]]);
}

/** Asserts fields of INFO proxy, and the counts of the reasons that it lists. */
async function assertCounts(s: VersionSimulation, expected: Record<string, number>): Promise<void> {
  const pairs = (await s.info()).matchAll(/reason="([^"]+)",count=(\d+)|(\w+)=(\d+)/g);
  const counts = new Map(
    pairs.map((match) => [match[1] ?? match[3], Number(match[2] ?? match[4])]),
  );
  assert.deepEqual(
    Object.fromEntries(Object.keys(expected).map((name) => [name, counts.get(name) ?? 0])),
    expected,
  );
}

for (const path of [CHAT, BATCH]) {
  Deno.test(`INFO tells a refused write, an eviction and a refresh apart: ${path}`, async () => {
    using s = new VersionSimulation(path);
    await resetCounts(s);
    s.store.isFull = true;
    await s.expect("a", "miss 1");
    s.store.isFull = false;
    await s.expect("a", "miss 1");
    s.store.flush();
    await s.expect("a", "miss 1");
    await s.post(s.requestFor("a"), { "cache-control": "no-cache" });
    await assertCounts(s, { "unstored-store": 1, unstored: 1, gone: 1, request: 1 });
  });
}

Deno.test("INFO names the header or field in which a client's own requests differ", async () => {
  using s = new VersionSimulation(CHAT, undefined, "--proxy-keep-in-key", "user");
  await resetCounts(s);
  const ask = (authorization: string, call: string, user: string): Promise<string> =>
    s.post({ ...s.requestFor("differing"), user }, { authorization, "x-call": call });
  await ask("one", "1", "u");
  await ask("two", "1", "u");
  await ask("one", "2", "u");
  await ask("one", "2", "v");
  await assertCounts(s, { "credential authorization": 1, "header x-call": 1, "keyed user": 1 });
});

Deno.test("INFO counts the time of a call while it hangs, and its failure", async () => {
  using s = new VersionSimulation(CHAT);
  await resetCounts(s);
  s.model.status = 0;
  s.delayMs = 2510;
  const pending = s.start(s.requestFor("a"));
  await s.wait(2);
  assert.match(await s.info(), /model_ms=[12]\d{3},/);
  await Promise.all([pending, s.wait(1)]);
  await assertCounts(s, { model_ms: 2510, "unstored-status": 1 });
});

Deno.test("INFO blames the model for a faulty vector, and not the store", async () => {
  using s = new VersionSimulation(BATCH);
  await resetCounts(s);
  s.model.vectorOf = () => [NaN, 1];
  await s.expect("a", "miss");
  await assertCounts(s, { "unstored-incomplete": 1 });
});

Deno.test("a shared call saves the tokens of all clients but one", async () => {
  using s = new VersionSimulation("/completion");
  await resetCounts(s);
  s.delayMs = 100;
  s.answerWith(() => ({
    content: "a",
    stop_type: "eos",
    tokens_evaluated: 3,
    tokens_predicted: 4,
  }));
  await Promise.all([...[1, 2, 3].map(() => s.start({ model: "m", temperature: 0 })), s.wait(1)]);
  await assertCounts(s, { model_calls: 1, tokens_saved: 14, output_tokens_saved: 8 });
});

Deno.test("a batch saves the time of one call, also if its inputs came from many", async () => {
  using s = new VersionSimulation(BATCH);
  await resetCounts(s);
  s.delayMs = 1000;
  for (const letters of ["abcd", "abce", "abcf", "abef"]) {
    await Promise.all([s.start({ model: "m", input: [...letters] }), s.wait(2)]);
  }
  await assertCounts(s, { model_calls: 3, model_ms: 3000, model_ms_saved: 1000 });
});

Deno.test("checked and audited vectors count as billed, and not as saved", async () => {
  using s = await AgedCache.start(BATCH, 10);
  await resetCounts(s);
  s.onAnswer = (answer) => Object.assign(answer, { usage: { total_tokens: 5 } });
  s.auditNext(2);
  assert.equal(await s.embed(texts(0, 10)), 3);
  assert.deepEqual(JSON.parse(s.last.text).usage, { total_tokens: 5 });
  await assertCounts(s, {
    check: 1,
    vector_audits: 2,
    vector_mismatches: 0,
    inputs_cached: 7,
    inputs_saved: 7,
  });
});

Deno.test("INFO counts a failed audit, although its request hits", async () => {
  using s = await AgedCache.start(BATCH, 10);
  await resetCounts(s);
  await s.embed(texts(0, 10));
  s.model.status = 500;
  s.auditNext();
  await s.expect(texts(0, 1)[0], "hit 1");
  await assertCounts(s, { "unstored-status": 1, vector_audits: 0 });
});

Deno.test("INFO counts the mismatches of a swap, and one retirement", async () => {
  using s = await AgedCache.start(BATCH, 30);
  await resetCounts(s);
  s.model.weights = 9;
  await s.embed(texts(0, 1));
  await s.embed(texts(1, 3));
  await assertCounts(s, { changed: 2, vector_mismatches: 3, vector_retirements: 0 });
  await s.embed(texts(3, 30));
  await assertCounts(s, { vector_retirements: 1 });
  assert.deepEqual(s.decisions, ["in doubt", "retired"]);
});

Deno.test("INFO names a new model version as the cause of a miss", async () => {
  using s = new VersionSimulation(CHAT);
  await resetCounts(s);
  await s.expect("a", "miss 1");
  s.model.weights = 2;
  await s.declare("2");
  await s.expect("a", "miss 2");
  await assertCounts(s, { version: 1 });
});

Deno.test("INFO names the path if it has another API than the built-in one", async () => {
  using s = new VersionSimulation("/v1/decisions");
  await resetCounts(s);
  s.answerWith(() => ({ own: 1 }));
  for (const request of [{ questions: [1] }, { own: 1 }]) await s.post(request);
  await assertCounts(s, { "path /v1/decisions": 2 });
});

Deno.test("a hit on a stream of 0.4.0 counts the output tokens that its events report", async () => {
  using s = new VersionSimulation("/completion");
  await resetCounts(s);
  s.headers = [["content-type", "text/event-stream"]];
  s.answerWith(() =>
    'data: {"content":"a","stop_type":"eos","tokens_evaluated":3,"tokens_predicted":4}\n\n'
  );
  await s.post({ model: "m", temperature: 0 });
  for (const [key, value] of s.store.values) {
    const { description: { outputTokens: _, ...description }, body } = decodeAnswer(value.slice())!;
    s.store.values.set(key, encodeEntry({ description, body }));
  }
  await s.post({ model: "m", temperature: 0 });
  await assertCounts(s, { tokens_saved: 7, output_tokens_saved: 4 });
});

Deno.test("another body on a listed path counts as a new request", async () => {
  using s = new VersionSimulation("/own", undefined, "--proxy-cache-path", "/own");
  for (const row of [1, 2]) await s.post({ row });
  assert.match(await s.info(), /reason="new",count=2/);
});
