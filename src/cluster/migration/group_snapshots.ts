// The interface to a shard group's snapshots, each of which holds the keys and the slot table.
import type { StoredTables } from "../../process/cluster_requests.ts";
import type { CommittedRecord } from "../replication/batch.ts";
import type { CatalogUpdate } from "./definitions.ts";
import type { SlotTableEntry } from "./slot_table.ts";

/**
 * A snapshot's position in the replication log. Replay starts after the last of `records`, and the
 * store is consistent from the sequence `coveredBy` on. `records` is null if the log starts or
 * restarts from the snapshot.
 */
export interface SnapshotPosition {
  /** The slot table at the last of `records`; absent for the initial table. */
  readonly slots?: readonly SlotTableEntry[];
  readonly records: readonly CommittedRecord[] | null;
  readonly coveredBy: number;
}

/** The file `cluster.json` in the backup of a shard group. */
export interface BackupManifest {
  readonly group: number;
  readonly slots: readonly SlotTableEntry[];
  readonly catalog: CatalogUpdate;
}

export const BACKUP_MANIFEST = "cluster.json";

/** Data from a node's directory, with which a new shard group can start. */
export interface Seed extends Partial<BackupManifest> {
  /** The ID of the snapshot that holds the keys. */
  readonly snapshot: string;
}

/** JetStream has no space for a message. */
export class StorageFull extends Error {}

/** A snapshot is incomplete or corrupt, so that only a newer one can help. */
export class SnapshotCorrupt extends Error {
  /** `sequence` is the snapshot's position in the log. */
  constructor(message: string, readonly sequence: number) {
    super(message);
  }
}

/** The log's share of --cluster-max-bytes. The rest holds two snapshots, and the tables. */
export const LOG_SHARE = 1 / 3;

export interface StorageUsage {
  readonly logBytes: number;
  readonly logRecords: number;
  /** The log's own limit, and what the account may still store; Infinity if not known. */
  readonly logBytesMax: number;
  readonly freeBytes: number;
  /** What the limit of the snapshots' stream leaves; Infinity if it has none. */
  readonly snapshotsFreeBytes: number;
}

export interface CleanUpRules {
  /** Whether to keep the snapshots from which a lost log may still be restarted (renewed). */
  readonly keepsRenewals: boolean;
  /**
   * Called after the unused snapshots have been listed. They are deleted only if it returns true.
   */
  confirm(): Promise<boolean>;
}

/** Whether a snapshot's transfer may rest now, so that it does not delay clients. */
export type GivesWay = () => boolean;

/** A shard group's snapshot storage. All methods throw on failure. */
export interface GroupSnapshots {
  /** The position and size of the latest snapshot; null if there is none. */
  latest(): Promise<SnapshotPosition & { readonly bytes: number } | null>;
  /** Loads the latest snapshot, or the one with this ID, into the store. Null if there is none. */
  load(id: string | undefined): Promise<SnapshotPosition | null>;
  /** Loads the data directory into the store and saves it as a snapshot. Null if it has no data. */
  seed(): Promise<Seed | null>;
  /**
   * Saves the store and returns the snapshot's size. `position` is called after the store has been
   * scanned; if it returns null, so does this method, and nothing is saved.
   */
  save(
    id: string,
    position: () => Promise<SnapshotPosition | null>,
    givesWay?: GivesWay,
  ): Promise<number | null>;
  /** Deletes superseded snapshots and the remains of interrupted uploads. */
  cleanUp(rules: CleanUpRules): Promise<void>;
  deleteAll(): Promise<void>;
}

/** The storage of a shard group's table files, by their versions' IDs. All methods throw on failure. */
export interface GroupTables {
  list(): Promise<StoredTables>;
  /** Does nothing if the file is stored already. */
  upload(id: string, path: string): Promise<void>;
  /** Fills a file of the right length from the storage of `group`, and checks it. */
  download(id: string, path: string, group: number): Promise<void>;
  remove(id: string): Promise<void>;
  /** Deletes the remains of interrupted uploads. */
  removeRemains(): Promise<void>;
}
