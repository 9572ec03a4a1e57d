// A primary's write path: sends the ring's contents, slot records and lease renewals to the
// replication log, one batch at a time.
import { type Clock, toWallMs } from "../clock.ts";
import { LEASE_MS, NODE_TICK_MS, RENEW_MS, REPLICA_EXPIRY_MS } from "../limits.ts";
import { FRAME_GROUPS } from "../wal/files/frame.ts";
import type { Ring } from "../wal/ring.ts";
import type { SlotRecord } from "./migration/slot_table.ts";
import {
  BATCH_PART,
  BATCH_SLOTS,
  encodeEmpty,
  encodeText,
  writeBatchHeader,
} from "./replication/batch.ts";
import type { Batcher, PendingBatch } from "./replication/batcher.ts";
import type { GroupMember } from "./replication/group_member.ts";

/** A slot record that waits for its commit. */
export interface SlotChange {
  readonly record: SlotRecord;
  /** The ring's tail when it was queued. Everything before it is committed first. */
  readonly tail: number;
  readonly resolve: (isCommitted: boolean) => void;
}

export class BatchSender {
  /** When the lease of the last batch sent ends, by the store's clock. */
  leaseClockMs = 0;

  readonly #member: GroupMember;
  readonly #batcher: Batcher;
  readonly #ring: Ring;
  readonly #clock: Clock;
  readonly #queuedChanges: SlotChange[] = [];
  /** What is being sent and is not committed yet; at most one of the two. */
  #change: SlotChange | null = null;
  #batch: PendingBatch | null = null;
  #sentAtMs = -Infinity;
  #wake: () => void = () => {};
  #isStopped = false;

  constructor(member: GroupMember, batcher: Batcher, ring: Ring, clock: Clock) {
    this.#member = member;
    this.#batcher = batcher;
    this.#ring = ring;
    this.#clock = clock;
  }

  /** Whether all of the ring is committed, and nothing is in flight. */
  get isDrained(): boolean {
    return this.#member.canSend && this.#batch === null && this.#ring.isEmpty;
  }

  /** Whether only some parts of a WAL record are committed. */
  get isMidRecord(): boolean {
    return this.#batcher.isMidRecord || this.#batch?.kind === BATCH_PART;
  }

  /** Sends whatever arrives in the ring, until `stop()`. */
  async run(): Promise<void> {
    const ring = this.#ring, member = this.#member;
    while (!this.#isStopped) {
      await ring.slept(NODE_TICK_MS, () => !ring.isEmpty && member.canSend);
      this.send();
      if (ring.isEmpty || member.role !== "primary") continue;
      // Woken by the commit. A timer per batch would cost a tenth of this thread's CPU.
      await new Promise<void>((resolve) => this.#wake = resolve);
    }
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Call after each commit and on each tick. */
  resume(): void {
    this.send();
    this.#wake();
  }

  /** Appends a slot record after all current changes. Resolves to false if no longer primary. */
  appendSlotRecord(record: SlotRecord): Promise<boolean> {
    if (this.#member.role !== "primary") return Promise.resolve(false);
    return new Promise((resolve) => {
      this.#queuedChanges.push({ record, resolve, tail: this.#ring.tail });
      this.send();
    });
  }

  /** Returns what the last batch held, and forgets it. Both are null for a lease renewal. */
  takeCommitted(): { readonly batch: PendingBatch | null; readonly change: SlotChange | null } {
    const committed = { batch: this.#batch, change: this.#change };
    this.#batch = this.#change = null;
    return committed;
  }

  /** Fails all waiting slot records. Returns whether anything is uncommitted. */
  stepDown(): boolean {
    for (const { resolve } of this.#queuedChanges.splice(0)) resolve(false);
    this.#change?.resolve(false);
    const batcher = this.#batcher;
    return this.#change !== null || this.#batch !== null || !this.#ring.isEmpty ||
      batcher.insertedCount > 0 || batcher.isMidRecord;
  }

  /** Forgets the batch in flight. */
  dropBatch(): void {
    this.#batch = null;
  }

  /** Forgets all uncommitted changes of keys. */
  discardChanges(): void {
    this.#batcher.discard();
    this.#batch = null;
  }

  /** Forgets everything uncommitted, before the store is reloaded. */
  reset(): void {
    this.discardChanges();
    this.#change = null;
  }

  /** Sends the next batch, if the log is ready for one and there is a reason to. */
  send(): void {
    const member = this.#member;
    if (!member.canSend || this.#isStopped) return;
    this.#chooseNext();
    const batch = this.#batch, change = this.#change;
    if (batch === null && change === null && performance.now() - this.#sentAtMs < RENEW_MS) return;
    const clockMs = this.#clock.nowMs(), wallMs = toWallMs(clockMs);
    this.leaseClockMs = clockMs + LEASE_MS;
    const header = {
      ...member.next,
      kind: batch?.kind ?? FRAME_GROUPS,
      groups: batch?.groups ?? 0,
      oldestMs: wallMs - REPLICA_EXPIRY_MS,
      clockMs: wallMs + LEASE_MS,
    };
    const bytes = change !== null
      ? encodeText({ ...header, kind: BATCH_SLOTS }, JSON.stringify(change.record))
      : batch?.bytes ?? encodeEmpty(header);
    if (batch !== null) writeBatchHeader(bytes, header);
    this.#sentAtMs = performance.now();
    member.send(bytes, this.#sentAtMs);
  }

  /** An uncommitted batch or slot record is sent again before anything else. */
  #chooseNext(): void {
    if (this.#batch !== null || this.#change !== null) return;
    const batcher = this.#batcher, next = this.#queuedChanges.at(0);
    const isAtBoundary = !batcher.isMidRecord && batcher.insertedCount === 0;
    if (next !== undefined && isAtBoundary && this.#ring.isSynced(next.tail)) {
      this.#change = this.#queuedChanges.shift()!;
    } else this.#batch = batcher.next();
  }
}
