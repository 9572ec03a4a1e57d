// One worker's subscribers, indexed by channel and pattern, and the delivery of messages to them.
import { globMatches } from "../bytes/glob.ts";
import { latin1, latin1Bytes } from "../bytes/latin1.ts";
import { DELIVERY_BYTES_MAX, SENDING_BYTES_KEPT_MAX } from "../limits.ts";
import {
  encodeMessages,
  type Format,
  FORMAT_COUNT,
  MessagePrefixes,
  type MessageRun,
} from "./message_formats.ts";
import { MessageReader } from "./message_frame.ts";
import { CHANNEL, type NameKind, PATTERN, SHARD_CHANNEL, type Subscriber } from "./subscriber.ts";

class Subscription {
  readonly subscribers = new Set<Subscriber>();
  #name: Uint8Array | null = null;

  constructor(readonly text: string) {}

  /** The name's bytes. They are allocated on first use, which takes as long as a SUBSCRIBE. */
  get name(): Uint8Array {
    return this.#name ??= new Uint8Array(latin1Bytes(this.text));
  }
}

/**
 * A handler for messages that are not Pub/Sub, such as invalidations. `take()` returns false for a
 * message that it does not handle.
 */
interface OtherMessages {
  take(reader: MessageReader): boolean;
}

const NONE: readonly Subscription[] = [];
const NOTHING = new Uint8Array(0);
/** A socket may accept this many bytes at once, and those bytes do not count as unread. */
const SOCKET_BYTES_MAX = 16_777_216;
const NO_VIEW = new DataView(NOTHING.buffer);

