// The blocked clients of one worker. Each wait ends exactly once: by a reply, a timeout or a disconnect. The command
// itself runs in `unblocker.ts`, on the worker that changes the key.
import type { CommandContext, Finish, WaitRequest } from "../../commands/context/context.ts";
import { TOO_MANY_WAIT, UNBLOCKED } from "../../protocol/error_replies.ts";
import { COMMANDS } from "../../commands/table.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { Session } from "../../session.ts";
import {
  type AwaitedKey,
  type Shard,
  type Store,
  TYPE_STREAM,
  TYPE_STRING,
} from "../../store/store.ts";
import { COUNTER, type WorkerMetrics } from "../../telemetry/metrics.ts";

/** The longest delay of a timer. A longer timeout uses several. */
const TIMER_MS_MAX = 2 ** 31 - 1;
/** Types whose deletion also wakes clients: leases are strings, and consumers read streams. */
const HEARD_TO_GO: readonly number[] = [TYPE_STRING, TYPE_STREAM];
/** The heap that a blocked client takes for each key, in addition to two copies of its name. */
const KEY_BYTES = 768;
const encoder = new TextEncoder();

/** A client's entry in the queue of one key. */
interface Place {
  readonly shard: Shard;
  readonly entry: number;
}

interface Wait {
  readonly session: Session;
  readonly ticket: number;
  readonly request: WaitRequest;
  /** The database in which the client blocked. */
  readonly databaseNumber: number;
  database: number;
  readonly keys: readonly Uint8Array[];
  readonly bytes: number;
  places: readonly Place[];
  readonly end: (finish: Finish) => void;
  timer: ReturnType<typeof setTimeout> | undefined;
}

export class BlockedClients {
  readonly #store: Store;
  readonly #metrics: WorkerMetrics;
  readonly #byTicket = new Map<number, Wait>();
  readonly #bySession = new Map<number, Wait>();
  /** The memory of all waits. */
  #bytes = 0;

  constructor(store: Store, metrics: WorkerMetrics) {
    this.#store = store;
    this.#metrics = metrics;
  }

  /** See `Waits`. */
  begin(c: CommandContext, request: WaitRequest): void {
    const { session, batch, first } = c, { keys } = request;
    const { settings, config } = c.services;
    const bytes = keys.reduce((sum, { index }) => sum + KEY_BYTES + c.argLength(index) * 2, 0);
    if (this.#bytes + bytes > settings.clientStateBytesMax(config.workerCount)) {
      return c.reply.error(TOO_MANY_WAIT);
    }
    const names = keys.map(({ index }) => c.argBytes(index).slice());
    const awaited = keys.map(({ index }, i): AwaitedKey => ({
      hash: batch.argHash[first + index],
      database: session.database,
      bytes: names[i],
      type: request.type,
    }));
    const ticket = this.#store.waits.takeTicket(),
      places = this.#enter(session, request, awaited, ticket);
    if (places === null) return c.reply.error(TOO_MANY_WAIT);
    c.park(
      new Promise((end) => {
        const wait: Wait = {
          session,
          ticket,
          request,
          databaseNumber: session.databaseNumber,
          database: session.database,
          keys: names,
          bytes,
          places,
          end,
          timer: undefined,
        };
        this.#bytes += bytes;
        this.#byTicket.set(ticket, wait);
        this.#bySession.set(session.id, wait);
        session.isWaiting = true;
        this.#metrics.counters[COUNTER.clientsWaitingNow]++;
        if (request.timeoutMs > 0) this.#setTimer(wait, performance.now() + request.timeoutMs);
      }),
    );
  }

