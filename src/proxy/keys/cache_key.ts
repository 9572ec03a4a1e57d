// The keys of cached answers: `proxy:<model>:<SHA-256>`.
//
// The hash covers everything that the upstream receives, except harmless headers and fields, and the
// order and spacing of top-level fields. An unknown field or header can therefore cost a hit, but
// never gives another request's answer.
import { totalBytes } from "../../bytes/piecewise_bytes.ts";
import { memoized, remembered } from "../../bytes/memoized.ts";
import { pooledBytes } from "../../bytes/pooled_arrays.ts";
import { modelPrefix } from "../../config/model_prefix.ts";
import { isDirectiveHeader, omittedFields } from "../apis/gateway_directives.ts";
import type { Input } from "../apis/request_inputs.ts";
import { type Fields, hasZeroTemperature } from "../apis/request_kind.ts";
import type { Edit, Member, Span } from "../messages/json_spans.ts";
import {
  type CacheDirectives,
  type Header,
  headerValue,
  without,
} from "../messages/proxy_headers.ts";
import type { UpstreamRequest } from "../upstream/upstream.ts";
import { editedParts, isRemoved } from "./body_edits.ts";
import { type EditedRequest, editsOf } from "./hashed_fields.ts";
import { HashedHeaders, INSPECT_HEADER, namesUser } from "./hashed_headers.ts";
import { addAsciiToHash, addToHash, beginHash, endHash } from "./key_hasher.ts";

/** What a request's keys cover of its model's versions. */
export interface KeySalts {
  /** The text that the keys cover for the declared version, the digest, the root and the last load. */
  readonly salt: string;
  /** The same for the version that answers name: that of new keys, then those of former keys. */
  readonly namedSalts: readonly string[];
}

export interface KeyedRequest extends EditedRequest {
  readonly upstream: UpstreamRequest;
  readonly model: string;
  readonly version?: KeySalts;
  /** Such a body is hashed byte for byte, because its fields may be columns whose order matters. */
  readonly isListed: boolean;
  /** Set for a former key, which covers Inspect's header at any temperature. */
  readonly keepsInspectId?: true;
  /** Set for a former key, which covers the IDs of runs in `baggage`. */
  readonly keepsRunIds?: true;
  readonly directives?: Pick<CacheDirectives, "onlyIfCached">;
}

interface KeyFlags {
  readonly proxyIgnoredFields: readonly string[];
  readonly proxyKeptNames: readonly string[];
}

const NO_FLAGS: KeyFlags = { proxyIgnoredFields: [], proxyKeptNames: [] };
const headOf = remembered(headBytes);
const hashBytes = memoized((hex: string): Uint8Array => Uint8Array.fromHex(hex));
const encoder = new TextEncoder();
const LABEL_MARK = Uint8Array.of(0);

export class CacheKeys {
  readonly #ignoredHeaders: () => string;
  readonly #flags: KeyFlags;
  #headers: HashedHeaders | null = null;

  /** `ignoredHeaders` returns the current value of `proxy-ignore-header`. */
  constructor(ignoredHeaders: () => string, flags: KeyFlags = NO_FLAGS) {
    this.#ignoredHeaders = ignoredHeaders;
    this.#flags = flags;
  }

  get headers(): HashedHeaders {
    const setting = this.#ignoredHeaders();
    if (setting !== this.#headers?.setting) {
      this.#headers = new HashedHeaders(setting, this.#flags.proxyKeptNames);
    }
    return this.#headers;
  }

  /** Gives the hasher the text of the key of a whole answer. `AnswerKeys` ends the hash. */
  beginAnswer(request: KeyedRequest): void {
    this.#begin(request.upstream.method, request);
  }

  /** Returns the headers that the request's keys cover. */
  headersOf(request: KeyedRequest): readonly Header[] {
    const selection: HashedHeaders = request.keepsRunIds ? this.headers.seventh : this.headers;
    const select = request.keepsDirectives ? selection.withDirectives : selection.of;
    const hashed: Header[] = select((request.content ?? request.upstream).headers);
    return this.omitsInspectId(request) ? without(hashed, INSPECT_HEADER) : hashed;
  }

  /** Returns the request with the IDs of runs in its keys, or null if it has no such former keys. */
  keepingRunIds(request: KeyedRequest): KeyedRequest | null {
    const baggage: string | undefined = headerValue(request.upstream.headers, "baggage");
    // Those keys cover no user, so they may have another one's answer. Only a replay accepts that.
    if (baggage === undefined || namesUser(baggage) && !request.directives?.onlyIfCached) {
      return null;
    }
    const keeping: KeyedRequest = { ...request, keepsRunIds: true };
    const hashed: string | undefined = headerValue(this.headersOf(request), "baggage");
    return headerValue(this.headersOf(keeping), "baggage") === hashed ? null : keeping;
  }

  /** Returns the request with its directives for a gateway in its keys, or null if none is left out. */
  keepingDirectives(request: KeyedRequest): KeyedRequest | null {
    const hasAny = request.upstream.headers.some(isDirectiveHeader) ||
      omittedFields(request).length > 0;
    if (!hasAny) return null;
    const keeping: KeyedRequest = { ...request, keepsDirectives: true, edits: undefined };
    // The directives may be kept or ignored in any case, and a refresh deletes the former keys.
    const differs = this.headersOf(keeping).length > this.headersOf(request).length ||
      this.editsOf(keeping).length < this.editsOf(request).length;
    return differs ? keeping : null;
  }

