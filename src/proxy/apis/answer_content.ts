// Finds the output and the reports of failure in a generated answer, in any provider's format.
import { elementsOf, isObject, membersOf, shortValue, type Span } from "../messages/json_spans.ts";
import { FIELDS_MAX, INPUTS_MAX } from "../resources/proxy_limits.ts";
import type { JsonObject } from "./api.ts";

/** The fields that hold text, or lead to it. */
const TEXT_FIELDS: ReadonlySet<string> = new Set(
  `choices candidates message delta content content_block parts output item response text refusal
   generation`.split(/\s+/),
);
/** The fields of tool calls and media, in which any value is output. */
const OUTPUT_FIELDS: ReadonlySet<string> = new Set(
  `tool_calls function_call functionCall toolUse audio image images image_url video inlineData
   fileData executableCode search_queries`.split(/\s+/),
);
const OUTPUT_TYPE = /(?:tool_use|_call|_request|image|audio)$/;
const REASONING_TYPE = /reasoning|thinking/;
export const FAILED_NATIVE_REASON =
  /error|fail|abort|cancel|timeout|overload|malformed|unexpected|^other$/i;
/** Stands for a long value. */
const LONG = "...";
const OUTLINE_DEPTH_MAX = 7;

/** Whether a choice or an event has text, a tool call, a refusal or media. */
export function hasOutput(value: unknown, depth = 0): boolean {
  if (typeof value === "string") return value !== "";
  if (depth > OUTLINE_DEPTH_MAX) return false;
  if (Array.isArray(value)) return value.some((each) => hasOutput(each, depth + 1));
  if (!isObject(value)) return false;
  if (value.thought === true || typeof value.type === "string" && REASONING_TYPE.test(value.type)) {
    return false;
  }
  for (const name in value) {
    const field = value[name];
    if (TEXT_FIELDS.has(name) && hasOutput(field, depth + 1)) return true;
    if (!field || !OUTPUT_FIELDS.has(name)) continue;
    // Servers written in Go send such objects with empty values.
    if (typeof field === "string" || Object.values(field).some(Boolean)) return true;
  }
  return typeof value.type === "string" && OUTPUT_TYPE.test(value.type);
}

/** Whether an answer, event or choice reports an error, whatever its finish reason. */
export function reportsError(part: JsonObject): boolean {
  const { error, native_finish_reason: native, matched_stop, base_resp } = part;
  return Boolean(error) ||
    typeof native === "string" && FAILED_NATIVE_REASON.test(native) || // OpenRouter
    matched_stop === "NaN happened" || // SGLang
    isObject(base_resp) && Boolean(base_resp.status_code); // MiniMax
}

/**
 * Parses valid JSON, but of long values only those that lead to text. Parsing all of an answer would
 * take several times its size.
 */
export function outline(body: Uint8Array, span: Span, depth = 0): unknown {
  const short = shortValue(body, span);
  if (short !== undefined) return short;
  if (depth > OUTLINE_DEPTH_MAX) return LONG;
  const entries = membersOf(body, span, FIELDS_MAX)?.map((
    member,
  ) => [member.name, outline(body, member, TEXT_FIELDS.has(member.name) ? depth + 1 : Infinity)]);
  if (entries) return Object.fromEntries(entries);
  return elementsOf(body, span, depth === 0 ? INPUTS_MAX : FIELDS_MAX)?.map((each) =>
    outline(body, each, depth + 1)
  ) ?? LONG;
}
