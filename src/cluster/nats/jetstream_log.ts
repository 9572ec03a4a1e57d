// A group's log as a stream of NATS JetStream: the only file that knows its interface beside the connection.
//
// The client package's own consumers hide interruptions, which a reader of this log has to know of. So a consumer is made
// here: its messages have numbers in a row, and a gap, a silence or a lost connection ends the reading.
import type { Msg, NatsConnection, Subscription } from "@nats-io/transport-node";
import { headers } from "@nats-io/transport-node";
import { LOG_ANSWER_MS, LOG_BEAT_MS } from "../../limits.ts";
import {
  type GroupLog,
  type LogLook,
  type LogReading,
  type LogRecord,
  REFUSED,
  UNKNOWN,
} from "../replication/replication_log.ts";
import { ServerWatch } from "./server_watchdog.ts";

/** JetStream's own numbers of errors. */
const WRONG_LAST_SEQUENCE = 10071;
const WRONG_LAST_SEQUENCE_CONSTANT = 10164;
const NO_MESSAGE = 10037;
const STREAM_IN_USE = 10058;
const NOT_CLUSTERED = 10074;
const NO_PEERS = 10005;

export interface JetStreamAnswer {
  readonly error?: { readonly err_code?: number; readonly description?: string };
}
interface StreamConfig extends JetStreamAnswer {
  readonly config?: { readonly num_replicas?: number };
}
interface StreamInfo extends JetStreamAnswer {
  readonly state: { readonly first_seq: number; readonly last_seq: number };
}
interface StoredMessage extends JetStreamAnswer {
  readonly message: { readonly seq: number; readonly data?: string };
}
interface Published extends JetStreamAnswer {
  readonly seq?: number;
}

/** Making a stream waits for three disks. */
const API_ANSWER_MS = 5000;
/** What the leader has in memory comes at once; where there is none, the next one is to be asked soon. */
const LOOK_ANSWER_MS = 1500;

const encoder = new TextEncoder();

export interface StreamNames {
  readonly stream: string;
  readonly subject: string;
}

export class JetStreamLog implements GroupLog {
  readonly #connection: NatsConnection;
  readonly #names: StreamNames;
  readonly #readings = new Set<StreamReading>();
  readonly #watch: ServerWatch;

  constructor(connection: NatsConnection, names: StreamNames) {
    this.#connection = connection;
    // It goes on with the next server.
    this.#watch = new ServerWatch(() => void connection.reconnect());
    this.#names = names;
    void this.#endReadings();
  }

  /** Makes the stream unless there is one. Gives in how many copies the servers keep it. Throws if JetStream refuses. */
  open(): Promise<number> {
    return makeStream(this.#connection, this.#names.stream, this.#names.subject);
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
        this.#watch.hear();
        return seq ?? UNKNOWN;
      }
      const { err_code: code } = error;
      if (code === WRONG_LAST_SEQUENCE || code === WRONG_LAST_SEQUENCE_CONSTANT) outcome = REFUSED;
    } catch {
      // No answer in time, no connection, no leader.
    }
    // A refusal, too: who led the log before refuses what it has taken itself and cannot pass on.
    this.#watch.miss(sentAtMs, performance.now());
    return outcome;
  }

  async look(sequence: number): Promise<LogLook | null> {
    const { stream } = this.#names, sentAtMs = performance.now();
    try {
      const info = await this.#ask<StreamInfo>(`STREAM.INFO.${stream}`, {}, LOOK_ANSWER_MS);
      if (info.error !== undefined) return null;
      const { first_seq: first, last_seq: last } = info.state, seq = sequence || first;
      if (seq === 0 || seq < first || seq > last) return { first, last, record: null };
      const found = await this.#ask<StoredMessage>(
        `STREAM.MSG.GET.${stream}`,
        { seq },
        LOOK_ANSWER_MS,
      );
      if (found.error === undefined) {
        return { first, last, record: fromBase64(found.message.data ?? "") };
      }
      return found.error.err_code === NO_MESSAGE ? { first, last, record: null } : null;
    } catch {
      this.#watch.miss(sentAtMs, performance.now());
      return null;
    }
  }

  read(from: number): LogReading {
    const { stream, subject } = this.#names;
    const reading = new StreamReading(this.#connection, { stream, subject, from }, {
      hear: () => this.#watch.hear(),
      end: () => this.#readings.delete(reading),
    });
    this.#readings.add(reading);
    return reading;
  }

  /** Removes all records before `first`. Gives whether the log said that it has. */
  async trim(first: number): Promise<boolean> {
    try {
      const answer = await this.#ask<JetStreamAnswer>(`STREAM.PURGE.${this.#names.stream}`, {
        seq: first,
      });
      return answer.error === undefined;
    } catch {
      return false;
    }
  }

  #ask<Reply>(what: string, body: unknown, timeoutMs?: number): Promise<Reply> {
    return ask(this.#connection, what, body, timeoutMs);
  }

  async #endReadings(): Promise<void> {
    for await (const { type } of this.#connection.status()) {
      if (type === "disconnect" || type === "reconnect") {
        for (const reading of this.#readings) reading.end();
      }
    }
  }
}

