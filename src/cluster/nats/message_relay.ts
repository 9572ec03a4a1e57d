// Relays Pub/Sub messages and forwarded commands between this node's workers and other nodes.
import { NODE_DELIVERY_MS, NODE_MESSAGES_WAITING_BYTES_MAX } from "../../limits.ts";
import { groupOf, nodeOf, setNode, workerOf } from "../node_command.ts";
import { NODE_TOPIC, type NodeInboxes } from "../../process/node_inboxes.ts";
import { MessageTransport, type PubSub } from "./message_transport.ts";

/** The address of all nodes. A shard group's address is its number. */
const ALL = "all";

export interface RelayOptions {
  readonly pubSub: PubSub;
  readonly root: string;
  readonly node: string;
  readonly group: number;
  readonly chunkBytesMax: number;
  readonly inboxes: NodeInboxes;
  isPrimary(): boolean;
}

export class MessageRelay {
  readonly #options: RelayOptions;
  /** The last delivery to each worker, which keeps deliveries in order. */
  readonly #lastDeliveries: Promise<unknown>[] = [];
  #waitingBytes = 0;
  #nextWorker = 0;

  constructor(options: RelayOptions) {
    const { inboxes: { reader }, node, group } = options;
    this.#options = options;
    const transport = new MessageTransport({
      ...options,
      addresses: [ALL, `${group}`],
      onMessage: (topic, bytes, from) => this.#onMessage(topic, bytes, from),
    });
    const relay = (topic: number, to: (bytes: Uint8Array) => string) =>
      reader.listen(topic, (bytes, start, end) => {
        const message = bytes.slice(start, end);
        transport.send(to(message), topic, message);
      });
    relay(NODE_TOPIC.messages, () => ALL);
    relay(NODE_TOPIC.groupMessages, () => `${group}`);
    relay(NODE_TOPIC.command, (command) => {
      setNode(command, node);
      return `${groupOf(command)}`;
    });
    relay(NODE_TOPIC.answer, nodeOf);
  }

  #onMessage(topic: number, bytes: Uint8Array, from: string): void {
    const { node, isPrimary, inboxes: { cluster } } = this.#options;
    if (topic === NODE_TOPIC.answer) return this.#deliver(workerOf(bytes), topic, bytes);
    if (topic === NODE_TOPIC.command) {
      // The whole group receives the command, and only the primary runs it.
      if (isPrimary()) this.#deliver(this.#nextWorker++ % cluster, topic, bytes);
    } else if (from !== node) this.#deliver(0, topic, bytes);
  }

  #deliver(worker: number, topic: number, bytes: Uint8Array): void {
    if (this.#waitingBytes > NODE_MESSAGES_WAITING_BYTES_MAX) return;
    this.#waitingBytes += bytes.length;
    const { inboxes } = this.#options;
    this.#lastDeliveries[worker] = (this.#lastDeliveries[worker] ?? Promise.resolve())
      .then(() => inboxes.send(worker, topic, bytes, NODE_DELIVERY_MS))
      .then(() => this.#waitingBytes -= bytes.length);
  }
}
