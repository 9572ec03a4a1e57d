// The keys under which a request's entries may have been stored before: by an earlier release, or
// under another version that answers name. They are read after a miss, but never written.
//
// The first version of the keys hashed the body as it was sent, and more headers. The second had no
// edits (body_edits.ts). The third numbered tool calls only in `messages`. The fourth covered the
// bytes that request_content.ts leaves out. The fifth covered Inspect's header at temperature 0.
// The sixth covered the directives for gateways, and the seventh the IDs of runs in `baggage`.
import { remembered } from "../../bytes/memoized.ts";
import type { Input } from "../apis/request_inputs.ts";
import type { Span } from "../messages/json_spans.ts";
import { type CacheKeys, headBytes, inputKeys, isFrame, type KeyedRequest } from "./cache_key.ts";
import { thirdVersionEdits } from "./hashed_fields.ts";
import { addToHash, beginHash, endHash } from "./key_hasher.ts";

const headOf = remembered(headBytes);

/** Returns a function for each former key of a whole answer, newest first, that begins its hash. */
export function formerAnswerHashes(keys: CacheKeys, request: KeyedRequest): (() => void)[] {
  const found = variantsOf(keys, request).map((variant) => () => keys.beginAnswer(variant));
  if (hasFirstKeys(request)) found.push(() => beginFirstHash(keys, request));
  return found;
}

/** Returns a function for each former key of an input, newest first. `list` has the inputs. */
export function formerKeysOf(
  keys: CacheKeys,
  request: KeyedRequest,
  list: Span,
): ((input: Input) => string)[] {
  const found = variantsOf(keys, request)
    .map((variant) => keys.ofInputs(variant, list, request.api.list!.outputs));
  if (!hasFirstKeys(request)) return found;
  beginFirstHash(keys, request, list);
  return [...found, inputKeys(request, endHash(""))];
}

/** Returns the requests whose current keys are this one's former keys. */
function variantsOf(keys: CacheKeys, request: KeyedRequest): KeyedRequest[] {
  const { api, isListed, version, content } = request;
  const salted = (namedSalt: string) => ({ salt: version?.salt ?? "", namedSalts: [namedSalt] });
  const namedSalts = version?.namedSalts ?? [""];
  const found = namedSalts.slice(1)
    .map((namedSalt): KeyedRequest => ({ ...request, version: salted(namedSalt) }));
  const seventh: KeyedRequest | null = keys.keepingRunIds(request);
  if (seventh !== null) return [...found, seventh, ...variantsOf(keys, seventh)];
  const sixth = keys.keepingDirectives(request);
  if (sixth !== null) return [...found, sixth, ...variantsOf(keys, sixth)];
  if (keys.omitsInspectId(request)) {
    const fifth: KeyedRequest = { ...request, keepsInspectId: true };
    return [...found, fifth, ...variantsOf(keys, fifth)];
  }
  if (content) {
    const fourth = { ...request, content: null, edits: undefined };
    return isListed ? [...found, fourth, ...variantsOf(keys, fourth)] : found;
  }
  const edits = thirdVersionEdits(api, keys.editsOf(request));
  const hasThirdKeys = edits.length < keys.editsOf(request).length;
  for (const namedSalt of hasThirdKeys ? namedSalts : []) {
    found.push({ ...request, version: salted(namedSalt), edits });
  }
  if (edits.length > 0 && mayPredateVersions(request)) {
    found.push({ ...request, version: salted(""), edits: [] });
  }
  return found;
}

function mayPredateVersions(request: KeyedRequest): boolean {
  return !request.version?.salt && !isFrame(request);
}

function hasFirstKeys(request: KeyedRequest): boolean {
  return (request.api.hasFirstKeys || request.isListed) && mayPredateVersions(request);
}

function beginFirstHash(keys: CacheKeys, { upstream, body }: KeyedRequest, list?: Span): void {
  const kind = list ? `input at ${list.start}` : "answer";
  beginHash(headOf(kind, upstream.url, keys.headers.ofFirstKeys(upstream.headers)));
  addToHash(body, 0, list?.start);
  if (list) addToHash(body, list.end);
}
