// The replication log as a NATS JetStream stream.
import type { StreamInfo } from "@nats-io/jetstream";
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
import { ServerProbes } from "./server_probes.ts";
import { ServerWatchdog } from "./server_watchdog.ts";
import { SILENCE_CHECK_MS, SilenceMonitor } from "./silence_monitor.ts";
import { StreamConsumer } from "./stream_consumer.ts";
import { LEADER_ELECTED } from "./subjects.ts";

const EXPECTED_SEQUENCE = "Nats-Expected-Last-Sequence";
/** A query that is sent during an election is lost, so it is repeated before its timeout. */
const QUERY_REPEAT_MS = 100;
/**
 * Up to this many records at the log's end are read with queries. NATS may place a consumer on a
 * server that has just failed, and a primary that awaits its own record would lose seconds.
 */
const TAIL_RECORDS_MAX = 3;

export class JetStreamLog implements ReplicationLog {
  /** JetStream's error message for the last append that returned FULL. */
  fullReason = "";
  readonly #jetStream: JetStream;
  readonly #names: StreamNames;
  readonly #restore: () => Promise<void>;
  readonly #consumers = new Set<StreamConsumer>();
  readonly #watchdog: ServerWatchdog;
  /** Ends the wait for the latest append, whose request may be lost with its connection. */
  #abandonAppend: (result: typeof UNKNOWN) => void = () => {};

  /** `restore` creates the stream again if it is lost. */
  constructor(jetStream: JetStream, names: StreamNames, restore: () => Promise<void>) {
    this.#jetStream = jetStream;
    this.#names = names;
    this.#restore = restore;
    this.#watchdog = new ServerWatchdog(new ServerProbes(jetStream, names.stream));
    void this.#watchConnection();
  }

  /** Notices lost requests before their timeouts. Call it once the node sends heartbeats. */
  watch(): void {
    const { connection } = this.#jetStream;
    // An append that was sent while NATS changed its leader gets no answer. If the account may not
    // read the announcement, the append times out instead.
    connection.subscribe(`${LEADER_ELECTED}.${this.#names.stream}`, {
      callback: (error) => {
        if (error === null) this.#abandonAppend(UNKNOWN);
      },
    });
    const monitor = new SilenceMonitor((sinceMs) => this.#watchdog.recordFailure(sinceMs));
    const check = (): void => monitor.check(connection.stats().inMsgs, performance.now());
    const timer = setInterval(check, SILENCE_CHECK_MS);
    void connection.closed().then(() => clearInterval(timer));
  }

  append(expected: number, bytes: Uint8Array): Promise<number> {
    return new Promise((resolve) => {
      this.#abandonAppend = resolve;
      void this.#append(expected, bytes).then(resolve);
    });
  }

  async #append(expected: number, bytes: Uint8Array): Promise<number> {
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
      this.#watchdog.recordFailure(sentAtMs);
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
      else this.#watchdog.recordFailure(sentAtMs);
      return null;
    }
  }

  async #inspect(sequence: number): Promise<LogInfo> {
    const { streams } = this.#jetStream.queries, { stream, subject } = this.#names;
    const { first_seq: first, last_seq: last, messages } = (await this.#streamInfo()).state;
    const read = async (seq: number) =>
      seq === 0 || seq < first || seq > last
        ? null
        : (await streams.getMessage(stream, { seq }))?.data ?? null;
    const tailLength = last - sequence <= TAIL_RECORDS_MAX ? last - sequence : 0;
    const [record, ...tail] = await Promise.all([
      read(sequence || first),
      ...Array.from({ length: tailLength }, (_, i) => read(sequence + 1 + i)),
    ]);
    const hasTail = tail.length > 0 && tail.every((bytes) => bytes !== null);
    const info = { first, last, record, ...hasTail && { tail } };
    if (sequence > 0 && sequence < first) return { ...info, firstRecord: await read(first) };
    if (messages === 0 || messages > last - first) return info;
    // A reader detects a gap when it sees the next record, so it cannot detect a gap at the end.
    const present = (await streams.getMessage(stream, { last_by_subj: subject }))?.seq ?? last;
    return present < last ? { ...info, missingFrom: present + 1 } : info;
  }

  #streamInfo(): Promise<StreamInfo> {
    const { promise, resolve, reject } = Promise.withResolvers<StreamInfo>();
    const ask = () =>
      this.#jetStream.queries.streams.info(this.#names.stream).then(resolve, reject);
    const timer = setInterval(ask, QUERY_REPEAT_MS);
    void ask();
    return promise.finally(() => clearInterval(timer));
  }

  read(from: number): LogReader {
    const consumer = new StreamConsumer(
      this.#jetStream,
      { ...this.#names, from },
      {
        onRecord: () => this.#watchdog.recordSuccess(),
        onEnd: () => this.#consumers.delete(consumer),
      },
    );
    this.#consumers.add(consumer);
    return consumer;
  }

  /** Removes all records before `first`. Throws on failure. */
  async trim(first: number): Promise<void> {
    await this.#jetStream.manager.streams.purge(this.#names.stream, { seq: first });
  }

  async #watchConnection(): Promise<void> {
    for await (const { type } of this.#jetStream.connection.status()) {
      if (type === "reconnect") {
        this.#watchdog.recordMove();
        this.#abandonAppend(UNKNOWN);
      }
      if (type === "disconnect" || type === "reconnect") {
        for (const consumer of this.#consumers) consumer.stop();
      }
    }
  }
}
