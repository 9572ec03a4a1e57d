// Reads a JetStream stream in order, and ends at the first gap, silence or disconnect.
//
// The client library's consumers hide such interruptions, which a reader of the replication log
// has to know about.
import type { Msg, Subscription } from "@nats-io/transport-node";
import { LOG_ANSWER_MS } from "../../limits.ts";
import type { LogReader, LogRecord } from "../replication/replication_log.ts";
import { noteReceived } from "./buffer_garbage.ts";
import type { JetStream, StreamNames } from "./jetstream_api.ts";

/** The heartbeat interval of the replication log. Its reader restarts after three are missed. */
const LOG_BEAT_MS = 500;

const encoder = new TextEncoder();

/** Notified of each record, and when the consumer ends. */
export interface ConsumerListener {
  onRecord(): void;
  onEnd(): void;
}

export interface ConsumerOptions extends StreamNames {
  readonly from: number;
  /**
   * A transfer ends when the server has nothing more, and asks for more only once it has read all. Its
   * records may wait until they are in the old generation, so each has its own buffer, for the reader to free.
   */
  readonly isTransfer?: boolean;
}

/** An ephemeral push consumer. The server deletes it soon after the subscription ends. */
export class StreamConsumer implements LogReader {
  readonly #jetStream: JetStream;
  readonly #options: ConsumerOptions;
  readonly #records: LogRecord[] = [];
  readonly #subscription: Subscription;
  readonly #listener: ConsumerListener | null;
  #delivered = 0;
  /** Counts intervals instead of time, so that a stall of this thread is no silence of the server. */
  #silentBeats = 0;
  readonly #timer: ReturnType<typeof setInterval>;
  #hasEnded = false;
  /** The subject of a flow control request that has not been answered. */
  #flowRequest: string | null = null;
  #waiting: ((record: LogRecord | null) => void) | null = null;

  constructor(
    jetStream: JetStream,
    options: ConsumerOptions,
    listener: ConsumerListener | null = null,
  ) {
    const { connection, prefix } = jetStream, { stream, subject, from } = options;
    this.#jetStream = jetStream;
    this.#options = options;
    this.#listener = listener;
    const inbox = `_INBOX.mayfly.${crypto.randomUUID()}`;
    this.#subscription = connection.subscribe(inbox, {
      callback: (error, message) => error === null ? this.#receive(message) : this.#fail(error),
    });
    this.#timer = setInterval(() => {
      this.#silentBeats++;
      if (this.#silentBeats > 3) this.#fail("the server is silent");
    }, LOG_BEAT_MS);
    const config = {
      deliver_subject: inbox,
      filter_subject: subject,
      deliver_policy: "by_start_sequence",
      opt_start_seq: Math.max(1, from),
      ack_policy: "none",
      replay_policy: "instant",
      max_deliver: 1,
      flow_control: true,
      idle_heartbeat: LOG_BEAT_MS * 1e6,
      inactive_threshold: 10 * LOG_BEAT_MS * 1e6,
      mem_storage: true,
      num_replicas: 1,
    };
    const body = encoder.encode(JSON.stringify({ stream_name: stream, config }));
    const timeout = 2 * LOG_ANSWER_MS;
    connection.request(`${prefix}.CONSUMER.CREATE.${stream}`, body, { timeout }).then((reply) => {
      const { error } = reply.json<{ error?: { description: string } }>();
      if (error !== undefined) this.#fail(error.description);
    }).catch((error) => this.#fail(error));
  }

  next(): Promise<LogRecord | null> {
    const record = this.#records.shift();
    if (record !== undefined) return Promise.resolve(record);
    if (this.#hasEnded) return Promise.resolve(null);
    if (this.#flowRequest !== null) this.#allowMore(this.#flowRequest);
    return new Promise((resolve) => this.#waiting = resolve);
  }

  stop(): void {
    this.#records.length = 0;
    this.#end();
  }

  #fail(error: unknown): void {
    if (!this.#hasEnded) this.#jetStream.errors.report(`read ${this.#options.stream}`, error);
    this.#end();
  }

  #end(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    clearInterval(this.#timer);
    this.#subscription.unsubscribe();
    this.#listener?.onEnd();
    this.#waiting?.(null);
  }

  #receive(message: Msg): void {
    this.#silentBeats = 0;
    const { headers: status, reply } = message;
    if (status !== undefined && status.code !== 0) {
      // Flow control requests need a reply. A heartbeat may name a request that was missed.
      const flowRequest = status.get("Nats-Consumer-Stalled") || reply;
      if (flowRequest) this.#allowMore(flowRequest);
      else if (status.code !== 100) this.#fail(status.description);
      else this.#onIdleHeartbeat(Number(status.get("Nats-Last-Consumer")));
      return;
    }
    // The reply subject is $JS.ACK.stream.consumer.deliveries.sequence.delivered.time.pending. Its
    // longer form has the domain and the account before the stream.
    const parts = reply?.split(".") ?? [], at = parts.length >= 11 ? 7 : 5;
    const sequence = Number(parts[at]), delivered = Number(parts[at + 1]);
    if (delivered !== this.#delivered + 1) return this.#fail("a message was lost in transit");
    this.#delivered = delivered;
    noteReceived(message.data.length);
    this.#listener?.onRecord();
    const bytes = this.#options.isTransfer === true ? new Uint8Array(message.data) : message.data;
    const record = { sequence, bytes };
    if (this.#waiting === null) this.#records.push(record);
    else {
      const response = this.#waiting;
      this.#waiting = null;
      response(record);
    }
  }

  #allowMore(flowRequest: string): void {
    const isBehind = this.#options.isTransfer === true && this.#records.length > 0;
    this.#flowRequest = isBehind ? flowRequest : null;
    if (!isBehind) this.#jetStream.connection.publish(flowRequest);
  }

  /** Ends the consumer if the server has delivered messages that did not arrive. */
  #onIdleHeartbeat(delivered: number): void {
    if (delivered > this.#delivered) this.#fail("a message was lost in transit");
    else if (this.#options.isTransfer === true) this.#end();
  }
}
