// Recognizes the answers that are not recorded, because another attempt may get a different one.
//
// An error inside status 200 is treated like the status that it stands for. Refusals, safety stops
// and empty answers are the model's own, and are recorded although the cache does not store them.
import { jsonErrorOffset } from "../../bytes/json_syntax.ts";
import { latin1 } from "../../bytes/latin1.ts";
import { reportsError } from "../apis/answer_content.ts";
import type { Api, JsonObject } from "../apis/api.ts";
import { apiNamed, LISTED } from "../apis/api_table.ts";
import { rejectsKey } from "../apis/rejected_key.ts";
import { isObject, shortValue, wholeSpan } from "../messages/json_spans.ts";
import { headerValue } from "../messages/proxy_headers.ts";
import { AnswerCheck } from "../policy/answer_check.ts";
import type { AnswerHead } from "../upstream/upstream.ts";
import { textOf } from "./recording_file.ts";

/** The statuses that depend on the client's API key. */
export const ACCOUNT_STATUSES: readonly number[] = [401, 402, 403];
/** Anthropic, OpenAI and Gemini report these with status 400. */
const SPENT_CREDIT = new RegExp(
  "credit balance is too low|reached your specified (?:\\w+ )?API usage limits|" +
    '"(?:billing_(?:hard_limit_reached|not_active|error)|insufficient_quota)"|[Pp]lease enable billing',
);
const TRANSIENT_ERROR = new RegExp(
  "overload|rate.?limit|too.?many.?requests|throttl|quota|exhausted|unavailable|capacity|" +
    "time.?out|timed out|deadline|server.?error|internal|insufficient_system_resource",
  "i",
);
/** The types of errors that the request or the model's output has caused. */
const LASTING_ERROR = new RegExp(
  "invalid|validation|bad.?request|not.?found|unsupported|context.?(?:length|size|window)|" +
    "filter|policy|safety|moderation|refus|toxic|prohibited|malformed|unexpected_tool|^other$",
  "im",
);
/** A header of Bedrock's binary streams. */
const BEDROCK_EXCEPTION =
  // deno-lint-ignore no-control-regex
  /\x0f:exception-type\x07\0.(throttling|serviceUnavailable|internalServer|model(?:Stream|Time))/s;
/** Bedrock's exception is the last event. */
const EXCEPTION_BYTES_MAX = 8192;
/** Errors in the events of other APIs have one of the forms that this one has. */
const EVENT_API = apiNamed("OpenAI completions");

export interface CheckedRequest {
  readonly api: Api;
  readonly isInference: boolean;
  readonly isSequenced: boolean;
  /** Whether it uses an ID that the provider has just issued to the same API key. */
  usesOwnId(): boolean;
}

/** Watches one answer. Each method returns why it must not be recorded, or null. */
export class TransientCheck {
  readonly #api: Api;
  readonly #head: AnswerHead;
  readonly #type: string;
  /** Null unless the answer is a model's, and has status 200. */
  readonly #check: AnswerCheck | null;
  readonly #request: CheckedRequest;

  constructor(request: CheckedRequest, head: AnswerHead) {
    const { api, isInference } = request;
    this.#api = api;
    this.#head = head;
    this.#type = headerValue(head.headers, "content-type") ?? "";
    this.#request = request;
    this.#check = isInference && head.status === 200
      ? new AnswerCheck(api.generation ? api : EVENT_API, this.#type)
      : null;
  }

  ofHead(): string | null {
    const { status, headers } = this.#head;
    // Gemini answers 403 for a deleted file.
    if (status === 403 && this.#request.usesOwnId()) return null;
    // SDKs retry these too. In a sequence, the retry has a file of its own.
    const isRetried = status === 409 ||
      status >= 400 && headerValue(headers, "x-should-retry") === "true";
    return isTransientStatus(status) || isRetried && !this.#request.isSequenced
      ? `status ${status}`
      : null;
  }

  /** A client may retry as soon as it has an error's event, even if the stream goes on. */
  ofPiece(piece: Uint8Array): string | null {
    if (!this.#check?.hasEvents) return null;
    this.#check.feed(piece);
    return this.#ofReport(this.#check.reported);
  }

  ofBody(body: Uint8Array): string | null {
    const { status, headers, isCloseDelimited } = this.#head;
    if (status >= 400) {
      const text = textOf(body) ?? "";
      if (rejectsKey(text)) return "the API key was rejected";
      if (SPENT_CREDIT.test(text)) return "the account has no credit";
      const type = headerValue(headers, "x-amzn-errortype") ?? "";
      return TRANSIENT_ERROR.test(type) ? `status ${status}` : null;
    }
    const check = this.#check;
    let isTruncated: boolean;
    if (check?.hasEvents) {
      const wasMidway = check.isMidway;
      isTruncated = !check.isStreamComplete() && wasMidway && this.#api.generation !== undefined;
    } else {
      isTruncated = isCloseDelimited && this.#type.includes("json") &&
        jsonErrorOffset(body) === body.length;
    }
    // Otherwise the transport has noticed any break.
    if (isTruncated && isCloseDelimited && status === 200) return "the connection closed midway";
    return check && this.#ofReport(check.hasEvents ? check.reported : this.#reportIn(check, body));
  }

  #reportIn(check: AnswerCheck, body: Uint8Array): JsonObject | null {
    if (this.#type.includes("eventstream")) {
      const end = latin1(body.subarray(-EXCEPTION_BYTES_MAX));
      return BEDROCK_EXCEPTION.test(end) ? { error: { code: 503 } } : null;
    }
    if (this.#api.generation) {
      check.isBodyComplete(body);
      return check.reported;
    }
    const answer = shortValue(body, wholeSpan(body));
    return isObject(answer) && reportsError(answer) ? answer : null;
  }

  #ofReport(report: JsonObject | null): string | null {
    // In an unknown format, a field `error` may be part of a prediction.
    const isKnown = this.#api !== LISTED && this.#api.list?.kind !== "rows";
    const isTransient = report === null
      ? TRANSIENT_ERROR.test(this.#check!.unknownReason ?? "")
      : isTransientError(report) ?? isKnown;
    return isTransient ? "status 200 with a transient error" : null;
  }
}

function isTransientStatus(status: number): boolean {
  // Groq answers 498 if it lacks capacity, and Gemini 499 if it has cancelled the request.
  return ACCOUNT_STATUSES.includes(status) || status === 408 || status === 429 || status >= 498;
}

/** Takes an answer, event or choice that reports an error. Returns null if its cause is unknown. */
function isTransientError(report: JsonObject): boolean | null {
  const given = report.error || Object(report.response).error || report.base_resp || report;
  const error: JsonObject = isObject(given) ? given : { type: given };
  // Servers written in Go send such objects with empty values.
  if (!Object.values(error).some(Boolean)) return false;
  const names = [error.type, error.code, error.status, error.status_code, error.status_msg];
  const types = [...names, report.error_type, report.native_finish_reason].join("\n");
  if (TRANSIENT_ERROR.test(types) || SPENT_CREDIT.test(JSON.stringify(error))) return true;
  const status = /^[45]\d\d$/m.exec(types)?.[0];
  if (status !== undefined) return isTransientStatus(Number(status));
  if (LASTING_ERROR.test(types)) return false;
  const { message } = error;
  return typeof message === "string" && TRANSIENT_ERROR.test(message) ? true : null;
}
