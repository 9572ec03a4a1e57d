// Corrects the positions in an error about some of a batch's inputs, so that they count all of them.
import { Buffer } from "node:buffer";
import { latin1 } from "../../bytes/latin1.ts";
import { joinBytes, totalBytes } from "../../bytes/piecewise_bytes.ts";
import { fieldsOf } from "../apis/request_kind.ts";
import type { ProxyAnswer } from "../messages/answer_source.ts";
import type { Bytes } from "../messages/body_source.ts";
import { elementsOf } from "../messages/json_spans.ts";
import { INPUTS_MAX } from "../resources/proxy_limits.ts";
import type { BatchAnswer } from "./batch_call.ts";
import type { Slot } from "./batch_slots.ts";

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

/** Whether such an answer may refer to inputs by position, and so is wrong if only some were sent. */
export function mayBePositional(status: number): boolean {
  return [200, 400, 413, 422].includes(status);
}

/** `ordered` has the slot of each of the client's inputs. */
export function withClientPositions(error: BatchAnswer, ordered: readonly Slot[]): ProxyAnswer {
  const { status, headers, body, sent } = error;
  if ("next" in body || totalBytes(body) > ERROR_BYTES_MAX) return error;
  const text = latin1(joinBytes(body))
    .replace(POSITION, (index) => `${sent[Number(index)]?.position ?? index}`);
  const corrected = new Uint8Array(Buffer.from(text, "latin1"));
  return { status, headers, body: withRepeats(corrected, ordered) };
}

/** FastAPI lists each invalid input, and a repeated one was sent only once. */
function withRepeats(error: Bytes, ordered: readonly Slot[]): Bytes[] {
  const list = fieldsOf(error)?.get("detail");
  const spans = list && elementsOf(error, list, INPUTS_MAX);
  if (!spans?.length) return [error];
  const details = spans.map(({ start, end }) => latin1(error.subarray(start, end)));
  const byPosition = Map.groupBy(details, (detail) => Number(detail.match(POSITION)?.[0]));
  let added = "";
  ordered.forEach(({ position }, at) => {
    if (position === at || added.length > ERROR_BYTES_MAX) return;
    for (const detail of byPosition.get(position) ?? []) {
      added += `,${detail.replace(POSITION, `${at}`)}`;
    }
  });
  const { end } = spans.at(-1)!;
  return [
    error.subarray(0, end),
    new Uint8Array(Buffer.from(added, "latin1")),
    error.subarray(end),
  ];
}
