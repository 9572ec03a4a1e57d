// The scenarios' clients for Anthropic's JavaScript SDK.
import Anthropic from "@anthropic-ai/sdk";
import { betaTool } from "@anthropic-ai/sdk/helpers/beta/json-schema";
import type { BaseUrls } from "../suite_messages.ts";
import {
  type AgentClient,
  type AgentClients,
  API_KEY,
  WEATHER,
  weather,
  WEATHER_SCHEMA,
} from "./agent_client.ts";

type Request = Omit<Anthropic.Beta.Messages.MessageCreateParamsNonStreaming, "stream">;

export function clients(urls: BaseUrls): AgentClients {
  const sdk = new Anthropic({ baseURL: urls.anthropic, apiKey: API_KEY });
  return { messages: messagesClient(sdk), threads: threadsClient(sdk) };
}

function requestOf<Content>(content: Content) {
  const messages = [{ role: "user" as const, content }];
  return { model: "claude-opus-4-6", max_tokens: 100, messages };
}

function textOf({ content }: { content: readonly { type: string; text?: string }[] }): string {
  return content.map(({ text }) => text ?? "").join("");
}

function send({ beta }: Anthropic, request: Request, isStreamed: boolean) {
  return isStreamed ? beta.messages.stream(request).finalMessage() : beta.messages.create(request);
}

function messagesClient(sdk: Anthropic): AgentClient {
  return {
    hasOverloadEvents: true,
    async ask(prompt, isStreamed) {
      if (isStreamed) return await sdk.messages.stream(requestOf(prompt)).finalText();
      return textOf(await sdk.messages.create(requestOf(prompt)));
    },
    async runTools(prompt, stream) {
      const run = (input: unknown) => weather(input as { city: string });
      const tools = [betaTool({ ...WEATHER, inputSchema: WEATHER_SCHEMA, run })];
      return textOf(await sdk.beta.messages.toolRunner({ ...requestOf(prompt), tools, stream }));
    },
    converse(_title, isStreamed) {
      const tools = [{ type: "code_execution_20250825", name: "code_execution" } as const];
      let container: string | null = null;
      return async (text) => {
        const message = await send(sdk, { ...requestOf(text), tools, container }, isStreamed);
        container = message.container!.id;
        return textOf(message);
      };
    },
    async upload(name, text) {
      const { files } = sdk.beta;
      const { id } = await files.upload({ file: new File([text], name, { type: "text/plain" }) });
      return {
        async ask(prompt, isStreamed) {
          const document = { type: "document", source: { type: "file", file_id: id } } as const;
          const content = [{ type: "text" as const, text: prompt }, document];
          return textOf(await send(sdk, requestOf(content), isStreamed));
        },
        storage: { describe: () => files.retrieveMetadata(id), remove: () => files.delete(id) },
      };
    },
    async startBatch(prompts) {
      const { batches } = sdk.messages;
      const { id } = await batches.create({
        requests: prompts.map((text, index) => ({
          custom_id: `r${index}`,
          params: requestOf(text),
        })),
      });
      return {
        hasEnded: async () => (await batches.retrieve(id)).processing_status === "ended",
        results: async () =>
          await Array.fromAsync(
            await batches.results(id),
            ({ result }) => result.type === "succeeded" ? textOf(result.message) : result.type,
          ),
      };
    },
  };
}

function threadsClient(sdk: Anthropic): AgentClient {
  return {
    converse(_title, isStreamed) {
      let thread: NonNullable<Request["thread"]> = { type: "create" };
      return async (text) => {
        const message = await send(sdk, { ...requestOf(text), thread }, isStreamed);
        thread = { type: "continue", previous_message_id: message.id };
        return textOf(message);
      };
    },
  };
}
