// A primary's write path: sends the ring's contents, control records and mandate renewals to the
// replication log, one batch at a time.
//
// Only one append is in flight. Small writes are bound by Raft and fsync, so further appends would
// mostly add failure cases.
import { type Clock, toWallMs } from "../clock.ts";
import { MANDATE_MS, NODE_TICK_MS } from "../limits.ts";
import type { SharedClusterState } from "../process/shared_cluster_state.ts";
import { FRAME_RECORDS } from "../wal/files/frame.ts";
import type { Ring } from "../wal/ring.ts";
import { BATCH_PART, encodeEmpty, encodeText, writeBatchHeader } from "./replication/batch.ts";
import type { Batcher, PendingBatch } from "./replication/batcher.ts";
import type { GroupMember } from "./replication/group_member.ts";
import { sleep } from "../runtime/sleep.ts";

/** A primary without changes renews its mandate this often. */
export const RENEW_MS = 500;
/**
 * How long a primary collects writes for which no reply waits. It adds to the loss window of
 * consistency level ONE.
 */
const BATCH_DELAY_MS = 40;
/**
 * The longest that a primary delays a commit so that the clients answered by the previous commit
 * can send their next writes and join this one.
 */
const REGROUP_MS_MAX = 4;

/** A batch whose payload is text. */
export interface ControlRecord {
  readonly kind: number;
  readonly text: string;
}

interface QueuedRecord extends ControlRecord {
  /**
   * The ring's tail and the batcher's `queuedTotal` when the record was queued. The record is sent
   * once everything before both positions is committed.
   */
  readonly tail: number;
  readonly queuedTotal: number;
  readonly resolve: (isCommitted: boolean) => void;
}

export interface SenderOptions {
  readonly member: GroupMember;
  readonly batcher: Batcher;
  readonly ring: Ring;
  readonly clock: Clock;
  readonly clusterState: SharedClusterState;
  /** Returns records that must be committed before the ring's current contents. */
  takeUrgent(): readonly ControlRecord[];
  /** Replicas must keep keys that expire after this time, whatever the workers' clocks say. */
  expiryHoldMs(): number;
  /** Asks the replicas for their progress if a reply waits for them. */
  pollReplicas(): void;
}

export class BatchSender {
  /** When the mandate of the last batch sent ends, by the store's clock. */
  mandateClockMs = 0;

  readonly #options: SenderOptions;
  readonly #urgent: ControlRecord[] = [];
  readonly #queued: QueuedRecord[] = [];
  /** The uncommitted record or batch in flight. At most one of the two is set. */
  #record: ControlRecord | QueuedRecord | null = null;
  #batch: PendingBatch | null = null;
  /** A lower bound on the clock time at which any unsent change was made. */
  #oldestMs = 0;
  /** The next value of `#oldestMs`, valid once the ring has been sent up to `tail`. */
  #nextOldest: { readonly ms: number; readonly tail: number } | null = null;
  #sentAtMs = -Infinity;
  /** The number of replies that wait for the batch in flight. */
  #repliesInFlight = 0;
  /** When the last batch committed. */
  #committedAtMs = -Infinity;
  /** How many waiting replies the next batch should cover, and until when it waits for them. */
  #repliesExpected = 0;
  #gatherUntilMs = -Infinity;
  /** The ring position up to which replies wait for a commit, or null once it has been sent. */
  #awaitedTail: number | null = null;
  #wake: () => void = () => {};
  #isStopped = false;

  constructor(options: SenderOptions) {
    this.#options = options;
  }

  /** Whether everything is committed, and nothing is in flight. */
  get isDrained(): boolean {
    return this.#options.member.canSend && !this.#hasUncommittedChanges;
  }

  /** Whether only some parts of a WAL record are committed. */
  get isMidRecord(): boolean {
    return this.#options.batcher.isMidRecord || this.#batch?.kind === BATCH_PART;
  }

