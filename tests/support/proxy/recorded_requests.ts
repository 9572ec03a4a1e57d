// The requests whose answers a server of 1533e30 stored in tests/fixtures/proxy-1533e30. It ran with
// RECORDING_FLAGS in front of a new `MockModel`.
import { CHAT, chat, EMBEDDINGS } from "./proxy_client.ts";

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
