// The clients of one worker that wait for keys, and their entries in the shared wait table.
// `unblocker.ts` serves them, on the worker that changes the key.
import { BLOCKED_KEY_BYTES } from "../../limits.ts";
import type { CommandContext, WaitRequest } from "../../commands/context/context.ts";
import { COALESCED, KEYS, Wait } from "../../commands/context/wait.ts";
import { TOO_MANY_BLOCKED } from "../../protocol/error_replies.ts";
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
import { IdMap } from "../../runtime/id_map.ts";
import { HeldShards } from "../held_shards.ts";

/**
 * A pseudo command number for a coalesced read. Other workers only wake such a read, and it runs
 * again on its own worker.
 */
export const COALESCED_READ = -1;
/** Types whose deletion also wakes clients: strings for GETLEASE, and streams for XREADGROUP. */
const TYPES_WOKEN_BY_DELETION: readonly number[] = [TYPE_STRING, TYPE_STREAM];
const encoder = new TextEncoder();

/** A client's entry in the queue of one key. */
interface QueueEntry {
  readonly hash: number;
  readonly shard: Shard;
  readonly entry: number;
}

/** A request to block a client. For a coalesced read, `command` and `onTimeout` are null. */
interface BlockRequest extends Omit<WaitRequest, "command" | "onTimeout"> {
  readonly command: string | null;
  readonly onTimeout: WaitRequest["onTimeout"] | null;
}

interface BlockedClient {
  readonly session: Session;
  readonly wait: Wait;
  readonly ticket: number;
  readonly request: BlockRequest;
  /** The database in which the client blocked. */
  readonly databaseNumber: number;
  database: number;
  readonly keys: readonly Uint8Array[];
  queueEntries: readonly QueueEntry[];
}

export class BlockedClients {
  readonly #store: Store;
  readonly #worker: number;
  readonly #byTicket = new IdMap<BlockedClient>();
  /** The estimated heap size of all this worker's waits. */
  #bytes = 0;

  constructor(store: Store, worker: number) {
    this.#store = store;
    this.#worker = worker;
  }

  /**
   * Blocks the client of the loaded command. The shards of its keys must be locked. Returns null if
   * the table is full.
   */
  add(c: CommandContext, request: BlockRequest): Wait | null {
    const { session, batch, first } = c, { database, databaseNumber } = session;
    const { settings, config } = c.services;
    const bytes = request.keys.reduce(
      (sum, { index }) => sum + BLOCKED_KEY_BYTES + c.argLength(index) * 2,
      0,
    );
    if (this.#bytes + bytes > settings.clientStateBytesMax(config.workerCount)) return null;
    const keys = request.keys.map(({ index }) => c.argBytes(index).slice());
    const awaited = request.keys.map(({ index }, i): AwaitedKey => ({
      hash: batch.argHash[first + index],
      database,
      bytes: keys[i],
      type: request.type,
    }));
    const ticket = this.#store.waits.takeTicket();
    const queueEntries = this.#enqueue(session, request, awaited, ticket);
    if (queueEntries === null) return null;
    const wait = request.command === null ? Wait.toRetry(COALESCED) : Wait.forReply(KEYS);
    const client = { session, wait, ticket, request, databaseNumber, database, keys, queueEntries };
    this.#byTicket.set(ticket, client);
    this.#bytes += bytes;
    wait.claim = () => this.#store.waits.claim(client.queueEntries[0].entry, ticket);
    wait.onTimeout = request.onTimeout;
    wait.onEnd(() => {
      this.#dequeue(client);
      this.#bytes -= bytes;
      this.#byTicket.delete(ticket);
    });
    if (request.timeoutMs > 0) wait.limit(request.timeoutMs);
    return wait;
  }

  /**
   * Adds the client to the queue of each key. The shards of all keys must be locked. Returns null,
   * having registered nothing, if the table is full.
   */
  #enqueue(
    session: Session,
    { keys, command }: BlockRequest,
    awaited: readonly AwaitedKey[],
    ticket: number,
  ): QueueEntry[] | null {
    const { waits } = this.#store, worker = this.#worker;
    const number = command === null ? COALESCED_READ : COMMANDS.get(command).number;
    const queueEntries: QueueEntry[] = [], name = encoder.encode(command ?? "");
    for (const [i, key] of awaited.entries()) {
      const shard = this.#store.shardOf(key.hash), { args, keyArgument } = keys[i];
      const firstEntry = queueEntries.length === 0 ? 0 : queueEntries[0].entry;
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
      if (entry !== 0) queueEntries.push({ hash: key.hash, shard, entry });
      else {
        for (const queueEntry of queueEntries.reverse()) {
          waits.free(queueEntry.shard, queueEntry.entry);
        }
        return null;
      }
    }
    return queueEntries;
  }

