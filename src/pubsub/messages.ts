// Pub/Sub as one worker's commands see it: subscriptions across all workers, publishing, and
// keyspace notifications.
import { dataViewOf, pooledBytes } from "../bytes/pooled_arrays.ts";
import { globMatches } from "../bytes/glob.ts";
import { latin1, latin1Bytes } from "../bytes/latin1.ts";
import type { TextBuffer } from "../bytes/text_buffer.ts";
import type { Settings } from "../config/settings.ts";
import { EVENTS_WAITING_BYTES_MAX, MESSAGES_WAITING_BYTES_MAX } from "../limits.ts";
import type { Bus } from "../process/bus.ts";
import type { InboxReader } from "../process/inbox_reader.ts";
import { TOPIC } from "../process/topics.ts";
import type { Session, Sessions } from "../session.ts";
import type { Store } from "../store/store.ts";
import { COUNTER, type WorkerMetrics } from "../telemetry/metrics.ts";
import type { MessageNumbers } from "../telemetry/server_facts.ts";
import { KeyEvents } from "./key_events.ts";
import { LossNotices } from "./loss_notices.ts";
import { PatternTable } from "./pattern_table.ts";
import { type MessagesMemory, TRACKERS } from "./messages_memory.ts";
import { NameTable, type NameVisitor } from "./name_table.ts";
import { Outgoing } from "./outgoing.ts";
import { SharedLock } from "../runtime/shared_lock.ts";
import { CHANNEL, type NameKind, PATTERN, SHARD_CHANNEL, Subscriber } from "./subscriber.ts";
import { Subscribers } from "./subscribers.ts";
import { Tracking } from "./tracking.ts";

export { CHANNEL, type NameKind, PATTERN, SHARD_CHANNEL };

/** The index of the shared lock word that gives messages a global order. */
const ORDER = 0;
/** A pseudo `NameKind` for tracking prefixes, which share the table of patterns. */
const PREFIX = 3;

/**
 * The indexes of two shared words: a lock, and the flag that it guards. The flag is 1 while every
 * shard is registered to report all key changes.
 */
const INTEREST_LOCK = 32;
const HAS_INTEREST = 33;

/** The heap size of a subscription, not counting its name. */
const SUBSCRIPTION_BYTES = 96;
/** The additional heap size of a worker's first subscription to a name or a prefix. */
const NAME_BYTES = 512;

export class Messages {
  readonly #channels: NameTable;
  readonly #patternNames: PatternTable;
  readonly #words: Int32Array;
  readonly #interestLock: SharedLock;
  readonly #subscribers = new Subscribers();
  readonly #lossNotices: LossNotices;
  readonly #inbox: InboxReader;
  readonly #workerIndex: number;
  readonly #metrics: WorkerMetrics;
  readonly #settings: Settings;
  readonly #workerCount: number;
  /**
   * The heap of this worker's subscriptions and prefixes. The shared tables count each name only
   * once.
   */
  #heapBytes = 0;

  readonly outgoing: Outgoing;
  /** Client-side caching. */
  readonly tracking: Tracking;
  /** Set by `listenTo()`. */
  keyEvents!: KeyEvents;
  /** The keyspace, and a function that returns the client whose command is running. */
  #store: Store | null = null;
  #writer: () => Session | null = () => null;

