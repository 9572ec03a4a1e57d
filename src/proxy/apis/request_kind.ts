// Decides from a request's fields which API it uses, and whether its answer may be cached.
import { skipBlanks } from "../../bytes/json_skipping.ts";
import { latin1Bytes } from "../../bytes/latin1.ts";
import { memoized } from "../../bytes/memoized.ts";
import { includesAscii } from "../../runtime/byte_text.ts";
import type { BypassReason } from "../../telemetry/table/proxy_rows.ts";
import {
  type Edit,
  elementsOf,
  type Member,
  membersOf,
  shortValue,
  type Span,
  typeOf,
  wholeSpan,
} from "../messages/json_spans.ts";
import { FIELDS_MAX, INPUTS_MAX } from "../resources/proxy_limits.ts";
import type { Api, FieldPath, Generation } from "./api.ts";
import { LISTED } from "./api_table.ts";
import type { Endpoint } from "./endpoints.ts";
import type { RequestContent } from "./request_content.ts";
import { inputsOf, labelsOf } from "./request_inputs.ts";

/** The fields of a JSON object. */
export type Fields = ReadonlyMap<string, Member>;

export interface ParsedBody {
  readonly body: Uint8Array;
  /** The top-level fields, or null unless the body is a JSON object. */
  readonly fields: Fields | null;
  /** Set if the key of a whole answer leaves out bytes that vary. */
  readonly content?: RequestContent | null | undefined;
  /** Whether tensors may belong to a sequence, or be in shared memory. */
  readonly isStateful?: boolean;
}

export interface RequestKind {
  readonly api: Api;
  readonly model: string;
  /** Whether the path is cached by `--proxy-cache-path`. `api` then only describes its streams. */
  readonly isListed: boolean;
  /** Whether the client or the operator accepts a replay where a new call would differ. */
  readonly hasOptedIn: boolean;
  /** The inputs, if they are cached one by one. */
  readonly inputs: readonly Span[] | null;
  /** The elements of a data frame's `index`, one for each input. */
  readonly labels?: readonly Span[] | null | undefined;
  /** How the key differs from the body. Set with the first key. */
  edits?: readonly Edit[] | undefined;
  /** Why the answer must not be cached, or null if it may be. */
  readonly bypass: BypassReason | null;
}

/**
 * Fields that make the server keep state or take actions, so that a second request is not a mere
 * repetition.
 */
export const STATEFUL_FIELDS: readonly string[] = [
  "background",
  "container",
  "conversation",
  "data_sources",
  "dataSources",
  "mcp_servers",
  "plugins",
  "store",
  "thread",
  "web_search_options",
];
/** The types of tools that the client runs, and of tool search, which reads only the request. */
const CLIENT_TOOLS = new RegExp(
  "^(?:function|custom|namespace|apply_patch|(?:local_)?shell|computer(?:_use(?:_preview)?)?|" +
    "bash|text_editor|memory|tool_search(?:_tool_[a-z\\d]+)?)(?:_\\d{8})?$",
);
const ONLINE = /:online(?::|$)/;
/** Where the servers on listed paths expect a temperature. */
export const LISTED_TEMPERATURES: readonly FieldPath[] = [
  "temperature",
  "options.temperature",
  "parameters.temperature",
  "sampling_params.temperature",
];
const ZERO = /^0(?:\.0+)?$/;
const INSPECTED_FIELDS: ReadonlySet<string> = new Set([
  ...STATEFUL_FIELDS,
  ...["input", "late_chunking", "messages", "model", "options", "temperature", "tools", "type"],
]);
const quotedBytes: (name: string) => Uint8Array = memoized((name) => latin1Bytes(`"${name}"`));

/** Chooses the first of the endpoints whose shape the request has. There must be at least one. */
export function classify(
  endpoints: readonly Endpoint[],
  request: ParsedBody,
  optsIn: (model: string) => boolean,
): RequestKind {
  const [{ api, model: pathModel }, ...others] = endpoints;
  const named = api.isForm ? request.content?.form?.get("model") : valueAt(request, "model");
  const model = pathModel === "" && typeof named === "string" ? named : pathModel;
  const list = api.list && spanAt(request, api.list.inputs), hasOptedIn = optsIn(model);
  const inputs = list ? inputsOf(request.body, list, api.list!.kind) : null;
  const index = api.list?.labels ? spanAt(request, api.list.labels) : undefined;
  const labels = inputs && isFilled(request.body, index) && typeOf(request.body, index!) === "array"
    ? labelsOf(request.body, index!, inputs)
    : undefined;
  const bypass = api.list && (inputs === null || labels === null)
    ? "body"
    : bypassReason(api, request, hasOptedIn);
  const kind = {
    api,
    model,
    isListed: api === LISTED,
    hasOptedIn,
    inputs,
    labels,
    edits: undefined,
    bypass,
  };
  if (others.length === 0 || bypass !== "body" && api !== LISTED) return kind;
  const next = classify(others, request, optsIn);
  if (api !== LISTED) return next;
  return next.api.generation && next.bypass === null ? { ...kind, api: next.api } : kind;
}

/**
 * Returns the fields of a JSON object, or null unless every server would read it alike. Servers
 * disagree about repeated names, and those written in Go ignore the case of a name.
 */
export function fieldsOf(body: Uint8Array, span: Span = wholeSpan(body)): Fields | null {
  const members = membersOf(body, span, FIELDS_MAX), fields = new Map<string, Member>();
  for (const member of members ?? []) {
    const { name } = member, folded = name.toLowerCase();
    if (fields.has(name) || folded !== name && INSPECTED_FIELDS.has(folded)) return null;
    fields.set(name, member);
  }
  return members === null ? null : fields;
}

