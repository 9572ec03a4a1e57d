// The limit on the unsent replies of all clients of a worker.
//
// A client's commands wait while it has many unread replies, but any number of clients may each ask
// for one long reply. Above this limit no client's commands run, until replies have been read or
// the clients that hold them have been disconnected. The largest backlog does not count, so that
// one client can always read the longest reply at its own pace.
//
// A client that seems stalled may only be collecting garbage or waiting for a TCP retransmission, so
// a grace period precedes the first eviction. During it, only long reads wait.
import { EqualReplies } from "../../engine/blocking/equal_replies.ts";
import type { ReplyBuffer, ValueSource } from "../../protocol/reply_buffer.ts";
import { COUNTER } from "../../telemetry/metrics.ts";
import type { UnreadLimits } from "./unread_limits.ts";

/** A snapshot of a client's backlog. */
export interface Backlog {
  /** The memory of the client's reply buffers and shared messages. */
  readonly bytes: number;
  /** The total bytes sent to the client. */
  readonly sentBytes: number;
  /** False if its replies wait for the WAL and not for the client. */
  readonly isWriting: boolean;
}

export interface BudgetClient {
  /** Returns the client's backlog, and brings the worker's total up to date. */
  measureBacklog(): Backlog;
  dropAsSlow(why: string): void;
}

const CHECK_INTERVAL_MS = 10;
/** Above the limit, a client counts as stalled if it has read nothing for this long. */
const STALL_MS_MAX = 250;
const GRACE_MS = 750;
/** The grace period ends early once new replies take this fraction of the limit. */
const GRACE_GROWTH_MAX = 1 / 8;
/** No grace period applies this soon after an eviction, because each one delays long reads. */
const RECENT_EVICTION_MS = 60_000;
/** If commands have waited this long, the clients with the largest backlogs are disconnected. */
const WAIT_MS_MAX = 3000;

/** One period above the limit. */
interface Shortage {
  readonly end: PromiseWithResolvers<void>;
  readonly startMs: number;
  /** Resolves when the grace period begins or the shortage ends. */
  resumption: PromiseWithResolvers<void>;
  /** Null until the grace period has begun. */
  grace: { readonly endsAtMs: number; readonly bytesMax: number } | null;
}

export class OutputBudget {
  readonly #clients: Iterable<BudgetClient>;
  readonly #limits: UnreadLimits;
  readonly #counters: Float64Array;
  /** Long messages that are queued by reference, each with the number of queues that hold it. */
  readonly #referenceCounts = new Map<Uint8Array, number>();
  #sharedBytes = 0;
  readonly #replies = new EqualReplies();
  /** For each client, its total of sent bytes, and since when that total has not changed. */
  readonly #progress = new WeakMap<BudgetClient, { sentBytes: number; sinceMs: number }>();
  #largest: BudgetClient | null = null;
  #shortage: Shortage | null = null;
  #evictedAtMs = -Infinity;

  constructor(clients: Iterable<BudgetClient>, limits: UnreadLimits, counters: Float64Array) {
    this.#clients = clients;
    this.#limits = limits;
    this.#counters = counters;
  }

  /** The promise that commands must wait for, or null if they may run. */
  get commandWait(): Promise<void> | null {
    if (this.longReadWait === null || this.#isInGrace(performance.now())) return null;
    return this.#shortage!.resumption.promise;
  }

  /** The same for commands that are about to build a long reply. */
  get longReadWait(): Promise<void> | null {
    if (this.#shortage === null && this.#exceeds(1)) {
      this.#shortage = {
        end: Promise.withResolvers(),
        startMs: performance.now(),
        resumption: Promise.withResolvers(),
        grace: null,
      };
      // Only measure here. No client may be disconnected yet, because the caller is serving one.
      this.#measure();
      this.#continue();
    }
    return this.#shortage?.end.promise ?? null;
  }

  /** Counts an eviction, by this limit or by the sweep, and suspends the grace period. */
  recordEviction(): void {
    this.#counters[COUNTER.clientsEvicted]++;
    this.#evictedAtMs = performance.now();
  }

