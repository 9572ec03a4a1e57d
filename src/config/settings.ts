// Run-time settings and process-wide counters, in one buffer that all threads share.

import type { Session } from "../session.ts";
import { type Config } from "./config.ts";
import {
  CLIENT_STATE_BYTES_MIN,
  DATABASE_COUNT,
  SCRIPT_MEMORY_BYTES_MAX,
  SCRIPT_MEMORY_BYTES_MIN,
} from "../limits.ts";
import { loadAcquire, loadFloat, storeFloat } from "../runtime/seqlock.ts";
import { usesAdmission } from "./eviction_policies.ts";
import { LOG_LEVELS, type LogLevel } from "./flags.ts";
import { LIVE_SETTINGS, type LiveCells } from "./live_settings.ts";
import { type MemoryPlan, memoryPlan, type PlanConfig } from "./memory_plan.ts";
import { IGNORED_HEADERS_BYTES_MAX } from "./proxy_settings.ts";
import { REMEMBERED_START } from "./redis_parameters.ts";
import { SharedText } from "../runtime/shared_text.ts";
import { CACHE_RULES_BYTES_MAX, CacheRules, parseCacheRules } from "./cache_rules.ts";

/** The lifecycle state of the process, as stored in the shared state word. */
export const ProcessState = { STARTING: 0, READY: 1, STOPPING: 2, FAILED: 3 } as const;
export type ProcessState = typeof ProcessState[keyof typeof ProcessState];

const INT32_SETTINGS = LIVE_SETTINGS.filter(({ live }) => !live.isWide);
const WIDE_SETTINGS = LIVE_SETTINGS.filter(({ live }) => live.isWide);

// The layout, in 64-byte cache lines. Words that every command reads do not share a line with words
// that every connection writes.
//
//   settings    int32 state, then a cell for each of INT32_SETTINGS
//   wide        float64 requested maxmemory, then a cell for each of WIDE_SETTINGS
//   counts      int64 last client ID, int32 connected clients, int32 pending log lines,
//               int32 KiB of large transactions, int32 last ticket of a reply that waits for memory,
//               int32 1 while a reply has the overdraft, int32 KiB that WebSockets keep
//   databases   int32 version, the database table (a byte each), int32 1 if a ticker sleeps,
//               int32 1 during SWAPDB, int32 hold of a switch-over,
//               int32 clients in CLIENT REPLAY mode, int32 active expiry flag,
//               int32 next pause ticket and current turn, float64 end of each kind of pause
//   rules       the cache rules, as text
//   headers     the headers that the proxy ignores, as text
//   workers     a line each: int32 heartbeat, int32 1 while running commands,
//               int32 connections + 1 (0 until it accepts connections from other workers),
//               int32 open proxy requests, int32 ticket of the oldest waiting reply or 0
//   the end     int64 values of the Redis settings that have no effect
//
// The float64 cells hold integers. Atomics has no float64, so they use plain aligned 8-byte moves,
// which do not tear on x86-64 or arm64. Settings are read with plain loads, which may be hoisted
// out of a loop, so nothing may spin on them.
const LINE_BYTES = 64;
const STATE = 0;
const WIDE_BYTES_AT = roundUpToLines(4 * (1 + INT32_SETTINGS.length));
const MAXMEMORY_REQUESTED_BYTES = WIDE_BYTES_AT / 8;
const COUNTS_BYTES_AT = WIDE_BYTES_AT + roundUpToLines(8 * (1 + WIDE_SETTINGS.length));
const LAST_CLIENT_ID = COUNTS_BYTES_AT / 8;
const CONNECTED_CLIENTS = COUNTS_BYTES_AT / 4 + 2;
const LOG_LINES_PENDING = CONNECTED_CLIENTS + 1;
const SHARED_QUEUE_KIB = CONNECTED_CLIENTS + 2;
const LAST_REPLY_TICKET = CONNECTED_CLIENTS + 3;
const IS_REPLY_OVERDRAWN = CONNECTED_CLIENTS + 4;
const SOCKET_KIB = CONNECTED_CLIENTS + 5;
const DATABASES_BYTES_AT = COUNTS_BYTES_AT + LINE_BYTES;
const DATABASE_VERSION = DATABASES_BYTES_AT / 4;
const DATABASE_TABLE = DATABASES_BYTES_AT + 4;
const HAS_SLEEPING_TICKER = DATABASE_VERSION + 5;
const IS_SWAPPING = DATABASE_VERSION + 6;
const IS_HELD = DATABASE_VERSION + 7;
const REPLAYING_CLIENTS = DATABASE_VERSION + 8;
const ACTIVE_EXPIRE = DATABASE_VERSION + 9;
const PAUSE_TICKET = DATABASE_VERSION + 10;
const PAUSE_TURN = DATABASE_VERSION + 11;
const PAUSE_OF_ALL_ENDS_AT = DATABASE_VERSION / 2 + 6;
const PAUSE_ENDS_AT = DATABASE_VERSION / 2 + 7;
const RULES_BYTES_AT = DATABASES_BYTES_AT + LINE_BYTES;
const HEADERS_BYTES_AT = RULES_BYTES_AT + CACHE_RULES_BYTES_MAX;
const HEADERS_BYTES = LINE_BYTES + IGNORED_HEADERS_BYTES_MAX;
const HEARTBEATS_BYTES_AT = HEADERS_BYTES_AT + HEADERS_BYTES;
const HEARTBEATS = HEARTBEATS_BYTES_AT / 4;
const IS_RUNNING = HEARTBEATS + 1, WORKER_CLIENTS = HEARTBEATS + 2, WORKER_WORDS = LINE_BYTES / 4;
const PROXY_REQUESTS = HEARTBEATS + 3;
const OLDEST_REPLY_TICKET = HEARTBEATS + 4;

