// The keys of cached answers: `proxy:<model>:<SHA-256>`.
//
// The hash covers everything that the upstream receives, except a list of harmless headers. An
// unknown field or header can therefore cost a hit, but never gives another request's answer.
import { createHash, type Hash } from "node:crypto";
import type { Span } from "./json_spans.ts";
import { isHashed } from "./proxy_headers.ts";
import { MODEL_NAME_BYTES_MAX } from "./proxy_limits.ts";
import type { UpstreamRequest } from "./upstream.ts";

type Request = Pick<UpstreamRequest, "url" | "headers">;

export class CacheKeys {
  readonly #ignoredHeaders: readonly string[];

  constructor(ignoredHeaders: readonly string[]) {
    this.#ignoredHeaders = ignoredHeaders;
  }

  ofAnswer(model: string, request: Request, body: Uint8Array): string {
    return prefixOf(model) + this.#begin("answer", request).update(body).digest("hex");
  }

  /**
   * Returns a function that computes the cache key of one input of an embeddings request. The key
   * covers that input, and everything in the request except the list at `input`.
   */
  ofInputs(model: string, request: Request, body: Uint8Array, input: Span): (of: Span) => string {
    const prefix = prefixOf(model);
    const shared = this.#begin(`input at ${input.start}`, request)
      .update(body.subarray(0, input.start)).update(body.subarray(input.end)).digest();
    return ({ start, end }) =>
      prefix + createHash("sha256").update(shared).update(body.subarray(start, end)).digest("hex");
  }

  /**
   * Starts a hash of the URL and headers. Each part is length-prefixed, so that no two requests
   * hash the same text.
   */
  #begin(kind: string, { url, headers }: Request): Hash {
    let text = `${kind};${url.length}:${url}`;
    for (const [name, value] of headers) {
      if (!isHashed(name, this.#ignoredHeaders)) continue;
      text += `${name.length}:${name}${value.length}:${value}`;
    }
    return createHash("sha256").update(`${text};`);
  }
}

function prefixOf(model: string): string {
  return `proxy:${encodeURIComponent(model.toWellFormed()).slice(0, MODEL_NAME_BYTES_MAX)}:`;
}
