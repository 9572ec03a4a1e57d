// suite: long
// The official JavaScript SDKs and LangChain use the model proxy with their default settings.
import assert from "node:assert/strict";
import Anthropic from "@anthropic-ai/sdk";
import { ChatOpenAI, OpenAIEmbeddings } from "@langchain/openai";
import OpenAI from "openai";
import { EVENT_HEADERS } from "../../support/proxy/mock_model.ts";
import { answerEvents, vectorOf } from "../../support/proxy/model_answers.ts";
import { proxySteps, startProxy } from "../../support/proxy/proxy_client.ts";
import { requestsComputed } from "./sdks_setup.ts";

const CHAT = { model: "m", temperature: 0, messages: [{ role: "user" as const, content: "a" }] };

Deno.test("the JavaScript SDKs make one model call for equal requests", async (t) => {
  await using setup = await startProxy();
  const { model, proxy } = setup, baseURL = `${proxy.url}/v1`, apiKey = "fake";
  const openai = new OpenAI({ baseURL, apiKey });
  const anthropic = new Anthropic({ baseURL: proxy.url, apiKey, authToken: null });
  model.delayMs = 50;
  const once = async (
    request: () => Promise<unknown>,
    expected: RegExp | object = /wörd.*wörd/,
  ) => {
    model.reset();
    const answers = await Promise.all(Array.from({ length: 20 }, request));
    for (const each of [...answers, await request()]) assert.deepEqual(each, answers[0]);
    if (expected instanceof RegExp) assert.match(JSON.stringify(answers[0]), expected);
    else assert.deepEqual(answers[0], expected);
    assert.equal(requestsComputed(model), 1);
  };
  await proxySteps(t, setup, {
    async openai() {
      await once(() => openai.chat.completions.create(CHAT));
      await once(() => openai.chat.completions.stream(CHAT).finalContent());
      await once(() => openai.responses.create({ model: "m", temperature: 0, input: "a" }));
      await once(async () => {
        const { data } = await openai.embeddings.create({ model: "e", input: ["a", "b"] });
        return data.map(({ embedding }) => embedding);
      }, [vectorOf("a"), vectorOf("b")]);
    },

    async anthropic() {
      await once(() => anthropic.messages.create({ ...CHAT, max_tokens: 9 }));
      await once(() => anthropic.messages.stream({ ...CHAT, max_tokens: 9 }).finalText());
    },

    async langchain() {
      const options = { model: "m", apiKey, configuration: { baseURL } };
      const llm = new ChatOpenAI({ ...options, temperature: 0 });
      await once(async () => (await llm.invoke("a")).content);
      await once(async () =>
        (await Array.fromAsync(await llm.stream("a"))).map((it) => it.content)
      );
      await once(() => new OpenAIEmbeddings(options).embedDocuments(["b", "a"]), [
        vectorOf("b"),
        vectorOf("a"),
      ]);
    },

    async "a cut stream raises an error, and so does a missing recording, without retries"() {
      const [event] = answerEvents("chat/completions", "id", ["a"]);
      model.behave = ({ response }) => response.writeHead(200, EVENT_HEADERS).write(event);
      const stream = await openai.chat.completions.create({ ...CHAT, stream: true });
      model.calls[0].response.destroy();
      await assert.rejects(Array.fromAsync(stream));
      await proxy.command("CONFIG", "RESETSTAT");
      const headers = { "Cache-Control": "only-if-cached" };
      await assert.rejects(
        openai.chat.completions.create(CHAT, { headers }),
        /504 mayfly: .*not cached/,
      );
      await assert.rejects(
        anthropic.messages.create({ ...CHAT, max_tokens: 9 }, { headers }),
        /not cached/,
      );
      assert.match(String(await proxy.command("INFO", "proxy")), /^proxy_responses_5xx:2\b/m);
    },
  });
});

Deno.test("the JavaScript SDKs read a hit's usage as zero with --proxy-hit-usage zero", async () => {
  await using setup = await startProxy({ flags: ["--proxy-hit-usage", "zero"] });
  const openai = new OpenAI({ baseURL: `${setup.proxy.url}/v1`, apiKey: "fake" });
  const anthropic = new Anthropic({ baseURL: setup.proxy.url, apiKey: "fake", authToken: null });
  const message = { ...CHAT, max_tokens: 9 };
  const response = { model: "m", temperature: 0, input: "a" };
  const readOutputTokens = async () => [
    (await openai.chat.completions.create(CHAT)).usage?.completion_tokens,
    (await openai.chat.completions.stream(CHAT).totalUsage()).completion_tokens,
    (await openai.responses.create(response)).usage?.output_tokens,
    (await anthropic.messages.create(message)).usage.output_tokens,
    (await anthropic.messages.stream(message).finalMessage()).usage.output_tokens,
  ];
  assert.deepEqual(await readOutputTokens(), [3, 3, 3, 3, 3]);
  assert.deepEqual(await readOutputTokens(), [0, 0, 0, 0, 0]);
});
