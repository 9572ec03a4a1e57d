// Clients that keep copies of keys: notes what they read, and tells them when it changes, whichever worker they and the
// change are on.
//
// A key is noted before it is read. So the worker that changes it later, with its shard locked, finds the note; and a
// client that read while the change was under way reads again. Its number says which worker tells it.
//
// A client's own change does not travel between workers: its invalidation is sent with the reply, or the client could read the old
// value from its cache.
import type { Settings } from "../config/settings.ts";
import { TRACKED_KEYS_PER_ROUND, TRACKED_READS_PER_LOOK } from "../limits.ts";
import type { Bus } from "../process/bus.ts";
import type { Session, Sessions, SessionTracking } from "../session.ts";
import type { ChangeEvent, ChangeListener } from "../store/store.ts";
import type { MessageReader } from "./message_frame.ts";
import type { MessagesMemory } from "./messages_memory.ts";
import type { ListedName } from "./name_table.ts";
import type { Outgoing } from "./outgoing.ts";
import { beginsWith, type Receiver, Receivers } from "./receivers.ts";
import { TrackedKeys } from "./tracked_keys.ts";

/** Kinds of messages: a key has changed that these clients have read; that anybody may listen to; all have. */
const CHANGED = 16;
const PREFIX_CHANGED = 17;
const ALL_CHANGED = 18;

/** The in-transit counter for `ALL_CHANGED`. */
const EVERYBODY = 0;

const NOBODY = new Uint8Array(0);
/** What happens to keys without any client's doing. */
const OF_NOBODY: ReadonlySet<ChangeEvent> = new Set(["expired", "evicted", "hexpired"]);

/** What CLIENT TRACKING ON takes. */
export interface TrackingOptions {
  readonly isBroadcast: boolean;
  readonly isOptIn: boolean;
  readonly isOptOut: boolean;
  readonly isNoLoop: boolean;
  /** Under `isBroadcast`: the beginnings of keys; none stands for all keys. */
  readonly prefixes: readonly Uint8Array[];
}

/** What is kept of a client that reads. */
export class Tracker implements SessionTracking {
  isCaching = false;
  /** The client that it has named is gone. */
  isBroken = false;

