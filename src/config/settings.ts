// Run-time settings and process-wide counters in one piece of shared memory, which every thread
// views; it must not know commands, protocols or where a value came from.

import { type Config } from "./config.ts";
import {
  CLIENT_STATE_BYTES_MIN,
  DATABASE_COUNT,
  GATHERED_VALUE_BYTES_MIN,
  SCRIPT_MEMORY_BYTES_MAX,
  SCRIPT_MEMORY_BYTES_MIN,
} from "../limits.ts";
import { loadAcquire, loadFloat, storeFloat } from "../runtime/seqlock.ts";
import { isAdmissionOf } from "./eviction_policies.ts";
import { LOG_LEVELS, type LogLevel } from "./flags.ts";
import { LIVE_SETTINGS, type LiveCells } from "./live_settings.ts";
import { REMEMBERED_START } from "./redis_parameters.ts";
import { SharedText } from "../runtime/shared_text.ts";
import { CACHE_RULES_BYTES_MAX, CacheRules, parseCacheRules } from "./cache_rules.ts";

/** What the process is at; the numbers are what stands in the shared state word. */
export const ProcessState = { STARTING: 0, READY: 1, STOPPING: 2, FAILED: 3 } as const;
export type ProcessState = typeof ProcessState[keyof typeof ProcessState];

const INT32_SETTINGS = LIVE_SETTINGS.filter(({ live }) => !live.isWide);
const WIDE_SETTINGS = LIVE_SETTINGS.filter(({ live }) => live.isWide);

// Layout, in cache lines of 64 bytes; what every command reads shares no line with what every
// connection writes:
//
//   from line 0    int32 state, then a cell for each of INT32_SETTINGS
//   from the next  float64 maxmemory as it was asked for, then a cell for each of WIDE_SETTINGS
//   a line         int64 last client id, int32 connected clients, int32 log lines on their way to main
//   a line         int32 database version, then the table of databases, one byte by number; int32 whether
//                  expired entries are removed in the background, the next pause ticket and the one whose turn it is,
//                  float64 when the pause of all commands ends, and when that of writes does
//   from the next  the cache rules, as text
//   from the next  a line per worker: int32 heartbeat, int32 1 while it runs commands, int32 connections + 1 (0 while it
//                  takes none from others)
//   at the end     int64 settings of Redis without effect here
//
// The float64 cells hold whole numbers and are read and written by plain, aligned, 8-byte moves,
// which both x86-64 and arm64 do not tear; Atomics has no float64. Settings are read by plain loads,
// which may be hoisted out of a loop: nobody may spin on them.
const LINE_BYTES = 64;
const STATE = 0;
const WIDE_BYTES_AT = inLines(4 * (1 + INT32_SETTINGS.length));
const MAXMEMORY_ASKED_BYTES = WIDE_BYTES_AT / 8;
const COUNTS_BYTES_AT = WIDE_BYTES_AT + inLines(8 * (1 + WIDE_SETTINGS.length));
const LAST_CLIENT_ID = COUNTS_BYTES_AT / 8;
const CONNECTED_CLIENTS = COUNTS_BYTES_AT / 4 + 2;
const LOG_LINES_PENDING = CONNECTED_CLIENTS + 1;
const DATABASES_BYTES_AT = COUNTS_BYTES_AT + LINE_BYTES;
const DATABASE_VERSION = DATABASES_BYTES_AT / 4;
const DATABASE_TABLE = DATABASES_BYTES_AT + 4;
const ACTIVE_EXPIRE = DATABASE_VERSION + 9;
const PAUSE_TICKET = DATABASE_VERSION + 10;
const PAUSE_TURN = DATABASE_VERSION + 11;
const PAUSE_OF_ALL_ENDS_AT = DATABASE_VERSION / 2 + 6;
const PAUSE_ENDS_AT = DATABASE_VERSION / 2 + 7;
const RULES_BYTES_AT = DATABASES_BYTES_AT + LINE_BYTES;
const HEARTBEATS_BYTES_AT = RULES_BYTES_AT + CACHE_RULES_BYTES_MAX;
const HEARTBEATS = HEARTBEATS_BYTES_AT / 4;
const IS_RUNNING = HEARTBEATS + 1, WORKER_CLIENTS = HEARTBEATS + 2, WORKER_WORDS = LINE_BYTES / 4;

function inLines(bytes: number): number {
  return Math.ceil(bytes / LINE_BYTES) * LINE_BYTES;
}

