// Decides whether an answer with status 200 is complete, and finds its token count.
//
// Servers report failures inside such answers, and vLLM ends an aborted stream with `[DONE]`. An
// answer therefore counts only if it ends in a way that is known to be good. It is only inspected
// here; clients get its original bytes.
import { createParser } from "eventsource-parser";
import { jsonErrorOffset } from "../../bytes/json_syntax.ts";
import { type Api, type JsonObject, tokenCount, usageFields } from "../apis/api.ts";
import { LISTED } from "../apis/api_table.ts";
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
import { FIELDS_MAX, INPUTS_MAX } from "../proxy_limits.ts";

const JSON_TYPE = /^application\/json/i;
const EVENT_STREAM = /^text\/event-stream/i;
const LINE_STREAM = /^application\/(?:x-)?(?:ndjson|jsonl)/i;
const OTHER_STREAM = /^application\/(?:x-)?(?:json-seq|stream\+json)|eventstream/i;
/** Reasons that plainly report a failure, and so need no explanation in the log. */
const FAILED_REASONS: readonly string[] = ["abort", "error", "failed", "incomplete"];
const REASON_LENGTH_MAX = 64;
const FAILED_EVENTS: readonly unknown[] = ["error", "response.failed", "response.incomplete"];
const DONE = "[DONE]";

export function isStreamType(type: string): boolean {
  return EVENT_STREAM.test(type) || LINE_STREAM.test(type) || OTHER_STREAM.test(type);
}

export class AnswerCheck {
  /** Whether the answer reports a failure, or is malformed. */
  hasFailed = false;
  /** Whether the final event, after which clients stop reading, has arrived. */
  hasLastEvent = false;
  /** Whether the model server says that it keeps the response. Null until a response is read. */
  isKept: boolean | null = null;
  /** The answer's finish reason as JSON, if it is not known. */
  unknownReason: string | null = null;
  /** The events of a stream so far. Comments, which only keep a connection open, do not count. */
  eventCount = 0;
  readonly #api: Api;
  readonly #type: string;
  readonly #choicesMin: number;
  readonly #stream: { decoder: TextDecoder; feed(text: string): void } | null = null;
  /** Whether each choice has finished, by its index. */
  readonly #choices = new Map<unknown, boolean>();
  readonly #usageFields: readonly string[];
  readonly #usage: JsonObject = {};
  /** The start of a line of NDJSON whose end has not arrived. */
  #line = "";

  /** `type` is the answer's content type, and `choicesMin` the number that the request asks for. */
  constructor(api: Api, type: string, choicesMin = 1) {
    this.#api = api;
    this.#type = type;
    this.#choicesMin = api.generation ? choicesMin : 0;
    this.#usageFields = usageFields(api);
    if (api.generation && LINE_STREAM.test(type)) {
      this.#stream = { decoder: new TextDecoder(), feed: this.#readLines.bind(this) };
    } else if (api.generation && EVENT_STREAM.test(type)) {
      const { feed } = createParser({
        onEvent: ({ event, data }) => this.#readEvent(event, data),
        // For example the `error:` field of llama.cpp.
        onError: () => this.hasFailed = true,
      });
      this.#stream = { decoder: new TextDecoder(), feed };
    }
  }

  /** Whether the answer is a stream that `feed()` can read. */
  get hasEvents(): boolean {
    return this.#stream !== null;
  }

