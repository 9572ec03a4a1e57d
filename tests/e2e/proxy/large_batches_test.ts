// suite: long
// Embedding batches of many megabytes through the model proxy.
import assert from "node:assert/strict";
import { sendJson } from "../../support/proxy/mock_model.ts";
import { inputsOf } from "../../support/proxy/model_answers.ts";
import { EMBEDDINGS, startProxy } from "../../support/proxy/proxy_client.ts";

Deno.test("a large batch with a repeated or cached input costs one model call", async () => {
  await using setup = await startProxy();
  const { model, proxy } = setup, embedding = "B".repeat(2 ** 20);
  model.behave = (call) =>
    sendJson(call, { data: inputsOf(call.json.input).map((_, index) => ({ index, embedding })) });
  const rounds: [inputs: number, status: string, calls: number][] = [
    [34, "fwd=miss; stored", 1],
    [34, "hit", 0],
    [170, "fwd=partial; detail=size", 1],
  ];
  for (const [length, status, calls] of rounds) {
    const input = ["0", ...Array.from({ length }, (_, i) => String(i))], before = model.callCount;
    const { cache, text } = await proxy.post(EMBEDDINGS, { input });
    assert.deepEqual([cache, model.callCount - before], [status, calls]);
    assert.equal(JSON.parse(text).data.length, input.length);
    await proxy.untilIdle();
  }
});
