// The APIs that the proxy caches. A request belongs to the first row that fits its path and shape.
// `deno task manual` writes the table of docs/proxy.md from these rows.
import type { RowRule } from "../../config/proxy_settings.ts";
import type { Api, Generation } from "./api.ts";

/** Compatible servers and gateways mix the names of OpenAI and Anthropic. */
const USAGE = [
  ["total_tokens"],
  ["prompt_tokens", "completion_tokens"],
  ["input_tokens", "output_tokens", "cache_creation_input_tokens", "cache_read_input_tokens"],
].map((names) => names.map((name) => `usage.${name}`));
const OLLAMA_USAGE = [["prompt_eval_count", "eval_count"]];
const GEMINI_USAGE = [["usageMetadata.totalTokenCount"], ["usageMetadata.promptTokenCount"]];
const COHERE_USAGE = [["meta.billed_units.input_tokens"]];

const OLLAMA: Generation = {
  temperature: ["options.temperature"],
  streamsByDefault: true,
  reason: "done_reason",
  goodReasons: ["stop", "length"],
};
const GEMINI: Generation = {
  temperature: ["generationConfig.temperature", "generation_config.temperature"],
  choiceCount: ["generationConfig", "generation_config"]
    .flatMap((config) => [`${config}.candidateCount`, `${config}.candidate_count`]),
  toolFields: ["functionDeclarations", "function_declarations"],
  choices: "candidates",
  reason: "finishReason",
  goodReasons: ["stop", "max_tokens"],
};

/** Stands for the paths of `--proxy-cache-path`, whose bodies may have any format. */
export const LISTED: Api = { name: "listed", paths: [], usage: USAGE, hasFirstKeys: true };

export const APIS: readonly Api[] = [{
  name: "OpenAI embeddings",
  paths: ["/embeddings"],
  // With late chunking, a vector depends on the other inputs of its batch.
  excludes: ["late_chunking"],
  list: { inputs: "input", kind: "texts", outputs: "data", vector: "embedding", isIndexed: true },
  usage: USAGE,
  hasFirstKeys: true,
}, {
  name: "Ollama embed",
  paths: ["/api/embed"],
  // Here and below, an empty input makes Ollama load or unload the model.
  requires: "input",
  list: { inputs: "input", kind: "texts", outputs: "embeddings" },
  usage: OLLAMA_USAGE,
}, {
  name: "Cohere embed",
  paths: ["/v2/embed", "/v1/embed"],
  excludes: ["images", "inputs"],
  list: { inputs: "texts", kind: "texts", outputs: "embeddings", echo: "texts" },
  usage: COHERE_USAGE,
}, {
  name: "Cohere embed with `inputs`",
  paths: ["/v2/embed"],
  excludes: ["images", "texts"],
  list: { inputs: "inputs", kind: "objects", outputs: "embeddings" },
  usage: COHERE_USAGE,
}, {
  name: "Text Embeddings Inference",
  paths: ["/embed"],
  list: { inputs: "inputs", kind: "texts", outputs: "" },
}, {
  name: "Gemini embeddings",
  paths: ["/*:batchEmbedContents"],
  list: { inputs: "requests", kind: "objects", outputs: "embeddings", vector: "values" },
  usage: GEMINI_USAGE,
}, {
  name: "OpenAI completions",
  paths: ["/chat/completions", "/completions"],
  generation: {
    temperature: ["temperature"],
    choiceCount: ["n"],
    choices: "choices",
    reason: "finish_reason",
    goodReasons: [
      ...["stop", "length", "tool_calls", "function_call", "content_filter"], // OpenAI
      ...["eos", "eos_token", "stop_sequence", "model_length"], // Together, TGI and Mistral
      ...["end_turn", "max_tokens", "tool_use"], // gateways to Anthropic
    ],
    lastEvent: "[DONE]",
  },
  usage: USAGE,
  hasFirstKeys: true,
}, {
  name: "OpenAI responses",
  paths: ["/responses"],
  generation: {
    temperature: ["temperature"],
    mayBeKept: true,
    reason: "status",
    goodReasons: ["completed"],
    lastEvent: "response.completed",
  },
  usage: USAGE,
  hasFirstKeys: true,
}, {
  name: "Anthropic messages",
  paths: ["/messages"],
  requires: "messages",
  generation: {
    temperature: ["temperature"],
    reason: "stop_reason",
    goodReasons: [
      ...["end_turn", "max_tokens", "stop_sequence", "tool_use"],
      ...["refusal", "model_context_window_exceeded"],
    ],
    lastEvent: "message_stop",
  },
  usage: USAGE,
  hasFirstKeys: true,
}, {
  name: "Ollama chat",
  paths: ["/api/chat"],
  requires: "messages",
  generation: OLLAMA,
  usage: OLLAMA_USAGE,
}, {
  name: "Ollama generate",
  paths: ["/api/generate"],
  requires: "prompt",
  generation: OLLAMA,
  usage: OLLAMA_USAGE,
}, {
  name: "Gemini content",
  paths: ["/*:generateContent"],
  requires: "contents",
  generation: GEMINI,
  usage: GEMINI_USAGE,
}, {
  name: "Gemini stream",
  paths: ["/*:streamGenerateContent"],
  requires: "contents",
  generation: { ...GEMINI, streamsByDefault: true },
  usage: GEMINI_USAGE,
}, {
  name: "Cohere chat",
  paths: ["/v2/chat"],
  requires: "messages",
  generation: {
    temperature: ["temperature"],
    streamsWithNoCache: true,
    reason: "finish_reason",
    goodReasons: ["complete", "max_tokens", "stop_sequence", "tool_call"],
    lastEvent: "message-end",
  },
  usage: [["usage.billed_units.input_tokens", "usage.billed_units.output_tokens"]],
}, {
  name: "Ollama single embedding",
  paths: ["/api/embeddings"],
  requires: "prompt",
  outputs: ["embedding"],
}, {
  name: "Gemini single embedding",
  paths: ["/*:embedContent"],
  outputs: ["embedding"],
  usage: GEMINI_USAGE,
}, {
  name: "reranking",
  paths: ["/rerank"],
  outputs: ["results", "data", "rankings", "output", ""],
  usage: USAGE,
  hasFirstKeys: true,
}, {
  name: "token counting",
  paths: ["/count_tokens", "/input_tokens", "/*:countTokens", "/tokenize"],
  excludes: ["conversation"],
  outputs: ["input_tokens", "totalTokens", "tokens", ""],
}, {
  name: "model lists",
  method: "GET",
  paths: ["/models", "/models/*", "/api/tags", "/api/version", "/info"],
  isLive: true,
}, {
  name: "Ollama model details",
  paths: ["/api/show"],
  isLive: true,
}];

/** Returns the API that a value of `--proxy-cache-rows` declares. */
export function rowsApi({ path, inputs, outputs }: RowRule): Api {
  // pandas puts a label for each row beside the rows.
  const excludes = inputs.includes(".") ? [inputs.replace(/[^.]+$/, "index")] : [];
  const list = { inputs, kind: "rows", outputs } as const;
  return { name: `rows ${inputs}=${outputs}`, paths: [path], excludes, list, usage: USAGE };
}

/** Returns a built-in API. Workers send each other its name. */
export function apiNamed(name: string): Api {
  return APIS.find((api) => api.name === name) ?? LISTED;
}
