// Sends commands to other nodes, and matches their replies.
//
// Messages are lost when either node replaces its connection to NATS. A pending read is then sent
// again. A write must not be, so it soon times out, unless its node confirms that it is running.
import { LEASE_MS, NODE_DELIVERY_MS } from "../../limits.ts";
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

const REPLACEMENT_POLL_MS = 250;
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
  /** Runs while a write may have been lost. */
  lossTimer?: ReturnType<typeof setTimeout>;
  end(reply: Uint8Array | null): void;
}

export class NodeRequests {
  readonly #inboxes: NodeInboxes;
  readonly #worker: number;
  readonly #pending = new Map<number, PendingRequest>();
  #lastRequestNumber = 0;

  constructor(inboxes: NodeInboxes, worker: number) {
    this.#inboxes = inboxes;
    this.#worker = worker;
    const listen = (topic: number, receive: (message: Uint8Array) => void): void =>
      inboxes.reader.listen(topic, (bytes, start, end) => receive(bytes.slice(start, end)));
    listen(NODE_TOPIC.answer, (answer) => this.#find(answer)?.end(replyOf(answer)));
    listen(NODE_TOPIC.stillRunning, (message) => clearTimeout(this.#find(message)?.lossTimer));
    listen(NODE_TOPIC.reconnected, ({ buffer }) => this.#onReconnect(new Int32Array(buffer)[0]));
  }

  /**
   * Returns the reply, or null on a timeout or once the primary has been replaced. The command may
   * then have run or not.
   */
  ask(command: NodeCommand, options: RequestOptions): Promise<Uint8Array | null> {
    const { timeoutMs, inbox, kind, isReplaced } = options;
    const number = (this.#lastRequestNumber + 1) | 0;
    const request = encodeCommand(command);
    this.#lastRequestNumber = number;
    setRequestNumber(request, this.#worker, number);
    if (inbox !== undefined) setNode(request, inbox);
    const { promise, resolve } = Promise.withResolvers<Uint8Array | null>();
    const pending: PendingRequest = {
      group: command.group,
      options,
      bytes: kind === "read" ? request : returnAddressOf(request).slice(),
      end: (reply) => {
        clearTimeout(timer);
        clearTimeout(pending.lossTimer);
        this.#pending.delete(number);
        resolve(reply);
      },
    };
    // A primary that hands over still replies. One that fails is not replaced within its lease.
    let waitedMs = isReplaced === undefined ? timeoutMs : Math.min(timeoutMs, LEASE_MS);
    const check = (): void => {
      if (waitedMs >= timeoutMs || isReplaced?.()) return pending.end(null);
      waitedMs += REPLACEMENT_POLL_MS;
      timer = setTimeout(check, REPLACEMENT_POLL_MS);
    };
    let timer = setTimeout(check, waitedMs);
    this.#pending.set(number, pending);
    this.#sendCommand(request, options);
    return promise;
  }

  #find(message: Uint8Array): PendingRequest | undefined {
    return this.#pending.get(requestNumberOf(message));
  }

  /** `group` is 0 if this node has reconnected. */
  #onReconnect(group: number): void {
    for (const pending of this.#pending.values()) {
      const { options, bytes } = pending;
      if (group !== 0 && group !== pending.group) continue;
      if (options.kind === "read") this.#sendCommand(bytes, options);
      if (options.kind !== "write") continue;
      clearTimeout(pending.lossTimer);
      pending.lossTimer = setTimeout(() => pending.end(null), RECONNECTED_WRITE_MS);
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
