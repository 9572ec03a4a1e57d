// What a node's workers have for other nodes, and others for them: the cluster's thread passes it on, and reads only to whom
// it goes.
import { NODE_DELIVERY_MS, NODE_MESSAGES_WAITING_BYTES_MAX } from "../../limits.ts";
import { groupOf, nodeOf, setNode, workerOf } from "../node_command.ts";
import { NODE_TOPIC, type NodeInboxes } from "../../process/node_inboxes.ts";
import { NodePost, type PostLine } from "./message_transport.ts";

/** The address that all nodes have; those of a group have its number. */
const ALL = "all";

export interface ExchangeOptions {
  readonly line: PostLine;
  readonly root: string;
  readonly node: string;
  readonly group: number;
  readonly pieceBytesMax: number;
  readonly inboxes: NodeInboxes;
  isLeading(): boolean;
}

export class NodeExchange {
  readonly #options: ExchangeOptions;
  /** By worker: what is on its way there goes one after the other. */
  readonly #last: Promise<unknown>[] = [];
  #waitingBytes = 0;
  #nextWorker = 0;

  constructor(options: ExchangeOptions) {
    const { inboxes: { reader }, node, group } = options;
    this.#options = options;
    const post = new NodePost({
      ...options,
      addresses: [ALL, `${group}`],
      take: (topic, bytes, from) => this.#take(topic, bytes, from),
    });
    const pass = (topic: number, to: (bytes: Uint8Array) => string) =>
      reader.listen(topic, (bytes, start, end) => {
        const message = bytes.slice(start, end);
        post.send(to(message), topic, message);
      });
    pass(NODE_TOPIC.messages, () => ALL);
    pass(NODE_TOPIC.groupMessages, () => `${group}`);
    pass(NODE_TOPIC.command, (command) => {
      setNode(command, node);
      return `${groupOf(command)}`;
    });
    pass(NODE_TOPIC.answer, nodeOf);
  }

  #take(topic: number, bytes: Uint8Array, from: string): void {
    const { node, isLeading, inboxes: { cluster } } = this.#options;
    if (topic === NODE_TOPIC.answer) return this.#deliver(workerOf(bytes), topic, bytes);
    if (topic === NODE_TOPIC.command) {
      // All of the group hear it, and one leads.
      if (isLeading()) this.#deliver(this.#nextWorker++ % cluster, topic, bytes);
    } else if (from !== node) this.#deliver(0, topic, bytes);
  }

  #deliver(worker: number, topic: number, bytes: Uint8Array): void {
    if (this.#waitingBytes > NODE_MESSAGES_WAITING_BYTES_MAX) return;
    this.#waitingBytes += bytes.length;
    const { inboxes } = this.#options;
    this.#last[worker] = (this.#last[worker] ?? Promise.resolve())
      .then(() => inboxes.send(worker, topic, bytes, NODE_DELIVERY_MS))
      .then(() => this.#waitingBytes -= bytes.length);
  }
}
