// Merges the shard groups' results of a query.
//
// Usually one round is enough, in which every group sends its hits with their content. A cursor, or
// a query whose hits are too large for that, takes two: the groups list their hits without content,
// and then load those that the reply needs. No query budget is held while the groups work, because
// this node's own group may need it.
import { unknownSubcommand } from "../../protocol/error_replies.ts";
import type { Hits, SearchRequest } from "../../search/query/hit.ts";
import type { SearchIndex } from "../../search/search_index.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { fail } from "./argument_reader.ts";
import { ClusterSearch, type Gathered } from "./cluster_search.ts";
import { answer, clientOf, type QueryClient, type QueryTask } from "./query_execution.ts";
import { MergedHits, type Page, type Planner, type QueryPlan } from "./query_plan.ts";
import { finishQuery } from "./query_turns.ts";
import { decodeHit, decodeHits } from "./shard_protocol.ts";

/** The share of the query budget that results can take and still leave room for their reply. */
const RESULTS_BUDGET_SHARE = 1 / 4;
/** A cursor's page that is too large is tried again with this fraction of its documents. */
const SMALLER_PAGE_FRACTION = 1 / 4;
const encoder = new TextEncoder();

export class ClusterQuery {
  readonly #client: QueryClient;
  readonly #groups: ClusterSearch;

  constructor(c: CommandContext) {
    this.#client = clientOf(c);
    this.#groups = new ClusterSearch(c);
  }

  /** Runs a query. For `checked`, see `ClusterSearch.gather()`. */
  async run(
    args: readonly Uint8Array[],
    planner: Planner,
    checked: SearchIndex | null,
  ): Promise<Finish> {
    const planOf = ({ definition }: SearchIndex) => planner(args, definition, true);
    const gatherWhole = () => this.#groups.gather(["QUERY"], args, checked);
    const listing = checked === null ? undefined : listingOf(() => planOf(checked));
    if (listing === undefined) return this.#finish(await gatherWhole(), planOf);
    const whole = listing.isCursor ? null : await this.#unlessLarge(gatherWhole());
    if (whole !== null) return this.#finish(whole, planOf);
    let listed: Gathered;
    try {
      listed = await this.#groups.gather(["LIST"], args, checked);
    } catch (error) {
      // Older nodes know only the single round.
      if ((error as Error).message !== unknownSubcommand("LIST", "FT._SHARD")) throw error;
      return this.#finish(await gatherWhole(), planOf);
    }
    let page: Page | undefined;
    const failure = await this.#runTask(listed, function* (context, timer) {
      const { listing, timeoutMs } = planOf(listed.index);
      timer.timeoutMs = timeoutMs;
      page = yield* listing!.choose(mergedHits(listed, listing!.request, 0), context);
      return () => {};
    });
    return page === undefined ? failure : this.load(page, listed.index);
  }

  /** Loads the documents of a page from the shard groups, and returns the reply. */
  async load(page: Page, index: SearchIndex): Promise<Finish> {
    // The command may have named the index by an alias, which may have moved since.
    const args = page.args.with(1, encoder.encode(index.name));
    for (
      let { keys } = page;;
      keys = keys.slice(0, Math.ceil(keys.length * SMALLER_PAGE_FRACTION))
    ) {
      const loading = this.#groups.gather(["LOAD", JSON.stringify(keys)], args, index);
      const loaded =
        await (page.isDivisible && keys.length > 1 ? this.#unlessLarge(loading) : loading);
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

  /** Resolves to null if the results are too large for a shard group or for this node. */
  async #unlessLarge(gathering: Promise<Gathered>): Promise<Gathered | null> {
    try {
      const gathered = await gathering, { queryBudgetBytes } = this.#client.services.settings;
      return gathered.bytes > queryBudgetBytes * RESULTS_BUDGET_SHARE ? null : gathered;
    } catch (error) {
      if ((error as Error).message.startsWith("TOOLARGE")) return null;
      throw error;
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

function listingOf(plan: () => QueryPlan): QueryPlan["listing"] {
  try {
    return plan().listing;
  } catch {
    // This node's definition may be outdated. If the query is invalid, the groups report that.
    return undefined;
  }
}

/** Merges the groups' hits for the request with this number. */
function mergedHits({ results }: Gathered, request: SearchRequest, number: number): Hits {
  const parts = results.map(({ hits }, group): Hits => ({
    total: hits[number].total,
    flow: decodeHits(hits[number].hits, group / results.length),
  }));
  return new MergedHits(request, parts);
}
