// What main and a worker say to each other by postMessage: plain objects, told apart by `type`; it
// holds no behaviour. Shared memories that only the worker understands travel as `unknown`.

import { type BusAnswer, type BusAsk } from "./bus.ts";
import { type Config } from "../config/config.ts";
import { type LogRecord } from "./logger.ts";

/** How many clients the limit of open files leaves room for. */
export interface ClientPlaces {
  /** As many as were asked for, or fewer. */
  readonly clientsMax: number;
  /** For how many of them files were tried for at the start. */
  readonly clientsTried: number;
  /** Connections of HTTP that have room beside them. */
  readonly httpMax: number;
  /** Sockets of one worker that may linger after their end. */
  readonly lingeringMax: number;
  /** How many files could be opened at the start, if that was too few; else null. */
  readonly filesMax: number | null;
}

/** The first message to a worker: everything it needs. `config.port` and `config.hosts` are real. */
export interface StartMessage {
  readonly type: "start";
  readonly workerIndex: number;
  readonly config: Config;
  readonly settingsMemory: SharedArrayBuffer;
  readonly storeMemory: unknown;
  readonly metricsMemory: unknown;
  readonly messagesMemory: unknown;
  readonly searchMemory: unknown;
  /** The rules of all users. */
  readonly usersMemory: SharedArrayBuffer;
  /** Every worker's inbox, by its index. */
  readonly inboxMemories: readonly SharedArrayBuffer[];
  /** The log's ring; null without persistence. */
  readonly ringMemory: SharedArrayBuffer | null;
  readonly clusterMemory: SharedArrayBuffer | null;
  /** The way to the cluster's thread; empty without a cluster. */
  readonly nodeInboxes: readonly SharedArrayBuffer[];
  /** The most that CONFIG SET maxmemory may ask for. */
  readonly maxmemoryBytesCeiling: number;
  readonly clientPlaces: ClientPlaces;
  /** When the process started, wall clock, for INFO's uptime. */
  readonly startedAtMs: number;
  /** 40 hexadecimal digits, new at every start: INFO's run_id. */
  readonly runId: string;
}

/** Stop accepting, answer what is in flight, close, then say `stopped`. */
export interface StopMessage {
  readonly type: "stop";
}

/** Asks a worker to import an RDB file. */
export interface ImportMessage {
  readonly type: "import";
  readonly path: string;
}

export interface ImportedMessage {
  readonly type: "imported";
  readonly keys: number;
  /** Why nothing was imported, or null. */
  readonly error: string | null;
}

export type MessageToWorker = StartMessage | StopMessage | ImportMessage | BusAnswer;

/** The worker accepts connections on every host. */
export interface ListeningMessage {
  readonly type: "listening";
}

/**
 * The worker cannot go on. `environment` true: a trouble of the machine (port taken meanwhile, no
 * memory), exit code 1; false: a broken invariant, exit code 70.
 */
export interface FailedMessage {
  readonly type: "failed";
  readonly error: string;
  readonly environment: boolean;
}

/** One line for the log; its place was taken from `Settings.takeLogPlace`. */
export interface LogMessage {
  readonly type: "log";
  readonly record: LogRecord;
}

export interface StoppedMessage {
  readonly type: "stopped";
}

export type MessageFromWorker =
  | ImportedMessage
  | ListeningMessage
  | FailedMessage
  | LogMessage
  | StoppedMessage
  | BusAsk;
