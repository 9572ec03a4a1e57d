// The Gemini API, simulated. Its JSON is indented, and its streams have no closing event.
import type { ModelCall } from "../mock_model.ts";
import { vectorOf } from "../model_answers.ts";
import { type Routes, sendPieces, tokensOf, wordsOf } from "./routes.ts";

export interface EmbedContentRequest {
  readonly content: { readonly parts: readonly { readonly text: string }[] };
  readonly outputDimensionality?: number;
}

const JSON_TYPE = "application/json; charset=UTF-8";

export const GEMINI_ROUTES: Routes = {
  ":generateContent"(call) {
    const words = wordsOf(call.json.contents);
    send(call, chunk(words.join(""), words.length, true));
  },
  ":streamGenerateContent"(call) {
    const words = wordsOf(call.json.contents);
    const chunks = words.map((word, i) => chunk(word, i + 1, i === words.length - 1));
    if (/[?&]alt=sse\b/.test(call.url)) {
      const events = chunks.map((each) => `data: ${JSON.stringify(each)}\r\n\r\n`);
      return sendPieces(call, "text/event-stream", events);
    }
    const elements = chunks.map((each, i) => (i === 0 ? "[" : ",\r\n") + indented(each));
    sendPieces(call, JSON_TYPE, [...elements, "]"]);
  },
  ":embedContent": (call) => send(call, { embedding: embedding(call.json) }),
  ":batchEmbedContents": (call) => send(call, { embeddings: call.json.requests.map(embedding) }),
  ":countTokens"(call) {
    const { contents } = call.json.generateContentRequest ?? call.json;
    send(call, { totalTokens: tokensOf(contents)[0] });
  },
  "/v1beta/models": (call) => send(call, { models: [{ name: "models/m" }] }),
};

/** All parts of a content make one input. */
export function embeddedText({ content }: EmbedContentRequest): string {
  return content.parts.map(({ text }) => text).join(" ");
}

function embedding(request: EmbedContentRequest): object {
  return { values: vectorOf(embeddedText(request), request.outputDimensionality) };
}

function chunk(text: string, candidatesTokenCount: number, isLast: boolean): object {
  const content = { parts: [{ text }], role: "model" };
  const promptTokenCount = 10, totalTokenCount = promptTokenCount + candidatesTokenCount;
  return {
    candidates: [{ content, ...isLast && { finishReason: "STOP" }, index: 0 }],
    usageMetadata: { promptTokenCount, candidatesTokenCount, totalTokenCount },
    modelVersion: "simulated",
    responseId: "answer",
  };
}

function indented(value: object): string {
  return `${JSON.stringify(value, null, 2)}\n`;
}

function send(call: ModelCall, value: object): void {
  sendPieces(call, JSON_TYPE, [indented(value)]);
}
