// The replication log as a NATS JetStream stream.
import { headers, type NatsConnection } from "@nats-io/transport-node";
import { LOG_ANSWER_MS } from "../../limits.ts";
import {
  type LogInfo,
  type LogReader,
  REFUSED,
  type ReplicationLog,
  UNKNOWN,
} from "../replication/replication_log.ts";
import {
  ensureStream,
  type JetStreamResponse,
  requestApi,
  type StreamNames,
} from "./jetstream_api.ts";
import { ServerWatchdog } from "./server_watchdog.ts";
import { StreamConsumer } from "./stream_consumer.ts";

/** JetStream error codes. */
const WRONG_LAST_SEQUENCE = 10071;
const WRONG_LAST_SEQUENCE_CONSTANT = 10164;
const NO_MESSAGE = 10037;

interface StreamInfo extends JetStreamResponse {
  readonly state: { readonly first_seq: number; readonly last_seq: number };
}
interface StoredMessage extends JetStreamResponse {
  readonly message: { readonly seq: number; readonly data?: string };
}
interface Published extends JetStreamResponse {
  readonly seq?: number;
}

/** The stream's leader answers from memory. Without a leader, it is better to retry soon. */
const INSPECT_TIMEOUT_MS = 1500;

export class JetStreamLog implements ReplicationLog {
  readonly #connection: NatsConnection;
  readonly #names: StreamNames;
  readonly #consumers = new Set<StreamConsumer>();
  readonly #watchdog: ServerWatchdog;

  constructor(connection: NatsConnection, names: StreamNames) {
    this.#connection = connection;
    // Reconnecting moves to the next server.
    this.#watchdog = new ServerWatchdog(() => void connection.reconnect());
    this.#names = names;
    void this.#endConsumersOnDisconnect();
  }

  /** Creates the stream if needed and returns its replica count. Throws if JetStream rejects it. */
  open(): Promise<number> {
    return ensureStream(this.#connection, this.#names.stream, this.#names.subject);
  }

  async append(expected: number, bytes: Uint8Array): Promise<number> {
    const condition = headers();
    condition.set("Nats-Expected-Last-Sequence", String(expected));
    const sentAtMs = performance.now();
    let outcome = UNKNOWN;
    try {
      const options = { headers: condition, timeout: LOG_ANSWER_MS };
      const reply = await this.#connection.request(this.#names.subject, bytes, options);
      const { error, seq } = reply.json<Published>();
      if (error === undefined) {
        this.#watchdog.recordSuccess();
        return seq ?? UNKNOWN;
      }
      const { err_code: code } = error;
      if (code === WRONG_LAST_SEQUENCE || code === WRONG_LAST_SEQUENCE_CONSTANT) outcome = REFUSED;
    } catch {
      // Timeout, no connection or no stream leader.
    }
    // A rejection is a failure too: a partitioned leader rejects appends after one it cannot
    // replicate.
    this.#watchdog.recordFailure(sentAtMs, performance.now());
    return outcome;
  }

  async inspect(sequence: number): Promise<LogInfo | null> {
    const { stream } = this.#names, sentAtMs = performance.now();
    try {
      const info = await this.#requestApi<StreamInfo>(
        `STREAM.INFO.${stream}`,
        {},
        INSPECT_TIMEOUT_MS,
      );
      if (info.error !== undefined) return null;
      const { first_seq: first, last_seq: last } = info.state, seq = sequence || first;
      if (seq === 0 || seq < first || seq > last) return { first, last, record: null };
      const found = await this.#requestApi<StoredMessage>(
        `STREAM.MSG.GET.${stream}`,
        { seq },
        INSPECT_TIMEOUT_MS,
      );
      if (found.error === undefined) {
        return { first, last, record: Uint8Array.fromBase64(found.message.data ?? "") };
      }
      return found.error.err_code === NO_MESSAGE ? { first, last, record: null } : null;
    } catch {
      this.#watchdog.recordFailure(sentAtMs, performance.now());
      return null;
    }
  }

  read(from: number): LogReader {
    const { stream, subject } = this.#names;
    const consumer = new StreamConsumer(this.#connection, { stream, subject, from }, {
      onRecord: () => this.#watchdog.recordSuccess(),
      onEnd: () => this.#consumers.delete(consumer),
    });
    this.#consumers.add(consumer);
    return consumer;
  }

  /** Removes all records before `first`. Returns whether JetStream confirmed it. */
  async trim(first: number): Promise<boolean> {
    try {
      const response = await this.#requestApi<JetStreamResponse>(
        `STREAM.PURGE.${this.#names.stream}`,
        {
          seq: first,
        },
      );
      return response.error === undefined;
    } catch {
      return false;
    }
  }

  #requestApi<Reply>(what: string, body: unknown, timeoutMs?: number): Promise<Reply> {
    return requestApi(this.#connection, what, body, timeoutMs);
  }

  async #endConsumersOnDisconnect(): Promise<void> {
    for await (const { type } of this.#connection.status()) {
      if (type === "disconnect" || type === "reconnect") {
        for (const consumer of this.#consumers) consumer.end();
      }
    }
  }
}
