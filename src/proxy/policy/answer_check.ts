// Decides whether an answer with status 200 is complete, and finds its token count.
//
// Servers report failures inside such answers, and vLLM ends an aborted stream with `[DONE]`. An
// answer therefore counts only if it ends in a way that is known to be good. It is only inspected
// here; clients get its original bytes.
import { createParser } from "eventsource-parser";
import { jsonErrorOffset } from "../../bytes/json_syntax.ts";
import { utf8Text } from "../../runtime/byte_text.ts";
import {
  audioExpiryMs,
  fieldNames,
  hasExpiringToken,
  listsServerTools,
  outline,
  reportsError,
} from "../apis/answer_content.ts";
import { type AnswerTerms, lacksField, NO_TERMS } from "../apis/answer_terms.ts";
import {
  type Api,
  type JsonObject,
  outputTokenCount,
  tokenCount,
  usageFields,
} from "../apis/api.ts";
import { LIMIT_REASONS, LISTED, LLAMA_COMPLETION, REFUSED_REASONS } from "../apis/api_table.ts";
import { ChoiceOutput } from "../apis/choice_output.ts";
import { ToolCalls } from "../apis/tool_calls.ts";
import { hasFaultyVector } from "../apis/vector_check.ts";
import { isObject, parseJson, shortValue, typeOf, wholeSpan } from "../messages/json_spans.ts";
import { EVENT_STREAM, LINE_STREAM } from "../messages/stream_types.ts";
import { INPUTS_MAX } from "../resources/proxy_limits.ts";
import { namedIn } from "../versions/named_version.ts";

const JSON_TYPE = /^application\/json/i;
/** Reasons that plainly report a failure, and so need no explanation in the log. */
const FAILED_REASONS: readonly string[] = ["abort", "error", "failed"];
/** Reasons that promise output. A token limit, a filter or a stop sequence may leave none. */
const OUTPUT_REASONS = /^(?:stop|end_turn|completed?|eos(?:_token)?|tool_\w+|function_call)$/;
/** Reasons that promise a tool call. */
const CALL_REASONS: RegExp = /^(?:tool_\w+|function_call)$/;
const REASON_LENGTH_MAX = 64;
const FAILED_EVENTS: readonly unknown[] = ["error", "response.failed"];
/** It may be split too. */
const BYTE_ORDER_MARK = /^[\ufeff\ufffd]+/;
export const DONE = "[DONE]";

/** What a stream in OpenAI's format needs: `[DONE]`, finished choices, or the usage after those. */
export type StreamEnd = "event" | "choices" | "usage";

/** Why a retry of a complete answer may do better: these are the `UnstoredReason`s of its content. */
export type Doubt =
  | "refused"
  | "empty"
  | "not-json"
  | "tools"
  | "cut"
  | "blank"
  | "no-call"
  | "unknown-tool"
  | "no-field";

interface Choice {
  /** Empty until the choice has finished. */
  reason: string;
  readonly output: ChoiceOutput;
  readonly calls: ToolCalls;
}

export class AnswerCheck {
  /** Whether the answer reports a failure, or is malformed. */
  hasFailed = false;
  /** The first answer, event or choice that reports an error. An empty answer reports none. */
  reported: JsonObject | null = null;
  /**
   * Whether the answer has malformed arguments or a token that expires, so that a retry needs
   * another answer. It is known at the answer's end.
   */
  isSingleUse: boolean = false;
  /** It is known at the answer's end. */
  doubt: Doubt | null = null;
  /** Whether the final event, after which clients stop reading, has arrived. */
  hasLastEvent = false;
  /** Whether the body is JSON of which no shorter part is valid. */
  #isClosedJson: boolean = false;
  /** Whether the model server says that it keeps the response. Null until a response is read. */
  isKept: boolean | null = null;
  /** The answer's finish reason as JSON, if it is not known. */
  unknownReason: string | null = null;
  /** The events of a stream so far. Comments, which only keep a connection open, do not count. */
  eventCount = 0;
  /** The model and version that the answer names. */
  named = "";
  /** The answer's `system_fingerprint`. In a stream, vLLM sends it only with the last chunk. */
  fingerprint: string = "";
  /** The Unix time at which the ID of the answer's audio expires. */
  expiresAtMs: number = Infinity;
  #api: Api;
  readonly #type: string;
  readonly #choicesMin: number;
  readonly #terms: AnswerTerms;
  readonly #feed: ((text: string) => void) | null = null;
  /** The choices by their index. */
  readonly #choices = new Map<unknown, Choice>();
  #usageFields: readonly string[];
  readonly #usage: JsonObject = {};
  /** The start of a line of NDJSON whose end has not arrived. */
  #line = "";
  /** Whether usage has arrived with or after the end of the last choice. */
  #hasFinalUsage = false;

