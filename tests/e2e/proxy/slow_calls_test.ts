// suite: long
// Model calls that last longer than the proxy's leases and timeouts.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../support/polling.ts";
import { sendJson } from "../../support/proxy/mock_model.ts";
import { wholeAnswer } from "../../support/proxy/model_answers.ts";
import { CHAT, chat, received, startProxy } from "../../support/proxy/proxy_client.ts";

Deno.test("a call outlasts its lease, and ends when its clients have left or stalled", async () => {
  await using setup = await startProxy();
  const { model, proxy } = setup, untilCall = (n: number) => until("a call", () => model.calls[n]);
  model.behave = () => {};
  const slow = proxy.post(CHAT, chat("slow")), slowCall = await untilCall(0);
  const leaving = new AbortController();
  const left = proxy.open(CHAT, chat("left"), {}, leaving.signal).catch(() => {});
  const leftCall = await untilCall(1);
  leaving.abort();
  await left;
  model.behave = (call) => sendJson(call, wholeAnswer("chat/completions", "id", ["x".repeat(3e7)]));
  const stalled = await proxy.open(CHAT, chat("stalled"));
  await leftCall.closed;
  await setup.server.untilLogged(/WARNING.*the upstream .* has sent nothing for too long/);
  await sleep(1000);
  const leases = () => proxy.metric("mayfly_namespace_leases");
  // The slow call holds the lease on its key, and its backup claim.
  assert.equal(await until("the other leases end", leases, (count) => count <= 2), 2);
  await model.answer(slowCall);
  assert.equal((await slow).cache, "fwd=miss; stored");
  await proxy.untilIdle();
  assert.ok((await received(stalled)).isCut);
});