  constructor(
    readonly number: number,
    readonly options: TrackingOptions,
    /** The client that is notified in its place; 0: itself. */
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

/** What the worker of the client that is notified is asked for. */
interface Redirection {
  readonly readerId: number;
  readonly targetId: number;
  readonly isNoLoop: boolean;
  readonly prefixes: readonly Uint8Array[] | null;
  /** It has copies, and was told of them under another number. */
  readonly hasCopies: boolean;
}

/** What tracking needs of the rest of messages. */
export interface TrackingHost {
  readonly outgoing: Outgoing;
  readonly bus: Bus;
  readonly sessions: Sessions;
  readonly settings: Settings;
  readonly workerIndex: number;
  readonly workerCount: number;
  /** All prefixes that anybody listens to. */
  prefixes(): Iterable<ListedName>;
  /** This worker has one client more or less that listens to a prefix. False: there is no memory for it. */
  countPrefix(prefix: Uint8Array, by: 1 | -1): boolean;
  /** Clients that are told of changes, of all workers. */
  trackerCount(): number;
  /** Some client more or less is notified of changes. */
  countTracker(by: 1 | -1): void;
  /** Who runs the command that changes a key. */
  writer(): Session | null;
}

export class Tracking implements ChangeListener {
  readonly #host: TrackingHost;
  readonly #keys: TrackedKeys;
  readonly #receivers = new Receivers();
  readonly #counts: Int32Array;
  /** Invalidations on their way to each client, shared by all workers. */
  readonly #inTransit: Int32Array;
  #isSendDue = false;
  #lastNumber = 0;
  #reads = 0;
  /** The frame of messages with which all clients are told that all has changed; what changes before it leaves is in it. */
  #allChangedIn = -1;

  constructor(host: TrackingHost, memory: MessagesMemory) {
    this.#host = host;
    this.#keys = new TrackedKeys(memory.tracked);
    this.#inTransit = new Int32Array(memory.inTransit);
    this.#counts = new Int32Array(host.workerCount);
    const { bus } = host;
    bus.answer("tracking-begin", (asked) => this.#receive(asked as Redirection));
    bus.answer("tracking-end", (number) => this.#endReceiver(number as number));
    bus.answer("tracking-broken", (readerId) => this.#break(readerId as number));
  }

  // ---- clients --------------------------------------------------------------------------------------

  /** Keys that any client has a copy of. */
  get keyCount(): number {
    return this.#keys.size;
  }

  /** The client is notified itself. False: there is no memory for its prefixes. */
  begin(session: Session, options: TrackingOptions): boolean {
    const { isNoLoop, isBroadcast } = options, known = session.tracking as Tracker | null;
    const receiver = known?.redirectId === 0 ? this.#receivers.get(known.number) : undefined;
    const prefixes = isBroadcast ? this.#prefixesOf(known, options) : null;
    if (receiver !== undefined) {
      // What it has read stays noted.
      if (!this.#countPrefixes(prefixes?.slice(receiver.prefixes?.length) ?? [])) return false;
      receiver.isNoLoop = isNoLoop;
      receiver.prefixes = prefixes;
      const tracker = new Tracker(receiver.number, { ...options, prefixes: prefixes ?? [] }, 0);
      tracker.isCaching = known!.isCaching;
      session.tracking = tracker;
      return true;
    }
    const number = this.#receive({
      readerId: session.id,
      targetId: session.id,
      isNoLoop,
      prefixes,
      hasCopies: known !== null,
    });
    if (number === 0) return false;
    this.end(session);
    session.tracking = new Tracker(number, { ...options, prefixes: prefixes ?? [] }, 0);
    return true;
  }

  /** Another client is notified in its place. Resolves with false if there is none of that number. */
  async redirect(session: Session, options: TrackingOptions, targetId: number): Promise<boolean> {
    const { isNoLoop, isBroadcast } = options, { bus, sessions } = this.#host;
    const known = session.tracking as Tracker | null;
    const prefixes = isBroadcast ? this.#prefixesOf(known, options) : null;
    const hasCopies = known !== null;
    const asked: Redirection = { readerId: session.id, targetId, isNoLoop, prefixes, hasCopies };
    const answers = await bus.ask<number>("tracking-begin", asked);
    const number = answers.find((answer) => answer !== 0);
    if (number === undefined) return false;
    if (!sessions.has(session.id)) this.#endElsewhere(number);
    else {
      this.end(session);
      session.tracking = new Tracker(number, { ...options, prefixes: prefixes ?? [] }, targetId);
    }
    return true;
  }

  /** For CLIENT TRACKING OFF, RESET, and a client that went away. */
  end(session: Session): void {
    const tracker = session.tracking as Tracker | null;
    if (tracker === null) return;
    session.tracking = null;
    if (tracker.redirectId === 0) this.#endReceiver(tracker.number);
    else this.#endElsewhere(tracker.number);
  }

  /** The client is gone, and nobody can be told through it any more. */
  forget(session: Session): void {
    this.end(session);
    for (const { number, readerId } of this.#receivers.of(session)) {
      this.#endReceiver(number);
      void this.#host.bus.ask("tracking-broken", readerId).catch(() => {});
    }
  }

  /** Those that it had stay. */
  #prefixesOf(known: Tracker | null, { prefixes }: TrackingOptions): Uint8Array[] {
    const before = known?.options.prefixes ?? [];
    if (prefixes.length > 0) return [...before, ...prefixes];
    return before.some((prefix) => prefix.length === 0) ? [...before] : [...before, NOBODY];
  }

  /** Gives the number under which this worker's client is notified, 0 if it is not here. */
  #receive({ readerId, targetId, isNoLoop, prefixes, hasCopies }: Redirection): number {
    const { sessions, workerIndex, workerCount } = this.#host, session = sessions.get(targetId);
    if (session === undefined) return 0;
    if (!this.#countPrefixes(prefixes ?? [])) return 0;
    const number = ++this.#lastNumber * workerCount + workerIndex;
    this.#receivers.add({ number, session, readerId, isNoLoop, prefixes });
    this.#host.countTracker(1);
    if (hasCopies) {
      // Once the command that asked for it has its reply.
      queueMicrotask(() => {
        this.#receivers.tell([number], 0, null);
        this.send();
      });
    }
    return number;
  }

  /** One client more listens to all of them, or to none. */
  #countPrefixes(prefixes: readonly Uint8Array[]): boolean {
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
    this.#receivers.delete(number);
    for (const prefix of receiver.prefixes ?? []) this.#host.countPrefix(prefix, -1);
    this.#host.countTracker(-1);
  }

  #endElsewhere(number: number): void {
    void this.#host.bus.ask("tracking-end", number).catch(() => {});
  }

  /** Told by the worker of the client that was named, which is gone. */
  #break(readerId: number): void {
    const session = this.#host.sessions.get(readerId);
    const tracker = session?.tracking as Tracker | null | undefined;
    if (session === undefined || !tracker || tracker.redirectId === 0) return;
    tracker.isBroken = true;
    if (session.protocolVersion !== 3) return;
    const text = `>2\r\n$21\r\ntracking-redir-broken\r\n:${tracker.redirectId}\r\n`;
    session.push(new TextEncoder().encode(text), Infinity);
  }

