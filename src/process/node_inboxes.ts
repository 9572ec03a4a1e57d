// The way between a node's workers and its cluster's thread, for what goes to other nodes and what comes from them; it knows
// neither the network nor what a message says.
import { createInboxMemory, Inbox } from "./inbox.ts";
import { InboxReader } from "./inbox_reader.ts";
import { Outbox } from "./outbox.ts";

export const NODE_TOPIC = {
  /** What clients publish, for all nodes, and for those of one group. */
  messages: 1,
  groupMessages: 2,
  /** A command for the primary of a group, and its reply. */
  command: 3,
  answer: 4,
  /** Of a replica: the log has changed a key that clients may wait for. The database's number, then the key. */
  changedKey: 5,
  /** And those that clients may keep copies of: a list; empty: all keys. */
  changedCopies: 7,
  /** Memory is needed for what comes from another group: so many bytes, as a float64. */
  room: 6,
  /** The replication log has changed users. One byte: 1 to disconnect all clients. */
  usersChanged: 8,
} as const;

/** One for each worker, then that of the cluster's thread. */
export function createNodeInboxes(workerCount: number): SharedArrayBuffer[] {
  return Array.from({ length: workerCount + 1 }, () => createInboxMemory());
}

/** One thread's end of the way. */
export class NodeInboxes {
  readonly reader: InboxReader;
  /** Where the cluster's thread is found. */
  readonly cluster: number;
  readonly #outbox: Outbox;

  /** `own`: the number of the worker, null for the cluster's thread. `yieldToEventLoop`: see InboxReader. */
  constructor(
    memories: readonly SharedArrayBuffer[],
    own: number | null,
    yieldToEventLoop: () => Promise<void>,
  ) {
    const inboxes = memories.map((memory) => new Inbox(memory));
    this.cluster = inboxes.length - 1;
    this.reader = new InboxReader(inboxes[own ?? this.cluster]!, yieldToEventLoop);
    this.#outbox = new Outbox(inboxes, own ?? this.cluster);
  }

  /** Sends a message of any length; false if there was no space for it within `timeoutMs`. */
  send(to: number, topic: number, bytes: Uint8Array, timeoutMs: number): Promise<boolean> {
    return this.#outbox.send([to], topic, bytes, timeoutMs);
  }
}
