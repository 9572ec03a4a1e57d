// suite: long
// How long the proxy keeps embeddings, and how it checks old ones.
import assert from "node:assert/strict";
import { sendJson } from "../../support/proxy/mock_model.ts";
import { embeddingAnswer, vectorOf } from "../../support/proxy/model_answers.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  keyOf,
  NO_AUDITS,
  ProxyClient,
  proxyFlags,
  proxySteps,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

const HOUR_MS = 3_600_000, DAY_MS = 24 * HOUR_MS;

Deno.test("old vectors hit only after a check", async (t) => {
  using clock = new ServerClock();
  using data = new DataDirectory();
  await using setup = await startProxy({ clock, flags: [...data.flags("always"), ...NO_AUDITS] });
  const { model, proxy } = setup;
  const serve = (weights: string, scale = 1) =>
    model.behave = (call) => {
      const embed = (input: unknown) => vectorOf(weights + input).map((each) => each * scale);
      const { prompt } = call.json;
      sendJson(call, prompt ? { embedding: embed(prompt) } : embeddingAnswer(call.json, embed));
    };
  /** Embeds each letter. Returns the letters of each call that this causes. */
  const embed = async (letters: string, { weights = "", fields = {}, headers = {} } = {}) => {
    const request = { model: "e", input: [...letters], ...fields };
    model.calls = [];
    const { status, text } = await setup.proxy.post(EMBEDDINGS, request, headers);
    const expected = embeddingAnswer(request, (input) => vectorOf(weights + input));
    assert.equal(status, 200);
    if (weights) assert.deepEqual(JSON.parse(text).data, expected.data);
    return model.calls.filter(({ method }) => method === "POST").map(({ json }) =>
      json.input.join("")
    );
  };
  await proxySteps(t, setup, {
    async "one input vouches for its hour and for a minute, and shares the call of new inputs"() {
      await embed("abc");
      clock.advance(HOUR_MS);
      await embed("def");
      clock.advance(1);
      await embed("gh");
      clock.advance(7 * DAY_MS);
      assert.deepEqual(await embed("xdgabh"), ["xga"]);
      clock.advance(59_999);
      assert.deepEqual(await embed("abcdefgh"), []);
      clock.advance(21_000);
      assert.deepEqual(await embed("bcdef"), ["b"]);
    },

    async "a match vouches neither for older vectors nor for those of a model that was rolled back"() {
      for (
        const [weights, letters, afterMs] of [
          ["1", "ab", 1],
          ["2", "cd", DAY_MS],
          ["3", "ef", 7 * DAY_MS],
        ] as const
      ) {
        serve(weights);
        await embed(letters);
        clock.advance(afterMs);
      }
      serve("2");
      assert.deepEqual(await embed("cd"), ["c"]);
      assert.deepEqual(await embed("abcdef", { weights: "2" }), ["ae", "bcdf"]);
      assert.deepEqual(await embed("abcdef", { weights: "2" }), []);
      assert.match(String(await proxy.command("INFO", "proxy")), /reason="changed",count=1/);
    },

    async "each set of credentials and parameters has its own checks, which allow for noise"() {
      const clients = [
        {},
        { fields: { encoding_format: "base64" } },
        { headers: { authorization: "k" } },
      ];
      for (
        const [scale, calls] of [
          [1, ["abc"]],
          [1.001, ["a"]],
          [1.05, [
            "a",
            "ab",
            "ac",
            "bc",
          ]],
        ] as const
      ) {
        serve("1", scale);
        for (const client of clients) assert.deepEqual(await embed("abc", client), calls);
        assert.equal(model.calls[0].headers.authorization, "k");
        clock.advance(2 * DAY_MS);
      }
    },

    async "a failed check of vectors of two days reaches the client and proves nothing, and only-if-cached starts none"() {
      await embed("abc");
      clock.advance(2 * DAY_MS);
      const headers = { "cache-control": "only-if-cached" };
      const { status } = await proxy.post(EMBEDDINGS, { model: "e", input: "a" }, headers);
      assert.deepEqual([status, model.calls.length], [504, 1]);
      for (const expected of [429, 500, 502]) {
        model.calls = [];
        model.behave = (call) => {
          if (expected === 502) call.response.write("{", () => call.response.destroy());
          else sendJson(call, { error: "busy" }, expected);
        };
        const failed = await proxy.post(EMBEDDINGS, { model: "e", input: [..."abc"] });
        assert.deepEqual(
          [failed.status, model.calls.map(({ json }) => json.input)],
          [expected, [[
            "a",
          ]]],
        );
      }
      model.reset();
      assert.deepEqual(await embed("abc"), ["a"]);
    },

    async "single embeddings vouch for each other"() {
      for (const [weights, calls] of [["1", 3], ["1", 1], ["2", 3]] as const) {
        serve(weights);
        model.calls = [];
        for (const prompt of "abc") {
          const { text } = await proxy.post("/api/embeddings", { model: "e", prompt });
          assert.deepEqual(JSON.parse(text).embedding, vectorOf(weights + prompt));
        }
        assert.equal(model.calls.filter(({ method }) => method === "POST").length, calls);
        clock.advance(7 * DAY_MS);
      }
    },
  });
  await t.step("a check survives kill -9", async () => {
    await embed("uvw");
    clock.advance(2 * DAY_MS);
    assert.deepEqual(await embed("u"), ["u"]);
    await setup.server.kill();
    const flags = [...data.flags("always"), ...proxyFlags(model.url), ...NO_AUDITS];
    await using server = await startServer({ clock, flags });
    setup.proxy = await ProxyClient.of(server);
    assert.deepEqual(await embed("uvw"), []);
  });
});

for (
  const [line, answerDays, vectorDays, cache] of [
    ["--ttl-rule p*=60", 1, 30, "fwd=miss; stored"],
    ["--ttl-rule proxy:maker/m:*=432000 --proxy-revalidate 3d", 5, 5, "hit"],
    ["--ttl-rule proxy:maker/m:*=60 --proxy-ttl 9d", 9, 9, "hit"],
    ["--proxy-ttl 9d --proxy-revalidate 1h", 9, 9, "fwd=miss; stored"],
  ] as const
) {
  Deno.test(`the TTLs and checks with ${line}`, async () => {
    using clock = new ServerClock();
    await using setup = await startProxy({ clock, workers: 1, flags: line.split(" ") });
    const { proxy } = setup, request = chat("a", { model: "maker/m", input: "a" });
    for (const [path, days] of [[CHAT, answerDays], [EMBEDDINGS, vectorDays]] as const) {
      const key = keyOf(await proxy.post(path, request));
      assert.equal(await proxy.command("PTTL", key), days * DAY_MS);
    }
    clock.advance(2 * DAY_MS);
    assert.equal((await proxy.post(EMBEDDINGS, request)).cache, cache);
  });
}