/** What all clients together may always leave unread, where maxmemory is tiny. */
const ALL_OUTPUT_BYTES_MIN = 4 * 1024 ** 2;
/** `client-output-bytes-max` where it was not changed. */
const CLIENT_OUTPUT_BYTES_DEFAULT = 256 * 1024 ** 2;

/** Log lines that may be on their way from the workers to main; later ones are dropped. */
export const LOG_LINES_PENDING_MAX = 10_000;

/** Shared memory for `workerCount` workers, holding what `config` says, in the state STARTING. */
export function createSettingsMemory(config: Config): SharedArrayBuffer {
  const memory = new SharedArrayBuffer(
    HEARTBEATS_BYTES_AT + LINE_BYTES * config.workerCount + 8 * REMEMBERED_START.length,
  );
  const settings = new Settings(memory);
  REMEMBERED_START.forEach((value, index) => settings.remember(index, value));
  for (const { cell, start } of LIVE_SETTINGS) settings[cell] = start(config);
  settings.maxmemoryAskedBytes = config.maxmemoryBytes;
  settings.isActiveExpire = true;
  settings.setCacheRules(config.cacheRules);
  settings.setDatabaseTable(Uint8Array.from({ length: DATABASE_COUNT }, (_, number) => number));
  return memory;
}

