// The calls that programs make with the official SDKs of OpenAI, Anthropic and Mistral.
import Anthropic from "@anthropic-ai/sdk";
import { Mistral } from "@mistralai/mistralai";
import { HTTPClient } from "@mistralai/mistralai/lib/http.js";
import OpenAI from "openai";
import { TIMEOUT_MS } from "./faulty_model.ts";

/** Longer than the SDKs' own timeout, so that theirs comes first where it applies. */
const SILENCE_MS_MAX = TIMEOUT_MS + 500;
/** Mistral limits its retries by time. This outlasts every plan of faults. */
const BACKOFF = { initialInterval: 500, maxInterval: 1000, exponent: 1.5, maxElapsedTime: 20_000 };

export interface Sdks {
  readonly openai: OpenAI;
  readonly anthropic: Anthropic;
  readonly mistral: Mistral;
}

export function createSdks(url: string, client: Deno.HttpClient, retries: boolean): Sdks {
  const apiKey = "fake", fetch = fetchWithReadTimeout(client);
  const options = { apiKey, fetch, timeout: TIMEOUT_MS, ...retries ? {} : { maxRetries: 0 } };
  return {
    openai: new OpenAI({ ...options, baseURL: `${url}/v1` }),
    anthropic: new Anthropic({ ...options, baseURL: url, authToken: null }),
    mistral: new Mistral({
      apiKey,
      serverURL: url,
      httpClient: new HTTPClient({ fetcher: fetch }),
      retryConfig: retries
        ? { strategy: "backoff", backoff: BACKOFF, retryConnectionErrors: true }
        : { strategy: "none" },
    }),
  };
}

/**
 * Returns a `fetch` that gives up on silence, as the Python SDKs do. The JavaScript SDKs would wait
 * for a stream forever, and Mistral's timeout covers all its attempts together.
 */
function fetchWithReadTimeout(client: Deno.HttpClient): typeof fetch {
  return async (input, init) => {
    const request = new Request(input, init), silence = new AbortController();
    const inTime = <Value>(pending: Promise<Value>) => {
      const { promise, reject } = Promise.withResolvers<never>();
      const timer = setTimeout(() => {
        reject(new DOMException("silence", "TimeoutError"));
        silence.abort();
      }, SILENCE_MS_MAX);
      return Promise.race([promise, pending]).finally(() => clearTimeout(timer));
    };
    const { url, method, headers } = request, body = request.body && await request.bytes();
    const signal = AbortSignal.any([init?.signal ?? request.signal, silence.signal]);
    const response = await inTime(fetch(url, { method, headers, body, signal, client }));
    const reader = response.body!.getReader();
    // After the headers, `fetch` sometimes ignores its signal.
    signal.onabort = () => void reader.cancel().catch(() => {});
    const pieces = new ReadableStream({
      async pull(controller) {
        const { done, value } = await inTime(reader.read());
        signal.throwIfAborted();
        if (done) controller.close();
        else controller.enqueue(value);
      },
      cancel: (reason) => reader.cancel(reason),
    });
    return new Response(pieces, response);
  };
}

function chat(content: string) {
  return { model: "m", temperature: 0, messages: [{ role: "user" as const, content }] };
}

/** Returns three inputs, of which two are also in the batch before. */
function batch(prompt: string, index: number): string[] {
  return [0, 1, 2].map((i) => `${prompt} input ${index + i}`);
}

/** Keeps only the names of what may differ: `usage` is what was billed, and `id` names a call. */
function withoutBilling(answer: { usage: object; id?: string }): object {
  return { ...answer, id: typeof answer.id, usage: Object.keys(answer.usage) };
}

/** Each call returns what its program sees. Only embeddings use the index of a batch. */
export const SDK_CALLS = {
  "OpenAI chat": ({ openai }, prompt) => openai.chat.completions.create(chat(prompt)),
  "OpenAI sampled chat": ({ openai }, prompt) =>
    openai.chat.completions.create({ ...chat(prompt), temperature: 1 }),
  "OpenAI streamed chat": async ({ openai }, prompt) =>
    await Array.fromAsync(await openai.chat.completions.create({ ...chat(prompt), stream: true })),
  "OpenAI response": async ({ openai }, input) => {
    const answer = await openai.responses.create({
      model: "m",
      temperature: 0,
      input,
      store: false,
    });
    return { ...answer, id: typeof answer.id };
  },
  "OpenAI stored response": async ({ openai }, input) => {
    const { id, ...rest } = await openai.responses.create({ model: "m", temperature: 0, input });
    await openai.responses.delete(id);
    return rest;
  },
  "OpenAI embeddings": async ({ openai }, prompt, index) =>
    withoutBilling(await openai.embeddings.create({ model: "e", input: batch(prompt, index) })),
  "Anthropic message": ({ anthropic }, prompt) =>
    anthropic.messages.create({ ...chat(prompt), max_tokens: 9 }),
  "Anthropic streamed message": ({ anthropic }, prompt) =>
    anthropic.messages.stream({ ...chat(prompt), max_tokens: 9 }).finalMessage(),
  "Mistral chat": ({ mistral }, prompt) => mistral.chat.complete(chat(prompt)),
  "Mistral streamed chat": async ({ mistral }, prompt) =>
    await Array.fromAsync(await mistral.chat.stream(chat(prompt))),
  "Mistral embeddings": async ({ mistral }, prompt, index) =>
    withoutBilling(await mistral.embeddings.create({ model: "e", inputs: batch(prompt, index) })),
} satisfies Record<string, (sdks: Sdks, prompt: string, index: number) => Promise<unknown>>;
export type SdkCall = keyof typeof SDK_CALLS;
