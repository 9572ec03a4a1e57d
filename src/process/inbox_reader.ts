// Dispatches the messages of a worker's inbox, in short time slices so that clients are served too.
import { type Inbox, LAST_PART, PART, WITHDRAWN } from "./inbox.ts";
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

export class InboxReader {
  readonly #inbox: Inbox;
  readonly #yieldToEventLoop: () => Promise<void>;
  readonly #listeners: (MessageListener | undefined)[] = [];
  /** Frames not yet dispatched, from `#at` to `#end`. Allocated on first use. */
  #frames: Uint8Array<ArrayBuffer> | null = null;
  #words = new DataView(new ArrayBuffer(0));
  #at = 0;
  #end = 0;
  /** The first parts of long messages, by sender. */
  readonly #parts = new Map<number, Uint8Array<ArrayBuffer>[]>();
  #isClosed = false;

  /** `yieldToEventLoop` resolves once the worker's ready sockets have been served. */
  constructor(inbox: Inbox, yieldToEventLoop: () => Promise<void>) {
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
      if (this.#dispatchSlice()) await this.#yieldToEventLoop();
      else await this.#inbox.filled();
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#inbox.wakeReader();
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
      const whole = joinBytes([...this.#parts.get(sender)!, this.#frames!.subarray(start, end)]);
      this.#parts.delete(sender);
      this.#listeners[topic]?.(whole, 0, whole.length, sender);
    } else this.#listeners[topic]?.(this.#frames!, start, end, sender);
  }
}