  /** `type` is the answer's content type, and `choicesMin` the number that the request asks for. */
  constructor(api: Api, type: string, choicesMin = 1, terms: AnswerTerms = NO_TERMS) {
    this.#api = api;
    this.#type = type;
    this.#terms = terms;
    this.#choicesMin = api.generation ? choicesMin : 0;
    this.#usageFields = usageFields(api);
    if (api.generation && LINE_STREAM.test(type)) {
      this.#feed = this.#readLines;
    } else if (api.generation && EVENT_STREAM.test(type)) {
      const { feed } = createParser({
        onEvent: ({ event, data }) => this.#readEvent(event, data),
        // For example the `error:` field of llama.cpp.
        onError: () => this.hasFailed = true,
      });
      this.#feed = feed;
    }
  }

  /** Whether the answer is a stream that `feed()` can read. */
  get hasEvents(): boolean {
    return this.#feed !== null;
  }

  /** Whether a complete answer's own format shows that nothing more was to follow. */
  get showsEnd(): boolean {
    return this.hasLastEvent || this.#isClosedJson;
  }

  get tokens(): number {
    return tokenCount(this.#api, this.#usage);
  }

  get outputTokens(): number {
    return outputTokenCount(this.#api, this.#usage);
  }

  /** Takes the next bytes of a stream. */
  feed(piece: Uint8Array): void {
    // A character that is split between two pieces is garbled, but it can only be inside a text.
    const text = utf8Text(piece, 0, piece.length);
    this.#feed!(this.eventCount === 0 ? text.replace(BYTE_ORDER_MARK, "") : text);
  }

  /** Call after the last `feed()`. */
  isStreamComplete(end: StreamEnd = "event"): boolean {
    // A last event without its closing blank line still counts, but fails the check if it is
    // truncated.
    this.#feed!("\n\n");
    const needsNoEvent = this.#api.generation!.lastEvent === DONE &&
      (end === "choices" || end === "usage" && this.#hasFinalUsage);
    return (this.hasLastEvent || needsNoEvent || this.#api === LLAMA_COMPLETION) && this.#isGood();
  }

  /** Whether an answer that the caller has parsed is complete. */
  isObjectComplete(answer: JsonObject): boolean {
    this.#read(answer);
    return this.#isGood();
  }

  /** Whether the stream has so far neither finished nor reported a failure. */
  get isMidway(): boolean {
    const mayEndEarly = this.#api.generation?.lastEvent === DONE || this.#api === LLAMA_COMPLETION;
    const hasFinished = mayEndEarly && this.#haveChoicesFinished();
    return !this.hasFailed && !this.hasLastEvent && !hasFinished;
  }

  /**
   * Whether a whole body is a complete answer. On a path of `--proxy-cache-path`, only a body with
   * a JSON content type is checked. `format` is the request's `vectorFormat()`.
   */
  isBodyComplete(body: Uint8Array, format: string = ""): boolean {
    const { generation, outputs, hasVectors } = this.#api, span = wholeSpan(body);
    if (this.#api === LISTED && !JSON_TYPE.test(this.#type)) return true;
    const short = shortValue(body, span);
    if (short === undefined && jsonErrorOffset(body) >= 0) return false;
    this.#isClosedJson = typeof short !== "number";
    if (!generation && typeOf(body, span) === "array") return outputs?.includes("") ?? true;
    const answer = short ??
      (hasVectors ? parseJson(body) : outline(body, span, this.#terms.jsonFields !== null));
    if (isObject(answer)) {
      this.#read(answer);
      if (generation?.mayBeKept) this.isKept = answer.store === true;
      if (
        outputs?.every((name) => !answer[name]) || hasVectors && hasFaultyVector(answer, format)
      ) return false;
    } else if (Array.isArray(answer)) {
      // Gemini streams an array of events without `alt=sse`, and llama.cpp answers several prompts.
      for (const event of answer.filter(isObject)) this.#read(event);
      if (!generation!.streamsByDefault && this.#api !== LLAMA_COMPLETION) return false;
    } else if (outputs) return false;
    return this.#isGood();
  }

  #isGood(): boolean {
    this.hasFailed ||= this.#choices.values()
      .some(({ reason, output }) => output.isEmpty && OUTPUT_REASONS.test(reason));
    // A retry would reach the token limit too.
    this.isSingleUse ||= this.#choices.values()
      .some(({ reason, calls }) => calls.areMalformed() && !LIMIT_REASONS.includes(reason));
    for (const choice of this.#choices.values()) this.doubt ??= this.#doubtAbout(choice);
    return !this.hasFailed && this.#haveChoicesFinished();
  }

  #doubtAbout({ reason, output, calls }: Choice): Doubt | null {
    const { hasLimit, mayBeCut, jsonFields, needsCall, calledTool, toolFields } = this.#terms;
    const { isChat, toolNames } = this.#terms;
    const isCut = LIMIT_REASONS.includes(reason);
    if (output.hasRefusal || REFUSED_REASONS.includes(reason)) return "refused";
    if (output.listsTools) return "tools";
    if (output.isEmpty) return output.hasScores ? null : "empty";
    if (isCut && hasLimit) return null;
    if (isCut && !mayBeCut) return "cut";
    if (output.hasNonText) {
      if (calledTool !== null && calls.areOfOtherTools(calledTool)) return "no-call";
      if (calls.haveUnknownTool(toolNames)) return "unknown-tool";
      return calls.lackField(new Map(toolFields)) ? "no-field" : null;
    }
    if (needsCall || CALL_REASONS.test(reason)) return "no-call";
    if (jsonFields === null) {
      const needsText: boolean = isChat && OUTPUT_REASONS.test(reason) && !output.hasScores;
      return needsText && output.isBlank ? "blank" : null;
    }
    const json = output.json();
    if (json === null) return "not-json";
    return lacksField(fieldNames(json), jsonFields) ? "no-field" : null;
  }

  #haveChoicesFinished(): boolean {
    for (const { reason } of this.#choices.values()) if (reason === "") return false;
    return this.#choices.size >= this.#choicesMin;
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
    if (name === "error") this.reported ??= event;
    const given = event.type ?? name, { response } = event;
    // Its reason decides whether an incomplete response is good.
    const type = given === "response.incomplete" ? lastEvent : given;
    this.#read(event, !mayBeKept);
    if (isObject(event.usage)) this.#hasFinalUsage = this.#haveChoicesFinished();
    // Another prompt's events may follow, so only the end of such a stream counts.
    if (this.#api === LLAMA_COMPLETION) return;
    if (mayBeKept && isObject(response)) {
      this.isKept ||= response.store === true;
      if (type === lastEvent) this.#read(response);
    }
    this.hasLastEvent ||= lastEvent ? type === lastEvent : this.#haveChoicesFinished();
    if (type === DONE || this.hasLastEvent) {
      this.hasFailed ||= !this.hasLastEvent || !this.#isGood();
    }
  }

  /** Reads a whole answer, or one event. */
  #read(part: JsonObject, mayHaveReason = true): void {
    this.named ||= namedIn(part);
    if (typeof part.system_fingerprint === "string") this.fingerprint ||= part.system_fingerprint;
    if ((part.error ?? null) !== null) this.hasFailed = true;
    if (FAILED_EVENTS.includes(part.type ?? part.object)) this.#report(part);
    if (
      typeof part.stop === "boolean" && !part.choices && this.#api.generation?.lastEvent === DONE
    ) {
      this.#api = LLAMA_COMPLETION;
      this.#usageFields = usageFields(this.#api);
    }
    for (const holder of [part, part.message, part.delta, part.response, part.x_groq]) {
      if (!isObject(holder)) continue;
      this.#readUsage(holder);
      if (reportsError(holder)) this.#report(holder);
      this.isSingleUse ||= hasExpiringToken(holder);
    }
    if (this.#api.generation && listsServerTools(part)) this.doubt ??= "tools";
    const { choices, reason } = this.#api.generation ??
      { choices: "choices", reason: "finish_reason" };
    if (choices === undefined) {
      const given = (isObject(part.delta) ? part.delta : part)[reason];
      const cause = given === "incomplete"
        ? Object(part.incomplete_details).reason ?? given
        : given;
      this.#readChoice(
        this.#api === LLAMA_COMPLETION ? part.index : 0,
        part,
        mayHaveReason && cause,
      );
    } else if (Array.isArray(part[choices])) {
      part[choices].filter(isObject).forEach((choice, position) =>
        this.#readChoice(choice.index ?? position, choice, choice[reason])
      );
    }
  }

  #report(part: JsonObject): void {
    this.hasFailed = true;
    this.reported ??= part;
  }

  #readUsage(holder: JsonObject): void {
    for (const name of this.#usageFields) {
      const usage = holder[name];
      if (isObject(usage)) this.#usage[name] = { ...this.#usage[name] as object, ...usage };
      else if (typeof usage === "number") this.#usage[name] = usage;
    }
  }

  #readChoice(index: unknown, part: JsonObject, reason: unknown): void {
    const name = typeof reason === "string" ? reason.toLowerCase() : "";
    const good = this.#api.generation?.goodReasons;
    if (FAILED_REASONS.includes(name) || reportsError(part)) this.#report(part);
    this.hasFailed ||= name === "incomplete";
    if (good === undefined) return;
    if (this.#choices.size > INPUTS_MAX) {
      this.hasFailed = true;
      return;
    }
    const choice = this.#choices.getOrInsertComputed(index, () => ({
      reason: "",
      output: new ChoiceOutput(this.#terms.jsonFields !== null),
      calls: new ToolCalls(),
    }));
    choice.output.read(part);
    choice.calls.read(part);
    this.expiresAtMs = Math.min(this.expiresAtMs, audioExpiryMs(part));
    if (!reason) return;
    choice.reason = name || "unknown";
    if (this.hasFailed || good.includes(name) || LIMIT_REASONS.includes(name)) return;
    this.hasFailed = true;
    this.unknownReason = JSON.stringify(reason).slice(0, REASON_LENGTH_MAX);
  }
}
