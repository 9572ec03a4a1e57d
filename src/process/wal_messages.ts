// What main and the threads of the log say to each other by postMessage; it holds no behaviour.
import type { Config } from "../config/config.ts";
import type { ClusterRequest, ClusterResponse } from "./cluster_requests.ts";

/** The first message to the log's thread and to the keeper. */
export interface LogThreadStart {
  readonly type: "start";
  readonly config: Config;
  readonly settingsMemory: SharedArrayBuffer;
  readonly storeMemory: unknown;
  readonly ringMemory: SharedArrayBuffer;
  /** What a node's threads know of their group; null without a cluster. */
  readonly clusterMemory: SharedArrayBuffer | null;
  /** Rows of search indexes, which a node keeps in step with the entries of its group; null without a cluster. */
  readonly searchMemory: unknown;
  /** Whether clients keep copies of keys, which are told when these change; null without a cluster. */
  readonly messagesMemory: unknown;
  /** The ACL users, which a cluster replicates. */
  readonly usersMemory?: SharedArrayBuffer | undefined;
  /** The way between workers and the cluster's thread. */
  readonly nodeInboxes: readonly SharedArrayBuffer[];
  /** For the keeper: 16 bytes that all files of the directory bear. */
  readonly serverId: Uint8Array | null;
}

/** Asks the snapshot thread or the cluster thread for a snapshot. */
export interface SnapshotMessage {
  readonly type: "snapshot";
  readonly id: number;
}

export type MessageToSnapshotThread =
  | LogThreadStart
  | SnapshotMessage
  | { readonly type: "request"; readonly id: number; readonly request: ClusterRequest };

export type MessageFromLog =
  /** `isEmpty`: nothing was ever written, so the snapshot thread is not needed before "used". */
  | { readonly type: "loaded"; readonly serverId: Uint8Array; readonly isEmpty?: boolean }
  | { readonly type: "used" }
  /** The snapshot thread has loaded its code and holds its spare file descriptors. */
  | { readonly type: "started" }
  | {
    readonly type: "loading";
    readonly doneBytes: number;
    readonly allBytes: number;
    readonly entries: number;
    readonly tookMs: number;
  }
  | {
    readonly type: "log";
    readonly level: "info" | "warning" | "error";
    readonly text: string;
  }
  /** As of a worker: `environment` is a trouble of the machine. */
  | { readonly type: "failed"; readonly error: string; readonly environment: boolean }
  /** `isWhole`: the log was closed in order; else it had failed, and what memory held may not be on disk. */
  | { readonly type: "stopped"; readonly isWhole: boolean }
  | { readonly type: "response"; readonly id: number; readonly response: ClusterResponse }
  /** The keeper's answer: `error` null if the snapshot stands. */
  | { readonly type: "snapshot"; readonly id: number; readonly error: string | null };
