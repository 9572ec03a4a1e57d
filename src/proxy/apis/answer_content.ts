// Finds the reports of failures and of searches in a generated answer, in any provider's format.
import { latin1Bytes } from "../../bytes/latin1.ts";
import {
  elementsOf,
  isObject,
  type Member,
  membersOf,
  parseJson,
  shortValue,
  type Span,
  typeOf,
  wholeSpan,
} from "../messages/json_spans.ts";
import { FIELDS_MAX, INPUTS_MAX } from "../resources/proxy_limits.ts";
import type { JsonObject } from "./api.ts";

/** The fields that hold text, or lead to it. */
export const TEXT_FIELDS: ReadonlySet<string> = new Set(
  `choices candidates message delta content content_block parts output item response text refusal
   generation`.split(/\s+/),
);
/** The fields that an outline keeps: they lead to text, arguments, sources, or what expires. */
const OUTLINED_FIELDS: ReadonlySet<string> = TEXT_FIELDS.union(
  new Set(
    `tool_calls function custom function_call functionCall toolUse audio stop_details resumption
     annotations`.split(/\s+/),
  ),
);
/** The fields that may hold a call's arguments as an object. */
const ARGUMENT_FIELDS: readonly string[] = ["arguments", "input", "args"];
/** The fields that list searches or tools which the model server has run. */
const TOOL_LISTS: readonly string[] = [
  "search_results", // Perplexity
  "executed_tools", // Groq
  "search_info", // Qwen
  "web_search", // Z.ai
  ...["groundingMetadata", "codeExecutionResult"], // Gemini
];
/** The types of such items in OpenAI's and Anthropic's formats. A search for tools is none. */
const TOOL_RESULT_TYPE: RegExp = new RegExp(
  "^(?:(?:web_search|file_search|code_interpreter|image_generation|mcp)_call|" +
    "(?:web_search|web_fetch|\\w*code_execution|mcp)_tool_result)$",
);
const FAILED_NATIVE_REASON =
  /error|fail|abort|cancel|timeout|overload|malformed|unexpected|^other$/i;
/** Stands for a long value. */
const LONG = "...";
const OPEN_OBJECT: number = 123;
const SPACE: number = 32;
const BACKSLASH: number = 92;
const BLANK_ESCAPES: Uint8Array = latin1Bytes("nrt");
export const OUTLINE_DEPTH_MAX = 7;

/** Whether a text, list or object has content. Servers written in Go send objects of empty values. */
export function hasValue(field: unknown): boolean {
  if (typeof field === "string") return field !== "";
  return Boolean(field) && Object.values(field!).some(Boolean);
}

/** Whether an answer, or one object in its output, lists searches or tools that the server has run. */
export function listsServerTools(holder: JsonObject): boolean {
  const { type, annotations, citations, choices } = holder;
  return TOOL_LISTS.some((name) => hasValue(holder[name])) ||
    typeof type === "string" && TOOL_RESULT_TYPE.test(type) ||
    Array.isArray(annotations) && annotations.some((each) => each?.type === "url_citation") ||
    // In other formats, citations refer to the request's own documents.
    choices !== undefined && hasValue(citations);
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
 * Parses valid JSON, but of long values only those that the checks read, and long texts only if it
 * `keepsText`. Parsing all of an answer would take several times its size.
 */
export function outline(body: Uint8Array, span: Span, keepsText: boolean, depth = 0): unknown {
  const short = shortValue(body, span);
  if (short !== undefined) return short;
  if (depth > OUTLINE_DEPTH_MAX) return LONG;
  if (typeOf(body, span) === "string") {
    if (keepsText) return parseJson(body.subarray(span.start, span.end));
    return isBlankString(body, span) ? " " : LONG;
  }
  const entries = membersOf(body, span, FIELDS_MAX)?.map((
    member,
  ) => [member.name, outlineMember(body, member, keepsText, depth + 1)]);
  if (entries) return Object.fromEntries(entries);
  return elementsOf(body, span, depth === 0 ? INPUTS_MAX : FIELDS_MAX)?.map((each) =>
    outline(body, each, keepsText, depth + 1)
  ) ?? LONG;
}

/** Whether a valid JSON string has only spaces, tabs and line breaks. */
function isBlankString(body: Uint8Array, { start, end }: Span): boolean {
  let at: number = start + 1;
  while (body[at] === SPACE || body[at] === BACKSLASH && BLANK_ESCAPES.includes(body[at + 1])) {
    at += body[at] === SPACE ? 1 : 2;
  }
  return at === end - 1;
}

function outlineMember(
  body: Uint8Array,
  member: Member,
  keepsText: boolean,
  depth: number,
): unknown {
  const { name } = member;
  if (name === "arguments" && typeOf(body, member) === "string") return outline(body, member, true);
  if (!ARGUMENT_FIELDS.includes(name)) {
    return outline(body, member, keepsText, OUTLINED_FIELDS.has(name) ? depth : Infinity);
  }
  const names = fieldNames(body, member);
  return names && Object.fromEntries(names.map((each) => [each, LONG]));
}

/** Returns the names of a value's fields, or null if it is an object with too many to list. */
export function fieldNames(json: Uint8Array, span: Span = wholeSpan(json)): string[] | null {
  if (json[span.start] !== OPEN_OBJECT) return [];
  return membersOf(json, span, FIELDS_MAX)?.map(({ name }) => name) ?? null;
}
