// What a request demands of a generated answer. A client repeats its request if the answer breaks
// these terms, so such an answer must not hit.
import { Buffer } from "node:buffer";
import { latin1 } from "../../bytes/latin1.ts";
import {
  elementsOf,
  membersOf,
  parseJson,
  shortValue,
  type Span,
  typeOf,
  wholeSpan,
} from "../messages/json_spans.ts";
import { FIELDS_MAX } from "../resources/proxy_limits.ts";
import type { FieldPath, Generation } from "./api.ts";
import { isFilled, type ParsedBody, spanAt, valueAt } from "./request_kind.ts";

/** It is plain data, because it is sent between workers. The request's size limits it. */
export interface AnswerTerms {
  /** Whether the request sets a limit on tokens, which a retry would reach too. */
  readonly hasLimit: boolean;
  /** Whether it sets one, or its API has a low one by default. */
  readonly mayBeCut: boolean;
  /** The top-level fields that the answer's JSON needs, or null if its text need not be JSON. */
  readonly jsonFields: readonly string[] | null;
  /** Whether the request is a conversation. White space may be the right completion of a prompt. */
  readonly isChat: boolean;
  /** The names under which a tool may be called, or null if the request does not show them all. */
  readonly toolNames: readonly string[] | null;
  readonly needsCall: boolean;
  /** The tool that has to be called, if the request names one. */
  readonly calledTool: string | null;
  /** The tools that have required arguments. */
  readonly toolFields: readonly (readonly [tool: string, fields: readonly string[]])[];
}

/** Raise it when the terms become stricter, so that stored answers are checked again. */
export const TERMS_VERSION: number = 2;

export const NO_TERMS: AnswerTerms = {
  hasLimit: false,
  mayBeCut: true,
  jsonFields: null,
  isChat: false,
  toolNames: null,
  needsCall: false,
  calledTool: null,
  toolFields: [],
};

/** The name of a format, or a schema in a string. */
const JSON_FORMAT: RegExp = /^(?:json(?:_object|_schema)?$|application\/json$|\s*\{)/;
/** The members of a tool, or of a choice of tools, that wrap the rest of it. */
const WRAPPERS: ReadonlySet<string> = new Set([
  ...["function", "custom", "allowed_tools"], // OpenAI's chat
  ...["functionDeclarations", "function_declarations"], // Gemini
  ...["toolSpec", "tool"], // Bedrock
]);
const ARGUMENT_SCHEMAS: readonly FieldPath[] = [
  "parameters",
  "input_schema", // Anthropic
  ...["parametersJsonSchema", "parameters_json_schema"], // Gemini
  "inputSchema.json", // Bedrock
];
const REQUIRING_MODE: RegExp = /^(?:required|any)$/i;
const CONVERSATIONS: readonly string[] = ["messages", "message", "contents", "input"];
/** A field `name` with its string. Providers limit the name of a tool to at most 128 characters. */
const NAME_FIELD: RegExp = /"name"\s{0,16}:\s{0,16}("(?:[^"\\]|\\.){1,256}")/g;

export function termsOf(request: ParsedBody, generation: Generation | undefined): AnswerTerms {
  if (generation === undefined) return NO_TERMS;
  const { body, fields } = request;
  const { tokenLimit, limitedBy, tools = "tools", toolChoice = [] } = generation;
  const hasLimit: boolean = tokenLimit.some((path) => Number(valueAt(request, path) ?? NaN) >= 0);
  const declared: IteratorObject<ParsedBody> = [tools, "functions"].values()
    .flatMap((path) => unwrapped(body, spanAt(request, path)));
  const chosen: Span[] = toolChoice.flatMap((path) => spanAt(request, path) ?? []);
  const choices: ParsedBody[] = chosen.flatMap((span) => [...unwrapped(body, span).take(1)]);
  const calledTool: string | null = choices.map(nameOf).find(Boolean) ?? null;
  const modes: unknown[] = [
    ...chosen.map((span) => shortValue(body, span)),
    ...choices.flatMap((choice) => [valueAt(choice, "type"), valueAt(choice, "mode")]),
    ...choices.flatMap((choice) => choice.fields!.has("any") ? ["any"] : []), // Bedrock
  ];
  const isRequired: boolean = modes
    .some((mode) => typeof mode === "string" && REQUIRING_MODE.test(mode));
  return {
    hasLimit,
    mayBeCut: hasLimit || limitedBy !== undefined && fields?.has(limitedBy) === true,
    jsonFields: asksForJson(request, generation)
      ? requiredFields(request, generation.jsonSchema)
      : null,
    isChat: CONVERSATIONS.some((name) => fields?.has(name)),
    toolNames: hasUnlistedTools(request, generation) ? null : namesIn(body),
    needsCall: isRequired || calledTool !== null,
    calledTool,
    toolFields: declared
      .map((tool) => [nameOf(tool), requiredFields(tool, ARGUMENT_SCHEMAS)] as const)
      .filter(([, required]) => required.length > 0)
      .take(FIELDS_MAX).toArray(),
  };
}

