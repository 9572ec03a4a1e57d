// Dispatches the messages of a worker's inbox, in short time slices so that clients are served too.
import { type Inbox, LAST_PART, PART, UNIT_BYTES, WITHDRAWN } from "./inbox.ts";
import { joinBytes } from "../bytes/piecewise_bytes.ts";

/** The length of a time slice. */
const TURN_MS_MAX = 0.25;
/** Messages dispatched between clock reads. */
const MESSAGES_PER_CLOCK_READ = 32;

/** Receives `bytes[start..end]`, which are valid only during the call, and the sender's index. */
export type MessageListener = (
  bytes: Uint8Array<ArrayBuffer>,
  start: number,
  end: number,
  sender: number,
) => void;

/** A wait until all frames before `cursor` have been dispatched. */
interface Waiter {
  readonly cursor: number;
  readonly resolve: () => void;
}

export class InboxReader {
  readonly #inbox: Inbox;
  readonly #yieldToEventLoop: () => Promise<void>;
  readonly #free: (copy: Uint8Array) => void;
  readonly #listeners: (MessageListener | undefined)[] = [];
  /** Frames not yet dispatched, from `#at` to `#end`. Allocated on first use. */
  #frames: Uint8Array<ArrayBuffer> | null = null;
  #words = new DataView(new ArrayBuffer(0));
  #at = 0;
  #end = 0;
  /** The first parts of long messages, by sender. */
  readonly #parts = new Map<number, Uint8Array<ArrayBuffer>[]>();
  /** In the order of their cursors. A connection has at most one. */
  readonly #waiters: Waiter[] = [];
  /** Whether the last time slice ended before the inbox was empty. */
  #hasBacklog = false;
  #isClosed = false;

  /**
   * `yieldToEventLoop` resolves once the worker's ready sockets have been served. `free` receives the
   * copies of a long message after their use.
   */
  constructor(
    inbox: Inbox,
    yieldToEventLoop: () => Promise<void>,
    free: (copy: Uint8Array) => void = () => {},
  ) {
    this.#free = free;
    this.#inbox = inbox;
    this.#yieldToEventLoop = yieldToEventLoop;
  }

  /** Sets a topic's listener. Messages without a listener are dropped. */
  listen(topic: number, listener: MessageListener): void {
    this.#listeners[topic] = listener;
  }

  /** Dispatches messages until `close()`. */
  async run(): Promise<void> {
    while (!this.#isClosed) {
      this.#runSlice();
      if (this.#hasBacklog) await this.#yieldToEventLoop();
      else await this.#inbox.filled();
    }
  }

  /**
   * Dispatches the messages that have been posted so far, and returns false if some remain. A
   * backlog is left to `run()`, or each caller would add a time slice. Listeners must not call it.
   */
  catchUp(): boolean {
    const { tail } = this.#inbox;
    if (this.#hasReached(tail)) return true;
    if (!this.#hasBacklog) this.#runSlice();
    return this.#hasReached(tail);
  }

  /** After `catchUp()` has failed, resolves once the messages posted so far are dispatched. */
  caughtUp(): Promise<void> {
    return new Promise((resolve) => this.#waiters.push({ cursor: this.#inbox.tail, resolve }));
  }

  close(): void {
    this.#isClosed = true;
    this.#resolveWaiters();
    this.#inbox.wakeReader();
  }

  #hasReached(cursor: number): boolean {
    const dispatched = this.#inbox.head - (this.#end - this.#at) / UNIT_BYTES;
    return ((dispatched - cursor) | 0) >= 0 || this.#isClosed;
  }

  #runSlice(): void {
    this.#hasBacklog = this.#dispatchSlice();
    if (this.#waiters.length > 0) this.#resolveWaiters();
  }

  #resolveWaiters(): void {
    const waiters = this.#waiters;
    let count = 0;
    while (count < waiters.length && this.#hasReached(waiters[count].cursor)) count++;
    for (const { resolve } of waiters.splice(0, count)) resolve();
  }

  /** Dispatches for one time slice. Returns whether more messages may be waiting. */
  #dispatchSlice(): boolean {
    const untilMs = performance.now() + TURN_MS_MAX;
    do {
      for (let i = 0; i < MESSAGES_PER_CLOCK_READ; i++) {
        if (this.#at === this.#end && !this.#take()) return false;
        this.#dispatchOne();
      }
    } while (performance.now() < untilMs);
    return true;
  }

  #take(): boolean {
    if (this.#frames === null) {
      this.#frames = new Uint8Array(this.#inbox.frameBytesMax + 8);
      this.#words = new DataView(this.#frames.buffer);
    }
    this.#at = 0;
    return (this.#end = this.#inbox.take(this.#frames)) > 0;
  }

  #dispatchOne(): void {
    const first = this.#words.getInt32(this.#at, true);
    const second = this.#words.getInt32(this.#at + 4, true);
    const start = this.#at + 8, end = start + (first >>> 3), form = first >>> 1 & 3;
    const topic = second & 255, sender = second >>> 8;
    this.#at = (end + 7) & ~7;
    if (form === PART) {
      const parts = this.#parts.get(sender);
      const part = this.#frames!.slice(start, end);
      if (parts === undefined) this.#parts.set(sender, [part]);
      else parts.push(part);
    } else if (form === WITHDRAWN) this.#parts.delete(sender);
    else if (form === LAST_PART) {
      const parts = this.#parts.get(sender)!;
      const whole = joinBytes([...parts, this.#frames!.subarray(start, end)]);
      this.#parts.delete(sender);
      parts.forEach(this.#free);
      this.#listeners[topic]?.(whole, 0, whole.length, sender);
      this.#free(whole);
    } else this.#listeners[topic]?.(this.#frames!, start, end, sender);
  }
}
