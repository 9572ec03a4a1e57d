// The queue of messages from one worker to the workers that have subscribers, including itself.
//
// Messages are collected while a batch of commands runs, and sent together. The sender holds one
// global lock while it appends to the inboxes, so all workers, and therefore all subscribers, see
// messages in the same order.
//
// No reply leaves the worker before the collected messages are posted, unless an inbox is full. A
// worker reads its inbox before it runs a client's new commands. Together, these rules put a
// command's messages before the reply to any later command, without acknowledgments.
import type { Outbox } from "../process/outbox.ts";
import { TOPIC } from "../process/topics.ts";
import { MESSAGES_WAITING_BYTES_MAX } from "../limits.ts";
import { MessageWriter } from "./message_frame.ts";
import type { SharedLock } from "../runtime/shared_lock.ts";

/** Messages that are sent together, and their target workers. */
interface Frame {
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly targets: readonly number[];
}

/** A connection's output, which is sent once the collected messages are posted. */
interface HeldOutput {
  send(): void;
}

export class Outgoing {
  /** Whether messages have been collected for the inboxes, so that replies must not be sent yet. */
  hasUnposted = false;

  readonly #outbox: Outbox;
  readonly #orderLock: SharedLock;
  readonly #deliver: (bytes: Uint8Array<ArrayBuffer>, end: number) => void;
  readonly #writer = new MessageWriter();
  /** For each worker, whether it is a target of the messages in `#writer`. */
  readonly #isTarget: Uint8Array;
  readonly #frames: Frame[] = [];
  #framesBytes = 0;
  /** The number of frames that have been completed. */
  #framesClosed = 0;
  /** The number of frames that have been sent. */
  #framesSent = 0;
  #isSending = false;
  #isDue = false;
  #sent: PromiseWithResolvers<void> | null = null;
  readonly #held: HeldOutput[] = [];
  readonly #flush = () => this.#sendAll();

  /**
   * `deliver` receives the messages directly if this is the only worker. The buffer is reused after
   * it returns.
   */
  constructor(
    outbox: Outbox,
    order: SharedLock,
    deliver: (bytes: Uint8Array<ArrayBuffer>, end: number) => void,
  ) {
    this.#outbox = outbox;
    this.#orderLock = order;
    this.#deliver = deliver;
    this.#isTarget = new Uint8Array(outbox.others.length + 1);
  }

  get waitingBytes(): number {
    return this.#writer.length + this.#framesBytes;
  }

  /** Whether the queue is so long that publishers should wait if they can. */
  get isFull(): boolean {
    return this.waitingBytes > MESSAGES_WAITING_BYTES_MAX;
  }

  /** Whether messages have been collected, and a microtask is about to send them. */
  get isDue(): boolean {
    return this.#writer.length > 0;
  }

  /** The number of frames sent. A message has been sent if its frame number is lower than this. */
  get framesSent(): number {
    return this.#framesSent;
  }

  /** Resolves once all queued messages have been sent. */
  sent(): Promise<void> {
    return (this.#sent ??= Promise.withResolvers()).promise;
  }

  /**
   * Queues a message for the workers with a non-zero entry in `counts`. It is sent after the
   * current batch of commands. Returns the number of its frame.
   */
  add(kind: number, channel: Uint8Array, data: Uint8Array, counts: Int32Array): number {
    return this.addFrom(kind, channel, 0, channel.length, data, 0, data.length, null, counts);
  }

  /**
   * Queues a message that is given as ranges, to avoid allocating subarrays. See
   * `MessageWriter.addFrom()` for `sourceView`.
   */
  addFrom(
    kind: number,
    channelFrom: Uint8Array,
    channelStart: number,
    channelEnd: number,
    dataFrom: Uint8Array,
    dataStart: number,
    dataEnd: number,
    sourceView: DataView | null,
    counts: Int32Array,
  ): number {
    const writer = this.#writer;
    const size = MessageWriter.sizeOf(channelEnd - channelStart, dataEnd - dataStart);
    // Close the frame before it becomes too long to be posted in one piece.
    if (writer.length > 0 && this.#outbox.isLong(writer.length + size)) this.#closeFrame();
    writer.addFrom(
      kind,
      channelFrom,
      channelStart,
      channelEnd,
      dataFrom,
      dataStart,
      dataEnd,
      sourceView,
    );
    for (let i = 0; i < counts.length; i++) if (counts[i] !== 0) this.#isTarget[i] = 1;
    this.hasUnposted = this.#isTarget.length > 1;
    if (!this.#isDue) {
      this.#isDue = true;
      queueMicrotask(this.#flush);
    }
    return this.#framesClosed;
  }

  /** Posts the collected messages now, as far as the inboxes have space. Call it between batches. */
  post(): void {
    if (!this.hasUnposted) return;
    this.hasUnposted = false;
    this.#sendFrames();
  }

  /**
   * While `hasUnposted` is set, defers `output` to the microtask that posts. Unlike `post()`, this
   * lets all clients that became ready together share one frame and one wake-up.
   */
  hold(output: HeldOutput): void {
    this.#held.push(output);
  }

  #sendAll(): void {
    this.#isDue = false;
    if (this.#outbox.others.length > 0) {
      this.post();
      for (const output of this.#held.splice(0)) output.send();
    } else if (!this.#isSending && this.#frames.length === 0) {
      // There are no other workers, so deliver the messages without copying them.
      this.#isTarget.fill(0);
      this.#framesClosed++;
      this.#writer.lend(this.#deliver);
      this.#framesSent++;
      this.#resolveSent();
    } else this.#sendFrames();
  }

  #sendFrames(): void {
    this.#closeFrame();
    if (!this.#isSending) void this.#send();
  }

  #closeFrame(): void {
    const bytes = this.#writer.take(), targets: number[] = [];
    this.#isTarget.forEach((isWanted, worker) => isWanted !== 0 && targets.push(worker));
    this.#isTarget.fill(0);
    this.#frames.push({ bytes, targets });
    this.#framesClosed++;
    this.#framesBytes += bytes.length;
  }

  /** Sends the frames one at a time, to keep their order. */
  async #send(): Promise<void> {
    const outbox = this.#outbox, frames = this.#frames;
    this.#isSending = true;
    while (frames.length > 0) {
      const { bytes, targets } = frames.shift()!;
      if (outbox.others.length === 0) this.#deliver(bytes, bytes.length);
      else {
        if (!outbox.tryPrepare(targets, TOPIC.messages, bytes)) {
          await outbox.prepare(targets, TOPIC.messages, bytes, Infinity);
        }
        this.#orderLock.locked(() => {
          for (const target of targets) outbox.post(target, TOPIC.messages, bytes);
        });
      }
      this.#framesBytes -= bytes.length;
      this.#framesSent++;
    }
    this.#isSending = false;
    this.#resolveSent();
  }

  #resolveSent(): void {
    this.#sent?.resolve();
    this.#sent = null;
  }
}
