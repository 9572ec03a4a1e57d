// Gives what comes to a key to the clients that wait for it, oldest first, whichever worker they are on: runs each one's
// command in its name before the shard of the key is unlocked, so nobody else comes first. It ends no wait of its own
// clients; `waiting_clients.ts` does.
//
// Nothing is waited for with a shard locked. Where log space or the lock of another shard is missing, no client is claimed,
// and the key is served right afterwards, with all shards held.
import type { Command } from "../../commands/command.ts";
import type { CommandContext, WaitRequest, Waits } from "../../commands/context/context.ts";
import { COMMANDS } from "../../commands/table.ts";
import { NODE_PRIMARY } from "../../process/cluster_board.ts";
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
import type { CommandRoom } from "../command_room.ts";
import type { Admission } from "../admission.ts";
import { hashKeys, keyHashesOf } from "../command_keys.ts";
import { UNBLOCKING } from "../entry_path.ts";
import { NestedCall } from "../nested_call.ts";
import type { HeldCommands } from "../held_commands.ts";
import { HeldShards } from "../held_shards.ts";
import { loadArguments } from "../loaded_arguments.ts";
import { copyReply } from "./copied_reply.ts";
import { StandInSession } from "./stand_in_session.ts";
import type { WaitingClients } from "./waiting_clients.ts";

/** What a message to another worker begins with: ticket, and how often the log had failed. */
const HEAD_BYTES = 8;
/** The parser's slack: whole words are loaded past the end of an argument. */
const SLACK_BYTES = 8;

/** What a map begins with in RESP3. */
const MAP = 37;
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** How it went with one client: the next one has its turn, nobody else gets anything, or there is something to wait for. */
const NEXT = 0;
const NOTHING = 1;
const LACKING = 2;
type Outcome = typeof NEXT | typeof NOTHING | typeof LACKING;

interface Served {
  readonly worker: number;
  readonly message: Uint8Array<ArrayBuffer>;
}

export class KeyServer implements ChangeListener, Waits {
  /** Whether a key has changed that a client waits for: `serve()` is to be called before its shard is unlocked. */
  isDue = false;

  readonly #context: CommandContext;
  readonly #effects: EffectLog | null;
  readonly #room: CommandRoom;
  readonly #held: HeldCommands;
  readonly #admission: Admission;
  readonly #outer = new NestedCall();
  /** Those of this worker. */
  readonly clients: WaitingClients;
  readonly #silent: DroppingWriter;
  /** Makes the context ready for commands that no client has sent. */
  readonly #prepare: () => void;
  readonly #session = new StandInSession();
  readonly #batch = new RequestBatch();
  #replies: ReplyWriter | null = null;
  readonly #due: AwaitedKey[] = [];
  /** Keys that are served once there is what was missing, and what the last of them waits for. */
  #late: AwaitedKey[] = [];
  #lateTask: Promise<unknown> | null = null;
  #isServingLate = false;
  readonly #allShards: HeldShards;
  #served: Served[] = [];
  /** Shards of other keys of those that are served, locked for it. */
  readonly #others: Shard[] = [];

  constructor(
    context: CommandContext,
    effects: EffectLog | null,
    room: CommandRoom,
    held: HeldCommands,
    admission: Admission,
    clients: WaitingClients,
    silent: DroppingWriter,
    prepare: () => void,
  ) {
    this.#context = context;
    this.#effects = effects;
    this.#room = room;
    this.#held = held;
    this.#admission = admission;
    this.clients = clients;
    this.#silent = silent;
    this.#prepare = prepare;
    this.#allShards = new HeldShards(context.store);
    context.store.listeners.add(this);
    const { bus, settings } = context.services;
    bus.reader.listen(TOPIC.served, (bytes, start, end) => this.#take(bytes.slice(start, end)));
    bus.reader.listen(TOPIC.databases, () => {
      this.#serveLate(clients.moveDatabases((number) => settings.databaseAt(number)));
    });
  }

  // ---- what changes ---------------------------------------------------------------------------------

  mayWant(shard: number, hash: number): boolean {
    const { store } = this.#context;
    return store.waits.mayAwait(store.shards[shard], hash);
  }

  changed(_event: ChangeEvent, database: number, key: Uint8Array, hash: number | null): void {
    if (hash !== null) this.#note({ hash, database, bytes: key, type: 0 });
  }

  begin(c: CommandContext, request: WaitRequest): void {
    this.clients.begin(c, request);
  }

  note(c: CommandContext, index: number): void {
    const { batch, first, session: { database } } = c;
    this.#note({ hash: batch.argHash[first + index], database, bytes: c.argBytes(index), type: 0 });
  }

  wake(key: Uint8Array, database: number): void {
    this.#serveLate([this.clients.keyOf(key.slice(), database, 0)]);
  }

  #note(key: AwaitedKey): void {
    const { store } = this.#context;
    if (!store.waits.isAwaited(store.shardOf(key.hash), key)) return;
    this.#due.push({ ...key, bytes: key.bytes.slice() });
    this.isDue = true;
  }