  /** Whether the request has Inspect's header, and needs no sample of its own. */
  omitsInspectId(request: KeyedRequest): boolean {
    const { api: { generation }, upstream, keepsInspectId } = request;
    if (!generation || keepsInspectId || !headerValue(upstream.headers, INSPECT_HEADER)) {
      return false;
    }
    return !this.#flags.proxyKeptNames.includes(INSPECT_HEADER) &&
      hasZeroTemperature(request, generation);
  }

  /**
   * Returns a function that computes the key of one input of a batch. The key covers that input,
   * everything in the request except the `list`, and the name of the answer's `outputs`.
   */
  ofInputs(
    request: KeyedRequest,
    list: Span,
    outputs: string,
    restHash: string = this.hashRest(request, list, outputs),
  ): (input: Span) => string {
    const ignoresLabels = this.#flags.proxyIgnoredFields.includes(request.api.list?.labels ?? "");
    return inputKeys(request, restHash, ignoresLabels);
  }

  /** Returns the hash of all that those keys cover, except their inputs. */
  hashRest(request: KeyedRequest, list: Span, outputs: string): string {
    this.#begin(`${isFrame(request) ? "row" : "one"} of ${outputs}`, request, list);
    return endHash("");
  }

  /** Returns how the request's keys differ from its body. */
  editsOf(request: KeyedRequest): readonly Edit[] {
    const { proxyIgnoredFields, proxyKeptNames } = this.#flags;
    request.edits ??= editsOf(request, proxyIgnoredFields, proxyKeptNames);
    return request.edits;
  }

  /** Hashes the names and lengths of the sorted fields, and then their values, without `cut`. */
  #begin(kind: string, request: KeyedRequest, cut?: Span): void {
    const { upstream, body, fields, isListed, version, content } = request;
    const edits = this.editsOf(request);
    if (version) kind += version.salt + version.namedSalts[0];
    beginHash(headOf(kind, upstream.url, this.headersOf(request)));
    if (content) addAsciiToHash(`~${content.layout}`);
    const spans: Span[] = [], isWhole = !fields || isListed;
    if (isWhole) spans.push({ start: 0, end: body.length });
    else {
      for (const field of sortedFields(fields)) {
        if (edits.length > 0 && isRemoved(field, edits)) continue;
        for (const span of around(field, cut)) {
          const length = edits.length === 0
            ? span.end - span.start
            : totalBytes(editedParts(body, span, edits));
          addToHash(fieldName(field.name).json);
          addAsciiToHash(`${length}`);
          spans.push(span);
        }
      }
    }
    addAsciiToHash(isWhole ? "=" : ";");
    for (const span of spans) {
      if (edits.length === 0) addToHash(body, span.start, span.end);
      else for (const part of editedParts(body, span, edits)) addToHash(part);
    }
  }
}

export const prefixOf: (model: string) => string = memoized(modelPrefix);

/**
 * Whether the request's rows may have labels. Their former keys are never read, because 0.4.0 stored
 * rows with numeric labels under the keys of rows without one.
 */
export function isFrame({ api, labels }: KeyedRequest): boolean {
  return Boolean(labels) || api.list?.labels?.includes(".") === true;
}

/** Each part is length-prefixed, so that no two requests have the same text. */
export function headBytes(kind: string, url: string, headers: readonly Header[]): Uint8Array {
  let text = `${kind};${url.length}:${url}`;
  for (const [name, value] of headers) text += `${name.length}:${name}${value.length}:${value}`;
  const bytes = pooledBytes(3 * text.length + 1);
  return bytes.subarray(0, encoder.encodeInto(`${text};`, bytes).written);
}

/**
 * Names that differ only in case or underscores keep their order, because Go and protobuf read them
 * as one field, whose last value counts.
 */
const fieldName = memoized((name) => ({
  json: encoder.encode(JSON.stringify(name)),
  folded: name.toLowerCase().replaceAll("_", ""),
}));

export function sortedFields(fields: Fields): Member[] {
  return [...fields.values()].map((field) => ({ field, folded: fieldName(field.name).folded }))
    .sort((a, b) => a.folded < b.folded ? -1 : Number(a.folded > b.folded))
    .map(({ field }) => field);
}

/** Returns the parts of a span before and after `cut`, or the span if `cut` is not inside it. */
function around(span: Span, cut: Span | undefined): Span[] {
  if (cut === undefined || cut.start < span.start || cut.end > span.end) return [span];
  return [{ start: span.start, end: cut.start }, { start: cut.end, end: span.end }];
}

export function inputKeys(
  { model, body }: KeyedRequest,
  restHash: string,
  ignoresLabels: boolean = false,
): (input: Input) => string {
  const prefix = prefixOf(model), rest = hashBytes(restHash);
  return ({ start, end, label }) => {
    beginHash(rest);
    addToHash(body, start, end);
    if (label && !ignoresLabels) {
      addToHash(LABEL_MARK);
      addToHash(body, label.start, label.end);
    }
    return endHash(prefix);
  };
}
