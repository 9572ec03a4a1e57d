// A behaviour for `MockModel` that answers the APIs of model providers, each in its own format.
//
// An answer depends only on its request, so a direct call shows what the proxy must return. A
// vector is `vectorOf(text)`, and each input of a batch is billed as one token.
import { type ModelCall, sendJson } from "./mock_model.ts";
import { COHERE_ROUTES } from "./providers/cohere_routes.ts";
import { GEMINI_ROUTES } from "./providers/gemini_routes.ts";
import { OLLAMA_ROUTES } from "./providers/ollama_routes.ts";
import { OPENAI_ROUTES } from "./providers/openai_routes.ts";
import { SERVING_ROUTES } from "./providers/serving_routes.ts";

/** The first match wins: `/api/embeddings` precedes `/embeddings`, and `/v2/embed` `/embed`. */
const ROUTES = [OLLAMA_ROUTES, GEMINI_ROUTES, COHERE_ROUTES, OPENAI_ROUTES, SERVING_ROUTES]
  .flatMap((routes) => Object.entries(routes));

/** Assign this to `model.behave`, again after each `reset()`. */
export function answerAsProvider(call: ModelCall): void {
  const [path] = call.url.split("?");
  const answer = ROUTES.find(([suffix]) => path.endsWith(suffix))?.[1];
  if (answer === undefined) sendJson(call, { error: `no route for ${path}` }, 404);
  else answer(call);
}
