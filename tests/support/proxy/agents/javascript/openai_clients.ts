// The scenarios' clients for OpenAI's JavaScript SDK.
import OpenAI from "openai";
import type { BaseUrls } from "../suite_messages.ts";
import {
  type AgentClient,
  type AgentClients,
  API_KEY,
  type Jobs,
  STEPS_MAX,
  WEATHER,
  weather,
  WEATHER_SCHEMA,
} from "./agent_client.ts";

const model = "gpt-4o";

export function clients(urls: BaseUrls): AgentClients {
  const sdk = new OpenAI({ baseURL: `${urls.openai}/v1`, apiKey: API_KEY });
  return { chat: chatClient(sdk), responses: responsesClient(sdk) };
}

function chatClient({ chat: { completions } }: OpenAI): AgentClient {
  const requestOf = (content: string) => ({
    model,
    messages: [{ role: "user" as const, content }],
  });
  return {
    async ask(prompt, isStreamed) {
      const completion = isStreamed
        ? await completions.stream(requestOf(prompt)).finalChatCompletion()
        : await completions.create(requestOf(prompt));
      return completion.choices[0].message.content!;
    },
    async runTools(prompt, isStreamed) {
      const tool = { ...WEATHER, parameters: WEATHER_SCHEMA, parse: JSON.parse, function: weather };
      const tools = [{ type: "function" as const, function: tool }];
      const runner = isStreamed
        ? completions.runTools({ ...requestOf(prompt), tools, stream: true })
        : completions.runTools({ ...requestOf(prompt), tools });
      return (await runner.finalContent())!;
    },
  };
}

function textOf({ output }: OpenAI.Responses.Response): string {
  const parts = output.flatMap((item) => item.type === "message" ? item.content : []);
  return parts.map((part) => part.type === "output_text" ? part.text : "").join("");
}

function responsesClient(sdk: OpenAI): AgentClient {
  type Fields = Omit<OpenAI.Responses.ResponseCreateParamsNonStreaming, "stream">;
  const respond = (fields: Fields, isStreamed: boolean): Promise<OpenAI.Responses.Response> =>
    isStreamed
      ? sdk.responses.stream({ model, ...fields }).finalResponse()
      : sdk.responses.create({ model, ...fields });
  return {
    ask: async (input, isStreamed) => textOf(await respond({ input }, isStreamed)),
    async runTools(prompt, isStreamed) {
      const tools = [
        { type: "function" as const, ...WEATHER, parameters: WEATHER_SCHEMA, strict: true },
      ];
      let response = await respond({ input: prompt, tools }, isStreamed);
      for (let step = 0; step < STEPS_MAX && textOf(response) === ""; step++) {
        const input = response.output.filter((item) => item.type === "function_call")
          .map((call) => ({
            type: "function_call_output" as const,
            call_id: call.call_id,
            output: weather(JSON.parse(call.arguments)),
          }));
        response = await respond({ input, tools, previous_response_id: response.id }, isStreamed);
      }
      return textOf(response);
    },
    async converse(title, isStreamed) {
      const { id } = await sdk.conversations.create({ metadata: { title } });
      return async (input) => textOf(await respond({ input, conversation: id }, isStreamed));
    },
    jobs: backgroundJobs(sdk),
    async upload(name, text) {
      const { id } = await sdk.files.create({ file: new File([text], name), purpose: "user_data" });
      return {
        async ask(prompt, isStreamed) {
          const content = [
            { type: "input_text" as const, text: prompt },
            { type: "input_file" as const, file_id: id },
          ];
          return textOf(await respond({ input: [{ role: "user", content }] }, isStreamed));
        },
        storage: { describe: () => sdk.files.retrieve(id), remove: () => sdk.files.delete(id) },
      };
    },
    async startBatch(prompts) {
      const endpoint = "/v1/responses";
      const lines = prompts.map((input, index) =>
        JSON.stringify({
          custom_id: `r${index}`,
          method: "POST",
          url: endpoint,
          body: { model, input },
        })
      );
      const file = new File([lines.join("\n")], "batch.jsonl");
      const { id: input_file_id } = await sdk.files.create({ file, purpose: "batch" });
      const { id } = await sdk.batches.create({
        input_file_id,
        endpoint,
        completion_window: "24h",
      });
      return {
        hasEnded: async () => (await sdk.batches.retrieve(id)).status === "completed",
        async results() {
          const output = await sdk.files.content((await sdk.batches.retrieve(id)).output_file_id!);
          const results = (await output.text()).trim().split("\n");
          return results.map((line) => textOf(JSON.parse(line).response.body));
        },
      };
    },
  };
}

function backgroundJobs({ responses }: OpenAI): Jobs {
  return {
    canStream: true,
    async start(input, isStreamed) {
      const request = { model, input, background: true };
      if (!isStreamed) return (await responses.create(request)).id;
      for await (const event of await responses.create({ ...request, stream: true })) {
        if (event.type === "response.created") return event.response.id;
      }
      throw new Error("the stream has no response.created");
    },
    cancel: (id) => responses.cancel(id),
    async poll(id) {
      const response = await responses.retrieve(id);
      return { status: response.status!, text: textOf(response) };
    },
  };
}
