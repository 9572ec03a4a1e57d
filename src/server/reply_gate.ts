// Holds a worker's replies back until the changes that they depend on are durable.
//
// Invariant under `always`: a reply is sent only when everything that was in the ring at the end of
// its batch is synced. That covers the batch's own writes, and other clients' writes that the batch
// may have read. One wait serves all connections. In a cluster, a batch that has only read keys
// without uncommitted writes does not wait. The other fsync policies use the `WriteGate`.
import {
  CONSISTENCY_ALL,
  CONSISTENCY_ONE,
  CONSISTENCY_QUORUM,
  CONSISTENCY_STRONG,
  type Session,
} from "../session.ts";
import type { ReadDependencies } from "../engine/router.ts";
import { FSYNC_ALWAYS } from "../wal/wal_state.ts";
import type { Ring } from "../wal/ring.ts";
import type { ReplyHold } from "./tcp/output_queue.ts";
import { RESOLVED } from "../runtime/microtask_call.ts";
import { awaitInRuntime } from "../runtime/runtime_work.ts";
import { isWriteTicket, WriteGate } from "./write_gate.ts";

/** A pseudo WAL position for a batch during which the WAL failed. Its replies must not be sent. */
const LOST = NaN;
/** Waiters are rechecked at this interval even without a wake-up. */
const WAIT_MS = 1000;

/** Writes the WAL from this thread, while that is faster than waking the WAL thread. */
interface LogInPlace {
  /** Writes and syncs the ring's contents. Returns false if it leaves that to another thread. */
  write(): boolean;
  /** Writes the ring's contents without a sync, or has the WAL thread do so. */
  append(): void;
}

/** An offset that is added to a ring position to mark that all replicas must reach it too. */
const ALL_REPLICAS_OFFSET = 2 ** 32;
/** The lowest position that includes that offset, since a ring position is a signed int32. */
const ALL_REPLICAS_POSITION_MIN = 2 ** 31;

/** Something that waits for the WAL: a connection's output queue, or a promise from `until()`. */
interface Waiter {
  /** Called when the WAL has advanced. Returns whether the waiter must keep waiting. */
  resume(): boolean;
  /** Called when the WAL has failed. The held replies must never be sent. */
  abandon(): void;
}

type Requester = Pick<Session, "consistency">;

/** In a cluster: the primary's mandate and replication progress. */
interface Mandate {
  /** Whether this node may answer from memory, because no other can be the primary. */
  readonly isHeld: boolean;
  /** Whether the node is rejecting commands. Their error replies need not wait. */
  readonly isPaused: boolean;
  /** Whether all replicas have applied the ring up to `cursor`. */
  isOnAllReplicas(cursor: number): boolean;
  /** Asks the replicas to acknowledge the next record of the replication log. */
  requestReplicaProgress(): void;
  /** Reports that a reply waits, which ends the delay before the next commit. */
  noteWaitingReply(): void;
  /** Changes whenever the replication log commits a record or a replica applies one. */
  readonly progress: number;
  progressed(seen: number, timeoutMs: number): Promise<void>;
}

export class ReplyGate implements ReplyHold {
  /**
   * Finds the reads that show only committed data. If null, every reply waits for the whole ring.
   */
  readonly #reads: ReadDependencies | null;
  readonly #ring: Ring;
  readonly #inPlace: LogInPlace | null;
  readonly #writes: WriteGate;
  readonly #mandate: Mandate | null;
  /** The consistency level of sessions that have not chosen one. */
  readonly #defaultLevel: number;
  /** Resolves once the clients that were ready have been served. */
  readonly #endOfRound: () => Promise<void>;
  /** Returns the number of records that this worker has published to the ring. */
  readonly #published: () => number;
  /** Each waiter, with the WAL's failure count from before its replies were produced. */
  readonly #waiting = new Map<Waiter, number>();
  #isRunning = false;
  #publishedAtBegin = 0;
  #failuresAtBegin = 0;
  #wasPaused = false;
  /** The WAL position that `scheduleSync()` has yet to see synced, or null. */
  #scheduledTo: number | null = null;

  constructor(
    ring: Ring,
    published: () => number,
    inPlace: LogInPlace | null = null,
    mandate: Mandate | null = null,
    defaultLevel = CONSISTENCY_QUORUM,
    endOfRound: (() => Promise<void>) | null = null,
    reads: ReadDependencies | null = null,
  ) {
    this.#reads = reads;
    this.#endOfRound = endOfRound ?? (() => new Promise((resolve) => setImmediate(resolve)));
    this.#defaultLevel = defaultLevel;
    this.#mandate = mandate;
    this.#ring = ring;
    this.#inPlace = inPlace;
    this.#writes = new WriteGate(ring, () => inPlace?.append());
    this.#published = published;
  }

