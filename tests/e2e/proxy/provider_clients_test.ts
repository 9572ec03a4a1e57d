// suite: long
// The official clients of Ollama, Gemini and Cohere hit the model proxy with only their URL changed.
import assert from "node:assert/strict";
import { type ContentListUnion, GoogleGenAI } from "@google/genai";
import { CohereClientV2 } from "cohere-ai";
import { Ollama } from "ollama";
import type { ModelCall } from "../../support/proxy/mock_model.ts";
import { vectorOf } from "../../support/proxy/model_answers.ts";
import { answerAsProvider } from "../../support/proxy/provider_mocks.ts";
import { embeddedText } from "../../support/proxy/providers/gemini_routes.ts";
import { FAILING_MODEL } from "../../support/proxy/providers/ollama_routes.ts";
import { NO_AUDITS, proxySteps, startProxy } from "../../support/proxy/proxy_client.ts";

const CHAT = { model: "m", messages: [{ role: "user" as const, content: "a" }] };
const PROMPT = { model: "m", prompt: "a" }, CONTENTS = { model: "m", contents: "a" };

function createClients(baseUrl: string) {
  return {
    ollama: new Ollama({ host: baseUrl }),
    gemini: new GoogleGenAI({ apiKey: "fake", vertexai: false, httpOptions: { baseUrl } }).models,
    cohere: new CohereClientV2({ token: "fake", baseUrl }),
  };
}
type Clients = ReturnType<typeof createClients>;

/** Ollama's client changes the request that it is given, so each gets a copy. */
const WHOLE_CALLS: Record<string, (clients: Clients) => Promise<unknown>> = {
  "Ollama's chat": ({ ollama }) => ollama.chat({ ...CHAT }),
  "Ollama's streamed chat": async ({ ollama }) =>
    Array.fromAsync(await ollama.chat({ ...CHAT, stream: true })),
  "Ollama's completion": ({ ollama }) => ollama.generate({ ...PROMPT }),
  "Ollama's streamed completion": async ({ ollama }) =>
    Array.fromAsync(await ollama.generate({ ...PROMPT, stream: true })),
  "Ollama's single embedding": ({ ollama }) => ollama.embeddings({ ...PROMPT }),
  "Gemini's content": ({ gemini }) => gemini.generateContent(CONTENTS),
  "Gemini's streamed content": async ({ gemini }) =>
    Array.fromAsync(await gemini.generateContentStream(CONTENTS)),
  "Gemini's token count": ({ gemini }) => gemini.countTokens(CONTENTS),
  "Cohere's ranking": ({ cohere }) =>
    cohere.rerank({ model: "m", query: "a", documents: ["b", "c"] }),
};

interface BatchCall {
  /** Returns the answer without its usage, which is what was billed. */
  embed(clients: Clients, texts: string[]): Promise<unknown>;
  sentTexts(call: ModelCall): string[];
}

const BATCH_CALLS: Record<string, BatchCall> = {
  Ollama: {
    async embed({ ollama }, input) {
      const { model, embeddings } = await ollama.embed({ model: "e", input });
      return { model, embeddings };
    },
    sentTexts: ({ json }) => json.input,
  },
  Gemini: { embed: geminiVectors, sentTexts: ({ json }) => json.requests.map(embeddedText) },
  Cohere: {
    async embed({ cohere }, texts) {
      const request = { model: "e", inputType: "search_document", texts } as const;
      return { ...await cohere.embed({ ...request, embeddingTypes: ["float"] }), meta: null };
    },
    sentTexts: ({ json }) => json.texts,
  },
};

async function geminiVectors({ gemini }: Clients, contents: ContentListUnion) {
  const { embeddings } = await gemini.embedContent({ model: "e", contents });
  return embeddings!.map(({ values }) => values);
}

/** Gemini's client adds the HTTP headers to its results. */
function withoutHeaders(result: unknown): string {
  return JSON.stringify(result, (name, value) => name === "sdkHttpResponse" ? undefined : value);
}

Deno.test("the providers' clients get the direct answers from the cache", async (t) => {
  await using setup = await startProxy({ flags: [...NO_AUDITS, "--proxy-cache-sampled"] });
  const { model, proxy } = setup;
  const direct = createClients(model.url), proxied = createClients(proxy.url);
  const step = (name: string, run: () => Promise<void>) =>
    proxySteps(t, setup, {
      [name]() {
        model.behave = answerAsProvider;
        return run();
      },
    });

  for (const [name, call] of Object.entries(WHOLE_CALLS)) {
    await step(`${name} is computed once`, async () => {
      const expected = withoutHeaders(await call(direct));
      assert.match(expected, /wörd.*wörd.*wörd|"(embedding|totalTokens|relevanceScore)"/);
      model.calls = [];
      for (let i = 0; i < 2; i++) assert.equal(withoutHeaders(await call(proxied)), expected);
      assert.equal(model.calls.length, 1);
    });
  }

  for (const [name, { embed, sentTexts }] of Object.entries(BATCH_CALLS)) {
    await step(`${name} gets each input of overlapping batches once`, async () => {
      const batches = [["a", "b"], ["c", "b", "d", "c"], ["d", "a"]];
      const expected = await Promise.all(batches.map((texts) => embed(direct, texts)));
      model.calls = [];
      assert.deepEqual(await Array.fromAsync(batches, (texts) => embed(proxied, texts)), expected);
      assert.deepEqual(model.calls.map(sentTexts), [["a", "b"], ["c", "d"]]);
    });
  }

  await step("the parts of a Gemini content stay one input", async () => {
    const parts = [{ text: "a" }, { text: "b" }];
    await geminiVectors(proxied, ["a", "b"]);
    assert.deepEqual(await geminiVectors(proxied, [{ role: "user", parts }]), [vectorOf("a b")]);
  });

  await step("Ollama's error under status 200 is not stored", async () => {
    for (let i = 0; i < 2; i++) {
      const stream = await proxied.ollama.chat({ ...CHAT, model: FAILING_MODEL, stream: true });
      await assert.rejects(Array.fromAsync(stream), /the runner has stopped/);
      await proxy.untilIdle();
    }
    assert.equal(model.calls.length, 2);
  });

  await step("every request that loads a model reaches Ollama", async () => {
    for (let i = 0; i < 2; i++) {
      await proxied.ollama.generate({ model: "m", prompt: "" });
      await proxied.ollama.chat({ model: "m", messages: [] });
      await proxied.ollama.embed({ model: "e", input: "" });
      await proxied.ollama.embeddings({ model: "e", prompt: "" });
    }
    const paths = ["/api/generate", "/api/chat", "/api/embed", "/api/embeddings"];
    assert.deepEqual(model.calls.map(({ url }) => url), [...paths, ...paths]);
  });
});
