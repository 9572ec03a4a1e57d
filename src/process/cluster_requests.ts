// The requests that commands make to a node's cluster thread, through the main thread.
import type { SlotRange } from "../bytes/slots.ts";

export type ClusterRequest =
  | { readonly type: "give"; readonly slots: readonly SlotRange[]; readonly group: number }
  /** Group 0 cancels the migrations to all groups. */
  | { readonly type: "cancel"; readonly group: number }
  | { readonly type: "retire"; readonly isRetired: boolean }
  | { readonly type: "recover" }
  | { readonly type: "set-format"; readonly level: number }
  /** Makes this replica the primary. A failure has its complete error reply as the value. */
  | { readonly type: "promote"; readonly isForced: boolean }
  /** Asks a group's primary to hand over to any replica. The value is as for "promote". */
  | { readonly type: "switch-over"; readonly group: number }
  /** The client has its reply to "switch-over", so its connection may be closed. */
  | { readonly type: "switch-over-answered" }
  /** The value is a list of `SlotState`. */
  | { readonly type: "slot-states" }
  /** The value is the backup's ID. */
  | { readonly type: "backup-start" }
  /** The value is the next piece, or null at the end. */
  | { readonly type: "backup-read"; readonly id: string }
  | TableStorageRequest;

/** The requests for the tables' files in JetStream, which are named by their versions' IDs. */
export type TableStorageRequest =
  /** The value is `StoredTables`. */
  | { readonly type: "tables-list" }
  /** The value is the bytes that further files may take. */
  | { readonly type: "tables-room" }
  | { readonly type: "tables-upload"; readonly id: string; readonly path: string }
  | {
    readonly type: "tables-download";
    readonly id: string;
    readonly path: string;
    readonly group: number;
  }
  /** It fails unless this node is the primary, and its changes so far are committed. */
  | { readonly type: "tables-remove"; readonly id: string };

/** The IDs that have any chunks, and those that have all. */
export interface StoredTables {
  readonly all: readonly string[];
  readonly complete: readonly string[];
}

export interface ClusterResponse {
  readonly error: string | null;
  readonly value?: unknown;
}

/** Slots whose keys a shard group holds. */
export interface SlotState {
  readonly state: "owned" | "migrating" | "handing-over" | "importing";
  /** The slot ranges as text, such as `0-99 200`. */
  readonly slots: string;
  /** The destination of slots that are leaving, else 0. */
  readonly group: number;
  /** The number of times that the slots have changed owner. */
  readonly move: number;
}
