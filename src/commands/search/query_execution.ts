// Runs a query plan on this node's index: the whole query, or one shard group's part of it.
import { rangesOf, SLOTS } from "../../bytes/slots.ts";
import { resultOf, type WaitingWork, type Work } from "../../runtime/pacing.ts";
import { IndexSnapshot } from "../../search/query/index_snapshot.ts";
import { BudgetBusy, checkQueryBytes, QueryBudget } from "../../search/query/query_budget.ts";
import { SearchRun } from "../../search/query/search_run.ts";
import type { SearchIndex } from "../../search/search_index.ts";
import type { Session } from "../../session.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { inCurrentDatabase } from "../context/current_database.ts";
import { finishInFirstSlice } from "../context/turns.ts";
import { QUERY, Wait } from "../context/wait.ts";
import type { Services } from "../services.ts";
import { planAggregate } from "./aggregate_plan.ts";
import { planHybrid } from "./hybrid_plan.ts";
import { errorReply, orErrorReply } from "./index_access.ts";
import { planAliasList, planInfo, planTagValues } from "./info_plans.ts";
import {
  forEach,
  type Planner,
  QUERY_SLICE_MS,
  type QueryContext,
  type QueryPlan,
  QueryTimer,
} from "./query_plan.ts";
import { finishQuery } from "./query_turns.ts";
import { type ReplyFormat, replyFormatOf, ResultList } from "./result_list.ts";
import { planSearch } from "./search_plan.ts";
import { encodeHit, encodeValue, RESULT_COPIES, type ShardResult } from "./shard_protocol.ts";

/** The planner of each query command, by command name. */
export const PLANNERS: Readonly<Record<string, Planner>> = {
  "ft.search": planSearch,
  "ft.aggregate": planAggregate,
  "ft.hybrid": planHybrid,
  "ft.info": planInfo,
  "ft.tagvals": planTagValues,
  "ft.aliaslist": planAliasList,
};

/**
 * The commands that only describe an index. They neither wait for its initial scan nor count as
 * queries.
 */
const INFO_PLANNERS: ReadonlySet<Planner> = new Set([planInfo, planAliasList]);
/** The memory charged for each argument, in addition to its bytes. */
const ARGUMENT_BYTES = 128;
/** The least memory that a hit or row counts for when it is sent to another node. */
const ITEM_BYTES_MIN = 128;

/** The client of a query. Unlike a command's context, it stays valid while the query waits. */
export interface QueryClient {
  readonly services: Services;
  readonly session: Session;
  readonly format: ReplyFormat;
  readonly canWait: boolean;
}

export function clientOf(c: CommandContext): QueryClient {
  const { services, session, isInTransaction } = c;
  return { services, session, format: replyFormatOf(c), canWait: !isInTransaction };
}

export interface QueryTask {
  readonly index: SearchIndex;
  /** The memory that the task holds even while it waits, such as its arguments. */
  readonly heldBytes: number;
  /** If true, the task neither waits for the index's initial scan nor counts as a query. */
  readonly isInfo: boolean;
  /** Returns the task's work. It is called again if the query has had to wait for memory. */
  start(context: QueryContext, timer: QueryTimer): Work<Finish>;
  /** Called after the work. If its result is invalid, returns the reply that replaces it. */
  readonly replacement?: (() => Promise<Finish> | null) | undefined;
  /** Returns the index in the database that SWAPDB has put in its place, or throws. */
  readonly reopen?: ((database: number) => SearchIndex) | undefined;
}

/** A shard group's part of a query. */
export interface ShardPart {
  requests(plan: QueryPlan): QueryPlan["requests"];
  /** The largest result that the coordinator accepts. A larger one is only measured. */
  readonly bytesMax: number;
  /** Whether the coordinator accepts the rows of `QueryPlan.reduce()`. */
  readonly mayReduce: boolean;
}

interface QueryOptions extends Pick<QueryTask, "replacement" | "reopen"> {
  readonly part?: ShardPart;
}

/**
 * Plans and runs a query. With `part`, the query covers only the hash slots that this shard group
 * owns, and the reply is a ShardResult.
 */
export function planAndRunQuery(
  c: CommandContext,
  index: SearchIndex,
  planner: Planner,
  args: readonly Uint8Array[],
  { part, replacement, reopen }: QueryOptions = {},
): void {
  const { services } = c;
  runTask(c, {
    index,
    heldBytes: args.reduce((sum, { length }) => sum + ARGUMENT_BYTES + length, 0),
    isInfo: INFO_PLANNERS.has(planner),
    replacement,
    reopen,
    start(context, timer) {
      const plan = planner(args, context.index.definition, part !== undefined);
      timer.timeoutMs = plan.timeoutMs;
      return part ? shardQuery(services, context, plan, part) : wholeQuery(context, plan);
    },
  });
}

function* wholeQuery(context: QueryContext, plan: QueryPlan): Work<Finish> {
  const { searches, index, budget } = context;
  const snapshot = () => new IndexSnapshot(searches, index, budget);
  const summaries = plan.summarize === undefined ? [] : [yield* plan.summarize(index, snapshot)];
  const hits = plan.requests.map((request) => new SearchRun(snapshot(), request));
  return yield* plan.finish({ hits, summaries, context });
}

