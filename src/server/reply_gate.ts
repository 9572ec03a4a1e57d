// Holds replies back until what they tell of is on disk, for all connections of a worker; knows no socket.
//
// Invariant under `always`: a reply goes out only when everything that was in the ring as its batch ended is
// synced, its own writes and those of others that it may have read. One wait serves all connections.
import {
  CONSISTENCY_ALL,
  CONSISTENCY_ONE,
  CONSISTENCY_QUORUM,
  CONSISTENCY_STRONG,
  type Session,
} from "../session.ts";
import { FSYNC_ALWAYS } from "../wal/wal_state.ts";
import type { Ring } from "../wal/ring.ts";
import type { ReplyHold } from "./tcp/output_queue.ts";
import { awaitInRuntime } from "../runtime/runtime_work.ts";

/** The replies of this batch must not be sent: the log failed while it ran. No place in the ring has this number. */
const LOST = NaN;
/** A wait is looked after this often even if nobody wakes it. */
const WAIT_MS = 1000;

/** Who writes the log in this thread while that is faster than to wake another. */
interface LogInPlace {
  readonly isFast: boolean;
  /** Writes and syncs what is in the ring; false if somebody else does. */
  write(): boolean;
}

/** Added to a place in the ring where the replicas have to have come to it, too. */
const EVERYWHERE = 2 ** 32;
const IS_EVERYWHERE = 2 ** 31;

/** What waits: a connection's queue, or a promise. */
interface Waiter {
  /** The log went on; gives whether there is still something to wait for. */
  resume(): boolean;
  /** The log failed: what waits must never be told. */
  abandon(): void;
}

/** What a reply is judged by beside the log. */
type Asker = Pick<Session, "consistency">;

/** In a cluster: what this node knows of its group. */
interface Lease {
  /** Whether it may answer from memory, because no other leads. */
  readonly isHeld: boolean;
  /** Commands are refused, so that their errors wait for nothing. */
  readonly isPaused: boolean;
  /** Whether all replicas have what was in the ring before this place. */
  isEverywhere(cursor: number): boolean;
  /** Has them asked with the next record of the group's log. */
  wantEverywhere(): void;
  /** Ends the delay of the next batch. */
  noteWaitingReply(): void;
  /** Changes whenever the log has taken something, or a replica applied it. */
  readonly progress: number;
  progressed(seen: number, timeoutMs: number): Promise<void>;
}

export class ReplyGate implements ReplyHold {
  readonly #ring: Ring;
  readonly #inPlace: LogInPlace | null;
  readonly #lease: Lease | null;
  /** What replies in a cluster wait for where the session has not chosen. */
  readonly #usualLevel: number;
  /** Resolves once the clients that were ready have been served. */
  readonly #endOfRound: () => Promise<void>;
  /** Groups that this worker has put into the ring. */
  readonly #published: () => number;
  /** Connections with replies that wait, and how often the log had failed before those were made. */
  readonly #waiting = new Map<Waiter, number>();
  #isRunning = false;
  #publishedAtBegin = 0;
  #failuresAtBegin = 0;
  #wasPaused = false;

  constructor(
    ring: Ring,
    published: () => number,
    inPlace: LogInPlace | null = null,
    lease: Lease | null = null,
    usualLevel = CONSISTENCY_QUORUM,
    endOfRound: (() => Promise<void>) | null = null,
  ) {
    this.#endOfRound = endOfRound ?? (() => new Promise((resolve) => setImmediate(resolve)));
    this.#usualLevel = usualLevel;
    this.#lease = lease;
    this.#ring = ring;
    this.#inPlace = inPlace;
    this.#published = published;
  }

