// The scenarios' clients for Vercel AI. It has no background jobs.
import { createAnthropic } from "@ai-sdk/anthropic";
import { createGoogleGenerativeAI } from "@ai-sdk/google";
import { createOpenAI } from "@ai-sdk/openai";
import {
  experimental_getBatchResults as getBatchResults,
  experimental_getBatchStatus as getBatchStatus,
  experimental_startBatch as startBatch,
  generateText,
  type LanguageModel,
  stepCountIs,
  streamText,
  tool,
  uploadFile,
} from "ai";
import OpenAI from "openai";
import { z } from "zod";
import type { BaseUrls } from "../suite_messages.ts";
import {
  type AgentClient,
  type AgentClients,
  API_KEY,
  STEPS_MAX,
  WEATHER,
  weather,
} from "./agent_client.ts";

type Provider = ReturnType<
  typeof createOpenAI | typeof createAnthropic | typeof createGoogleGenerativeAI
>;
type Call = Parameters<typeof generateText>[0] & Parameters<typeof streamText>[0];

const inputSchema = z.object({ city: z.string() });
const TOOLS = {
  weather: tool({ description: WEATHER.description, inputSchema, execute: weather }),
};
const GPT = "gpt-4o";
const CLAUDE = "claude-opus-4-6";

export function clients(urls: BaseUrls): AgentClients {
  const apiKey = API_KEY;
  const openaiOptions = { apiKey, baseURL: `${urls.openai}/v1` };
  const openai = createOpenAI(openaiOptions);
  const anthropic = createAnthropic({ apiKey, baseURL: `${urls.anthropic}/v1` });
  const google = createGoogleGenerativeAI({ apiKey, baseURL: `${urls.gemini}/v1beta` });
  return {
    "openai chat": modelClient(openai.chat(GPT)),
    "openai responses": {
      ...providerClient(openai, GPT),
      async converse(title, isStreamed) {
        const { id } = await new OpenAI(openaiOptions).conversations.create({
          metadata: { title },
        });
        const call = { model: openai(GPT), providerOptions: { openai: { conversation: id } } };
        return async (prompt) => (await send({ ...call, prompt }, isStreamed)).text;
      },
    },
    "anthropic": {
      ...providerClient(anthropic, CLAUDE),
      hasOverloadEvents: true,
      converse(_title, isStreamed) {
        const tools = { code_execution: anthropic.tools.codeExecution_20250825() };
        let providerOptions = {};
        return async (prompt) => {
          const call = { model: anthropic(CLAUDE), prompt, tools, providerOptions };
          const { text, providerMetadata } = await send(call, isStreamed);
          const { id } = providerMetadata!.anthropic.container as { id: string };
          providerOptions = { anthropic: { container: { id } } };
          return text;
        };
      },
    },
    "google": providerClient(google, "gemini-2.5-flash"),
  };
}

async function send(call: Call, isStreamed: boolean) {
  if (!isStreamed) return await generateText(call);
  // A stream reports its errors as parts, and by default also prints them.
  const result = streamText({ ...call, onError() {} });
  for await (const part of result.fullStream) if (part.type === "error") throw part.error;
  return { text: await result.text, providerMetadata: await result.providerMetadata };
}

function modelClient(model: LanguageModel): AgentClient {
  const loop = { model, tools: TOOLS, stopWhen: stepCountIs(STEPS_MAX) };
  return {
    ask: async (prompt, isStreamed) => (await send({ model, prompt }, isStreamed)).text,
    runTools: async (prompt, isStreamed) => (await send({ ...loop, prompt }, isStreamed)).text,
  };
}

function providerClient(provider: Provider, modelId: string): AgentClient {
  const model = provider(modelId);
  return {
    ...modelClient(model),
    async upload(filename, text) {
      const mediaType = "text/plain";
      const data = new TextEncoder().encode(text);
      const file = await uploadFile({ api: provider.files(), data, mediaType, filename });
      return {
        async ask(prompt, isStreamed) {
          const content = [
            { type: "text" as const, text: prompt },
            { type: "file" as const, data: file.providerReference, mediaType },
          ];
          return (await send({ model, messages: [{ role: "user", content }] }, isStreamed)).text;
        },
      };
    },
    async startBatch(prompts) {
      const requests = prompts.map((prompt, index) => (
        { type: "text" as const, id: `r${index}`, model: modelId, prompt }
      ));
      const batch = await startBatch({ provider, requests });
      return {
        hasEnded: async () => (await getBatchStatus({ provider, batch })).status === "completed",
        results: () =>
          Array.fromAsync(
            getBatchResults({ provider, batch }),
            (result) => "text" in result ? result.text : JSON.stringify(result),
          ),
      };
    },
  };
}
