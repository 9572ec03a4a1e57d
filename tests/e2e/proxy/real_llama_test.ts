// suite: long
// The model proxy in front of llama.cpp's real server.
import assert from "node:assert/strict";
import { needs } from "../../support/needs.ts";
import { CHAT, chat, ProxyClient, proxyFlags } from "../../support/proxy/proxy_client.ts";
import { LlamaServer } from "../../support/proxy/real/model_servers.ts";
import { assertReplayed } from "../../support/proxy/real/repeated_request.ts";
import { startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";
import { assertSwapRetires } from "../../support/proxy/real/model_swap.ts";

Deno.test("the proxy caches llama.cpp's paths", needs("llama-server"), async (t) => {
  await using llama = new LlamaServer();
  const flags = [...proxyFlags(llama.url), "--proxy-other-paths", "no"];
  using clock = new ServerClock();
  await using server = await startServer({ clock, workers: 2, flags });
  const proxy = await ProxyClient.of(server);

  await t.step("completions, also at a token limit and for several prompts", async () => {
    await llama.start({ kind: "chat" });
    for (const stream of [false, true]) {
      await assertReplayed(proxy, CHAT, chat("a", { stream }));
      for (const path of ["/completion", "/completions"]) {
        for (const fields of [{}, { n_predict: 2 }, { prompt: ["a", "b"] }]) {
          await assertReplayed(proxy, path, { prompt: "a", temperature: 0, stream, ...fields });
        }
      }
    }
    await assertReplayed(proxy, "/detokenize", { tokens: [300] });
    await assertReplayed(proxy, "/apply-template", chat("a"));
    assert.deepEqual(await (await fetch(`${proxy.url}/health`)).json(), { status: "ok" });
  });

  await t.step("embeddings, per input", async () => {
    await llama.start({ kind: "embed" });
    for (const path of ["/embedding", "/embeddings"]) {
      for (const field of ["content", "input"]) {
        const [single] = JSON.parse(await assertReplayed(proxy, path, { [field]: "b" }));
        const { cache, text } = await proxy.post(path, { [field]: ["a", "b"] });
        assert.deepEqual(
          [cache, JSON.parse(text)[1]],
          ["fwd=partial; stored", {
            ...single,
            index: 1,
          }],
        );
      }
    }
  });

  await t.step("another file's chat answers replace the old ones after a minute", async () => {
    const request = (i: number) => chat(`text ${i}`, { max_tokens: 4 });
    await llama.start({ kind: "chat" });
    await assertSwapRetires(proxy, { path: CHAT, request, field: "model" }, async () => {
      await llama.start({ kind: "chat", seed: 2 });
      clock.advance(90_000);
    });
  });
});
