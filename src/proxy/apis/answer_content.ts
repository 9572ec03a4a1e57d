// Finds the output and the reports of failure in a generated answer, in any provider's format.
import {
  elementsOf,
  isObject,
  type Member,
  membersOf,
  parseJson,
  shortValue,
  type Span,
  typeOf,
} from "../messages/json_spans.ts";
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
/** The fields that an outline keeps: they lead to text, to arguments, or to what expires. */
const OUTLINED_FIELDS: ReadonlySet<string> = TEXT_FIELDS.union(
  new Set(["tool_calls", "function", "function_call", "audio", "stop_details", "resumption"]),
);
const OUTPUT_TYPE = /(?:tool_use|_call|_request|image|audio)$/;
const REASONING_TYPE = /reasoning|thinking/;
const FAILED_NATIVE_REASON =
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

/** Whether an answer or event of Anthropic has a token for the next request, which expires. */
export function hasExpiringToken({ stop_details: details }: JsonObject): boolean {
  return isObject(details) &&
    Boolean(details.fallback_credit_token || Object(details.resumption).token);
}

/** Returns the Unix time until which later requests can refer to a choice's audio, or Infinity. */
export function audioExpiryMs({ message, delta }: JsonObject): number {
  const holder = message ?? delta;
  const atS = isObject(holder) && isObject(holder.audio) ? holder.audio.expires_at : null;
  return typeof atS === "number" && atS > 0 ? 1000 * atS : Infinity;
}

/**
 * Parses valid JSON, but of long values only those that the checks read. Parsing all of an answer
 * would take several times its size.
 */
export function outline(body: Uint8Array, span: Span, depth = 0): unknown {
  const short = shortValue(body, span);
  if (short !== undefined) return short;
  if (depth > OUTLINE_DEPTH_MAX) return LONG;
  const entries = membersOf(body, span, FIELDS_MAX)?.map((
    member,
  ) => [member.name, outlineMember(body, member, depth + 1)]);
  if (entries) return Object.fromEntries(entries);
  return elementsOf(body, span, depth === 0 ? INPUTS_MAX : FIELDS_MAX)?.map((each) =>
    outline(body, each, depth + 1)
  ) ?? LONG;
}

function outlineMember(body: Uint8Array, member: Member, depth: number): unknown {
  const { name, start, end } = member;
  if (name !== "arguments") {
    return outline(body, member, OUTLINED_FIELDS.has(name) ? depth : Infinity);
  }
  return typeOf(body, member) === "string" ? parseJson(body.subarray(start, end)) : {};
}
