// Vectors as model servers print them, and a model that answers with them.
import { crc32 } from "node:zlib";
import { seededRandom } from "../data/synthetic_vectors.ts";
import type { ModelCall } from "./mock_model.ts";

export interface VectorStyle {
  readonly count?: number;
  readonly scale?: number;
  readonly separator?: string;
  readonly print?: (value: number) => string;
}

/**
 * A server of a66d654 (0.8.0) stored the answers of `answerInDecimals()` to these requests in
 * tests/fixtures/proxy-a66d654. It ran with RECORDING_FLAGS, and `answers.json` has its hits.
 * 215bb6a (0.10.0) did the same in tests/fixtures/proxy-215bb6a, where the vectors are packed.
 */
export const DECIMAL_REQUESTS: readonly (readonly [path: string, body: object])[] = [
  ["/v1/embeddings", { model: "openai", input: ["a", "b"] }],
  ["/api/embed", { model: "ollama", input: ["a", "b"] }],
  ["/v2/embed", { model: "cohere", texts: ["a", "b"], embedding_types: ["float", "int8"] }],
  ["/api/embeddings", { model: "whole", prompt: "a" }],
];

/** Returns the shortest text of a float32, as Go and Rust print it. */
export function shortestText(value: number): string {
  for (let digits = 6;; digits++) {
    const near = Number(value.toPrecision(digits));
    if (Math.fround(near) === value) return `${near}`;
  }
}

export function decimalVector(seed: number, style: VectorStyle = {}): string {
  const { count = 256, scale = 0.1, separator = ",", print = shortestText } = style;
  const random = seededRandom(seed);
  const next = (): string => print(Math.fround((random() - random()) * scale));
  return `[${Array.from({ length: count }, next).join(separator)}]`;
}

/** Answers in the format of the call's path. A vector depends only on its input and `seed`. */
export function answerInDecimals({ url, json, response }: ModelCall, seed: number = 0): void {
  const inputs: string[] = [json.input ?? json.texts ?? json.prompt ?? []].flat();
  const vectors = (style: VectorStyle = {}): string[] =>
    inputs.map((input) => decimalVector(crc32(input, seed), { count: json.dimensions, ...style }));
  const item = (vector: string, index: number): string =>
    `{"object": "embedding", "index": ${index}, "embedding": ${vector}}`;
  const answers: Record<string, () => string> = {
    "/v1/embeddings": () => `{"data":[${vectors({ separator: ",\n        " }).map(item)}]}`,
    "/api/embed": () => `{"embeddings":[${vectors()}]}`,
    "/v2/embed": () =>
      `{"embeddings":{"float":[${vectors()}],"int8":[${inputs.map(() => "[1]")}]}}`,
    "/api/embeddings": () => `{"embedding":${vectors({ scale: 30, print: String })}}`,
  };
  response.writeHead(url in answers ? 200 : 404, { "content-type": "application/json" });
  response.end(answers[url]?.() ?? "{}");
}