function roundUpToLines(bytes: number): number {
  return Math.ceil(bytes / LINE_BYTES) * LINE_BYTES;
}

/** The default of `client-output-bytes-max`. */
const CLIENT_OUTPUT_BYTES_DEFAULT = 256 * 1024 ** 2;

/**
 * Log lines that may be in flight from the workers to the main thread. Further ones are dropped.
 */
export const LOG_LINES_PENDING_MAX = 10_000;

/** Allocates the shared settings with the values of `config`, in the state STARTING. */
export function createSettingsMemory(config: Config): SharedArrayBuffer {
  const memory = new SharedArrayBuffer(
    HEARTBEATS_BYTES_AT + LINE_BYTES * config.workerCount + 8 * REMEMBERED_START.length,
  );
  const settings = new Settings(memory);
  REMEMBERED_START.forEach((value, index) => settings.remember(index, value));
  for (const { cell, start } of LIVE_SETTINGS) settings[cell] = start(config);
  settings.maxmemoryRequestedBytes = config.maxmemoryBytes;
  settings.isActiveExpire = true;
  settings.setCacheRules(config.cacheRules);
  settings.proxyIgnoredHeaders = config.proxyIgnoredHeaders.join(" ");
  settings.setDatabaseTable(Uint8Array.from({ length: DATABASE_COUNT }, (_, number) => number));
  return memory;
}