export class Subscribers {
  readonly #byName: readonly Map<string, Subscription>[] = [new Map(), new Map(), new Map()];
  /** The subscribers that have messages queued in the current delivery. */
  readonly #pending: Subscriber[] = [];
  /**
   * The reader of the last buffer. It is reused, because messages usually arrive in the same
   * buffer.
   */
  #reader = new MessageReader(new Uint8Array(0), 0, 0);
  /** A cache of the most recent channel, and of the encoded prefix of its messages. */
  #last: Subscription | null = null;
  #lastKind: number = CHANNEL;
  readonly #prefixes = new MessagePrefixes();
  readonly #run = {
    bytes: NOTHING as Uint8Array,
    view: NO_VIEW as DataView,
    starts: [] as number[],
    ends: [] as number[],
  };
  /** The current messages in each format, encoded on first use. */
  readonly #encoded: (Uint8Array<ArrayBuffer> | null)[] = Array(FORMAT_COUNT).fill(null);
  /** The most bytes that the current delivery may queue for one subscriber. */
  #queuedBytesMax = 0;
  /** The number of bytes that the current delivery may still encode. */
  #bytesLeft = 0;
  #dropped = 0;

  has(kind: NameKind, text: string): boolean {
    return this.#byName[kind].has(text);
  }

  /**
   * Returns how many subscribers have been disconnected since the last call, because their messages
   * were too large.
   */
  takeDropped(): number {
    const dropped = this.#dropped;
    this.#dropped = 0;
    return dropped;
  }

  add(kind: NameKind, text: string, subscriber: Subscriber): void {
    const names = this.#byName[kind];
    let subscription = names.get(text);
    if (subscription === undefined) names.set(text, subscription = new Subscription(text));
    subscription.subscribers.add(subscriber);
  }

  /** Removes a subscription. Returns true if it was the last one to the name. */
  delete(kind: NameKind, text: string, subscriber: Subscriber): boolean {
    const names = this.#byName[kind], { subscribers } = names.get(text)!;
    const isLast = subscribers.size === 1;
    if (!isLast) subscribers.delete(subscriber);
    else {
      names.delete(text);
      this.#last = null;
    }
    return isLast;
  }

  /**
   * Delivers the messages that a `MessageWriter` wrote, except those that `others` takes. Returns
   * the number of deliveries, counting each client separately.
   */
  deliver(
    bytes: Uint8Array<ArrayBuffer>,
    start: number,
    end: number,
    waitingBytesMax: number,
    others: OtherMessages,
  ): number {
    const pending = this.#pending, reader = this.#readerOf(bytes, start, end);
    let count = 0;
    this.#queuedBytesMax = waitingBytesMax + SOCKET_BYTES_MAX;
    this.#bytesLeft = Math.max(DELIVERY_BYTES_MAX, waitingBytesMax * FORMAT_COUNT);
    while (reader.read()) if (!others.take(reader)) count += this.#deliver(reader);
    for (const subscriber of pending) subscriber.send(waitingBytesMax);
    pending.length = 0;
    return count;
  }

  /** Delivers one message of a channel to those of its subscribers that `accepts` selects. */
  deliverTo(
    accepts: (subscriber: Subscriber) => boolean,
    channel: Uint8Array,
    bytes: Uint8Array,
    waitingBytesMax: number,
  ): void {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    const run = { bytes, view, starts: [0], ends: [bytes.length] };
    const direct = this.#find(CHANNEL, channel, 0, channel.length);
    const chosen = ({ subscribers }: Subscription) => new Set(subscribers.values().filter(accepts));
    this.#queuedBytesMax = waitingBytesMax + SOCKET_BYTES_MAX;
    this.#bytesLeft = DELIVERY_BYTES_MAX;
    if (direct !== undefined) this.#enqueue(chosen(direct), "message", null, direct.name, run);
    for (const each of this.#matching(channel)) {
      this.#enqueue(chosen(each), "pmessage", each.name, channel, run);
    }
    for (const subscriber of this.#pending.splice(0)) subscriber.send(waitingBytesMax);
  }

  #readerOf(bytes: Uint8Array<ArrayBuffer>, start: number, end: number): MessageReader {
    if (this.#reader.bytes === bytes) {
      this.#reader.begin(start, end);
      return this.#reader;
    }
    const reader = new MessageReader(bytes, start, end);
    if (bytes.length <= SENDING_BYTES_KEPT_MAX) this.#reader = reader;
    return reader;
  }

  /**
   * Delivers the current message and the following ones of the same channel. They are encoded once
   * for all subscribers.
   */
  #deliver(reader: MessageReader): number {
    const { bytes, kind, channelStart, dataStart } = reader, run = this.#run;
    const direct = this.#find(kind, bytes, channelStart, dataStart);
    const channel = direct?.name ?? bytes.subarray(channelStart, dataStart);
    const patterns = kind === SHARD_CHANNEL ? NONE : this.#matching(channel);
    run.bytes = bytes;
    run.view = reader.view;
    run.starts.length = run.ends.length = 0;
    do {
      run.starts.push(reader.dataStart);
      run.ends.push(reader.dataEnd);
      // If a pattern matches, deliver one at a time, so that a client with both subscriptions gets
      // the messages in order.
    } while (patterns.length === 0 && reader.readSame());
    let count = 0;
    if (direct !== undefined) {
      const word = kind === SHARD_CHANNEL ? "smessage" : "message";
      count += this.#enqueue(direct.subscribers, word, null, channel, run);
    }
    for (const { name, subscribers } of patterns) {
      count += this.#enqueue(subscribers, "pmessage", name, channel, run);
    }
    count *= run.starts.length;
    // Do not keep the buffer alive.
    run.bytes = NOTHING;
    run.view = NO_VIEW;
    return count;
  }

  /** Returns the subscribers of the channel `bytes[start..end)`. */
  #find(kind: number, bytes: Uint8Array, start: number, end: number): Subscription | undefined {
    const last = this.#last;
    if (last !== null && kind === this.#lastKind && equalsRange(last.name, bytes, start, end)) {
      return last;
    }
    const found = this.#byName[kind].get(latin1(bytes.subarray(start, end)));
    if (found !== undefined) {
      this.#last = found;
      this.#lastKind = kind;
    }
    return found;
  }

  #matching(channel: Uint8Array): readonly Subscription[] {
    const patterns = this.#byName[PATTERN];
    if (patterns.size === 0) return NONE;
    const matching: Subscription[] = [];
    for (const each of patterns.values()) if (globMatches(each.name, channel)) matching.push(each);
    return matching;
  }

  #enqueue(
    subscribers: ReadonlySet<Subscriber>,
    word: string,
    pattern: Uint8Array | null,
    channel: Uint8Array,
    run: MessageRun,
  ): number {
    const encoded = this.#encoded.fill(null);
    for (const subscriber of subscribers) {
      const { format, queuedBytes } = subscriber;
      if (queuedBytes === Infinity) continue;
      // The message is sent once for each matching pattern.
      const part = queuedBytes > this.#queuedBytesMax
        ? null
        : encoded[format] ??= this.#encode(format, word, pattern, channel, run);
      if (subscriber.enqueue(part ?? NOTHING)) this.#pending.push(subscriber);
      if (part !== null) continue;
      subscriber.queuedBytes = Infinity;
      this.#dropped++;
    }
    encoded.fill(null);
    return subscribers.size;
  }

  /** Encodes the messages in one format. Returns null if there is no memory for them. */
  #encode(
    format: Format,
    word: string,
    pattern: Uint8Array | null,
    channel: Uint8Array,
    run: MessageRun,
  ): Uint8Array<ArrayBuffer> | null {
    if (this.#bytesLeft < 0) return null;
    try {
      const part = encodeMessages(format, this.#prefixes, word, pattern, channel, run);
      this.#bytesLeft -= part.length;
      return part;
    } catch {
      // Encoded as JSON, a message may exceed the maximum string length. No command is running to
      // which the error could be reported.
      this.#bytesLeft -= DELIVERY_BYTES_MAX / 2;
      return null;
    }
  }
}

function equalsRange(name: Uint8Array, bytes: Uint8Array, start: number, end: number): boolean {
  if (name.length !== end - start) return false;
  for (let i = 0; i < name.length; i++) if (name[i] !== bytes[start + i]) return false;
  return true;
}
