// Decides whether equal requests get one answer, or their own answers in sequence.
import type { RoutedRequest } from "../admission/request_router.ts";
import type { FieldPath } from "../apis/api.ts";
import { APIS } from "../apis/api_table.ts";
import { DISGUISED, OTHER_INFERENCE } from "../apis/endpoints.ts";
import { isFilled, LISTED_TEMPERATURES, type ParsedBody, valueAt } from "../apis/request_kind.ts";
import { pathTree, visitFields } from "../keys/body_edits.ts";
import { type Span, typeOf } from "../messages/json_spans.ts";

/** The inference routes that `--proxy-other-paths no` does not admit. */
const FURTHER_INFERENCE = /(?:\/responses\/compact|\/interactions|:(?:raw|streamRaw)Predict)$/;
const STATE_FIELDS: readonly string[] = ["conversation", "conversation_id", "thread", "container"];
/** Where OpenAI's tools name a container that exists already. */
const TOOL_CONTAINERS = pathTree(["tools.container", "tools.environment.container_id"]);

/** All spellings count, because some routes are in no API's row. The last is of Gemini's interactions. */
const TEMPERATURES: ReadonlySet<FieldPath> = new Set([
  ...APIS.flatMap(({ generation }) => generation?.temperature ?? []),
  ...LISTED_TEMPERATURES,
  "generation_config.temperature",
]);

/** Whether a body names a temperature above 0. A form has it as text. */
export function asksForSample(request: ParsedBody): boolean {
  return TEMPERATURES.values().some((path) => Number(valueAt(request, path)) > 0);
}

/** Whether a request asks a model. All other requests get their answers in sequence. */
export function asksModel({ target, endpoints }: RoutedRequest, path: string): boolean {
  if (target.method !== "POST" || endpoints[0]?.api.isLive) return false;
  const { pathname } = new URL(target.url);
  const isKnown = endpoints.some(({ api }) => !api.shape) || OTHER_INFERENCE.test(pathname);
  return isKnown && !DISGUISED.test(pathname) || FURTHER_INFERENCE.test(path);
}

/** Whether a body continues or starts something on the server, so that its answer cannot repeat. */
export function namesState(request: ParsedBody): boolean {
  const { body, fields } = request;
  if (fields === null) return false;
  // A list of that name is a prompt.
  const isReference = (span: Span | undefined) =>
    isFilled(body, span) && typeOf(body, span!) !== "array";
  // The background of an image is a string.
  let found = valueAt(request, "background") === true ||
    STATE_FIELDS.some((name) => isReference(fields.get(name)));
  visitFields(body, [...fields.values()], TOOL_CONTAINERS, (container) => {
    found ||= typeOf(body, container) === "string";
  });
  return found;
}
