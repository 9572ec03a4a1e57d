// A command that cannot finish now, and the kinds of things that it can wait for.
//
// A handler or admission creates a `Wait`, and `Engine.run()` returns it. The client's later
// commands stay unread until `done` resolves. The creator calls `end()` when the awaited event
// happens. Everything else (a timeout, CLIENT UNBLOCK, a disconnect, a slot migration) calls
// `cancel()`.
//
// To add a kind of wait:
//   1. Choose a `WaitKind` below, or add one.
//   2. Create the wait with `Wait.forReply()` or `Wait.toRetry()`. Assign it to `c.wait` in a
//      handler, or return it from `Admission.admit()`. For a plain promise, `c.park()` and
//      `c.parkBefore()` do this.
//   3. Release resources in `onEnd()`, which runs exactly once however the wait ends.
// Nothing may wait while `c.isInTransaction`, and the context serves other commands as soon as the
// handler returns.
import type { ReplyWriter } from "../../protocol/reply_writer.ts";

/** Writes the reply of a command that has waited. */
export type Finish = (reply: ReplyWriter) => void;

export interface WaitKind {
  /** Whether the client counts in `blocked_clients`. */
  readonly isBlocked: boolean;
  /**
   * Whether a promise may end the wait. The JavaScript event loop must then run, because the native
   * event loop notices only timers and inbox messages.
   */
  readonly needsRuntime: boolean;
  /**
   * What happens when a TCP client stops sending, by a disconnect or a half-close, which look the
   * same.
   * - `unwatched`: the wait is short, so the socket is not read meanwhile.
   * - `continue`: the command is still answered. A connection reset cancels it.
   * - `time out`: the same, but `onTimeout` replies after a second.
   * - `retry`: the command runs again at once. This also happens when more requests arrive.
   * - `close`: the command is cancelled and the connection closes.
   * - `refuse`: the same, after an error that says so.
   */
  readonly atInputEnd: "unwatched" | "continue" | "time out" | "retry" | "close" | "refuse";
}

/**
 * A wait for work in this thread, another thread or another node: a long scan, loading code, a
 * forwarded command, or a yield to other clients.
 */
export const WORK: WaitKind = { isBlocked: false, needsRuntime: true, atInputEnd: "unwatched" };
/** A wait for a forwarded command that has taken the next commands of its pipeline along. */
export const PIPELINE: WaitKind = { ...WORK };
/** A wait for the time slices of a search or a read of rows, which ends if its client has left. */
export const QUERY: WaitKind = { isBlocked: false, needsRuntime: true, atInputEnd: "continue" };
/** A wait for values from the disk cache, whose reads wake the native event loop themselves. */
export const DISK: WaitKind = { isBlocked: false, needsRuntime: false, atInputEnd: "unwatched" };
/** A wait for memory, WAL space, or the end of a slot's handover. */
export const RESOURCE: WaitKind = { isBlocked: false, needsRuntime: true, atInputEnd: "continue" };
/** A wait for the end of CLIENT PAUSE. */
export const PAUSE: WaitKind = { isBlocked: true, needsRuntime: false, atInputEnd: "refuse" };
/** A wait for the end of a cluster's switch-over, which is short and must lose no command. */
export const SWITCH_OVER: WaitKind = { ...PAUSE, atInputEnd: "continue" };
/** A wait for replicas or the disk, in WAIT and WAITAOF. */
export const SYNC: WaitKind = { isBlocked: true, needsRuntime: true, atInputEnd: "time out" };
/** A wait for a value that another client computes under a `coalesce` rule. */
export const COALESCED: WaitKind = { isBlocked: true, needsRuntime: false, atInputEnd: "retry" };
/** A wait for a key to change, in BLPOP, XREAD, GETLEASE and similar commands. */
export const KEYS: WaitKind = { isBlocked: true, needsRuntime: false, atInputEnd: "close" };

/** The longest delay that `setTimeout()` accepts. A longer timeout uses several timers in turn. */
const TIMER_MS_MAX = 2 ** 31 - 1;

function rethrowInReply(error: unknown): Finish {
  return () => {
    throw error;
  };
}

export class Wait {
  /** Resolves when the wait has ended. Never rejects. */
  readonly done: Promise<void>;
  isOver = false;
  /** The function that writes the reply once the wait has ended, or null if there is no reply. */
  finish: Finish | null = null;
  /** Writes the reply after a timeout. CLIENT UNBLOCK ends only waits for which this is set. */
  onTimeout: Finish | null = null;
  /**
   * Called by `cancel()` to claim the right to end the wait. Returns false if another thread has
   * already produced the result, which `end()` will then deliver.
   */
  claim: (() => boolean) | null = null;
  /** Returns the reply for a task that has failed. By default, writing it throws the error. */
  onFailure = rethrowInReply;

  #resolve!: () => void;
  readonly #listeners: (() => void)[] = [];
  #timer: ReturnType<typeof setTimeout> | undefined;
  #timesOutAtMs = Infinity;

  private constructor(
    readonly kind: WaitKind,
    /** True if the command has not run, and is admitted again after the wait. */
    readonly isRetry: boolean,
  ) {
    this.done = new Promise((resolve) => this.#resolve = resolve);
  }

  /** Creates a wait for a command that has run. Its reply comes from `task` or `end()`. */
  static forReply(kind: WaitKind, task?: Promise<Finish | void>): Wait {
    return new Wait(kind, false).#follow(task);
  }

  /**
   * Creates a wait for a command that has changed nothing yet. The command runs again after `task`
   * resolves or `end()` is called.
   */
  static toRetry(kind: WaitKind, task?: Promise<unknown>): Wait {
    return new Wait(kind, true).#follow(task);
  }

  #follow(task: Promise<unknown> | undefined): this {
    task?.then(
      (finish) => this.end(this.isRetry ? null : finish as Finish | undefined),
      (error) => this.end(this.onFailure(error)),
    );
    return this;
  }

  /** Ends the wait with its result. Does nothing if it is over. */
  end(finish: Finish | null = null): void {
    if (this.isOver) return;
    this.isOver = true;
    this.finish = finish;
    clearTimeout(this.#timer);
    for (const listener of this.#listeners) listener();
    this.#resolve();
  }

  /**
   * Ends the wait early, optionally with a reply. Returns false if it is over, or its result is in
   * flight.
   */
  cancel(finish: Finish | null = null): boolean {
    if (this.isOver || this.claim?.() === false) return false;
    this.end(finish);
    return true;
  }

  /** Calls `listener` when the wait ends, before the command continues. */
  onEnd(listener: () => void): void {
    this.#listeners.push(listener);
  }

  get hasTimeout(): boolean {
    return this.#timesOutAtMs !== Infinity;
  }

  /** Sets a timeout of `ms`, unless an earlier one is set. `onTimeout` then writes the reply. */
  limit(ms: number): void {
    const atMs = performance.now() + ms;
    if (this.isOver || atMs >= this.#timesOutAtMs) return;
    this.#timesOutAtMs = atMs;
    this.#startTimer();
  }

  #startTimer(): void {
    const leftMs = this.#timesOutAtMs - performance.now();
    clearTimeout(this.#timer);
    this.#timer = leftMs > TIMER_MS_MAX
      ? setTimeout(() => this.#startTimer(), TIMER_MS_MAX)
      : setTimeout(() => this.cancel(this.onTimeout), Math.max(0, Math.ceil(leftMs)));
  }
}
