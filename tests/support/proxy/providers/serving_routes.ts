// The APIs of TEI, vLLM's tokenizer, KServe, TF Serving and MLflow, simulated.
import { type ModelCall, sendJson } from "../mock_model.ts";
import { inputsOf, vectorOf } from "../model_answers.ts";
import { rankingOf, type Routes, sendPieces, tokensOf } from "./routes.ts";

const STRING_OR_NUMBER = /"(?:[^"\\]|\\.)*"|(NaN|-?Infinity|-?\d[\d.eE+-]*)/g;

export const SERVING_ROUTES: Routes = {
  "/embed": embed,
  "/": embed,
  "/rerank": (call) => sendJson(call, rankingOf(call.json.query, call.json.texts)),
  "/tokenize"(call) {
    const { inputs, prompt, messages } = call.json;
    if (inputs !== undefined) return sendJson(call, inputsOf(inputs).map(teiTokens));
    const tokens = tokensOf(prompt ?? messages);
    sendJson(call, { count: tokens.length, max_model_len: 4096, tokens, token_strs: null });
  },
  ":predict": predict,
  "/invocations": predict,
};

function embed(call: ModelCall): void {
  const vectors = inputsOf(call.json.inputs).map((input) => vectorOf(input, call.json.dimensions));
  sendJson(call, vectors, 200, { "x-compute-tokens": vectors.length });
}

function teiTokens(input: unknown): object[] {
  return tokensOf(input).map((id, i) => ({ id, text: "t", special: false, start: i, stop: i + 1 }));
}

/** A prediction depends on the text of its row's numbers, and does not survive `JSON.parse`. */
function predict(call: ModelCall): void {
  const quoted = call.body.toString().replace(
    STRING_OR_NUMBER,
    (text, number) => number === undefined ? text : `"#${number}"`,
  );
  const { instances, dataframe_records, dataframe_split, inputs } = JSON.parse(quoted);
  const rows = instances ?? dataframe_records ?? dataframe_split?.data ?? inputs;
  const outputs = [rows].flat().map((row) => {
    const [score, id] = tokensOf(row), hasNan = JSON.stringify(row).includes("#NaN");
    return `[${hasNan ? "NaN" : score.toFixed(1)}, ${2n ** 60n + BigInt(id)}]`;
  });
  const name = inputs !== undefined && call.url.includes(":predict") ? "outputs" : "predictions";
  sendPieces(call, "application/json", [`{\n    "${name}": [${outputs.join(", ")}\n    ]\n}`]);
}
