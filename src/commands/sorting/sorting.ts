// SORT and SORT_RO. They copy and sort in time slices, and lock their key only briefly. STORE
// writes its result atomically.
import { TYPE_LIST, TYPE_SET, TYPE_SORTED_SET } from "../../store/store.ts";
import {
  CHANGE_ALL,
  defineCommands,
  derivedKeys,
  keyAfter,
  keyAt,
  READ,
} from "../define_command.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { prepareInTimeSlices, runInTimeSlices } from "../context/turns.ts";
import { replyTooLarge, SORT_KEY_MODIFIED, WRONG_TYPE } from "../../protocol/error_replies.ts";
import { isSameKey } from "../keys/key_moves.ts";
import { withReadLock } from "../context/locked_read.ts";
import { createJobSaver, takeSavedJob } from "./kept_jobs.ts";
import { lengthBytesOf, SortJob } from "./sort_job.ts";
import { readSortRequest, type SortRequest } from "./sort_request.ts";
import { runNow, type WaitingWork } from "../../runtime/pacing.ts";

/** The number of values that each option takes, so that the key spec can skip them. */
const SORT_OPTIONS = { BY: 1, LIMIT: 2, GET: 1, STORE: 1 };
const SORTABLE = [TYPE_LIST, TYPE_SET, TYPE_SORTED_SET];
/** The maximum number of restarts of `SORT key STORE key` when another client changes the key. */
const RESTARTS_MAX = 3;

/**
 * Looks up the key at argument 1. Returns false after replying with an error if its type is wrong.
 */
function isSortable(c: CommandContext): boolean {
  if (c.find(1) === 0 || SORTABLE.includes(c.type)) return true;
  return c.fail(WRONG_TYPE, false);
}

/** Sorts, and returns the reply. No lock is held, except those of a transaction. */
function* sortAndReply(c: CommandContext, request: SortRequest): WaitingWork<Finish> {
  const { runners, services: { settings } } = c, job = new SortJob(c, request);
  try {
    yield* job.work;
  } finally {
    job.reader.release();
  }
  return (reply) => {
    const { result, lookup } = job, bytesMax = settings.clientOutputBytesMax;
    runners.countLookups(lookup.hits, lookup.misses);
    if (typeof result === "string") return reply.error(result);
    if (lengthBytesOf(result) > bytesMax) return reply.error(replyTooLarge(bytesMax));
    const { count, texts, indexAt } = result;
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
  else if (isSortable(c)) {
    c.afterUnlock = () => runInTimeSlices(c, sortAndReply(c, request));
  }
}

/** The job whose result the running SORT will store. */
let currentJob: SortJob | null = null;
/** How often the running SORT has read its key again, because the key had changed. */
let restarts = 0;

/** Sets `currentJob` until the next microtask, by which time the command has ended and unlocked. */
function makeCurrent(job: SortJob, mayWatch = true): SortJob {
  // A microtask for every job would keep all jobs of a pipeline in memory.
  if (mayWatch) queueMicrotask(() => job.reader.release());
  if (currentJob === null) queueMicrotask(() => currentJob = null);
  return currentJob = job;
}

/** SORT key [BY pattern] ... [STORE destination]. Does everything except storing the result. */
function prepareSort(c: CommandContext): boolean {
  const request = readSortRequest(c, true);
  if (request === null) return false;
  const { storeIndex } = request, savedJob = storeIndex === 0 ? null : takeSavedJob(c);
  if (savedJob === null && !withReadLock(c, () => isSortable(c))) return false;
  if (storeIndex === 0) {
    runInTimeSlices(c, sortAndReply(c, request));
    return false;
  }
  const job = savedJob ?? new SortJob(c, request);
  if (isSameKey(c, 1, storeIndex)) job.reader.watch();
  let save: (() => void) | null = null;
  if (!prepareInTimeSlices(c, job.work, () => save!())) {
    save = createJobSaver(c, job);
    return false;
  }
  restarts = 0;
  c.runners.countLookups(job.lookup.hits, job.lookup.misses);
  makeCurrent(job, job.reader.isWatching);
  if (typeof job.result !== "string") return true;
  return c.fail(job.result, false);
}

/** Stores what `prepareSort()` has sorted. */
function storeSorted(c: CommandContext): void {
  const { storeIndex } = currentJob!.request;
  if (isSameKey(c, 1, storeIndex) && !currentJob!.reader.isCurrent() && !sortAgain(c)) return;
  const sorted = currentJob!.result;
  if (typeof sorted === "string") return c.reply.error(sorted);
  const { count, texts } = sorted, { list } = c;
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

/**
 * Sorts again if the key of `SORT key STORE key` has changed meanwhile, so that the change is not
 * lost. Returns false if the handler must return without a reply and will run again.
 */
function sortAgain(c: CommandContext): boolean {
  const { request } = currentJob!, { by, gets } = request;
  if (restarts++ < RESTARTS_MAX) {
    return c.retry.after(() => {
      const job = makeCurrent(new SortJob(c, request, false));
      job.reader.watch();
      runNow(job.work, c.services.reportAlive);
      return true;
    });
  }
  const job = makeCurrent(new SortJob(c, request, false));
  // BY and GET patterns read other keys, whose shards cannot be locked while this shard is.
  const needsOthers = by?.key != null || gets.some(({ key }) => key !== null);
  const shard = c.store.shardOf(c.key(1).hash);
  if (needsOthers) job.result = SORT_KEY_MODIFIED;
  else c.store.withReentrantLock(shard, () => runNow(job.work, c.services.reportAlive));
  return true;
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
    flags: ["denyoom", "slow", "undeclared_keys"],
    categories: ["set", "sortedset", "list", "dangerous"],
    complexity: "O(N+M*log(M))",
    summary: "Sort a list, set or sorted set, and optionally store the result",
    prepare: prepareSort,
    run: storeSorted,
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
