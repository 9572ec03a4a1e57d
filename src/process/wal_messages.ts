// The messages between the main thread and the WAL, snapshot and cluster threads.
import type { Config } from "../config/config.ts";
import type { ClusterRequest, ClusterResponse } from "./cluster_requests.ts";

/** The first message to each of these threads. */
export interface LogThreadStart {
  readonly type: "start";
  readonly config: Config;
  readonly settingsMemory: SharedArrayBuffer;
  readonly storeMemory: unknown;
  readonly ringMemory: SharedArrayBuffer;
  /** The memory of `SharedClusterState`. Null without a cluster. */
  readonly clusterMemory: SharedArrayBuffer | null;
  /** The search indexes, for saving their graphs, or in a cluster for replicated changes. */
  readonly searchMemory: unknown;
  /** Tracking state, for invalidating client-side caches. Null without a cluster. */
  readonly messagesMemory: unknown;
  /** The ACL users, which a cluster replicates. */
  readonly usersMemory?: SharedArrayBuffer | undefined;
  /** The proxy's model versions, which a cluster replicates. */
  readonly versionsMemory?: SharedArrayBuffer | undefined;
  /** Whether the disk cache is on and has reopened the previous run's file. */
  readonly hasDiskValues?: boolean | undefined;
  /** The inboxes between the workers and the cluster thread. */
  readonly nodeInboxes: readonly SharedArrayBuffer[];
  /** For the snapshot thread: the 16-byte ID in every file of the data directory. */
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
  | { readonly type: "graphs" }
  | { readonly type: "request"; readonly id: number; readonly request: ClusterRequest };

export type MessageFromLog =
  /**
   * The data is loaded. `isNew` means that nothing was ever written, so the snapshot thread is
   * not needed until the "needsSnapshots" message.
   */
  | { readonly type: "loaded"; readonly serverId: Uint8Array; readonly isNew?: boolean }
  | { readonly type: "needsSnapshots" }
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
  /** A fatal error. `environment` is true if the cause is the machine rather than a bug. */
  | { readonly type: "failed"; readonly error: string; readonly environment: boolean }
  /** The WAL was closed cleanly, and only the graph files remain to be written. */
  | { readonly type: "closed" }
  /**
   * The thread has stopped. `isWhole` is true if the WAL was closed cleanly. Otherwise the WAL had
   * failed, and writes may not be on disk.
   */
  | { readonly type: "stopped"; readonly isWhole: boolean }
  | { readonly type: "response"; readonly id: number; readonly response: ClusterResponse }
  /** `error` is null if the snapshot was completed. */
  | { readonly type: "snapshot"; readonly id: number; readonly error: string | null };
