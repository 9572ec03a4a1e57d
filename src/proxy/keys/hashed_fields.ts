// Selects the fields of a request that are part of its cache key.
import { memoized } from "../../bytes/memoized.ts";
import type { Api } from "../apis/api.ts";
import { omittedFields } from "../apis/gateway_directives.ts";
import { type ParsedBody, type RequestKind, valueAt } from "../apis/request_kind.ts";
import type { Edit } from "../messages/json_spans.ts";
import { fieldRemovals, pathTree } from "./body_edits.ts";
import { callNumbers } from "./call_numbers.ts";

export type EditedRequest =
  & ParsedBody
  & Pick<RequestKind, "api" | "isListed" | "labels" | "edits">
  & Partial<Pick<RequestKind, "inputs">>
  & {
    /** Set for a recording or a former key, which cover the directives for gateways. */
    readonly keepsDirectives?: true;
  };

/** The fields that keys leave out by default. The manual lists them. */
export const IGNORED_FIELDS = ["prompt_cache_key", "keep_alive", "tool_call_id"] as const;
/** A duration in Go's syntax. It admits no fraction of a nanosecond, which would count as zero. */
const DURATION = /^[+-]?(?:(?:\d{1,6}(?:\.\d{0,6})?|\.\d{1,6})(?:ms|s|m|h))+$/;
/** Each field is compared with each edit. A request with more pairs is hashed as it is. */
const COMPARISONS_MAX = 2 ** 20;
const treeOf = memoized((paths) => pathTree(paths.trim().split(" ")));

/**
 * Returns a request's edits, sorted by their start. `ignored` and `kept` are the values of
 * `--proxy-ignore-field` and `--proxy-keep-in-key`.
 */
export function editsOf(
  request: EditedRequest,
  ignored: readonly string[],
  kept: readonly string[],
): Edit[] {
  const { api, fields, inputs, isListed, labels, content } = request;
  if (fields === null) return [...content?.cuts ?? []];
  const isBuiltIn = !isListed && api.list?.kind !== "rows";
  const mayIgnore = (name: typeof IGNORED_FIELDS[number]) => isBuiltIn && !kept.includes(name);
  let paths = ignored.join(" ");
  if (labels) paths += ` ${api.list!.labels}`;
  if (fields.has("prompt_cache_key") && mayIgnore("prompt_cache_key")) paths += " prompt_cache_key";
  if (keepsModel(valueAt(request, "keep_alive")) && mayIgnore("keep_alive")) paths += " keep_alive";
  for (const path of request.keepsDirectives ? [] : omittedFields(request)) {
    if (!kept.includes(path.split(".")[0])) paths += ` ${path}`;
  }
  let edits = paths === "" ? [] : fieldRemovals(request, treeOf(paths));
  if (inputs) {
    edits = edits.filter(({ start, end }) => end <= inputs[0].start || start >= inputs.at(-1)!.end);
  }
  const format = api.generation?.callFormat;
  if (format !== undefined && mayIgnore("tool_call_id")) {
    edits = edits.concat(callNumbers(request, format)).sort((a, b) => a.start - b.start);
  }
  if (content) edits = edits.concat(content.cuts).sort((a, b) => a.start - b.start);
  return edits.length * fields.size > COMPARISONS_MAX ? [] : edits;
}

/** Returns those of a request's edits that the third version of the keys had. */
export function thirdVersionEdits(api: Api, edits: readonly Edit[]): readonly Edit[] {
  if (api.generation?.callFormat === "messages") return edits;
  return edits.filter(({ number }) => number === undefined);
}

/** Whether a value of Ollama's `keep_alive` is valid and not zero, which unloads the model. */
function keepsModel(value: unknown): boolean {
  if (typeof value === "string") return DURATION.test(value) && /[1-9]/.test(value);
  return value === null || typeof value === "number" && Math.abs(value) >= 1e-9;
}
