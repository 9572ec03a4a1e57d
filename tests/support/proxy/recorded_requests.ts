// The requests whose answers a server of 1533e30 stored in tests/fixtures/proxy-1533e30. It ran with
// RECORDING_FLAGS in front of a new `MockModel`.
import { CHAT, chat, EMBEDDINGS } from "./proxy_client.ts";
import { CACHED_TURNS } from "./tool_turns.ts";

/** The upstream's URL is part of each key. */
export const RECORDING_FLAGS = ["--proxy", "http://127.0.0.1:18000", "--proxy-ttl", "0"];
/** Includes the headers that `fetch` would otherwise choose. */
export const RECORDED_HEADERS = {
  authorization: "Bearer fake",
  accept: "*/*",
  "accept-language": "*",
};

export const RECORDED_REQUESTS: readonly (readonly [path: string, body: object])[] = [
  [CHAT, chat("a")],
  [CHAT, chat("a", { stream: true })],
  ["/v1/messages", chat("a", { stream: true })],
  ["/v1/responses", chat("a")],
  [EMBEDDINGS, { model: "e", input: ["a", "b"] }],
  [EMBEDDINGS, { model: "e", input: ["c"], encoding_format: "base64" }],
];

/** The further flags of the server of 1d10fb2 (0.3.0) that wrote tests/fixtures/proxy-1d10fb2. */
export const SECOND_FLAGS = [
  ...["--proxy-cache-rows", "/invocations dataframe_split.data=predictions"],
  ...["--proxy-cache-rows", "/v1/models/*:predict instances=predictions"],
  ...["--proxy-cache-path", "/tokenize"],
];

const OLLAMA = { model: "maker/m:8b", options: { temperature: 0 }, keep_alive: "5m" };
const TOOL_TURNS = [
  { role: "user", content: "a" },
  { role: "assistant", tool_calls: [{ id: "call_x7", function: { name: "f", arguments: "{}" } }] },
  { role: "tool", tool_call_id: "call_x7", content: "b" },
];
const ANTHROPIC_TURNS = [
  { role: "assistant", content: [{ type: "tool_use", id: "toolu_x7", name: "f", input: {} }] },
  { role: "user", content: [{ type: "tool_result", tool_use_id: "toolu_x7", content: "b" }] },
];

/** Its requests, which `answerAsProvider()` answered. Its hits are in `answers.json.gz`. */
export const SECOND_REQUESTS: typeof RECORDED_REQUESTS = [
  ...RECORDED_REQUESTS.filter(([path]) => path !== "/v1/responses"),
  [CHAT, chat("", { messages: TOOL_TURNS })],
  [CHAT, chat("", { messages: TOOL_TURNS, stream: true, prompt_cache_key: "k" })],
  [CHAT, chat("b", { prompt_cache_key: "k", user: "u" })],
  ["/v1/responses", { model: "m", temperature: 0, input: "b", prompt_cache_key: "k" }],
  ["/v1/messages", chat("", { messages: ANTHROPIC_TURNS })],
  ["/api/chat", { ...OLLAMA, messages: TOOL_TURNS }],
  ["/api/generate", { ...OLLAMA, prompt: "a", stream: false }],
  ["/api/generate", { ...OLLAMA, prompt: "b", keep_alive: 0 }],
  ["/api/embed", { model: "e", input: ["a", "b"], keep_alive: -1 }],
  ["/api/embeddings", { model: "e", prompt: "a", keep_alive: 300 }],
  [EMBEDDINGS, { model: "e", input: ["d", "e"], user: "u" }],
  ["/v2/embed", { model: "e", texts: ["a", "b"], embedding_types: ["float", "int8"] }],
  ["/invocations", { dataframe_split: { columns: ["x", "y"], data: [[1, 2], [3, 4]] } }],
  ["/invocations", { dataframe_split: { index: null, data: [[5, 6]] } }],
  ["/v1/models/m:predict", { instances: [[1, 2], [3, 4]] }],
  ["/tokenize", { prompt: "a", keep_alive: 1 }],
];

/** The further flags of the server of 76a9a8f (0.4.0) that wrote tests/fixtures/proxy-76a9a8f. */
export const THIRD_FLAGS = [
  ...SECOND_FLAGS,
  ...["declared", "ollama", "named"].flatMap((name) => [
    "--proxy",
    `/${name}=http://127.0.0.1:18000/${name}`,
  ]),
  ...["--proxy-revalidate", "1d"],
];

/** A row that 0.4.0 stored without its label. */
export const LABELLED_FRAME = { dataframe_split: { index: [771950], data: [[52]] } };

/**
 * That server ran on a `ServerClock`, and stopped after this time. It first stored SECOND_REQUESTS
 * and LABELLED_FRAME. Then each prefix's `VersionedModel` answered the inputs `a` and `b` with
 * weights 1, and `a` with weights 2. Version 1 and then 2 was declared for `/declared`. Two days
 * later the vector of `a` at `/ollama` passed a check, which vouches for that of `c`.
 */
export const THIRD_RUN_MS = 2 * 86_400_000 + 60_000;

/**
 * The further flags of the server of cce51f7 (0.5.0) that wrote tests/fixtures/proxy-cce51f7. It
 * stored FOURTH_REQUESTS and UNSAFE_REQUESTS, and then the versions as described for THIRD_RUN_MS,
 * but on a clock that stood still. Its versions are only in `proxy-versions.json`, not in the key.
 */
export const FOURTH_FLAGS = [
  ...THIRD_FLAGS,
  ...["--proxy-cache-rows", "/own/* rows=results"],
  ...["--proxy-cache-path", "/own/*,/v2/models/*/infer"],
];

export const FOURTH_REQUESTS: typeof RECORDED_REQUESTS = [
  ...SECOND_REQUESTS,
  ...Object.entries(CACHED_TURNS).map(([path, turn]) => [path, turn("x1", "x1")] as const),
  ["/invocations", LABELLED_FRAME],
  ["/own/labels", { rows: ["a", "index"] }],
  ["/own/speech", { text: "a" }],
  ["/v2/models/m/infer", { id: "1", inputs: [{ name: "x", shape: [1], data: [1] }] }],
];

/** Their answers were sorted rows with an `index`, an empty body, and a stream without a type. */
export const UNSAFE_REQUESTS: typeof RECORDED_REQUESTS = [
  ["/own/sorted", { rows: ["a", "b"] }],
  ["/own/empty", { text: "a" }],
  ["/own/untyped", { text: "a" }],
];

/**
 * The server of b65f0be (0.6.0) that wrote tests/fixtures/proxy-b65f0be had FOURTH_FLAGS, and stopped
 * after this time. It stored FIFTH_REQUESTS, and the vectors of `a` to `d` for three models. Two days
 * later `steady` and `noisy` passed a check. `swapped` failed that of `a`, and then passed that of `b`.
 * `answers.json.gz` has null for the answers that were not cacheable.
 */
export const FIFTH_RUN_MS = 2 * 86_400_000 + 60_000;
export const FIFTH_REQUESTS: typeof RECORDED_REQUESTS = FOURTH_REQUESTS.filter(([path]) =>
  !/^\/own\/|embed/.test(path)
);
