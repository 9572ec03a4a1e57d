// `deno task model --trained`: a trained model's embeddings in OpenAI's format. Chat stays simulated.
import { type ModelCall, sendJson } from "../../../tests/support/proxy/mock_model.ts";
import { parseModelOptions } from "../model_options.ts";
import { serveModel } from "../simulated_model.ts";
import { loadEmbedder } from "./embedder.ts";

/** OpenAI's limit. */
const INPUTS_MAX = 2048;

// The pipe closes however the parent ends.
void Deno.stdin.readable.pipeTo(new WritableStream()).finally(() => Deno.exit());

const options = parseModelOptions();
const embed = await loadEmbedder(options).catch((error) => {
  console.error(`Cannot load the model ${options.trained}: ${error.message}`);
  Deno.exit(1);
});
const url = await serveModel(
  options,
  (call) => answer(call).catch((error) => refuse(call, error.message, 500)),
  `${options.trained}-${options.dtype}`,
);
console.log(`Trained model at ${url}: ${options.trained} in ${options.dtype}. Chat is simulated.`);

async function answer(call: ModelCall): Promise<void> {
  const { input, model = options.trained, encoding_format: format } = call.json;
  const texts = [input].flat();
  if (
    texts.length === 0 || texts.length > INPUTS_MAX || texts.some((it) => typeof it !== "string")
  ) {
    return refuse(
      call,
      `the body must be JSON whose input is a string, or 1 to ${INPUTS_MAX} strings`,
    );
  }
  const { vectors, tokens } = await embed(texts);
  const dimensions = call.json.dimensions ?? vectors[0].length;
  if (!Number.isInteger(dimensions) || dimensions < 1 || dimensions > vectors[0].length) {
    return refuse(call, `dimensions must be an integer from 1 to ${vectors[0].length}`);
  }
  const data = vectors.map((vector, index) => {
    const unit = normalized(vector.slice(0, dimensions));
    const embedding = format === "base64" ? new Uint8Array(unit.buffer).toBase64() : [...unit];
    return { object: "embedding", index, embedding };
  });
  const usage = { prompt_tokens: tokens, total_tokens: tokens };
  sendJson(call, { object: "list", data, model, usage });
}

function normalized(vector: readonly number[]): Float32Array {
  const length = Math.hypot(...vector);
  return Float32Array.from(vector, (number) => number / length);
}

function refuse(call: ModelCall, message: string, status: number = 400): void {
  sendJson(call, { error: { message } }, status);
}
