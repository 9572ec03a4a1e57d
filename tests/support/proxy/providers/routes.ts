// What the routes of all simulated providers are built from.
import type { ModelCall } from "../mock_model.ts";
import { vectorOf } from "../model_answers.ts";

/** Handlers by the end of their path. */
export type Routes = Record<string, (call: ModelCall) => void>;

/** Three token IDs that depend only on the prompt. */
export function tokensOf(prompt: unknown): number[] {
  return vectorOf(prompt, 3).map((value) => value * 256 + 128);
}

export function wordsOf(prompt: unknown): string[] {
  return tokensOf(prompt).map((token) => `wörd${token} `);
}

/** Scores each document, and returns the best first. */
export function rankingOf(query: string, documents: readonly unknown[]) {
  return documents.map((text, index) => ({ index, score: vectorOf([query, text])[0] + 0.5 }))
    .sort((a, b) => b.score - a.score);
}

export function namedEvent(type: string, fields: object): string {
  return `event: ${type}\ndata: ${JSON.stringify({ type, ...fields })}\n\n`;
}

export function sendPieces(
  { response }: ModelCall,
  contentType: string,
  pieces: readonly string[],
): void {
  response.writeHead(200, { "content-type": contentType });
  for (const piece of pieces) response.write(piece);
  response.end();
}