/** One thread's view of the shared settings; setters are seen by every thread's next getter. */
export interface Settings extends LiveCells {}
export class Settings {
  static {
    // A getter of its own for each cell, whose place the compiler knows: as fast as one written by hand.
    INT32_SETTINGS.forEach(({ cell }, i) => {
      const at = STATE + 1 + i;
      Object.defineProperty(this.prototype, cell, {
        get(this: Settings): number {
          return this.#int32[at];
        },
        set(this: Settings, value: number) {
          Atomics.store(this.#int32, at, wholeNumber(cell, value));
        },
      });
    });
    WIDE_SETTINGS.forEach(({ cell }, i) => {
      const at = MAXMEMORY_ASKED_BYTES + 1 + i;
      Object.defineProperty(this.prototype, cell, {
        get(this: Settings): number {
          return this.#float64[at];
        },
        set(this: Settings, value: number) {
          this.#float64[at] = wholeNumber(cell, value);
        },
      });
    });
  }

  /** The cells and the index of the state word, for threads that wait and must notice a failure. */
  readonly stateWord: { readonly cells: Int32Array; readonly index: number };
  readonly #int32: Int32Array;
  readonly #float64: Float64Array;
  readonly #int64: BigInt64Array;
  readonly #table: Uint8Array;
  readonly #remembered: BigInt64Array;
  readonly #rulesText: SharedText;
  #rules: CacheRules = CacheRules.NONE;
  #rulesVersion = 0;

  /** `memory` comes from `createSettingsMemory`. */
  constructor(memory: SharedArrayBuffer) {
    this.#int32 = new Int32Array(memory);
    this.#float64 = new Float64Array(memory);
    this.#int64 = new BigInt64Array(memory);
    this.#table = new Uint8Array(memory, DATABASE_TABLE, DATABASE_COUNT);
    this.#remembered = this.#int64.subarray(-REMEMBERED_START.length);
    this.#rulesText = new SharedText(memory, RULES_BYTES_AT, CACHE_RULES_BYTES_MAX);
    this.stateWord = { cells: this.#int32, index: STATE };
  }

  get state(): ProcessState {
    return Atomics.load(this.#int32, STATE) as ProcessState;
  }
  /** Also wakes the threads that wait on the word. */
  set state(state: ProcessState) {
    Atomics.store(this.#int32, STATE, state);
    Atomics.notify(this.#int32, STATE);
  }

  get logLevel(): LogLevel {
    return LOG_LEVELS[this.logLevelNumber];
  }
  set logLevel(level: LogLevel) {
    this.logLevelNumber = LOG_LEVELS.indexOf(level);
  }

  /** Whether clients of other machines are refused while there is no password. */
  get isProtected(): boolean {
    return this.protectedModeNumber !== 0;
  }
  set isProtected(isOn: boolean) {
    this.protectedModeNumber = isOn ? 1 : 0;
  }

  /** What CONFIG SET was given, which may be more than the memory reserved at the start can hold. */
  get maxmemoryAskedBytes(): number {
    return this.#float64[MAXMEMORY_ASKED_BYTES]!;
  }
  set maxmemoryAskedBytes(bytes: number) {
    this.#float64[MAXMEMORY_ASKED_BYTES] = bytes;
  }

  /** Whether uses are counted, so that a new entry may be refused; plain loads, once per batch. */
  get isAdmitting(): boolean {
    return isAdmissionOf(this.evictionPolicy, this.admission);
  }

  /** Unread replies that all clients together may leave: a quarter of maxmemory. */
  get allClientsOutputBytesMax(): number {
    return Math.max(ALL_OUTPUT_BYTES_MIN, Math.floor(this.maxmemoryBytes / 4));
  }

  /**
   * What replies of one moment may take until they are sent: the limit for one client, or half of maxmemory if that is more and
   * the limit was not lowered. Who stores a collection of hundreds of megabytes has to get it back.
   */
  get momentReplyBytesMax(): number {
    const { clientOutputBytesMax } = this;
    return clientOutputBytesMax < CLIENT_OUTPUT_BYTES_DEFAULT
      ? clientOutputBytesMax
      : Math.max(clientOutputBytesMax, Math.floor(this.maxmemoryBytes / 2));
  }

  /**
   * What one worker's clients may hold in watched keys, and again in subscriptions and in keys that
   * they block on.
   */
  clientStateBytesMax(workerCount: number): number {
    return Math.max(CLIENT_STATE_BYTES_MIN, Math.floor(this.maxmemoryBytes / workerCount / 4));
  }

  /** The longest value that one of so many workers gathers outside the store. */
  gatheredValueBytesMax(workerCount: number): number {
    const part = Math.floor(this.maxmemoryBytes / workerCount / 2);
    return Math.min(this.valueBytesMax, Math.max(GATHERED_VALUE_BYTES_MIN, part));
  }

  /** What the scripts of one of so many workers may take: past it, they fail for lack of memory. */
  scriptBytesMax(workerCount: number): number {
    const part = Math.floor(this.maxmemoryBytes / workerCount / 2);
    return Math.min(SCRIPT_MEMORY_BYTES_MAX, Math.max(SCRIPT_MEMORY_BYTES_MIN, part));
  }

  /** Parsed again only after a change. */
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

  /** A setting of Redis that only CONFIG knows. */
  remembered(index: number): bigint {
    return Atomics.load(this.#remembered, index);
  }
  remember(index: number, value: bigint): void {
    Atomics.store(this.#remembered, index, value);
  }

  /** Whether what has expired is removed in the background. */
  get isActiveExpire(): boolean {
    return Atomics.load(this.#int32, ACTIVE_EXPIRE) !== 0;
  }
  set isActiveExpire(isOn: boolean) {
    Atomics.store(this.#int32, ACTIVE_EXPIRE, isOn ? 1 : 0);
  }

  /** When CLIENT PAUSE ends for writes, and thereby for all commands, in ms since 1970. Read once per batch. */
  get pauseEndsAtMs(): number {
    return loadFloat(this.#float64, PAUSE_ENDS_AT);
  }
  /** When it ends for the other commands, which is never later. */
  get pauseOfAllEndsAtMs(): number {
    return loadFloat(this.#float64, PAUSE_OF_ALL_ENDS_AT);
  }

  /** Pauses writes, or all commands. As in Redis, no pause is shortened, and ALL lasts as long as the longest. */
  pause(endsAtMs: number, onlyWrites: boolean): void {
    this.#raise(PAUSE_ENDS_AT, endsAtMs);
    if (!onlyWrites) this.#raise(PAUSE_OF_ALL_ENDS_AT, this.pauseEndsAtMs);
  }

  unpause(): void {
    storeFloat(this.#float64, PAUSE_OF_ALL_ENDS_AT, 0);
    storeFloat(this.#float64, PAUSE_ENDS_AT, 0);
  }

  /** An atomic maximum for a float64 cell. Positive floats have the same order as their bits. */
  #raise(cell: number, value: number): void {
    const [bits] = new BigInt64Array(Float64Array.of(value).buffer);
    for (let seen = 0n; seen < bits;) {
      const found = Atomics.compareExchange(this.#int64, cell, seen, bits);
      seen = found === seen ? bits : found;
    }
  }

  takePauseTicket(): number {
    return Atomics.add(this.#int32, PAUSE_TICKET, 1);
  }
  /** The oldest ticket that has not been released. */
  get pauseTurn(): number {
    return Atomics.load(this.#int32, PAUSE_TURN);
  }
  /** Returns whether a command has that ticket. */
  passPauseTurn(ticket: number): boolean {
    Atomics.store(this.#int32, PAUSE_TURN, ticket);
    return Atomics.load(this.#int32, PAUSE_TICKET) !== ticket;
  }

  /** Changes whenever the table of databases does; read once per batch. */
  get databaseVersion(): number {
    return loadAcquire(this.#int32, DATABASE_VERSION);
  }

  /** The database, as entries know it, that clients mean by `number` (0 to 15). */
  databaseAt(number: number): number {
    return this.#table[number]!;
  }

  /** A copy of the whole table. */
  databaseTable(): Uint8Array {
    return this.#table.slice();
  }

  setDatabaseTable(table: Uint8Array): void {
    this.#table.set(table);
    Atomics.add(this.#int32, DATABASE_VERSION, 1);
  }

  /** With all shards locked, so that no two swaps mix. */
  swapDatabases(first: number, second: number): void {
    const table = this.databaseTable();
    [table[first], table[second]] = [table[second]!, table[first]!];
    this.setDatabaseTable(table);
  }

  /** A number that no connection of any worker has had: 1, 2, 3, ... */
  nextClientId(): number {
    return Number(Atomics.add(this.#int64, LAST_CLIENT_ID, 1n)) + 1;
  }

  get connectedClients(): number {
    return Atomics.load(this.#int32, CONNECTED_CLIENTS);
  }

  /** Counts one more connection, or leaves the count and returns false at `clientsMax`. */
  connectClient(): boolean {
    if (Atomics.add(this.#int32, CONNECTED_CLIENTS, 1) < this.clientsMax) return true;
    Atomics.sub(this.#int32, CONNECTED_CLIENTS, 1);
    return false;
  }

  /** Takes back one `connectClient` that returned true. */
  disconnectClient(): void {
    Atomics.sub(this.#int32, CONNECTED_CLIENTS, 1);
  }

  /** Takes a place for one log line on its way to main, or returns false: drop the line. */
  takeLogPlace(): boolean {
    if (Atomics.add(this.#int32, LOG_LINES_PENDING, 1) < LOG_LINES_PENDING_MAX) return true;
    Atomics.sub(this.#int32, LOG_LINES_PENDING, 1);
    return false;
  }

  /** Main's answer to one `takeLogPlace` that returned true. */
  giveLogPlace(): void {
    Atomics.sub(this.#int32, LOG_LINES_PENDING, 1);
  }

  /**
   * Called by each worker once a second from its event loop. The word is a count and not a time:
   * main counts its own checks since it last changed, so that neither a clock step nor a suspended
   * machine looks like a dead worker. The count may wrap.
   */
  beat(workerIndex: number): void {
    Atomics.add(this.#int32, HEARTBEATS + WORKER_WORDS * workerIndex, 1);
  }

  /** Marks the start or the end of a batch of commands. Both count as heartbeats. Plain stores, because every batch calls it. */
  setRunning(workerIndex: number, isRunning: boolean): void {
    this.#int32[HEARTBEATS + WORKER_WORDS * workerIndex]++;
    this.#int32[IS_RUNNING + WORKER_WORDS * workerIndex] = isRunning ? 1 : 0;
  }

  isRunning(workerIndex: number): boolean {
    return Atomics.load(this.#int32, IS_RUNNING + WORKER_WORDS * workerIndex) !== 0;
  }

  heartbeat(workerIndex: number): number {
    return Atomics.load(this.#int32, HEARTBEATS + WORKER_WORDS * workerIndex);
  }

  /** From now on other workers may pass connections to this one. */
  joinBalancing(workerIndex: number): void {
    this.addWorkerClients(workerIndex, 1);
  }

  addWorkerClients(workerIndex: number, change: number): void {
    Atomics.add(this.#int32, WORKER_CLIENTS + WORKER_WORDS * workerIndex, change);
  }

  /** A worker's connections, including those on their way to it. Infinity before `joinBalancing()`. */
  workerClients(workerIndex: number): number {
    const stored = Atomics.load(this.#int32, WORKER_CLIENTS + WORKER_WORDS * workerIndex);
    return stored === 0 ? Infinity : stored - 1;
  }
}

function wholeNumber(cell: string, value: number): number {
  if (Number.isInteger(value)) return value;
  throw new RangeError(`Cannot set ${cell}: not an integer: received ${value}`);
}
