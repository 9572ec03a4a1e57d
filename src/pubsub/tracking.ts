// Client-side caching (CLIENT TRACKING): records which keys each client reads, and sends
// invalidations when they change on any worker.
//
// A key is registered before it is read. A worker that changes it later therefore finds the
// registration while it holds the shard's lock, and a read that overlapped the change is retried. A
// client's tracking number identifies the worker that notifies it.
//
// The invalidation for a client's own change does not travel between workers. It is sent with the
// reply, or the client could read the old value from its cache.
import { paddedView } from "./padded_view.ts";
import type { Settings } from "../config/settings.ts";
import type { Bus } from "../process/bus.ts";
import type { Session, Sessions, SessionTracking } from "../session.ts";
import type { ChangeEvent, ChangeListener } from "../store/store.ts";
import type { MessageReader } from "./message_frame.ts";
import type { MessagesMemory } from "./messages_memory.ts";
import type { ListedName } from "./name_table.ts";
import type { Outgoing } from "./outgoing.ts";
import { beginsWith, type Receiver, Receivers } from "./receivers.ts";
import { CLIENTS_MAX, TrackedKeys } from "./tracked_keys.ts";

/** The tracking table's size is checked after this many reads. */
const TRACKED_READS_PER_CHECK = 64;
/** The number of keys that are sampled for eviction when the table is too large. */
const TRACKED_KEYS_PER_ROUND = 128;

/**
 * The kinds of message: a key that the listed clients have read has changed, a key with a tracked
 * prefix has changed, or all keys have changed.
 */
const CHANGED = 16;
const PREFIX_CHANGED = 17;
const ALL_CHANGED = 18;

/** The index in `#inTransit` of the counter for invalidations of all keys. */
const ALL_KEYS_COUNTER_INDEX = 0;

const EMPTY = new Uint8Array(0);
/** The events that no client causes. */
const CLIENTLESS_EVENTS: ReadonlySet<ChangeEvent> = new Set(["expired", "evicted", "hexpired"]);

/** The options of CLIENT TRACKING ON. */
export interface TrackingOptions {
  readonly isBroadcast: boolean;
  readonly isOptIn: boolean;
  readonly isOptOut: boolean;
  readonly isNoLoop: boolean;
  /** The key prefixes for BCAST. An empty list means all keys. */
  readonly prefixes: readonly Uint8Array[];
}

/** The state of a tracking client. */
export class Tracker implements SessionTracking {
  isCaching = false;
  /** Whether the client's REDIRECT target has disconnected. */
  isBroken = false;

  constructor(
    readonly number: number,
    readonly options: TrackingOptions,
    /** The ID of the REDIRECT target, or 0 if there is none. */
    readonly redirectId: number,
  ) {}

  get isBroadcast(): boolean {
    return this.options.isBroadcast;
  }

  get notesReads(): boolean {
    const { isOptIn, isOptOut } = this.options;
    return !this.isBroadcast && (isOptIn ? this.isCaching : !(isOptOut && this.isCaching));
  }
}

/** A request to the worker of the client that will receive the invalidations. */
interface Redirection {
  readonly readerId: number;
  readonly targetId: number;
  readonly isNoLoop: boolean;
  readonly prefixes: readonly Uint8Array[] | null;
  /**
   * Whether the client may have cached keys under an earlier tracking number. They must all be
   * invalidated.
   */
  readonly hasCachedKeys: boolean;
}

/** What tracking needs from `Messages`. */
export interface TrackingHost {
  readonly outgoing: Outgoing;
  readonly bus: Bus;
  readonly sessions: Sessions;
  readonly settings: Settings;
  readonly workerIndex: number;
  readonly workerCount: number;
  /** Returns the BCAST prefixes of all clients. */
  prefixes(): Iterable<ListedName>;
  /** Adds or removes one of this worker's clients for a prefix. Returns false if out of memory. */
  countPrefix(prefix: Uint8Array, by: 1 | -1): boolean;
  /** Returns the number of tracking clients on all workers. */
  trackerCount(): number;
  /** Adjusts the number of tracking clients. */
  countTracker(by: 1 | -1): void;
  /** Returns the client whose command is running. */
  writer(): Session | null;
}