  get tokens(): number {
    return tokenCount(this.#api, this.#usage);
  }

  /** Takes the next bytes of a stream. */
  feed(piece: Uint8Array): void {
    const { decoder, feed } = this.#stream!;
    feed(decoder.decode(piece, { stream: true }));
  }

  /** Call after the last `feed()`. */
  isStreamComplete(): boolean {
    // A last event without its closing blank line still counts, but fails the check if it is
    // truncated.
    this.#stream!.feed("\n\n");
    return !this.hasFailed && this.hasLastEvent && this.#haveChoicesFinished();
  }

  /** Whether the stream has so far neither finished nor reported a failure. */
  get isMidway(): boolean {
    const hasFinished = this.#api.generation?.lastEvent === DONE && this.#haveChoicesFinished();
    return !this.hasFailed && !this.hasLastEvent && !hasFinished;
  }

  /**
   * Whether a whole body is a complete answer. On a path of `--proxy-cache-path`, only a body with
   * a JSON content type is checked.
   */
  isBodyComplete(body: Uint8Array): boolean {
    const { generation, outputs } = this.#api, choices = generation?.choices ?? "choices";
    if (this.#api === LISTED && !JSON_TYPE.test(this.#type)) return true;
    if (jsonErrorOffset(body) >= 0) return false;
    const span = wholeSpan(body), answer = outline(body, span, choices);
    if (answer !== null) {
      this.#read(answer);
      if (generation?.mayBeKept) this.isKept = answer.store === true;
      // An empty ranking is a result, but an empty vector is not.
      const isPresent = (value: unknown) => outputs!.includes("") || Object(value).length !== 0;
      if (outputs?.every((name) => !answer[name] || !isPresent(answer[name]))) return false;
    } else if (generation?.streamsByDefault) {
      // Without `alt=sse`, Gemini streams an array of its events.
      for (const event of elementsOf(body, span, INPUTS_MAX) ?? []) {
        this.#read(outline(body, event, choices) ?? {});
      }
    } else if (outputs) return outputs.includes("") && typeOf(body, span) === "array";
    return !this.hasFailed && this.#haveChoicesFinished();
  }

  #haveChoicesFinished(): boolean {
    return this.#choices.size >= this.#choicesMin && this.#choices.values().every(Boolean);
  }

  #readLines(text: string): void {
    const lines = text.split("\n");
    lines[0] = this.#line + lines[0];
    this.#line = lines.pop()!;
    for (const line of lines) if (line.trim() !== "") this.#readEvent(undefined, line);
  }

  #readEvent(name: string | undefined, data: string): void {
    const { lastEvent, mayBeKept } = this.#api.generation!;
    this.eventCount++;
    const event = data.trim() === DONE ? { type: DONE } : parseJson(data);
    if (event === undefined || name === "error") this.hasFailed = true;
    if (!isObject(event)) return;
    const type = event.type ?? name, { response } = event;
    this.#read(event, !mayBeKept);
    if (mayBeKept && isObject(response)) {
      this.isKept ||= response.store === true;
      if (type === lastEvent) this.#read(response);
    }
    this.hasLastEvent ||= lastEvent ? type === lastEvent : this.#haveChoicesFinished();
    if (type === DONE || this.hasLastEvent) {
      this.hasFailed ||= !this.hasLastEvent || !this.#haveChoicesFinished();
    }
  }

  /** Reads a whole answer, or one event. */
  #read(part: JsonObject, mayHaveReason = true): void {
    if ((part.error ?? null) !== null || FAILED_EVENTS.includes(part.type ?? part.object)) {
      this.hasFailed = true;
    }
    for (const holder of [part, part.message, part.delta]) {
      if (isObject(holder)) this.#readUsage(holder);
    }
    const { choices, reason } = this.#api.generation ??
      { choices: "choices", reason: "finish_reason" };
    if (choices === undefined) {
      if (mayHaveReason) this.#readReason(0, (isObject(part.delta) ? part.delta : part)[reason]);
    } else if (Array.isArray(part[choices])) {
      part[choices].filter(isObject).forEach((choice, position) =>
        this.#readReason(choice.index ?? position, choice[reason])
      );
    }
  }

  #readUsage(holder: JsonObject): void {
    for (const name of this.#usageFields) {
      const usage = holder[name];
      if (isObject(usage)) this.#usage[name] = { ...this.#usage[name] as object, ...usage };
      else if (typeof usage === "number") this.#usage[name] = usage;
    }
  }

  #readReason(choice: unknown, reason: unknown): void {
    const name = typeof reason === "string" ? reason.toLowerCase() : "";
    const good = this.#api.generation?.goodReasons;
    this.hasFailed ||= FAILED_REASONS.includes(name);
    if (good === undefined) return;
    this.#choices.set(choice, this.#choices.get(choice) === true || Boolean(reason));
    if (!reason || this.hasFailed || good.includes(name)) return;
    this.hasFailed = true;
    this.unknownReason = JSON.stringify(reason).slice(0, REASON_LENGTH_MAX);
  }
}

/**
 * Returns an object with `{}` in place of its long values, or null if the span is no object. The
 * elements of `list` are outlined too. Parsing all of an answer would take several times its size.
 */
function outline(body: Uint8Array, span: Span, list?: string): JsonObject | null {
  const entries = membersOf(body, span, FIELDS_MAX)?.map((member) => {
    const value = member.name === list
      ? elementsOf(body, member, FIELDS_MAX)?.map((element) => outline(body, element))
      : shortValue(body, member);
    return [member.name, value === undefined ? {} : value];
  });
  return entries === undefined ? null : Object.fromEntries(entries);
}
