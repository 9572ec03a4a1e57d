// suite: long
// The TTL of vectors that are in use.
import assert from "node:assert/strict";
import { encodeEntry } from "../../../src/proxy/store/cache_entry.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { MockModel, sendJson } from "../../support/proxy/mock_model.ts";
import { embeddingAnswer, vectorOf } from "../../support/proxy/model_answers.ts";
import {
  EMBEDDINGS,
  keyOf,
  NO_AUDITS,
  ProxyClient,
  proxyFlags,
  proxySteps,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup } from "../../support/servers/node_group.ts";
import { startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

const DAY_MS = 86_400_000;

Deno.test("use under a check renews a vector", async (t) => {
  using clock = new ServerClock();
  using data = new DataDirectory();
  await using setup = await startProxy({
    clock,
    workers: 1,
    flags: [...data.flags("always"), ...NO_AUDITS],
  });
  const { model, proxy } = setup;
  const post = (input: string | string[], headers = {}) =>
    proxy.post(EMBEDDINGS, { model: "e", input }, headers);
  const daysLeft = async (key: string) => Number(await proxy.command("PTTL", key)) / DAY_MS;
  const store = async (inputs: string) =>
    await Array.fromAsync(inputs, async (it) => keyOf(await post(it)));
  /** Uses each letter's vector after some days, and waits for the attempts to renew them. */
  const useAfter = async (days: number, inputs: string) => {
    clock.advance(days * DAY_MS);
    await proxy.command("CONFIG", "RESETSTAT");
    await post([...inputs]);
    const isDone = (info: unknown) => `${info}`.includes(`pexpireat:calls=${inputs.length},`);
    await until("the renewals", () => proxy.command("INFO", "commandstats"), isDone);
  };
  // Each step must wait for its renewals, or the next one would count them.
  await proxySteps(t, setup, {
    async "for 30 days, until it is a year old, and changes neither it nor its age"() {
      const [sample, vouched, unused] = await store("abc");
      const digests = () =>
        Promise.all([sample, vouched].map((key) => proxy.command("DIGEST", key)));
      const before = await digests();
      for (let age = 28; age < 365; age += 28) {
        await useAfter(28, "ab");
        for (const key of [sample, vouched]) {
          assert.equal(await daysLeft(key), Math.min(30, 365 - age));
        }
        assert.equal(await proxy.command("EXISTS", unused), Number(age < 30));
      }
      assert.deepEqual(await digests(), before);
      assert.equal((await post("a")).headers.get("age"), `${364 * 86_400}`);
      assert.match((await post("b", { "cache-control": "max-age=86400" })).cache, /^fwd/);
    },

    async "at most once a day"() {
      const [key] = await store("a");
      for (const [days, left] of [[2, 30], [0.75, 29.25], [0.25, 30]]) {
        await useAfter(days, "a");
        assert.equal(await daysLeft(key), left);
      }
    },

    async "but neither shortens a TTL, nor adds one, nor revives an entry"() {
      const [, longer, persistent, deleted] = await store("abcd");
      await proxy.command("PEXPIRE", longer, `${100 * DAY_MS}`);
      await proxy.command("PERSIST", persistent);
      model.behave = (call) => proxy.command("DEL", deleted).then(() => model.answer(call));
      await useAfter(7, "abcd");
      assert.equal(await daysLeft(longer), 93);
      assert.deepEqual(
        [await proxy.command("TTL", persistent), await proxy.command("TTL", deleted)],
        [-1, -2],
      );
    },

    async "not beyond max-age, even if it was stored before that rule"() {
      const keys = await store("a");
      await proxy.command("CONFIG", "SET", "cache-rule", "proxy:* max-age=30d");
      keys.push(...await store("b"));
      await useAfter(7, "ab");
      assert.equal(model.calls.length, 3, "the checks are still on");
      for (const key of keys) assert.equal(await proxy.command("TTL", key), 23 * 86_400);
      await proxy.command("CONFIG", "SET", "cache-rule", "");
    },

    async "also in an API of single embeddings"() {
      model.behave = (call) => sendJson(call, { embedding: vectorOf(call.json.prompt) });
      for (let month = 0; month < 3; month++) {
        for (const prompt of "ab") {
          const key = keyOf(await proxy.post("/api/embeddings", { model: "e", prompt }));
          await until("the renewal", () => daysLeft(key), (days) => days === 30);
        }
        clock.advance(28 * DAY_MS);
      }
      assert.deepEqual(model.calls.map(({ json }) => json.prompt), [..."abaa"]);
    },
  });
  await t.step("durably", async () => {
    model.reset();
    const [key] = await store("k");
    await useAfter(20, "k");
    await proxy.command("SET", "synced", "1");
    await setup.server.kill();
    clock.advance(20 * DAY_MS);
    await using server = await startServer({ clock, flags: data.flags("always") });
    assert.equal(await ask(server, "PTTL", key), 10 * DAY_MS);
  });
});

Deno.test("the measurement of a noisy model is billed, and ends when its client leaves", async () => {
  using clock = new ServerClock();
  await using setup = await startProxy({ clock, workers: 1, flags: NO_AUDITS });
  const { model, proxy } = setup;
  const post = (input: string[]) => proxy.post(EMBEDDINGS, { model: "e", input });
  const client = new AbortController();
  const noisy = (batch: unknown) => (input: unknown) => [20, ...vectorOf([input, batch], 32)];
  model.behave = (call) => {
    if (model.calls.length !== 3) {
      return sendJson(call, embeddingAnswer(call.json, noisy(call.json.input)));
    }
    client.abort();
    call.response.destroy();
  };
  await post([..."abc"]);
  clock.advance(2 * DAY_MS);
  await assert.rejects(
    proxy.open(EMBEDDINGS, { model: "e", input: [..."abc"] }, {}, client.signal),
  );
  await proxy.untilIdle();
  await post([..."xyz"]);
  clock.advance(2 * DAY_MS);
  await proxy.command("DEL", "", ...await proxy.command("KEYS", "*:checks") as string[]);
  assert.equal(JSON.parse((await post([..."xyz"])).text).usage.total_tokens, 5);
  await proxy.untilIdle();
});

for (
  const [line, days] of [
    ["--workers 2", 30],
    ["--proxy-ttl 30d --proxy-revalidate 1d", 23],
    ["--ttl-rule proxy:e:*=2592000", 23],
    ["--proxy-revalidate 0", 23],
  ] as const
) {
  Deno.test(`a use just before a shutdown leaves ${days} days with ${line}`, async () => {
    using clock = new ServerClock();
    using data = new DataDirectory();
    await using setup = await startProxy({
      clock,
      flags: [...data.flags("interval"), ...line.split(" ")],
    });
    const post = () => setup.proxy.post(EMBEDDINGS, { model: "e", input: "a" });
    const key = keyOf(await post());
    clock.advance(7 * DAY_MS);
    await post();
    await post();
    await setup.server.stop();
    await using server = await startServer({ clock, flags: data.flags("interval") });
    assert.equal(await ask(server, "PTTL", key), days * DAY_MS);
  });
}

Deno.test("a replica renews a vector on its primary", needs("nats-server"), async () => {
  await using model = await MockModel.start();
  await using group = await NodeGroup.start();
  const primary = await group.primary([await group.add()]);
  const replica = await group.add(...proxyFlags(model.url), "--cluster-forward", "yes");
  const proxy = await ProxyClient.of(replica);
  const post = () => proxy.post(EMBEDDINGS, { model: "e", input: "a" });
  const key = keyOf(await post());
  await until("the entry exists", () => ask(primary, "EXISTS", key), Boolean);
  const description = {
    storedAtMs: Date.now() - 7 * DAY_MS,
    tokens: 1,
    modelMs: 1,
    model: "simulated",
    indexAt: 9,
  };
  const body = new TextEncoder().encode(`{"index":,"embedding":[${vectorOf("a")}]}`);
  await proxy.command("SET", key, encodeEntry({ description, body }), "EX", "1000");
  await until("the old entry hits", post, ({ headers }) => Number(headers.get("age")) > 86_400);
  await until("the renewal", () => ask(primary, "PTTL", key), (ms) => Number(ms) > 29 * DAY_MS);
});
