// What a cluster node needs from its process and from the network.
import type { SlotRange } from "../bytes/slots.ts";
import type { Clock } from "../clock.ts";
import type { Settings } from "../config/settings.ts";
import type { EffectRecorder } from "../persistence/effect_recorder.ts";
import type { ReplicaLoader } from "../persistence/replica_loader.ts";
import type { Durability } from "../process/shared_cluster_state.ts";
import type { SharedVersions } from "../process/shared_versions.ts";
import type { PartSource } from "../wal/writer/frame_appender.ts";
import type { UserText } from "./catalog.ts";
import type { CatalogUpdate } from "./migration/definitions.ts";
import type { GroupSnapshots, GroupTables, StorageUsage } from "./migration/group_snapshots.ts";
import type { MigrationRequest, MigrationResponse } from "./migration/migration_messages.ts";
import type { KeyCopyOptions } from "./migration/key_copy.ts";
import type { SlotTableEntry } from "./migration/slot_table.ts";
import type { ReplicationLog } from "./replication/replication_log.ts";
import type { SwitchRequest, SwitchResponse } from "./replication/switch_messages.ts";
import { type HeartbeatOptions } from "./replication/heartbeats.ts";
import type { LockQueue, Store } from "../store/store.ts";

export interface NodeOptions extends HeartbeatOptions {
  readonly store: Store;
  /** A primary takes shard locks only through this queue. */
  readonly locks: LockQueue;
  readonly parts: PartSource;
  readonly effects: EffectRecorder;
  readonly loader: ReplicaLoader;
  readonly settings: Settings;
  readonly workerCount: number;
  readonly clock: Clock;
  /** Resolves to true once each worker has finished its running commands and sent due replies. */
  readonly awaitWorkers: (timeoutMs: number) => Promise<boolean>;
  /** Asks a worker to evict this many bytes, to make room for migrating keys. */
  readonly evictFor: (bytes: number) => void;

  readonly versions: SharedVersions;
  readonly users: UserText;
  /** Notifies the workers that users have changed, so that they update their connections. */
  readonly onUsersChanged: () => void;
  /** Called before the node first serves clients, with the users that the log defines. */
  readonly onUsersLoaded: (names: readonly string[]) => void;

  readonly log: ReplicationLog & {
    /** Removes all records before `first`. Throws on failure. */
    trim(first: number): Promise<void>;
    /** Why the log last answered FULL. */
    readonly fullReason: string;
  };
  /** Returns the group's storage usage in JetStream. Throws on failure. */
  readonly usage: () => Promise<StorageUsage>;
  readonly recordBytesMax: number;
  readonly snapshots: GroupSnapshots;
  readonly tables: GroupTables;
  /** Offers the files of these slots' tables to another group. Resolves to true if it has them all. */
  readonly offerTables: (slots: readonly SlotRange[], group: number) => Promise<boolean>;
  readonly scan: KeyCopyOptions["scan"];
  /** Sends a request to another group's primary. Null on a timeout. */
  readonly ask: (group: number, request: MigrationRequest) => Promise<MigrationResponse | null>;
  /** Asks another group's primary for its changed users. Null on a timeout. */
  readonly askForUsers: (group: number) => Promise<CatalogUpdate | null>;
  /** Asks a group's primary to hand over. Null on a timeout. */
  readonly askToSwitch: (
    group: number,
    request: SwitchRequest,
    timeoutMs: number,
  ) => Promise<SwitchResponse | null>;
  /** The result of the last check of NATS, or null before the first. */
  readonly durability: () => Durability | null;
  /** Broadcasts this group's slot table. */
  readonly announceSlots: (entries: readonly SlotTableEntry[]) => void;

  /** Called when the node becomes primary, and when it steps down. */
  readonly onPrimary: (isPrimary: boolean) => void;
  /** Called once, when the node can first serve clients. */
  readonly onReady: () => void;
  /** Called when the process has to exit. */
  readonly onBroken: (why: string) => void;
  /** Called when the process has to exit because its release does not suit the cluster. */
  readonly onIncompatible: (why: string) => void;
  /** Writes to the server log. */
  readonly serverLog: (level: "info" | "warning" | "error", text: string) => void;
}
