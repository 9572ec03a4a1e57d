// Serves the clients that are blocked on a key when it changes, oldest first, whichever worker they
// are on. Their commands run before the key's shard is unlocked, so no other command gets in
// between.
//
// Nothing is awaited under a lock. If WAL space or another shard's lock is unavailable, no client
// is claimed, and the key is served right afterwards with all shards held. The same happens to
// a long chain of BLMOVEs.
import type { Command } from "../../commands/command.ts";
import type { CommandContext, WaitRequest, Waits } from "../../commands/context/context.ts";
import { Wait, WORK } from "../../commands/context/wait.ts";
import { WORD_PADDING_BYTES } from "../../limits.ts";
import { TOO_MANY_BLOCKED } from "../../protocol/error_replies.ts";
import { COMMANDS } from "../../commands/table.ts";
import { TOPIC } from "../../process/topics.ts";
import type { DroppingWriter, ReplyWriter } from "../../protocol/reply_writer.ts";
import { RequestBatch } from "../../protocol/request_batch.ts";
import {
  type AwaitedKey,
  type ChangeEvent,
  type ChangeListener,
  record,
  type Shard,
  TYPE_STREAM,
  TYPE_STRING,
} from "../../store/store.ts";
import type { EffectLog } from "../../wal/effects.ts";
import type { MemoryReservation } from "../memory_reservation.ts";
import type { Admission } from "../admission.ts";
import { hashKeys, keyHashesOf } from "../command_keys.ts";
import { UNBLOCKING } from "../entry_path.ts";
import { NestedCall } from "../nested_call.ts";
import type { HeldCommands } from "../held_commands.ts";
import { HeldShards } from "../held_shards.ts";
import { loadArguments } from "../../commands/context/loaded_arguments.ts";
import { copyReply } from "./copied_reply.ts";
import { decodeServed, encodeServed, ServedReplies, type ServedReply } from "./served_replies.ts";
import { StandInSession } from "./stand_in_session.ts";
import { type BlockedClients, COALESCED_READ } from "./blocked_clients.ts";

/**
 * BLMOVE can pass one element through any number of clients, and each move keeps a copy until the
 * WAL has written it. After this many bytes of repeated moves, further moves are postponed.
 */
const MOVED_AGAIN_BYTES_MAX = 4 * 2 ** 20;

/**
 * While a stream's blocked clients are served, up to this many consumer groups are remembered as
 * having nothing to read. The list is short, because it is searched for each client.
 */
const UNSERVED_MAX = 32;

/**
 * The polling interval for blocked clients that can become ready without any write, such as
 * XREADGROUP with CLAIM. Redis uses the same interval.
 */
const POLL_MS = 100;

/**
 * How long to try to take a shard's lock out of ascending order. The wait must be bounded, because
 * the holder may be waiting for a lock that this worker holds.
 */
const LOCK_TRY_MS = 0.2;

/** The first byte of a RESP3 map. */
const MAP_PREFIX = 37;
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/**
 * The outcomes of serving one client: continue with the next, the key has nothing for it, or a
 * resource is missing.
 */
const NEXT = 0;
const NOTHING = 1;
const LACKS_RESOURCE = 2;
type Outcome = typeof NEXT | typeof NOTHING | typeof LACKS_RESOURCE;

export class Unblocker implements ChangeListener, Waits {
  /**
   * Whether a key with blocked clients has changed. `serve()` must be called before its shard is
   * unlocked.
   */
  isDue = false;

  readonly #context: CommandContext;
  readonly #effects: EffectLog | null;
  readonly #reservation: MemoryReservation;
  readonly #held: HeldCommands;
  readonly #admission: Admission;
  readonly #outer = new NestedCall();
  /** The blocked clients of this worker. */
  readonly clients: BlockedClients;
  readonly #silent: DroppingWriter;
  /** Prepares the context for commands that run between two batches. */
  readonly #prepare: () => void;
  readonly #session = new StandInSession();
  readonly #batch = new RequestBatch();
  #replies: ReplyWriter | null = null;
  readonly #changedKeys: AwaitedKey[] = [];
  /** The keys whose blocked clients could not be served at once. */
  #postponed: AwaitedKey[] = [];
  /** Resolves when the resource that the postponed clients last lacked may be available. */
  #missingResource: Promise<unknown> | null = null;
  #isServingPostponed = false;
  #isWakeDue = false;
  #pollTimer: ReturnType<typeof setTimeout> | undefined;
  readonly #allShards: HeldShards;
  #served: ServedReplies | null = null;
  /** The bytes of long elements that the current `serve()` has moved more than once. */
  #movedAgainBytes = 0;
  /** Resolves when the last reply for another worker is in that worker's inbox. */
  #lastSend: Promise<unknown> | null = null;
  /** The additional shards that were locked for the clients' other keys. */
  readonly #extraShards: Shard[] = [];

