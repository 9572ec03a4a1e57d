// Corrects the positions in an error about some of a batch's inputs, so that they count all of them.
import { Buffer } from "node:buffer";
import type { ProxyAnswer } from "../messages/answer_source.ts";
import { totalBytes } from "../messages/body_source.ts";
import type { BatchAnswer } from "./batch_call.ts";

/**
 * How pydantic, in JSON and in Python's notation, and OpenAI name an element of `input`, which is the
 * list of all APIs with a shape. pydantic puts the member of a union before the position.
 */
const POSITION = new RegExp(
  [
    /(?<="loc": ?\[(?:"body", ?)?"input", ?(?:"[^"]{1,80}", ?)?)\d+/,
    /(?<='loc': \((?:'body', )?(?:'[^']{1,120}', )?'input', (?:'[^']{1,80}', )?)\d+/,
    /(?<="param": ?"input\[|"message": ?"Invalid 'input\[)\d+/,
  ].map(({ source }) => source).join("|"),
  "g",
);
const ERROR_BYTES_MAX = 2 ** 20;

export function withClientPositions(error: BatchAnswer): ProxyAnswer {
  const { status, headers, body, sent } = error;
  if ("next" in body || totalBytes(body) > ERROR_BYTES_MAX) return error;
  const text = Buffer.concat(body).toString("latin1")
    .replace(POSITION, (index) => `${sent[Number(index)]?.position ?? index}`);
  return { status, headers, body: [new Uint8Array(Buffer.from(text, "latin1"))] };
}
