// The content of a request in the Open Inference Protocol of Triton, KServe and MLServer, which is
// every byte but the value of its `id`.
//
// Binary tensors follow the JSON, whose length is then in a header. Requests without an ID share no
// entry with the others, because some servers invent an ID for them and some do not.
import { skipBlanks, skipValue } from "../../bytes/json_skipping.ts";
import type { RequestContent } from "../apis/request_content.ts";
import { fieldsOf, type ParsedBody, valueAt } from "../apis/request_kind.ts";
import { typeOf } from "../messages/json_spans.ts";
import { type Header, headerValue, without } from "../messages/proxy_headers.ts";
import type { UpstreamRequest } from "../upstream/upstream.ts";

export const JSON_LENGTH_HEADER = "inference-header-content-length";
const INFER_URL = /^[^?]*\/v2\/models\/[^?]+\/infer(?:\?|$)/;

/** Returns null unless the request has tensors and an ID. */
export function tensorContent(
  { url, headers }: UpstreamRequest,
  request: ParsedBody,
): RequestContent | null {
  if (!INFER_URL.test(url)) return null;
  const jsonBytes = jsonLengthOf(headers);
  if (jsonBytes !== null && jsonBytes > request.body.length) return null;
  const body = request.body.subarray(0, jsonBytes ?? undefined);
  const json = jsonBytes === null ? request : { body, fields: fieldsOf(body) };
  const requestId = valueAt(json, "id");
  if (typeof requestId !== "string" || requestId === "" || !hasTensors(json)) return null;
  return {
    cuts: [json.fields!.get("id")!],
    layout: `tensors ${jsonBytes === null ? "" : request.body.length - jsonBytes}`,
    headers: jsonBytes === null ? headers : without(headers, JSON_LENGTH_HEADER),
    requestId,
  };
}

/** Returns the length of the JSON before binary tensors: null if absent, and 0 if invalid. */
export function jsonLengthOf(headers: readonly Header[]): number | null {
  const value = headerValue(headers, JSON_LENGTH_HEADER);
  if (value === undefined) return null;
  return /^[1-9]\d{0,9}$/.test(value) ? Number(value) : 0;
}

function hasTensors({ body, fields }: ParsedBody): boolean {
  const inputs = fields!.get("inputs");
  if (inputs === undefined || typeOf(body, inputs) !== "array") return false;
  const start = skipBlanks(body, inputs.start + 1);
  const first = fieldsOf(body, { start, end: skipValue(body, start) });
  return first !== null && first.has("name") && first.has("shape");
}
