// Sends messages to other workers' inboxes. Space is reserved in all targets or in none, before any
// lock is taken. Long messages are sent in parts.
import { type Inbox, LAST_PART, PART, UNIT_BYTES, WHOLE, WITHDRAWN } from "./inbox.ts";

const NOTHING = new Uint8Array(0);

/**
 * To send under a lock, first call `reserve()`, or `prepare()` if the message may be long or may
 * wait. Then take the locks, and call `post()` or `withdraw()` once per target. Without locks, use
 * `send()`. Messages arrive in order if each is awaited before the next begins.
 */
export class Outbox {
  /** All workers but this one. */
  readonly others: readonly number[];
  readonly #inboxes: readonly Inbox[];
  readonly #sender: number;
  readonly #frameBytesMax: number;
  /**
   * Resolves when the long message in flight has ended. There is at most one, because parts are
   * identified only by their sender.
   */
  #longMessage: PromiseWithResolvers<void> | null = null;
  /** The number of inboxes that still await the long message's last part. */
  #longTargetsLeft = 0;

  /** `inboxes` is indexed by worker, and `sender` is this worker's index. */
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

  /**
   * Reserves space for a short message in all targets. Returns false, reserving none, if one is
   * full.
   */
  reserve(targets: readonly number[], lengthBytes: number): boolean {
    return this.#tryReserve(targets, lengthBytes) === null;
  }

  /**
   * Waits until all targets have space, and reserves it. For a long message, also sends all parts
   * except the last. Returns false if `timeoutMs` passed before anything was sent.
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
    while (this.#longMessage !== null) await this.#longMessage.promise;
    this.#beginLongMessage(targets.length);
    const end = this.#lastFrameOffset(bytes.length), step = this.#frameBytesMax;
    for (let at = 0; at < end; at += step) {
      // No timeout after the first part, because the readers are already buffering the message.
      if (!await this.#wait(targets, step, at === 0 ? untilMs : Infinity)) {
        this.#endLongMessage(targets.length);
        return false;
      }
      this.#postPart(targets, topic, bytes, at);
    }
    return this.#wait(targets, bytes.length - end, Infinity);
  }

  /** Does the work of `prepare()` if that needs no wait. Otherwise does nothing and returns false. */
  tryPrepare(targets: readonly number[], topic: number, bytes: Uint8Array): boolean {
    if (!this.isLong(bytes.length)) return this.reserve(targets, bytes.length);
    if (targets.length === 0) return true;
    const end = this.#lastFrameOffset(bytes.length);
    const step = this.#frameBytesMax;
    const bytesWithHeaders = bytes.length + end / step * UNIT_BYTES;
    if (this.#longMessage !== null || !this.reserve(targets, bytesWithHeaders)) return false;
    this.#beginLongMessage(targets.length);
    for (let at = 0; at < end; at += step) this.#postPart(targets, topic, bytes, at);
    return true;
  }

  /** Puts the message, or the end of a long one, into the reserved space. Never waits. */
  post(target: number, topic: number, bytes: Uint8Array): void {
    const start = this.#lastFrameOffset(bytes.length);
    const form = start === 0 ? WHOLE : LAST_PART;
    this.#inboxes[target].append(this.#sender, topic, form, bytes, start, bytes.length);
    if (start !== 0) this.#endLongMessage(1);
  }

  /** Cancels the message for one target, and releases its reserved space. */
  withdraw(target: number, lengthBytes: number): void {
    const inbox = this.#inboxes[target], start = this.#lastFrameOffset(lengthBytes);
    if (start === 0) return inbox.release(lengthBytes);
    // Keep one unit of the reservation for the WITHDRAWN frame.
    inbox.release(lengthBytes - start - 8);
    inbox.append(this.#sender, 0, WITHDRAWN, NOTHING, 0, 0);
    this.#endLongMessage(1);
  }

  /** Sends a message of any length. Returns false if no space was free within `timeoutMs`. */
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

  /** Returns the offset of a message's last frame, which is 0 for a short message. */
  #lastFrameOffset(lengthBytes: number): number {
    if (lengthBytes <= this.#frameBytesMax) return 0;
    return lengthBytes - (lengthBytes % this.#frameBytesMax || this.#frameBytesMax);
  }

  async #wait(targets: readonly number[], lengthBytes: number, untilMs: number): Promise<boolean> {
    for (;;) {
      const fullInbox = this.#tryReserve(targets, lengthBytes);
      if (fullInbox === null) return true;
      if (performance.now() >= untilMs) return false;
      await fullInbox.spaceFreed();
    }
  }

  /**
   * Reserves in all targets and returns null, or returns the first full inbox and reserves nothing.
   */
  #tryReserve(targets: readonly number[], lengthBytes: number): Inbox | null {
    for (let i = 0; i < targets.length; i++) {
      const inbox = this.#inboxes[targets[i]];
      if (inbox.reserve(lengthBytes)) continue;
      while (--i >= 0) this.#inboxes[targets[i]].release(lengthBytes);
      return inbox;
    }
    return null;
  }

  #beginLongMessage(targetCount: number): void {
    this.#longMessage = Promise.withResolvers();
    this.#longTargetsLeft = targetCount;
  }

  #postPart(targets: readonly number[], topic: number, bytes: Uint8Array, at: number): void {
    for (const target of targets) {
      this.#inboxes[target].append(this.#sender, topic, PART, bytes, at, at + this.#frameBytesMax);
    }
  }

  #endLongMessage(count: number): void {
    this.#longTargetsLeft -= count;
    if (this.#longTargetsLeft > 0) return;
    this.#longMessage!.resolve();
    this.#longMessage = null;
  }
}
