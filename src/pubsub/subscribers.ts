// One worker's subscribers, indexed by channel and pattern, and the delivery of messages to them.
import { globMatches } from "../bytes/glob.ts";
import { latin1, latin1Bytes, shortAscii } from "../bytes/latin1.ts";
import { DELIVERY_BYTES_MAX, SENDING_BYTES_KEPT_MAX } from "../limits.ts";
import {
  encodeHeader,
  encodeJsonMessages,
  encodeMessages,
  type Format,
  FORMAT_COUNT,
  JSON_LINE,
  type MessageRun,
  TEXT,
} from "./message_formats.ts";
import { LOSS_NOTICE } from "./loss_notices.ts";
import { MessageReader, MessageWriter } from "./message_frame.ts";
import { CHANNEL, type NameKind, PATTERN, SHARD_CHANNEL, type Subscriber } from "./subscriber.ts";

/** The type of each kind's messages, indexed by `NameKind`. */
const MESSAGE_TYPES = ["message", "smessage", "pmessage"];
/** The encoded headers that all channels share, by kind and format. */
const channelHeaders: Uint8Array[][] = [[], []];

class Subscription {
  readonly subscribers = new Set<Subscriber>();
  #name: Uint8Array | null = null;
  #patternHeaders: Uint8Array[] | null = null;

  constructor(readonly kind: NameKind, readonly text: string) {}

  /** The name's bytes. They are allocated on first use, which takes as long as a SUBSCRIBE. */
  get name(): Uint8Array {
    return this.#name ??= new Uint8Array(latin1Bytes(this.text));
  }

  encode(format: Format, run: MessageRun): Uint8Array<ArrayBuffer> {
    const { kind } = this, pattern = kind === PATTERN ? this.name : null;
    if (format === JSON_LINE) return encodeJsonMessages(pattern, run);
    const headers = kind === PATTERN ? this.#patternHeaders ??= [] : channelHeaders[kind];
    const header = headers[format] ??= encodeHeader(format, MESSAGE_TYPES[kind], pattern);
    return encodeMessages(format === TEXT, header, run);
  }
}

/**
 * A handler for messages that are not Pub/Sub, such as invalidations. `take()` returns false for a
 * message that it does not handle.
 */
interface OtherMessages {
  take(reader: MessageReader): boolean;
}

type SubscriberFilter = (subscriber: Subscriber) => boolean;

