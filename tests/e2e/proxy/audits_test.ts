// suite: long
// Audits, doubts and retirements in real servers: with several workers and nodes, and after kill -9.
import assert from "node:assert/strict";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { MockModel, sendJson } from "../../support/proxy/mock_model.ts";
import {
  EMBEDDINGS,
  NO_AUDITS,
  ProxyClient,
  proxyFlags,
  proxySteps,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { outcomeOf } from "../../support/proxy/versioned_model.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { NodeGroup } from "../../support/servers/node_group.ts";
import { startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

const DAY_MS = 86_400_000;
const LETTERS = "abcdefghijklmnopqrstuvwxyz";
/** Enough old inputs for a request to wait for its audit. */
const MANY = LETTERS.slice(1, 17);

function requestFor(letters: string): object {
  return { model: "e", input: [...letters] };
}

async function embed(proxy: ProxyClient, letters: string, headers = {}): Promise<string> {
  const { cache, text } = await proxy.post(EMBEDDINGS, requestFor(letters), headers);
  return outcomeOf(cache, text);
}

function countsOf(proxy: ProxyClient): Promise<number[]> {
  return Promise.all(
    ["audits", "mismatches", "retirements"].map((name) =>
      proxy.metric(`mayfly_proxy_vector_${name}_total`)
    ),
  );
}

Deno.test("an audit", async (t) => {
  using clock = new ServerClock();
  await using setup = await startProxy({
    clock,
    flags: ["--proxy-audit-share", "100%", "--proxy-log"],
  });
  const { model, proxy } = setup;
  const storeAndCheck = async () => {
    clock.advance(DAY_MS);
    model.vectorOf = () => [1, 0.5];
    await embed(proxy, LETTERS);
    clock.advance(2 * DAY_MS);
    await embed(proxy, "a");
    await proxy.command("CONFIG", "RESETSTAT");
    model.calls = [];
  };
  await proxySteps(t, setup, {
    async "is billed and counted, and saves nothing"() {
      await storeAndCheck();
      await embed(proxy, "1");
      const { cache, text } = await proxy.post(EMBEDDINGS, requestFor(`1${MANY}`));
      assert.deepEqual([cache, JSON.parse(text).usage.total_tokens], ["fwd=partial", 16]);
      assert.deepEqual(await countsOf(proxy), [16, 0, 0]);
      const info = String(await proxy.command("INFO", "proxy"));
      assert.match(info, /model_calls=2,.*inputs_cached=1,inputs_sent=17,.*inputs_saved=1,/);
      assert.match(info, /reason="audit",count=1/);
    },

    async "that gets a broken answer serves the cache, and pauses on all workers"() {
      const faults: MockModel["behave"][] = [
        (call) => sendJson(call, {}, 429),
        (call) => sendJson(call, { data: [] }),
        ({ response }) => response.write("{", () => response.destroy()),
      ];
      for (const fault of faults) {
        model.reset();
        await storeAndCheck();
        model.behave = fault;
        assert.equal(await embed(proxy, MANY), `hit${" 1".repeat(16)}`);
        const outcomes = await Promise.all([...LETTERS].map((letter) => embed(proxy, letter)));
        assert.deepEqual([new Set(outcomes), model.calls.length], [new Set(["hit 1"]), 1]);
      }
    },

    async "leaves most of a rate limit to other calls"() {
      await storeAndCheck();
      model.behave = (call) => {
        call.response.setHeader("x-ratelimit-limit-requests", 20);
        call.response.setHeader("x-ratelimit-remaining-requests", 20 - model.calls.length);
        return model.answer(call);
      };
      for (let i = 0; i < 10; i++) await embed(proxy, MANY);
      assert.equal(model.calls.length, 3);
    },

    async "is compared after its client has left, which pauses the audits"() {
      await storeAndCheck();
      const release = model.hold();
      const client = new AbortController();
      const answer = proxy.open(EMBEDDINGS, requestFor(MANY), {}, client.signal);
      await until("the audit", () => model.calls.length, Boolean);
      client.abort();
      await assert.rejects(answer);
      await until(
        "the departure",
        () => setup.server.output().stderr.includes("client-left"),
        Boolean,
      );
      release();
      await until("the comparison", () => countsOf(proxy), ([audits]) => audits === 16);
      assert.equal(await embed(proxy, MANY), `hit${" 1".repeat(16)}`);
      clock.advance(120_000);
      assert.equal(await embed(proxy, MANY), `miss${" 1".repeat(16)}`);
      clock.advance(60 * DAY_MS);
    },
  });
  await t.step("that hangs holds up neither the hit nor a shutdown", async () => {
    await proxy.command("FLUSHALL");
    await storeAndCheck();
    model.hold();
    assert.equal(await embed(proxy, "b"), "hit 1");
    await setup.server.stop();
    assert.doesNotMatch(setup.server.output().stderr, /ERROR/);
  });
});

Deno.test("a doubt and a retirement survive kill -9", async () => {
  using clock = new ServerClock();
  using data = new DataDirectory();
  await using model = await MockModel.start();
  const flags = [...proxyFlags(model.url), ...data.flags("always"), ...NO_AUDITS];
  const runs = [
    [1, LETTERS, [0, 0, 0], /ready/],
    [2, "a", [0, 1, 0], /earlier vectors are in doubt/],
    [1, "bcd", [0, 0, 0], /ready/],
    [2, "efghijklmn", [0, 10, 1], /earlier entries are retired/],
    [2, "opq", [0, 0, 0], /ready/],
  ] as const;
  for (const [weights, letters, counts, line] of runs) {
    await using server = await startServer({ clock, workers: 2, flags });
    const proxy = await ProxyClient.of(server);
    model.vectorOf = () => [weights, 0.5];
    assert.equal(await embed(proxy, letters), `miss${` ${weights}`.repeat(letters.length)}`);
    assert.deepEqual(await countsOf(proxy), counts);
    await until("the log line", () => line.test(server.output().stderr), Boolean);
    if (weights === 2) {
      const file = () => Deno.readTextFile(`${data.path}/proxy-versions.json`).catch(() => "");
      await until("the file", file, (text) => text.includes(counts[2] ? "retired" : "doubted"));
    }
    await proxy.command("SET", "synced", "1");
    await server.kill();
    clock.advance(2 * DAY_MS);
  }
});

Deno.test("a doubt and a retirement hold on other nodes", needs("nats-server"), async () => {
  await using model = await MockModel.start();
  await using group = await NodeGroup.start();
  const flags = [...proxyFlags(model.url), ...NO_AUDITS, "--cluster-forward", "yes"];
  const primary = await ProxyClient.of(await group.primary([await group.add(...flags)]));
  // Only the replica finds the vectors old.
  const replica = await ProxyClient.of(await group.add(...flags, "--proxy-revalidate", "1s"));
  model.vectorOf = () => [1, 0.5];
  await embed(primary, LETTERS);
  await until(
    "the entries are old",
    () => primary.post(EMBEDDINGS, requestFor("a")),
    ({ headers }) => Number(headers.get("age")) >= 2,
  );
  model.vectorOf = () => [2, 0.5];
  assert.equal(await embed(replica, "a"), "miss 2");
  model.vectorOf = () => [1, 0.5];
  assert.equal(await embed(primary, "bcd"), "miss 1 1 1");
  model.vectorOf = () => [2, 0.5];
  await embed(primary, "efghijklmn");
  await until(
    "the replica knows",
    () => replica.server.output().stderr.includes("are retired"),
    Boolean,
  );
  assert.equal(await embed(replica, "opq"), "miss 2 2 2");
  assert.deepEqual(await countsOf(replica), [0, 1, 0]);
});

Deno.test("a replica's audit ends a wrong vector on all nodes", needs("nats-server"), async () => {
  await using model = await MockModel.start();
  await using group = await NodeGroup.start();
  const flags = [...proxyFlags(model.url), "--proxy-audit-share=100", "--cluster-forward=yes"];
  const primary = await ProxyClient.of(await group.primary([await group.add(...flags)]));
  const replica = await ProxyClient.of(await group.add(...flags, "--proxy-revalidate", "1s"));
  model.vectorOf = (input) => [input === "b" ? 9 : 1, 0.5];
  await embed(primary, "abc");
  model.vectorOf = () => [1, 0.5];
  await until("the audit", () => embed(replica, "abc"), (it) => it.endsWith(" 1 1 1"));
  assert.match(await embed(primary, "b"), / 1$/);
  // An audit is counted only once all nodes know its result.
  await until("the audit is counted", async () => (await countsOf(replica))[0] > 0);
});