/** Asks JetStream's own interface. Throws if nobody answers. */
export async function ask<Reply>(
  connection: NatsConnection,
  what: string,
  body: unknown,
  timeoutMs = API_ANSWER_MS,
): Promise<Reply> {
  const payload = encoder.encode(JSON.stringify(body));
  const reply = await connection.request(`$JS.API.${what}`, payload, { timeout: timeoutMs });
  return reply.json<Reply>();
}

/**
 * Makes a stream unless there is one: in three copies, or in one where the servers are no cluster. Gives how many there
 * are. Throws if JetStream refuses.
 */
export async function makeStream(
  connection: NatsConnection,
  stream: string,
  subject: string,
): Promise<number> {
  const info = () => ask<StreamConfig>(connection, `STREAM.INFO.${stream}`, {});
  // To make one takes longer, also where it is there.
  const found = await info();
  if (found.error === undefined) return found.config?.num_replicas ?? 1;
  for (const copies of [3, 1]) {
    const { error } = await ask<JetStreamAnswer>(connection, `STREAM.CREATE.${stream}`, {
      name: stream,
      subjects: [subject],
      storage: "file",
      retention: "limits",
      // A full log refuses changes, and keeps those that it has.
      discard: "new",
      num_replicas: copies,
      max_age: 0,
      max_msgs: -1,
      max_bytes: -1,
    });
    const code = error?.err_code;
    if (error === undefined) return copies;
    // Another node was faster.
    if (code === STREAM_IN_USE) return (await info()).config?.num_replicas ?? 1;
    if (copies === 1 || code !== NOT_CLUSTERED && code !== NO_PEERS) {
      throw new Error(`JetStream refuses the stream ${stream}: ${error.description}`);
    }
  }
  return 1;
}

/** Who wants to know of each record that comes, and of the end. */
export interface ReadingListener {
  hear(): void;
  end(): void;
}

/** One consumer, which the server forgets soon after nobody listens. */
export class StreamReading implements LogReading {
  readonly #connection: NatsConnection;
  readonly #records: LogRecord[] = [];
  readonly #subscription: Subscription;
  readonly #listener: ReadingListener | null;
  #delivered = 0;
  #heardAtMs = performance.now();
  readonly #timer: ReturnType<typeof setInterval>;
  #hasEnded = false;
  #waiting: ((record: LogRecord | null) => void) | null = null;

  constructor(
    connection: NatsConnection,
    { stream, subject, from }: StreamNames & { readonly from: number },
    listener: ReadingListener | null = null,
  ) {
    this.#connection = connection;
    this.#listener = listener;
    const inbox = `_INBOX.mayfly.${crypto.randomUUID()}`;
    this.#subscription = connection.subscribe(inbox, {
      callback: (error, message) => error === null ? this.#receive(message) : this.end(),
    });
    this.#timer = setInterval(() => {
      if (performance.now() - this.#heardAtMs > 3 * LOG_BEAT_MS) this.end();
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
    const options = { timeout: 2 * LOG_ANSWER_MS };
    connection.request(`$JS.API.CONSUMER.CREATE.${stream}`, body, options).then(
      (reply) => reply.json<JetStreamAnswer>().error !== undefined && this.end(),
      () => this.end(),
    );
  }

  next(): Promise<LogRecord | null> {
    const record = this.#records.shift();
    if (record !== undefined) return Promise.resolve(record);
    if (this.#hasEnded) return Promise.resolve(null);
    return new Promise((resolve) => this.#waiting = resolve);
  }

  stop(): void {
    this.#records.length = 0;
    this.end();
  }

  end(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    clearInterval(this.#timer);
    this.#subscription.unsubscribe();
    this.#listener?.end();
    this.#waiting?.(null);
  }

  #receive(message: Msg): void {
    this.#heardAtMs = performance.now();
    const { headers: status, reply } = message;
    if (status !== undefined && status.code !== 0) {
      // A request of flow control has to be answered; a heartbeat may name one that was not.
      const stalled = status.get("Nats-Consumer-Stalled");
      if (stalled !== "") this.#connection.publish(stalled);
      else if (reply) message.respond();
      else if (status.code !== 100) this.end();
      else this.#compare(Number(status.get("Nats-Last-Consumer")));
      return;
    }
    // $JS.ACK.stream.consumer.deliveries.sequence.delivered.time.pending, with domain and account before the stream
    const parts = reply?.split(".") ?? [], at = parts.length >= 11 ? 7 : 5;
    const sequence = Number(parts[at]), delivered = Number(parts[at + 1]);
    if (delivered !== this.#delivered + 1) return this.end();
    this.#delivered = delivered;
    this.#listener?.hear();
    const record = { sequence, bytes: message.data };
    if (this.#waiting === null) this.#records.push(record);
    else {
      const answer = this.#waiting;
      this.#waiting = null;
      answer(record);
    }
  }

  /** What the server has delivered by now, by its own word. */
  #compare(delivered: number): void {
    if (delivered > this.#delivered) this.end();
  }
}

export function fromBase64(text: string): Uint8Array {
  return Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0));
}
