// The split of each API's reported tokens into input and output.
import assert from "node:assert/strict";
import { type JsonObject, outputTokenCount, tokenCount } from "../../../src/proxy/apis/api.ts";
import { apiNamed, APIS } from "../../../src/proxy/apis/api_table.ts";

const BILLED = { billed_units: { input_tokens: 30, output_tokens: 4 } };
const ANTHROPIC = {
  usage: {
    input_tokens: 5,
    cache_creation_input_tokens: 10,
    cache_read_input_tokens: 15,
    output_tokens: 4,
  },
};
const OLLAMA = { prompt_eval_count: 30, eval_count: 4 };
const GEMINI = {
  usageMetadata: {
    promptTokenCount: 20,
    toolUsePromptTokenCount: 10,
    candidatesTokenCount: 1,
    thoughtsTokenCount: 3,
    totalTokenCount: 34,
  },
};

/** Answers with 30 tokens of input and 4 of output, by API. */
const ANSWERS: Readonly<Record<string, JsonObject>> = {
  // Three tokens of reasoning are only in the total.
  "OpenAI completions": { usage: { prompt_tokens: 30, completion_tokens: 1, total_tokens: 34 } },
  "OpenAI responses": { usage: { input_tokens: 30, output_tokens: 4, total_tokens: 34 } },
  "Anthropic messages": ANTHROPIC,
  "Ollama chat": OLLAMA,
  "Ollama generate": OLLAMA,
  "Gemini content": GEMINI,
  "Gemini stream": GEMINI,
  "Cohere chat": { usage: BILLED },
  "Cohere chat, version 1": { meta: BILLED },
  "llama.cpp completion": { tokens_evaluated: 30, tokens_predicted: 4 },
  "Bedrock, Anthropic messages": ANTHROPIC,
  "Bedrock converse": {
    usage: { inputTokens: 5, cacheReadInputTokens: 25, outputTokens: 4, totalTokens: 34 },
  },
};

Deno.test("every API that generates text tells its output tokens from its input", () => {
  for (const api of APIS.filter(({ generation }) => generation !== undefined)) {
    const answer = ANSWERS[api.name];
    assert.deepEqual([tokenCount(api, answer), outputTokenCount(api, answer)], [34, 4], api.name);
  }
});

Deno.test("tokens count as input if an answer reports only their total", () => {
  for (const name of ["OpenAI completions", "reranking", "listed"]) {
    assert.equal(outputTokenCount(apiNamed(name), { usage: { total_tokens: 34 } }), 0, name);
  }
});
