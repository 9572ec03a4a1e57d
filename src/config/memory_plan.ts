// The size of each pool of memory outside the store, and the sum of those sizes.
//
// The pools read their limits from this plan, so a new pool must be named here. The limits add up to
// more than a container has: each is high enough for a load that uses only that pool. The plan
// reports the difference as `excessBytes`, and a test keeps it from growing.
//
// A worker's *buffer share* is an eighth of its part of the memory that the keys leave. It is fixed
// at startup. The limits that depend on `maxmemory` in other ways follow CONFIG SET.
import {
  GATHERED_VALUE_BYTES_MIN,
  HTTP_BODY_BUDGET_BYTES_MIN,
  LARGE_CHUNK_BYTES,
  LARGE_CHUNKS_KEPT_MAX,
  PROXY_BUFFERED_BYTES_MAX,
  REQUEST_OVERHEAD_BYTES_MAX,
  SMALL_TRANSACTIONS_RESERVE_BYTES,
  TRANSACTION_BYTES_MIN,
  WAL_RECORD_BYTES_MAX,
} from "../limits.ts";
import type { Config } from "./config.ts";
import { trafficBytes, usableBytes } from "./memory_budget.ts";

const MIB = 2 ** 20;
const BUFFER_SHARES = 8;
/** The minimum of a buffer share, the share of short requests, and the allowance for transactions. */
const POOL_BYTES_MIN = 4 * MIB;
/** The minimum limit on the unread replies of all clients, however small `maxmemory` is. */
const REPLIES_BYTES_MIN = 4 * MIB;
/** The minimum of `repliesPauseBytes`, which keeps a small cache from holding back its clients. */
const REPLIES_PAUSE_BYTES_MIN = 32 * MIB;
/** The pools of free buffers: for reads, replies and transactions. */
const FREE_POOL_COUNT = 3;
const GARBAGE_SHARES = 2;
const GARBAGE_BYTES_MAX = 96 * MIB;
const PROXY_BUFFER_SHARES = 2.5;
const PROXY_OUTPUT_SHARES = 2;
/** With their copies and garbage, the proxy's buffers can take this multiple of their limit. */
const PROXY_COPIES = 3;

/** The settings at startup on which the plan depends. A port is null if its feature is off. */
export type PlanConfig = Pick<
  Config,
  "grantedBytes" | "workerCount" | "httpPort" | "httpsPort" | "proxyPort" | keyof PlanSettings
>;

/** The settings that CONFIG SET can change. */
export interface PlanSettings {
  readonly maxmemoryBytes: number;
  readonly valueBytesMax: number;
}

/** A worker's limits on requests that have not run yet. */
interface RequestLimits {
  /** The total of large requests from which further ones wait. See `input_budget.ts`. */
  readonly requestBudgetBytes: number;
  /** The share that short requests have in addition. */
  readonly shortRequestsBytesMax: number;
  /** The longest value that is buffered outside the store. */
  readonly gatheredValueBytesMax: number;
  /** The total from which clients are rejected. The longest request fits beside the short ones. */
  readonly requestsBytesMax: number;
  /** The same for complete HTTP bodies and WebSocket messages, until they are answered. */
  readonly bodiesBytesMax: number;
}

/** The limits on queued commands. See `queue_budget.ts`. */
interface TransactionLimits {
  readonly transactionBytesMax: number;
  /** Each worker's allowance. */
  readonly workerQueueBytesMax: number;
  /** The queue that all workers share, while the store is full. */
  readonly sharedQueueBytesMax: number;
  /** The most that the shared queue may borrow from a store that is not full. */
  readonly borrowedQueueBytesMax: number;
  /** The store counts as full from this size. It is below `maxmemory` if that does not fit. */
  readonly fullStoreBytes: number;
}

interface Limits extends RequestLimits, TransactionLimits {
  /**
   * A worker's unread replies from which clients that do not read are disconnected. Reserved replies
   * wait at this size. See `reply_memory.ts`.
   */
  readonly repliesBytesMax: number;
  /** Those from which it pauses all commands, and then also disconnects slow readers. */
  readonly repliesPauseBytes: number;
  /** The limit on each of a worker's pools of free buffers. */
  readonly freeBuffersBytesMax: number;
  /** The garbage that large requests may leave in a worker. */
  readonly garbageBytesMax: number;
  /** The requests and answers that the proxy buffers in all workers together. */
  readonly proxyBuffersBytesMax: number;
  /** The proxy's responses that wait for the clients of one worker. */
  readonly proxyOutputBytesMax: number;
}

export type MemoryUser =
  | "store"
  | "runtime"
  | "requests"
  | "transactions"
  | "overdraft"
  | "replies"
  | "freeBuffers"
  | "proxy";

export interface MemoryPlan extends Limits {
  /** The most that each user takes in the whole process while the store is full. */
  readonly bytesByUser: Readonly<Record<MemoryUser, number>>;
  /** By how much those exceed the granted memory if all are full at once, or 0. */
  readonly excessBytes: number;
}

