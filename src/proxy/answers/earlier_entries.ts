// What the entries of earlier releases do not record, and so has to be read from their bodies: the
// output's share of the tokens up to 0.4.0, and whether they meet their request's terms up to 0.13.0.
import { BoundedMap } from "../../bytes/bounded_map.ts";
import { TERMS_VERSION, termsOf } from "../apis/answer_terms.ts";
import { headerValue } from "../messages/proxy_headers.ts";
import { AnswerCheck, type Doubt } from "../policy/answer_check.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import { isPrivate, type StoringParts } from "../policy/storing_policy.ts";
import type { AnswerDescription, Cost, Entry } from "../store/cache_entry.ts";

type Request = Pick<CacheableRequest, "api" | "body" | "fields" | "directives" | "upstream">;
type Answer = Entry<AnswerDescription>;
type Findings = Pick<AnswerCheck, "outputTokens" | "doubt">;

const BREACHES: readonly (Doubt | null)[] = ["cut", "blank", "no-call", "unknown-tool", "no-field"];
/** The number of earlier entries whose findings a thread remembers, to parse each only once. */
const REMEMBERED_MAX: number = 4096;
const remembered = new BoundedMap<string, Findings>(REMEMBERED_MAX);

export function costOf(request: Request, key: string, entry: Answer): Cost {
  const { description } = entry;
  const { tokens, outputTokens, modelMs } = description;
  if (outputTokens !== undefined || request.api.inputUsage === undefined) return description;
  const found: number = findingsOf(request, key, entry).outputTokens;
  return { tokens, outputTokens: Math.min(tokens, found), modelMs };
}

/** Whether an entry is private, or breaks its request's terms. A replay gets it all the same. */
export function isUnfit(
  parts: StoringParts,
  request: Request,
  key: string,
  entry: Answer,
): boolean {
  const { headers, meetsTerms } = entry.description;
  if (request.directives.onlyIfCached) return false;
  if (isPrivate(parts, request.upstream, headers)) return true;
  if (meetsTerms === TERMS_VERSION || request.api.generation === undefined) return false;
  if (parts.isRecording) return false;
  return BREACHES.includes(findingsOf(request, key, entry).doubt);
}

function findingsOf(request: Request, key: string, { description, body }: Answer): Findings {
  return remembered.getOrInsertComputed(`${key} ${description.storedAtMs}`, () => {
    const { api } = request;
    const type: string = headerValue(description.headers, "content-type") ?? "";
    const check: AnswerCheck = new AnswerCheck(api, type, 1, termsOf(request, api.generation));
    if (check.hasEvents) {
      check.feed(body);
      check.isStreamComplete("choices");
    } else check.isBodyComplete(body);
    return { outputTokens: check.outputTokens, doubt: check.doubt };
  });
}