export function spanAt({ body, fields }: ParsedBody, path: FieldPath): Span | undefined {
  const dot = path.indexOf("."), span = fields?.get(dot < 0 ? path : path.slice(0, dot));
  if (dot < 0 || span === undefined) return span;
  return spanAt({ body, fields: fieldsOf(body, span) }, path.slice(dot + 1));
}

/** Returns a short value of the request, or undefined. */
export function valueAt(request: ParsedBody, path: FieldPath): unknown {
  return shortValue(request.body, spanAt(request, path));
}

function bypassReason(api: Api, request: ParsedBody, hasOptedIn: boolean): BypassReason | null {
  const { requires, excludes, generation } = api, { body, fields } = request;
  if (request.isStateful) return "stateful";
  if (api === LISTED || api.method === "GET") return null;
  if (api.isForm) {
    const form = request.content?.form;
    if (!form?.has(requires!)) return "body";
    return hasOptedIn || ZERO.test(form.get("temperature") ?? "") ? null : "sampled";
  }
  if (fields === null || requires && !isFilled(body, spanAt(request, requires))) return "body";
  if (excludes?.some((path) => isFilled(body, spanAt(request, path)))) return "body";
  if (api.binaryEncodings?.includes(valueAt(request, "encoding_format"))) return "body";
  if (generation === undefined) return api.sampling && !hasOptedIn ? "sampled" : null;
  const has = (name: string) => isFilled(body, fields.get(name));
  if (STATEFUL_FIELDS.some(has) || generation.stateful?.some(has)) return "stateful";
  if (searchesOnline(request)) return "stateful";
  if (generation.warmingLimit && valueAt(request, generation.warmingLimit) === 0) return "stateful";
  if (hasServerTool(request, generation) || addsServerTool(request, generation)) return "stateful";
  return hasOptedIn || hasZeroTemperature(request, generation) ? null : "sampled";
}

/** Whether the model draws each answer to a cacheable request at random. */
export function isSampled(
  { api, hasOptedIn, isListed }: RequestKind,
  request: ParsedBody,
): boolean {
  if (api === LISTED) return LISTED_TEMPERATURES.some((path) => Number(valueAt(request, path)) > 0);
  return (hasOptedIn || isListed) && bypassReason(api, request, false) === "sampled";
}

export function hasZeroTemperature(request: ParsedBody, { temperature }: Generation): boolean {
  const given: unknown[] = temperature.map((path) => valueAt(request, path));
  return given.includes(0) && !given.some(Boolean);
}

function isSet(body: Uint8Array, span: Span | undefined): span is Span {
  if (span === undefined) return false;
  const value = shortValue(body, span);
  return value !== null && value !== false;
}

/** Whether a value is set, and is neither an empty string nor an empty array. */
export function isFilled(body: Uint8Array, span: Span | undefined): boolean {
  if (span === undefined) return false;
  const type = typeOf(body, span), first = span.start + 1;
  if (type === "other") return isSet(body, span);
  return (type === "array" ? skipBlanks(body, first) : first) < span.end - 1;
}

/** Whether the model, or one of its fallbacks, has the suffix that adds OpenRouter's web plugin. */
function searchesOnline(request: ParsedBody): boolean {
  const isOnline = (name: unknown): boolean => typeof name === "string" && ONLINE.test(name);
  const fallbacks: unknown = valueAt(request, "models");
  return isOnline(valueAt(request, "model")) ||
    Array.isArray(fallbacks) && fallbacks.some(isOnline);
}

function hasServerTool(request: ParsedBody, api: Generation): boolean {
  const { body } = request;
  const span: Span | undefined = spanAt(request, api.tools ?? "tools");
  if (!isSet(body, span)) return false;
  return elementsOf(body, span, FIELDS_MAX)?.some((tool) => isServerTool(body, tool, api)) ?? true;
}

/** Whether the conversation declares a tool that the server runs. */
function addsServerTool({ body }: ParsedBody, api: Generation): boolean {
  // Searching for the types is much faster than splitting every conversation.
  if (!api.addedTools?.types.some((type) => includesAscii(body, quotedBytes(type)))) return false;
  const isFoundIn = (span: Span, names: readonly string[]): boolean => {
    const items: Span[] | null = typeOf(body, span) === "array"
      ? elementsOf(body, span, INPUTS_MAX)
      : [span];
    return items?.some((item) =>
      names.length === 0
        ? isSet(body, item) && isServerTool(body, item, api)
        : membersOf(body, item, FIELDS_MAX)
          ?.some((member) => member.name === names[0] && isFoundIn(member, names.slice(1)))
    ) ?? true;
  };
  return api.addedTools.paths.some((path) => isFoundIn(wholeSpan(body), path.split(".")));
}

function isServerTool(body: Uint8Array, tool: Span, { toolFields }: Generation): boolean {
  const fields: Fields | null = fieldsOf(body, tool);
  if (fields === null) return true;
  if (toolFields) return fields.keys().some((name) => !toolFields.includes(name));
  const type: Span | undefined = fields.get("type");
  if (!isSet(body, type)) return false;
  const name: unknown = shortValue(body, type);
  if (name === "shell" && isSet(body, fields.get("environment"))) {
    return valueAt({ body, fields }, "environment.type") !== "local";
  }
  return typeof name !== "string" || !CLIENT_TOOLS.test(name);
}
