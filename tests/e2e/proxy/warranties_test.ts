// suite: long
// The warranties of answers on real servers: with several workers, streams, departures and a
// cluster.
import assert from "node:assert/strict";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { EVENT_HEADERS, MockModel, sendJson } from "../../support/proxy/mock_model.ts";
import { answerEvents } from "../../support/proxy/model_answers.ts";
import {
  CHAT,
  chat,
  NO_AUDITS,
  ProxyClient,
  proxyFlags,
  proxySteps,
  type Received,
  received,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { NodeGroup } from "../../support/servers/node_group.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

const HOUR_MS = 3_600_000;
const PROMPTS = Array.from({ length: 40 }, (_, i) => `prompt ${i}`);
/** It makes an answer so long that one match grants a warranty. */
const LONG = " and so on".repeat(20);

Deno.test("old answers hit only under a warranty, on all workers", async (t) => {
  using clock = new ServerClock();
  await using setup = await startProxy({ clock, flags: [...NO_AUDITS] });
  const { model, proxy } = setup;
  let stepCount = 0;
  /** Each step has a model of its own, so that none inherits another's warranty. */
  const requestOf = (prompt: string, stream: boolean = false): object =>
    chat(prompt, { model: `m${stepCount}`, stream });
  const askAll = (stream: boolean = false): Promise<Received[]> =>
    Promise.all(PROMPTS.map((prompt) => proxy.post(CHAT, requestOf(prompt, stream))));
  const storeOld = async (stream: boolean = false): Promise<void> => {
    stepCount++;
    model.wordsOf = () => ["old ", "weights", LONG];
    await askAll(stream);
    clock.advance(HOUR_MS);
    model.calls = [];
  };
  await proxySteps(t, setup, {
    async "simultaneous requests get the new model's answers"() {
      await storeOld();
      model.wordsOf = () => ["new ", "weights"];
      for (const { text } of await askAll()) assert.match(text, /new weights/);
      for (const { cache } of await askAll()) assert.equal(cache, "hit");
    },

    async "a check streams its answer, and the others then hit"() {
      await storeOld(true);
      const { promise, resolve } = Promise.withResolvers<void>();
      model.behave = async ({ response }) => {
        const events = answerEvents("chat/completions", "other", ["old", " weights", LONG]);
        const at = events.findIndex((event) => event.includes("old")) + 1;
        response.writeHead(200, EVENT_HEADERS).write(events.slice(0, at).join(""));
        await promise;
        response.end(events.slice(at).join(""));
      };
      const response = await proxy.open(CHAT, requestOf(PROMPTS[0], true));
      resolve();
      assert.equal((await received(response)).cache, "fwd=miss");
      for (const { cache } of await askAll(true)) assert.equal(cache, "hit");
      assert.equal(model.calls.length, 1);
    },

    async "the workers count the matches of short answers together"() {
      stepCount++;
      model.wordsOf = () => ["B"];
      for (const prompt of PROMPTS) await proxy.post(CHAT, requestOf(prompt));
      clock.advance(HOUR_MS);
      await Promise.all(PROMPTS.slice(0, 31).map((it) => proxy.post(CHAT, requestOf(it))));
      assert.match((await proxy.post(CHAT, requestOf(PROMPTS[31]))).cache, /^fwd=miss/);
      for (const prompt of PROMPTS.slice(32)) {
        assert.equal((await proxy.post(CHAT, requestOf(prompt))).cache, "hit");
      }
    },

    async "a broken connection gives a 502, or with stale-if-error the cached stream"() {
      await storeOld(true);
      model.behave = ({ response }) => response.destroy();
      for (const { status, text } of await askAll(true)) {
        assert.deepEqual([status, text.includes("--proxy-stale-if-error")], [502, true]);
      }
      const stale = { "cache-control": "stale-if-error=3600" };
      const { cache, text } = await proxy.post(CHAT, requestOf(PROMPTS[0], true), stale);
      assert.deepEqual([cache, text.includes("weights")], ["hit; detail=stale-if-error", true]);
      assert.equal(await proxy.metric("mayfly_proxy_stale_hits_total"), 1);
    },

    async "a 401 on one worker ends the key's hits on all"() {
      await storeOld();
      await askAll();
      model.behave = (call) => sendJson(call, { error: "revoked" }, 401);
      assert.equal((await proxy.post("/v1/files", {})).status, 401);
      for (const { status } of await askAll()) assert.equal(status, 401);
      assert.equal(await proxy.metric("mayfly_proxy_bypassed_requests_total", "revoked"), 40);
    },
  });
});

Deno.test(
  "a cluster's nodes share a warranty, and the end of one",
  needs("nats-server"),
  async () => {
    await using model = await MockModel.start();
    await using group = await NodeGroup.start();
    const flags = [...proxyFlags(model.url), ...NO_AUDITS, "--cluster-forward", "yes"];
    const [first, second] = await Promise.all((await group.addPair(...flags)).map(ProxyClient.of));
    const ask = (proxy: ProxyClient, prompt: string): Promise<Received> =>
      proxy.post(CHAT, chat(prompt));
    model.wordsOf = () => ["old", LONG];
    for (const prompt of PROMPTS) await ask(first, prompt);
    await second.post("/update_weights_from_disk", {});
    assert.match((await ask(first, PROMPTS[0])).cache, /^fwd=miss/);
    const hasWarranty = async (): Promise<boolean> =>
      (await first.command("KEYS", "proxy:*:checks") as string[]).length === 1;
    await until("the warranty is stored", hasWarranty);
    assert.equal((await ask(second, PROMPTS[1])).cache, "hit");
    model.wordsOf = () => ["new"];
    await first.post("/update_weights_from_disk", {});
    for (const prompt of PROMPTS) assert.match((await ask(second, prompt)).text, /"new"/);
  },
);
