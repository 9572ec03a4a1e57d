// The messages between the main thread and the workers. Shared memory that only a worker interprets
// is typed `unknown`.

import { type BusAnswer, type BusAsk } from "./bus.ts";
import { type Config } from "../config/config.ts";
import { type LogRecord } from "./logger.ts";

/** The connection limits that follow from the open file limit. */
export interface ClientCapacity {
  /** The client limit: `--max-clients`, or less if there are too few descriptors. */
  readonly clientsMax: number;
  /** The number of clients for which descriptors were probed at startup. */
  readonly clientsTried: number;
  /** HTTP connections, in addition to the clients. */
  readonly httpMax: number;
  /** Sockets in a lingering close, per worker. */
  readonly lingeringMax: number;
  /** If too few files could be opened at startup, their number. Otherwise null. */
  readonly filesMax: number | null;
}

/** The first message to a worker. `config.port` and `config.hosts` are already resolved. */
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
  /** The WAL's ring. Null without persistence. */
  readonly ringMemory: SharedArrayBuffer | null;
  readonly clusterMemory: SharedArrayBuffer | null;
  /** The file of the disk cache. Absent if it is off. */
  readonly cacheFile?: unknown;
  /** With a disk cache, the memory of each worker's `ReadMailbox`. */
  readonly readMailboxes?: readonly SharedArrayBuffer[] | undefined;
  /** The inboxes shared with the cluster thread. Empty without a cluster. */
  readonly nodeInboxes: readonly SharedArrayBuffer[];
  /** The most that CONFIG SET maxmemory may ask for. */
  readonly maxmemoryBytesCeiling: number;
  readonly clientCapacity: ClientCapacity;
  /** When the process started, wall clock, for INFO's uptime. */
  readonly startedAtMs: number;
  /** 40 hexadecimal digits, new at every start: INFO's run_id. */
  readonly runId: string;
}

/** Asks a worker to stop accepting, answer requests in flight, close, and reply `stopped`. */
export interface StopMessage {
  readonly type: "stop";
}

/** Asks a worker to close the proxy's port, finish its running answers, and report `draining`. */
export interface DrainMessage {
  readonly type: "drain";
}

/** Asks a worker to import an RDB file. */
export interface ImportMessage {
  readonly type: "import";
  readonly path: string;
}

export interface ImportedMessage {
  readonly type: "imported";
  readonly keys: number;
  /** Lines for the server log, such as the reasons for which keys were skipped. */
  readonly warnings: readonly string[];
  /** Why the import is incomplete, or null. */
  readonly error: string | null;
}

/** Changes of the tables' shared memory, which the main thread passes from one worker to all. */
export interface TableMemoryMessage {
  readonly type: "table-memory";
  readonly changes: unknown;
}

export type MessageToWorker =
  | StartMessage
  | TableMemoryMessage
  | DrainMessage
  | StopMessage
  | ImportMessage
  | BusAnswer;

/** The worker accepts connections on every host. */
export interface ListeningMessage {
  readonly type: "listening";
}

/**
 * A fatal error. With `environment` the cause is the machine, such as a port in use or no memory,
 * and the exit code is 1. Otherwise it is a broken invariant, and the exit code is 70.
 */
export interface FailedMessage {
  readonly type: "failed";
  readonly error: string;
  readonly environment: boolean;
}

/** A server log record, for which `Settings.reserveLogLine` has reserved a slot. */
export interface LogMessage {
  readonly type: "log";
  readonly record: LogRecord;
}

/** The progress of a worker's drain. It is sent at the start and at the end. */
export interface DrainingMessage {
  readonly type: "draining";
  /** The proxy requests that have not been answered in full. */
  readonly openCount: number;
  readonly isDone: boolean;
}

/** The result of recording or replaying. Unlike log records, its lines are never dropped. */
export interface SummaryMessage {
  readonly type: "summary";
  readonly lines: [level: LogRecord["level"], text: string][];
  /** Whether the process must exit with 1. */
  readonly hasFailed: boolean;
}

export interface StoppedMessage {
  readonly type: "stopped";
  /** The proxy answers that were still running. Absent without a proxy. */
  readonly cutCount?: number | undefined;
}

export type MessageFromWorker =
  | ImportedMessage
  | ListeningMessage
  | FailedMessage
  | LogMessage
  | DrainingMessage
  | { readonly type: "graphs"; readonly isSaveDue: boolean }
  | SummaryMessage
  | TableMemoryMessage
  | StoppedMessage
  | BusAsk;