  constructor(
    memory: MessagesMemory,
    bus: Bus,
    sessions: Sessions,
    settings: Settings,
    metrics: WorkerMetrics,
  ) {
    const workerCount = bus.outbox.others.length + 1;
    this.#channels = new NameTable(memory.channels, workerCount);
    this.#patternNames = new PatternTable(
      new NameTable(memory.patterns, workerCount),
      memory.patternChanges,
      [PATTERN, PREFIX],
    );
    this.#words = new Int32Array(memory.state);
    this.#interestLock = new SharedLock(this.#words, INTEREST_LOCK);
    this.#workerIndex = metrics.workerIndex;
    this.#inbox = bus.reader;
    this.#metrics = metrics;
    this.#settings = settings;
    this.#workerCount = workerCount;
    this.outgoing = new Outgoing(bus.outbox, new SharedLock(this.#words, ORDER), (bytes, end) => {
      this.#deliver(bytes, 0, end);
    });
    this.#lossNotices = new LossNotices(this.outgoing, workerCount);
    this.tracking = new Tracking({
      outgoing: this.outgoing,
      bus,
      sessions,
      settings,
      workerIndex: this.#workerIndex,
      workerCount,
      prefixes: () => this.#patternNames.current(PREFIX).values(),
      countPrefix: (prefix, by) => this.#count(PREFIX, prefix, by, true),
      trackerCount: () => this.trackerCount,
      countTracker: (by) => {
        Atomics.add(this.#words, TRACKERS, by);
        this.countInterest();
      },
      writer: () => this.#writer(),
    }, memory);
    bus.reader.listen(TOPIC.messages, (bytes, start, end) => this.#deliver(bytes, start, end));
  }

  numbers(): MessageNumbers {
    return {
      channels: this.nameCount(CHANNEL),
      patterns: this.nameCount(PATTERN),
      shardChannels: this.nameCount(SHARD_CHANNEL),
      trackers: this.trackerCount,
      trackedKeys: this.tracking.keyCount,
      trackedPrefixes: this.prefixCount,
    };
  }

  // ---- subscribing ------------------------------------------------------------------------------

  /**
   * Subscribes the client to a channel or pattern. `isText` is true for the text protocol. Returns
   * false if there is no memory for another name.
   */
  subscribe(session: Session, kind: NameKind, name: Uint8Array, isText: boolean): boolean {
    const text = latin1(name);
    const subscriber = session.subscriptions as Subscriber ?? new Subscriber(session, isText);
    if (subscriber.names[kind]?.has(text)) return true;
    if (!this.#count(kind, name, 1, !this.#subscribers.has(kind, text))) return false;
    subscriber.add(kind, text);
    this.#subscribers.add(kind, text, subscriber);
    if (session.subscriptions === null) this.#metrics.counters[COUNTER.clientsSubscribedNow]++;
    session.subscriptions = subscriber;
    return true;
  }

  unsubscribe(session: Session, kind: NameKind, name: Uint8Array): void {
    const subscriber = session.subscriptions as Subscriber | null;
    if (subscriber === null) return;
    const text = latin1(name);
    if (subscriber.names[kind]?.has(text)) this.#unsubscribe(subscriber, kind, text, name);
  }

  /**
   * Delivers the messages that have been posted to this worker. Call it between batches, after
   * reading a client's commands. Returns a promise if they must wait, because a backlog remains
   * that may hold messages for this client.
   */
  deliverPosted(session: Session): Promise<void> | null {
    if (session.subscriptions !== null && this.outgoing.isDue) {
      // A PUBLISH of the same round may have counted this client, which could now unsubscribe.
      return Promise.resolve().then(() => this.#catchUp(session) ?? undefined);
    }
    return this.#catchUp(session);
  }

  #catchUp(session: Session): Promise<void> | null {
    if (this.#workerCount === 1 || this.#inbox.catchUp()) return null;
    const mayReceive = session.subscriptions !== null || this.tracking.isReceiver(session);
    return mayReceive ? this.#inbox.caughtUp() : null;
  }

  /** Returns the client's subscriptions of this kind. */
  namesOf({ subscriptions }: Session, kind: NameKind): Uint8Array[] {
    const texts = [...(subscriptions as Subscriber | null)?.names[kind] ?? []];
    return texts.map(latin1Bytes);
  }

  /** Cleans up after a client that has disconnected. */
  forget(session: Session): void {
    this.end(session);
    if (this.trackerCount > 0) this.tracking.forget(session);
  }

  /** Ends the client's subscriptions and tracking, as RESET does. */
  end(session: Session): void {
    this.tracking.end(session);
    const subscriber = session.subscriptions as Subscriber | null;
    if (subscriber === null) return;
    for (const kind of [CHANNEL, SHARD_CHANNEL, PATTERN] as const) {
      for (const text of [...subscriber.names[kind] ?? []]) {
        this.#unsubscribe(subscriber, kind, text, latin1Bytes(text));
      }
    }
  }

  #unsubscribe(subscriber: Subscriber, kind: NameKind, text: string, name: Uint8Array): void {
    subscriber.delete(kind, text);
    this.#count(kind, name, -1, this.#subscribers.delete(kind, text, subscriber));
    if (!subscriber.isEmpty) return;
    subscriber.session.subscriptions = null;
    this.#metrics.counters[COUNTER.clientsSubscribedNow]--;
  }

  /**
   * Adds or removes one subscription in the shared table, and accounts for its memory. `isOnly` is
   * true if no other client of this worker subscribes to the name. Returns false if out of memory.
   */
  #count(kind: NameKind | typeof PREFIX, name: Uint8Array, by: 1 | -1, isOnly: boolean): boolean {
    const bytes = SUBSCRIPTION_BYTES + name.length + (isOnly ? NAME_BYTES + name.length : 0);
    const bytesMax = this.#settings.clientStateBytesMax(this.#workerCount);
    if (by > 0 && this.#heapBytes + bytes > bytesMax) return false;
    const names = kind === PATTERN || kind === PREFIX ? this.#patternNames : this.#channels;
    if (!names.change(kind, name, this.#workerIndex, by)) return false;
    this.#heapBytes += bytes * by;
    return true;
  }

  // ---- publishing -------------------------------------------------------------------------------

  /**
   * Queues a message for the channel's subscribers, and returns their number. It is sent after the
   * current batch of commands. The channel and the data are ranges of `bytes`. `view` covers the
   * same bytes, and must be readable up to 3 bytes past the ranges.
   */
  publish(
    kind: typeof CHANNEL | typeof SHARD_CHANNEL,
    bytes: Uint8Array,
    view: DataView,
    channelStart: number,
    channelEnd: number,
    dataStart: number,
    dataEnd: number,
  ): number {
    this.#metrics.counters[COUNTER.messagesPublished]++;
    return this.#send(kind, bytes, view, channelStart, channelEnd, bytes, dataStart, dataEnd);
  }

  #send(
    kind: typeof CHANNEL | typeof SHARD_CHANNEL,
    channelFrom: Uint8Array,
    view: DataView,
    start: number,
    end: number,
    dataFrom: Uint8Array,
    dataStart: number,
    dataEnd: number,
  ): number {
    const channels = this.#channels, { counts } = channels;
    let receivers = channels.lookUp(kind, view, start, end);
    if (kind === CHANNEL) receivers += this.#addMatching(channelFrom, start, end, counts);
    if (receivers > 0) {
      const sourceView = channelFrom === dataFrom ? view : null;
      this.outgoing.addFrom(
        kind,
        channelFrom,
        start,
        end,
        dataFrom,
        dataStart,
        dataEnd,
        sourceView,
        counts,
      );
    }
    return receivers;
  }

  /** Whether so many messages are queued for other workers that publishers should wait. */
  get isFull(): boolean {
    return this.outgoing.isFull;
  }

  /** Whether writes should wait for `sent()`, so that their keyspace events find space. */
  get delaysWrites(): boolean {
    return this.isFull && this.#settings.eventClasses !== 0;
  }

  /** Resolves once all queued messages have been sent. */
  sent(): Promise<void> {
    return this.outgoing.sent();
  }

  /**
   * Adds the subscribers of matching patterns to the per-worker `counts`, and returns their number.
   */
  #addMatching(from: Uint8Array, start: number, end: number, counts: Int32Array): number {
    const patterns = this.#patternNames.current(PATTERN);
    if (patterns.size === 0) return 0;
    let sum = 0;
    for (const pattern of patterns.values()) {
      if (!globMatches(pattern.name, from, false, start, end)) continue;
      for (let i = 0; i < counts.length; i++) {
        counts[i] += pattern.counts[i];
        sum += pattern.counts[i];
      }
    }
    return sum;
  }

  #deliver(bytes: Uint8Array<ArrayBuffer>, start: number, end: number): void {
    const bytesMax = this.#settings.subscriberOutputBytesMax;
    const count = this.#subscribers.deliver(bytes, start, end, bytesMax, this.tracking);
    this.#metrics.counters[COUNTER.connectionsDroppedSlow] += this.#subscribers.takeDropped();
    this.tracking.send();
    this.#metrics.counters[COUNTER.messagesDelivered] += count;
  }

  // ---- keyspace notifications -------------------------------------------------------------------

  /**
   * Starts reporting this worker's changes to the store. `writer` returns the client whose command
   * is running.
   */
  listenTo(store: Store, writer: () => Session | null): void {
    this.#store = store;
    this.#writer = writer;
    const send = this.#publishEvent.bind(this);
    this.keyEvents = new KeyEvents(this.#settings, send, store.listeners.subkeys);
    store.listeners.add(this.keyEvents);
    store.listeners.add(this.tracking);
    this.countInterest();
  }

  /**
   * Registers or unregisters all shards for change reports. Call it when `notify-keyspace-events`
   * or the number of tracking clients changes.
   */
  countInterest(): void {
    const words = this.#words, store = this.#store;
    if (store === null) return;
    this.#interestLock.locked(() => {
      const isWanted = this.#settings.eventClasses === 0 && this.trackerCount === 0 ? 0 : 1;
      if (words[HAS_INTEREST] === isWanted) return;
      store.countInterest(isWanted === 1 ? 1 : -1);
      words[HAS_INTEREST] = isWanted;
    });
  }