  constructor(
    context: CommandContext,
    effects: EffectLog | null,
    reservation: MemoryReservation,
    held: HeldCommands,
    admission: Admission,
    clients: BlockedClients,
    silent: DroppingWriter,
    prepare: () => void,
  ) {
    this.#context = context;
    this.#effects = effects;
    this.#reservation = reservation;
    this.#held = held;
    this.#admission = admission;
    this.clients = clients;
    this.#silent = silent;
    this.#prepare = prepare;
    this.#allShards = new HeldShards(context.store);
    context.store.listeners.add(this);
    const { bus, settings } = context.services;
    bus.reader.listen(
      TOPIC.served,
      (bytes, start, end) => this.#receive(decodeServed(bytes.slice(start, end))),
    );
    bus.reader.listen(TOPIC.databases, () => {
      this.#serveLater(clients.moveDatabases((number) => settings.databaseAt(number)));
    });
  }

  // ---- change listener --------------------------------------------------------------------------

  mayWant(shard: number, hash: number): boolean {
    const { store } = this.#context;
    return store.waits.mayAwait(store.shards[shard], hash);
  }

  changed(_event: ChangeEvent, database: number, key: Uint8Array, hash: number | null): void {
    if (hash !== null) this.#noteChangedKey({ hash, database, bytes: key, type: 0 });
    else this.#noteChangedKey(this.clients.keyOf(key, database, 0));
  }

  begin(c: CommandContext, request: WaitRequest): void {
    c.wait = this.clients.add(c, request);
    if (c.wait === null) c.reply.error(TOO_MANY_BLOCKED);
    else if (request.isPolled === true) this.#poll();
  }

