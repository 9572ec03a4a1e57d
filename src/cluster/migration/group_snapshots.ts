// The interface to a shard group's snapshots, each of which holds the keys and the slot table.
import type { CommittedRecord } from "../replication/batch.ts";
import type { SlotTableEntry } from "./slot_table.ts";

/** Where in the replication log a snapshot belongs; see `GroupMember.loaded()`. */
export interface SnapshotPosition {
  /** The slot table at the last of `records`; absent for the initial table. */
  readonly slots?: readonly SlotTableEntry[];
  readonly records: readonly CommittedRecord[] | null;
  readonly coveredBy: number;
}

/** All methods throw on failure. */
export interface GroupSnapshots {
  /** Loads the latest snapshot, or the one with this ID, into the store. Null if there is none. */
  load(id: string | undefined): Promise<SnapshotPosition | null>;
  /**
   * Loads a standalone server's data from the data directory and saves it as a snapshot. Returns
   * the snapshot's ID, or null if there is no such data.
   */
  seed(): Promise<string | null>;
  /**
   * Saves the store and returns the snapshot's size. `position` is called after the store has been
   * scanned; if it returns null, so does this method, and nothing is saved.
   */
  save(id: string, position: () => Promise<SnapshotPosition | null>): Promise<number | null>;
}
