// The second turn of a tool loop in each API, with given IDs for the call and for its result.

type Turn = (callId: string, resultId: string) => object;

const gemini: Turn = (callId, resultId) => ({
  contents: [
    { role: "model", parts: [{ functionCall: { id: callId, name: "f" } }] },
    { role: "user", parts: [{ functionResponse: { id: resultId, name: "f", response: {} } }] },
  ],
});
const responses: Turn = (callId, resultId) => ({
  input: [
    { type: "function_call", call_id: callId, name: "f", arguments: "{}" },
    { type: "function_call_output", call_id: resultId, output: "rain" },
  ],
});
const converse: Turn = (callId, resultId) => ({
  messages: [
    { content: [{ toolUse: { toolUseId: callId, name: "f", input: {} } }] },
    { content: [{ toolResult: { toolUseId: resultId, content: [] } }] },
  ],
});
const anthropic: Turn = (callId, resultId) => ({
  messages: [{ content: [{ id: callId, input: {} }] }, { content: [{ tool_use_id: resultId }] }],
});
const interaction: Turn = (callId, resultId) => ({
  input: [{ type: "function_call", id: callId }, { type: "function_result", call_id: resultId }],
});

export const GEMINI_PATH = "/v1beta/models/m:generateContent";

/** The paths whose IDs 0.4.0 kept in the cache's keys. */
export const CACHED_TURNS: Readonly<Record<string, Turn>> = {
  [GEMINI_PATH]: gemini,
  "/v1/responses": responses,
  "/model/m/converse": converse,
};

/** The paths on which only recordings ignore the IDs. */
export const RECORDED_TURNS: Readonly<Record<string, Turn>> = {
  "/v1beta/models/m:countTokens": (...ids) => ({ generateContentRequest: gemini(...ids) }),
  "/v1/responses/compact": responses,
  "/model/m/converse-stream": converse,
  "/v1/messages/count_tokens": anthropic,
  "/v1/models/m:rawPredict": anthropic,
  "/v1beta/interactions": interaction,
};
