// The scenarios' clients for Gemini's JavaScript SDK.
import {
  type CallableTool,
  createPartFromUri,
  type GenerateContentParameters,
  type GenerateContentResponse,
  GoogleGenAI,
} from "@google/genai";
import type { BaseUrls } from "../suite_messages.ts";
import {
  type AgentClient,
  type AgentClients,
  API_KEY,
  type Jobs,
  WEATHER,
  weather,
  WEATHER_SCHEMA,
} from "./agent_client.ts";

const model = "gemini-2.5-flash";

/** The SDK runs the loop itself for a tool of this form. */
const WEATHER_TOOL: CallableTool = {
  tool: () =>
    Promise.resolve({
      functionDeclarations: [{ ...WEATHER, parametersJsonSchema: WEATHER_SCHEMA }],
    }),
  callTool: (calls) =>
    Promise.resolve(calls.map(({ args }) => {
      const response = { output: weather(args as { city: string }) };
      return { functionResponse: { name: WEATHER.name, response } };
    })),
};

export function clients(urls: BaseUrls): AgentClients {
  // This SDK retries only if it is asked to.
  const retryOptions = { attempts: 3, initialDelay: 0.01, jitter: 0.01 };
  const httpOptions = { baseUrl: urls.gemini, retryOptions };
  const sdk = new GoogleGenAI({ apiKey: API_KEY, httpOptions });
  return { content: contentClient(sdk), interactions: { jobs: backgroundJobs(sdk) } };
}

function textOf({ candidates }: GenerateContentResponse): string {
  return (candidates?.[0].content?.parts ?? []).map(({ text }) => text ?? "").join("");
}

async function joined(chunks: AsyncIterable<GenerateContentResponse>): Promise<string> {
  return (await Array.fromAsync(chunks, textOf)).join("");
}

function contentClient({ models, chats, files, batches }: GoogleGenAI): AgentClient {
  async function generate(fields: Omit<GenerateContentParameters, "model">, isStreamed: boolean) {
    if (isStreamed) return await joined(await models.generateContentStream({ model, ...fields }));
    return textOf(await models.generateContent({ model, ...fields }));
  }
  return {
    ask: (contents, isStreamed) => generate({ contents }, isStreamed),
    runTools: (contents, isStreamed) =>
      generate({ contents, config: { tools: [WEATHER_TOOL] } }, isStreamed),
    converse(_title, isStreamed) {
      const chat = chats.create({ model });
      return async (message) =>
        isStreamed
          ? await joined(await chat.sendMessageStream({ message }))
          : textOf(await chat.sendMessage({ message }));
    },
    async upload(displayName, text) {
      const mimeType = "text/plain";
      const file = await files.upload({
        file: new Blob([text]),
        config: { displayName, mimeType },
      });
      const name = file.name!;
      return {
        ask: (prompt, isStreamed) =>
          generate({ contents: [prompt, createPartFromUri(file.uri!, mimeType)] }, isStreamed),
        storage: { describe: () => files.get({ name }), remove: () => files.delete({ name }) },
      };
    },
    async startBatch(prompts) {
      const src = prompts.map((contents) => ({ contents }));
      const name = (await batches.create({ model, src })).name!;
      return {
        hasEnded: async () => (await batches.get({ name })).state === "JOB_STATE_SUCCEEDED",
        async results() {
          const { dest } = await batches.get({ name });
          return dest!.inlinedResponses!.map(({ response }) => textOf(response!));
        },
      };
    },
  };
}

function backgroundJobs({ interactions }: GoogleGenAI): Jobs {
  return {
    canStream: false,
    start: async (input) => (await interactions.create({ model, input, background: true })).id,
    cancel: (id) => interactions.cancel(id),
    async poll(id) {
      const { status, output_text } = await interactions.get(id);
      return { status, text: output_text ?? "" };
    },
  };
}
