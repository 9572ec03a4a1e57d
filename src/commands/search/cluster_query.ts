// Merges the shard groups' results of a query.
//
// Usually one round is enough, in which every group sends its hits with their content, or its part
// of an aggregation. A cursor, or a query whose results are too large for that, takes two: the groups
// list their hits without content, and then load those that the reply needs.
import type { Hits, SearchRequest } from "../../search/query/hit.ts";
import type { SearchIndex } from "../../search/search_index.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { distributedPage, type ReadAhead } from "./aggregate_plan.ts";
import { fail } from "./argument_reader.ts";
import { ClusterSearch, type Gathered } from "./cluster_search.ts";
import { answer, clientOf, type QueryClient, type QueryTask } from "./query_execution.ts";
import { type Found, MergedHits, type Page, type Planner, type QueryPlan } from "./query_plan.ts";
import { finishQuery } from "./query_turns.ts";
import { decodeHit, decodeHits, decodeRows } from "./shard_protocol.ts";

/** The share of a query's memory that results can take and still leave room for their reply. */
const RESULTS_SHARE = 1 / 2;
/** A cursor's page that is too large is tried again with this fraction of its documents. */
const SMALLER_PAGE_FRACTION = 1 / 4;
const encoder = new TextEncoder();
/** The pages of each transaction, by its list of commands. */
const readAheads = new WeakMap<object, ReadAhead>();

export class ClusterQuery {
  readonly #client: QueryClient;
  readonly #groups: ClusterSearch;

  constructor(c: CommandContext) {
    this.#client = clientOf(c);
    this.#groups = new ClusterSearch(c, true);
  }

  /** Runs a query. For `checked`, see `ClusterSearch.gather()`. */
  async run(
    args: readonly Uint8Array[],
    planner: Planner,
    checked: SearchIndex | null,
  ): Promise<Finish> {
    const next = await this.#start(args, planner, checked).finally(() => this.#groups.release());
    return typeof next === "function" ? next : this.load(...next);
  }

  /** Runs the first round. Returns the reply, or the page for the second round. */
  async #start(
    args: readonly Uint8Array[],
    planner: Planner,
    checked: SearchIndex | null,
  ): Promise<Finish | [Page, SearchIndex]> {
    const planOf = ({ definition }: SearchIndex) => planner(args, definition, true);
    const gatherWhole = (share?: number) => this.#groups.gather(["QUERY"], args, checked, share);
    const listing = checked === null ? undefined : listingOf(() => planOf(checked));
    if (listing === undefined) return this.#finish(await gatherWhole(), planOf);
    const whole = listing.isCursor ? null : await unlessLarge(gatherWhole);
    if (whole !== null) return this.#finish(whole, planOf);
    const listed = await this.#groups.gather(["LIST"], args, checked);
    let page: Page | undefined;
    const failure = await this.#runTask(listed, function* (context, timer) {
      const { listing, timeoutMs } = planOf(listed.index);
      timer.timeoutMs = timeoutMs;
      page = yield* listing!.choose(mergedHits(listed, listing!.request, 0), context);
      return () => {};
    });
    return page === undefined ? failure : [page, listed.index];
  }

  /** Loads the documents of a page from the shard groups, and returns the reply. */
  load(page: Page, index: SearchIndex): Promise<Finish> {
    return this.#load(page, index).finally(() => this.#groups.release());
  }

  /** Loads a cursor's page before EXEC, after the pages of the transaction's earlier commands. */
  loadAhead(index: SearchIndex, id: number, count: number): Promise<Finish> {
    const { services: { searches }, session } = this.#client, { commands } = session.transaction!;
    const ahead = readAheads.get(commands) ??
      { cursors: new Map(), bytes: 0, loading: Promise.resolve() };
    readAheads.set(commands, ahead);
    const load = () =>
      this.load(distributedPage({ index, searches }, id, count, { ahead })!, index);
    return ahead.loading = ahead.loading.then(load, load);
  }

  async #load(page: Page, index: SearchIndex): Promise<Finish> {
    // The command may have named the index by an alias, which may have moved since.
    const args = page.args.with(1, encoder.encode(index.name));
    for (
      let { keys } = page;;
      keys = keys.slice(0, Math.ceil(keys.length * SMALLER_PAGE_FRACTION))
    ) {
      const gather = (share?: number) =>
        this.#groups.gather(["LOAD", JSON.stringify(keys)], args, index, share);
      const loaded = await (page.isDivisible && keys.length > 1 ? unlessLarge(gather) : gather());
      if (loaded === null) continue;
      if (loaded.index.definition.id !== index.definition.id) {
        fail("TRYAGAIN the index has changed during the query");
      }
      const byKey = new Map(
        loaded.results.flatMap(({ hits }) => hits[0].hits).map((hit) => [hit[0], hit]),
      );
      const hitOf = (key: string) => byKey.has(key) ? decodeHit(byKey.get(key)!, 0) : null;
      return this.#runTask(loaded, (context) => page.finish(keys.values().map(hitOf), context));
    }
  }

  #finish(whole: Gathered, planOf: (index: SearchIndex) => QueryPlan): Promise<Finish> {
    return this.#runTask(whole, (context, timer) => {
      const plan = planOf(whole.index), summaries = whole.results.map(({ summary }) => summary);
      const hits = plan.requests.map((request, number) => mergedHits(whole, request, number));
      timer.timeoutMs = plan.timeoutMs;
      return plan.finish({ hits, summaries, context });
    });
  }

  #runTask({ index, bytes }: Gathered, merge: QueryTask["start"]): Promise<Finish> {
    const start: QueryTask["start"] = (context, timer) => {
      // Charged here, because the results may exceed what a task can hold while it waits.
      context.budget.charge(bytes);
      return merge(context, timer);
    };
    // `isInfo` keeps the merge out of the statistics, because each group has already counted the
    // query.
    const work = answer(this.#client, { index, heldBytes: 0, isInfo: true, start });
    return finishQuery(this.#client.services, this.#client.session, work);
  }
}

/** Resolves to null if the results are too large for a shard group or for this node. */
function unlessLarge(gather: (share: number) => Promise<Gathered>): Promise<Gathered | null> {
  return gather(RESULTS_SHARE).catch((error) => {
    if (error.message.startsWith("TOOLARGE")) return null;
    throw error;
  });
}

function listingOf(plan: () => QueryPlan): QueryPlan["listing"] {
  try {
    return plan().listing;
  } catch {
    // This node's definition may be outdated. If the query is invalid, the groups report that.
    return undefined;
  }
}

/** Merges the groups' hits for the request with this number. */
function mergedHits({ results }: Gathered, request: SearchRequest, number: number): Found {
  const sent = results.map(({ hits }) => hits[number]);
  const parts = sent.map(({ total, hits }, group): Hits => ({
    total,
    flow: decodeHits(hits, group / sent.length),
  }));
  const merged = new MergedHits(request, parts);
  if (sent[0].rows === undefined) return merged;
  const omittedCount = sent.reduce((sum, { total }) => sum + total, 0);
  return Object.assign(merged, { rows: { flow: decodeRows(sent), omittedCount } });
}
