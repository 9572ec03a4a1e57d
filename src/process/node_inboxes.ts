// The inboxes between a node's workers and its cluster thread, for traffic with other nodes.
import { freeMessage } from "../bytes/mapped_bytes.ts";
import type { SlotRange } from "../bytes/slots.ts";
import { createInboxMemory, Inbox } from "./inbox.ts";
import { InboxReader } from "./inbox_reader.ts";
import { Outbox } from "./outbox.ts";

export const NODE_TOPIC = {
  /** Published messages, for all nodes and for the nodes of one group. */
  messages: 1,
  groupMessages: 2,
  /** A command for the primary of a group, and its reply. */
  command: 3,
  answer: 4,
  /** On a replica: a key that clients may be blocked on has changed. The database, then the key. */
  changedKey: 5,
  /** On a replica: a list of changed keys that clients may have cached. Empty means all keys. */
  changedCopies: 7,
  /** A request to free memory for keys from another group: the bytes, as a float64. */
  room: 6,
  /** The replication log has changed users. One byte: 1 to disconnect all clients. */
  usersChanged: 8,
  /** A command for one node, whatever its role. */
  directCommand: 9,
  /**
   * A connection to NATS has been replaced, so messages may be lost. An int32: the group whose
   * primary had that connection, or 0 if it was this node's.
   */
  reconnected: 10,
  /** Asks a node whether it is still running a direct command. Both have only its return address. */
  inquiry: 11,
  stillRunning: 12,
  /** A `TableMove` for the first worker, and its `TableMoveAnswer`. Both are JSON. */
  tableMove: 13,
} as const;

/** Asks whether another group has the files of the tables in these slots. */
export interface TableMove {
  readonly number: number;
  readonly slots: readonly SlotRange[];
  readonly group: number;
}

export interface TableMoveAnswer {
  readonly number: number;
  readonly isReady: boolean;
}

/** How a worker sends a request to a shard group. */
export interface SendOptions {
  readonly timeoutMs: number;
  /** The consistency level, instead of the server's default. */
  readonly level?: number;
  /** The `inbox` of the member that is asked instead of the primary. */
  readonly inbox?: string | undefined;
  /** Whether the request is sent again when a connection to NATS is replaced. */
  readonly isRead: boolean;
}

/** Creates one inbox per worker, followed by the cluster thread's. */
export function createNodeInboxes(workerCount: number): SharedArrayBuffer[] {
  return Array.from({ length: workerCount + 1 }, () => createInboxMemory());
}

/** One thread's view of the inboxes. */
export class NodeInboxes {
  readonly reader: InboxReader;
  /** The index of the cluster thread's inbox. */
  readonly cluster: number;
  readonly #outbox: Outbox;

  /** `own` is the worker's index, or null for the cluster thread. */
  constructor(
    memories: readonly SharedArrayBuffer[],
    own: number | null,
    yieldToEventLoop: () => Promise<void>,
  ) {
    const inboxes = memories.map((memory) => new Inbox(memory));
    this.cluster = inboxes.length - 1;
    this.reader = new InboxReader(inboxes[own ?? this.cluster]!, yieldToEventLoop, freeMessage);
    this.#outbox = new Outbox(inboxes, own ?? this.cluster);
  }

  /** Sends a message of any length. Returns false if no space was free within `timeoutMs`. */
  send(to: number, topic: number, bytes: Uint8Array, timeoutMs: number): Promise<boolean> {
    const outbox = this.#outbox;
    if (!outbox.tryPrepare([to], topic, bytes)) return outbox.send([to], topic, bytes, timeoutMs);
    outbox.post(to, topic, bytes);
    return Promise.resolve(true);
  }
}
