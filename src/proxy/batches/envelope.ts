// The envelope of a batch's answer: its fields other than the outputs, which a hit has to supply.
import { memoized } from "../../bytes/memoized.ts";
import { type Api, type JsonObject, usageFields } from "../apis/api.ts";
import { isObject } from "../messages/json_spans.ts";

/** The lists of outputs are empty, and a field that repeats the inputs is `true`. */
export type Envelope = JsonObject;

/**
 * Each entry repeats the envelope. A longer field describes the inputs of one batch. In OpenAI's
 * format it comes back empty in a hit, and in other formats it keeps the answer from being stored.
 */
const KEPT_FIELD_LENGTH_MAX = 512;
const { rawJSON, isRawJSON } = JSON as unknown as Record<string, (value: unknown) => unknown>;
const parseKept = memoized(parseEnvelope);

/** Returns null unless the text is an object. Numbers such as `1.0` and long IDs keep their text. */
export function parseEnvelope(json: string): Envelope | null {
  try {
    const envelope = JSON.parse(json, (_, value, context?: { source: string }) => {
      const isInexact = typeof value === "number" && `${value}` !== context!.source;
      return isInexact ? rawJSON(context!.source) : value;
    });
    return isObject(envelope) ? envelope : null;
  } catch {
    return null;
  }
}

/**
 * Whether the envelope is also right for other batches. A further list may have an element for each
 * input. Only in OpenAI's format are all results known to be inside the outputs.
 */
export function isReusable(api: Api, envelope: Envelope): boolean {
  const usage = usageFields(api);
  if ((envelope.error ?? null) !== null) return false;
  return api.list!.isIndexed ||
    Object.entries(envelope).every(([name, value]) =>
      usage.includes(name) ||
      JSON.stringify(value).length <= KEPT_FIELD_LENGTH_MAX && !hasList(value)
    );
}

/** Whether a value is or contains a list that is not empty. */
function hasList(value: unknown): boolean {
  if (Array.isArray(value)) return value.length > 0;
  return isObject(value) && Object.values(value).some(hasList);
}

/** Returns the JSON that entries keep of an envelope: every field, with nothing billed. */
export function keptEnvelope(api: Api, envelope: Envelope): string {
  const usage = usageFields(api);
  const zero = (_: string, each: unknown) => typeof each === "number" || isRawJSON(each) ? 0 : each;
  const fields = Object.entries(envelope).map(([name, value]) => {
    const json = JSON.stringify(value, usage.includes(name) ? zero : undefined);
    const isLong = json.length > KEPT_FIELD_LENGTH_MAX;
    return `${JSON.stringify(name)}:${isLong ? json[0] + json.at(-1) : json}`;
  });
  return `{${fields.join(",")}}`;
}

/**
 * Returns the envelope for a request whose inputs were all cached, from one entry's description.
 * Requests share the object, which must not be changed.
 */
export function cachedEnvelope(model: string, kept: unknown): Envelope {
  const usage = { prompt_tokens: 0, completion_tokens: 0, total_tokens: 0 };
  const envelope = typeof kept === "string" ? parseKept(kept) : null;
  // The first entries have none. Mistral's SDKs require `id`.
  return envelope ?? { id: "cached", object: "list", data: [], model, usage };
}

/** Returns `later`, with the usage of both envelopes added up. */
export function withUsageOf(api: Api, earlier: Envelope | null, later: Envelope): Envelope {
  return earlier === null ? later : added(earlier, later, usageFields(api));
}

function added(
  earlier: JsonObject,
  later: JsonObject,
  names: readonly string[] = Object.keys(later),
): JsonObject {
  const sum = { ...later };
  for (const name of names) {
    const [a, b] = [earlier[name], later[name]]
      .map((value) => isRawJSON(value) ? Number(JSON.stringify(value)) : value);
    if (typeof a === "number" && typeof b === "number") sum[name] = a + b;
    else if (isObject(a) && isObject(b)) sum[name] = added(a, b);
  }
  return sum;
}
