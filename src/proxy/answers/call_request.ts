// The request for the model call of a whole answer.
import { termsOf } from "../apis/answer_terms.ts";
import { valueAt } from "../apis/request_kind.ts";
import { vectorFormat } from "../apis/vector_check.ts";
import type { StreamEnd } from "../policy/answer_check.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import { fetchesUrl } from "../policy/request_doubts.ts";
import { refreshes } from "../policy/request_policy.ts";
import type { ExpectedAnswer, StoringParts } from "../policy/storing_policy.ts";
import type { StoredEntry } from "../revalidation/check_coverage.ts";
import type { SampleRole } from "../revalidation/sample.ts";
import type { RequestVersion } from "../versions/request_version.ts";

/** It is plain data, because it is sent between workers. */
export interface CallRequest extends ExpectedAnswer {
  readonly key: string;
  /** The keys of former versions that the answer replaces. */
  readonly formerKeys: readonly string[];
  readonly refreshes: boolean;
  readonly checked: DueEntry | null;
  readonly version: RequestVersion;
  readonly isProbe: boolean;
  readonly isAboutUrl: boolean;
  readonly revalidateMs: number;
}

/** The entry that a call computes again. */
export interface DueEntry extends StoredEntry {
  readonly key: string;
  /** The request's `parametersOf()`. */
  readonly parameters: string;
  readonly role: SampleRole | "replaced";
  /** What its check is worth at the gate, or null if none has begun there. */
  readonly worth: number | null;
}

export function callOf(
  { isRecording }: StoringParts,
  request: CacheableRequest,
  key: string,
  formerKeys: readonly string[],
  checked: DueEntry | null,
): CallRequest {
  const { api: { name, generation }, model, isListed, isProbe, upstream } = request;
  const counts = generation?.choiceCount?.map((path) => Number(valueAt(request, path)) || 1) ?? [];
  return {
    key,
    formerKeys,
    refreshes: checked !== null || isProbe || refreshes(request),
    checked,
    model,
    version: request.version,
    revalidateMs: request.revalidateMs,
    apiName: name,
    isListed,
    isProbe,
    isAboutUrl: !isRecording && fetchesUrl(request, request),
    choices: Math.max(1, ...counts),
    terms: termsOf(request, generation),
    isStreamed: (valueAt(request, "stream") ?? generation?.streamsByDefault) === true,
    streamEnd: streamEndOf(request),
    responseFormat: request.api.hasVectors
      ? vectorFormat(request)
      : request.content?.form?.get("response_format") ?? "",
    needsOwnState: request.needsOwnState,
    upstream,
  };
}

function streamEndOf(request: CacheableRequest): StreamEnd {
  // A request for completions may have several prompts, each with choices of its own.
  if (!request.fields?.has("messages")) return "event";
  return valueAt(request, "stream_options.include_usage") ? "usage" : "choices";
}