  /** The shards of all keys must be locked. Returns null, having registered nothing, if the table is full. */
  #enter(
    session: Session,
    { keys, command }: WaitRequest,
    awaited: readonly AwaitedKey[],
    ticket: number,
  ): Place[] | null {
    const { waits } = this.#store,
      worker = this.#metrics.workerIndex,
      number = COMMANDS.get(command).number;
    const places: Place[] = [], name = encoder.encode(command);
    for (const [i, key] of awaited.entries()) {
      const shard = this.#store.shardOf(key.hash), { args, keyArgument } = keys[i];
      const firstEntry = places.length === 0 ? 0 : places[0].entry;
      // The worker that serves the client checks the permissions of this user.
      const all = [name, ...args, encoder.encode(session.user)];
      const entry = waits.add(shard, {
        key,
        ticket,
        firstEntry,
        worker,
        row: number,
        args: all,
        keyArgument,
      });
      if (entry !== 0) places.push({ shard, entry });
      else {
        for (const place of places.reverse()) waits.free(place.shard, place.entry);
        return null;
      }
    }
    return places;
  }

  #setTimer(wait: Wait, endsAtMs: number): void {
    const leftMs = endsAtMs - performance.now();
    wait.timer = setTimeout(() => {
      if (leftMs > TIMER_MS_MAX) this.#setTimer(wait, endsAtMs);
      else if (this.#claim(wait)) this.#end(wait, wait.request.onTimeout);
    }, Math.max(0, Math.min(leftMs, TIMER_MS_MAX)));
  }

  /** CLIENT UNBLOCK for a client of this worker. Returns false if it is not blocked. */
  unblock(sessionId: number, isError: boolean): boolean {
    const wait = this.#bySession.get(sessionId);
    if (wait === undefined || !this.#claim(wait)) return false;
    this.#end(wait, isError ? (reply) => reply.error(UNBLOCKED) : wait.request.onTimeout);
    return true;
  }

  /** Unblocks each client for whose keys `errorOf` returns an error, with that error. */
  refuse(errorOf: (keys: readonly Uint8Array[]) => string | null): void {
    for (const wait of [...this.#byTicket.values()]) {
      const error = errorOf(wait.keys);
      if (error !== null && this.#claim(wait)) this.#end(wait, (reply) => reply.error(error));
    }
  }

  /** The client has disconnected. A reply that is in flight is lost. */
  forget(session: Session): void {
    if (!session.isWaiting) return;
    const wait = this.#bySession.get(session.id);
    if (wait !== undefined && this.#claim(wait)) this.#end(wait, () => {});
  }

  /** The keys that the command of a blocked client may write. */
  writtenKeys(ticket: number): readonly Uint8Array[] {
    const wait = this.#byTicket.get(ticket);
    if (wait === undefined || wait.session.tracking === null) return [];
    const { isWrite, keySpecs: [, destination] } = COMMANDS.get(wait.request.command);
    if (!isWrite) return [];
    return destination === undefined
      ? wait.keys
      : [...wait.keys, wait.request.keys[0].args[destination.first - 1]];
  }

  /** Delivers the reply for a claimed ticket. With `hasPairs`, a map becomes an array of pairs in RESP2. */
  served(
    ticket: number,
    finish: (reply: ReplyWriter, hasPairs: boolean) => void,
  ): Session | null {
    const wait = this.#byTicket.get(ticket);
    if (wait === undefined) return null;
    const { session, request } = wait,
      hasMaps = session.protocolVersion === 3 || session.speaksJson;
    this.#end(wait, (reply) => finish(reply, request.hasPairs === true && !hasMaps));
    return session;
  }

  /**
   * Call it after SWAPDB or a flush. Returns the keys to check again: those now in another database, and those whose
   * deletion wakes clients.
   */
  moveDatabases(databaseAt: (number: number) => number): AwaitedKey[] {
    const moved: AwaitedKey[] = [];
    for (const wait of [...this.#byTicket.values()]) {
      const database = databaseAt(wait.databaseNumber);
      if (database === wait.database && !HEARD_TO_GO.includes(wait.request.type)) continue;
      const keys = wait.keys.map((bytes) => this.keyOf(bytes, database, wait.request.type));
      const shards = new Set(keys.map(({ hash }) => this.#store.shardOf(hash)));
      const inOrder = [...shards].sort((a, b) => a.number - b.number);
      // The ticket is claimed while the client is moved, and released afterwards.
      if (!this.#claim(wait)) continue;
      this.#leave(wait);
      for (const shard of inOrder) this.#store.lockReading(shard);
      wait.database = database;
      const places = this.#enter(wait.session, wait.request, keys, wait.ticket);
      wait.places = places ?? [];
      for (const shard of inOrder) this.#store.unlockReading(shard);
      if (places === null) this.#end(wait, (reply) => reply.error(TOO_MANY_WAIT));
      else for (const key of keys) moved.push(key);
    }
    return moved;
  }

  /** The distinct keys of the clients whose request `isPolled`. */
  polledKeys(): AwaitedKey[] {
    const keys = new Map<string, AwaitedKey>();
    for (const { request, database, keys: names } of this.#byTicket.values()) {
      if (request.isPolled !== true) continue;
      for (const name of names) keys.set(`${database} ${name}`, this.keyOf(name, database, 0));
    }
    return [...keys.values()];
  }

  keyOf(bytes: Uint8Array, database: number, type: number): AwaitedKey {
    const padded = new Uint8Array(bytes.length + 4);
    padded.set(bytes);
    const hash = this.#store.hash(new DataView(padded.buffer), 0, bytes.length, database);
    return { hash, database, bytes, type };
  }

  /** Returns false if another thread has already ended the wait. */
  #claim({ places, ticket }: Wait): boolean {
    return this.#store.waits.claim(places[0].entry, ticket);
  }

  #end(wait: Wait, finish: Finish): void {
    clearTimeout(wait.timer);
    this.#leave(wait);
    this.#bytes -= wait.bytes;
    this.#byTicket.delete(wait.ticket);
    this.#bySession.delete(wait.session.id);
    wait.session.isWaiting = false;
    this.#metrics.counters[COUNTER.clientsWaitingNow]--;
    wait.end(finish);
  }

  /** The first entry is removed last, because the others refer to it. */
  #leave({ places }: Wait): void {
    const store = this.#store;
    for (const { shard, entry } of [...places].reverse()) {
      store.lockReading(shard);
      store.waits.free(shard, entry);
      store.unlockReading(shard);
    }
  }
}
