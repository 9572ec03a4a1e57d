// suite: long
// What real providers and clients send: broken vectors, no-store, redirects and repeated prefixes.
import assert from "node:assert/strict";
import { storingObstacle, type StoringParts } from "../../../src/proxy/policy/storing_policy.ts";
import type { AnswerHead } from "../../../src/proxy/upstream/upstream.ts";
import { connect } from "../../support/clients/resp_client.ts";
import { MockModel, sendJson } from "../../support/proxy/mock_model.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  keyOf,
  ProxyClient,
  proxyFlags,
  proxySteps,
  received,
} from "../../support/proxy/proxy_client.ts";
import { startServer } from "../../support/servers/server.ts";

const STORED = "fwd=miss; stored", REFRESH = { "cache-control": "no-cache" };

Deno.test("the proxy handles the traffic of real providers and clients", async (t) => {
  await using model = await MockModel.start();
  const common = [
    ...proxyFlags(`${model.url} /p=${model.url}/v1`),
    ...["--proxy-other-paths", "no", "--proxy-cache-path", "/rows"],
  ];
  const flags = [
    ...["--proxy-ignore-no-store", "--proxy-cache-rows", "/rows frame.data=out"],
    ...["--proxy-ignore-field", "metadata.run", "--proxy-keep-in-key", "Baggage"],
  ];
  await using server = await startServer({ workers: 2, flags: [...common, ...flags] });
  const proxy = await ProxyClient.of(server);
  await proxySteps(
    t,
    { model, proxy },
    {
      async "a broken vector reaches the client in one call, and only it is sent again"() {
        const vectorOf = (text: string) =>
          new Uint8Array(Float32Array.of(Number(text)).buffer).toBase64();
        const dataOf = (input: string[]) =>
          input.map((text, index) => ({ index, embedding: vectorOf(text) }));
        model.behave = (call) => sendJson(call, { data: dataOf(call.json.input).reverse() });
        const embed = (input: string[], fields = {}) =>
          proxy.post(EMBEDDINGS, { input, encoding_format: "base64", ...fields });
        const all = ["1", "0", "NaN", "2", "0"];
        await embed(["1"]);
        for (const { cache, text } of [await embed(all), await embed(all)]) {
          assert.deepEqual(
            [cache, JSON.parse(text).data],
            ["fwd=partial; detail=incomplete", dataOf(all)],
          );
        }
        assert.deepEqual(model.calls.map(({ json }) => `${json.input}`), [
          "1",
          "1,0,NaN,2",
          "1,0,NaN",
        ]);
        assert.equal((await embed(all, { output_dtype: "int8" })).cache, STORED);
      },

      async "the flag overrides the server's no-store, but not the client's"() {
        model.behave = (call) => {
          call.response.setHeader("cache-control", "private, no-store");
          return model.answer(call);
        };
        for (const path of [CHAT, EMBEDDINGS]) {
          const body = chat("a", { input: "a" });
          assert.equal((await proxy.post(path, body)).cache, STORED);
          assert.equal(
            (await proxy.post(path, body, { "cache-control": "no-store" })).cache,
            "fwd=request",
          );
        }
      },

      async "an ignored field is forwarded, and is not blamed for a miss"() {
        const ask = async (run: number, baggage: string) =>
          (await proxy.post(CHAT, chat("b", { metadata: { run } }), { baggage })).cache;
        assert.deepEqual(
          [await ask(1, "a"), await ask(2, "a"), await ask(3, "b")],
          [STORED, "hit", STORED],
        );
        assert.deepEqual(model.calls.map(({ json }) => json.metadata.run), [1, 3]);
        assert.match(String(await proxy.command("INFO", "proxy")), /reason="keyed baggage"/);
      },

      async "an entry from before the flags or rows applied hits, until a refresh deletes it"() {
        await using earlier = await startServer({ workers: 1, flags: common });
        const former = await ProxyClient.of(earlier);
        const body = chat("a", {
          input: "a",
          metadata: { run: 1 },
          frame: { index: [0], data: [[1]] },
        });
        for (const path of [CHAT, EMBEDDINGS, "/rows"]) {
          const key = keyOf(await former.post(path, body));
          using client = await connect(earlier.port);
          await proxy.command("SET", key, await client.command("GET", key) as Uint8Array);
          assert.equal((await proxy.post(path, body)).cache, "hit", path);
          await proxy.post(path, body, REFRESH);
          assert.equal(await proxy.command("EXISTS", key), 0, path);
        }
      },

      async "health checks are admitted"() {
        const statusOf = async (method: string, path: string) =>
          (await received(await fetch(proxy.url + path, { method }))).status;
        for (
          const path of "/ /p/ /api/version /api/ps /info /health /ping /v2/health/ready".split(" ")
        ) {
          const statuses = await Promise.all(
            ["GET", "HEAD", "POST"].map((method) => statusOf(method, path)),
          );
          assert.deepEqual(statuses, [200, 200, 403], path);
        }
        assert.equal(await statusOf("GET", "/v1/files/"), 403);
      },

      async "only Ollama's clients get an error as a string, also from a shared call"() {
        const body = chat("a", { input: "a", options: { temperature: 0 } });
        const errorOf = async (path: string, headers = {}) =>
          JSON.parse((await proxy.post(path, body, headers)).text).error;
        model.behave = ({ response }) => response.destroy();
        for (const path of ["/api/chat", "/api/embed", "/api/pull"]) {
          assert.match(await errorOf(path), /^mayfly: /);
        }
        assert.match(await errorOf("/api/blobs/a", { "user-agent": "ollama-js/0.6" }), /^mayfly: /);
        for (const path of [CHAT, `/api${CHAT}`]) {
          assert.match((await errorOf(path)).message, /^mayfly: /);
        }
        model.behave = (call) => sendJson(call, { error: { message: "own" } }, 500);
        assert.deepEqual(await errorOf("/api/chat"), { message: "own" });
      },

      async "a redirect to the upstream leads through the proxy"() {
        const cases = [
          [`${model.url}/v1/a/?b=1`, "/p/a/?b=1"],
          ["/v1/a", "/p/a"],
          ["a", "/p/a"],
          ["/v10", "/v10"],
          ["/p/a", `${model.url}/p/a`],
          [`${model.url}//a.invalid`],
          ["http://a.invalid/v1/a"],
        ];
        for (const [location, expected = location] of cases) {
          model.behave = (call) => sendJson(call, {}, 307, { location });
          for (const path of ["/p/completions", "/p/embeddings", "/p/classify"]) {
            const { status, headers } = await proxy.post(path, chat("a", { input: "a" }));
            assert.deepEqual([status, headers.get("location")], [307, expected]);
          }
        }
      },

      async "a 404 for /v1/v1 names its cause"() {
        model.behave = (call) => sendJson(call, {}, 404);
        for (const temperature of [0, 1]) {
          const { status, text } = await proxy.post(`/p${CHAT}`, chat("a", { temperature }));
          assert.match(`${status} ${JSON.parse(text).error.message}`, /^404 .*\/v1\/v1.*--proxy/);
        }
        await server.untilLogged(/answered 404 to a path with \/v1\/v1/);
        assert.equal((await proxy.post(CHAT, chat("a"))).text, "{}");
      },
    },
  );
});

Deno.test("no-store is ignored by default only for the hosts of Cohere and Groq", () => {
  const head: AnswerHead = {
    status: 200,
    headers: [["cache-control", "no-store"]],
    lengthBytes: 0,
    isCloseDelimited: false,
  };
  const stores = (host: string, flag: boolean | null = null) =>
    storingObstacle({ ignoresNoStore: flag } as StoringParts, {
      method: "POST",
      url: `https://${host}/v1`,
      headers: [],
    }, head) === null;
  for (const host of ["api.cohere.com", "api.cohere.ai", "api.groq.com"]) {
    assert.deepEqual(
      [stores(host), stores(host, false), stores(`${host}.invalid`)],
      [true, false, false],
    );
  }
});
