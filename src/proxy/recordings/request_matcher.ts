// Decides which parts of an exchange are written to its recording, and which requests are equal.
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import type { Config } from "../../config/config.ts";
import { LISTED } from "../apis/api_table.ts";
import { endpointFinder } from "../apis/endpoints.ts";
import {
  classify,
  type Fields,
  hasZeroTemperature,
  type ParsedBody,
  type RequestKind,
} from "../apis/request_kind.ts";
import { sortedFields } from "../keys/cache_key.ts";
import { CALL_FORMATS, callNumbers } from "../keys/call_numbers.ts";
import { editsOf, thirdVersionEdits } from "../keys/hashed_fields.ts";
import { HashedHeaders, INSPECT_HEADER, SAMPLE_HEADER } from "../keys/hashed_headers.ts";
import { type Edit, membersOf, wholeSpan } from "../messages/json_spans.ts";
import { type Header, headerValue, without } from "../messages/proxy_headers.ts";
import { FIELDS_MAX } from "../resources/proxy_limits.ts";
import type { UpstreamRequest } from "../upstream/upstream.ts";
import { asksForSample, namesState } from "./answer_order.ts";
import { Credentials } from "./credentials.ts";
import type { RecordedRequest } from "./recording_file.ts";
import { RequestMask } from "./request_mask.ts";
import { BOUNDARY, requestText } from "./request_text.ts";
import { type Digests, digestsOf } from "./secret_digests.ts";
import { findFormerSecrets } from "./secret_formats.ts";
import { SecretMask, withoutWords } from "./secret_mask.ts";
import { type UnmatchedHeaders, unmatchedHeaders } from "./unmatched_headers.ts";

export const REQUEST_HEADERS: readonly string[] = `${SAMPLE_HEADER} accept content-type
  content-encoding content-range range if-match if-none-match last-event-id anthropic-beta
  anthropic-version openai-beta azureml-model-deployment inference-header-content-length
  x-amzn-sagemaker-target-model x-goog-upload-command x-goog-upload-offset`.split(/\s+/);
export const ANSWER_HEADERS: readonly string[] = `allow content-type content-disposition
  content-encoding content-range etag location operation-location openai-poll-after-ms
  x-should-retry inference-header-content-length x-amzn-errortype x-amzn-bedrock-input-token-count
  x-amzn-bedrock-output-token-count x-goog-upload-status x-goog-upload-url`.split(/\s+/);

