// The model's cookies reach the client whose request it has answered, and nobody else.
import assert from "node:assert/strict";
import { until } from "../../support/polling.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  proxySteps,
  startProxy,
} from "../../support/proxy/proxy_client.ts";

function cookiesOfCall(number: number): string[] {
  return [`__cf_bm=${number}.a-b_c; HttpOnly`, `_cfuvid=${number}; Path=/`];
}

Deno.test("the proxy returns cookies only to the client that called the model", async (t) => {
  await using setup = await startProxy();
  const { model, proxy } = setup;
  const setCookies = (): void => {
    const { behave } = model;
    model.behave = (call) => {
      call.response.setHeader("set-cookie", cookiesOfCall(model.calls.indexOf(call)));
      return behave(call);
    };
  };
  const requests: [path: string, body: object][] = [
    [CHAT, chat("a")],
    [CHAT, chat("a", { stream: true })],
    [EMBEDDINGS, { model: "m", input: ["a", "b"] }],
  ];
  await proxySteps(t, setup, {
    async "a miss has them, and a client that sends Cloudflare's back still hits"() {
      setCookies();
      for (const [i, [path, body]] of requests.entries()) {
        const cookies = (await proxy.post(path, body)).headers.getSetCookie();
        assert.deepEqual(cookies, cookiesOfCall(i));
        const cookie = cookies.map((each) => each.split(";")[0]).join("; ");
        const hit = await proxy.post(path, body, { cookie });
        assert.deepEqual([hit.cache, hit.headers.getSetCookie()], ["hit", []]);
      }
    },

    async "of the clients that share a call, only the first gets them"() {
      setCookies();
      // Batches share only stored outputs, which have no headers.
      for (const [i, [path, body]] of requests.slice(0, 2).entries()) {
        const release = model.hold();
        const first = proxy.post(path, body);
        await until("the model is called", () => model.calls.length === i + 1);
        const checks = await proxy.leaseChecks();
        const others = [1, 2, 3].map(() => proxy.post(path, body));
        await proxy.untilJoined(others.length, checks);
        release();
        assert.deepEqual((await first).headers.getSetCookie(), cookiesOfCall(i));
        for (const { headers } of await Promise.all(others)) {
          assert.deepEqual(headers.getSetCookie(), []);
        }
        assert.equal(model.calls.length, i + 1);
      }
    },

    async "a session's cookie keeps its answers from other sessions"() {
      for (const [path, body] of requests) {
        await proxy.post(path, body, { cookie: "__cf_bm=1; session=a" });
        const other = await proxy.post(path, body, { cookie: "__cf_bm=1; session=b" });
        assert.notEqual(other.cache, "hit");
      }
    },
  });
});
