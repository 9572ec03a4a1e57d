// The scenarios' clients for LangChain.js. It has no uploads, batches or background jobs.
import { ChatAnthropic } from "@langchain/anthropic";
import type { BaseChatModel } from "@langchain/core/language_models/chat_models";
import type { AIMessageChunk } from "@langchain/core/messages";
import type { Runnable } from "@langchain/core/runnables";
import { ChatGoogle } from "@langchain/google";
import { ChatGoogleGenerativeAI } from "@langchain/google-genai";
import { ChatOpenAI } from "@langchain/openai";
import { createAgent, tool } from "langchain";
import OpenAI from "openai";
import { z } from "zod";
import type { BaseUrls } from "../suite_messages.ts";
import { type AgentClient, type AgentClients, API_KEY, WEATHER, weather } from "./agent_client.ts";

const TOOLS = [tool(weather, { ...WEATHER, schema: z.object({ city: z.string() }) })];

export function clients(urls: BaseUrls): AgentClients {
  const apiKey = API_KEY;
  const baseURL = `${urls.openai}/v1`;
  const openai = { apiKey, model: "gpt-4o", configuration: { baseURL } };
  const responses = { ...openai, useResponsesApi: true };
  const gemini = { apiKey, model: "gemini-2.5-flash" };
  const anthropic = new ChatAnthropic({
    apiKey,
    model: "claude-opus-4-6",
    maxTokens: 100,
    anthropicApiUrl: urls.anthropic,
  });
  return {
    "openai chat": modelClient(new ChatOpenAI(openai)),
    "openai responses": {
      ...modelClient(new ChatOpenAI(responses)),
      async converse(title, isStreamed) {
        const { conversations } = new OpenAI({ apiKey, baseURL });
        const { id } = await conversations.create({ metadata: { title } });
        const model = new ChatOpenAI({ ...responses, modelKwargs: { conversation: id } });
        return async (text) => (await send(model, text, isStreamed)).text;
      },
    },
    "anthropic": {
      ...modelClient(anthropic),
      hasOverloadEvents: true,
      converse(_title, isStreamed) {
        const tools = [{ type: "code_execution_20250825", name: "code_execution" }];
        let options = {};
        return async (text) => {
          const message = await send(anthropic.bindTools(tools, options), text, isStreamed);
          const { container } = { ...message.additional_kwargs, ...message.response_metadata };
          options = { container: (container as { id: string }).id };
          return message.text;
        };
      },
    },
    "google-genai": modelClient(new ChatGoogleGenerativeAI({ ...gemini, baseUrl: urls.gemini })),
    "google": modelClient(new ChatGoogle({ ...gemini, endpoint: urls.gemini })),
  };
}

async function send(model: Runnable<string, AIMessageChunk>, text: string, isStreamed: boolean) {
  if (!isStreamed) return await model.invoke(text);
  const chunks = await Array.fromAsync(await model.stream(text));
  return chunks.reduce((message, chunk) => message.concat(chunk));
}

function modelClient(model: BaseChatModel): AgentClient {
  return {
    ask: async (prompt, isStreamed) => (await send(model, prompt, isStreamed)).text,
    async runTools(content, isStreamed) {
      const agent = createAgent({ model, tools: TOOLS });
      const input = { messages: [{ role: "user", content }] };
      if (!isStreamed) return (await agent.invoke(input)).messages.at(-1)!.text;
      const events = await Array.fromAsync(await agent.stream(input, { streamMode: "messages" }));
      return events.map(([message]) => message.type === "ai" ? message.text : "").join("");
    },
  };
}