export class Tracking implements ChangeListener {
  readonly #host: TrackingHost;
  readonly #keys: TrackedKeys;
  readonly #receivers = new Receivers();
  readonly #counts: Int32Array;
  /** The data of the message that is being queued: the numbers of the writer and of the readers. */
  readonly #data = new Int32Array(1 + CLIENTS_MAX);
  readonly #dataBytes = new Uint8Array(this.#data.buffer);
  /** Shared counters of the invalidations that are sent but not yet delivered, by client. */
  readonly #inTransit: Int32Array;
  #isSendDue = false;
  #lastNumber = 0;
  #readCount = 0;
  /**
   * The number of the outgoing frame that holds the latest invalidation of all keys. Until that
   * frame is sent, further changes need no invalidation of their own.
   */
  #allChangedFrame = -1;

  constructor(host: TrackingHost, memory: MessagesMemory) {
    this.#host = host;
    this.#keys = new TrackedKeys(memory.tracked);
    this.#inTransit = new Int32Array(memory.inTransit);
    this.#counts = new Int32Array(host.workerCount);
    const { bus } = host;
    bus.answer("tracking-begin", (request) => this.#addReceiver(request as Redirection));
    bus.answer("tracking-end", (number) => this.#endReceiver(number as number));
    bus.answer("tracking-broken", (readerId) => this.#markRedirectBroken(readerId as number));
  }

  // ---- clients ----------------------------------------------------------------------------------

  /** The number of keys in the tracking table. */
  get keyCount(): number {
    return this.#keys.size;
  }

  /** Turns tracking on without a redirect. Returns false if there is no memory for the prefixes. */
  begin(session: Session, options: TrackingOptions): boolean {
    const { isNoLoop, isBroadcast } = options, known = session.tracking as Tracker | null;
    const receiver = known?.redirectId === 0 ? this.#receivers.get(known.number) : undefined;
    const prefixes = isBroadcast ? this.#prefixesOf(known, options) : null;
    if (receiver !== undefined) {
      // Keep the client's tracking number, so that the keys it has read stay tracked.
      if (!this.#registerPrefixes(prefixes?.slice(receiver.prefixes?.length) ?? [])) return false;
      receiver.isNoLoop = isNoLoop;
      receiver.prefixes = prefixes;
      const tracker = new Tracker(receiver.number, { ...options, prefixes: prefixes ?? [] }, 0);
      tracker.isCaching = known!.isCaching;
      session.tracking = tracker;
      return true;
    }
    const number = this.#addReceiver({
      readerId: session.id,
      targetId: session.id,
      isNoLoop,
      prefixes,
      hasCachedKeys: known !== null,
    });
    if (number === 0) return false;
    this.end(session);
    session.tracking = new Tracker(
      number,
      prefixes === null ? options : { ...options, prefixes },
      0,
    );
    return true;
  }

  /** Turns tracking on with REDIRECT. Resolves to false if there is no client with that ID. */
  async redirect(session: Session, options: TrackingOptions, targetId: number): Promise<boolean> {
    const { isNoLoop, isBroadcast } = options, { bus, sessions } = this.#host;
    const known = session.tracking as Tracker | null;
    const prefixes = isBroadcast ? this.#prefixesOf(known, options) : null;
    const hasCachedKeys = known !== null;
    const request: Redirection = {
      readerId: session.id,
      targetId,
      isNoLoop,
      prefixes,
      hasCachedKeys,
    };
    const answers = await bus.ask<number>("tracking-begin", request);
    const number = answers.find((answer) => answer !== 0);
    if (number === undefined) return false;
    if (!sessions.has(session.id)) this.#endOnOtherWorker(number);
    else {
      this.end(session);
      session.tracking = new Tracker(number, { ...options, prefixes: prefixes ?? [] }, targetId);
    }
    return true;
  }

  /** Turns tracking off, for CLIENT TRACKING OFF, RESET or a disconnect. */
  end(session: Session): void {
    const tracker = session.tracking as Tracker | null;
    if (tracker === null) return;
    session.tracking = null;
    if (tracker.redirectId === 0) this.#endReceiver(tracker.number);
    else this.#endOnOtherWorker(tracker.number);
  }

  /** Cleans up after a disconnect, and notifies the clients that were redirecting to this one. */
  forget(session: Session): void {
    this.end(session);
    for (const { number, readerId } of this.#receivers.redirectedTo(session)) {
      this.#endReceiver(number);
      void this.#host.bus.ask("tracking-broken", readerId).catch(() => {});
    }
  }

  /** Whether invalidations are sent on this client's connection. */
  isReceiver(session: Session): boolean {
    return this.#ownReceiver(session) !== undefined || this.#receivers.isRedirectTarget(session);
  }

  /** Returns the client's existing prefixes followed by the new ones. */
  #prefixesOf(known: Tracker | null, { prefixes }: TrackingOptions): Uint8Array[] {
    const before = known?.options.prefixes ?? [];
    if (prefixes.length > 0) return [...before, ...prefixes];
    return before.some((prefix) => prefix.length === 0) ? [...before] : [...before, EMPTY];
  }

  /**
   * Registers the target as a receiver and returns its tracking number. Returns 0 if it is not on
   * this worker, or if there is no memory for the prefixes.
   */
  #addReceiver({ readerId, targetId, isNoLoop, prefixes, hasCachedKeys }: Redirection): number {
    const { sessions, workerIndex, workerCount } = this.#host, session = sessions.get(targetId);
    if (session === undefined) return 0;
    if (prefixes !== null && !this.#registerPrefixes(prefixes)) return 0;
    const number = ++this.#lastNumber * workerCount + workerIndex;
    this.#receivers.add({ number, session, readerId, isNoLoop, prefixes });
    this.#host.countTracker(1);
    if (hasCachedKeys) {
      // Deferred, so that the invalidation follows the command's reply.
      queueMicrotask(() => {
        this.#receivers.notify(number, 0, null);
        this.send();
      });
    }
    return number;
  }

  /** Registers one more client for all of the prefixes, or for none on failure. */
  #registerPrefixes(prefixes: readonly Uint8Array[]): boolean {
    for (const [i, prefix] of prefixes.entries()) {
      if (this.#host.countPrefix(prefix, 1)) continue;
      for (const each of prefixes.slice(0, i)) this.#host.countPrefix(each, -1);
      return false;
    }
    return true;
  }

  #endReceiver(number: number): void {
    const receiver = this.#receivers.get(number);
    if (receiver === undefined) return;
    this.#receivers.delete(receiver);
    for (const prefix of receiver.prefixes ?? []) this.#host.countPrefix(prefix, -1);
    this.#host.countTracker(-1);
  }