  replaced(): void {
    const { others } = this.#context.services.bus.outbox;
    const { settings } = this.#context.services;
    for (const worker of others) this.#send(worker, TOPIC.databases, new Uint8Array(0));
    queueMicrotask(() => {
      this.#serveLate(this.clients.moveDatabases((number) => settings.databaseAt(number)));
    });
  }

  /** Sends what clients have got: their replies do not wait for that of the command that has brought it. */
  unlocked(): void {
    const served = this.#served, { workerIndex } = this.#context.services;
    if (served.length === 0) return;
    this.#served = [];
    for (const { worker, message } of served) {
      if (worker === workerIndex) this.#take(message);
      else this.#send(worker, TOPIC.served, message);
    }
  }

  #send(worker: number, topic: number, message: Uint8Array): void {
    void this.#context.services.bus.outbox.send([worker], topic, message, Infinity);
  }

  /** One of this worker's clients was served. */
  #take(message: Uint8Array<ArrayBuffer>): void {
    const [ticket, failures] = new Int32Array(message.buffer, 0, 2),
      { ring } = this.#context.services;
    const session = this.clients.served(ticket, (reply, hasPairs) => {
      if (hasPairs && message[HEAD_BYTES] === MAP) reply.array(1);
      copyReply(message, HEAD_BYTES, reply);
    });
    // The log has failed since: whether what was taken for the client comes back with a restart is unknown.
    if (ring !== null && ring.failures !== failures) session?.kill();
  }

  // ---- serving --------------------------------------------------------------------------------------

  /** On a replica: there clients may wait to read, and nothing is changed, not even what has expired. */
  get #isFollowing(): boolean {
    const { cluster } = this.#context.services;
    return cluster !== null && cluster.role !== NODE_PRIMARY;
  }

  /** Serves the keys that have changed, with these shards locked for changes, theirs among them. */
  serve(shards: HeldShards): void {
    const c = this.#context, { evictionLog } = this.#room;
    this.#outer.save(c);
    const staged = c.staging.take(), keptBytes = evictionLog?.keptBytes ?? 0;
    c.session = this.#session;
    c.isInTransaction = c.isLocked = true;
    c.isText = false;
    shards.within(() => {
      // What a client moves to another key may be waited for there.
      for (let key = this.#due.shift(); key !== undefined; key = this.#due.shift()) {
        if (!shards.has(key.hash) || this.#serveKey(key, shards) === LACKING) this.#late.push(key);
      }
    });
    this.isDue = false;
    this.#releaseOthers();
    if (evictionLog !== null) evictionLog.keptBytes = keptBytes;
    c.staging.give(staged);
    this.#outer.restore(c);
    c.isOutOfMemory = false;
    if (this.#late.length > 0) this.#serveLate([]);
  }

  postpone(): void {
    this.isDue = false;
    this.#others.length = 0;
    this.#serveLate(this.#due.splice(0));
  }

  #serveKey(key: AwaitedKey, shards: HeldShards): Outcome {
    const { store, nowMs } = this.#context, { waits } = store, shard = store.shardOf(key.hash);
    const { hash, database, bytes } = key, padded = new Uint8Array(bytes.length + SLACK_BYTES);
    padded.set(bytes);
    const view = new DataView(padded.buffer);
    const range = { hash, database, view, start: 0, end: bytes.length };
    const foundAtMs = this.#isFollowing ? 0 : nowMs;
    /** Of the value that is there, 0 for none. */
    const findType = () => {
      const ref = store.findForChange(shard, range, foundAtMs);
      return ref === 0 ? 0 : record.typeOf(shard, ref);
    };
    for (let hasAskedReaders = false;;) {
      const found = findType(), isGone = found !== TYPE_STREAM && !hasAskedReaders;
      // Who reads a stream as a consumer learns that it has gone.
      const type = isGone ? TYPE_STREAM : found, awaited = { ...key, type: type || TYPE_STRING };
      let entry = waits.first(shard, awaited), outcome: Outcome = NOTHING;
      hasAskedReaders = true;
      while (entry !== 0) {
        const next = waits.next(entry, awaited);
        outcome = this.#serveClient(shard, entry, awaited, found !== 0, shards);
        // What is new in a stream may be nothing for one client, and something for the next.
        const isPassed = outcome === NOTHING && type === TYPE_STREAM;
        if (!isPassed && (outcome !== NEXT || findType() !== found)) break;
        entry = next;
      }
      if (isGone && outcome !== LACKING) continue;
      // Of another type now: others may wait for that.
      if (entry === 0 || outcome !== NEXT) return outcome;
    }
  }

  #serveClient(
    shard: Shard,
    entry: number,
    key: AwaitedKey,
    isThere: boolean,
    shards: HeldShards,
  ): Outcome {
    const c = this.#context, { waits } = c.store, args = waits.argsOf(entry);
    const row = COMMANDS.all[waits.rowOf(entry)], session = this.#session;
    if (!isThere && row.hasReply === undefined) return NOTHING;
    if (row.isWrite && this.#isFollowing) return NOTHING;
    session.user = decoder.decode(args.at(-1)!.slice());
    session.rights = c.services.users.rightsOf(session.user);
    session.database = key.database;
    loadArguments(c, this.#batch, args.slice(0, -1));
    hashKeys(c, row, key.database);
    if (!this.#holdOthers(row, shards)) return LACKING;
    if (row.hasReply !== undefined && !row.hasReply(c)) return NOTHING;
    const decision = this.#admission.admit(row, UNBLOCKING);
    if (decision !== null && typeof decision !== "string") {
      this.#lateTask = decision.task;
      return LACKING;
    }
    const ticket = waits.ticketOf(entry);
    if (waits.claim(entry, ticket)) this.#run(row, decision, ticket, waits.workerOf(entry));
    waits.unlink(shard, entry);
    return NEXT;
  }

  /** Holds the shards of its other keys too, in whatever order; false: another thread has one. */
  #holdOthers(row: Command, shards: HeldShards): boolean {
    const { store } = this.#context;
    for (const hash of keyHashesOf(this.#context, row)) {
      const shard = store.shardOf(hash);
      if (shards.has(hash) || this.#others.includes(shard)) continue;
      if (!store.tryHold(shard)) return false;
      this.#others.push(shard);
    }
    return true;
  }

  /**
   * What was changed there has to be in the log before others can change it again. Nothing more comes to this group: whoever has
   * called `serve()` publishes it next.
   */
  #releaseOthers(): void {
    if (this.#others.length === 0) return;
    this.#effects?.publish();
    for (const shard of this.#others.splice(0).reverse()) this.#context.store.release(shard);
  }

  /** Runs the command for the client, or replies with the error that rejects it. */
  #run(row: Command, rejection: string | null, ticket: number, worker: number): void {
    const c = this.#context, { ring } = c.services;
    const reply = c.reply = this.#replies ??= this.#silent.keeping();
    reply.useVersion(3);
    if (rejection === null) this.#held.run(row, null, Infinity);
    else reply.error(rejection);
    this.#held.end();
    const bytes = reply.out.takeBytes(), message = new Uint8Array(HEAD_BYTES + bytes.length);
    new Int32Array(message.buffer, 0, 2).set([ticket, ring?.failures ?? 0]);
    message.set(bytes, HEAD_BYTES);
    reply.out.errors.length = 0;
    this.#served.push({ worker, message });
    // Nothing may have changed: the lease of a key, say, was given up.
    c.store.listeners.isWaiting = true;
  }

  // ---- what could not be served at once -------------------------------------------------------------

  /** Serves these keys, and those that lacked something, as soon as it can be had. */
  #serveLate(keys: readonly AwaitedKey[]): void {
    for (const key of keys) this.#late.push(key);
    if (this.#isServingLate || this.#late.length === 0) return;
    this.#isServingLate = true;
    void this.#goOn();
  }

  async #goOn(): Promise<void> {
    const c = this.#context, { store } = c, effects = this.#effects, shards = this.#allShards;
    await c.services.othersTurn();
    while (this.#late.length > 0) {
      this.#prepare();
      if (
        effects !== null && !this.#isFollowing &&
        (effects.refusal() !== null || !effects.admit(this.#admission.unblockingLogBytes, c.nowMs))
      ) {
        await effects.whenRoom();
        continue;
      }
      this.#admission.begin();
      shards.clear();
      shards.addAll();
      shards.hold();
      for (const key of this.#late.splice(0)) this.#due.push(key);
      this.serve(shards);
      effects?.publish();
      shards.release();
      this.#admission.end();
      effects?.settle();
      if (store.listeners.isWaiting || this.#served.length > 0) store.listeners.unlocked();
      // What it lacked still has to come.
      if (this.#late.length > 0) await Promise.all([this.#lateTask, c.services.othersTurn()]);
    }
    this.#isServingLate = false;
  }
}
