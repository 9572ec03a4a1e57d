// suite: long
// Many overlapping batches through each list API, and large ones with many workers.
import assert from "node:assert/strict";
import { overlapSteps, ROW_FLAGS } from "../../support/proxy/list_apis.ts";
import { sendJson } from "../../support/proxy/mock_model.ts";
import { wholeAnswer } from "../../support/proxy/model_answers.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  NO_AUDITS,
  proxySteps,
  startProxy,
} from "../../support/proxy/proxy_client.ts";

const BATCHES = Number(Deno.env.get("MAYFLY_PROXY_BATCHES") ?? 300);

Deno.test("many random batches for each list API", async (t) => {
  await using setup = await startProxy({ flags: [...ROW_FLAGS, ...NO_AUDITS] });
  await proxySteps(t, setup, overlapSteps(setup, BATCHES));
});

Deno.test("answers above a worker's share of the buffers are stored", async () => {
  await using setup = await startProxy({
    workers: 12,
    flags: [...NO_AUDITS, "--maxmemory", "512mb"],
  });
  const { model, proxy } = setup, input = Array.from({ length: 1000 }, (_, i) => `${i}`);
  const data = input.map((_, index) => ({ index, embedding: "B".repeat(26_000) }));
  const cases = [
    [EMBEDDINGS, { model: "m", input }, { data }],
    [CHAT, chat("a"), wholeAnswer("chat/completions", "id", ["B".repeat(26e6)])],
  ] as const;
  for (const [path, request, answer] of cases) {
    model.behave = (call) => sendJson(call, answer);
    await proxy.post(path, request);
    const { cache, text } = await proxy.post(path, request);
    assert.ok(cache === "hit" && text === JSON.stringify(answer), `${path}: ${cache}`);
  }
});
