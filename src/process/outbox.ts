// What a worker sends messages to other workers' inboxes with: space is reserved in all of them or in none, before any
// lock is taken, and a long message goes in parts; it must not know what the messages mean.
import { type Inbox, LAST_PART, PART, WHOLE, WITHDRAWN } from "./inbox.ts";

const NOTHING = new Uint8Array(0);

/**
 * The way of a message: `reserve()`, or `prepare()` where it may be long or may have to wait; then the caller takes
 * its locks, and for each inbox calls `post()` or `withdraw()` once. `send()` does all of it without a lock. A caller
 * that waits for each message before it begins the next one has them arrive in this order.
 */
export class Outbox {
  /** All workers but this one. */
  readonly others: readonly number[];
  readonly #inboxes: readonly Inbox[];
  readonly #sender: number;
  readonly #frameBytesMax: number;
  /** Parts are told apart by their sender alone, so only one long message is on its way at a time. */
  #long: PromiseWithResolvers<void> | null = null;
  /** Inboxes that still wait for its end. */
  #longLeft = 0;

  /** `inboxes` of all workers, by their index; `sender`: this worker's own. */
  constructor(inboxes: readonly Inbox[], sender: number) {
    this.#inboxes = inboxes;
    this.#sender = sender;
    this.others = [...inboxes.keys()].filter((index) => index !== sender);
    this.#frameBytesMax = Math.min(...inboxes.map((inbox) => inbox.frameBytesMax));
  }

  /** Whether a message is so long that it needs `prepare()`. */
  isLong(lengthBytes: number): boolean {
    return lengthBytes > this.#frameBytesMax;
  }

  /** Reserves space for a message that is not long, in all inboxes at once; false, and none reserved, without it. */
  reserve(targets: readonly number[], lengthBytes: number): boolean {
    return this.#lacking(targets, lengthBytes) === null;
  }

  /**
   * Waits for space for a message of any length, holding none meanwhile, and sends all of a long one but its end.
   * False if `timeoutMs` passed before anything was sent.
   */
  async prepare(
    targets: readonly number[],
    topic: number,
    bytes: Uint8Array,
    timeoutMs: number,
  ): Promise<boolean> {
    const untilMs = performance.now() + timeoutMs;
    if (!this.isLong(bytes.length)) return this.#wait(targets, bytes.length, untilMs);
    if (targets.length === 0) return true;
    while (this.#long !== null) await this.#long.promise;
    this.#long = Promise.withResolvers();
    this.#longLeft = targets.length;
    const end = this.#lastStart(bytes.length), step = this.#frameBytesMax;
    for (let at = 0; at < end; at += step) {
      // Once it has begun it is finished: the readers hold its first parts.
      if (!await this.#wait(targets, step, at === 0 ? untilMs : Infinity)) {
        this.#endLong(targets.length);
        return false;
      }
      for (const target of targets) {
        this.#inboxes[target].append(this.#sender, topic, PART, bytes, at, at + step);
      }
    }
    return this.#wait(targets, bytes.length - end, Infinity);
  }

  /** Puts the message, or the end of a long one, into the reserved space. Never waits. */
  post(target: number, topic: number, bytes: Uint8Array): void {
    const start = this.#lastStart(bytes.length);
    const form = start === 0 ? WHOLE : LAST_PART;
    this.#inboxes[target].append(this.#sender, topic, form, bytes, start, bytes.length);
    if (start !== 0) this.#endLong(1);
  }

  /** Gives back the space reserved in an inbox that is not to have the message after all. */
  withdraw(target: number, lengthBytes: number): void {
    const inbox = this.#inboxes[target], start = this.#lastStart(lengthBytes);
    if (start === 0) return inbox.release(lengthBytes);
    // The end of the message takes one unit more than its bytes, which is all that this frame needs.
    inbox.release(lengthBytes - start - 8);
    inbox.append(this.#sender, 0, WITHDRAWN, NOTHING, 0, 0);
    this.#endLong(1);
  }

  /** Sends a message of any length to all targets; false if they had no space for it within `timeoutMs`. */
  async send(
    targets: readonly number[],
    topic: number,
    bytes: Uint8Array,
    timeoutMs: number,
  ): Promise<boolean> {
    if (!await this.prepare(targets, topic, bytes, timeoutMs)) return false;
    for (const target of targets) this.post(target, topic, bytes);
    return true;
  }

  /** Where the last frame of a message begins; 0 if it has one alone. */
  #lastStart(lengthBytes: number): number {
    if (lengthBytes <= this.#frameBytesMax) return 0;
    return lengthBytes - (lengthBytes % this.#frameBytesMax || this.#frameBytesMax);
  }

  async #wait(targets: readonly number[], lengthBytes: number, untilMs: number): Promise<boolean> {
    for (;;) {
      const lacking = this.#lacking(targets, lengthBytes);
      if (lacking === null) return true;
      if (performance.now() >= untilMs) return false;
      await lacking.spaceFreed();
    }
  }

  /** Reserves in all inboxes, or gives the first that has too little space. */
  #lacking(targets: readonly number[], lengthBytes: number): Inbox | null {
    for (let i = 0; i < targets.length; i++) {
      const inbox = this.#inboxes[targets[i]];
      if (inbox.reserve(lengthBytes)) continue;
      while (--i >= 0) this.#inboxes[targets[i]].release(lengthBytes);
      return inbox;
    }
    return null;
  }

  #endLong(count: number): void {
    this.#longLeft -= count;
    if (this.#longLeft > 0) return;
    this.#long!.resolve();
    this.#long = null;
  }
}