  /** Checks the keys of polled clients periodically, for as long as there are any. */
  #poll(): void {
    this.#pollTimer ??= setTimeout(() => {
      const keys = this.clients.polledKeys();
      this.#pollTimer = undefined;
      this.#serveLater(keys);
      if (keys.length > 0) this.#poll();
    }, POLL_MS);
  }

  note(c: CommandContext, index: number): void {
    const { batch, first, session: { database } } = c;
    this.#noteChangedKey({
      hash: batch.argHash[first + index],
      database,
      bytes: c.argBytes(index),
      type: 0,
    });
  }

  wake(key: Uint8Array, database: number): void {
    this.#serveLater([this.clients.keyOf(key.slice(), database, 0)]);
  }

  #noteChangedKey(key: AwaitedKey): void {
    const { store } = this.#context;
    if (!store.waits.isAwaited(store.shardOf(key.hash), key)) return;
    this.isDue = true;
    // Each consumer that is served changes its stream again. One more pass over the key covers all
    // these changes.
    const last = this.#changedKeys.at(-1);
    const isRepeated = last?.hash === key.hash && last.database === key.database &&
      last.bytes.length === key.bytes.length &&
      last.bytes.every((byte, i) => byte === key.bytes[i]);
    if (!isRepeated) this.#changedKeys.push({ ...key, bytes: key.bytes.slice() });
  }

  left(shard: number, hash: number): void {
    if (this.mayWant(shard, hash)) this.wakeAll();
  }

  replaced(): void {
    this.wakeAll();
  }

  wakeAll(): void {
    const { others } = this.#context.services.bus.outbox;
    const { settings } = this.#context.services;
    for (const worker of others) void this.#send(worker, TOPIC.databases, new Uint8Array(0));
    if (this.#isWakeDue) return;
    this.#isWakeDue = true;
    queueMicrotask(() => {
      this.#isWakeDue = false;
      this.#serveLater(this.clients.moveDatabases((number) => settings.databaseAt(number)));
    });
  }

  /**
   * Sends the served clients' replies as soon as the locks are released, without waiting for the
   * reply to the command that changed the key.
   */
  unlocked(): void {
    const served = this.#served, { workerIndex } = this.#context.services;
    // Expiry and eviction change keys outside any command, so nothing has called `serve()`.
    if (this.isDue) this.postpone();
    if (served === null) return;
    this.#served = null;
    for (const reply of served.all) {
      if (reply.worker === workerIndex) this.#receive(reply);
      else this.#lastSend = this.#send(reply.worker, TOPIC.served, encodeServed(reply));
    }
  }

  #send(worker: number, topic: number, message: Uint8Array): Promise<unknown> {
    return this.#context.services.bus.outbox.send([worker], topic, message, Infinity);
  }

  #receive(reply: ServedReply): void {
    for (const ticket of reply.tickets) this.#answer(ticket, reply);
  }

  /** Delivers a reply to one of this worker's clients. */
  #answer(ticket: number, { bytes, failures }: ServedReply): void {
    const { ring, messages } = this.#context.services, written = this.clients.writtenKeys(ticket);
    const session = this.clients.served(ticket, (reply, hasPairs) => {
      if (hasPairs && bytes[0] === MAP_PREFIX) reply.array(1);
      copyReply(bytes, 0, reply);
    });
    if (session !== null && written.length > 0) messages.tracking.catchUp(session, written);
    // If the WAL has failed since the command ran, its change may not survive a restart, so
    // disconnect the client.
    if (ring !== null && ring.failures !== failures) session?.kill();
  }

  // ---- serving ----------------------------------------------------------------------------------

  /**
   * Whether this node is a replica, where clients may block to read but nothing is changed or
   * expired.
   */
  get #isReplica(): boolean {
    return this.#context.runners.isReplica;
  }

  /** Serves the clients that are blocked on changed keys. `shards` must be write-locked. */
  serve(shards: HeldShards): void {
    const c = this.#context,
      { evictionLog } = this.#reservation,
      postponedBefore = this.#postponed.length;
    this.#outer.save(c);
    const staged = c.staging.take(), keptBytes = evictionLog?.keptBytes ?? 0;
    c.session = this.#session;
    c.isInTransaction = c.isLocked = true;
    c.isText = false;
    this.#movedAgainBytes = 0;
    shards.within(() => {
      // A served command may push to another key with blocked clients.
      for (
        let key = this.#changedKeys.shift();
        key !== undefined;
        key = this.#changedKeys.shift()
      ) {
        const isHeld = shards.has(key.hash) ||
          this.#extraShards.includes(c.store.shardOf(key.hash));
        if (!isHeld || this.#serveKey(key, shards) === LACKS_RESOURCE) this.#postponed.push(key);
      }
    });
    this.isDue = false;
    this.#releaseExtraShards();
    if (evictionLog !== null) evictionLog.keptBytes = keptBytes;
    c.staging.restore(staged);
    this.#outer.restore(c);
    c.retry.clear();
    if (this.#postponed.length === postponedBefore || shards === this.#allShards) return;
    this.#serveLater([]);
    // The writer's next commands must not overtake the postponed clients.
    c.wait ??= Wait.forReply(WORK, c.services.yieldToClients());
  }

  /** Serves the blocked clients later instead. No lock may be held. */
  postpone(): void {
    this.isDue = false;
    this.#extraShards.length = 0;
    this.#serveLater(this.#changedKeys.splice(0));
  }

  #serveKey(key: AwaitedKey, shards: HeldShards): Outcome {
    const { store, nowMs } = this.#context, { waits } = store, shard = store.shardOf(key.hash);
    const { hash, database, bytes } = key,
      padded = new Uint8Array(bytes.length + WORD_PADDING_BYTES);
    padded.set(bytes);
    const view = new DataView(padded.buffer);
    const range = { hash, database, view, start: 0, end: bytes.length };
    const foundAtMs = this.#isReplica ? 0 : nowMs;
    /** The type of the key's value, or 0 if it is missing. */
    const findType = () => {
      const ref = store.findForWrite(shard, range, foundAtMs);
      return ref === 0 ? 0 : record.typeOf(shard, ref);
    };
    this.#wakeReadsOfOtherTypes(shard, key, findType());
    for (let hasAskedReaders = false;;) {
      const found = findType(), isGone = found !== TYPE_STREAM && !hasAskedReaders;
      // XREADGROUP clients get an error when their stream is deleted.
      const type = isGone ? TYPE_STREAM : found, awaited = { ...key, type: type || TYPE_STRING };
      let entry = waits.first(shard, awaited), outcome: Outcome = NOTHING;
      hasAskedReaders = true;
      const unserved: number[] = [];
      while (entry !== 0) {
        const next = waits.next(entry, awaited);
        const shared = COMMANDS.all[waits.rowOf(entry)]?.hasReplyArguments;
        if (waits.rowOf(entry) === COALESCED_READ) {
          outcome = this.#wakeRead(shard, entry, key, found !== 0);
        } else if (shared !== undefined && this.#sharesArgument(entry, unserved, shared)) {
          outcome = NOTHING;
        } else {
          outcome = this.#serveClient(shard, entry, awaited, found !== 0, shards);
          const isKept = shared !== undefined && unserved.length < UNSERVED_MAX;
          if (outcome === NOTHING && isKept) unserved.push(entry);
        }
        // A new stream entry may suit the next client even if it does not suit this one.
        const isSkipped = outcome === NOTHING && type === TYPE_STREAM;
        if (!isSkipped && (outcome !== NEXT || findType() !== found)) break;
        entry = next;
      }
      if (isGone && outcome !== LACKS_RESOURCE) continue;
      // The key has another type now, on which other clients may be blocked.
      if (entry === 0 || outcome !== NEXT) return outcome;
    }
  }

  /**
   * Wakes the coalesced reads of a key that now has a type other than string. They share the queue
   * of GETLEASE, which waits for a string, but a value of any type ends their wait.
   */
  #wakeReadsOfOtherTypes(shard: Shard, key: AwaitedKey, type: number): void {
    if (type === 0 || type === TYPE_STRING) return;
    const { waits } = this.#context.store, awaited = { ...key, type: TYPE_STRING };
    for (let entry = waits.first(shard, awaited), next; entry !== 0; entry = next) {
      next = waits.next(entry, awaited);
      if (waits.rowOf(entry) === COALESCED_READ) this.#wakeRead(shard, entry, key, true);
    }
  }

  /**
   * Wakes a coalesced read if its key exists. If the key is missing and nobody holds its lease,
   * wakes the read and grants it the lease.
   */
  #wakeRead(shard: Shard, entry: number, key: AwaitedKey, exists: boolean): Outcome {
    const c = this.#context, { waits, leases } = c.store, ticket = waits.ticketOf(entry);
    if (!exists && leases.findRunning(shard, key) !== 0) return NOTHING;
    if (waits.claim(entry, ticket)) {
      const [token, leaseMs] = new Float64Array(waits.argsOf(entry)[2].buffer);
      if (!exists && leaseMs > 0 && leases.takeImplicit(shard, key, token, leaseMs) !== 0) {
        c.leases.watch(key, leases.nowMs() + leaseMs, 0);
      }
      this.#deliver(ticket, waits.workerOf(entry), null);
    }
    waits.unlink(shard, entry);
    return NEXT;
  }

  #sharesArgument(entry: number, others: readonly number[], indexes: readonly number[]): boolean {
    const { waits } = this.#context.store;
    return others.some((other) =>
      indexes.every((index) => waits.sharesArgument(entry, other, index))
    );
  }

  #serveClient(
    shard: Shard,
    entry: number,
    key: AwaitedKey,
    exists: boolean,
    shards: HeldShards,
  ): Outcome {
    const c = this.#context, { waits } = c.store, args = waits.argsOf(entry);
    const command = COMMANDS.all[waits.rowOf(entry)], session = this.#session;
    if (!exists && command.hasReply === undefined) return NOTHING;
    if (command.isWrite && this.#isReplica) return NOTHING;
    if (command.deniesOom && this.#movedAgainBytes >= MOVED_AGAIN_BYTES_MAX) {
      this.#missingResource = this.#lastSend;
      return LACKS_RESOURCE;
    }
    session.user = decoder.decode(args.at(-1)!.slice());
    session.permissions = c.services.users.permissionsOf(session.user);
    session.database = key.database;
    loadArguments(c, this.#batch, args.slice(0, -1));
    hashKeys(c, command, key.database);
    if (!this.#holdExtraShards(command, shards)) return LACKS_RESOURCE;
    if (command.hasReply !== undefined && !command.hasReply(c)) return NOTHING;
    const decision = this.#admission.admit(command, UNBLOCKING);
    if (decision !== null && typeof decision !== "string") {
      this.#missingResource = decision.done;
      return LACKS_RESOURCE;
    }
    const ticket = waits.ticketOf(entry);
    if (waits.claim(entry, ticket)) this.#run(command, decision, ticket, waits.workerOf(entry));
    waits.unlink(shard, entry);
    return NEXT;
  }

  /**
   * Tries to lock the shards of the command's other keys, in any order. Returns false if another
   * thread holds one.
   */
  #holdExtraShards(command: Command, shards: HeldShards): boolean {
    const { store } = this.#context;
    for (const hash of keyHashesOf(this.#context, command)) {
      const shard = store.shardOf(hash);
      if (shards.has(hash) || this.#extraShards.includes(shard)) continue;
      const untilMs = performance.now() + LOCK_TRY_MS;
      while (!store.tryHold(shard)) if (performance.now() >= untilMs) return false;
      this.#extraShards.push(shard);
      if (store.shardOf(hash) !== shard) return false;
    }
    return true;
  }

  /**
   * Unlocks the additional shards. Their changes are published first, because other threads may
   * change them next. The caller of `serve()` adds nothing more to the WAL record.
   */
  #releaseExtraShards(): void {
    if (this.#extraShards.length === 0) return;
    this.#effects?.publish();
    for (const shard of this.#extraShards.splice(0).reverse()) this.#context.store.release(shard);
  }

  /** Runs the command for the client, or replies with the error that rejects it. */
  #run(command: Command, rejection: string | null, ticket: number, worker: number): void {
    const c = this.#context;
    const reply = c.reply = this.#replies ??= this.#silent.createBuffered();
    reply.useVersion(3);
    if (rejection === null) this.#held.run(command, null, Infinity);
    else reply.error(rejection);
    this.#held.end();
    this.#held.disk?.releaseImmediate();
    const sharedBytes = this.#deliver(ticket, worker, reply.out);
    if (command.deniesOom) this.#movedAgainBytes += sharedBytes;
    reply.out.errors.length = 0;
  }

  /**
   * Queues the reply for the blocked client with this ticket. It is sent after the unlock. Returns
   * the number of bytes that it shares with an earlier reply.
   */
  #deliver(ticket: number, worker: number, out: ReplyWriter["out"] | null): number {
    const c = this.#context, served = this.#served ??= new ServedReplies();
    // Make sure that `unlocked()` is called to send the reply. The command may have released a
    // lease without changing any key, which raises no event.
    c.store.listeners.hasPendingEvents = true;
    return served.add(out, ticket, worker, c.services.ring?.failures ?? 0);
  }

  // ---- postponed keys ---------------------------------------------------------------------------

  /** Serves these keys and the postponed ones as soon as possible. */
  #serveLater(keys: readonly AwaitedKey[]): void {
    for (const key of keys) this.#postponed.push(key);
    if (this.#isServingPostponed || this.#postponed.length === 0) return;
    this.#isServingPostponed = true;
    void this.#servePostponed();
  }

  async #servePostponed(): Promise<void> {
    const c = this.#context, { store } = c, effects = this.#effects, shards = this.#allShards;
    await c.services.yieldToClients();
    while (this.#postponed.length > 0) {
      this.#prepare();
      if (
        effects !== null && !this.#isReplica &&
        (effects.rejectionReason() !== null ||
          !effects.admit(this.#admission.unblockingLogBytes, c.nowMs))
      ) {
        await effects.waitForSpace();
        continue;
      }
      this.#admission.begin();
      shards.clear();
      shards.addAll();
      shards.hold();
      for (const key of this.#postponed.splice(0)) this.#changedKeys.push(key);
      this.serve(shards);
      effects?.publish();
      shards.release();
      this.#admission.end();
      effects?.settle();
      if (store.listeners.hasPendingEvents || this.#served !== null) store.listeners.unlocked();
      // Wait for the resource that was missing.
      if (this.#postponed.length > 0) {
        await Promise.all([this.#missingResource, c.services.yieldToClients()]);
      }
    }
    this.#isServingPostponed = false;
  }
}