  /**
   * Publishes a keyspace event. A shard is locked, so it cannot wait. Beyond a full queue, events may
   * take as much as a subscriber may leave unread. The subscribers of any further one are
   * disconnected.
   */
  #publishEvent({ bytes, view, length }: TextBuffer, channelBytes: number): void {
    const burstBytes = Math.min(this.#settings.subscriberOutputBytesMax, EVENTS_WAITING_BYTES_MAX);
    if (this.outgoing.waitingBytes > MESSAGES_WAITING_BYTES_MAX + burstBytes) {
      this.#loseEvent(bytes.subarray(0, channelBytes), view);
    } else this.#send(CHANNEL, bytes, view, 0, channelBytes, bytes, channelBytes, length);
  }

  #loseEvent(channel: Uint8Array, view: DataView): void {
    this.#metrics.counters[COUNTER.messagesLeftOut]++;
    if (this.subscriberCount(CHANNEL, view, 0, channel.length) > 0) {
      this.#lossNotices.add(CHANNEL, channel);
    }
    for (const { name } of this.#patternNames.current(PATTERN).values()) {
      if (globMatches(name, channel, false, 0, channel.length)) {
        this.#lossNotices.add(PATTERN, name);
      }
    }
  }

  /** Sends a message that was published on another node. */
  relay(kind: typeof CHANNEL | typeof SHARD_CHANNEL, channel: Uint8Array, data: Uint8Array): void {
    const padded = pooledBytes(channel.length + 4), view = dataViewOf(padded);
    padded.set(channel);
    this.#send(kind, padded, view, 0, channel.length, data, 0, data.length);
  }

  /** Sends a message to those of this worker's subscribers that `accepts` selects. */
  deliverTo(accepts: (session: Session) => boolean, channel: Uint8Array, data: Uint8Array): void {
    const bytesMax = this.#settings.subscriberOutputBytesMax;
    this.#subscribers.deliverTo(({ session }) => accepts(session), channel, data, bytesMax);
  }

  /** The number of tracking clients on all workers. */
  get trackerCount(): number {
    return Atomics.load(this.#words, TRACKERS);
  }

  /** The number of distinct tracking prefixes. */
  get prefixCount(): number {
    return this.#patternNames.size(PREFIX);
  }

  // ---- introspection ----------------------------------------------------------------------------

  /** Returns the number of channels or patterns that have subscribers. */
  nameCount(kind: NameKind): number {
    return (kind === PATTERN ? this.#patternNames : this.#channels).size(kind);
  }

  /** Visits the channels that have subscribers, in no particular order. */
  forEachChannel(kind: typeof CHANNEL | typeof SHARD_CHANNEL, visit: NameVisitor): void {
    this.#channels.forEach(kind, visit);
  }

  /**
   * Returns the number of a channel's subscribers, not counting patterns. `view` must be readable
   * up to 3 bytes past `end`.
   */
  subscriberCount(
    kind: typeof CHANNEL | typeof SHARD_CHANNEL,
    view: DataView,
    start: number,
    end: number,
  ): number {
    return this.#channels.lookUp(kind, view, start, end);
  }
}