/** Vercel's SDK names each of its batches for Gemini like this. */
const INVENTED_NAME = /("ai-sdk-batch-)[\dA-Za-z]{16}\b/g;
/** Gemini's uploads start with equal requests, so any test may get any session. */
const UPLOAD_SESSION = /([?&]upload_id=)[^&]*/;

export interface TextMask {
  /** The patterns that have not matched so far. */
  readonly unmatched: readonly string[];
  mask(text: string): string;
}

export type MatchingFlags = Pick<
  Config,
  | "proxyCachePaths"
  | "proxyRowRules"
  | "proxyIgnoredFields"
  | "proxyIgnoredHeaders"
  | "proxyKeptNames"
  | "proxyRecordedHeaders"
>;

interface RequestKeys {
  readonly written: RecordedRequest;
  /** The same with sorted top-level fields, with numbers for the IDs of tool calls, and without ignored text or the IDs of runs. */
  readonly compared: RecordedRequest;
  /** The hash of `compared`, as 16 hexadecimal digits. */
  readonly key: string;
  /** The hash with all text, and with numbers only in `messages`. It tells equal files apart. */
  readonly exactKey: string;
  /** The hash of `compared` with its ignored text. */
  readonly textKey: string;
  readonly kind: RequestKind;
  /** Whether the body names state on the server, even in an ignored field. */
  readonly namesState: boolean;
  /** Whether it names a temperature above 0. */
  readonly asksForSample: boolean;
  /** Whether it asks for text at temperature 0. */
  readonly isGreedy: boolean;
}

export interface MatchedRequest extends RequestKeys {
  /** The `exactKey` before masking. It tells apart the files that have their secrets in clear. */
  readonly clearKey: string;
  /** Those of its masked texts. Its own credentials and issued tokens count as masks already. */
  readonly digests: Digests;
  readonly credentials: Credentials;
  /** It knows the secrets that the request has. */
  readonly mask: RequestMask;
  readonly unmatchedHeaders: UnmatchedHeaders;
  /** Returns the other forms in which the request may have been recorded. */
  alternatives(): MatchedRequest[];
}

export class RequestMatcher {
  readonly #flags: MatchingFlags;
  readonly #findEndpoints: ReturnType<typeof endpointFinder>;
  readonly #hashedHeaders: HashedHeaders;
  readonly #ignoredText: TextMask | null;

  constructor(flags: MatchingFlags, ignoredText: TextMask | null = null) {
    const { proxyCachePaths, proxyRowRules, proxyIgnoredHeaders, proxyKeptNames } = flags;
    this.#flags = flags;
    this.#ignoredText = ignoredText;
    this.#findEndpoints = endpointFinder(proxyCachePaths, proxyRowRules);
    this.#hashedHeaders = new HashedHeaders(proxyIgnoredHeaders.join(" "), proxyKeptNames);
  }

  /**
   * Takes a client's request with its bytes, or a written one with its text. `url` has no origin.
   * `issued` are the tokens that earlier answers have handed out.
   */
  match(
    request: UpstreamRequest,
    body: Uint8Array | string,
    issued: Iterable<string> = [],
  ): MatchedRequest {
    const credentials = new Credentials(request.headers, this.#flags.proxyIgnoredFields);
    const hashed = this.#hashedHeaders.withDirectives(request.headers);
    // A file keeps the IDs of runs in a recorded `baggage`, which tell equal files apart.
    const recorded: Header[] = this.#hashedHeaders.seventh.withDirectives(request.headers);
    const matched = this.#allowed(recorded, REQUEST_HEADERS);
    const type = headerValue(request.headers, "content-type") ?? "";
    const clear = this.#keysOf({
      method: request.method,
      url: credentials.stripUrl(request.url),
      headers: matched.map(([name, value]): Header => [name, value.replace(BOUNDARY, "")]),
      text: typeof body === "string" ? body : requestText(body, type, credentials),
    });
    const { placeholders } = credentials;
    const known = new Set([...credentials.secrets, ...issued]);
    const mask = new RequestMask(known, placeholders);
    const masked = this.#masked(clear, (text) => mask.apply(text));
    const digestsIn = ({ compared: { url, text } }: RequestKeys): Digests =>
      digestsOf(
        `${clear.compared.url} ${clear.compared.text}`,
        `${url} ${text}`,
        (secret) => known.has(secret) || placeholders.has(secret),
      );
    const others = without(hashed, ...matched.map(([name]) => name));
    const result: MatchedRequest = {
      ...masked,
      clearKey: clear.exactKey,
      digests: digestsIn(masked),
      credentials,
      mask,
      unmatchedHeaders: unmatchedHeaders(clear.isGreedy ? without(others, INSPECT_HEADER) : others),
      alternatives: () =>
        this.#otherForms(clear, masked, known, placeholders)
          .filter(({ key }) => key !== masked.key)
          .map((keys) => ({ ...result, ...keys, digests: digestsIn(keys) })),
    };
    return result;
  }

  #otherForms(
    clear: RequestKeys,
    masked: RequestKeys,
    known: ReadonlySet<string>,
    placeholders: ReadonlySet<string>,
  ): RequestKeys[] {
    // The scan of a folder applies today's masks to each file.
    const asScanned = (mask: SecretMask | null): RequestKeys =>
      this.#masked(clear, (text) => new RequestMask().apply(mask?.apply(text) ?? text));
    const former = asScanned(new SecretMask(known, findFormerSecrets));
    return [
      // The API key may be a word of the prompt, or be in clear in an earlier release's file.
      asScanned(null),
      former,
      asScanned(new SecretMask([], findFormerSecrets)),
      // It may be a short placeholder, where the recording had a real one.
      ...[masked, former].map((it) => this.#masked(it, (text) => withoutWords(text, placeholders))),
    ];
  }

  #masked(keys: RequestKeys, mask: (text: string) => string): RequestKeys {
    const { written, namesState, asksForSample } = keys;
    const text = mask(written.text);
    const url = mask(written.url);
    if (text === written.text && url === written.url) return keys;
    return { ...this.#keysOf({ ...written, url, text }), namesState, asksForSample };
  }

  #keysOf(request: RecordedRequest): RequestKeys {
    const { method, url, headers } = request;
    let { text } = request;
    const parsed = parsedBody(text);
    let { kind, edits } = this.#classify(request, parsed);
    const removals = edits.filter(({ number }) => number === undefined);
    if (removals.length > 0) {
      text = edited(text, removals);
      // A removed field may have mentioned a tool call.
      ({ kind, edits } = this.#classify(request, parsedBody(text)));
    }
    const written = { method, url, headers, text };
    const canonical = (some: readonly Edit[]) =>
      kind.isListed ? edited(text, some) : sorted(edited(text, some));
    const exactEdits = thirdVersionEdits(kind.api, edits);
    const exact = canonical(exactEdits);
    const numbered = (exactEdits.length < edits.length ? canonical(edits) : exact)
      .replace(INVENTED_NAME, "$1");
    const compared = {
      ...written,
      url: url.replace(UPLOAD_SESSION, "$1"),
      headers: this.#hashedHeaders.withDirectives(headers),
      text: this.#ignoredText?.mask(numbered) ?? numbered,
    };
    const key = keyOf(compared, compared.text);
    const textKey = compared.text === numbered ? key : keyOf(compared, numbered);
    const isExact: boolean = numbered === exact && compared.url === url &&
      headerValue(compared.headers, "baggage") === headerValue(headers, "baggage");
    const exactKey = isExact ? textKey : keyOf(written, exact);
    const keys = { key, exactKey, textKey };
    const { generation } = kind.api;
    const isGreedy = generation !== undefined && hasZeroTemperature(parsed, generation);
    return {
      written,
      compared,
      ...keys,
      kind,
      namesState: namesState(parsed),
      asksForSample: asksForSample(parsed),
      isGreedy,
    };
  }

  /** Returns the headers of an answer that are written. */
  answerHeaders({ written, credentials }: MatchedRequest, headers: readonly Header[]): Header[] {
    const names = written.method === "HEAD"
      ? [...ANSWER_HEADERS, "content-length"]
      : ANSWER_HEADERS;
    return this.#allowed(headers, names).map(([name, value]) => {
      return [name, /(?:location|url)$/.test(name) ? credentials.stripUrl(value) : value];
    });
  }

  #allowed(headers: readonly Header[], builtIn: readonly string[]): Header[] {
    const added = this.#flags.proxyRecordedHeaders;
    return headers.filter(([name]) => builtIn.includes(name) || added.includes(name));
  }

  #classify(
    { method, url }: RecordedRequest,
    parsed: ParsedBody,
  ): { kind: RequestKind; edits: Edit[] } {
    // A request alone does not show whether it is for an API with a shape.
    const endpoints = this.#findEndpoints(method, url.split("?")[0]).filter(({ api }) =>
      !api.shape
    );
    const kind = endpoints.length > 0
      ? classify(endpoints, parsed, () => true)
      : { ...classify([{ api: LISTED, model: "" }], parsed, () => true), isListed: false };
    const { proxyIgnoredFields, proxyKeptNames } = this.#flags;
    // A data frame is recorded whole, so its index counts.
    const whole = { ...kind, ...parsed, labels: undefined, keepsDirectives: true } as const;
    const edits = editsOf(whole, proxyIgnoredFields, proxyKeptNames);
    if (kind.api.generation || kind.isListed || proxyKeptNames.includes("tool_call_id")) {
      return { kind, edits };
    }
    // Token counts, and the routes that the cache passes through, take conversations too.
    const numbers = CALL_FORMATS.flatMap((format) => callNumbers(parsed, format));
    return { kind, edits: edits.concat(numbers).sort((a, b) => a.start - b.start) };
  }
}

