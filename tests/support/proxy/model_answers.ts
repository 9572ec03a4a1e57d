// The answers of a simulated model, in the formats of OpenAI's and Anthropic's APIs.
import { createHash } from "node:crypto";

export type ChatApi = "chat/completions" | "messages" | "responses";
export const CHAT_APIS: readonly ChatApi[] = ["chat/completions", "messages", "responses"];

const PROMPT_TOKENS = 10;

/** The body of an answer that is not streamed. */
export function wholeAnswer(api: ChatApi, id: string, words: readonly string[]) {
  const text = words.join(""), model = "simulated", total = PROMPT_TOKENS + words.length;
  const usage = { input_tokens: PROMPT_TOKENS, output_tokens: words.length };
  if (api === "messages") {
    const content = [{ type: "text", text }];
    return {
      id,
      type: "message",
      role: "assistant",
      model,
      content,
      stop_reason: "end_turn",
      usage,
    };
  }
  if (api === "responses") {
    const content = [{ type: "output_text", text, annotations: [] }];
    const output = [{ type: "message", id, role: "assistant", status: "completed", content }];
    return { id, object: "response", status: "completed", error: null, model, output, usage };
  }
  return {
    id,
    object: "chat.completion",
    created: 1,
    model,
    choices: [{ index: 0, message: { role: "assistant", content: text }, finish_reason: "stop" }],
    usage: { prompt_tokens: PROMPT_TOKENS, completion_tokens: words.length, total_tokens: total },
  };
}

/** The events of a streamed answer, each with its empty line. */
export function answerEvents(api: ChatApi, id: string, words: readonly string[]): string[] {
  const whole = wholeAnswer(api, id, words), { model, usage } = whole;
  const named = (type: string, fields: object = {}) =>
    `event: ${type}\ndata: ${JSON.stringify({ type, ...fields })}\n\n`;
  if (api === "messages") {
    return [
      named("message_start", { message: { ...whole, content: [], stop_reason: null } }),
      named("content_block_start", { index: 0, content_block: { type: "text", text: "" } }),
      ...words.map((text) =>
        named("content_block_delta", { index: 0, delta: { type: "text_delta", text } })
      ),
      named("content_block_stop", { index: 0 }),
      named("message_delta", { delta: { stop_reason: "end_turn" }, usage }),
      named("message_stop"),
    ];
  }
  if (api === "responses") {
    return [
      named("response.created", { response: { ...whole, status: "in_progress", output: [] } }),
      ...words.map((delta) => named("response.output_text.delta", { delta })),
      named("response.completed", { response: whole }),
    ];
  }
  const chunk = (delta: object, reason: string | null, rest: object = {}) => {
    const choices = [{ index: 0, delta, finish_reason: reason }];
    const fields = { id, object: "chat.completion.chunk", created: 1, model, choices, ...rest };
    return `data: ${JSON.stringify(fields)}\n\n`;
  };
  return [
    ...words.map((content) => chunk({ role: "assistant", content }, null)),
    chunk({}, "stop", { usage }),
    "data: [DONE]\n\n",
  ];
}

/** A vector that depends only on the input, and that float32 holds exactly. */
export function vectorOf(input: unknown, dimensions = 8): number[] {
  const digest = createHash("sha256").update(JSON.stringify(input)).digest();
  return Array.from({ length: dimensions }, (_, i) => (digest[i % 32] - 128 + (i >> 5)) / 256);
}

export function inputsOf(input: unknown): unknown[] {
  return Array.isArray(input) && typeof input[0] !== "number" ? input : [input];
}

/** Bills one token for each input. */
export function embeddingAnswer(
  request: { input?: unknown; encoding_format?: unknown; dimensions?: number },
  embed = vectorOf,
) {
  const data = inputsOf(request.input).map((input, index) => {
    const vector = embed(input, request.dimensions);
    const embedding = request.encoding_format === "base64"
      ? new Uint8Array(Float32Array.from(vector).buffer).toBase64()
      : vector;
    return { object: "embedding", index, embedding };
  });
  const usage = { prompt_tokens: data.length, total_tokens: data.length };
  return { object: "list", data, model: "simulated", usage };
}