  /**
   * Unblocks each client with the error that `errorOf` returns for its keys, if any. Coalesced
   * reads are left alone.
   */
  refuse(errorOf: (keys: readonly Uint8Array[], session: Session) => string | null): void {
    for (const { wait, keys, session } of [...this.#byTicket.values()]) {
      const error = wait.isRetry ? null : errorOf(keys, session);
      if (error !== null) wait.cancel((reply) => reply.error(error));
    }
  }

  /** Returns the keys that the command of a blocked client may write. */
  writtenKeys(ticket: number): readonly Uint8Array[] {
    const client = this.#byTicket.get(ticket);
    if (client?.request.command == null || client.session.tracking === null) return [];
    const { isWrite, keySpecs: [, destination] } = COMMANDS.get(client.request.command);
    if (!isWrite) return [];
    return destination === undefined
      ? client.keys
      : [...client.keys, client.request.keys[0].args[destination.first - 1]];
  }

  /**
   * Delivers a reply to the blocked client with this ticket, which some worker has served. The
   * argument of `finish` says whether a map must become an array of pairs, as in RESP2. Returns the
   * session if it got a reply.
   */
  served(
    ticket: number,
    finish: (reply: ReplyWriter, hasPairs: boolean) => void,
  ): Session | null {
    const client = this.#byTicket.get(ticket);
    if (client === undefined) return null;
    const { session, request, wait } = client;
    const hasPairs = request.hasPairs === true && session.protocolVersion !== 3 &&
      !session.speaksJson;
    wait.end(wait.isRetry ? null : (reply) => finish(reply, hasPairs));
    return wait.isRetry ? null : session;
  }

  /**
   * Moves the clients to the current queues of their keys, after SWAPDB, a flush or a RENAME. Returns
   * the keys to check again: keys that are now in another database or shard, and keys whose deletion
   * wakes clients.
   */
  moveDatabases(databaseAt: (number: number) => number): AwaitedKey[] {
    const moved: AwaitedKey[] = [];
    const shards = new HeldShards(this.#store);
    for (const client of [...this.#byTicket.values()]) {
      const { session, wait, request, ticket } = client;
      const database = databaseAt(client.databaseNumber);
      const isInPlace = database === client.database &&
        client.queueEntries.every(({ hash, shard }) => this.#store.shardOf(hash) === shard);
      if (isInPlace && !TYPES_WOKEN_BY_DELETION.includes(request.type)) continue;
      const keys = client.keys.map((bytes) => this.keyOf(bytes, database, request.type));
      shards.clear();
      for (const { hash } of keys) shards.add(hash);
      // Claim the ticket, so that no worker serves the client while it is being moved.
      if (!wait.claim!()) continue;
      this.#dequeue(client);
      shards.lockRead();
      client.database = database;
      const queueEntries = this.#enqueue(session, request, keys, ticket);
      client.queueEntries = queueEntries ?? [];
      shards.unlockRead();
      if (queueEntries !== null) { for (const key of keys) moved.push(key); }
      else wait.end(wait.isRetry ? null : (reply) => reply.error(TOO_MANY_BLOCKED));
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

  /**
   * Removes the client from its queues. The first entry is removed last, because the others refer
   * to it.
   */
  #dequeue({ queueEntries }: BlockedClient): void {
    const store = this.#store;
    for (const { shard, entry } of [...queueEntries].reverse()) {
      store.lockRead(shard);
      store.waits.free(shard, entry);
      store.unlockRead(shard);
    }
  }
}
