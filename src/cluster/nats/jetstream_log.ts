// The replication log as a NATS JetStream stream.
import { LOG_ANSWER_MS } from "../../limits.ts";
import {
  FULL,
  type LogInfo,
  type LogReader,
  REFUSED,
  type ReplicationLog,
  UNKNOWN,
} from "../replication/replication_log.ts";
import { messageOf } from "./error_log.ts";
import {
  CODE,
  hasCode,
  isFull,
  type JetStream,
  publish,
  type StreamNames,
} from "./jetstream_api.ts";
import { ServerWatchdog } from "./server_watchdog.ts";
import { StreamConsumer } from "./stream_consumer.ts";

const EXPECTED_SEQUENCE = "Nats-Expected-Last-Sequence";

export class JetStreamLog implements ReplicationLog {
  /** JetStream's error message for the last append that returned FULL. */
  fullReason = "";
  readonly #jetStream: JetStream;
  readonly #names: StreamNames;
  readonly #restore: () => Promise<void>;
  readonly #consumers = new Set<StreamConsumer>();
  readonly #watchdog: ServerWatchdog;

  /** `restore` creates the stream again if it is lost. */
  constructor(jetStream: JetStream, names: StreamNames, restore: () => Promise<void>) {
    const { connection, errors } = jetStream;
    this.#jetStream = jetStream;
    this.#names = names;
    this.#restore = restore;
    // Reconnecting moves to the next server.
    this.#watchdog = new ServerWatchdog(() =>
      void connection.reconnect().catch((error) => errors.report("change the server", error))
    );
    void this.#endConsumersOnDisconnect();
  }

  async append(expected: number, bytes: Uint8Array): Promise<number> {
    const jetStream = this.#jetStream, sentAtMs = performance.now();
    try {
      const condition = [EXPECTED_SEQUENCE, expected] as const;
      const sequence = await publish(
        jetStream,
        this.#names.subject,
        bytes,
        LOG_ANSWER_MS,
        condition,
      );
      this.#watchdog.recordSuccess();
      return sequence;
    } catch (error) {
      const isRefused = hasCode(error, CODE.wrongLastSequence, CODE.wrongLastSequenceConstant);
      // The nodes of a new group compete for its first record, so losing that is no problem.
      if (!isRefused || expected > 0) {
        jetStream.errors.report("append to the replication log", error);
      }
      if (isFull(error)) {
        this.fullReason = messageOf(error);
        this.#watchdog.recordSuccess();
        return FULL;
      }
      // A rejection counts as a failure too, because a partitioned leader rejects all appends that
      // follow one that it cannot replicate.
      this.#watchdog.recordFailure(sentAtMs, performance.now());
      return isRefused ? REFUSED : UNKNOWN;
    }
  }

  async inspect(sequence: number): Promise<LogInfo | null> {
    const sentAtMs = performance.now();
    try {
      return await this.#inspect(sequence);
    } catch (error) {
      this.#jetStream.errors.report("query the replication log", error);
      if (hasCode(error, CODE.streamNotFound)) await this.#restore();
      else this.#watchdog.recordFailure(sentAtMs, performance.now());
      return null;
    }
  }

  async #inspect(sequence: number): Promise<LogInfo> {
    const { streams } = this.#jetStream.queries, { stream, subject } = this.#names;
    const { first_seq: first, last_seq: last, messages } = (await streams.info(stream)).state;
    const read = async (seq: number) =>
      seq === 0 || seq < first || seq > last
        ? null
        : (await streams.getMessage(stream, { seq }))?.data ?? null;
    const info = { first, last, record: await read(sequence || first) };
    if (sequence > 0 && sequence < first) return { ...info, firstRecord: await read(first) };
    if (messages === 0 || messages > last - first) return info;
    // A reader detects a gap when it sees the next record, so it cannot detect a gap at the end.
    const present = (await streams.getMessage(stream, { last_by_subj: subject }))?.seq ?? last;
    return present < last ? { ...info, missingFrom: present + 1 } : info;
  }

  read(from: number): LogReader {
    const consumer = new StreamConsumer(this.#jetStream, { ...this.#names, from }, {
      onRecord: () => this.#watchdog.recordSuccess(),
      onEnd: () => this.#consumers.delete(consumer),
    });
    this.#consumers.add(consumer);
    return consumer;
  }

  /** Removes all records before `first`. Throws on failure. */
  async trim(first: number): Promise<void> {
    await this.#jetStream.manager.streams.purge(this.#names.stream, { seq: first });
  }

  async #endConsumersOnDisconnect(): Promise<void> {
    for await (const { type } of this.#jetStream.connection.status()) {
      if (type === "disconnect" || type === "reconnect") {
        for (const consumer of this.#consumers) consumer.stop();
      }
    }
  }
}
