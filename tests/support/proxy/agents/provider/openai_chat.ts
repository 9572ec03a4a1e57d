// OpenAI's chat completions, simulated with tool calls.
import { type AgentModel, type Json, randomId, Resources, type Turn } from "./agent_model.ts";
import { dataEvent, eventStream, halves } from "./api_answers.ts";

const USAGE = { prompt_tokens: 10, completion_tokens: 5, total_tokens: 15 };

export class OpenAiChat {
  readonly #calls = new Resources<string>("call_");

  constructor(readonly model: AgentModel) {}

  answer(request: Json): Response {
    const turns = request.messages.flatMap((message: Json) => this.#turnsOf(message));
    const { text, cities } = this.model.reply(turns, request.tools?.length > 0);
    const calls = cities.map((city) => ({
      id: this.#calls.add(city),
      type: "function",
      function: { name: "weather", arguments: JSON.stringify({ city }) },
    }));
    const hasCalls = calls.length > 0;
    const finish_reason = hasCalls ? "tool_calls" : "stop";
    const common = { id: randomId("chatcmpl-"), created: 1, model: request.model };
    if (!request.stream) {
      const fields = hasCalls ? { content: null, tool_calls: calls } : { content: text };
      const choices = [{ index: 0, message: { role: "assistant", ...fields }, finish_reason }];
      return Response.json({ ...common, object: "chat.completion", choices, usage: USAGE });
    }
    const chunk = (delta: object, finish_reason: string | null = null) => {
      const choices = [{ index: 0, delta, finish_reason }];
      return dataEvent({ ...common, object: "chat.completion.chunk", choices });
    };
    return eventStream([
      chunk({ role: "assistant" }),
      ...hasCalls
        ? calls.map((call, index) => chunk({ tool_calls: [{ index, ...call }] }))
        : halves(text).map((content) => chunk({ content })),
      chunk({}, finish_reason),
      "data: [DONE]\n\n",
    ]);
  }

  #turnsOf({ role, content, tool_calls, tool_call_id }: Json): Turn[] {
    if (role === "user") return [{ kind: "question", text: textOf(content) }];
    if (role === "tool") return [{ kind: "result", id: tool_call_id, text: textOf(content) }];
    return (tool_calls ?? []).map(({ id }: Json) => {
      this.#calls.get(id);
      return { kind: "call", id };
    });
  }
}

function textOf(content: Json): string {
  return typeof content === "string" ? content : content.map(({ text }: Json) => text).join(" ");
}