function parsedBody(text: string): ParsedBody {
  const body = Buffer.from(text);
  return { body, fields: allFields(body) };
}

function keyOf({ method, url, headers }: RecordedRequest, text: string): string {
  const hash = createHash("sha256").update(JSON.stringify([method, url, headers]));
  return hash.update(text).digest("hex").slice(0, 16);
}

/** Unlike `fieldsOf()`, it accepts repeated names, which forms have. */
function allFields(body: Uint8Array): Fields | null {
  return membersOf(body, wholeSpan(body), FIELDS_MAX)?.reduce(
    (fields, member) =>
      fields.set(fields.has(member.name) ? `\0${fields.size}` : member.name, member),
    new Map(),
  ) ?? null;
}

function edited(text: string, edits: readonly Edit[]): string {
  if (edits.length === 0) return text;
  const body = Buffer.from(text);
  let result = "", at = 0;
  for (const { start, end, number } of edits) {
    result += body.toString("utf8", at, start) + (number === undefined ? "" : `#${number}`);
    at = end;
  }
  return result + body.toString("utf8", at);
}

function sorted(text: string): string {
  const body = Buffer.from(text), fields = allFields(body);
  if (fields === null) return text;
  return `{${sortedFields(fields).map(({ nameAt, end }) => body.toString("utf8", nameAt, end))}}`;
}
