// Runs a query plan on this node's index: the whole query, or one shard group's part of it.
import { rangesOf, SLOTS } from "../../bytes/slots.ts";
import type { Work } from "../../runtime/pacing.ts";
import { IndexSnapshot } from "../../search/query/index_snapshot.ts";
import { SearchRun } from "../../search/query/search_run.ts";
import type { SearchIndex } from "../../search/search_index.ts";
import type { Searches } from "../../search/searches.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { DISCONNECTED, inTurns, withTurns } from "../context/turns.ts";
import type { Services } from "../services.ts";
import { planAggregate } from "./aggregate_plan.ts";
import { planHybrid } from "./hybrid_plan.ts";
import { errorReply, isResp3 } from "./index_access.ts";
import { planAliasList, planInfo, planTagValues } from "./info_plans.ts";
import {
  collect,
  MergedHits,
  type Planner,
  QUERY_TURN_MS,
  type QueryPlan,
  timed,
} from "./query_plan.ts";
import { planSearch } from "./search_plan.ts";
import { encodeHit, type ShardResult } from "./shard_protocol.ts";

/** By command name. */
export const PLANNERS: Readonly<Record<string, Planner>> = {
  "ft.search": planSearch,
  "ft.aggregate": planAggregate,
  "ft.hybrid": planHybrid,
  "ft.info": planInfo,
  "ft.tagvals": planTagValues,
  "ft.aliaslist": planAliasList,
};

export function runLocally(c: CommandContext, index: SearchIndex, plan: QueryPlan): void {
  runWork(c, index, plan, wholeQuery(c.services.searches, index, plan, isResp3(c)));
}

function* wholeQuery(
  searches: Searches,
  index: SearchIndex,
  plan: QueryPlan,
  isResp3: boolean,
): Work<Finish> {
  const snapshot = () => new IndexSnapshot(searches, index);
  const summaries = plan.summarize === undefined ? [] : [yield* plan.summarize(index, snapshot)];
  const hits = plan.requests.map((request) =>
    new MergedHits(request, [new SearchRun(snapshot(), request)])
  );
  return yield* plan.finish({ hits, summaries, index, searches, isResp3 });
}

/** Replies with a ShardResult for the keys of the slots that this group owns. */
export function runShardQuery(c: CommandContext, index: SearchIndex, plan: QueryPlan): void {
  runWork(c, index, plan, shardQuery(c.services, index, plan));
}

function* shardQuery(
  { searches, cluster }: Services,
  index: SearchIndex,
  plan: QueryPlan,
): Work<Finish> {
  const { slots } = cluster!, { version, ownGroup } = slots, owned = new Uint8Array(SLOTS);
  for (let slot = 0; slot < SLOTS; slot++) owned[slot] = slots.ownerOf(slot) === ownGroup ? 1 : 0;
  const snapshot = () => new IndexSnapshot(searches, index, owned), hits = [];
  const summary = plan.summarize === undefined ? null : yield* plan.summarize(index, snapshot);
  for (const request of plan.requests) {
    const run = new SearchRun(snapshot(), { ...request, offset: 0 });
    const encoded = yield* collect(run.flow.map((hit) => hit === null ? null : encodeHit(hit)));
    hits.push({ total: run.total, hits: encoded });
  }
  // The keys of a slot that has moved meanwhile may have been deleted. The coordinator then asks
  // again.
  const covered = slots.version === version ? rangesOf((slot) => owned[slot] === 1) : [];
  const text = JSON.stringify({ slots: covered, hits, summary } satisfies ShardResult);
  return (reply) => reply.bulkText(text);
}

/** Runs `work` in time slices, between other clients' commands. Must be the handler's last call. */
export function runWork(
  c: CommandContext,
  index: SearchIndex,
  { timeoutMs, isInfo }: Pick<QueryPlan, "timeoutMs" | "isInfo">,
  work: Work<Finish>,
): void {
  const { services, session } = c, { searches } = services;
  const query = answer(work, timeoutMs, isInfo ? null : index);
  if (!isInfo && c.isInTransaction) searches.fillNow(index, services.reportAlive);
  if (isInfo || index.isFilled || c.isInTransaction) return inTurns(c, query, QUERY_TURN_MS);
  // A result from a partly scanned index would look complete.
  c.park(
    searches.fill(index).then(() => withTurns(services, session, query, QUERY_TURN_MS))
      .then((finish) => finish ?? ((reply) => reply.error(DISCONNECTED))),
  );
}

/** Turns errors of the work into replies, and counts it as a query of `index`. */
function* answer(work: Work<Finish>, timeoutMs: number, index: SearchIndex | null): Work<Finish> {
  let busyMs = 0;
  try {
    return yield* timed(work, timeoutMs, (tookMs) => busyMs += tookMs);
  } catch (error) {
    return (reply) => errorReply(error)(reply);
  } finally {
    if (index?.exists) index.countQuery(busyMs);
  }
}
