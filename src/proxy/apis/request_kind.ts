// Decides from a request's path and top-level fields whether and how its answer may be cached.
import type { BypassReason } from "../telemetry/table/proxy_rows.ts";
import { elementsOf, membersOf, shortValue, type Span, wholeSpan } from "./json_spans.ts";
import { FIELDS_MAX } from "./proxy_limits.ts";

/** `custom` is a path of `--proxy-cache-path`, whose bodies may have any format. */
export type Api = "embeddings" | "completions" | "responses" | "messages" | "rerank" | "custom";

export interface Endpoint {
  readonly api: Api;
  /** The model that the path names, as Triton's does, or an empty string. */
  readonly model: string;
}

/** A request's top-level fields. */
export type Fields = ReadonlyMap<string, Span>;

const BUILT_IN_ENDPOINTS = /\/(embeddings|completions|responses|messages|rerank)$/;
/** The ends of the inference routes that pass through, from OpenAI's API to KServe's. */
const OTHER_INFERENCE = new RegExp(
  "/(?:chat|generate(?:_stream)?|embed(?:_all|_sparse)?|infer|invocations|predict|classify|score|" +
    "pooling|similarity|infill|completion|embedding|reranking|moderations|ocr|(?:de)?tokenize|" +
    "count_tokens|input_tokens|api/show|audio/(?:speech|transcriptions|translations)|" +
    "images/(?:generations|edits|variations))$|" +
    ":(?:(?:generate|streamGenerate|embed)Content|batchEmbedContents|countTokens|predict)$",
);
const MODEL_LISTS = /\/models(?:\/.*)?$|\/api\/tags$/;
/** Paths with such an ending that change state, or that a server may cut before their ending. */
const DISGUISED = /\/(?:threads|conversations)\/|;|%(?:3[bf]|23|00)/i;
/**
 * Fields that make the server keep state or take actions, so that a second request is not a mere
 * repetition.
 */
const STATEFUL_FIELDS: readonly string[] = [
  "background",
  "container",
  "conversation",
  "mcp_servers",
  "store",
  "thread",
  "web_search_options",
];
/** The tools that the client runs. Anthropic's have no type. */
const CLIENT_TOOLS: readonly unknown[] = ["function", "custom"];
const INSPECTED_FIELDS: ReadonlySet<string> = new Set(
  [
    ...STATEFUL_FIELDS,
    "input",
    "late_chunking",
    "messages",
    "model",
    "temperature",
    "tools",
    "type",
  ],
);

/** Returns a function that finds a path's endpoint, or null. `*` in a pattern is one segment. */
export function endpointFinder(patterns: readonly string[]): (path: string) => Endpoint | null {
  const expressions = patterns.map((pattern) =>
    new RegExp(`${pattern.split("*").map((part) => RegExp.escape(part)).join("([^/]+)")}$`)
  );
  return (path) => {
    const api = BUILT_IN_ENDPOINTS.exec(path)?.[1] as Api | undefined;
    if (api !== undefined) return { api, model: "" };
    for (const expression of expressions) {
      const match = expression.exec(path);
      if (match !== null) return { api: "custom", model: match[1] ?? "" };
    }
    return null;
  };
}

/** Whether `--proxy-other-paths no` admits a request: inference, or a look at the models. */
export function isInference(method: string, path: string, endpoint: Endpoint | null): boolean {
  if (DISGUISED.test(path)) return false;
  if (method === "POST") return endpoint !== null || OTHER_INFERENCE.test(path);
  return (method === "GET" || method === "HEAD") && MODEL_LISTS.test(path);
}

/**
 * Returns the fields of a JSON object, or null unless every server would read it alike. Servers
 * disagree about repeated names, and those written in Go ignore the case of a name.
 */
export function fieldsOf(body: Uint8Array, span: Span = wholeSpan(body)): Fields | null {
  const members = membersOf(body, span, FIELDS_MAX), fields = new Map<string, Span>();
  for (const member of members ?? []) {
    const { name } = member, folded = name.toLowerCase();
    if (fields.has(name) || folded !== name && INSPECTED_FIELDS.has(folded)) return null;
    fields.set(name, member);
  }
  return members === null ? null : fields;
}

export function modelOf(body: Uint8Array, fields: Fields | null, endpoint: Endpoint): string {
  const model = shortValue(body, fields?.get("model"));
  return endpoint.model === "" && typeof model === "string" ? model : endpoint.model;
}

/** Returns why the answer must not be cached, or null if it may be. */
export function bypassReason(
  api: Api,
  body: Uint8Array,
  fields: Fields | null,
  cachesSampled: boolean,
): BypassReason | null {
  if (api === "custom") return null;
  if (fields === null) return "body";
  if (api === "rerank") return null;
  // With late chunking, a vector depends on the other inputs of its batch.
  if (api === "embeddings") return isSet(body, fields.get("late_chunking")) ? "body" : null;
  // OpenAI's threads API has a path with the same ending, and a POST there appends a message.
  if (api === "messages" && !fields.has("messages")) return "path";
  if (STATEFUL_FIELDS.some((name) => isSet(body, fields.get(name)))) return "stateful";
  if (hasServerTool(body, fields.get("tools"))) return "stateful";
  return cachesSampled || shortValue(body, fields.get("temperature")) === 0 ? null : "sampled";
}

function isSet(body: Uint8Array, span: Span | undefined): span is Span {
  if (span === undefined) return false;
  const value = shortValue(body, span);
  return value !== null && value !== false;
}

function hasServerTool(body: Uint8Array, span: Span | undefined): boolean {
  if (!isSet(body, span)) return false;
  return elementsOf(body, span, FIELDS_MAX)?.some((tool) => {
    const fields = fieldsOf(body, tool), type = fields?.get("type");
    return fields === null || isSet(body, type) && !CLIENT_TOOLS.includes(shortValue(body, type));
  }) ?? true;
}
