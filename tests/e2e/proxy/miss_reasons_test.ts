// The model proxy explains its misses, and the remedies that it names work at run time.
import assert from "node:assert/strict";
import { until } from "../../support/polling.ts";
import { sendJson } from "../../support/proxy/mock_model.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  keyOf,
  proxySteps,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

const STORED = "fwd=miss; stored", SAMPLED = "fwd=bypass; detail=sampled";
/** Spreads the requests over the workers. */
const CLOSE = { connection: "close" };

Deno.test("the proxy explains misses", async (t) => {
  using clock = new ServerClock();
  await using setup = await startProxy({ clock, flags: ["--proxy-cache-sampled"] });
  const { model, proxy, server } = setup;
  const info = async () => String(await proxy.command("INFO", "proxy"));
  const reasons = async () =>
    Object.fromEntries(
      (await info()).matchAll(/reason="(.*?)",count=(\d+)/g).map((
        [, reason, count],
      ) => [reason, Number(count)]),
    );
  const logged = (text: string) =>
    server.output().stderr.split("\n").filter((line) => line.includes(text));
  const statusOf = async (body: object, headers = {}, path = CHAT) =>
    (await proxy.post(path, body, { ...CLOSE, ...headers })).cache;
  const set = (name: string, value: string) => proxy.command("CONFIG", "SET", name, value);
  await proxySteps(t, setup, {
    async "a header that differs is named once, for two tenants, and can then be ignored"() {
      const headers = (i: number) => ({
        "x-shop-call": `secret${i}`,
        authorization: `secret${i % 2}`,
      });
      for (let i = 0; i < 22; i++) assert.equal(await statusOf(chat("a"), headers(i)), STORED);
      assert.deepEqual(await reasons(), {
        "header x-shop-call": 20,
        "credential authorization": 1,
        new: 1,
      });
      assert.match(
        await info(),
        /^proxy_reason0:.*x-shop-call differed in 20 otherwise equal requests.*proxy-ignore-header/m,
      );
      await until("the notice", () => logged("x-shop-call differed").length === 1);
      assert.doesNotMatch(await info() + server.output().stderr, /secret/);
      assert.equal(await set("proxy-ignore-header", "X-Shop-*, x-b"), "+OK");
      assert.match(JSON.stringify(await set("proxy-ignore-header", "*")), /the name of a header/);
      assert.deepEqual(await proxy.command("CONFIG", "GET", "proxy-ignore-header"), [
        "proxy-ignore-header",
        "x-shop-* x-b",
      ]);
      for (let i = 0; i < 8; i++) {
        assert.equal(await statusOf(chat("a"), headers(i)), i < 2 ? STORED : "hit");
      }
      await set("proxy-ignore-header", "authorization");
      await server.untilLogged(/proxy-ignore-header includes authorization/);
      assert.match(JSON.stringify(await set("proxy-ttl", "1")), /immutable/);
      await set("proxy-ignore-header", "");
      assert.equal(await statusOf(chat("a"), headers(99)), STORED);
    },

    async "fields, queries, batches, lost entries and failures have their reasons"() {
      for (const value of ["1", "2"]) {
        await statusOf(chat("b", { user: value }));
        await statusOf(chat("c"), {}, `${CHAT}?key=${value}`);
        await statusOf({ input: ["d", value] }, { "x-a": value, "x-b": value }, EMBEDDINGS);
        await proxy.command("DEL", keyOf(await proxy.post(CHAT, chat("e"))));
      }
      await statusOf(chat("e", { seed: 1 }), { "cache-control": "only-if-cached" });
      await statusOf({}, {}, "/other");
      model.behave = (call) => sendJson(call, {}, 400);
      await statusOf(chat("f"));
      const once = [
        "field user",
        "field seed",
        "query",
        "header x-a x-b",
        "gone",
        "path",
        "unstored-status",
      ];
      assert.deepEqual(await reasons(), {
        new: 5,
        ...Object.fromEntries(once.map((each) => [each, 1])),
      });
    },

    async "a batch is explained by a lost or outdated input at any position"() {
      const embed = (input: string[], headers = {}) => statusOf({ input }, headers, EMBEDDINGS);
      await embed(["k1", "k2", "k3", "k4"]);
      await proxy.command("FLUSHALL");
      await embed(["k5", "k2"]);
      await embed(["k5", "k6", "k3"]);
      assert.deepEqual(await reasons(), { new: 1, gone: 2 });
      await embed(["k5", "k7"]);
      assert.deepEqual(await reasons(), { new: 2, gone: 2 });
      clock.advance(5000);
      await embed(["k8"]);
      await embed(["k8", "k5"], { "cache-control": "max-age=2" });
      assert.deepEqual(await reasons(), { new: 3, gone: 2, request: 1 });
    },

    async "concurrent batches with the same first input are not repeated requests"() {
      const release = model.hold();
      const answers = [];
      for (const own of ["one", "two"]) {
        answers.push(statusOf({ input: ["shared", own] }, {}, EMBEDDINGS));
        await until("the model is called", () => model.calls.length === answers.length);
      }
      release();
      await Promise.all(answers);
      assert.deepEqual(await reasons(), { new: 2 });
    },

    async "a credential is never suggested, and a client learns nothing about another"() {
      const credentials = [
        ["x-api-key", ""],
        ["cookie", "id="],
        ["x-tenant", ""],
        ["x-own", "Bearer "],
      ];
      for (const [name, start] of credentials) {
        const ask = (prompt: string) =>
          proxy.post(CHAT, chat(prompt), {
            [name]: `${start}2`,
            "cache-control": "only-if-cached",
          });
        await statusOf(chat(name), { [name]: `${start}1` });
        const known = await ask(name), unknown = await ask(`not ${name}`);
        assert.deepEqual([known.cache, known.text], [unknown.cache, unknown.text]);
        assert.equal((await reasons())[`credential ${name}`], 1);
      }
      assert.equal((await reasons()).unrecorded, credentials.length);
      assert.doesNotMatch(await info(), /ignore/);
    },

    async "invented names are bounded in the metrics and the log"() {
      for (let i = 0; i < 150; i++) await proxy.post(CHAT, chat("g"), { [`x-${i}`]: "1" });
      assert.ok(await proxy.metric('mayfly_proxy_miss_reasons_total{reason="OTHER"}') > 0);
      await statusOf(chat("g", { store: true }));
      await until("a later reason", () => logged("kept state").length === 1);
      assert.ok(logged(" differed ").length <= 65);
    },

    async "a cache rule decides per model whether sampled answers are cached"() {
      const sampled = (model: string) => chat("h", { model, temperature: undefined });
      await set("cache-rule", "proxy:* sampled=no proxy:gpt-5* sampled=yes proxy:a%2Fb:* evict=no");
      assert.equal(await statusOf(sampled("other")), SAMPLED);
      assert.equal(await statusOf(sampled("other"), { "cache-control": "max-age=9" }), STORED);
      for (const name of ["gpt-5-mini", "a/b"]) {
        assert.deepEqual(
          [await statusOf(sampled(name)), await statusOf(sampled(name))],
          [STORED, "hit"],
        );
      }
      assert.match(
        JSON.stringify(await set("cache-rule", "a/b* sampled=yes")),
        /proxy:a\/b:\*/,
      );
      await set("cache-rule", "");
    },

    async "numbered samples of one prompt are cached one by one"() {
      const run = () =>
        Promise.all(
          ["0", "1", "2"].map(async (number) =>
            (await proxy.post(CHAT, chat("i", { temperature: 1 }), { "x-sample": number })).text
          ),
        );
      const first = await run();
      assert.deepEqual([new Set(first).size, await run(), model.calls.length], [3, first, 3]);
      assert.deepEqual(await reasons(), { new: 3 });
    },

    async "a refresh is stored although the old entry expires meanwhile"() {
      for (const [path, body] of [[CHAT, chat("j")], [EMBEDDINGS, { input: "j" }]] as const) {
        for (const directive of ["no-cache", "max-age=1"]) {
          model.reset();
          await proxy.command("PEXPIRE", keyOf(await proxy.post(path, body)), "2500");
          clock.advance(2000);
          model.behave = (call) => (clock.advance(1000), model.answer(call));
          assert.match(await statusOf(body, { "cache-control": directive }, path), /; stored$/);
          assert.equal(await statusOf(body, {}, path), "hit");
        }
      }
    },

    async "proxy-log writes one line for each request, without its prompt or query"() {
      assert.deepEqual(logged("proxy request"), []);
      await set("proxy-log", "yes");
      const request = chat("secret", { model: "a\nb", stream: true });
      for (let i = 0; i < 150; i++) await proxy.post(`${CHAT}?key=secret`, request);
      const lines = await until(
        "the lines",
        () => logged("proxy request"),
        ({ length }) => length === 150,
      );
      assert.equal(
        lines.filter((line) =>
          /path=\/v1\/chat\/completions .*status=200 outcome=hit durationMs=\d/.test(line)
        ).length,
        149,
      );
      assert.doesNotMatch(server.output().stderr, /secret/);
    },
  });
});
