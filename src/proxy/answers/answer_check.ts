// Decides whether an answer with status 200 is complete, and finds its token count.
//
// Servers report failures inside such answers, and vLLM ends an aborted stream with `[DONE]`. An
// answer therefore counts only if it ends in a way that is known to be good. It is only inspected
// here; clients get its original bytes.
import { createParser, type EventSourceParser } from "eventsource-parser";
import { jsonErrorOffset } from "../../bytes/json_syntax.ts";
import {
  elementsOf,
  isObject,
  membersOf,
  parseJson,
  shortValue,
  type Span,
  typeOf,
  wholeSpan,
} from "../json_spans.ts";
import { FIELDS_MAX } from "../proxy_limits.ts";
import type { Api } from "../request_kind.ts";

type JsonObject = Record<string, unknown>;

const JSON_TYPE = /^application\/json/i;
/** The reasons with which a complete answer ends, in lower case. */
const GOOD_REASONS: Partial<Record<Api, readonly string[]>> = {
  completions: [
    ...["stop", "length", "tool_calls", "function_call", "content_filter"], // OpenAI
    ...["eos", "eos_token", "stop_sequence", "model_length"], // Together, TGI and Mistral
    ...["end_turn", "max_tokens", "tool_use"], // gateways to Anthropic
  ],
  messages: [
    ...["end_turn", "max_tokens", "stop_sequence", "tool_use"],
    ...["refusal", "model_context_window_exceeded"],
  ],
};
/** Reasons that plainly report a failure, and so need no explanation in the log. */
const FAILED_REASONS: readonly string[] = ["abort", "error"];
const REASON_LENGTH_MAX = 64;
/** The fields in which rerankers return their list. */
const RANKING_FIELDS: readonly string[] = ["results", "data", "rankings", "output"];
const FAILED_EVENTS: readonly unknown[] = ["error", "response.failed", "response.incomplete"];

export class AnswerCheck {
  /** Whether the answer reports a failure, or is malformed. */
  hasFailed = false;
  /** Whether the final event, after which clients stop reading, has arrived. */
  hasLastEvent = false;
  /** Whether the model server says that it keeps the response. Null until a response is read. */
  isKept: boolean | null = null;
  /** The answer's finish reason as JSON, if it is not known. */
  unknownReason: string | null = null;
  readonly #api: Api;
  readonly #choicesMin: number;
  readonly #decoder = new TextDecoder();
  readonly #parser: EventSourceParser;
  /** Whether each choice has finished, by its index. A message is a single choice. */
  readonly #choices = new Map<unknown, boolean>();
  readonly #usage: JsonObject = {};

