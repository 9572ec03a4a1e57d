// Looks up the entry of a request whose whole answer is cached.
import type { BypassReason } from "../../telemetry/table/proxy_rows.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import type { AnswerKeys } from "../keys/answer_keys.ts";
import { ProxyError } from "../messages/proxy_error.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import { judgeEntry } from "../policy/hit_policy.ts";
import { PIECE_BYTES_MAX, SHORT_HIT_BYTES_MAX } from "../resources/proxy_limits.ts";
import { type AnswerDescription, decodeAnswer, type Entry } from "../store/cache_entry.ts";
import type { ReadOptions, ReadResult } from "../store/entry_store.ts";
import { type DueReview, reviewAnswer } from "./answer_review.ts";
import { isUnfit } from "./earlier_entries.ts";
import type { SentBodies } from "./sent_bodies.ts";

export type Lookup =
  | FoundEntry
  | { readonly kind: "bypass"; readonly reason: BypassReason }
  | Miss;

export interface FoundEntry {
  readonly kind: "hit";
  readonly key: string;
  readonly entry: Entry<AnswerDescription>;
  /** Whether a comparison has taken the call that it would save. */
  readonly isSpent?: boolean;
  /** Whether it stands in for an error of the model. */
  readonly isStale?: boolean;
}

export type Miss =
  /** There is no entry of the model's current version. */
  | { readonly kind: "absent" }
  /** The client has asked for a newer answer. */
  | { readonly kind: "outdated" }
  /** The entry has to be computed again. */
  | DueReview & { readonly kind: "due"; readonly found: FoundEntry };

export const OUTDATED: Miss = { kind: "outdated" };
const ABSENT: Miss = { kind: "absent" };

/** An entry that needs more memory than is free now. */
interface LargeEntry {
  readonly kind: "large";
  readonly key: string;
  readonly bytes: number;
}

/** Reads `key`, and then the former keys. Only a first attempt counts as a hit or miss of the keyspace. */
export async function lookUpAnswer(
  parts: ProxyParts,
  request: CacheableRequest,
  key: string,
  keys: AnswerKeys,
  sent: SentBodies,
  isFirst: boolean,
): Promise<Lookup> {
  const { store, budget } = parts;
  const bytesMax = budget.isContended ? SHORT_HIT_BYTES_MAX : Infinity;
  const options = { memory: request.charge, bytesMax, isLookup: isFirst, allowsReplica: isFirst };
  const [value] = await store.read([key], options);
  let found = lookupOf(parts, request, key, value, bytesMax);
  for (const keyOf of found === ABSENT ? keys.former : []) {
    const former = await keyOf();
    const [older] = await store.read([former], { ...options, isLookup: false });
    found = lookupOf(parts, request, former, older, bytesMax);
    if (found !== ABSENT) break;
  }
  if (found.kind === "large") found = await readInTurn(parts, request, found, options, sent);
  if (found.kind !== "hit") return found;
  if (request.isRefused) return { kind: "bypass", reason: "revoked" };
  const reviewing = reviewAnswer(parts, request, found.key, found.entry);
  const review = reviewing instanceof Promise ? await reviewing : reviewing;
  if (review === "hit") return found;
  if (review === "waited") return await lookUpAnswer(parts, request, key, keys, sent, false);
  const spent = { ...found, isSpent: true };
  return review === "spent" ? spent : { kind: "due", ...review, found: spent };
}

function readInTurn(
  parts: ProxyParts,
  request: CacheableRequest,
  { key, bytes }: LargeEntry,
  options: ReadOptions,
  sent: SentBodies,
): Promise<Lookup> {
  const { output } = parts.budget;
  const read = async (): Promise<Lookup> => {
    if (request.client.hasLeft) throw ProxyError.departed();
    const [value] = await parts.store.read([key], {
      ...options,
      bytesMax: Infinity,
      isLookup: false,
    });
    const found = lookupOf(parts, request, key, value, Infinity);
    if (found.kind === "hit") {
      return { ...found, entry: sent.share(key, found.entry, request.charge) };
    }
    return found.kind === "large" ? { kind: "bypass", reason: "memory" } : found;
  };
  return sent.has(key)
    ? output.inTurn(PIECE_BYTES_MAX, () => sent.inOrder(read))
    : output.inTurn(bytes, read);
}

function lookupOf(
  parts: ProxyParts,
  request: CacheableRequest,
  key: string,
  value: ReadResult,
  bytesMax: number,
): Lookup | LargeEntry {
  const { charge } = request;
  if (value === "failed") return { kind: "bypass", reason: "store" };
  if (typeof value === "number") return { kind: "large", key, bytes: value };
  const entry = decodeAnswer(value, charge);
  if (entry === null) return ABSENT;
  const verdict = judgeEntry(parts.versions, request, entry);
  if (verdict === "stateful") return { kind: "bypass", reason: verdict };
  if (verdict !== "hit") return verdict === "outdated" ? OUTDATED : ABSENT;
  if (isUnfit(parts, request, key, entry)) return ABSENT;
  const bytes = entry.body.length;
  if (bytes <= bytesMax) return { kind: "hit", key, entry };
  charge.freeBlocks();
  return { kind: "large", key, bytes };
}
