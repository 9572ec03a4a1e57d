// Query plans, which split a command into work for each shard group and a final merge.
import type { PartialRows } from "../../search/aggregate/stages.ts";
import { type IndexDefinition, SearchError } from "../../search/definition.ts";
import { isStepOver, startStep, type Work } from "../../runtime/pacing.ts";
import { TopK } from "../../search/query/top_k.ts";
import {
  byDistance,
  comparing,
  type Hit,
  type Hits,
  type SearchRequest,
} from "../../search/query/hit.ts";
import type { IndexSnapshot } from "../../search/query/index_snapshot.ts";
import type { QueryBudget } from "../../search/query/query_budget.ts";
import type { SearchIndex } from "../../search/search_index.ts";
import type { Searches } from "../../search/searches.ts";
import type { Finish } from "../context/context.ts";
import type { ResultList } from "./result_list.ts";

/**
 * The time slice of a query, and so the longest that other clients wait for one. Most vector
 * searches finish within one slice.
 */
export const QUERY_SLICE_MS = 1;

/**
 * The most time that one step of a query counts toward TIMEOUT. A step takes longer only if the
 * operating system or the JIT compiler interrupts it.
 */
const CHARGED_STEP_MS_MAX = 0.5;

export interface QueryPlan<Summary = unknown> {
  readonly requests: readonly SearchRequest[];
  /** The value of TIMEOUT, or 0 for no limit. */
  readonly timeoutMs: number;
  /** Computes any other result that a shard group contributes. It must be JSON-serializable. */
  summarize?(index: SearchIndex, snapshot: () => IndexSnapshot): Work<Summary>;
  /** Reduces a shard group's hits to the rows that it sends instead. Returns null if it cannot. */
  reduce?(hits: Hits, budget: QueryBudget): PartialRows | null;
  finish(results: QueryResults<Summary>): Work<Finish>;
  /** An alternative for several shard groups, which transfers only the documents of the reply. */
  readonly listing?: Listing | undefined;
}

/** The result of a request. If the shard groups have reduced their hits, it has only `rows`. */
export interface Found extends Hits {
  readonly rows?: PartialRows;
}

/** The first of two rounds. It chooses documents, which the second loads by their keys. */
export interface Listing {
  /** The plan's only request, without the content that the choice does not depend on. */
  readonly request: SearchRequest;
  /** Whether it starts a cursor. Other queries need two rounds only if one is too large. */
  readonly isCursor: boolean;
  choose(hits: Found, context: QueryContext): Work<Page>;
}

/** The documents of one reply. */
export interface Page {
  /** The command whose plan loads them. */
  readonly args: readonly Uint8Array[];
  /** Their keys, in Base64. */
  readonly keys: readonly string[];
  /** Whether `finish()` may be given only the first documents. */
  readonly isDivisible: boolean;
  /** Takes a hit for each key, or null if the document is gone or no longer matches. */
  finish(hits: IteratorObject<Hit | null>, context: QueryContext): Work<Finish>;
}

export interface QueryResults<Summary> {
  /** The hits of each of the plan's requests. */
  readonly hits: readonly Found[];
  /** The result of `summarize()` from each shard group. */
  readonly summaries: readonly Summary[];
  readonly context: QueryContext;
}

/** The state of one attempt to run a query. */
export interface QueryContext {
  /** The index on this node. */
  readonly index: SearchIndex;
  readonly searches: Searches;
  readonly budget: QueryBudget;
  readonly results: ResultList;
  /** The hash slots, on a cluster node. */
  readonly slots: { tenureTotal(): number } | undefined;
}

/**
 * Parses a query command into a plan. `isDistributed` is true if the hits come from several shard
 * groups.
 */
export type Planner = (
  args: readonly Uint8Array[],
  definition: IndexDefinition,
  isDistributed?: boolean,
) => QueryPlan;

/** Counts the time of a query's steps. */
export class QueryTimer {
  busyMs = 0;
  /** The query's time limit, or 0 for none. */
  timeoutMs = 0;

  /** Runs the work, and throws once its steps have taken more than `timeoutMs`. */
  *run<Result>(work: Work<Result>): Work<Result> {
    try {
      for (let chargedMs = 0;; yield null) {
        const startMs = performance.now();
        startStep(startMs);
        const step = work.next(), tookMs = performance.now() - startMs;
        this.busyMs += tookMs;
        if (step.done) return step.value;
        chargedMs += Math.min(tookMs, CHARGED_STEP_MS_MAX);
        if (this.timeoutMs > 0 && chargedMs > this.timeoutMs) {
          throw new SearchError("Timeout limit was reached");
        }
      }
    } finally {
      work.return(undefined as Result);
    }
  }
}

/**
 * Merges the hits of the shard groups. For a KNN query it selects the nearest across all groups,
 * and then sorts them in the requested order.
 */
export class MergedHits implements Hits {
  total = 0;
  readonly flow: Generator<Hit | null, void> = this.#merge();

  constructor(readonly request: SearchRequest, readonly parts: readonly Hits[]) {}

  *#merge(): Generator<Hit | null, void> {
    const { parts, request: { query: { nearest }, order, count } } = this;
    const flow = flowOf(parts);
    if (nearest === null && (order === null || parts.length === 1)) {
      yield* flow;
      this.total = parts.reduce((sum, { total }) => sum + total, 0);
      return;
    }
    let hits = yield* topHits(
      flow,
      nearest?.count ?? count,
      nearest === null ? comparing(order!) : byDistance,
    );
    this.total = nearest === null ? parts.reduce((sum, { total }) => sum + total, 0) : hits.length;
    if (nearest !== null && order !== null) hits = yield* topHits(hits, count, comparing(order));
    yield* hits;
  }
}

function* flowOf(parts: readonly Hits[]): Generator<Hit | null, void> {
  for (const part of parts) yield* part.flow;
}

function* topHits(
  flow: Iterable<Hit | null>,
  count: number,
  order: (a: Hit, b: Hit) => number,
): Work<Hit[]> {
  const first = new TopK(count, order);
  yield* forEach(flow, (hit) => first.add(hit));
  return yield* first.drain();
}

/**
 * Calls `use` for each item of `flow`, and yields between steps. Stops early once `isDone` returns
 * true. Null items are skipped.
 */
export function* forEach<Item>(
  flow: Iterable<Item | null>,
  use: (item: Item) => void,
  isDone?: () => boolean,
): Work {
  for (const item of flow) {
    if (item !== null && (use(item), isDone?.())) return;
    if (isStepOver()) yield null;
  }
}
