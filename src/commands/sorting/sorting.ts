// SORT and SORT_RO. With STORE, or with a pattern that names keys, they lock all shards until they
// end. Otherwise they copy their key under its lock, and sort the copy in time slices.
import {
  CHANGE_ALL,
  defineCommands,
  derivedKeys,
  keyAfter,
  keyAt,
  READ,
} from "../define_command.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { runInTimeSlices } from "../context/turns.ts";
import { replyTooLarge } from "../../protocol/error_replies.ts";
import { withAllShards, withReadLock } from "../context/locked_read.ts";
import { lengthBytesOf, type Sorted, SortJob } from "./sort_job.ts";
import { readSource } from "./sort_reader.ts";
import { readSortRequest, type SortRequest } from "./sort_request.ts";
import { runNow, type Work } from "../../runtime/pacing.ts";

/** The number of values that each option takes, so that the key spec can skip them. */
const SORT_OPTIONS = { BY: 1, LIMIT: 2, GET: 1, STORE: 1 };

/** Sorts with all shards locked. Returns the result, or an error reply. */
function sortAtomically(c: CommandContext, job: SortJob): Sorted | string {
  return withAllShards(c, () => {
    const source = readSource(c, job.request);
    return typeof source === "string" ? source : runNow(job.run(source), c.services.reportAlive);
  });
}

/** No lock may be held, except those of a transaction. */
function sortAndReply(c: CommandContext, request: SortRequest): void {
  const job = new SortJob(c, request);
  const bytesMax = c.services.settings.clientOutputBytesMax;
  if ([request.by, ...request.gets].some((pattern) => pattern?.key != null)) {
    const sorted = sortAtomically(c, job);
    c.runners.countLookups(job.lookup.hits, job.lookup.misses);
    return replyWith(sorted, bytesMax)(c.reply);
  }
  const source = withReadLock(c, () => readSource(c, request));
  if (typeof source === "string") return c.reply.error(source);
  runInTimeSlices(c, replyAfter(job.run(source), bytesMax));
}

function* replyAfter(work: Work<Sorted | string>, bytesMax: number): Work<Finish> {
  return replyWith(yield* work, bytesMax);
}

function replyWith(sorted: Sorted | string, bytesMax: number): Finish {
  return (reply) => {
    if (typeof sorted === "string") return reply.error(sorted);
    if (lengthBytesOf(sorted) > bytesMax) return reply.error(replyTooLarge(bytesMax));
    const { count, texts, indexAt } = sorted;
    reply.array(count);
    for (let i = 0; i < count; i++) {
      const index = indexAt(i);
      if (texts.isAbsent(index)) reply.nil();
      else reply.bulk(texts.bytes, texts.startOf(index), texts.endOf(index));
    }
  };
}

/**
 * SORT_RO key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC | DESC]
 * [ALPHA]
 */
function sortReadOnly(c: CommandContext): void {
  const request = readSortRequest(c, false);
  if (request === null) return;
  if (!c.isLocked) c.needsLock = true;
  else c.afterUnlock = () => sortAndReply(c, request);
}

/** SORT key [BY pattern] ... [STORE destination]. Without STORE, this runs the whole command. */
function prepareSort(c: CommandContext): boolean {
  const request = readSortRequest(c, true);
  if (request === null) return false;
  if (request.storeIndex === 0) sortAndReply(c, request);
  return request.storeIndex !== 0;
}

/** A retry sorts again, because other clients may have written meanwhile. */
function sortAndStore(c: CommandContext): void {
  const request = readSortRequest(c, true);
  if (request === null) return;
  const { hits, misses } = c;
  const job = new SortJob(c, request);
  const sorted = sortAtomically(c, job);
  if (typeof sorted === "string") c.reply.error(sorted);
  else storeSorted(c, sorted, request.storeIndex);
  if (!c.retry.isRequested) return c.runners.countLookups(job.lookup.hits, job.lookup.misses);
  c.hits = hits;
  c.misses = misses;
}

function storeSorted(c: CommandContext, sorted: Sorted, storeIndex: number): void {
  const { count, texts } = sorted;
  const { list } = c;
  if (count > 0) {
    const expiresAtMs = c.defaultExpiry(storeIndex);
    const isStored = list.putEach(storeIndex, count, lengthBytesOf(sorted), expiresAtMs, (i) => {
      const index = sorted.indexAt(i), start = texts.startOf(index), end = texts.endOf(index);
      const { bytes, view } = texts;
      if (i > 0 && list.list.appendNext(false, bytes, view, start, end)) return true;
      list.list.setElement(bytes, view, start, end);
      return list.list.push(false);
    });
    if (!isStored) return;
    c.notify("sortstore", storeIndex);
  } else if (c.findForWrite(storeIndex) !== 0) c.remove(storeIndex);
  c.reply.integer(count);
}

export const SORT_COMMANDS = defineCommands("generic", [
  {
    name: "sort",
    syntax: "key [BY=pattern:pattern#1] [LIMIT=offset_count(offset:integer count:integer)] " +
      "[{GET=pattern:pattern#1}...] [order(ASC | DESC)] [ALPHA/sorting] " +
      "[STORE=destination:key#2]",
    keys: [keyAt(1, "RO access"), derivedKeys("RO access"), {
      ...keyAfter("STORE", 2, SORT_OPTIONS, "OW update"),
      isPositionListed: false,
    }],
    kind: CHANGE_ALL,
    flags: ["denyoom", "slow", "undeclared_keys", "all_shards"],
    categories: ["set", "sortedset", "list", "dangerous"],
    complexity: "O(N+M*log(M))",
    summary: "Sort a list, set or sorted set, and optionally store the result",
    prepare: prepareSort,
    run: sortAndStore,
  },
  {
    name: "sort_ro",
    syntax: "key [BY=pattern:pattern#1] [LIMIT=offset_count(offset:integer count:integer)] " +
      "[{GET=pattern:pattern#1}...] [order(ASC | DESC)] [ALPHA/sorting]",
    keys: [keyAt(1, "RO access"), derivedKeys("RO access")],
    kind: READ,
    flags: ["slow", "undeclared_keys"],
    categories: ["set", "sortedset", "list", "dangerous"],
    since: "7.0.0",
    complexity: "O(N+M*log(M))",
    summary: "Read-only form of SORT",
    run: sortReadOnly,
  },
]);