  /** `choicesMin` is the request's `n`. */
  constructor(api: Api, choicesMin = 1) {
    this.#api = api;
    this.#choicesMin = api === "completions" ? choicesMin : api === "messages" ? 1 : 0;
    this.#parser = createParser({
      onEvent: ({ event, data }) => this.#readEvent(event, data),
      // For example the `error:` field of llama.cpp.
      onError: () => this.hasFailed = true,
    });
  }

  get tokens(): number {
    return tokenCount(this.#usage);
  }

  /** Takes the next bytes of an event stream. */
  feed(piece: Uint8Array): void {
    this.#parser.feed(this.#decoder.decode(piece, { stream: true }));
  }

  /** Call after the last `feed()`. */
  isStreamComplete(): boolean {
    // A last event without its closing blank line still counts, but fails the check if it is
    // truncated.
    this.#parser.feed("\n\n");
    return !this.hasFailed && this.hasLastEvent && this.#haveChoicesFinished();
  }

  /** Whether the stream has so far neither finished nor reported a failure. */
  get isMidway(): boolean {
    const hasFinished = this.#api === "completions" && this.#haveChoicesFinished();
    return !this.hasFailed && !this.hasLastEvent && !hasFinished;
  }

  /**
   * Whether a whole body is a complete answer. On a path of `--proxy-cache-path`, only a body with
   * a JSON content type is checked.
   */
  isBodyComplete(body: Uint8Array, contentType: string): boolean {
    const api = this.#api;
    if (api === "custom" && !JSON_TYPE.test(contentType)) return true;
    if (jsonErrorOffset(body) >= 0) return false;
    const span = wholeSpan(body), answer = outline(body, span);
    // An answer need not be an object: Text Embeddings Inference answers a rerank with an array.
    if (answer === null) {
      return api === "custom" || api === "rerank" && typeOf(body, span) === "array";
    }
    this.#read(answer);
    if (api === "responses") this.isKept = answer.store === true;
    if (api === "responses" && answer.status !== "completed") return false;
    if (api === "rerank" && !RANKING_FIELDS.some((name) => answer[name])) return false;
    return !this.hasFailed && this.#haveChoicesFinished();
  }

  #haveChoicesFinished(): boolean {
    const finished = [...this.#choices.values()];
    return finished.length >= this.#choicesMin && !finished.includes(false);
  }

  #readEvent(name: string | undefined, data: string): void {
    if (data.trim() === "[DONE]") {
      this.hasLastEvent ||= this.#api === "completions";
      this.hasFailed ||= !this.hasLastEvent || !this.#haveChoicesFinished();
      return;
    }
    const event = parseJson(data);
    if (event === undefined || name === "error") this.hasFailed = true;
    if (!isObject(event)) return;
    this.#read(event);
    const type = event.type ?? name;
    if (this.#api === "messages") this.hasLastEvent ||= type === "message_stop";
    if (this.#api === "responses" && isObject(event.response)) {
      this.isKept ||= event.response.store === true;
    }
    if (this.#api === "responses" && type === "response.completed") {
      this.hasLastEvent = true;
      this.hasFailed ||= !isObject(event.response) || event.response.status !== "completed";
    }
  }

  /** Reads a whole answer, or one event. */
  #read(part: JsonObject): void {
    if ((part.error ?? null) !== null || FAILED_EVENTS.includes(part.type ?? part.object)) {
      this.hasFailed = true;
    }
    for (const holder of [part, part.message, part.response]) {
      if (isObject(holder) && isObject(holder.usage)) Object.assign(this.#usage, holder.usage);
    }
    if (this.#api === "messages") {
      this.#readReason(0, (isObject(part.delta) ? part.delta : part).stop_reason);
    } else if (Array.isArray(part.choices)) {
      part.choices.filter(isObject).forEach(({ index, finish_reason: reason }, position) =>
        this.#readReason(index ?? position, reason)
      );
    }
  }

  #readReason(choice: unknown, reason: unknown): void {
    const name = typeof reason === "string" ? reason.toLowerCase() : "";
    const good = GOOD_REASONS[this.#api];
    this.hasFailed ||= FAILED_REASONS.includes(name);
    if (good === undefined) return;
    this.#choices.set(choice, this.#choices.get(choice) === true || Boolean(reason));
    if (!reason || this.hasFailed || good.includes(name)) return;
    this.hasFailed = true;
    this.unknownReason = JSON.stringify(reason).slice(0, REASON_LENGTH_MAX);
  }
}

/**
 * Returns an object with `{}` in place of its long values, or null if the span is no object.
 * Parsing all of an answer would take several times its size.
 */
function outline(body: Uint8Array, span: Span, isChoice = false): JsonObject | null {
  const entries = membersOf(body, span, FIELDS_MAX)?.map((member) => {
    const value = member.name === "choices" && !isChoice
      ? elementsOf(body, member, FIELDS_MAX)?.map((choice) => outline(body, choice, true))
      : shortValue(body, member);
    return [member.name, value === undefined ? {} : value];
  });
  return entries === undefined ? null : Object.fromEntries(entries);
}

/** Returns the tokens of a `usage` object of OpenAI or Anthropic, or 0 if it has none. */
export function tokenCount(usage: unknown): number {
  const sum = (...names: string[]) =>
    names.map((name) => isObject(usage) ? usage[name] : 0)
      .reduce(
        (all: number, each) => Number.isSafeInteger(each) ? all + Math.abs(each as number) : all,
        0,
      );
  return sum("total_tokens") || sum("prompt_tokens", "completion_tokens") ||
    sum("input_tokens", "output_tokens", "cache_creation_input_tokens", "cache_read_input_tokens");
}
