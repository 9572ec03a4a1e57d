// OpenAI's Responses API, simulated with stored items, conversations and background jobs.
import { namedEvent } from "../../providers/routes.ts";
import { type AgentModel, Job, type Json, randomId, Resources, type Turn } from "./agent_model.ts";
import { eventStream, halves } from "./api_answers.ts";

const USAGE = { input_tokens: 10, output_tokens: 5, total_tokens: 15 };

interface StoredResponse {
  readonly request: Json;
  /** The transcript, including the output. */
  readonly turns: readonly Turn[];
  readonly job: Job<Json[]>;
}

export class OpenAiResponses {
  readonly conversations = new Resources<Turn[]>("conv_");
  readonly #responses = new Resources<StoredResponse>("resp_");
  readonly #callItems = new Resources<{ call_id: string }>("fc_");

  constructor(readonly model: AgentModel, readonly files: Resources<string>) {}

  answer(request: Json): Response {
    const id = this.create(request);
    return request.stream ? eventStream(this.#events(id)) : Response.json(this.view(id));
  }

  /** Stores a response, and returns its ID. */
  create(request: Json): string {
    const { conversation, previous_response_id: previousId, input } = request;
    const history = conversation ? this.conversations.get(conversation.id ?? conversation) : [];
    const items = typeof input === "string" ? [{ role: "user", content: input }] : input;
    const turns: Turn[] = [
      ...previousId ? this.#responses.get(previousId).turns : history,
      ...items.flatMap((item: Json) => this.#turnsOf(item)),
    ];
    const { text, cities } = this.model.reply(turns, request.tools?.length > 0);
    const calls = cities.map((city) => this.#callItem(city));
    turns.push(...calls.flatMap((call) => this.#turnsOf(call)));
    history.splice(0, Infinity, ...turns);
    const job = new Job(calls.length > 0 ? calls : [messageItem(text)]);
    if (!request.background) job.status = "completed";
    return this.#responses.add({ request, turns, job });
  }

  jobOf(id: string): Job<Json[]> {
    return this.#responses.get(id).job;
  }

  view(id: string): Json {
    const { request, job: { status, result } } = this.#responses.get(id);
    return {
      id,
      object: "response",
      created_at: 1,
      model: request.model,
      background: request.background ?? false,
      status,
      error: null,
      output: status === "completed" ? result : [],
      usage: USAGE,
    };
  }

  /** The stream of a background job stays open until the job ends. */
  async *#events(id: string): AsyncGenerator<string> {
    let sequence_number = 0;
    const event = (type: string, fields: object) =>
      namedEvent(`response.${type}`, { sequence_number: sequence_number++, ...fields });
    const job = this.jobOf(id);
    const status = job.status === "queued" ? "queued" : "in_progress";
    yield event("created", { response: { ...this.view(id), status, output: [] } });
    if (job.status !== "completed") await job.ended;
    if (job.status === "cancelled") return;
    for (const [output_index, item] of job.result.entries()) {
      const position = { item_id: item.id, output_index };
      if (item.type === "function_call") {
        yield event("output_item.added", { output_index, item: { ...item, arguments: "" } });
        yield event("function_call_arguments.delta", { ...position, delta: item.arguments });
      } else {
        const [part] = item.content;
        const inPart = { ...position, content_index: 0 };
        yield event("output_item.added", { output_index, item: { ...item, content: [] } });
        yield event("content_part.added", { ...inPart, part: { ...part, text: "" } });
        for (const delta of halves(part.text)) {
          yield event("output_text.delta", { ...inPart, delta });
        }
      }
      yield event("output_item.done", { output_index, item });
    }
    yield event("completed", { response: this.view(id) });
  }

  #callItem(city: string): Json {
    const call_id = randomId("call_");
    return {
      type: "function_call",
      id: this.#callItems.add({ call_id }),
      call_id,
      name: "weather",
      arguments: JSON.stringify({ city }),
      status: "completed",
    };
  }

  #turnsOf(item: Json): Turn[] {
    switch (item.type) {
      case "function_call":
      case "item_reference":
        return [{ kind: "call", id: (item.id ? this.#callItems.get(item.id) : item).call_id }];
      case "function_call_output":
        return [{ kind: "result", id: item.call_id, text: this.#textOf(item.output) }];
      default:
        return item.role === "user" ? [{ kind: "question", text: this.#textOf(item.content) }] : [];
    }
  }

  #textOf(content: Json): string {
    if (typeof content === "string") return content;
    return content.map((part: Json) => part.text ?? this.files.get(part.file_id)).join(" ");
  }
}

function messageItem(text: string): Json {
  const content = [{ type: "output_text", text, annotations: [] }];
  return { type: "message", id: randomId("msg_"), role: "assistant", status: "completed", content };
}