/** One thread's view of the shared settings. A change is visible to every thread's next read. */
export interface Settings extends LiveCells {}
export class Settings {
  static {
    // Each cell gets its own getter with a constant index, which is as fast as a handwritten one.
    INT32_SETTINGS.forEach(({ cell }, i) => {
      const at = STATE + 1 + i;
      Object.defineProperty(this.prototype, cell, {
        get(this: Settings): number {
          return this.#int32[at];
        },
        set(this: Settings, value: number) {
          Atomics.store(this.#int32, at, requireInteger(cell, value));
        },
      });
    });
    WIDE_SETTINGS.forEach(({ cell }, i) => {
      const at = MAXMEMORY_REQUESTED_BYTES + 1 + i;
      Object.defineProperty(this.prototype, cell, {
        get(this: Settings): number {
          return this.#float64[at];
        },
        set(this: Settings, value: number) {
          this.#float64[at] = requireInteger(cell, value);
        },
      });
    });
  }

  readonly #int32: Int32Array;
  readonly #float64: Float64Array;
  readonly #int64: BigInt64Array;
  readonly #table: Uint8Array;
  readonly #remembered: BigInt64Array;
  readonly #rulesText: SharedText;
  #plan: MemoryPlan | null = null;
  #planValueBytesMax = 0;
  #rules: CacheRules = CacheRules.NONE;
  #rulesVersion = 0;
  readonly #headersText: SharedText;
  #headers = { text: "", version: 0 };

  /** `memory` comes from `createSettingsMemory`. */
  constructor(memory: SharedArrayBuffer) {
    this.#int32 = new Int32Array(memory);
    this.#float64 = new Float64Array(memory);
    this.#int64 = new BigInt64Array(memory);
    this.#table = new Uint8Array(memory, DATABASE_TABLE, DATABASE_COUNT);
    this.#remembered = this.#int64.subarray(-REMEMBERED_START.length);
    this.#rulesText = new SharedText(memory, RULES_BYTES_AT, CACHE_RULES_BYTES_MAX);
    this.#headersText = new SharedText(memory, HEADERS_BYTES_AT, HEADERS_BYTES);
  }

  get state(): ProcessState {
    return Atomics.load(this.#int32, STATE) as ProcessState;
  }
  /** Sets the state, and wakes the threads that wait on the state word. */
  set state(state: ProcessState) {
    Atomics.store(this.#int32, STATE, state);
    Atomics.notify(this.#int32, STATE);
  }

  /** Resolves when the state is no longer STARTING. */
  async untilStarted(): Promise<void> {
    await Atomics.waitAsync(this.#int32, STATE, ProcessState.STARTING).value;
  }

  get logLevel(): LogLevel {
    return LOG_LEVELS[this.logLevelNumber];
  }
  set logLevel(level: LogLevel) {
    this.logLevelNumber = LOG_LEVELS.indexOf(level);
  }

  /** Whether remote clients are rejected while no password is set. */
  get isProtected(): boolean {
    return this.protectedModeNumber !== 0;
  }
  set isProtected(isOn: boolean) {
    this.protectedModeNumber = isOn ? 1 : 0;
  }

  /** The maxmemory given to CONFIG SET, which may exceed what the reserved memory can hold. */
  get maxmemoryRequestedBytes(): number {
    return this.#float64[MAXMEMORY_REQUESTED_BYTES]!;
  }
  set maxmemoryRequestedBytes(bytes: number) {
    this.#float64[MAXMEMORY_REQUESTED_BYTES] = bytes;
  }

  /** Whether the admission filter is active. Uses plain loads, and is read once per batch. */
  get isAdmitting(): boolean {
    return usesAdmission(this.evictionPolicy, this.admission);
  }

  /** Returns the current limits of the pools. `config` must be the same in each call. */
  memoryPlan(config: PlanConfig): MemoryPlan {
    const { maxmemoryBytes, valueBytesMax } = this;
    if (
      this.#plan?.bytesByUser.store !== maxmemoryBytes || this.#planValueBytesMax !== valueBytesMax
    ) {
      this.#plan = memoryPlan(config, { maxmemoryBytes, valueBytesMax });
      this.#planValueBytesMax = valueBytesMax;
    }
    return this.#plan;
  }

  /**
   * The limit for a reply that is built atomically. It is the per-client limit, or half of
   * maxmemory if that is more and the limit was not lowered, so that a client can read back a
   * collection of hundreds of megabytes.
   */
  get atomicReplyBytesMax(): number {
    const { clientOutputBytesMax } = this;
    return clientOutputBytesMax < CLIENT_OUTPUT_BYTES_DEFAULT
      ? clientOutputBytesMax
      : Math.max(clientOutputBytesMax, Math.floor(this.maxmemoryBytes / 2));
  }

  /**
   * The memory budget of all search queries and cursors. The default is capped because much of this
   * memory is JavaScript heap.
   */
  get queryBudgetBytes(): number {
    return this.searchQueryBytes || Math.min(2 ** 31, Math.max(2 ** 27, this.maxmemoryBytes / 2));
  }

  /**
   * Returns a worker's memory limit for client state. It applies separately to watched keys, to
   * subscriptions, and to the keys that clients are blocked on.
   */
  clientStateBytesMax(workerCount: number): number {
    return Math.max(CLIENT_STATE_BYTES_MIN, Math.floor(this.maxmemoryBytes / workerCount / 4));
  }

  /** Returns the memory limit of a worker's scripts. */
  scriptBytesMax(workerCount: number): number {
    const part = Math.floor(this.maxmemoryBytes / workerCount / 2);
    return Math.min(SCRIPT_MEMORY_BYTES_MAX, Math.max(SCRIPT_MEMORY_BYTES_MIN, part));
  }

  /** The current cache rules. They are parsed again only after a change. */
  get cacheRules(): CacheRules {
    if (this.#rulesText.version !== this.#rulesVersion) {
      const { text, version } = this.#rulesText.read();
      this.#rules = parseCacheRules(text) as CacheRules;
      this.#rulesVersion = version;
    }
    return this.#rules;
  }

  /** Replaces all rules, or returns what is wrong with them. */
  setCacheRules(text: string): string | null {
    const rules = parseCacheRules(text);
    if (typeof rules === "string") return rules;
    this.#rulesText.change(() => rules.text);
    return null;
  }

  /** The names of `proxy-ignore-header`, separated by spaces. */
  get proxyIgnoredHeaders(): string {
    const shared = this.#headersText;
    if (shared.version !== this.#headers.version) this.#headers = shared.read();
    return this.#headers.text;
  }
  set proxyIgnoredHeaders(names: string) {
    this.#headersText.change(() => names);
  }

  /** Returns the stored value of a Redis setting that has no effect here. */
  remembered(index: number): bigint {
    return Atomics.load(this.#remembered, index);
  }
  remember(index: number, value: bigint): void {
    Atomics.store(this.#remembered, index, value);
  }

  /** Whether expired keys are deleted in the background. */
  get isActiveExpire(): boolean {
    return Atomics.load(this.#int32, ACTIVE_EXPIRE) !== 0;
  }
  set isActiveExpire(isOn: boolean) {
    Atomics.store(this.#int32, ACTIVE_EXPIRE, isOn ? 1 : 0);
  }

  /** Whether any client is in CLIENT REPLAY mode. Its commands may extend TTLs that have passed. */
  get isReplaying(): boolean {
    return this.#int32[REPLAYING_CLIENTS] !== 0;
  }

  /** Sets a client's `replayAtMs`, and counts the clients that replay. */
  setReplay(session: Session, atMs: number): void {
    const change = (atMs === 0 ? 0 : 1) - (session.replayAtMs ? 1 : 0);
    if (change !== 0) Atomics.add(this.#int32, REPLAYING_CLIENTS, change);
    if (change !== 0 || atMs !== 0) session.replayAtMs = atMs;
  }

  /** Whether all commands are paused for a cluster's switch-over, independently of CLIENT PAUSE. */
  get isHeld(): boolean {
    return loadAcquire(this.#int32, IS_HELD) !== 0;
  }
  set isHeld(isHeld: boolean) {
    Atomics.store(this.#int32, IS_HELD, isHeld ? 1 : 0);
  }

  /**
   * When CLIENT PAUSE ends for writes, in Unix ms. It is never before `pauseOfAllEndsAtMs`, and is
   * read once per batch.
   */
  get pauseEndsAtMs(): number {
    return this.isHeld ? Infinity : loadFloat(this.#float64, PAUSE_ENDS_AT);
  }
  /** When CLIENT PAUSE ALL ends. */
  get pauseOfAllEndsAtMs(): number {
    return this.isHeld ? Infinity : loadFloat(this.#float64, PAUSE_OF_ALL_ENDS_AT);
  }

  /** Returns when CLIENT PAUSE ends for a write or another command, regardless of a switch-over. */
  clientPauseEndsAtMs(isWrite: boolean): number {
    return loadFloat(this.#float64, isWrite ? PAUSE_ENDS_AT : PAUSE_OF_ALL_ENDS_AT);
  }

  /**
   * Pauses writes, or all commands. As in Redis, no pause is shortened, and ALL lasts until the
   * longest pause ends.
   */
  pause(endsAtMs: number, onlyWrites: boolean): void {
    this.#raise(PAUSE_ENDS_AT, endsAtMs);
    if (!onlyWrites) this.#raise(PAUSE_OF_ALL_ENDS_AT, loadFloat(this.#float64, PAUSE_ENDS_AT));
  }

  unpause(): void {
    storeFloat(this.#float64, PAUSE_OF_ALL_ENDS_AT, 0);
    storeFloat(this.#float64, PAUSE_ENDS_AT, 0);
  }

  /** An atomic maximum for a float64 cell. Positive floats have the same order as their bits. */
  #raise(cell: number, value: number): void {
    floatBits.setFloat64(0, value);
    const bits = floatBits.getBigInt64(0);
    for (let seen = 0n; seen < bits;) {
      const found = Atomics.compareExchange(this.#int64, cell, seen, bits);
      seen = found === seen ? bits : found;
    }
  }

  takePauseTicket(): number {
    return Atomics.add(this.#int32, PAUSE_TICKET, 1);
  }
  /**
   * The ticket whose command resumes next after CLIENT PAUSE. Each paused command takes a numbered
   * ticket, so that the commands resume in the order in which they were paused.
   */
  get pauseTurn(): number {
    return Atomics.load(this.#int32, PAUSE_TURN);
  }
  /** Makes `ticket` the next to resume. Returns whether a paused command has taken that ticket. */
  passPauseTurn(ticket: number): boolean {
    Atomics.store(this.#int32, PAUSE_TURN, ticket);
    return Atomics.load(this.#int32, PAUSE_TICKET) !== ticket;
  }

  /** A number that changes whenever the database table does. Read once per batch. */
  get databaseVersion(): number {
    return loadAcquire(this.#int32, DATABASE_VERSION);
  }

  /**
   * Returns the store's number for the database that clients select as `number`. SWAPDB changes it.
   */
  databaseAt(number: number): number {
    return this.#table[number]!;
  }

  /** Returns a copy of the database table. */
  databaseTable(): Uint8Array {
    return this.#table.slice();
  }

  setDatabaseTable(table: Uint8Array): void {
    this.#table.set(table);
    Atomics.add(this.#int32, DATABASE_VERSION, 1);
  }

  /** Swaps two databases. The caller must hold all shard locks, so that swaps cannot interleave. */
  swapDatabases(first: number, second: number): void {
    const table = this.#table, database = table[first]!;
    table[first] = table[second]!;
    table[second] = database;
    Atomics.add(this.#int32, DATABASE_VERSION, 1);
  }

  /** Whether some worker must be woken for periodic work; see `tick_control.ts`. */
  get hasSleepingTicker(): boolean {
    return loadAcquire(this.#int32, HAS_SLEEPING_TICKER) !== 0;
  }

  noteSleepingTicker(): void {
    Atomics.store(this.#int32, HAS_SLEEPING_TICKER, 1);
  }

  /** Clears `hasSleepingTicker`. If it returns true, the caller must wake all tickers. */
  takeSleepingTickers(): boolean {
    return this.hasSleepingTicker && Atomics.exchange(this.#int32, HAS_SLEEPING_TICKER, 0) !== 0;
  }

  /** Whether a thread has raised the barrier of `swap_barrier.ts`. */
  get isSwapping(): boolean {
    return Atomics.load(this.#int32, IS_SWAPPING) !== 0;
  }

  /** Sets `isSwapping`. Returns false if another thread has done so. */
  beginSwap(): boolean {
    return Atomics.exchange(this.#int32, IS_SWAPPING, 1) === 0;
  }

  endSwap(): void {
    Atomics.store(this.#int32, IS_SWAPPING, 0);
    Atomics.notify(this.#int32, IS_SWAPPING);
  }

  /** Blocks the thread until the running swap ends. Returns false after `timeoutMs`. */
  waitForSwap(timeoutMs: number): boolean {
    return Atomics.wait(this.#int32, IS_SWAPPING, 1, timeoutMs) !== "timed-out";
  }

  /** Returns a client ID that is unique across workers, starting at 1. */
  nextClientId(): number {
    return Number(Atomics.add(this.#int64, LAST_CLIENT_ID, 1n)) + 1;
  }

  get connectedClients(): number {
    return Atomics.load(this.#int32, CONNECTED_CLIENTS);
  }

  /** Counts a new connection. Returns false, without counting it, if `clientsMax` is reached. */
  connectClient(): boolean {
    if (Atomics.add(this.#int32, CONNECTED_CLIENTS, 1) < this.clientsMax) return true;
    Atomics.sub(this.#int32, CONNECTED_CLIENTS, 1);
    return false;
  }

  /** Undoes a successful `connectClient()`. */
  disconnectClient(): void {
    Atomics.sub(this.#int32, CONNECTED_CLIENTS, 1);
  }

  /**
   * Raises a transaction's part of the total of all workers from `oldBytes` to `bytes`. If the total
   * would exceed `bytesMax`, releases the part instead and returns false. That is one atomic step,
   * so that two transactions never fail because of each other.
   */
  growSharedQueue(oldBytes: number, bytes: number, bytesMax: number): boolean {
    for (;;) {
      const seen = Atomics.load(this.#int32, SHARED_QUEUE_KIB);
      const others = seen - kibOf(oldBytes);
      const fits = others * 1024 + bytes <= bytesMax;
      const total = fits ? others + kibOf(bytes) : others;
      if (Atomics.compareExchange(this.#int32, SHARED_QUEUE_KIB, seen, total) === seen) return fits;
    }
  }

  releaseSharedQueue(bytes: number): void {
    Atomics.sub(this.#int32, SHARED_QUEUE_KIB, kibOf(bytes));
  }

  /** Returns a number that orders the replies that wait for memory. It wraps, and is never 0. */
  takeReplyTicket(): number {
    return Atomics.add(this.#int32, LAST_REPLY_TICKET, 2) | 1;
  }
  setOldestReplyTicket(workerIndex: number, ticket: number): void {
    Atomics.store(this.#int32, OLDEST_REPLY_TICKET + WORKER_WORDS * workerIndex, ticket);
  }
  isOldestReplyTicket(ticket: number, workerCount: number): boolean {
    for (let worker = 0; worker < workerCount; worker++) {
      const other = Atomics.load(this.#int32, OLDEST_REPLY_TICKET + WORKER_WORDS * worker);
      if (other !== 0 && (other - ticket | 0) < 0) return false;
    }
    return true;
  }

  /** Returns false if another client has the overdraft of `reply_memory.ts`. */
  takeReplyOverdraft(): boolean {
    return Atomics.compareExchange(this.#int32, IS_REPLY_OVERDRAWN, 0, 1) === 0;
  }
  returnReplyOverdraft(): void {
    Atomics.store(this.#int32, IS_REPLY_OVERDRAWN, 0);
  }

  /** The memory that the runtime keeps for the replies of all WebSockets. See `socket_memory.ts`. */
  get socketBytes(): number {
    return Atomics.load(this.#int32, SOCKET_KIB) * 1024;
  }
  resizeSocketBytes(oldBytes: number, bytes: number): void {
    Atomics.add(this.#int32, SOCKET_KIB, kibOf(bytes) - kibOf(oldBytes));
  }

  /**
   * Reserves space for a log line to the main thread. Returns false if the line must be dropped.
   */
  reserveLogLine(): boolean {
    if (Atomics.add(this.#int32, LOG_LINES_PENDING, 1) < LOG_LINES_PENDING_MAX) return true;
    Atomics.sub(this.#int32, LOG_LINES_PENDING, 1);
    return false;
  }

  /**
   * Releases the space of one log line. The main thread calls it for each line that it receives.
   */
  releaseLogLine(): void {
    Atomics.sub(this.#int32, LOG_LINES_PENDING, 1);
  }

  /**
   * Records a heartbeat. Each worker calls it once a second from its event loop. The word is a
   * wrapping count, not a time. The main thread counts its own checks since the last change, so a
   * clock step or a suspended machine does not look like a dead worker.
   */
  beat(workerIndex: number): void {
    Atomics.add(this.#int32, HEARTBEATS + WORKER_WORDS * workerIndex, 1);
  }

  /**
   * Marks the start or the end of a batch of commands, and counts a heartbeat. The start is an
   * atomic store, so that it precedes the batch's load of `isSwapping`.
   */
  setRunning(workerIndex: number, isRunning: boolean): void {
    this.#int32[HEARTBEATS + WORKER_WORDS * workerIndex]++;
    const word = IS_RUNNING + WORKER_WORDS * workerIndex;
    if (isRunning) Atomics.store(this.#int32, word, 1);
    else this.#int32[word] = 0;
  }

  isRunning(workerIndex: number): boolean {
    return Atomics.load(this.#int32, IS_RUNNING + WORKER_WORDS * workerIndex) !== 0;
  }

  heartbeat(workerIndex: number): number {
    return Atomics.load(this.#int32, HEARTBEATS + WORKER_WORDS * workerIndex);
  }

  /** Lets other workers pass connections to this one. */
  joinBalancing(workerIndex: number): void {
    this.addWorkerClients(workerIndex, 1);
  }

  addWorkerClients(workerIndex: number, change: number): void {
    Atomics.add(this.#int32, WORKER_CLIENTS + WORKER_WORDS * workerIndex, change);
  }

  /**
   * Returns a worker's connections, including those being passed to it, or Infinity before
   * `joinBalancing()`.
   */
  workerClients(workerIndex: number): number {
    const stored = Atomics.load(this.#int32, WORKER_CLIENTS + WORKER_WORDS * workerIndex);
    return stored === 0 ? Infinity : stored - 1;
  }

  /** Returns a worker's open proxy requests, as it last reported them. */
  proxyRequests(workerIndex: number): number {
    return Atomics.load(this.#int32, PROXY_REQUESTS + WORKER_WORDS * workerIndex);
  }
  setProxyRequests(workerIndex: number, count: number): void {
    Atomics.store(this.#int32, PROXY_REQUESTS + WORKER_WORDS * workerIndex, count);
  }
}

function kibOf(bytes: number): number {
  return Math.ceil(bytes / 1024);
}

function requireInteger(cell: string, value: number): number {
  if (Number.isInteger(value)) return value;
  throw new RangeError(`Cannot set ${cell}: not an integer: received ${value}`);
}

/** Converts a float64 to its bits. */
const floatBits = new DataView(new ArrayBuffer(8));
