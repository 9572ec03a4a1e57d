// Relays Pub/Sub messages between nodes. Each worker sends its own, and one worker per node
// delivers those that arrive.
import { MESSAGES_WAITING_BYTES_MAX, NODE_DELIVERY_MS } from "../../limits.ts";
import { MessageReader, MessageWriter } from "../../pubsub/message_frame.ts";
import { CHANNEL, type Messages, SHARD_CHANNEL } from "../../pubsub/messages.ts";
import { NODE_TOPIC, type NodeInboxes } from "../../process/node_inboxes.ts";

export class MessageRelay {
  readonly #inboxes: NodeInboxes;
  /** Pending messages for all nodes, and for the nodes of this shard group. */
  readonly #forAll = new MessageWriter();
  readonly #forGroup = new MessageWriter();
  #isSendScheduled = false;
  #waitingBytes = 0;
  #lastSend: Promise<unknown> = Promise.resolve();

  constructor(inboxes: NodeInboxes, messages: Messages) {
    this.#inboxes = inboxes;
    const take = (bytes: Uint8Array<ArrayBuffer>, start: number, end: number) => {
      for (const reader = new MessageReader(bytes, start, end); reader.read();) {
        const channel = bytes.slice(reader.channelStart, reader.dataStart);
        const kind = reader.kind === SHARD_CHANNEL ? SHARD_CHANNEL : CHANNEL;
        messages.relay(kind, channel, bytes.slice(reader.dataStart, reader.dataEnd));
      }
    };
    inboxes.reader.listen(NODE_TOPIC.messages, take);
    inboxes.reader.listen(NODE_TOPIC.groupMessages, take);
  }

  /**
   * Queues a message, which is sent with the others of this event loop turn. Returns a promise to
   * wait for if the backlog is too long, or else null.
   */
  publish(kind: number, channel: Uint8Array, data: Uint8Array): Promise<unknown> | null {
    (kind === SHARD_CHANNEL ? this.#forGroup : this.#forAll).add(kind, channel, data);
    if (!this.#isSendScheduled) {
      this.#isSendScheduled = true;
      queueMicrotask(() => {
        this.#isSendScheduled = false;
        this.#send(NODE_TOPIC.messages, this.#forAll);
        this.#send(NODE_TOPIC.groupMessages, this.#forGroup);
      });
    }
    return this.#waitingBytes > MESSAGES_WAITING_BYTES_MAX ? this.#lastSend : null;
  }

  #send(topic: number, writer: MessageWriter): void {
    if (writer.length === 0) return;
    const bytes = writer.take(), inboxes = this.#inboxes;
    this.#waitingBytes += bytes.length;
    this.#lastSend = this.#lastSend
      .then(() => inboxes.send(inboxes.cluster, topic, bytes, NODE_DELIVERY_MS))
      .then(() => this.#waitingBytes -= bytes.length);
  }
}
