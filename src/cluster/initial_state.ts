// Loads the state from which a node replays the replication log: a snapshot, seed data or nothing.
import type { SnapshotPosition } from "./migration/group_snapshots.ts";
import type { NodeOptions } from "./node_options.ts";
import { NO_RECORD } from "./replication/batch.ts";
import { beginsHistory } from "./replication/log_history.ts";
import type { Renewal } from "./replication/member_actions.ts";

export interface InitialState extends SnapshotPosition {
  /** The snapshot of a standalone server's data that the store now holds; "" if it holds none. */
  readonly seedSnapshot: string;
}

const EMPTY: InitialState = { records: [NO_RECORD], coveredBy: 0, seedSnapshot: "" };

/** Replaces the store's contents. Returns null, after logging any error, if it has to be retried. */
export async function loadInitialState(
  { store, snapshots, log, group, say }: NodeOptions,
  renewal: Renewal | null,
): Promise<InitialState | null> {
  store.flush(-1);
  store.searches.removeAll(-1);
  for (const name of store.functions.names) store.functions.remove(name);
  try {
    const position = await snapshots.load(renewal?.snapshot);
    if (position !== null) return { ...position, seedSnapshot: "" };
    const logInfo = renewal === null ? await log.inspect(0) : null;
    if (logInfo === null) return null;
    if (logInfo.last < Math.max(1, logInfo.first)) {
      const seedSnapshot = group === 1 ? await snapshots.seed() : null;
      return { ...EMPTY, seedSnapshot: seedSnapshot ?? "" };
    }
    if (beginsHistory(logInfo)) return EMPTY;
    say("error", "the replication log was trimmed, and its snapshot is missing");
  } catch (error) {
    say("warning", `cannot load the shard group's data: ${(error as Error).message}`);
  }
  return null;
}
