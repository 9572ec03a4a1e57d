// Sends commands to other nodes, and matches their replies.
//
// Messages are lost when either node replaces its connection to NATS. A pending read is then sent
// again. A write must not be, so it soon times out, unless its node confirms that it is running.
import { MANDATE_MS, NODE_DELIVERY_MS } from "../../limits.ts";
import {
  encodeCommand,
  type NodeCommand,
  replyOf,
  requestNumberOf,
  returnAddressOf,
  setNode,
  setRequestNumber,
} from "../../cluster/node_command.ts";
import { NODE_TOPIC, type NodeInboxes } from "../../process/node_inboxes.ts";

/**
 * One timer checks all pending requests this often. A timer for each made the worker collect garbage
 * far more often under load. Waits are counted in checks, so a stall of this worker ends none.
 */
const CHECK_MS = 50;
/** How long a write's reply, or the confirmation that it is running, may take after a reconnect. */
const RECONNECTED_WRITE_MS = 1000;

export interface RequestOptions {
  readonly timeoutMs: number;
  /** The `inbox` of the node that runs the command. By default, the group's primary does. */
  readonly inbox?: string | undefined;
  /** Decides what happens after a reconnect. By default, the request keeps waiting. */
  readonly kind?: "read" | "write" | undefined;
  /** Whether the primary has been replaced, which ends the wait. */
  isReplaced?(): boolean;
}

interface PendingRequest {
  readonly group: number;
  readonly options: RequestOptions;
  /** The whole request if it is a read, and otherwise its return address. */
  readonly bytes: Uint8Array;
  readonly resolve: (reply: Uint8Array | null) => void;
  waitedMs: number;
  /** The `waitedMs` at which a write counts as lost. It is finite only after a reconnect. */
  lossMs: number;
}

export class NodeRequests {
  readonly #inboxes: NodeInboxes;
  readonly #worker: number;
  readonly #pending = new Map<number, PendingRequest>();
  #lastRequestNumber = 0;
  #timer: ReturnType<typeof setInterval> | null = null;

  constructor(inboxes: NodeInboxes, worker: number) {
    this.#inboxes = inboxes;
    this.#worker = worker;
    const listen = (topic: number, receive: (message: Uint8Array) => void): void =>
      inboxes.reader.listen(topic, (bytes, start, end) => receive(bytes.slice(start, end)));
    listen(NODE_TOPIC.answer, (answer) => this.#end(requestNumberOf(answer), replyOf(answer)));
    listen(NODE_TOPIC.stillRunning, (message) => {
      const pending = this.#pending.get(requestNumberOf(message));
      if (pending !== undefined) pending.lossMs = Infinity;
    });
    listen(NODE_TOPIC.reconnected, ({ buffer }) => this.#onReconnect(new Int32Array(buffer)[0]));
  }

  /**
   * Returns the reply, or null on a timeout or once the primary has been replaced. The command may
   * then have run or not.
   */
  ask(command: NodeCommand, options: RequestOptions): Promise<Uint8Array | null> {
    const { inbox, kind } = options;
    const number = (this.#lastRequestNumber + 1) | 0;
    const request = encodeCommand(command);
    this.#lastRequestNumber = number;
    setRequestNumber(request, this.#worker, number);
    if (inbox !== undefined) setNode(request, inbox);
    const { promise, resolve } = Promise.withResolvers<Uint8Array | null>();
    this.#pending.set(number, {
      group: command.group,
      options,
      bytes: kind === "read" ? request : returnAddressOf(request).slice(),
      resolve,
      waitedMs: 0,
      lossMs: Infinity,
    });
    this.#timer ??= setInterval(() => this.#checkPending(), CHECK_MS);
    this.#sendCommand(request, options);
    return promise;
  }

  #end(number: number, reply: Uint8Array | null): void {
    this.#pending.get(number)?.resolve(reply);
    this.#pending.delete(number);
  }

  #checkPending(): void {
    for (const [number, pending] of this.#pending) {
      const { waitedMs, lossMs, options } = pending;
      // A primary that hands over still replies. One that fails is not replaced within its mandate.
      const isReplaced = waitedMs >= MANDATE_MS && options.isReplaced?.() === true;
      if (isReplaced || waitedMs >= Math.min(options.timeoutMs, lossMs)) this.#end(number, null);
      pending.waitedMs += CHECK_MS;
    }
    if (this.#pending.size > 0) return;
    clearInterval(this.#timer!);
    this.#timer = null;
  }

  /** `group` is 0 if this node has reconnected. */
  #onReconnect(group: number): void {
    for (const pending of this.#pending.values()) {
      const { options, bytes } = pending;
      if (group !== 0 && group !== pending.group) continue;
      if (options.kind === "read") this.#sendCommand(bytes, options);
      if (options.kind !== "write") continue;
      pending.lossMs = pending.waitedMs + RECONNECTED_WRITE_MS;
      this.#send(NODE_TOPIC.inquiry, bytes);
    }
  }

  #sendCommand(request: Uint8Array, { inbox }: RequestOptions): void {
    this.#send(inbox === undefined ? NODE_TOPIC.command : NODE_TOPIC.directCommand, request);
  }

  #send(topic: number, bytes: Uint8Array): void {
    void this.#inboxes.send(this.#inboxes.cluster, topic, bytes, NODE_DELIVERY_MS);
  }
}
