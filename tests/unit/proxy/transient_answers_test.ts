// Which answers a recording leaves out, because a retry may succeed.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { apiNamed } from "../../../src/proxy/apis/api_table.ts";
import { TransientCheck } from "../../../src/proxy/recordings/transient_answers.ts";

const CHAT = "OpenAI completions";
const RESPONSES = "OpenAI responses";
const MESSAGES = "Anthropic messages";
const GEMINI = "Gemini content";

interface Answer {
  readonly api: string;
  readonly body: string;
  readonly status: number;
  readonly headers: Record<string, string>;
}

function whole(api: string, json: object, status = 200, headers = {}): Answer {
  const body = JSON.stringify(json);
  return { api, body, status, headers: { "content-type": "application/json", ...headers } };
}

function stream(api: string, ...events: object[]): Answer {
  const body = events.map((event) => `data: ${JSON.stringify(event)}\n\n`).join("");
  return { api, body, status: 200, headers: { "content-type": "text/event-stream" } };
}

function bedrock(exception: string): Answer {
  const body = `\0\0\x0f:exception-type\x07\0${
    String.fromCharCode(exception.length)
  }${exception}{}`;
  const headers = { "content-type": "application/vnd.amazon.eventstream" };
  return { api: "listed", body, status: 200, headers };
}

/** Feeds an answer byte by byte. */
function isKept({ api, body, status, headers }: Answer, isInference = true): boolean {
  const bytes = Buffer.from(body);
  const head = {
    status,
    headers: Object.entries(headers),
    lengthBytes: Infinity,
    isCloseDelimited: false,
  };
  const check = new TransientCheck({
    api: apiNamed(api),
    isInference,
    isSequenced: !isInference,
    usesOwnId: () => false,
  }, head);
  return check.ofHead() === null &&
    bytes.every((byte) => check.ofPiece(Uint8Array.of(byte)) === null) &&
    check.ofBody(bytes) === null;
}

const choice = (fields: object) => ({ choices: [{ message: { content: "" }, ...fields }] });
const failedResponse = (code: string) => ({ status: "failed", error: { code, message: "a" } });

Deno.test("an overload, a rate limit or a lack of credit is not kept, whatever its status", () => {
  const answers = [
    stream(MESSAGES, { type: "error", error: { type: "overloaded_error" } }),
    stream(MESSAGES, { type: "error", error: { type: "api_error", message: "a" } }),
    stream(RESPONSES, { type: "error", code: "rate_limit_exceeded", message: "a" }),
    stream(RESPONSES, { type: "response.failed", response: failedResponse("server_error") }),
    stream(GEMINI, { error: { code: 503, status: "UNAVAILABLE" } }),
    stream(CHAT, choice({ finish_reason: "abort" })),
    stream("listed", { type: "error", error: { type: "overloaded_error" } }),
    whole(RESPONSES, failedResponse("rate_limit_exceeded")),
    whole(CHAT, { error: { code: 429, message: "a" } }),
    whole(CHAT, choice({ finish_reason: "error", error: { code: 502 } })),
    whole(CHAT, choice({ finish_reason: "insufficient_system_resource" })),
    whole(CHAT, { base_resp: { status_code: 1002, status_msg: "rate limit" } }),
    whole("Ollama chat", { error: "the model's runner has stopped" }),
    whole("OpenAI embeddings", { error: { code: 502 } }),
    bedrock("throttlingException"),
    whole(MESSAGES, { error: { message: "Your credit balance is too low to go on." } }, 400),
    whole(CHAT, { error: { code: "billing_hard_limit_reached" } }, 400),
    whole(CHAT, {}, 400, { "x-amzn-errortype": "ServiceQuotaExceededException" }),
    whole(CHAT, {}, 400, { "x-should-retry": "true" }),
    whole(CHAT, [{ error: { code: 400, message: "Please pass a valid API key" } }], 400),
    whole(CHAT, {}, 409),
    whole(CHAT, {}, 498),
  ];
  for (const answer of answers) assert.ok(!isKept(answer), JSON.stringify(answer));
});

Deno.test("refusals, safety stops, empty answers and the request's own errors are kept", () => {
  const answers = [
    whole(MESSAGES, { content: [], stop_reason: "refusal" }),
    whole(MESSAGES, { content: [], stop_reason: "end_turn" }),
    whole(MESSAGES, { content: [{ text: "overloaded_error" }], stop_reason: "pause_turn" }),
    whole(GEMINI, { promptFeedback: { blockReason: "SAFETY" } }),
    whole(GEMINI, { candidates: [{ finishReason: "MALFORMED_FUNCTION_CALL" }] }),
    stream(GEMINI, { candidates: [{ finishReason: "SAFETY" }] }),
    whole(RESPONSES, { status: "incomplete", error: null }),
    whole(RESPONSES, failedResponse("invalid_prompt")),
    whole(CHAT, choice({ finish_reason: "content_filter" })),
    whole(CHAT, { ...choice({ finish_reason: "stop" }), error: { message: "", code: 0 } }),
    whole(
      CHAT,
      choice({ finish_reason: "error", native_finish_reason: "MALFORMED_FUNCTION_CALL" }),
    ),
    stream(CHAT, { error: { type: "invalid_request_error", failed_generation: "rate limit" } }),
    stream(CHAT, { error: { code: 400, message: "Token limit reached" } }),
    whole("listed", { prediction: 3, error: 0.02 }),
    bedrock("validationException"),
    whole(CHAT, { error: { message: "The prompt is too long." } }, 400),
  ];
  for (const answer of answers) assert.ok(isKept(answer), JSON.stringify(answer));
});

Deno.test("a failed job and a conflict are kept in their sequence", () => {
  assert.ok(isKept(whole("listed", failedResponse("server_error")), false));
  assert.ok(isKept(whole("listed", {}, 409), false));
});
