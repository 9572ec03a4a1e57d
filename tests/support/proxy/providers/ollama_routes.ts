// Ollama's native API, simulated.
import { type ModelCall, sendJson } from "../mock_model.ts";
import { inputsOf, vectorOf } from "../model_answers.ts";
import { type Routes, sendPieces, tokensOf, wordsOf } from "./routes.ts";

/** A model whose streams end in an error, under status 200. */
export const FAILING_MODEL = "failing";

const DURATIONS_NS = { total_duration: 9_000_000, load_duration: 1_000_000 };

export const OLLAMA_ROUTES: Routes = {
  "/api/chat"(call) {
    generate(
      call,
      call.json.messages ?? [],
      (content) => ({ message: { role: "assistant", content } }),
    );
  },
  "/api/generate"(call) {
    const { prompt = "" } = call.json;
    generate(call, prompt, (response) => ({ response }), { context: tokensOf(prompt) });
  },
  "/api/embed"(call) {
    const { model, input, dimensions } = call.json;
    if (!input?.length) return send(call, { model, embeddings: [] });
    const embeddings = inputsOf(input).map((text) => vectorOf(text, dimensions));
    send(call, { model, embeddings, ...DURATIONS_NS, prompt_eval_count: embeddings.length });
  },
  "/api/embeddings"(call) {
    send(call, { embedding: call.json.prompt ? vectorOf(call.json.prompt) : [] });
  },
  "/api/tags": (call) => send(call, { models: [{ name: "m:latest", model: "m:latest" }] }),
};

function generate(
  call: ModelCall,
  prompt: string | unknown[],
  output: (text: string) => object,
  lastFields = {},
): void {
  const { model, stream, keep_alive } = call.json, words = wordsOf(prompt);
  const line = (text: string, fields: object) => ({
    model,
    created_at: "2026-01-01T00:00:00Z",
    ...output(text),
    ...fields,
  });
  if (prompt.length === 0) {
    return send(call, line("", { done: true, done_reason: keep_alive === 0 ? "unload" : "load" }));
  }
  const usage = { ...DURATIONS_NS, prompt_eval_count: 10, eval_count: words.length };
  const end = { done: true, done_reason: "stop", ...lastFields, ...usage };
  if (stream === false) return send(call, line(words.join(""), end));
  const lines = [
    ...words.map((word) => line(word, { done: false })),
    model === FAILING_MODEL ? { error: "the runner has stopped" } : line("", end),
  ];
  sendPieces(call, "application/x-ndjson", lines.map((each) => `${JSON.stringify(each)}\n`));
}

function send(call: ModelCall, value: object): void {
  sendJson(call, value, 200, { "content-type": "application/json; charset=utf-8" });
}
