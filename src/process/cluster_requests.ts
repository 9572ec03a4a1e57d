// The requests that commands make to a node's cluster thread, through the main thread.
import type { SlotRange } from "../bytes/slots.ts";

export type ClusterRequest =
  | { readonly type: "give"; readonly slots: readonly SlotRange[]; readonly group: number }
  /** Group 0 cancels the migrations to all groups. */
  | { readonly type: "cancel"; readonly group: number }
  | { readonly type: "retire"; readonly isRetired: boolean }
  | { readonly type: "recover" }
  /** The value is a list of `SlotState`. */
  | { readonly type: "slot-states" }
  /** The value is the backup's ID. */
  | { readonly type: "backup-start" }
  /** The value is the next piece, or null at the end. */
  | { readonly type: "backup-read"; readonly id: string };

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
