// The entries of single outputs: creates them from an answer, and checks that they fit together.
import { includesAscii } from "../../runtime/byte_text.ts";
import { type Api, embeds, tokenCount } from "../apis/api.ts";
import { valueAt } from "../apis/request_kind.ts";
import type { Span } from "../messages/json_spans.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import { MODEL_NAME_BYTES_MAX } from "../resources/proxy_limits.ts";
import type { Entry, OutputDescription } from "../store/cache_entry.ts";
import { type Item, measureOutput, parseOutput, type SplitAnswer } from "./batch_answer.ts";
import { keptEnvelope } from "./envelope.ts";

export type Output = Entry<OutputDescription>;

/** The length of OpenAI's longest vectors, which is assumed if a request names none. */
const ASSUMED_DIMENSIONS = 3072;
const BASE64_FLOAT_BYTES = 16 / 3, TEXT_FLOAT_BYTES = 24, OUTPUT_OVERHEAD_BYTES = 100;
/** Part of both spellings of Gemini's `outputDimensionality`. */
const OWN_DIMENSIONS: Uint8Array = new TextEncoder().encode('imensionality"');

/** Estimates the size of one output from the request's fields. */
export function estimateOutputBytes(request: CacheableRequest): number {
  if (!embeds(request.api)) return OUTPUT_OVERHEAD_BYTES;
  const dimensions = valueAt(request, "dimensions");
  const count = typeof dimensions === "number" ? dimensions : ASSUMED_DIMENSIONS;
  const isBase64 = valueAt(request, "encoding_format") === "base64";
  return OUTPUT_OVERHEAD_BYTES + count * (isBase64 ? BASE64_FLOAT_BYTES : TEXT_FLOAT_BYTES);
}

/** Returns one entry for each of the `inputs` that the answer is for. */
export function entriesOf(
  { envelope, items }: SplitAnswer,
  inputs: readonly Span[],
  request: CacheableRequest,
  modelMs: number,
): Output[] {
  const { api, model: requestedModel } = request;
  const name = typeof envelope.model === "string" ? envelope.model : requestedModel;
  const version = envelope.model_version ?? envelope.modelVersionId;
  const model = version === undefined ? name : `${name} ${JSON.stringify(version)}`;
  const shared = { storedAtMs: Date.now(), model, envelope: keptEnvelope(api, envelope) };
  const tokens = tokenCount(api, envelope);
  const allBytes = inputs.reduce((sum, input) => sum + roundedSize(input), 0);
  const { length, width } = sizesOf(items, request);
  const bySize = new Map<number, OutputDescription>();
  // The upstream reports only the total, so each input gets a share by its size. The shares of
  // the time are rounded down, so that a hit never saves more than the call has taken.
  const share = (total: number, size: number, round: (value: number) => number): number =>
    round(total * size / allBytes * 100) / 100;
  return items.map(({ body, indexAt, columns }, i) => {
    const size = roundedSize(inputs[i]);
    let description = bySize.get(size);
    if (description === undefined || description.indexAt !== indexAt || columns) {
      const cost = {
        tokens: share(tokens, size, Math.round),
        modelMs: share(modelMs, size, Math.floor),
      };
      description = { ...shared, ...cost, indexAt, columns, length, width };
      bySize.set(size, description);
    }
    return { description, body };
  });
}

/** A size says nothing if one answer's outputs vary in it, or if each input may choose its own. */
function sizesOf(
  items: readonly Item[],
  { api, body }: CacheableRequest,
): { length: number; width?: number } {
  const size = items.every(({ length }) => length === items[0].length) ? items[0].length : 0;
  if (api.shape) return { length: 0, width: size };
  if (api.list!.kind !== "objects") return { length: size };
  return { length: 0, width: includesAscii(body, OWN_DIMENSIONS) ? 0 : size };
}

/** Keeps the top three bits of an input's size, so that many outputs have the same description. */
export function roundedSize({ start, end }: Span): number {
  const shift = Math.max(0, 29 - Math.clz32(end - start));
  return end - start >> shift << shift;
}

/** Describes two outputs that differ in their model or shape, or returns null if none do. */
export function findMismatch(outputs: Iterable<Output>, { shape }: Api): string | null {
  let firstWidth = 0;
  let first: { model: string; length: number; names: string | undefined } | undefined;
  for (const output of outputs) {
    const { model, columns, length = measureOutput(output) } = output.description;
    const names = columns && JSON.stringify(columns.map(([name]) => name).sort());
    first ??= { model, length, names };
    if (model !== first.model) {
      const quote = (name: string) => JSON.stringify(name.slice(0, MODEL_NAME_BYTES_MAX));
      return `of the models ${[first.model, model].map(quote).sort().join(" and ")}`;
    }
    if (length !== first.length || names !== first.names) return "of two lengths";
    const width = output.description.width ?? shape?.classCount?.(parseOutput(output)) ?? 0;
    firstWidth ||= width;
    if (width !== 0 && width !== firstWidth) return "of two lengths";
  }
  return null;
}
