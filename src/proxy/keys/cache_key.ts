// The keys of cached answers: `proxy:<model>:<SHA-256>`.
//
// The hash covers everything that the upstream receives, except harmless headers and the order and
// spacing of top-level fields. An unknown field or header can therefore cost a hit, but never gives
// another request's answer.
//
// The first version of the keys hashed the body as it was sent, and more headers. Those keys are
// still read after a miss, but never written.
import { createHash, type Hash } from "node:crypto";
import type { ParsedBody } from "../apis/request_kind.ts";
import type { Span } from "../json_spans.ts";
import type { Header } from "../proxy_headers.ts";
import { MODEL_NAME_BYTES_MAX } from "../proxy_limits.ts";
import type { UpstreamRequest } from "../upstream.ts";
import { HashedHeaders } from "./hashed_headers.ts";

interface KeyedRequest extends ParsedBody {
  readonly upstream: UpstreamRequest;
  readonly model: string;
  /** Such a body is hashed byte for byte, because its fields may be columns whose order matters. */
  readonly isListed: boolean;
}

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
    return prefixOf(request.model) + this.#hash(request.upstream.method, request).digest("hex");
  }

  /**
   * Returns a function that computes the key of one input of a batch. The key covers that input,
   * everything in the request except the `list`, and the name of the answer's `outputs`.
   */
  ofInputs(request: KeyedRequest, list: Span, outputs: string): (input: Span) => string {
    return inputKeys(request, this.#hash(`one of ${outputs}`, request, list));
  }

  firstOfAnswer(request: KeyedRequest): string {
    const hash = this.#beginFirst("answer", request).update(request.body);
    return prefixOf(request.model) + hash.digest("hex");
  }

  firstOfInputs(request: KeyedRequest, { start, end }: Span): (input: Span) => string {
    const { body } = request, hash = this.#beginFirst(`input at ${start}`, request);
    return inputKeys(request, hash.update(body.subarray(0, start)).update(body.subarray(end)));
  }

  #beginFirst(kind: string, { upstream: { url, headers } }: KeyedRequest): Hash {
    return createHash("sha256").update(headText(kind, url, this.headers.ofFirstKeys(headers)));
  }

  /** Hashes the names and lengths of the sorted fields, and then their values, without `cut`. */
  #hash(kind: string, { upstream, body, fields, isListed }: KeyedRequest, cut?: Span): Hash {
    let text = headText(kind, upstream.url, this.headers.of(upstream.headers));
    if (fields === null || isListed) return createHash("sha256").update(`${text}=`).update(body);
    const values: Span[] = [];
    for (const name of sortedNames(fields.keys())) {
      const { start, end } = fields.get(name)!;
      const parts = cut !== undefined && start <= cut.start && cut.end <= end
        ? [{ start, end: cut.start }, { start: cut.end, end }]
        : [{ start, end }];
      text += JSON.stringify(name) + parts.map((part) => part.end - part.start).join();
      values.push(...parts);
    }
    const hash = createHash("sha256").update(`${text};`);
    for (const { start, end } of values) hash.update(body.subarray(start, end));
    return hash;
  }
}

export function prefixOf(model: string): string {
  return `proxy:${encodeURIComponent(model.toWellFormed()).slice(0, MODEL_NAME_BYTES_MAX)}:`;
}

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
function sortedNames(names: Iterable<string>): string[] {
  return Array.from(names, (name) => [name.toLowerCase().replaceAll("_", ""), name])
    .sort((a, b) => a[0] < b[0] ? -1 : Number(a[0] > b[0])).map((pair) => pair[1]);
}

function inputKeys({ model, body }: KeyedRequest, rest: Hash): (input: Span) => string {
  const prefix = prefixOf(model), shared = rest.digest();
  return ({ start, end }) =>
    prefix + createHash("sha256").update(shared).update(body.subarray(start, end)).digest("hex");
}
