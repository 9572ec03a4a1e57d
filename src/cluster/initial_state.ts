// Loads the state from which a node replays the replication log: a snapshot, seed data or nothing.
import { type Seed, SnapshotCorrupt, type SnapshotPosition } from "./migration/group_snapshots.ts";
import type { NodeOptions } from "./node_options.ts";
import { NO_RECORD } from "./replication/batch.ts";
import { beginsHistory } from "./replication/log_history.ts";
import type { Renewal } from "./replication/member_actions.ts";

export interface InitialState extends SnapshotPosition {
  /** Set if the store holds data from the node's directory. */
  readonly seed?: Seed;
}

const EMPTY: InitialState = { records: [NO_RECORD], coveredBy: 0 };

/** Replaces the store's contents. Returns null if the log does not answer. Throws on failure. */
export async function loadInitialState(
  { store, snapshots, log }: NodeOptions,
  renewal: Renewal | null,
): Promise<InitialState | null> {
  store.flush(-1);
  store.searches.removeAll(-1);
  for (const name of store.functions.names) store.functions.remove(name);
  if (renewal !== null) {
    const { sequence } = renewal.record;
    const position = await snapshots.load(renewal.snapshot).catch((error) => {
      throw error instanceof SnapshotCorrupt ? new SnapshotCorrupt(error.message, sequence) : error;
    });
    if (position !== null) return position;
    throw new SnapshotCorrupt("the snapshot from which the log restarts is missing", sequence);
  }
  const position = await snapshots.load(undefined);
  if (position !== null) return position;
  const logInfo = await log.inspect(0);
  if (logInfo === null) return null;
  if (logInfo.last < Math.max(1, logInfo.first)) {
    const seed = await snapshots.seed();
    return seed === null ? EMPTY : { ...EMPTY, seed };
  }
  if (beginsHistory(logInfo)) return EMPTY;
  throw new SnapshotCorrupt("the log was trimmed, and its snapshot is missing", logInfo.first);
}
