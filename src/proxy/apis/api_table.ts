// The APIs that the proxy caches. A request belongs to the first row that fits its path and shape.
// `deno task manual` writes the table of docs/reference/proxy.md from these rows.
import type { RowRule } from "../../config/proxy_settings.ts";
import { CLASSIFICATION, DECISION, MODERATION, SPEECH, TRANSCRIPT } from "./answer_shapes.ts";
import type { Api, Generation } from "./api.ts";

/** Compatible servers and gateways mix the names of OpenAI and Anthropic. */
const USAGE = [
  ["total_tokens"],
  ["prompt_tokens", "completion_tokens"],
  ["input_tokens", "output_tokens", "cache_creation_input_tokens", "cache_read_input_tokens"],
].map((names) => names.map((name) => `usage.${name}`));
const INPUT_USAGE = [
  ["prompt_tokens"],
  ["input_tokens", "cache_creation_input_tokens", "cache_read_input_tokens"],
].map((names) => names.map((name) => `usage.${name}`));
const OLLAMA_USAGE = [["prompt_eval_count", "eval_count"]];
const OLLAMA_INPUT_USAGE = [["prompt_eval_count"]];
const OLLAMA_OTHER_USAGE = ["prompt_eval_cached_count"];
const GEMINI_USAGE = [["usageMetadata.totalTokenCount"], ["usageMetadata.promptTokenCount"]];
const GEMINI_INPUT_USAGE = [[
  "usageMetadata.promptTokenCount",
  "usageMetadata.toolUsePromptTokenCount",
]];
const COHERE_USAGE = [["meta.billed_units.input_tokens"]];
const LLAMA_OTHER_USAGE = ["tokens_evaluated", "tokens_predicted", "tokens_cached"];

/** Matches the response headers that report usage or cost, in any API. */
export const USAGE_HEADER: RegExp = new RegExp(`^(?:${
  [
    "x-amzn-bedrock-.+-token-count",
    "num_(?:tokens|chars)", // Cohere
    "x-(?:prompt|generated|compute)-tokens|x-compute-characters", // Hugging Face's servers
    "x-litellm-response-cost(?:-.+)?",
  ].join("|")
})$`);

/** The reasons for reaching a token limit, which are good in every API. */
export const LIMIT_REASONS: readonly string[] = [
  ...["length", "limit", "max_tokens", "max_output_tokens"],
  ...["model_length", "model_context_window_exceeded"],
];

/** The reasons of a filter or a refusal. Such an answer may be complete, but a retry may succeed. */
export const REFUSED_REASONS: readonly string[] = [
  ...["content_filter", "refusal"], // OpenAI and Anthropic
  ...["guardrail_intervened", "content_filtered"], // Bedrock
  ...["safety", "recitation", "prohibited_content", "blocklist", "spii"], // Gemini
];

const OLLAMA: Generation = {
  temperature: ["options.temperature"],
  tokenLimit: ["options.num_predict"],
  jsonFormat: ["format"],
  jsonSchema: ["format"],
  callFormat: "messages",
  streamsByDefault: true,
  reason: "done_reason",
  goodReasons: ["stop"],
};
const ANTHROPIC: Generation = {
  temperature: ["temperature"],
  tokenLimit: ["max_tokens"],
  jsonFormat: ["output_config.format.type", "output_format.type"],
  jsonSchema: ["output_config.format.schema", "output_format.schema"],
  toolChoice: ["tool_choice"],
  callFormat: "messages",
  addedTools: {
    types: ["tool_addition"],
    // The second path leads into a compaction block.
    paths: ["messages.content.tool.definition", "messages.content.tool_changes.tool.definition"],
  },
  warmingLimit: "max_tokens",
  reason: "stop_reason",
  goodReasons: ["end_turn", "stop_sequence", "tool_use", "refusal"],
  lastEvent: "message_stop",
};
const GEMINI_TOOL_SETS: readonly string[] = ["computerUse", "computer_use"];
const GEMINI: Generation = {
  temperature: inGeminiConfig("temperature"),
  choiceCount: inGeminiConfig("candidateCount", "candidate_count"),
  tokenLimit: inGeminiConfig("maxOutputTokens", "max_output_tokens"),
  jsonFormat: inGeminiConfig("responseMimeType", "response_mime_type"),
  jsonSchema: inGeminiConfig(
    ...["responseSchema", "response_schema"],
    ...["responseJsonSchema", "response_json_schema"],
  ),
  toolChoice: ["toolConfig", "tool_config"].flatMap((config) =>
    ["functionCallingConfig", "function_calling_config"].map((name) => `${config}.${name}`)
  ),
  callFormat: "gemini",
  toolFields: ["functionDeclarations", "function_declarations", ...GEMINI_TOOL_SETS],
  toolSets: GEMINI_TOOL_SETS,
  storedContext: ["cachedContent", "cached_content"],
  choices: "candidates",
  reason: "finishReason",
  goodReasons: ["stop"],
};