function* shardQuery(
  { cluster }: Services,
  { searches, index, budget }: QueryContext,
  plan: QueryPlan,
  part: ShardPart,
): Work<Finish> {
  const { slots } = cluster!, { version, ownGroup } = slots, owned = new Uint8Array(SLOTS);
  for (let slot = 0; slot < SLOTS; slot++) owned[slot] = slots.ownerOf(slot) === ownGroup ? 1 : 0;
  const snapshot = () => new IndexSnapshot(searches, index, budget, owned), parts: string[] = [];
  const summary = plan.summarize === undefined ? null : yield* plan.summarize(index, snapshot);
  const summaryText = JSON.stringify(summary);
  let bytes = summaryText.length * RESULT_COPIES;
  for (const request of part.requests(plan)) {
    // The coordinator needs all of this group's nearest neighbours, to choose the nearest across
    // all groups.
    const count = request.query.nearest === null ? request.count : Infinity;
    const run = new SearchRun(snapshot(), { ...request, count, offset: 0 }), items: string[] = [];
    const add = (item: unknown) => {
      const text = JSON.stringify(item);
      const itemBytes = Math.max(ITEM_BYTES_MIN, text.length * RESULT_COPIES);
      if ((bytes += itemBytes) > part.bytesMax) return checkQueryBytes(bytes, budget.totalBytes);
      budget.charge(itemBytes);
      items.push(text);
    };
    const rows = part.mayReduce ? plan.reduce?.(run, budget) : null;
    if (rows) {
      yield* forEach(rows.flow, (row) => add(encodeValue(row)));
      parts.push(`{"total":${rows.omittedCount},"hits":[],"rows":[${items}]}`);
    } else {
      yield* forEach(run.flow, (hit) => add(encodeHit(hit)));
      parts.push(`{"total":${run.total},"hits":[${items}]}`);
    }
  }
  // If a slot has moved during the query, its keys may have been deleted here. In that case, report
  // that the result covers no slots, so that the coordinator asks again.
  const covered = slots.version === version ? rangesOf((slot) => owned[slot] === 1) : [];
  const rest = { slots: covered, bytes } satisfies Partial<ShardResult>;
  const content = bytes > part.bytesMax
    ? '"isWithheld":true'
    : `"hits":[${parts}],"summary":${summaryText}`;
  return (reply) => reply.bulkText(`{${content},${JSON.stringify(rest).slice(1)}`);
}

/** Runs a task in time slices, between other clients' commands. Must be the handler's last call. */
export function runTask(c: CommandContext, task: QueryTask): void {
  const { services, session } = c, { searches } = services, { index, isInfo } = task;
  const client = clientOf(c);
  const query = task.reopen === undefined ? checkedAnswer(client, task) : inCurrentDatabase(
    c,
    (database, isRestart) =>
      isRestart ? answerAgain(client, task, database) : checkedAnswer(client, task),
  );
  searches.applyRemovals();
  if (!isInfo && c.isInTransaction) searches.fillNow(index, services.reportAlive);
  // Wait for the initial scan, because a result from a partly built index would look complete.
  const filling = isInfo || index.isFilled || c.isInTransaction ? undefined : searches.fill(index);
  if (filling === undefined && finishInFirstSlice(c, query, QUERY_SLICE_MS)) return;
  c.wait = Wait.forReply(QUERY, finishQuery(services, session, query, filling));
}

function* answerAgain(client: QueryClient, task: QueryTask, database: number): WaitingWork<Finish> {
  const { searches } = client.services;
  const index = orErrorReply(() => task.reopen!(database));
  if (typeof index === "function") return index;
  searches.applyRemovals();
  if (!task.isInfo && !index.isFilled) yield* resultOf(searches.fill(index));
  return yield* checkedAnswer(client, { ...task, index });
}

function* checkedAnswer(client: QueryClient, task: QueryTask): WaitingWork<Finish> {
  const finish = yield* answer(client, task), replacing = task.replacement?.() ?? null;
  if (replacing === null) return finish;
  let replaced: Finish | undefined;
  const done = replacing
    .catch((error): Finish => (reply) => errorReply(error)(reply))
    .then((result) => replaced = result);
  while (replaced === undefined) yield done;
  return replaced;
}

/** Runs a task within the memory budget for queries, and turns its errors into replies. */
export function* answer(client: QueryClient, task: QueryTask): WaitingWork<Finish> {
  const { services: { searches, settings, cluster }, session } = client, { index } = task;
  const budget = new QueryBudget(index.memory.words, settings.queryBudgetBytes);
  const timer = new QueryTimer();
  try {
    for (;;) {
      budget.charge(task.heldBytes);
      const results = new ResultList(client.format, budget);
      const context = { index, searches, budget, results, slots: cluster?.slots };
      let finish: Finish | undefined;
      try {
        return finish = yield* timer.run(task.start(context, timer));
      } catch (error) {
        if (!(error instanceof BudgetBusy && client.canWait)) throw error;
      } finally {
        if (finish === undefined) results.discard();
      }
      budget.free();
      budget.charge(task.heldBytes);
      for (const turn = budget.isLarge ? null : budget.waitForTurn(); !budget.isLarge;) yield turn;
      // Wait for clients to read their replies, or unread replies would accumulate.
      while (session.outputWait) yield session.outputWait;
      budget.release(task.heldBytes);
    }
  } catch (error) {
    return (reply) => errorReply(error)(reply);
  } finally {
    budget.free();
    if (!task.isInfo && index.exists) index.countQuery(timer.busyMs);
  }
}