  get #hasUncommittedChanges(): boolean {
    const { ring, batcher } = this.#options;
    return this.#batch !== null || !ring.isEmpty || batcher.queuedBytes > 0;
  }

  /** Sends whatever arrives in the ring, until `stop()`. */
  async run(): Promise<void> {
    const { ring, member, clusterState, pollReplicas } = this.#options;
    while (!this.#isStopped) {
      if (!member.canSend) {
        // Woken by the commit. A timer per batch would cost a tenth of this thread's CPU.
        await new Promise<void>((resolve) => this.#wake = resolve);
        continue;
      }
      if (!this.#hasUncommittedChanges && this.#queued.length === 0) {
        await ring.sleepAsync(NODE_TICK_MS, () => !ring.isEmpty || clusterState.isEverywhereWanted);
      }
      // With changes pending, the replicas are polled after the next commit instead.
      if (!this.#hasUncommittedChanges) pollReplicas();
      await this.#awaitMoreWrites();
      this.send();
      // The ring's first record is still being written by a worker, or copied by the batcher.
      if (member.canSend && this.#hasUncommittedChanges) {
        await sleep(0);
      }
    }
  }

  /** Delays a small batch, since each one costs three syncs however small it is. */
  async #awaitMoreWrites(): Promise<void> {
    const { ring, batcher, clusterState } = this.#options;
    const isDue = () => this.#queued.length > 0 || this.#batch !== null || batcher.hasFullBatch;
    if (ring.isEmpty || isDue() || this.#awaitedTail !== null) return;
    // While no reply waits, the delay only widens the window in which consistency level ONE can
    // lose writes.
    await clusterState.awaitWaitingReplies(1, this.#sentAtMs + BATCH_DELAY_MS - performance.now());
    if (isDue()) return;
    // The clients that were just answered are about to write again.
    await clusterState.awaitWaitingReplies(
      this.#repliesExpected,
      this.#gatherUntilMs - performance.now(),
    );
  }

  stop(): void {
    this.#isStopped = true;
    this.#wake();
  }

  /** Wakes the send loop. Call after each commit and on each tick. */
  resume(): void {
    this.#wake();
  }

  /** Appends a record after all current changes. Resolves to false if no longer primary. */
  append(record: ControlRecord): Promise<boolean> {
    const { member, ring, batcher } = this.#options;
    if (member.role !== "primary") return Promise.resolve(false);
    return new Promise((resolve) => {
      this.#queued.push({ ...record, resolve, tail: ring.tail, queuedTotal: batcher.queuedTotal });
      this.send();
    });
  }

  /** Resolves to true once all current changes, and then a new record, are committed. */
  flush(): Promise<boolean> {
    return this.append({ kind: FRAME_RECORDS, text: "" });
  }

  /** Passes the committed batch or record to `apply`. Both are null for a mandate renewal. */
  commit(apply: (batch: PendingBatch | null, record: ControlRecord | null) => void): void {
    const batch = this.#batch, record = this.#record;
    this.#batch = this.#record = null;
    this.#committedAtMs = performance.now();
    this.#repliesExpected = this.#repliesInFlight + this.#options.clusterState.waitingReplies;
    this.#gatherUntilMs = this.#committedAtMs +
      Math.min(REGROUP_MS_MAX, this.#committedAtMs - this.#sentAtMs);
    apply(batch, record);
    if (record !== null && "resolve" in record) record.resolve(true);
  }

  /** Fails all waiting records. Returns whether anything is uncommitted. */
  stepDown(): boolean {
    const record = this.#record;
    for (const { resolve } of this.#queued.splice(0)) resolve(false);
    if (record !== null && "resolve" in record) record.resolve(false);
    this.#urgent.length = this.#oldestMs = 0;
    this.#nextOldest = this.#awaitedTail = null;
    return record !== null && record.text !== "" || this.#hasUncommittedChanges;
  }

  dropInFlight(): void {
    this.#batch = this.#record = null;
  }

  /** Discards all uncommitted changes. */
  reset(): void {
    this.#options.batcher.discard();
    this.dropInFlight();
  }

  /** Sends the next batch, if the log is ready for one and there is a reason to. */
  send(): void {
    const { member, clock, expiryHoldMs } = this.#options;
    if (!member.canSend || this.#isStopped) return;
    this.#chooseNext();
    const batch = this.#batch, record = this.#record;
    if (batch === null && record === null && performance.now() - this.#sentAtMs < RENEW_MS) return;
    const clockMs = clock.nowMs();
    this.mandateClockMs = clockMs + MANDATE_MS;
    const header = {
      ...member.next,
      kind: record?.kind ?? batch?.kind ?? FRAME_RECORDS,
      groups: batch?.groups ?? 0,
      oldestMs: toWallMs(Math.min(this.#oldestMs, expiryHoldMs())),
      clockMs: toWallMs(clockMs) + MANDATE_MS,
    };
    const bytes = record !== null
      ? encodeText(header, record.text)
      : batch?.bytes ?? encodeEmpty(header);
    if (batch !== null) writeBatchHeader(bytes, header);
    this.#sentAtMs = performance.now();
    member.send(bytes, this.#sentAtMs);
  }

  /** Selects the next control record or batch, unless an uncommitted one must be sent again. */
  #chooseNext(): void {
    if (this.#batch !== null || this.#record !== null) return;
    const { ring, batcher, clusterState, takeUrgent } = this.#options;
    // The order of these reads matters. A worker publishes its clock and any catalog change before
    // it appends to the ring, and registers a waiting reply afterwards.
    const replies = clusterState.takeWaitingReplies(), oldestMs = clusterState.slots.oldestClockMs;
    const end = ring.tail, awaited = replies > 0 ? end : this.#awaitedTail;
    this.#nextOldest ??= { ms: oldestMs, tail: end };
    this.#urgent.push(...takeUrgent());
    this.#record = batcher.isMidRecord ? null : this.#urgent.shift() ?? this.#takeQueued();
    if (this.#record === null) this.#batch = batcher.next(end);
    this.#repliesInFlight = this.#batch === null ? 0 : replies;
    this.#awaitedTail = awaited !== null && ((awaited - ring.head) | 0) > 0 ? awaited : null;
    const cursor = this.#batch?.cursor ?? ring.synced;
    if (((cursor - this.#nextOldest.tail) | 0) < 0) return;
    this.#oldestMs = this.#nextOldest.ms;
    this.#nextOldest = null;
  }

  #takeQueued(): QueuedRecord | null {
    const { ring, batcher } = this.#options, next = this.#queued.at(0);
    if (next === undefined || batcher.takenTotal < next.queuedTotal) return null;
    return ring.isSynced(next.tail) ? this.#queued.shift()! : null;
  }
}