/** Stands for the paths of `--proxy-cache-path`, whose bodies may have any format. */
export const LISTED: Api = {
  name: "listed",
  paths: [],
  usage: USAGE,
  inputUsage: INPUT_USAGE,
  hasFirstKeys: true,
};

/** llama.cpp also answers in this format at `/completions`, which ends like OpenAI's path. */
export const LLAMA_COMPLETION: Api = {
  name: "llama.cpp completion",
  paths: ["/completion", "/infill"],
  generation: {
    temperature: ["temperature"],
    tokenLimit: ["n_predict", "max_tokens"],
    jsonFormat: ["json_schema"],
    jsonSchema: ["json_schema"],
    reason: "stop_type",
    goodReasons: ["eos", "word"],
  },
  usage: [["tokens_evaluated", "tokens_predicted"]],
  inputUsage: [["tokens_evaluated"]],
  otherUsage: LLAMA_OTHER_USAGE,
};
const INDEXED = { kind: "texts", outputs: "data", vector: "embedding", isIndexed: true } as const;
/** The fields in which vLLM, SGLang and llama.cpp take a schema. */
const BARE_SCHEMAS = ["guided_json", "structured_outputs.json", "json_schema"];
const VLLM_ENCODINGS = ["bytes", "bytes_only"];
const BEDROCK = { paths: ["/model/*/invoke"], encodesModel: true } as const;