  /** Called before a connection runs its requests. */
  begin(): void {
    this.#publishedAtBegin = this.#published();
    this.#failuresAtBegin = this.#ring.failures;
    this.#reads?.begin();
    if (this.#mandate !== null) this.#wasPaused = this.#mandate.isPaused;
  }

  /**
   * Returns the WAL position that must be durable before the replies since `begin()` are sent.
   * Returns null if they need not wait, or LOST if their writes may have been lost.
   * `hasWaited` is for a command that ended during a wait, where any thread may have logged it.
   */
  judge(requester: Requester, hasWaited = false): number | null {
    const ring = this.#ring, mandate = this.#mandate;
    if (mandate !== null) {
      const level = requester.consistency?.take() ?? this.#defaultLevel;
      const cursor = this.#judgeInGroup(mandate, level, requester);
      if (cursor !== null) mandate.noteWaitingReply();
      return cursor;
    }
    if (ring.fsync !== FSYNC_ALWAYS) {
      const mayHaveWritten = hasWaited || this.#published() !== this.#publishedAtBegin;
      return mayHaveWritten && !ring.isEmpty ? this.#writes.ticket : null;
    }
    if (ring.isFailed || ring.failures !== this.#failuresAtBegin) {
      return this.#published() === this.#publishedAtBegin ? null : LOST;
    }
    const tail = ring.tail;
    return ring.isSynced(tail) ? null : tail;
  }

  /** Judges a pushed message. It may interrupt another client's batch, whose writes still count. */
  judgeMessage(requester: Requester): number | null {
    const publishedAtBegin = this.#publishedAtBegin;
    this.begin();
    const cursor = this.judge(requester);
    this.#publishedAtBegin = publishedAtBegin;
    return cursor;
  }

  #judgeInGroup(mandate: Mandate, level: number, requester: Requester): number | null {
    const ring = this.#ring;
    if (level === CONSISTENCY_ONE || this.#wasPaused && mandate.isPaused) return null;
    // The node is no longer the primary, so the batch may have read an uncommitted change.
    if (ring.failures !== this.#failuresAtBegin) return LOST;
    if (ring.isFailed) return this.#published() === this.#publishedAtBegin ? null : LOST;
    // At level STRONG, or without a mandate, append a marker to the ring. Its commit proves that
    // the node is still the primary.
    if (includesLevel(level, CONSISTENCY_STRONG) || !mandate.isHeld) ring.mark();
    else if (!includesLevel(level, CONSISTENCY_ALL) && this.#hasReadCommitted(requester)) {
      return null;
    }
    const tail = ring.tail;
    if (!includesLevel(level, CONSISTENCY_ALL)) return ring.isSynced(tail) ? null : tail;
    if (mandate.isOnAllReplicas(tail)) return null;
    mandate.requestReplicaProgress();
    // The request for acknowledgements travels with a record, so add one if none is pending.
    if (ring.isSynced(tail)) ring.mark();
    return tail + ALL_REPLICAS_OFFSET;
  }

  /**
   * Whether the batch has written nothing and has read only committed data. Even a read command may
   * write, when a cache rule extends its key's TTL.
   */
  #hasReadCommitted(requester: Requester): boolean {
    return this.#published() === this.#publishedAtBegin &&
      this.#reads?.isCommitted(requester) === true;
  }

  isReached(cursor: number): boolean {
    if (isWriteTicket(cursor)) return this.#writes.isReached(cursor);
    return cursor < ALL_REPLICAS_POSITION_MIN
      ? this.#ring.isSynced(cursor)
      : this.#mandate!.isOnAllReplicas(cursor | 0);
  }

  /** Registers a queue with held replies. Called while a batch's replies are being queued. */
  wait(queue: Waiter, cursor: number): void {
    if (isWriteTicket(cursor)) return this.#writes.wait(queue);
    if (!this.#waiting.has(queue)) this.#waiting.set(queue, this.#failuresAtBegin);
    if (!this.#isRunning) void this.#run();
  }

  /**
   * Waits for a position from `judge()`. Resolves to true once it is reached, or false if the WAL
   * fails.
   */
  until(cursor: number): Promise<boolean> {
    return new Promise((resolve) => {
      this.wait({
        resume: () => {
          const isReached = this.isReached(cursor);
          if (isReached) resolve(true);
          return !isReached;
        },
        abandon: () => resolve(false),
      }, cursor);
    });
  }

  /**
   * Ensures that the published records are synced, whether or not a reply waits for them. Held
   * replies start that sync once all ready clients are served, because waking the WAL thread for
   * the first would split their writes over many syncs. Returns false, and leaves the waking to the
   * caller, unless the WAL is on disk and the policy is `always`.
   */
  scheduleSync(): boolean {
    if (this.#inPlace === null || this.#ring.fsync !== FSYNC_ALWAYS) return false;
    if (this.#scheduledTo === null) void RESOLVED.then(this.#wakeUnlessHeld);
    this.#scheduledTo = this.#ring.tail;
    return true;
  }

  /** Leaves the scheduled records to the WAL thread, once no held reply can start their sync. */
  readonly #wakeUnlessHeld = (): void => {
    if (this.#isRunning || this.#scheduledTo === null) return;
    if (!this.#ring.isSynced(this.#scheduledTo)) this.#ring.wake();
    this.#scheduledTo = null;
  };

  async #run(): Promise<void> {
    this.#isRunning = true;
    const ring = this.#ring, mandate = this.#mandate;
    while (this.#waiting.size > 0) {
      const seen = mandate?.progress ?? ring.synced, failures = ring.failures;
      for (const [queue, failuresBefore] of this.#waiting) {
        // Even if the WAL has recovered, the ring's contents at the failure were lost.
        if (failures !== failuresBefore) queue.abandon();
        else if (queue.resume()) continue;
        this.#waiting.delete(queue);
      }
      const isSame = (mandate?.progress ?? ring.synced) === seen && ring.failures === failures;
      if (this.#waiting.size === 0 || !isSame) continue;
      if (mandate !== null) await awaitInRuntime(mandate.progressed(seen, WAIT_MS));
      else if (!await this.#writeInPlace()) await awaitInRuntime(ring.syncedChanged(seen, WAIT_MS));
    }
    this.#isRunning = false;
    this.#wakeUnlessHeld();
  }

  /** Writes the records of this event loop iteration. Returns false if another thread will. */
  async #writeInPlace(): Promise<boolean> {
    const inPlace = this.#inPlace;
    if (inPlace === null) return false;
    await this.#endOfRound();
    return inPlace.write();
  }
}

/**
 * Whether the consistency level has all bits of `part`. `level` may be the union of the levels of
 * several commands.
 */
function includesLevel(level: number, part: number): boolean {
  return (level & part) === part;
}