  // ---- reads ----------------------------------------------------------------------------------------

  /** The client is about to read the key; `view` is readable to 3 bytes past `end`. */
  noteRead(session: Session, view: DataView, start: number, end: number): void {
    const { number } = session.tracking as Tracker;
    if (!this.#keys.add(view, start, end, number)) {
      // It is notified once it has read, and keeps nothing.
      this.#send(new Uint8Array(view.buffer, view.byteOffset + start, end - start), 0, [number]);
    }
    if (this.#reads++ % TRACKED_READS_PER_LOOK === 0) this.#makeRoom();
  }

  /** The client has a value that was read after its note was taken back: it is notified behind it, and keeps nothing. */
  dropRead(session: Session, key: Uint8Array): void {
    const tracker = session.tracking as Tracker | null;
    if (tracker !== null) this.#send(key, 0, [tracker.number]);
  }

  /** Where there are too many keys, some are given up, as if they had changed. */
  #makeRoom(): void {
    const { trackedKeysMax } = this.#host.settings;
    if (trackedKeysMax === 0 || this.#keys.size <= trackedKeysMax) return;
    for (const key of this.#keys.some(TRACKED_KEYS_PER_ROUND)) this.#change(key, 0);
  }

  // ---- changes --------------------------------------------------------------------------------------

  mayWant(): boolean {
    return this.#host.trackerCount() > 0;
  }

  changed(event: ChangeEvent, _database: number, key: Uint8Array): void {
    if (this.#host.trackerCount() === 0) return;
    const writer = OF_NOBODY.has(event) ? null : this.#host.writer();
    const number = (writer?.tracking as Tracker | null | undefined)?.number ?? 0;
    const own = this.#ownReceiver(writer), hadRead = this.#tell(key, number, own !== undefined);
    if (own === undefined || own.isNoLoop) return;
    // Another client's change may have taken the note a moment ago, and its invalidation would arrive after this reply.
    if (own.prefixes !== null || hadRead || this.#isInTransit(number)) this.#tellOwn(own, key);
  }

  /** The receiver of a client that gets its invalidations on its own connection. */
  #ownReceiver(session: Session | null): Receiver | undefined {
    const tracker = session?.tracking as Tracker | null | undefined;
    const receiver = tracker ? this.#receivers.get(tracker.number) : undefined;
    return receiver?.session === session ? receiver : undefined;
  }

  #tellOwn(receiver: Receiver, key: Uint8Array | null): void {
    this.#receivers.tellOwn(receiver, key);
    if (this.#isSendDue) return;
    // For transports that do not call `takeOwn()`.
    this.#isSendDue = true;
    queueMicrotask(() => {
      this.#isSendDue = false;
      this.send();
    });
  }

  /** The encoded invalidations for the client's own changes, to be written after its replies. Null if there are none. */
  takeOwn(session: Session): Uint8Array | null {
    const receiver = this.#isSendDue ? this.#ownReceiver(session) : undefined;
    return receiver === undefined ? null : this.#receivers.take(receiver);
  }

  /** Another worker has run a blocked client's write on these keys. Their invalidations must not follow its reply. */
  catchUp(session: Session, keys: readonly Uint8Array[]): void {
    const own = this.#ownReceiver(session);
    if (
      own === undefined ||
      own.prefixes === null && !this.#isInTransit((session.tracking as Tracker).number)
    ) return;
    for (const key of keys) {
      if (own.prefixes?.some((prefix) => beginsWith(key, prefix)) ?? true) this.#tellOwn(own, key);
    }
  }

  #isInTransit(number: number): boolean {
    return Atomics.load(this.#inTransit, this.#counterOf(number)) > 0 ||
      Atomics.load(this.#inTransit, EVERYBODY) > 0;
  }

  #counterOf(number: number): number {
    return 1 + number % (this.#inTransit.length - 1);
  }

  /** Another node's client has changed a key. */
  changedElsewhere(key: Uint8Array): void {
    if (this.#host.trackerCount() > 0) this.#tell(key, 0);
  }

  /** Notifies other clients of a change. Arguments and result as for `#change()`. */
  #tell(key: Uint8Array, number: number, skipsWriter = false): boolean {
    const hadRead = this.#change(key, number, skipsWriter);
    const counts = this.#counts.fill(0);
    let isListened = false;
    for (const prefix of this.#host.prefixes()) {
      if (!beginsWith(key, prefix.name)) continue;
      isListened = true;
      prefix.counts.forEach((count, worker) => counts[worker] += count);
    }
    if (isListened) this.#add(PREFIX_CHANGED, key, Int32Array.of(number), counts);
    return hadRead;
  }

  /** All keys of a database are gone or others: which of them were read is not looked up. */
  replaced(): void {
    if (this.#host.trackerCount() === 0) return;
    this.#keys.clear();
    const own = this.#ownReceiver(this.#host.writer());
    if (own !== undefined) this.#tellOwn(own, null);
    this.#addAll(own?.number);
  }

  unlocked(): void {}

  /** Notifies the key's readers, except the writer if `skipsWriter`. Returns whether the writer was skipped. */
  #change(key: Uint8Array, writer: number, skipsWriter = false): boolean {
    const padded = new Uint8Array(key.length + 4);
    padded.set(key);
    const numbers = this.#keys.take(new DataView(padded.buffer), 0, key.length);
    if (numbers === null) return false;
    const others = skipsWriter ? numbers.filter((number) => number !== writer) : numbers;
    if (others.length > 0) this.#send(key, writer, others);
    return others.length < numbers.length;
  }

  #send(key: Uint8Array, writer: number, numbers: ArrayLike<number>): void {
    const counts = this.#counts.fill(0), data = new Int32Array(numbers.length + 1);
    data[0] = writer;
    for (let i = 0; i < numbers.length; i++) {
      data[i + 1] = numbers[i];
      counts[numbers[i] % counts.length]++;
    }
    if (!this.#add(CHANGED, key, data, counts)) return;
    for (let i = 0; i < numbers.length; i++) {
      Atomics.add(this.#inTransit, this.#counterOf(numbers[i]), 1);
    }
  }

  /** Cannot wait, since a shard may be locked. If other workers are far behind, it invalidates all keys instead and returns false. */
  #add(kind: number, key: Uint8Array, data: Int32Array, counts: Int32Array): boolean {
    const { outgoing } = this.#host, { isFull } = outgoing;
    if (!isFull) outgoing.add(kind, key, new Uint8Array(data.buffer), counts);
    else if (this.#allChangedIn < outgoing.framesLeft) this.#addAll();
    return !isFull;
  }

  /** Invalidates all keys for every client except number `skipped`. */
  #addAll(skipped = 0): void {
    const { outgoing, workerCount } = this.#host, data = Int32Array.of(skipped);
    Atomics.add(this.#inTransit, EVERYBODY, workerCount);
    const frame = outgoing.add(
      ALL_CHANGED,
      NOBODY,
      new Uint8Array(data.buffer),
      this.#counts.fill(1),
    );
    if (skipped === 0) this.#allChangedIn = frame;
  }

  // ---- telling --------------------------------------------------------------------------------------

  /** Takes what other workers, and this one, have found changed; false: the message is about something else. */
  take({ kind, bytes, channelStart, dataStart, dataEnd }: MessageReader): boolean {
    if (kind < CHANGED) return false;
    const key = bytes.subarray(channelStart, dataStart);
    const [writer, ...numbers] = new Int32Array(bytes.slice(dataStart, dataEnd).buffer);
    if (kind === ALL_CHANGED) {
      this.#receivers.tellAllExcept(writer);
      Atomics.sub(this.#inTransit, EVERYBODY, 1);
    } else if (kind === CHANGED) {
      const { workerCount, workerIndex } = this.#host;
      const local = numbers.filter((number) => number % workerCount === workerIndex);
      this.#receivers.tell(local, writer, key);
      for (const number of local) Atomics.sub(this.#inTransit, this.#counterOf(number), 1);
    } else this.#receivers.tellByPrefix(writer, key);
    return true;
  }

  /** Sends what `take()` was given, behind all replies that these clients were sent before. */
  send(): void {
    this.#receivers.send(this.#host.settings.clientOutputBytesMax);
  }
}