/** Returns the plan for the current settings, which default to those at startup. */
export function memoryPlan(config: PlanConfig, settings: PlanSettings = config): MemoryPlan {
  const { grantedBytes, workerCount } = config;
  const usable = usableBytes(grantedBytes, workerCount);
  const shareBytes = Math.max(
    POOL_BYTES_MIN,
    Math.floor((usable - config.maxmemoryBytes) / workerCount / BUFFER_SHARES),
  );
  const quarterBytes = Math.max(REPLIES_BYTES_MIN, Math.floor(settings.maxmemoryBytes / 4));
  const partBytes = quarterBytes / workerCount;
  const limits: Limits = {
    ...requestLimits(settings, workerCount, partBytes, shareBytes),
    ...transactionLimits(settings, workerCount, partBytes, usable),
    repliesBytesMax: partBytes,
    repliesPauseBytes: Math.max(REPLIES_PAUSE_BYTES_MIN, 2 * partBytes),
    freeBuffersBytesMax: Math.min(shareBytes, LARGE_CHUNKS_KEPT_MAX * LARGE_CHUNK_BYTES),
    garbageBytesMax: Math.min(GARBAGE_SHARES * shareBytes, GARBAGE_BYTES_MAX),
    proxyBuffersBytesMax: Math.min(
      PROXY_BUFFER_SHARES * shareBytes * workerCount,
      PROXY_BUFFERED_BYTES_MAX,
    ),
    proxyOutputBytesMax: PROXY_OUTPUT_SHARES * shareBytes,
  };
  const bytesByUser = {
    store: settings.maxmemoryBytes,
    runtime: grantedBytes - usable,
    ...poolTotals(config, limits),
  };
  const totalBytes = Object.values(bytesByUser).reduce((sum, bytes) => sum + bytes);
  return { ...limits, bytesByUser, excessBytes: Math.max(0, totalBytes - grantedBytes) };
}

/** `partBytes` is a worker's part of a quarter of `maxmemory`, and `shareBytes` its buffer share. */
function requestLimits(
  { maxmemoryBytes, valueBytesMax }: PlanSettings,
  workerCount: number,
  partBytes: number,
  shareBytes: number,
): RequestLimits {
  const requestBudgetBytes = Math.min(
    shareBytes,
    Math.max(GATHERED_VALUE_BYTES_MIN, partBytes) / 2,
  );
  const shortRequestsBytesMax = Math.max(POOL_BYTES_MIN, requestBudgetBytes / 4);
  const gatheredValueBytesMax = Math.min(
    valueBytesMax,
    Math.max(GATHERED_VALUE_BYTES_MIN, Math.floor(maxmemoryBytes / workerCount / 2)),
  );
  const longestBytes = gatheredValueBytesMax + REQUEST_OVERHEAD_BYTES_MAX;
  return {
    requestBudgetBytes,
    shortRequestsBytesMax,
    gatheredValueBytesMax,
    requestsBytesMax: Math.ceil(Math.max(partBytes, longestBytes) + shortRequestsBytesMax),
    bodiesBytesMax: Math.max(partBytes, HTTP_BODY_BUDGET_BYTES_MIN),
  };
}

/**
 * What transactions store may overdraw `maxmemory` by as much as they have queued. So they get half
 * of the memory that a full and busy server leaves, but always enough for one of the largest size.
 */
function transactionLimits(
  { maxmemoryBytes }: PlanSettings,
  workerCount: number,
  partBytes: number,
  usable: number,
): TransactionLimits {
  const leftBytes = usable - maxmemoryBytes;
  const spareBytes = leftBytes - trafficBytes(maxmemoryBytes);
  const wantedWorkerBytes = Math.max(TRANSACTION_BYTES_MIN, partBytes);
  const wantedSharedBytes = Math.floor(
    Math.max(0, Math.min(maxmemoryBytes / 4, leftBytes / 2, WAL_RECORD_BYTES_MAX)),
  );
  const wantedBytes = workerCount * wantedWorkerBytes + wantedSharedBytes;
  const transactionBytesMax = Math.max(TRANSACTION_BYTES_MIN, wantedSharedBytes);
  const totalBytes = Math.max(spareBytes / 2, transactionBytesMax + workerCount * POOL_BYTES_MIN);
  const isLowered = totalBytes < wantedBytes;
  return {
    transactionBytesMax,
    workerQueueBytesMax: isLowered
      ? (totalBytes - transactionBytesMax) / workerCount
      : wantedWorkerBytes,
    sharedQueueBytesMax: isLowered ? transactionBytesMax : wantedSharedBytes,
    borrowedQueueBytesMax: Math.max(0, wantedBytes - totalBytes),
    fullStoreBytes: maxmemoryBytes + Math.min(0, spareBytes),
  };
}

function poolTotals(
  { workerCount, httpPort, httpsPort, proxyPort }: PlanConfig,
  limits: Limits,
): Record<Exclude<MemoryUser, "store" | "runtime">, number> {
  const bodiesBytes = httpPort === null && httpsPort === null ? 0 : limits.bodiesBytesMax;
  const queuedBytes = limits.sharedQueueBytesMax +
    workerCount * (limits.workerQueueBytesMax + SMALL_TRANSACTIONS_RESERVE_BYTES);
  const proxyBytes = PROXY_COPIES * limits.proxyBuffersBytesMax +
    workerCount * limits.proxyOutputBytesMax;
  return {
    requests: workerCount * (limits.requestsBytesMax + bodiesBytes),
    transactions: queuedBytes,
    overdraft: queuedBytes,
    replies: workerCount * limits.repliesPauseBytes,
    freeBuffers: workerCount *
      (FREE_POOL_COUNT * limits.freeBuffersBytesMax + limits.garbageBytesMax),
    proxy: proxyPort === null ? 0 : proxyBytes,
  };
}