  /** Wraps a message that is sent to many clients, so that its memory is counted once. */
  share(message: Uint8Array): ValueSource {
    this.#changeReferenceCount(message, 1);
    return {
      lengthBytes: message.length,
      piece: (offset, bytesMax) => message.subarray(offset, offset + bytesMax),
      release: () => this.#changeReferenceCount(message, -1),
    };
  }

  /** Takes the reply in `out`, and shares it with the clients that have an equal one queued. */
  shareReply(out: ReplyBuffer): ValueSource {
    return this.share(this.#replies.take(out));
  }

  #changeReferenceCount(message: Uint8Array, change: number): void {
    const before = this.#referenceCounts.get(message) ?? 0;
    if (before === 0 || before + change === 0) this.#sharedBytes += change * message.length;
    if (before + change === 0) {
      this.#referenceCounts.delete(message);
      this.#replies.forget(message);
    } else this.#referenceCounts.set(message, before + change);
  }

  /**
   * Whether the total has reached twice the limit. Pushed messages can cause that, because delaying
   * commands does not stop them.
   */
  get isOverrun(): boolean {
    return this.longReadWait !== null && this.#exceeds(2);
  }

  /** Whether the backlogs other than the largest exceed this multiple of the limit. */
  #exceeds(factor: number): boolean {
    const bytesMax = this.#limits.budgetBytes * factor;
    if (this.#totalBytes <= bytesMax) return false;
    const largestBytes = this.#largest?.measureBacklog().bytes ?? 0;
    return this.#totalBytes - largestBytes > bytesMax;
  }

  get #totalBytes(): number {
    return this.#counters[COUNTER.outputBytesNow] + this.#sharedBytes;
  }

  /** Finds the largest backlog, and returns the others in descending order. */
  #measure(): (Backlog & { client: BudgetClient })[] {
    const backlogs = Array.from(this.#clients, (client) => ({ client, ...client.measureBacklog() }))
      .filter(({ bytes }) => bytes > 0)
      .sort((a, b) => b.bytes - a.bytes);
    this.#largest = backlogs.shift()?.client ?? null;
    return backlogs;
  }

  #continue(): void {
    if (this.#exceeds(1)) return void setTimeout(() => this.#check(), CHECK_INTERVAL_MS);
    this.#shortage!.end.resolve();
    this.#shortage!.resumption.resolve();
    this.#shortage = null;
  }

  #check(): void {
    const nowMs = performance.now(), isOverdue = nowMs - this.#shortage!.startMs >= WAIT_MS_MAX;
    for (const backlog of this.#measure()) {
      const isStalled = this.#stalledMs(backlog.client, backlog, nowMs) >= STALL_MS_MAX;
      // Disconnect clients until the total is down to half of the limit, so that the next commands
      // do not wait again at once.
      if (!backlog.isWriting || !(isStalled || isOverdue) || !this.#exceeds(1 / 2)) continue;
      if (this.#shortage!.grace === null) this.#beginGrace(nowMs);
      if (!isOverdue && this.#isInGrace(nowMs)) continue;
      this.recordEviction();
      backlog.client.dropAsSlow(
        `replies of all clients exceeded ${this.#limits.budgetBytes} bytes, ` +
          `${backlog.bytes} from this client`,
      );
    }
    this.#continue();
  }

  #beginGrace(nowMs: number): void {
    const shortage = this.#shortage!;
    const bytesMax = this.#totalBytes + this.#limits.budgetBytes * GRACE_GROWTH_MAX;
    shortage.grace = { endsAtMs: nowMs + GRACE_MS, bytesMax };
    shortage.resumption.resolve();
    shortage.resumption = Promise.withResolvers();
  }

  #isInGrace(nowMs: number): boolean {
    const { grace } = this.#shortage!;
    if (grace === null || nowMs - this.#evictedAtMs < RECENT_EVICTION_MS) return false;
    return nowMs < grace.endsAtMs && this.#totalBytes <= grace.bytesMax;
  }

  #stalledMs(client: BudgetClient, { sentBytes, isWriting }: Backlog, nowMs: number): number {
    const known = this.#progress.get(client);
    if (isWriting && known?.sentBytes === sentBytes) return nowMs - known.sinceMs;
    this.#progress.set(client, { sentBytes, sinceMs: nowMs });
    return 0;
  }
}
