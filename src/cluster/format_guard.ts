// Keeps a shard group's format level and the releases of the cluster's nodes compatible. The catalog
// replicates the level, and carries it in backups and slot migrations.
//
// Heartbeats carry the highest level that each node supports. The level is logged before the first
// write that depends on it. The first primary of group 1 gives a new cluster the latest level, and
// other groups take the level of the slots that they get, which go only to nodes that support it.
import { SUSPECT_MS } from "../limits.ts";
import {
  FIRST_FORMAT_LEVEL,
  LATEST_FORMAT_LEVEL,
  PREVIOUS_FORMAT_LEVEL,
  PREVIOUS_RELEASE,
} from "../process/format_levels.ts";
import { sleep } from "../runtime/sleep.ts";
import type { ClientAccess } from "./client_access.ts";
import { NOT_PRIMARY } from "./migration/slot_manager.ts";
import type { NodeOptions } from "./node_options.ts";
import type { Heartbeats } from "./replication/heartbeats.ts";
import type { Heartbeat } from "./replication/membership.ts";

export interface GuardOptions
  extends Pick<NodeOptions, "clusterState" | "serverLog" | "onIncompatible"> {
  readonly heartbeats: Heartbeats;
  readonly clients: ClientAccess;
  isPrimary(): boolean;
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

  constructor(options: GuardOptions) {
    this.#options = options;
  }

  /**
   * Returns whether this node may serve clients or become primary. At a low level it first listens for
   * outdated nodes, which would exit once it raised the level.
   */
  mayJoin(): boolean {
    if (this.#hasRefused) return false;
    return this.#options.clusterState.formatLevel >= PREVIOUS_FORMAT_LEVEL ||
      performance.now() >= this.#heardAllAtMs;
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
    const { clients, serverLog, onIncompatible } = this.#options;
    const { node, address, condition } = heartbeat;
    if (condition === "gone" || this.#hasRefused || this.#outdated.has(node)) return false;
    this.#outdated.add(node);
    const problem = `${address} runs a release older than ${PREVIOUS_RELEASE}`;
    if (clients.isReady) serverLog("warning", `${problem}, and is ignored: stop and upgrade it`);
    else {
      this.#hasRefused = true;
      onIncompatible(
        `cannot join the cluster: ${problem}. Upgrade all nodes to ${PREVIOUS_RELEASE} first, or ` +
          "stop all nodes and then start them with this release",
      );
    }
    return false;
  }
}

/**
 * Returns an error that names the nodes which lack `level`, or null. A silent node counts until it is
 * forgotten, because it may return.
 */
function refusalOf(nodes: readonly Heartbeat[], level: number): string | null {
  const older = nodes.filter((node) => node.condition !== "gone" && !supports(node, level));
  if (older.length === 0) return null;
  const addresses = older.map(({ address }) => address).join(", ");
  return `format level ${level} needs a newer release on ${addresses}: upgrade every node first`;
}

function supports({ formatLevelMax = FIRST_FORMAT_LEVEL }: Heartbeat, level: number): boolean {
  return formatLevelMax >= level;
}
