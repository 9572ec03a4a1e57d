// suite: long
// The model proxy on the nodes of a cluster with two shard groups.
import assert from "node:assert/strict";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { checkHungCalls } from "../../support/proxy/hung_calls.ts";
import { EVENT_HEADERS, MockModel } from "../../support/proxy/mock_model.ts";
import { embeddingAnswer } from "../../support/proxy/model_answers.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  ProxyClient,
  proxyFlags,
} from "../../support/proxy/proxy_client.ts";
import { ask, groupsOf, NodeGroup } from "../../support/servers/node_group.ts";

Deno.test(
  "any node of a cluster serves hits and stores answers",
  needs("nats-server"),
  async (t) => {
    await using model = await MockModel.start();
    await using group = await NodeGroup.start();
    const flags = [...proxyFlags(model.url), "--cluster-forward", "yes"];
    const [primary, replica] = await group.addPair(...flags);
    const proxies = await Promise.all([primary, replica].map(ProxyClient.of));

    const checkEachNode = async (round: string) => {
      for (const [i, first] of proxies.entries()) {
        const request = chat(`${round} ${i}`);
        const input = Array.from({ length: 40 }, (_, n) => `${round} ${i} ${n}`);
        model.reset();
        const release = model.hold();
        const all = [first.post(CHAT, request), first.post(EMBEDDINGS, { input })];
        await until("two calls", () => model.calls.length === 2);
        for (const each of proxies) {
          all.push(
            each.post(CHAT, request),
            each.post(EMBEDDINGS, { input }),
          );
        }
        await until("a request waits", async () => {
          const waiters = await Promise.all(
            proxies.map((each) => each.metric("mayfly_namespace_waiters")),
          );
          return waiters.some((count) => count > 0);
        });
        release();
        const answers = await Promise.all(all);
        // An answer does not wait for a slow commit.
        for (const { cache } of answers.slice(0, 2)) assert.match(cache, /^fwd=miss(; stored)?$/);
        for (let at = 0; at < answers.length; at += 2) {
          assert.equal(answers[at].text, answers[0].text);
          assert.deepEqual(JSON.parse(answers[at + 1].text).data, embeddingAnswer({ input }).data);
        }
        for (const each of proxies) {
          assert.equal(
            (await each.post(CHAT, request)).text,
            answers[0].text,
          );
        }
        assert.equal(model.calls.length, 2);
      }
    };

    await t.step("in one group", () => checkEachNode("one"));

    await t.step("a call that hangs captures no retry on another node", async () => {
      model.reset();
      await checkHungCalls(model, proxies[0], proxies[1]);
    });

    await t.step("a stream does not wait in silence for another node's call", async () => {
      model.behave = ({ response }) => response.writeHead(200, EVENT_HEADERS).write(":\n\n");
      const request = chat("progress", { stream: true }), opened = [];
      for (const each of proxies) opened.push(await each.open(CHAT, request));
      for (const { response } of model.calls.slice(-2)) response.end();
      for (const each of opened) assert.equal(await each.text(), ":\n\n");
    });

    await t.step("in two groups", async () => {
      const other = await group.add(...flags, "--cluster-group", "2");
      await until("the groups meet", async () => (await groupsOf(primary)).length === 2);
      assert.equal(await ask(primary, "CLUSTER", "GIVE", "2", "0-8191"), "+OK");
      for (const node of group.nodes) {
        await until(
          "the slots have moved",
          async () => (await groupsOf(node)).includes("2: 0-8191"),
        );
      }
      proxies.push(await ProxyClient.of(other));
      await checkEachNode("two");
    });

    await t.step("a node that cannot reach a key passes the request through", async () => {
      const node = await group.add(...proxyFlags(model.url), "--cluster-group", "3");
      const { status, cache } = await (await ProxyClient.of(node)).post(CHAT, chat("three"));
      assert.deepEqual([status, cache], [200, "fwd=bypass; detail=store"]);
      // It still caches the keys of its own slots, although another group has the models' versions.
      const hasLowSlot = Number(await ask(node, "CLUSTER", "KEYSLOT", "proxy-versions")) < 12_288;
      await until("the groups meet", async () => (await groupsOf(primary)).length === 3);
      const slots = hasLowSlot ? "12288-16383" : "8192-12287", proxy = await ProxyClient.of(node);
      assert.equal(await ask(primary, "CLUSTER", "GIVE", "3", slots), "+OK");
      let count = 0;
      await until(
        "a hit",
        async () => (await proxy.post(CHAT, chat(`own ${count++ >> 1}`))).cache === "hit",
      );
    });
  },
);