  /** A connection begins to run what it has read. */
  begin(): void {
    this.#publishedAtBegin = this.#published();
    this.#failuresAtBegin = this.#ring.failures;
    if (this.#lease !== null) this.#wasPaused = this.#lease.isPaused;
  }

  /** What the session's replies since `begin()` wait for: a place in the ring, null for nothing, or that they are lost. */
  judge({ consistency }: Asker): number | null {
    const ring = this.#ring, lease = this.#lease;
    if (lease !== null) {
      const cursor = this.#judgeInGroup(lease, consistency?.take() ?? this.#usualLevel);
      if (cursor !== null) lease.noteWaitingReply();
      return cursor;
    }
    if (ring.fsync !== FSYNC_ALWAYS) return null;
    if (ring.isFailed || ring.failures !== this.#failuresAtBegin) {
      return this.#published() === this.#publishedAtBegin ? null : LOST;
    }
    const tail = ring.tail;
    return ring.isSynced(tail) ? null : tail;
  }

  #judgeInGroup(lease: Lease, level: number): number | null {
    const ring = this.#ring;
    if (level === CONSISTENCY_ONE || this.#wasPaused && lease.isPaused) return null;
    // The node has stopped to lead meanwhile: what was read may be a change that no other has.
    if (ring.failures !== this.#failuresAtBegin) return LOST;
    if (ring.isFailed) return this.#published() === this.#publishedAtBegin ? null : LOST;
    // An append that is sent from now on shows whether the node still leads.
    if (asksFor(level, CONSISTENCY_STRONG) || !lease.isHeld) ring.mark();
    const tail = ring.tail;
    if (!asksFor(level, CONSISTENCY_ALL)) return ring.isSynced(tail) ? null : tail;
    if (lease.isEverywhere(tail)) return null;
    lease.wantEverywhere();
    // Asked with a record that there would not be.
    if (ring.isSynced(tail)) ring.mark();
    return tail + EVERYWHERE;
  }

  isReached(cursor: number): boolean {
    return cursor < IS_EVERYWHERE
      ? this.#ring.isSynced(cursor)
      : this.#lease!.isEverywhere(cursor | 0);
  }

  /** Called while a batch's replies are taken: those of the queue wait from now on. */
  wait(queue: Waiter): void {
    if (!this.#waiting.has(queue)) this.#waiting.set(queue, this.#failuresAtBegin);
    if (!this.#isRunning) void this.#run();
  }

  /** For the place that `judge()` gave a moment ago: true once it is on disk, false if the log failed before. */
  until(cursor: number): Promise<boolean> {
    return new Promise((resolve) => {
      this.wait({
        resume: () => {
          const isReached = this.isReached(cursor);
          if (isReached) resolve(true);
          return !isReached;
        },
        abandon: () => resolve(false),
      });
    });
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    const ring = this.#ring, lease = this.#lease;
    while (this.#waiting.size > 0) {
      const seen = lease?.progress ?? ring.synced, failures = ring.failures;
      for (const [queue, failuresBefore] of this.#waiting) {
        // Even if the log works again: what was in the ring then went nowhere.
        if (failures !== failuresBefore) queue.abandon();
        else if (queue.resume()) continue;
        this.#waiting.delete(queue);
      }
      const isSame = (lease?.progress ?? ring.synced) === seen && ring.failures === failures;
      if (this.#waiting.size === 0 || !isSame) continue;
      if (lease !== null) await awaitInRuntime(lease.progressed(seen, WAIT_MS));
      else if (!await this.#writeInPlace()) await awaitInRuntime(ring.syncedChanged(seen, WAIT_MS));
    }
    this.#isRunning = false;
  }

  /** Writes what all connections have put into the ring in this turn of the event loop; false if another thread does. */
  async #writeInPlace(): Promise<boolean> {
    const inPlace = this.#inPlace;
    if (inPlace === null) return false;
    if (inPlace.isFast) {
      await this.#endOfRound();
      return inPlace.write();
    }
    // It was fast a moment ago, when nobody was woken.
    this.#ring.wake();
    return false;
  }
}

/** Levels of several commands may be in one. */
function asksFor(level: number, part: number): boolean {
  return (level & part) === part;
}
