// Sends messages of any length between nodes in chunks, at most once. A message that loses a chunk
// is dropped.
//
//   chunk   int32 topic · index · number of chunks that follow | bytes
import { freeMessage } from "../../bytes/mapped_bytes.ts";
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import { noteSent } from "./buffer_garbage.ts";

const HEADER_BYTES = 12;

/**
 * A publish/subscribe service. The tokens of a subject are separated by dots, and `*` matches one
 * token.
 */
export interface PubSub {
  publish(subject: string, bytes: Uint8Array): void;
  subscribe(subject: string, onMessage: (subject: string, bytes: Uint8Array) => void): void;
}

export interface TransportOptions {
  readonly pubSub: PubSub;
  /** The prefix of all subjects. */
  readonly root: string;
  readonly node: string;
  /** Shared addresses that this node subscribes to, in addition to its own. */
  readonly addresses: readonly string[];
  readonly chunkBytesMax: number;
  onMessage(topic: number, bytes: Uint8Array, from: string): void;
}

export class MessageTransport {
  readonly #options: TransportOptions;
  /** The chunks that have arrived of each incomplete message, by subject. */
  readonly #partial = new Map<string, Uint8Array[]>();

  constructor(options: TransportOptions) {
    const { pubSub, root, node, addresses } = options;
    this.#options = options;
    for (const address of [node, ...addresses]) {
      pubSub.subscribe(
        `${root}.${address}.post.*`,
        (subject, bytes) => this.#onMessage(subject, bytes),
      );
    }
  }

  /** Sends a message to `to`, which is a node ID or a shared address. */
  send(to: string, topic: number, bytes: Uint8Array): void {
    const { pubSub, root, node, chunkBytesMax } = this.#options,
      subject = `${root}.${to}.post.${node}`;
    const step = chunkBytesMax - HEADER_BYTES, count = Math.max(1, Math.ceil(bytes.length / step));
    for (let i = 0; i < count; i++) {
      const part = bytes.subarray(i * step, (i + 1) * step);
      const chunk = new Uint8Array(HEADER_BYTES + part.length), view = new DataView(chunk.buffer);
      view.setInt32(0, topic, true);
      view.setInt32(4, i, true);
      view.setInt32(8, count - 1 - i, true);
      chunk.set(part, HEADER_BYTES);
      pubSub.publish(subject, chunk);
    }
    noteSent(bytes.length);
  }

  #onMessage(subject: string, chunk: Uint8Array): void {
    noteSent(chunk.length);
    const view = new DataView(chunk.buffer, chunk.byteOffset, chunk.length);
    const topic = view.getInt32(0, true), index = view.getInt32(4, true);
    const left = view.getInt32(8, true);
    // The chunk may be a Buffer, whose `slice()` would share its memory with other messages.
    const bytes = new Uint8Array(chunk.subarray(HEADER_BYTES));
    const from = subject.slice(subject.lastIndexOf(".") + 1);
    if (index === 0 && left === 0) return this.#options.onMessage(topic, bytes, from);
    const partial = index === 0 ? [] : this.#partial.get(subject);
    if (partial?.length !== index) {
      this.#partial.delete(subject);
      return;
    }
    partial.push(bytes);
    if (left > 0) {
      this.#partial.set(subject, partial);
      return;
    }
    this.#partial.delete(subject);
    this.#options.onMessage(topic, joinBytes(partial), from);
    partial.forEach(freeMessage);
  }
}
