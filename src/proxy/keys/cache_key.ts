// The keys of cached answers: `proxy:<model>:<SHA-256>`.
//
// The hash covers everything that the upstream receives, except harmless headers and the order and
// spacing of top-level fields. An unknown field or header can therefore cost a hit, but never gives
// another request's answer.
//
// The first version of the keys hashed the body as it was sent, and more headers. Those keys are
// still read after a miss, but never written.
import { createHash } from "node:crypto";
import { memoized } from "../../bytes/memoized.ts";
import type { Api } from "../apis/api.ts";
import type { ParsedBody } from "../apis/request_kind.ts";
import type { Span } from "../json_spans.ts";
import type { Header } from "../proxy_headers.ts";
import { MODEL_NAME_BYTES_MAX } from "../proxy_limits.ts";
import type { UpstreamRequest } from "../upstream/upstream.ts";
import { HashedHeaders } from "./hashed_headers.ts";

interface KeyedRequest extends ParsedBody {
  readonly upstream: UpstreamRequest;
  readonly api: Api;
  readonly model: string;
  /** Such a body is hashed byte for byte, because its fields may be columns whose order matters. */
  readonly isListed: boolean;
}

const joined = new Uint8Array(16_384), encoder = new TextEncoder();

export class CacheKeys {
  readonly #ignoredHeaders: () => string;
  #headers = new HashedHeaders("");

  /** `ignoredHeaders` returns the current value of `proxy-ignore-header`. */
  constructor(ignoredHeaders: () => string) {
    this.#ignoredHeaders = ignoredHeaders;
  }

  get headers(): HashedHeaders {
    const setting = this.#ignoredHeaders();
    if (setting !== this.#headers.setting) this.#headers = new HashedHeaders(setting);
    return this.#headers;
  }

  ofAnswer(request: KeyedRequest): string {
    return prefixOf(request.model) + this.#hash(request.upstream.method, request);
  }

  /**
   * Returns a function that computes the key of one input of a batch. The key covers that input,
   * everything in the request except the `list`, and the name of the answer's `outputs`.
   */
  ofInputs(request: KeyedRequest, list: Span, outputs: string): (input: Span) => string {
    return inputKeys(request, this.#hash(`one of ${outputs}`, request, list));
  }

  /** Returns the keys under which earlier releases stored the answer, newest first. */
  formerOfAnswer(request: KeyedRequest): string[] {
    if (!request.api.hasFirstKeys && !request.isListed) return [];
    return [prefixOf(request.model) + this.#firstHash("answer", request)];
  }

  /** Like `formerOfAnswer()`, for `ofInputs()`. */
  formerOfInputs(request: KeyedRequest, list: Span): ((input: Span) => string)[] {
    if (!request.api.hasFirstKeys) return [];
    return [inputKeys(request, this.#firstHash(`input at ${list.start}`, request, list))];
  }

  #firstHash(kind: string, { upstream, body }: KeyedRequest, cut?: Span): string {
    const text = headText(kind, upstream.url, this.headers.ofFirstKeys(upstream.headers));
    return sha256(text, body, around({ start: 0, end: body.length }, cut));
  }

  /** Hashes the names and lengths of the sorted fields, and then their values, without `cut`. */
  #hash(kind: string, { upstream, body, fields, isListed }: KeyedRequest, cut?: Span): string {
    let text = headText(kind, upstream.url, this.headers.of(upstream.headers));
    if (!fields || isListed) return sha256(`${text}=`, body, [{ start: 0, end: body.length }]);
    const names = [...fields.keys()].map(fieldName), values: Span[] = [];
    names.sort((a, b) => a.folded < b.folded ? -1 : Number(a.folded > b.folded));
    for (const { name, json } of names) {
      for (const part of around(fields.get(name)!, cut)) {
        text += json + (part.end - part.start);
        values.push(part);
      }
    }
    return sha256(`${text};`, body, values);
  }
}

export const prefixOf: (model: string) => string = memoized((model) =>
  `proxy:${encodeURIComponent(model.toWellFormed()).slice(0, MODEL_NAME_BYTES_MAX)}:`
);

/** Each part is length-prefixed, so that no two requests have the same text. */
function headText(kind: string, url: string, headers: readonly Header[]): string {
  let text = `${kind};${url.length}:${url}`;
  for (const [name, value] of headers) text += `${name.length}:${name}${value.length}:${value}`;
  return `${text};`;
}

/**
 * Names that differ only in case or underscores keep their order, because Go and protobuf read them
 * as one field, whose last value counts.
 */
const fieldName = memoized((name) => ({
  name,
  json: JSON.stringify(name),
  folded: name.toLowerCase().replaceAll("_", ""),
}));

/** Returns the parts of a span before and after `cut`, or the span if `cut` is not inside it. */
function around(span: Span, cut: Span | undefined): Span[] {
  if (cut === undefined || cut.start < span.start || cut.end > span.end) return [span];
  return [{ start: span.start, end: cut.start }, { start: cut.end, end: span.end }];
}

function inputKeys({ model, body }: KeyedRequest, restHash: string): (input: Span) => string {
  const prefix = prefixOf(model), rest = Uint8Array.fromHex(restHash);
  return (input) => prefix + sha256(rest, body, [input]);
}

/** Hashes `head` and these parts of `body`. Short ones are joined, because each call costs 1 µs. */
function sha256(head: string | Uint8Array, body: Uint8Array, parts: readonly Span[]): string {
  const hash = createHash("sha256");
  if (parts.reduce((sum, { start, end }) => sum + end - start, 3 * head.length) > joined.length) {
    hash.update(head);
    for (const { start, end } of parts) hash.update(body.subarray(start, end));
    return hash.digest("hex");
  }
  let length = head.length;
  if (typeof head === "string") length = encoder.encodeInto(head, joined).written;
  else joined.set(head);
  for (const { start, end } of parts) {
    joined.set(body.subarray(start, end), length);
    length += end - start;
  }
  return hash.update(joined.subarray(0, length)).digest("hex");
}
