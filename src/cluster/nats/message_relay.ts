// Relays Pub/Sub messages and forwarded commands between this node's workers and other nodes.
import { latin1 } from "../../bytes/latin1.ts";
import { freeMessage } from "../../bytes/mapped_bytes.ts";
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import {
  FORWARD_WRITE_MS,
  NODE_DELIVERY_MS,
  NODE_MESSAGES_WAITING_BYTES_MAX,
} from "../../limits.ts";
import { groupOf, nodeOf, returnAddressOf, setNode, workerOf } from "../node_command.ts";
import { NODE_TOPIC, type NodeInboxes } from "../../process/node_inboxes.ts";
import { MessageTransport, type PubSub } from "./message_transport.ts";

/** The address of all nodes. A shard group's address is its number. */
const ALL = "all";
const OVERLOADED = new TextEncoder().encode(
  "-CLUSTERDOWN the node has too many waiting commands\r\n",
);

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
  readonly #transport: MessageTransport;
  /** The last delivery to each worker, which keeps deliveries in order. */
  readonly #lastDeliveries: Promise<unknown>[] = [];
  /** When each unanswered direct command has arrived, by its return address. */
  readonly #running = new Map<string, number>();
  #waitingBytes = 0;
  #nextWorker = 0;

  constructor(options: RelayOptions) {
    const { inboxes: { reader }, node, group } = options;
    this.#options = options;
    this.#transport = new MessageTransport({
      ...options,
      addresses: [ALL, `${group}`],
      onMessage: (topic, bytes, from) => this.#onMessage(topic, bytes, from),
    });
    const relay = (topic: number, to: (bytes: Uint8Array) => string) =>
      reader.listen(topic, (bytes, start, end) => {
        // The transport copies the message before it returns.
        const message = bytes.subarray(start, end);
        this.#transport.send(to(message), topic, message);
      });
    relay(NODE_TOPIC.messages, () => ALL);
    relay(NODE_TOPIC.groupMessages, () => `${group}`);
    relay(NODE_TOPIC.command, (command) => {
      setNode(command, node);
      return `${groupOf(command)}`;
    });
    for (const topic of [NODE_TOPIC.directCommand, NODE_TOPIC.inquiry]) {
      relay(topic, (message) => {
        const to = nodeOf(message);
        setNode(message, node);
        return to;
      });
    }
    relay(NODE_TOPIC.answer, (answer) => {
      this.#running.delete(keyOf(answer));
      return nodeOf(answer);
    });
  }

  /** Notifies all workers whose requests or replies may have been lost with the old connection. */
  noteReconnect(): void {
    const { group, isPrimary } = this.#options;
    const groupBytes = (number: number): Uint8Array => new Uint8Array(Int32Array.of(number).buffer);
    this.#deliverToAll(NODE_TOPIC.reconnected, groupBytes(0));
    if (isPrimary()) this.#transport.send(ALL, NODE_TOPIC.reconnected, groupBytes(group));
  }

  #onMessage(topic: number, bytes: Uint8Array, from: string): void {
    const { node, isPrimary } = this.#options;
    switch (topic) {
      case NODE_TOPIC.answer:
      case NODE_TOPIC.stillRunning:
        return void this.#deliver(workerOf(bytes), topic, bytes).then(() => freeMessage(bytes));
      case NODE_TOPIC.command:
        // The whole group receives the command, and only the primary runs it.
        if (isPrimary()) void this.#deliverCommand(bytes);
        return;
      case NODE_TOPIC.directCommand:
        return void this.#acceptDirect(bytes, from);
      case NODE_TOPIC.inquiry:
        if (!this.#running.has(keyOf(bytes))) return;
        return this.#transport.send(from, NODE_TOPIC.stillRunning, bytes);
      case NODE_TOPIC.reconnected:
        if (from !== node) this.#deliverToAll(topic, bytes);
        return;
      default:
        if (from !== node) void this.#deliver(0, topic, bytes);
    }
  }

  /** Refuses a command for which the workers have no space, so that the sender can repeat it. */
  async #acceptDirect(command: Uint8Array, from: string): Promise<void> {
    const key = keyOf(command);
    const nowMs = performance.now();
    // An answer can be dropped on its way to this thread.
    for (const [oldest, arrivedAtMs] of this.#running) {
      if (nowMs - arrivedAtMs < FORWARD_WRITE_MS) break;
      this.#running.delete(oldest);
    }
    this.#running.set(key, nowMs);
    if (await this.#deliverCommand(command)) return;
    this.#running.delete(key);
    const refusal = joinBytes([returnAddressOf(command), OVERLOADED]);
    this.#transport.send(from, NODE_TOPIC.answer, refusal);
  }

  #deliverCommand(command: Uint8Array): Promise<boolean> {
    const worker = this.#nextWorker++ % this.#options.inboxes.cluster;
    return this.#deliver(worker, NODE_TOPIC.command, command);
  }

  #deliverToAll(topic: number, bytes: Uint8Array): void {
    for (let worker = 0; worker < this.#options.inboxes.cluster; worker++) {
      void this.#deliver(worker, topic, bytes);
    }
  }

  /** Resolves to false if the message is dropped. */
  #deliver(worker: number, topic: number, bytes: Uint8Array): Promise<boolean> {
    if (this.#waitingBytes > NODE_MESSAGES_WAITING_BYTES_MAX) return Promise.resolve(false);
    this.#waitingBytes += bytes.length;
    const { inboxes } = this.#options;
    const delivery = (this.#lastDeliveries[worker] ?? Promise.resolve())
      .then(() => inboxes.send(worker, topic, bytes, NODE_DELIVERY_MS))
      .finally(() => this.#waitingBytes -= bytes.length);
    this.#lastDeliveries[worker] = delivery;
    return delivery;
  }
}

function keyOf(message: Uint8Array): string {
  return latin1(returnAddressOf(message));
}
