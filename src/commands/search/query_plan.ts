// Query plans, which split a command into work for each shard group and a final merge.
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
import type { SearchIndex } from "../../search/search_index.ts";
import type { Searches } from "../../search/searches.ts";
import type { Finish } from "../context/context.ts";

/** Other clients wait at most this long for a query. */
export const QUERY_TURN_MS = 0.4;

/** A longer step was interrupted by the OS or the compiler, so TIMEOUT counts only this much. */
const CHARGED_STEP_MS_MAX = 0.5;

export interface QueryPlan<Summary = unknown> {
  readonly requests: readonly SearchRequest[];
  /** 0 for none. */
  readonly timeoutMs: number;
  /**
   * It only describes the index, so it neither waits for the initial scan nor counts as a query.
   */
  readonly isInfo?: boolean;
  /** Computes any other result that a shard group contributes. It must be JSON-serializable. */
  summarize?(index: SearchIndex, snapshot: () => IndexSnapshot): Work<Summary>;
  finish(results: QueryResults<Summary>): Work<Finish>;
}

export interface QueryResults<Summary> {
  /** For each request. */
  readonly hits: readonly Hits[];
  /** From each shard group. */
  readonly summaries: readonly Summary[];
  /** The index on this node. */
  readonly index: SearchIndex;
  readonly searches: Searches;
  readonly isResp3: boolean;
}

export type Planner = (args: readonly Uint8Array[], definition: IndexDefinition) => QueryPlan;

/**
 * Runs the work, and throws once its steps have taken more than `timeoutMs`, unless that is 0.
 * Reports each step's time.
 */
export function* timed<Result>(
  work: Work<Result>,
  timeoutMs: number,
  onStep: (tookMs: number) => void = () => {},
): Work<Result> {
  for (let chargedMs = 0;; yield null) {
    const startMs = performance.now();
    startStep(startMs);
    const step = work.next(), tookMs = performance.now() - startMs;
    onStep(tookMs);
    if (step.done) return step.value;
    chargedMs += Math.min(tookMs, CHARGED_STEP_MS_MAX);
    if (timeoutMs > 0 && chargedMs > timeoutMs) throw new SearchError("Timeout limit was reached");
  }
}

/**
 * Combines the hits of the shard groups, and puts the nearest of a KNN query into the requested
 * order.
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
    let hits = yield* firstOf(
      flow,
      nearest?.count ?? count,
      nearest === null ? comparing(order!) : byDistance,
    );
    this.total = nearest === null ? parts.reduce((sum, { total }) => sum + total, 0) : hits.length;
    if (nearest !== null && order !== null) hits = yield* firstOf(hits, count, comparing(order));
    yield* hits;
  }
}

function* flowOf(parts: readonly Hits[]): Generator<Hit | null, void> {
  for (const part of parts) yield* part.flow;
}

function* firstOf(
  flow: Iterable<Hit | null>,
  count: number,
  order: (a: Hit, b: Hit) => number,
): Work<Hit[]> {
  const first = new TopK(count, order);
  for (const hit of flow) {
    if (hit !== null) first.add(hit);
    if (hit === null || isStepOver()) yield null;
  }
  return yield* first.drain();
}

/** Collects a stream's items into an array, yielding between steps. */
export function* collect<Item>(flow: Iterable<Item | null>): Work<Item[]> {
  const items: Item[] = [];
  for (const item of flow) {
    if (item !== null) items.push(item);
    if ((item === null || items.length % 16 === 0) && isStepOver()) yield null;
  }
  return items;
}