  #endOnOtherWorker(number: number): void {
    void this.#host.bus.ask("tracking-end", number).catch(() => {});
  }

  /** Handles the notice that a client's REDIRECT target has disconnected. */
  #markRedirectBroken(readerId: number): void {
    const session = this.#host.sessions.get(readerId);
    const tracker = session?.tracking as Tracker | null | undefined;
    if (session === undefined || !tracker || tracker.redirectId === 0) return;
    tracker.isBroken = true;
    if (session.protocolVersion !== 3) return;
    // Redis sends this only with the next change.
    const text = `>2\r\n$21\r\ntracking-redir-broken\r\n:${tracker.redirectId}\r\n`;
    session.push(new TextEncoder().encode(text), Infinity);
  }

  // ---- reads ------------------------------------------------------------------------------------

  /**
   * Registers a key that the client is about to read. `view` must be readable up to 3 bytes past
   * `end`.
   */
  noteRead(session: Session, view: DataView, start: number, end: number): void {
    const { number } = session.tracking as Tracker;
    const dropped = this.#keys.add(view, start, end, number);
    if (dropped !== 0) {
      this.#send(new Uint8Array(view.buffer, view.byteOffset + start, end - start), 0, [dropped]);
    }
    if (this.#readCount++ % TRACKED_READS_PER_CHECK === 0) this.#evictIfFull();
  }

  /**
   * Invalidates a key right after the reply. Call it if the client has read the key but is no
   * longer registered for it, and so would miss its next change.
   */
  dropRead(session: Session, key: Uint8Array): void {
    const tracker = session.tracking as Tracker | null;
    if (tracker !== null) this.#send(key, 0, [tracker.number]);
  }

  /** Calls `dropRead()` unless the client is still registered for the key. */
  confirmRead(session: Session, view: DataView, start: number, end: number): void {
    const tracker = session.tracking as Tracker | null;
    if (tracker === null || this.#keys.has(view, start, end, tracker.number)) return;
    this.dropRead(session, new Uint8Array(view.buffer, view.byteOffset + start, end - start));
  }

  /**
   * If the table is over its limit, evicts some keys and invalidates them as if they had changed.
   */
  #evictIfFull(): void {
    const { trackedKeysMax } = this.#host.settings;
    if (trackedKeysMax === 0 || this.#keys.size <= trackedKeysMax) return;
    for (const key of this.#keys.sample(TRACKED_KEYS_PER_ROUND)) this.#invalidate(key, 0);
  }

  // ---- changes ----------------------------------------------------------------------------------

  mayWant(): boolean {
    return this.#host.trackerCount() > 0;
  }

  changed(event: ChangeEvent, _database: number, key: Uint8Array): void {
    if (this.#host.trackerCount() === 0) return;
    const writer = CLIENTLESS_EVENTS.has(event) ? null : this.#host.writer();
    const number = (writer?.tracking as Tracker | null | undefined)?.number ?? 0;
    const own = this.#ownReceiver(writer), hadRead = this.#notify(key, number, own !== undefined);
    if (own === undefined || own.isNoLoop) return;
    // Notify the writer even if it was not registered: another client's change may have just
    // removed the registration, and that invalidation would arrive after this reply.
    if (own.prefixes !== null || hadRead || this.#isInTransit(number)) this.#notifyOwn(own, key);
  }

  /** Returns the client's receiver if it gets invalidations on its own connection. */
  #ownReceiver(session: Session | null): Receiver | undefined {
    const tracker = session?.tracking as Tracker | null | undefined;
    const receiver = tracker ? this.#receivers.get(tracker.number) : undefined;
    return receiver?.session === session ? receiver : undefined;
  }

  #notifyOwn(receiver: Receiver, key: Uint8Array | null): void {
    this.#receivers.notifyOwn(receiver, key);
    if (this.#isSendDue) return;
    // Schedule a send too, because some transports do not call `takeOwn()`.
    this.#isSendDue = true;
    queueMicrotask(() => {
      this.#isSendDue = false;
      this.send();
    });
  }

  /**
   * Returns the encoded invalidations for the client's own changes, to be written after its
   * replies, or null if there are none.
   */
  takeOwn(session: Session): Uint8Array | null {
    const receiver = this.#isSendDue ? this.#ownReceiver(session) : undefined;
    return receiver === undefined ? null : this.#receivers.take(receiver);
  }

  /**
   * Queues invalidations for the keys that this client's blocking command has written on another
   * worker. They must be sent with the command's reply, not later.
   */
  catchUp(session: Session, keys: readonly Uint8Array[]): void {
    const own = this.#ownReceiver(session);
    if (
      own === undefined ||
      own.prefixes === null && !this.#isInTransit((session.tracking as Tracker).number)
    ) return;
    for (const key of keys) {
      if (own.prefixes?.some((prefix) => beginsWith(key, prefix)) ?? true) {
        this.#notifyOwn(own, key);
      }
    }
  }

  #isInTransit(number: number): boolean {
    return Atomics.load(this.#inTransit, this.#counterOf(number)) > 0 ||
      Atomics.load(this.#inTransit, ALL_KEYS_COUNTER_INDEX) > 0;
  }

  #counterOf(number: number): number {
    return 1 + number % (this.#inTransit.length - 1);
  }

  /** Reports a change that was made on another cluster node. */
  changedElsewhere(key: Uint8Array): void {
    if (this.#host.trackerCount() > 0) this.#notify(key, 0);
  }

  /**
   * Notifies the key's readers, and the BCAST clients whose prefix matches it. `number` identifies
   * the writer. Returns whether the writer was a reader and was skipped.
   */
  #notify(key: Uint8Array, number: number, skipsWriter = false): boolean {
    const hadRead = this.#invalidate(key, number, skipsWriter);
    const counts = this.#clearedCounts();
    let hasListeners = false;
    for (const prefix of this.#host.prefixes()) {
      if (!beginsWith(key, prefix.name)) continue;
      hasListeners = true;
      for (let i = 0; i < counts.length; i++) counts[i] += prefix.counts[i];
    }
    if (hasListeners) this.#add(PREFIX_CHANGED, key, number, 0);
    return hadRead;
  }

  /** Zeroes the number of receivers per worker. For so few, a loop is faster than `fill()`. */
  #clearedCounts(): Int32Array {
    const counts = this.#counts;
    for (let i = 0; i < counts.length; i++) counts[i] = 0;
    return counts;
  }

  /**
   * Called when a database is flushed or swapped. Invalidates all keys, without checking which were
   * read.
   */
  replaced(): void {
    if (this.#host.trackerCount() === 0) return;
    this.#keys.clear();
    const own = this.#ownReceiver(this.#host.writer());
    if (own !== undefined) this.#notifyOwn(own, null);
    this.#invalidateAll(own?.number);
  }

  unlocked(): void {}

  /**
   * Notifies the key's readers, except the writer if `skipsWriter`. Returns whether the writer was
   * skipped.
   */
  #invalidate(key: Uint8Array, writer: number, skipsWriter = false): boolean {
    const numbers = this.#keys.take(paddedView(key), 0, key.length);
    if (numbers === null) return false;
    const others = skipsWriter ? numbers.filter((number) => number !== writer) : numbers;
    if (others.length > 0) this.#send(key, writer, others);
    return others.length < numbers.length;
  }

  #send(key: Uint8Array, writer: number, numbers: ArrayLike<number>): void {
    const counts = this.#clearedCounts(), data = this.#data;
    for (let i = 0; i < numbers.length; i++) {
      data[i + 1] = numbers[i];
      counts[numbers[i] % counts.length]++;
    }
    if (!this.#add(CHANGED, key, writer, numbers.length)) return;
    for (let i = 0; i < numbers.length; i++) {
      Atomics.add(this.#inTransit, this.#counterOf(numbers[i]), 1);
    }
  }

  /**
   * Queues an invalidation for the workers in `#counts` and the readers in `#data`. It cannot wait,
   * because a shard may be locked. If the queue is full, it invalidates all keys instead and returns
   * false.
   */
  #add(kind: number, key: Uint8Array, writer: number, readerCount: number): boolean {
    const { outgoing } = this.#host, { isFull } = outgoing;
    if (!isFull) {
      const end = (1 + readerCount) * 4;
      this.#data[0] = writer;
      outgoing.addFrom(kind, key, 0, key.length, this.#dataBytes, 0, end, null, this.#counts);
    } else if (this.#allChangedFrame < outgoing.framesSent) this.#invalidateAll();
    return !isFull;
  }

  /** Invalidates all keys for every client except number `skipped`. */
  #invalidateAll(skipped = 0): void {
    const { outgoing, workerCount } = this.#host, data = Int32Array.of(skipped);
    Atomics.add(this.#inTransit, ALL_KEYS_COUNTER_INDEX, workerCount);
    const frame = outgoing.add(
      ALL_CHANGED,
      EMPTY,
      new Uint8Array(data.buffer),
      this.#counts.fill(1),
    );
    if (skipped === 0) this.#allChangedFrame = frame;
  }

  // ---- delivery ---------------------------------------------------------------------------------

  /**
   * Handles an invalidation message from any worker. Returns false if the message is of another
   * kind.
   */
  take({ kind, bytes, view, channelStart, dataStart, dataEnd }: MessageReader): boolean {
    if (kind < CHANGED) return false;
    const key = bytes.subarray(channelStart, dataStart);
    const writer = view.getInt32(dataStart, true);
    if (kind === ALL_CHANGED) {
      this.#receivers.notifyAllExcept(writer);
      Atomics.sub(this.#inTransit, ALL_KEYS_COUNTER_INDEX, 1);
    } else if (kind === CHANGED) {
      const { workerCount, workerIndex } = this.#host;
      for (let at = dataStart + 4; at < dataEnd; at += 4) {
        const number = view.getInt32(at, true);
        if (number % workerCount !== workerIndex) continue;
        this.#receivers.notify(number, writer, key);
        Atomics.sub(this.#inTransit, this.#counterOf(number), 1);
      }
    } else this.#receivers.notifyByPrefix(writer, key);
    return true;
  }

  /**
   * Sends the invalidations that `take()` has queued, after all earlier replies to those clients.
   */
  send(): void {
    this.#receivers.send(this.#host.settings.clientOutputBytesMax);
  }
}
