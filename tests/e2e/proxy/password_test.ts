// The model proxy's password, and its refusal of other paths.
import assert from "node:assert/strict";
import { PASSWORDS_PER_SECOND } from "../../../src/limits.ts";
import { CHAT, chat, proxySteps, startProxy } from "../../support/proxy/proxy_client.ts";

const PASSWORD = "s3cret/word", OWN = { "x-mayfly-password": PASSWORD };

Deno.test("a proxy for a network admits only its clients' inference", async (t) => {
  const origin = "https://app.example.org";
  await using setup = await startProxy({
    flags: ["--proxy-other-paths", "no", "--proxy-cache-path", "/own", "--http-cors", origin],
    env: { MAYFLY_PROXY_PASSWORD: PASSWORD },
  });
  const { model, proxy, server } = setup;
  const statusOf = async (line: string, headers = `x-mayfly-password: ${PASSWORD}`) => {
    const head = `${line} HTTP/1.1\r\nhost: cache.example.org\r\ncontent-length: 0\r\n${headers}`;
    const response = await proxy.raw(head);
    assert.match(response, /^cache-status: mayfly; /m, line);
    return Number(response.split(" ")[1]);
  };
  await proxySteps(t, setup, {
    async "the password works in each place, and is neither forwarded nor hashed"() {
      assert.equal((await proxy.post(CHAT, chat("a"), OWN)).cache, "fwd=miss; stored");
      const places = [
        { authorization: `Bearer ${PASSWORD}` },
        { ...OWN, authorization: `bearer ${PASSWORD}` },
        ...["x-api-key", "api-key", "x-goog-api-key"].map((name) => ({ [name]: PASSWORD })),
      ];
      for (const headers of places) {
        assert.equal((await proxy.post(CHAT, chat("a"), headers)).cache, "hit");
        assert.equal((await proxy.post(CHAT, {}, headers)).status, 200);
      }
      const key = `key=${encodeURIComponent(PASSWORD)}`;
      assert.equal((await proxy.post(`${CHAT}?${key}`, chat("a"))).cache, "hit");
      await proxy.post(`${CHAT}?alt=sse&${key}`, {});
      assert.equal(model.calls.at(-1)!.url, `${CHAT}?alt=sse`);
      assert.doesNotMatch(JSON.stringify(model.calls.map((it) => [it.url, it.headers])), /s3cret/);
    },

    async "the model server's own key is still forwarded and hashed"() {
      for (const authorization of ["Bearer a", "Bearer b"]) {
        const { cache } = await proxy.post(CHAT, chat("a"), { ...OWN, authorization });
        assert.equal(cache, "fwd=miss; stored");
        assert.equal(model.calls.at(-1)!.headers.authorization, authorization);
      }
    },

    async "without it not even a hit is served, and wrong guesses count like those of AUTH"() {
      await proxy.post(CHAT, chat("a"), OWN);
      const guesses = [{ "x-mayfly-password": "s3cret" }, { authorization: "Bearer other" }];
      for (const headers of [{}, ...guesses]) {
        const { status, cache, text } = await proxy.post(CHAT, chat("a"), headers);
        assert.deepEqual([status, cache], [401, "detail=unauthorized"]);
        assert.match(JSON.parse(text).error.message, /X-Mayfly-Password/);
      }
      assert.equal(model.calls.length, 1);
      assert.equal(await proxy.metric("mayfly_password_failures_total"), guesses.length);
    },

    async "parallel guesses are answered at a limited rate"() {
      const startedAtMs = performance.now(), wrong = { "x-mayfly-password": "guess" };
      await Promise.all(
        Array.from({ length: PASSWORDS_PER_SECOND }, () => proxy.post(CHAT, {}, wrong)),
      );
      // One of the two workers gets at least half of them. A slow machine only adds time.
      assert.ok(performance.now() - startedAtMs >= 500);
    },

    async "a browser's preflight needs none, and foreign pages stay refused"() {
      const asks = "access-control-request-method: POST";
      assert.equal(await statusOf(`OPTIONS ${CHAT}`, `origin: ${origin}\r\n${asks}`), 204);
      const foreign = { ...OWN, origin: "https://other.example.org" };
      assert.equal((await proxy.post(CHAT, chat("a"), foreign)).status, 403);
    },

    async "only inference and the lists of models pass, under any host name"() {
      const refused = [
        ...["DELETE /api/delete", "POST /api/pull", "DELETE /v1/models/m", "GET /v1/files"],
        ...["POST /v1/load_lora_adapter", "POST /v1/threads/1/messages", "GET /v1/responses/1"],
        ...["POST /api/pull?/embeddings", "POST /api/pull%3F/embeddings", "GET /metrics"],
      ];
      for (const line of refused) assert.equal(await statusOf(line), 403, line);
      assert.equal(model.calls.length, 0);
      const admitted = [
        ...["GET /v1/models", "GET /v1/models/org/m", "GET /api/tags", "POST /api/chat"],
        ...["POST /v1/messages/count_tokens", "POST /v1beta/models/m:generateContent?alt=sse"],
        ...["POST /own", "POST /v1/audio/speech", "POST /v1/embeddings"],
      ];
      for (const line of admitted) assert.equal(await statusOf(line), 200, line);
    },
  });
  assert.doesNotMatch(server.output().stderr, /s3cret/);
});
