// Keeps a shard group's format level and the releases of the cluster's nodes compatible. The catalog
// replicates the level, and carries it in backups and slot migrations.
//
// Heartbeats carry the highest level that each node supports. The level is logged before the first
// write that depends on it. The first primary of group 1 gives a new cluster the latest level, and
// other groups take the level of the slots that they get, which go only to nodes that support it.
import { isTableKey } from "../config/table_prefix.ts";
import { SUSPECT_MS } from "../limits.ts";
import {
  FIRST_FORMAT_LEVEL,
  LATEST_FORMAT_LEVEL,
  PREVIOUS_FORMAT_LEVEL,
  PREVIOUS_RELEASE,
  TABLES_LEVEL,
} from "../process/format_levels.ts";
import { sleep } from "../runtime/sleep.ts";
import { record, type Shard, type Store } from "../store/store.ts";
import type { ClientAccess } from "./client_access.ts";
import { NOT_PRIMARY } from "./migration/slot_manager.ts";
import type { NodeOptions } from "./node_options.ts";
import type { Heartbeats } from "./replication/heartbeats.ts";
import type { Heartbeat } from "./replication/membership.ts";

const CHAINS_PER_STEP = 1024;

export interface GuardOptions
  extends Pick<NodeOptions, "store" | "clusterState" | "serverLog" | "onIncompatible"> {
  readonly heartbeats: Heartbeats;
  readonly clients: ClientAccess;
  isPrimary(): boolean;
  /** Whether the store has all that the log has. */
  isCaughtUp(): boolean;
  /** Sets the level on this primary. The next record of its log has it. */
  install(level: number): void;
  /** Resolves to true once all changes so far are committed. */
  flush(): Promise<boolean>;
}

export class FormatGuard {
  readonly #options: GuardOptions;
  /** By this time, the heartbeats of all running nodes have arrived. */
  readonly #heardAllAtMs = performance.now() + SUSPECT_MS;
  /** The internal IDs of the nodes that are too old. */
  readonly #outdated = new Set<string>();
  #hasRefused = false;
  /** Whether the node has started with the previous release's tables. Null until that is known. */
  #hasOldTables: boolean | null = null;

  constructor(options: GuardOptions) {
    this.#options = options;
  }

  /**
   * Returns whether this node may serve clients or become primary. At a low level it first listens for
   * outdated nodes, which would exit once it raised the level. With the previous release's tables, it
   * exits if it hears that release, whose reads need all groups.
   */
  mayJoin(): boolean {
    const { clusterState: { formatLevel }, store, heartbeats, isCaughtUp } = this.#options;
    if (this.#hasRefused) return false;
    if (formatLevel >= TABLES_LEVEL) return true;
    const hasHeardAll = performance.now() >= this.#heardAllAtMs;
    if (formatLevel < PREVIOUS_FORMAT_LEVEL) return hasHeardAll;
    if (this.#options.clients.isReady || this.#options.isPrimary()) return true;
    if (!isCaughtUp()) return false;
    this.#hasOldTables ??= hasTableKeys(store);
    if (!this.#hasOldTables) return true;
    const older = addressesBelow(heartbeats.knownNodes, TABLES_LEVEL);
    if (older === "") return hasHeardAll;
    this.#refuse(
      `it has tables of ${PREVIOUS_RELEASE}, which still runs on ${older}. Stop all nodes and then ` +
        "start them with this release, or drop the tables, upgrade node by node, and load them again",
    );
    return false;
  }

  /** Raises the level at an operator's request. Returns an error message, or null. */
  async raise(level: number): Promise<string | null> {
    const { clusterState, heartbeats, isPrimary, install, flush, serverLog } = this.#options;
    await sleep(Math.max(0, this.#heardAllAtMs - performance.now()));
    if (!isPrimary()) return NOT_PRIMARY;
    const current = clusterState.formatLevel;
    if (level < current) return `the format level is ${current}, and cannot be lowered`;
    if (level > current) {
      const refusal = refusalOf(heartbeats.knownNodes, level);
      if (refusal !== null) return refusal;
      install(level);
      serverLog("info", `raising the shard group's format level to ${level} on request`);
    }
    return await flush() ? null : NOT_PRIMARY;
  }

  /** Sets the level that this primary writes. Call it before its first write. */
  becomePrimary(isNewCluster: boolean): void {
    const { clusterState, heartbeats, install } = this.#options;
    if (isNewCluster && refusalOf(heartbeats.knownNodes, LATEST_FORMAT_LEVEL) === null) {
      install(LATEST_FORMAT_LEVEL);
    } else if (clusterState.formatLevel < PREVIOUS_FORMAT_LEVEL) install(PREVIOUS_FORMAT_LEVEL);
  }

  /** Returns why the nodes of another group cannot hold this group's keys, or null. */
  refusalToSend(group: number): string | null {
    const { heartbeats, clusterState } = this.#options;
    return refusalOf(heartbeats.knownNodesOf(group), clusterState.formatLevel);
  }

  /** Stops a node that has been rolled back to a release before its group's level. */
  checkLevel(): void {
    const { clusterState: { formatLevel }, onIncompatible } = this.#options;
    if (formatLevel <= LATEST_FORMAT_LEVEL) return;
    onIncompatible(`the cluster has format level ${formatLevel}, which needs a newer release`);
  }

  /**
   * Returns false if the sender is outdated. A starting node then refuses to join. One that already
   * serves only warns, because a stray node must not stop the cluster.
   */
  accepts(heartbeat: Heartbeat): boolean {
    if (supports(heartbeat, PREVIOUS_FORMAT_LEVEL)) return true;
    const { clients, serverLog } = this.#options;
    const { node, address, condition } = heartbeat;
    if (condition === "gone" || this.#hasRefused || this.#outdated.has(node)) return false;
    this.#outdated.add(node);
    const problem = `${address} runs a release older than ${PREVIOUS_RELEASE}`;
    if (clients.isReady) serverLog("warning", `${problem}, and is ignored: stop and upgrade it`);
    else {
      this.#refuse(
        `${problem}. Upgrade all nodes to ${PREVIOUS_RELEASE} first, or ` +
          "stop all nodes and then start them with this release",
      );
    }
    return false;
  }

  #refuse(reason: string): void {
    this.#hasRefused = true;
    this.#options.onIncompatible(`cannot join the cluster: ${reason}`);
  }
}

function hasTableKeys(store: Store): boolean {
  let isFound = false;
  const visit = (shard: Shard, ref: number): void => {
    const start = record.keyStartOf(shard, ref);
    isFound ||= isTableKey(shard.u8, start, start + record.keyBytesOf(shard, ref));
  };
  for (const _ of store.scanInSteps(CHAINS_PER_STEP, visit)) if (isFound) break;
  return isFound;
}

/**
 * Returns an error that names the nodes which lack `level`, or null. A silent node counts until it is
 * forgotten, because it may return.
 */
function refusalOf(nodes: readonly Heartbeat[], level: number): string | null {
  const addresses = addressesBelow(nodes, level);
  if (addresses === "") return null;
  return `format level ${level} needs a newer release on ${addresses}: upgrade every node first`;
}

function addressesBelow(nodes: readonly Heartbeat[], level: number): string {
  const older = nodes.filter((node) => node.condition !== "gone" && !supports(node, level));
  return older.map(({ address }) => address).join(", ");
}

function supports({ formatLevelMax = FIRST_FORMAT_LEVEL }: Heartbeat, level: number): boolean {
  return formatLevelMax >= level;
}
