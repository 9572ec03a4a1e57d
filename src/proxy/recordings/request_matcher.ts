// Decides which parts of an exchange are written to its recording, and which requests are equal.
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import type { Config } from "../../config/config.ts";
import { LISTED } from "../apis/api_table.ts";
import { endpointFinder } from "../apis/endpoints.ts";
import { classify, type Fields, type ParsedBody, type RequestKind } from "../apis/request_kind.ts";
import { sortedFields } from "../keys/cache_key.ts";
import { CALL_FORMATS, callNumbers } from "../keys/call_numbers.ts";
import { editsOf, thirdVersionEdits } from "../keys/hashed_fields.ts";
import { HashedHeaders, SAMPLE_HEADER } from "../keys/hashed_headers.ts";
import { type Edit, membersOf, wholeSpan } from "../messages/json_spans.ts";
import { type Header, headerValue } from "../messages/proxy_headers.ts";
import { FIELDS_MAX } from "../resources/proxy_limits.ts";
import type { UpstreamRequest } from "../upstream/upstream.ts";
import { namesState } from "./answer_order.ts";
import { Credentials } from "./credentials.ts";
import type { RecordedRequest } from "./recording_file.ts";
import { BOUNDARY, requestText } from "./request_text.ts";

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

export interface MatchedRequest {
  readonly written: RecordedRequest;
  /** The same with sorted top-level fields, with numbers for the IDs of tool calls, and without ignored text. */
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
  readonly credentials: Credentials;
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

  /** Takes a client's request with its bytes, or a written one with its text. `url` has no origin. */
  match(request: UpstreamRequest, body: Uint8Array | string): MatchedRequest {
    const credentials = new Credentials(request.headers, this.#flags.proxyIgnoredFields);
    const { method } = request, url = credentials.stripUrl(request.url);
    const headers = this.#allowed(this.#hashedHeaders.of(request.headers), REQUEST_HEADERS)
      .map(([name, value]): Header => [name, value.replace(BOUNDARY, "")]);
    const type = headerValue(request.headers, "content-type") ?? "";
    let text = typeof body === "string" ? body : requestText(body, type, credentials);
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
      text: this.#ignoredText?.mask(numbered) ?? numbered,
    };
    const key = keyOf(compared, compared.text);
    const textKey = compared.text === numbered ? key : keyOf(compared, numbered);
    const exactKey = numbered === exact && compared.url === url ? textKey : keyOf(written, exact);
    const keys = { key, exactKey, textKey };
    return { written, compared, ...keys, kind, namesState: namesState(parsed), credentials };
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
    { method, url }: UpstreamRequest,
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
    const whole = { ...kind, ...parsed, labels: undefined };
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
