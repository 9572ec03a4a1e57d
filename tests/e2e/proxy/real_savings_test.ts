// suite: long
// The model time that the proxy reports as saved, in front of llama.cpp's real server.
import assert from "node:assert/strict";
import { needs } from "../../support/needs.ts";
import { EMBEDDINGS, ProxyClient, proxyFlags } from "../../support/proxy/proxy_client.ts";
import { LlamaServer } from "../../support/proxy/real/model_servers.ts";
import { startServer } from "../../support/servers/server.ts";

const HIT_COUNT = 5;

Deno.test("the hit of a batch saves the time of one call", needs("llama-server"), async () => {
  await using llama = new LlamaServer();
  await llama.start({ kind: "embed" });
  const flags = [...proxyFlags(llama.url), "--proxy-audit-share", "0%"];
  await using server = await startServer({ workers: 1, flags });
  const proxy = await ProxyClient.of(server);
  const input = Array.from({ length: 10 }, (_, i) => `text ${i} `.repeat(4));
  for (let i = 0; i <= HIT_COUNT; i++) await proxy.post(EMBEDDINGS, { model: "m", input });
  await proxy.untilIdle();

  const spentS = await proxy.metric("mayfly_proxy_model_seconds_total");
  const savedS = await proxy.metric("mayfly_proxy_model_seconds_saved_total");
  const ofNamespace = (name: string): Promise<number> =>
    proxy.metric(`mayfly_namespace_${name}{`, '"proxy"');
  assert.equal(await ofNamespace("model_calls_total"), 1);
  assert.equal((await ofNamespace("model_call_seconds")).toFixed(6), spentS.toFixed(6));
  assert.equal((await ofNamespace("model_seconds_saved")).toFixed(6), savedS.toFixed(6));
  assert.ok(savedS > 0 && savedS <= HIT_COUNT * spentS, `${savedS} s saved, ${spentS} s spent`);
});
