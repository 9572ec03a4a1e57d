// Cohere's API, simulated.
import { sendJson } from "../mock_model.ts";
import { vectorOf } from "../model_answers.ts";
import { namedEvent, rankingOf, type Routes, sendPieces, tokensOf, wordsOf } from "./routes.ts";

const ENCODINGS: Record<string, (vector: number[]) => unknown> = {
  float: (vector) => vector,
  int8: (vector) => vector.map((value) => value * 256),
  base64: (vector) => new Uint8Array(Float32Array.from(vector).buffer).toBase64(),
};

export const COHERE_ROUTES: Routes = {
  "/v2/embed"(call) {
    const { texts, images, inputs, output_dimension, embedding_types = ["float"] } = call.json;
    const vectors = (texts ?? images ?? inputs).map((input: unknown) =>
      vectorOf(input, output_dimension)
    );
    const lists = embedding_types.map((type: string) => [type, vectors.map(ENCODINGS[type])]);
    sendJson(call, {
      id: "answer",
      texts: texts ?? [],
      embeddings: Object.fromEntries(lists),
      meta: meta({ input_tokens: vectors.length }),
      response_type: "embeddings_by_type",
    });
  },
  "/v2/chat"(call) {
    const words = wordsOf(call.json.messages), id = "answer", role = "assistant";
    const tokens = { input_tokens: 10, output_tokens: words.length };
    const end = { finish_reason: "COMPLETE", usage: { billed_units: tokens, tokens } };
    if (call.json.stream !== true) {
      const content = [{ type: "text", text: words.join("") }];
      return sendJson(call, { id, message: { role, content }, ...end });
    }
    const delta = (content: object) => ({ index: 0, delta: { message: { content } } });
    sendPieces(call, "text/event-stream", [
      namedEvent("message-start", { id, delta: { message: { role } } }),
      namedEvent("content-start", delta({ type: "text", text: "" })),
      ...words.map((text) => namedEvent("content-delta", delta({ text }))),
      namedEvent("content-end", { index: 0 }),
      namedEvent("message-end", { delta: end }),
      "data: [DONE]\n\n",
    ]);
  },
  "/v2/rerank"(call) {
    const results = rankingOf(call.json.query, call.json.documents)
      .map(({ index, score }) => ({ index, relevance_score: score }));
    sendJson(call, { id: "answer", results, meta: meta({ search_units: 1 }) });
  },
  "/v1/tokenize"(call) {
    sendJson(call, { tokens: tokensOf(call.json.text), token_strings: wordsOf(call.json.text) });
  },
};

function meta(billedUnits: object): object {
  return { api_version: { version: "2" }, billed_units: billedUnits };
}