// deno-fmt-ignore
export const APIS: readonly Api[] = [{
  name: "OpenAI embeddings",
  paths: ["/embeddings"],
  // With late chunking, a vector depends on the other inputs of its batch.
  excludes: ["late_chunking"],
  binaryEncodings: VLLM_ENCODINGS,
  list: { ...INDEXED, inputs: "input" },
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
  name: "llama.cpp embedding",
  paths: ["/embedding", "/embeddings"],
  excludes: ["input", "image_data"],
  list: { ...INDEXED, inputs: "content" },
}, {
  name: "llama.cpp embedding with `input`",
  paths: ["/embedding"],
  list: { ...INDEXED, inputs: "input" },
}, {
  name: "OpenAI completions",
  paths: ["/chat/completions", "/completions"],
  generation: {
    temperature: ["temperature"],
    choiceCount: ["n"],
    tokenLimit: ["max_tokens", "max_completion_tokens", "n_predict"],
    // The default at `/completions` is 16 tokens.
    limitedBy: "prompt",
    jsonFormat: ["response_format.type", ...BARE_SCHEMAS],
    jsonSchema: ["response_format.json_schema.schema", "response_format.schema", ...BARE_SCHEMAS],
    toolChoice: ["tool_choice", "function_call"],
    callFormat: "messages",
    choices: "choices",
    reason: "finish_reason",
    goodReasons: [
      ...["stop", "tool_calls", "function_call", "content_filter"], // OpenAI
      ...["eos", "eos_token", "stop_sequence"], // Together and TGI
      ...["end_turn", "tool_use"], // gateways to Anthropic
    ],
    lastEvent: "[DONE]",
  },
  usage: USAGE,
  inputUsage: INPUT_USAGE,
  otherUsage: [
    ...["usage_breakdown", "x_groq.usage", "x_groq.usage_breakdown"], // Groq
    "choices.usage", // Moonshot
    ...LLAMA_OTHER_USAGE,
  ],
  hasFirstKeys: true,
}, {
  name: "OpenAI responses",
  paths: ["/responses"],
  generation: {
    temperature: ["temperature"],
    tokenLimit: ["max_output_tokens"],
    jsonFormat: ["text.format.type"],
    jsonSchema: ["text.format.schema"],
    toolChoice: ["tool_choice"],
    callFormat: "responses",
    addedTools: { types: ["additional_tools", "tool_search_output"], paths: ["input.tools"] },
    storedContext: ["previous_response_id", "prompt"],
    mayBeKept: true,
    reason: "status",
    goodReasons: ["completed"],
    lastEvent: "response.completed",
  },
  usage: USAGE,
  inputUsage: INPUT_USAGE,
  otherUsage: ["tool_usage", "total_tokens", "response.usage", "response.tool_usage"],
  hasFirstKeys: true,
}, {
  name: "Anthropic messages",
  paths: ["/messages"],
  requires: "messages",
  generation: ANTHROPIC,
  usage: USAGE,
  inputUsage: INPUT_USAGE,
  otherUsage: ["message.usage", "amazon-bedrock-invocationMetrics"],
  hasFirstKeys: true,
}, {
  name: "Ollama chat",
  paths: ["/api/chat"],
  requires: "messages",
  generation: OLLAMA,
  usage: OLLAMA_USAGE,
  inputUsage: OLLAMA_INPUT_USAGE,
  otherUsage: OLLAMA_OTHER_USAGE,
}, {
  name: "Ollama generate",
  paths: ["/api/generate"],
  requires: "prompt",
  generation: OLLAMA,
  usage: OLLAMA_USAGE,
  inputUsage: OLLAMA_INPUT_USAGE,
  otherUsage: OLLAMA_OTHER_USAGE,
}, {
  name: "Gemini content",
  paths: ["/*:generateContent"],
  requires: "contents",
  generation: GEMINI,
  usage: GEMINI_USAGE,
  inputUsage: GEMINI_INPUT_USAGE,
}, {
  name: "Gemini stream",
  paths: ["/*:streamGenerateContent"],
  requires: "contents",
  generation: { ...GEMINI, streamsByDefault: true },
  usage: GEMINI_USAGE,
  inputUsage: GEMINI_INPUT_USAGE,
}, {
  name: "Cohere chat",
  paths: ["/v2/chat"],
  requires: "messages",
  generation: {
    temperature: ["temperature"],
    tokenLimit: ["max_tokens"],
    jsonFormat: ["response_format.type"],
    jsonSchema: ["response_format.json_schema", "response_format.schema"],
    toolChoice: ["tool_choice"],
    streamsWithNoCache: true,
    reason: "finish_reason",
    goodReasons: ["complete", "stop_sequence", "tool_call"],
    lastEvent: "message-end",
  },
  usage: [["usage.billed_units.input_tokens", "usage.billed_units.output_tokens"]],
  inputUsage: [["usage.billed_units.input_tokens"]],
  otherUsage: ["delta.usage"],
}, {
  name: "Cohere chat, version 1",
  paths: ["/v1/chat"],
  generation: {
    temperature: ["temperature"],
    tokenLimit: ["max_tokens"],
    jsonFormat: ["response_format.type"],
    jsonSchema: ["response_format.schema"],
    stateful: ["conversation_id", "connectors"],
    streamsWithNoCache: true,
    reason: "finish_reason",
    goodReasons: ["complete", "stop_sequence"],
  },
  usage: [["meta.billed_units.input_tokens", "meta.billed_units.output_tokens"]],
  inputUsage: COHERE_USAGE,
  otherUsage: ["response.meta"],
}, LLAMA_COMPLETION, {
  ...BEDROCK,
  name: "Bedrock, Anthropic messages",
  requires: "anthropic_version",
  generation: ANTHROPIC,
  usage: USAGE,
  inputUsage: INPUT_USAGE,
}, {
  ...BEDROCK,
  name: "Bedrock converse",
  paths: ["/model/*/converse", ...BEDROCK.paths],
  requires: "messages",
  generation: {
    temperature: ["inferenceConfig.temperature"],
    tokenLimit: ["inferenceConfig.maxTokens"],
    jsonFormat: ["outputConfig.textFormat.type"],
    jsonSchema: ["outputConfig.textFormat.structure.jsonSchema.schema"],
    toolChoice: ["toolConfig.toolChoice"],
    callFormat: "converse",
    tools: "toolConfig.tools",
    toolFields: ["toolSpec", "cachePoint"],
    reason: "stopReason",
    goodReasons: [...ANTHROPIC.goodReasons, "guardrail_intervened", "content_filtered"],
  },
  usage: [["usage.totalTokens"]],
  inputUsage: [["usage.inputTokens", "usage.cacheReadInputTokens", "usage.cacheWriteInputTokens"]],
  otherUsage: ["trace.guardrail.*.*.invocationMetrics.usage"],
}, {
  ...BEDROCK,
  name: "Bedrock, Cohere embed",
  requires: "input_type",
  outputs: ["embeddings"],
  hasVectors: true,
}, {
  ...BEDROCK,
  name: "Bedrock, Nova embedding",
  requires: "singleEmbeddingParams",
  outputs: ["embeddings"],
  hasVectors: true,
}, {
  ...BEDROCK,
  name: "Bedrock, Titan embedding",
  requires: "inputText",
  excludes: ["textGenerationConfig"],
  outputs: ["embedding"],
  hasVectors: true,
  usage: [["inputTextTokenCount"]],
}, {
  ...BEDROCK,
  name: "Bedrock token counting",
  paths: ["/model/*/count-tokens"],
  outputs: ["inputTokens"],
}, {
  name: "Ollama single embedding",
  paths: ["/api/embeddings"],
  requires: "prompt",
  outputs: ["embedding"],
  hasVectors: true,
}, {
  name: "Gemini single embedding",
  paths: ["/*:embedContent"],
  outputs: ["embedding"],
  hasVectors: true,
  usage: GEMINI_USAGE,
}, {
  name: "vLLM embeddings of `messages`",
  paths: ["/embeddings"],
  requires: "messages",
  binaryEncodings: VLLM_ENCODINGS,
  outputs: ["data"],
  hasVectors: true,
  usage: USAGE,
}, {
  name: "reranking",
  paths: ["/rerank"],
  outputs: ["results", "data", "rankings", "output", ""],
  usage: USAGE,
  otherUsage: ["meta.billed_units", "meta.tokens"],
  hasFirstKeys: true,
}, {
  name: "token counting",
  paths: ["/count_tokens", "/input_tokens", "/*:countTokens", "/tokenize"],
  excludes: ["conversation"],
  outputs: ["input_tokens", "totalTokens", "tokens", ""],
}, {
  name: "llama.cpp reranking and texts",
  paths: ["/reranking", "/detokenize", "/apply-template"],
  outputs: ["results", "content", "prompt", ""],
  usage: USAGE,
}, {
  name: "Infinity and vLLM classification",
  paths: ["/classify"],
  excludes: ["messages"],
  shape: CLASSIFICATION,
  list: { inputs: "input", kind: "texts", outputs: "data" },
  usage: USAGE,
}, {
  name: "vLLM classification of `messages`",
  paths: ["/classify"],
  requires: "messages",
  shape: CLASSIFICATION,
  usage: USAGE,
}, {
  name: "OpenAI moderation",
  paths: ["/moderations"],
  shape: MODERATION,
  list: { inputs: "input", kind: "texts", outputs: "results" },
  usage: USAGE,
}, {
  // All parts of such an input have one result.
  name: "OpenAI moderation of text and image parts",
  paths: ["/moderations"],
  requires: "input",
  shape: MODERATION,
  usage: USAGE,
}, {
  name: "decisions",
  paths: ["/v1/decisions", "/v1/systemone"],
  requires: "questions",
  shape: DECISION,
  usage: USAGE,
  inputUsage: INPUT_USAGE,
}, {
  name: "OpenAI transcription",
  paths: ["/audio/transcriptions", "/audio/translations"],
  isForm: true,
  requires: "file",
  sampling: "aboveZero",
  shape: TRANSCRIPT,
  usage: USAGE,
  inputUsage: INPUT_USAGE,
}, {
  name: "OpenAI speech",
  paths: ["/audio/speech"],
  requires: "input",
  sampling: "always",
  shape: SPEECH,
  usage: USAGE,
  inputUsage: INPUT_USAGE,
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

function inGeminiConfig(...names: string[]): string[] {
  return names.flatMap((name) => [`generationConfig.${name}`, `generation_config.${name}`]);
}

/** Returns the API that a value of `--proxy-cache-rows` declares. */
export function rowsApi({ path, inputs, outputs }: RowRule): Api {
  // pandas puts a label for each row beside the rows.
  const isFrame = inputs.includes(".") || inputs === "data";
  const labels = isFrame ? inputs.replace(/[^.]+$/, "index") : undefined;
  const list = { inputs, kind: "rows", labels, outputs } as const;
  return { name: `rows ${inputs}=${outputs}`, paths: [path], list, usage: USAGE };
}

/** Returns a built-in API. Workers send each other its name. */
export function apiNamed(name: string): Api {
  return APIS.find((api) => api.name === name) ?? LISTED;
}
