// Anthropic's Messages API, simulated with tool calls, containers and threads.
import { namedEvent } from "../../providers/routes.ts";
import {
  type AgentModel,
  ApiError,
  type Json,
  randomId,
  Resources,
  type Turn,
} from "./agent_model.ts";
import { eventStream, halves } from "./api_answers.ts";

const USAGE = { input_tokens: 10, output_tokens: 5 };
const MESSAGE = { type: "message", role: "assistant", stop_sequence: null, usage: USAGE };

export class AnthropicMessages {
  readonly #calls = new Resources<string>("toolu_");
  /** The transcript and tools up to each message, from which a thread continues. */
  readonly #messages = new Resources<{ turns: Turn[]; tools: Json[] }>("msg_");
  /** A container keeps the earlier questions, in place of the files that code would write. */
  readonly #containers = new Resources<Turn[]>("container_");

  constructor(readonly model: AgentModel, readonly files: Resources<string>) {}

  answer(request: Json): Response {
    if (!request.stream) return Response.json(this.create(request));
    try {
      return eventStream(eventsOf(this.create(request)));
    } catch (error) {
      if (!(error instanceof ApiError) || error.status !== 529) throw error;
      const message = { ...MESSAGE, id: randomId("msg_"), model: request.model, content: [] };
      return eventStream([
        namedEvent("message_start", { message }),
        namedEvent("error", { error: { type: "overloaded_error", message: error.message } }),
      ]);
    }
  }

  create(request: Json): Json {
    const { thread } = request;
    const isContinued = thread?.type === "continue";
    const previous = isContinued ? this.#messages.get(thread.previous_message_id) : undefined;
    const tools = request.tools ?? previous?.tools ?? [];
    const runsCode = tools.some(({ name }: Json) => name === "code_execution");
    const containerId = request.container ?? (runsCode ? this.#containers.add([]) : null);
    const history = containerId === null ? [] : this.#containers.get(containerId);
    const turns: Turn[] = [
      ...previous?.turns ?? history,
      ...request.messages.flatMap((message: Json) => this.#turnsOf(message)),
    ];
    const { text, cities } = this.model.reply(turns, tools.length > 0 && !runsCode);
    const calls = cities.map((city) => (
      { type: "tool_use", id: this.#calls.add(city), name: "weather", input: { city } }
    ));
    turns.push(...this.#turnsOf({ role: "assistant", content: calls }));
    history.splice(0, Infinity, ...turns);
    return {
      ...MESSAGE,
      id: this.#messages.add({ turns, tools }),
      model: request.model,
      content: calls.length > 0 ? calls : [{ type: "text", text }],
      stop_reason: calls.length > 0 ? "tool_use" : "end_turn",
      container: containerId && { id: containerId, expires_at: "2100-01-01T00:00:00Z" },
    };
  }

  #turnsOf({ role, content }: Json): Turn[] {
    const blocks = (type: string): Json[] =>
      typeof content === "string" ? [] : content.filter((block: Json) => block.type === type);
    if (role === "assistant") {
      return blocks("tool_use").map(({ id }) => {
        this.#calls.get(id);
        return { kind: "call", id };
      });
    }
    const results = blocks("tool_result").map((block): Turn => (
      { kind: "result", id: block.tool_use_id, text: this.#textOf(block.content) }
    ));
    return results.length > 0 ? results : [{ kind: "question", text: this.#textOf(content) }];
  }

  #textOf(content: Json): string {
    if (typeof content === "string") return content;
    return content.map((block: Json) => block.text ?? this.files.get(block.source.file_id))
      .join(" ");
  }
}

function* eventsOf({ content, stop_reason, ...message }: Json): Generator<string> {
  yield namedEvent("message_start", { message: { ...message, content: [], stop_reason: null } });
  for (const [index, block] of content.entries()) {
    const isText = block.type === "text";
    const content_block = isText ? { ...block, text: "" } : { ...block, input: {} };
    yield namedEvent("content_block_start", { index, content_block });
    for (const half of halves(isText ? block.text : JSON.stringify(block.input))) {
      const delta = isText
        ? { type: "text_delta", text: half }
        : { type: "input_json_delta", partial_json: half };
      yield namedEvent("content_block_delta", { index, delta });
    }
    yield namedEvent("content_block_stop", { index });
  }
  const delta = { stop_reason, stop_sequence: null, container: message.container };
  yield namedEvent("message_delta", { delta, usage: USAGE });
  yield namedEvent("message_stop", {});
}
