// Decides which of a request's entries are old, and finds the checks of their subject.
import { BoundedMap } from "../../bytes/bounded_map.ts";
import { remembered } from "../../bytes/memoized.ts";
import { embeds } from "../apis/api.ts";
import { spanAt } from "../apis/request_kind.ts";
import { prefixOf } from "../keys/cache_key.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import { AccessChecks, UNCOMPARED } from "./access_checks.ts";
import { AnswerChecks } from "./answer_checks.ts";
import type { CheckedRequest, CheckParts } from "./check_parts.ts";
import type { Checks } from "./checks.ts";
import { ScopeState } from "./scope_state.ts";
import { VectorChecks } from "./vector_checks.ts";

const REMEMBERED_MAX = 256;
const parametersByHash = new BoundedMap<string, string>(REMEMBERED_MAX);
const scopeKeyOf = remembered((model: string, id: string): string => prefixOf(model) + id);

/**
 * Returns the Unix time from which the request's entries need no warranty, and are not in doubt.
 */
export function freshSinceMs(parts: CheckParts, request: CheckedRequest): number {
  const { api, version, revalidateMs } = request;
  if (revalidateMs === 0 && !embeds(api)) return 0;
  const oldBeforeMs = revalidateMs > 0 ? parts.clock.nowMs() - revalidateMs : 0;
  return Math.max(oldBeforeMs, parts.versions.marks.timeOf(version) + 1);
}

/** Returns the Unix time from which the request's entries are not audited. */
export function unauditedSinceMs(
  { clock }: CheckParts,
  { revalidateMs, directives }: CacheableRequest,
): number {
  return revalidateMs === 0 || directives.onlyIfCached ? 0 : clock.nowMs() - revalidateMs;
}

export function scopeStateOf(
  { scopeWords, clock }: CheckParts,
  { version, revalidateMs }: Omit<CheckedRequest, "api">,
): ScopeState {
  return new ScopeState(scopeWords, version.scope, revalidateMs, clock);
}

/**
 * Returns the request's scope, and for vectors also its parameters, in the form of a key. A batch's
 * `restHash` spares most requests two further hashes.
 */
export function parametersOf(
  { keys }: CheckParts,
  request: CacheableRequest,
  restHash: string | null = null,
): string {
  const { api, model, version } = request;
  if (!embeds(api)) return scopeKeyOf(model, version.scope.id);
  const known = restHash === null ? undefined : parametersByHash.get(restHash);
  if (known !== undefined) return known;
  const none = { start: 0, end: 0 };
  const inputs = spanAt(request, api.list?.inputs ?? api.requires ?? "content") ?? none;
  const parameters = keys.ofInputs(request, inputs, "checks")(none);
  if (restHash !== null) parametersByHash.set(restHash, parameters);
  return parameters;
}

/** Returns the checks of the entries that name this model, and once took it `modelMs`. */
export function checksOf(
  parts: CheckParts,
  request: CheckedRequest,
  scope: ScopeState,
  parameters: string,
  named: string,
  modelMs: number,
  startedAtMs: number = parts.clock.nowMs(),
): Checks {
  const Comparing = embeds(request.api) ? VectorChecks : AnswerChecks;
  const Kind = named === UNCOMPARED ? AccessChecks : Comparing;
  return new Kind(parts, request, scope, parameters, named, modelMs, startedAtMs);
}