/** Whether a value with the fields `given` lacks a required one. Null means that they are unknown. */
export function lacksField(given: readonly string[] | null, required: readonly string[]): boolean {
  return given !== null && !new Set(required).isSubsetOf(new Set(given));
}

function hasUnlistedTools(request: ParsedBody, generation: Generation): boolean {
  const { storedContext = [], toolSets, tools = "tools" } = generation;
  const { body } = request;
  return storedContext.some((path) => isFilled(body, spanAt(request, path))) ||
    toolSets !== undefined && objectsAt(body, spanAt(request, tools))
      .some(({ fields }) => toolSets.some((name) => fields!.has(name)));
}

/**
 * Returns the values of all fields `name`, or null if there are too many. In every API they include
 * the request's tools, and those that earlier turns have added or called.
 */
function namesIn(body: Uint8Array): string[] | null {
  const strings: Set<string> = new Set();
  for (const [, string] of latin1(body).matchAll(NAME_FIELD)) {
    if (strings.add(string).size > FIELDS_MAX) return null;
  }
  return [...strings].map((string) => parseJson(Buffer.from(string, "latin1")))
    .filter((name) => typeof name === "string");
}

function asksForJson(request: ParsedBody, { jsonFormat }: Generation): boolean {
  return jsonFormat.some((path) => {
    const span: Span | undefined = spanAt(request, path);
    if (!isFilled(request.body, span)) return false;
    const value: unknown = shortValue(request.body, span);
    return typeof value !== "string" || JSON_FORMAT.test(value);
  });
}

/** Returns the fields that the schemas at these paths require of an object. */
function requiredFields(holder: ParsedBody, paths: readonly FieldPath[]): string[] {
  return paths.flatMap((path) => {
    const schema: ParsedBody = schemaAt(holder, path);
    const { body } = schema;
    const list: Span | undefined = spanAt(schema, "required");
    const type: unknown = valueAt(schema, "type") ?? "object";
    // With another type, such as `["object", "null"]`, the value need not be an object.
    const isOfObject: boolean = typeof type === "string" && type.toLowerCase() === "object" &&
      valueAt(schema, "nullable") !== true;
    if (list === undefined || !isOfObject) return [];
    return (elementsOf(body, list, FIELDS_MAX) ?? []).map((span) => shortValue(body, span))
      .filter((name) => typeof name === "string");
  });
}

/** Some APIs take a schema as JSON in a string. */
function schemaAt(holder: ParsedBody, path: FieldPath): ParsedBody {
  const span: Span | undefined = spanAt(holder, path);
  if (span === undefined || typeOf(holder.body, span) !== "string") {
    return objectAt(holder.body, span);
  }
  const text: unknown = parseJson(holder.body.subarray(span.start, span.end));
  const body: Uint8Array = Buffer.from(`${text}`);
  return objectAt(body, wholeSpan(body));
}

/** Yields an object or each object of a list, or else the objects that they wrap. */
function unwrapped(body: Uint8Array, span: Span | undefined): IteratorObject<ParsedBody> {
  return objectsAt(body, span).flatMap((outer) => {
    const wrapper = outer.fields!.values()
      .find((member) => WRAPPERS.has(member.name) && isFilled(body, member));
    return wrapper === undefined ? [outer] : objectsAt(body, wrapper);
  });
}

function objectsAt(body: Uint8Array, span: Span | undefined): IteratorObject<ParsedBody> {
  const spans: Span[] = span === undefined ? [] : elementsOf(body, span, FIELDS_MAX) ?? [span];
  return spans.values().map((each) => objectAt(body, each)).filter(({ fields }) => fields !== null);
}

function objectAt(body: Uint8Array, span: Span | undefined): ParsedBody {
  const members = span && membersOf(body, span, FIELDS_MAX);
  return { body, fields: members ? new Map(members.map((each) => [each.name, each])) : null };
}

function nameOf(tool: ParsedBody): string {
  const name: unknown = valueAt(tool, "name");
  return typeof name === "string" ? name : "";
}
