// Requests and answers of the APIs whose inputs the proxy caches one by one.
import assert from "node:assert/strict";
import { randomFrom } from "../store/store_access.ts";
import { SEED } from "../seed.ts";
import type { MockModel } from "./mock_model.ts";
import { vectorOf } from "./model_answers.ts";
import type { ProxyClient } from "./proxy_client.ts";

export interface ListApi {
  readonly path: string;
  request(texts: string[]): string;
  /** `tokens` is the usage. The simulated model bills one for each input. */
  answer(texts: string[], tokens: number): string;
}

export const ROW_FLAGS = [
  "/v1/models/*:predict instances=predictions",
  "/invocations dataframe_split.data=predictions",
]
  .flatMap((rule) => ["--proxy-cache-rows", rule]);

const json = JSON.stringify;
const vectors = (texts: string[], length = 4) => texts.map((text) => vectorOf(text, length));

export const LIST_APIS = {
  openai: {
    path: "/v1/embeddings",
    request: (input) => json({ model: "m", input }),
    answer: (texts, total_tokens) =>
      json({
        data: vectors(texts).map((embedding, index) => ({ index, embedding })),
        usage: { total_tokens },
      }),
  },
  ollama: {
    path: "/api/embed",
    request: (input) => json({ model: "m", input }),
    answer: (texts, prompt_eval_count) =>
      json({ model: "m", embeddings: vectors(texts), total_duration: 5, prompt_eval_count }),
  },
  tei: {
    path: "/embed",
    request: (inputs) => json({ inputs }),
    answer: (texts) => json(vectors(texts)),
  },
  gemini: {
    path: "/v1beta/models/m:batchEmbedContents",
    request: (texts) =>
      json({
        requests: texts.map((text) => ({ content: { parts: [{ text: "title" }, { text }] } })),
      }),
    answer: (texts) => json({ embeddings: vectors(texts).map((values) => ({ values })) }),
  },
  cohere: {
    path: "/v2/embed",
    request: (texts) =>
      json({ model: "m", texts, images: null, embedding_types: ["float", "int8"] }),
    answer: (texts, input_tokens) =>
      json({
        id: "id",
        embeddings: { float: vectors(texts), binary: null, int8: vectors(texts, 2) },
        texts,
        meta: { api_version: { version: "2" }, billed_units: { input_tokens } },
      }),
  },
  cohereInputs: {
    path: "/v2/embed",
    request: (texts) =>
      json({ model: "m", inputs: texts.map((text) => ({ content: [{ text }] })) }),
    answer: (texts) => json({ embeddings: { float: vectors(texts) }, texts: [] }),
  },
  kserve: {
    path: "/v1/models/m:predict",
    request: (texts) => `{"instances":[${texts.map((text) => `[1.0,NaN,"${text}"]`)}]}`,
    answer: (texts) =>
      `{"predictions":[${
        vectors(texts, 2).map((pair) => `[${pair},1.50,NaN,-Infinity]`)
      }],"run":12345678901234567890}`,
  },
  mlflow: {
    path: "/invocations",
    request: (texts) =>
      json({ dataframe_split: { columns: ["a"], data: texts.map((text) => [text]) } }),
    answer: (texts) => json({ predictions: texts.map((text) => Number(text.slice(1))) }),
  },
} satisfies Record<string, ListApi>;

/** Makes the model answer inputs of the form `#1`. Returns a list of all that it receives. */
export function serveList(model: MockModel, api: ListApi): string[] {
  const sent: string[] = [];
  model.behave = ({ body, response }) => {
    const texts = [...body.toString().match(/#\d+/g)!];
    sent.push(...texts);
    response.writeHead(body.toString() === api.request(texts) ? 200 : 500, {
      "content-type": "application/json",
    });
    response.end(api.answer(texts, texts.length));
  };
  return sent;
}

/** Returns a step for each API, which sends overlapping batches from eight clients. */
export function overlapSteps(
  { model, proxy }: { model: MockModel; proxy: ProxyClient },
  batchCount: number,
): Record<string, () => Promise<void>> {
  const check = async (api: ListApi) => {
    const sent = serveList(model, api), random = randomFrom(SEED);
    let count = 0, billed = 0;
    await Promise.all(Array.from({ length: 8 }, async () => {
      while (count++ < batchCount) {
        const texts = Array.from(
          { length: 1 + random.below(8) },
          () => `#${count + random.below(30)}`,
        );
        const { text } = await proxy.post(api.path, api.request(texts));
        const tokens = Number(/(?:tokens|count)":(\d+)/.exec(text)?.[1]);
        assert.equal(text, api.answer(texts, tokens));
        billed += tokens;
      }
    }));
    assert.equal(sent.length, new Set(sent).size);
    if (!Number.isNaN(billed)) assert.equal(billed, sent.length);
  };
  return Object.fromEntries(
    Object.entries(LIST_APIS).map(([name, api]) => [
      `${name}: overlapping batches equal the direct answers, and no input is sent twice`,
      () => check(api),
    ]),
  );
}
