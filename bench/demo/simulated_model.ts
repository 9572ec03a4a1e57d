// The demo's simulated model on a fixed port, for the README and the examples.
import { crc32 } from "node:zlib";
import { MockModel, type ModelCall, sendJson } from "../../tests/support/proxy/mock_model.ts";
import type { ModelOptions } from "./model_options.ts";

/** Repeats the prompt after the call's number, by which a reader recognizes a cached answer. */
function echoedWords({ number, json }: ModelCall): string[] {
  const prompt = json.messages?.at?.(-1)?.content ?? json.input;
  return `Answer ${number} to: ${typeof prompt === "string" ? prompt : "your prompt"}`.split(
    /(?<= )/,
  );
}

/** Counts words by their hash, so that texts with the same words are close by cosine distance. */
function wordCounts(input: unknown, dimensions = 256): number[] {
  const counts = new Array<number>(dimensions).fill(0);
  for (const word of String(input).toLowerCase().match(/[\p{L}\p{N}]+/gu) ?? []) {
    counts[crc32(word) % dimensions]++;
  }
  return counts;
}

/** Starts the server, or ends the process. `embed` replaces the simulated embeddings. */
export async function serveModel(
  { port, modelMs }: ModelOptions,
  embed?: (call: ModelCall) => Promise<void>,
  embeddingModel: string = "simulated-embedding",
): Promise<string> {
  const model = await MockModel.start(port).catch((error) => {
    console.error(`Cannot listen on port ${port}: ${error.code}. Choose another with --port.`);
    Deno.exit(1);
  });
  model.delayMs = modelMs;
  model.recordsCalls = false;
  model.wordsOf = echoedWords;
  model.vectorOf = wordCounts;
  model.behave = (call) => {
    console.log(`call ${call.number}: ${call.method} ${call.url}`);
    if (call.url === "/v1/models") {
      const data = [embeddingModel, "simulated"].map((id) => ({ id, object: "model" }));
      return sendJson(call, { object: "list", data });
    }
    return embed && /\/embeddings(?:\?|$)/.test(call.url) ? embed(call) : model.answer(call);
  };
  return model.url;
}
