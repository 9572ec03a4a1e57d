// Finds the model and version that a whole answer or a stream names.
import { crc32 } from "node:zlib";
import { memoized } from "../../bytes/memoized.ts";
import { fieldsOf } from "../apis/request_kind.ts";
import { isObject, parseJson, shortValue } from "../messages/json_spans.ts";
import { headerValue } from "../messages/proxy_headers.ts";
import { isStreamType } from "../messages/stream_types.ts";
import { MODEL_NAME_BYTES_MAX } from "../resources/proxy_limits.ts";
import type { AnyEntry } from "./request_version.ts";

/** `system_fingerprint` is left out, because it varies among the servers of one model. */
const FIELDS = ["model", "model_name", "model_version", "modelVersion", "modelVersionId"];
/** Comments and an event without a model may come first. */
const LINES_MAX = 64;
const NEWLINE = 10, BRACE = 123, BRACKET = 91;

/** Returns an empty text if the entry names neither. */
export function namedBy({ description, body }: AnyEntry): string {
  if ("model" in description) return description.model;
  const { named, headers } = description;
  if (typeof named === "string") return named;
  return namedVersion(body, isStreamType(headerValue(headers, "content-type") ?? ""));
}

/** Reads the body, as is necessary for the entries of the first releases. */
export function namedVersion(body: Uint8Array, isStream: boolean): string {
  if (!isStream) {
    // Gemini's array of events.
    if (body[0] === BRACKET && body[1] === BRACE) return namedIn(Object(parseJson(body))[0]);
    const fields = fieldsOf(body);
    return joined((name) => shortValue(body, fields?.get(name)));
  }
  let named = "";
  for (let start = 0, lines = 0; named === "" && lines < LINES_MAX; lines++) {
    const end = body.indexOf(NEWLINE, start) + 1 || body.length, line = body.subarray(start, end);
    if (line.includes(BRACE)) named = namedIn(parseJson(line.subarray(line.indexOf(BRACE))));
    start = end;
  }
  return named;
}

/** Like `namedVersion()`, for a parsed answer or event. */
export function namedIn(event: unknown): string {
  if (!isObject(event)) return "";
  const inner = Object(event.message ?? event.response);
  return joined((name) => event[name] ?? inner[name]);
}

/** Shortens a version for its record, and keeps it distinct. */
export function shortened(named: string): string {
  if (named.length <= MODEL_NAME_BYTES_MAX) return named;
  return `${crc32(named)}...${named.slice(-MODEL_NAME_BYTES_MAX / 2)}`;
}

/** Never returns 0. */
export const checksumOf: (named: string) => number = memoized((named) =>
  crc32(shortened(named)) || 1
);

function joined(valueOf: (field: string) => unknown): string {
  return FIELDS.map(valueOf)
    .filter((value) => typeof value === "number" || typeof value === "string" && value !== "")
    .join(" ");
}
