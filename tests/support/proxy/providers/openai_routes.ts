// OpenAI's API, its variants at Azure and Mistral, and Anthropic's API, simulated.
import { type ModelCall, sendJson } from "../mock_model.ts";
import { answerEvents, embeddingAnswer, wholeAnswer } from "../model_answers.ts";
import { namedEvent, type Routes, sendPieces, tokensOf, wordsOf } from "./routes.ts";

const ID = "answer", EVENTS_TYPE = "text/event-stream; charset=utf-8";
const AZURE_FILTERS = { prompt_filter_results: [{ prompt_index: 0, content_filter_results: {} }] };

export const OPENAI_ROUTES: Routes = {
  "/chat/completions"(call) {
    const words = wordsOf(call.json.messages), isAzure = call.url.includes("/deployments/");
    if (call.json.stream !== true) {
      const answer = wholeAnswer("chat/completions", ID, words);
      return sendJson(call, { ...answer, system_fingerprint: "fp", ...isAzure && AZURE_FILTERS });
    }
    const events = answerEvents("chat/completions", ID, words);
    if (isAzure) {
      const first = { id: "", object: "", created: 0, model: "", choices: [], ...AZURE_FILTERS };
      events.unshift(`data: ${JSON.stringify(first)}\n\n`);
    }
    sendPieces(call, EVENTS_TYPE, events);
  },
  "/embeddings"(call) {
    const answer = embeddingAnswer(call.json);
    if (!call.json.model?.startsWith("mistral")) return sendJson(call, answer);
    sendJson(call, { id: ID, ...answer, usage: { ...answer.usage, completion_tokens: 0 } });
  },
  "/responses": respond,
  "/responses/input_tokens"(call) {
    sendJson(call, { object: "response.input_tokens", input_tokens: tokensOf(call.json.input)[0] });
  },
  "/messages"(call) {
    const words = wordsOf(call.json.messages);
    if (call.json.stream !== true) return sendJson(call, wholeAnswer("messages", ID, words));
    sendPieces(call, EVENTS_TYPE, answerEvents("messages", ID, words));
  },
  "/messages/count_tokens"(call) {
    sendJson(call, { input_tokens: tokensOf(call.json.messages)[0] });
  },
  "/models": (call) => sendJson(call, { object: "list", data: [{ id: "m", object: "model" }] }),
};

/** A stream announces its item and part, because clients attach each delta to them. */
function respond(call: ModelCall): void {
  const { input, stream, store = true } = call.json, words = wordsOf(input);
  const response = { ...wholeAnswer("responses", ID, words), created_at: 1, store };
  if (stream !== true) return sendJson(call, response);
  const [item] = response.output!, [part] = item.content, status = "in_progress";
  const place = { item_id: item.id, output_index: 0, content_index: 0 };
  sendPieces(call, EVENTS_TYPE, [
    namedEvent("response.created", { response: { ...response, status, output: [] } }),
    namedEvent("response.output_item.added", {
      output_index: 0,
      item: { ...item, status, content: [] },
    }),
    namedEvent("response.content_part.added", { ...place, part: { ...part, text: "" } }),
    ...words.map((delta) => namedEvent("response.output_text.delta", { ...place, delta })),
    namedEvent("response.output_item.done", { output_index: 0, item }),
    namedEvent("response.completed", { response }),
  ]);
}