const NONE: readonly Subscription[] = [];
const NOTHING = new Uint8Array(0);
/** A socket may accept this many bytes at once, and those bytes do not count as unread. */
const SOCKET_BYTES_MAX = 16_777_216;
/** The longest run whose arrays are kept for the next one. */
const RUN_RANGES_KEPT_MAX = 4096;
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
  /** A cache of the most recent channel. */
  #last: Subscription | null = null;
  readonly #run: MessageRun = {
    bytes: NOTHING,
    view: NO_VIEW,
    channelStart: 0,
    channelEnd: 0,
    count: 0,
    starts: [],
    ends: [],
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
    if (subscription === undefined) names.set(text, subscription = new Subscription(kind, text));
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
    while (reader.read()) {
      if (others.take(reader)) continue;
      if (reader.kind >= LOSS_NOTICE) this.#takeLossNotice(reader);
      else count += this.#deliver(reader, null);
    }
    for (const subscriber of pending) subscriber.send(waitingBytesMax);
    pending.length = 0;
    return count;
  }

  /** Delivers one message of a channel to those of its subscribers that `accepts` selects. */
  deliverTo(
    accepts: SubscriberFilter,
    channel: Uint8Array,
    bytes: Uint8Array,
    waitingBytesMax: number,
  ): void {
    const writer = new MessageWriter();
    writer.add(CHANNEL, channel, bytes);
    const frame = writer.take(), reader = new MessageReader(frame, 0, frame.length);
    this.#queuedBytesMax = waitingBytesMax + SOCKET_BYTES_MAX;
    this.#bytesLeft = DELIVERY_BYTES_MAX;
    while (reader.read()) this.#deliver(reader, accepts);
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
  #deliver(reader: MessageReader, accepts: SubscriberFilter | null): number {
    const { bytes, kind, channelStart, dataStart } = reader, run = this.#run;
    const direct = this.#find(kind, bytes, channelStart, dataStart);
    const patterns = kind === SHARD_CHANNEL ? NONE : this.#matching(bytes, channelStart, dataStart);
    run.bytes = bytes;
    run.view = reader.view;
    run.channelStart = channelStart;
    run.channelEnd = dataStart;
    run.count = 0;
    do {
      run.starts[run.count] = reader.dataStart;
      run.ends[run.count++] = reader.dataEnd;
      // If a pattern matches, deliver one at a time, so that a client with both subscriptions gets
      // the messages in order.
    } while (patterns.length === 0 && reader.readSame());
    let count = direct === undefined ? 0 : this.#enqueue(direct, accepts);
    for (const pattern of patterns) count += this.#enqueue(pattern, accepts);
    count *= run.count;
    if (run.count > RUN_RANGES_KEPT_MAX) run.starts.length = run.ends.length = 0;
    // Do not keep the buffer alive.
    run.bytes = NOTHING;
    run.view = NO_VIEW;
    return count;
  }

  /** Returns the subscribers of the channel `bytes[start..end)`. */
  #find(kind: number, bytes: Uint8Array, start: number, end: number): Subscription | undefined {
    const last = this.#last;
    if (last !== null && kind === last.kind && equalsRange(last.name, bytes, start, end)) {
      return last;
    }
    const names = this.#byName[kind];
    if (names.size === 0) return undefined;
    const found = names.get(shortAscii(bytes, start, end) ?? latin1(bytes.subarray(start, end)));
    if (found !== undefined) this.#last = found;
    return found;
  }

  #matching(bytes: Uint8Array, start: number, end: number): readonly Subscription[] {
    const patterns = this.#byName[PATTERN];
    if (patterns.size === 0) return NONE;
    const matching: Subscription[] = [];
    for (const each of patterns.values()) {
      if (globMatches(each.name, bytes, false, start, end)) matching.push(each);
    }
    return matching;
  }

  /** Queues the current run for a subscription's clients, and returns their number. */
  #enqueue(subscription: Subscription, accepts: SubscriberFilter | null): number {
    const encoded = this.#encoded, { subscribers } = subscription;
    for (const subscriber of subscribers) {
      const { format, queuedBytes } = subscriber;
      if (queuedBytes === Infinity || accepts?.(subscriber) === false) continue;
      // The message is sent once for each matching pattern.
      const part = queuedBytes > this.#queuedBytesMax
        ? null
        : encoded[format] ??= this.#encode(format, subscription);
      if (part === null) this.#drop(subscriber);
      else if (subscriber.enqueue(part)) this.#pending.push(subscriber);
    }
    for (let format = 0; format < FORMAT_COUNT; format++) encoded[format] = null;
    return subscribers.size;
  }

  #takeLossNotice({ bytes, kind, channelStart, dataStart }: MessageReader): void {
    const subscription = this.#find(kind - LOSS_NOTICE, bytes, channelStart, dataStart);
    for (const subscriber of subscription?.subscribers ?? []) {
      if (subscriber.queuedBytes !== Infinity) this.#drop(subscriber);
    }
  }

  /** Has a subscriber that misses a message disconnected at the end of the current delivery. */
  #drop(subscriber: Subscriber): void {
    if (subscriber.enqueue(NOTHING)) this.#pending.push(subscriber);
    subscriber.queuedBytes = Infinity;
    this.#dropped++;
  }

  /** Encodes the messages in one format. Returns null if there is no memory for them. */
  #encode(format: Format, subscription: Subscription): Uint8Array<ArrayBuffer> | null {
    if (this.#bytesLeft < 0) return null;
    try {
      const part = subscription.encode(format, this.#run);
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
