// What a cluster node needs from its process and from the network.
import type { Clock } from "../clock.ts";
import type { Settings } from "../config/settings.ts";
import type { EffectRecorder } from "../persistence/effect_recorder.ts";
import type { EntryLoader } from "../persistence/entry_loader.ts";
import type { ClusterBoard } from "../process/cluster_board.ts";
import type { Ring } from "../wal/ring.ts";
import type { PartSource } from "../wal/writer/log_writer.ts";
import type { GroupSnapshots } from "./migration/group_snapshots.ts";
import type { MigrationRequest, MigrationResponse } from "./migration/migration_messages.ts";
import type { SlotTransfer } from "./migration/slot_manager.ts";
import type { SlotTableEntry } from "./migration/slot_table.ts";
import type { Heartbeat } from "./replication/membership.ts";
import type { ReplicaStore } from "./replication/replica_store.ts";
import type { ReplicationLog } from "./replication/replication_log.ts";

export interface NodeOptions {
  readonly node: string;
  readonly address: string;
  /** The address for HTTP clients; null without HTTP. */
  readonly http: string | null;
  /** The cluster's name. */
  readonly name: string;
  /** The shard group's number. Group 1 starts with all slots. */
  readonly group: number;

  readonly store: ReplicaStore;
  readonly ring: Ring;
  readonly parts: PartSource;
  readonly effects: EffectRecorder;
  readonly loader: EntryLoader;
  readonly settings: Settings;
  readonly clock: Clock;
  readonly board: ClusterBoard;
  /** Asks a worker to evict this many bytes, to make room for migrating keys. */
  readonly evictFor: (bytes: number) => void;

  readonly log: ReplicationLog & { trim(first: number): Promise<boolean> };
  readonly recordBytesMax: number;
  readonly snapshots: GroupSnapshots;
  readonly transfer: SlotTransfer;
  /** Sends a request to another group's primary. Null on a timeout. */
  readonly ask: (group: number, request: MigrationRequest) => Promise<MigrationResponse | null>;
  /** Broadcasts this group's slot table. */
  readonly announceSlots: (entries: readonly SlotTableEntry[]) => void;
  /** Broadcasts a heartbeat. */
  readonly beat: (heartbeat: Heartbeat) => void;

  /** Called once, when the node can first serve clients. */
  readonly onReady: () => void;
  /** Called when the process has to exit. */
  readonly onBroken: (why: string) => void;
  /** Writes to the server log. */
  readonly say: (level: "info" | "warning" | "error", text: string) => void;
}
