// Decides what keeps a node from working, reports it, and restricts the node's clients accordingly.
import { ProcessState } from "../config/settings.ts";
import { CLAIM_MS, DOWN_MS, HEARTBEAT_MS, MANDATE_MS, SUSPECT_MS } from "../limits.ts";
import * as states from "../process/shared_cluster_state.ts";
import type { ClientAccess } from "./client_access.ts";
import type { LogCompactor } from "./log_compactor.ts";
import type { NodeOptions } from "./node_options.ts";
import type { Batcher } from "./replication/batcher.ts";
import type { GroupMember } from "./replication/group_member.ts";
import type { Heartbeats } from "./replication/heartbeats.ts";
import type { Condition } from "./replication/membership.ts";
import { describeObstacle } from "./replication/recovery_rules.ts";

/** An obstacle is reported only after this long, since other nodes may still be reconnecting. */
const OBSTACLE_GRACE_MS = 3000;
const FREE_SPACE_MS = 5000;
const UNAVAILABLE = "the replication log in NATS is unavailable";

export interface HealthOptions extends NodeOptions {
  readonly member: GroupMember;
  readonly heartbeats: Heartbeats;
  readonly clients: ClientAccess;
  readonly compactor: LogCompactor;
  readonly batcher: Batcher;
  /** Publishes the topology, with `problem` and `isDown`. */
  publish(): void;
}

export class NodeHealth {
  /** The current problem, as reported in INFO. */
  problem: string | null = null;
  /** The log has been unreachable for DOWN_MS. */
  isDown = false;
  /** Why the last load has failed, or null. */
  loadError: string | null = null;
  /** When this node last applied a record, or its own record committed. */
  committedAtMs = 0;

  readonly #options: HealthOptions;
  #obstacleSinceMs = Infinity;
  #spaceFreedAtMs = -Infinity;
  /** The two `maxmemory` values in the last warning, so that it is not repeated. */
  #warnedLimits = "";

  constructor(options: HealthOptions) {
    this.#options = options;
  }

  /** Returns why clients should not be sent to this node, or null. */
  condition(nowMs: number): Condition | null {
    const { member, clients, settings } = this.#options;
    if (settings.state > ProcessState.READY) return "down";
    if (member.role === "loading") return null;
    if (this.#isCutOff(nowMs)) return "down";
    return clients.isServing || member.role === "primary" ? null : "catching-up";
  }

  /**
   * Whether the group may have a primary that this node does not know of. A silent log alone does
   * not mean that: while NATS elects a leader, replicas wait for a primary whose heartbeats arrive.
   */
  #isCutOff(nowMs: number): boolean {
    const { member, heartbeats } = this.#options, isPrimary = member.role === "primary";
    if (this.isDown) return true;
    const contactAtMs = isPrimary ? this.committedAtMs : member.contactAtMs;
    if (nowMs - contactAtMs < CLAIM_MS || member.isLogFull(nowMs)) return false;
    if (heartbeats.unechoedBeats * HEARTBEAT_MS > SUSPECT_MS) return true;
    // A replica that fell silent along with the log may be on the other side of a partition.
    return isPrimary &&
      heartbeats.members.current.some(({ lastSeenAtMs }) =>
        lastSeenAtMs > contactAtMs - SUSPECT_MS && nowMs - lastSeenAtMs >= SUSPECT_MS
      );
  }

  /** Updates `problem` and restricts clients accordingly. Call several times a second. */
  check(nowMs: number): void {
    const { member, heartbeats, clients, compactor, batcher, log, serverLog } = this.#options;
    const obstacle = member.obstacle(nowMs), { shortage } = compactor;
    const isPrimary = member.role === "primary", isFull = member.isLogFull(nowMs);
    const silentMs = nowMs - this.committedAtMs;
    // A replica gets no records while the group has no primary, so any answer from the log counts
    // as contact. After an outage, its data is old until it has read what it has missed.
    const isSilent = isPrimary ? silentMs >= DOWN_MS : member.role === "replica" &&
      (nowMs - member.contactAtMs >= DOWN_MS || this.isDown && member.hasBacklog);
    this.#obstacleSinceMs = obstacle === null ? Infinity : Math.min(this.#obstacleSinceMs, nowMs);
    if (obstacle?.kind === "gap") heartbeats.needsSnapshotAfter = obstacle.sequence - 1;
    if (isFull) this.#freeSpace(nowMs);
    let state: number = states.LOG_OK, problem = this.loadError;
    if (isFull && silentMs >= MANDATE_MS) {
      [state, problem] = [states.LOG_FULL, `JetStream is full: ${log.fullReason}`];
    } else if (isSilent) {
      [state, problem] = [states.LOG_UNAVAILABLE, UNAVAILABLE];
    } else if (isPrimary && shortage !== null) {
      [state, problem] = [states.LOG_NEARLY_FULL, `JetStream is nearly full: ${shortage}`];
    } else if (obstacle?.kind === "gap" || nowMs - this.#obstacleSinceMs > OBSTACLE_GRACE_MS) {
      problem = describeObstacle(obstacle!);
    }
    if (problem !== this.problem) {
      if (problem !== null) serverLog("error", problem);
      else serverLog("info", "the replication log works again");
      this.problem = problem;
      this.isDown = state === states.LOG_UNAVAILABLE;
      heartbeats.condition = this.condition(nowMs);
      this.#options.publish();
    }
    if (!isPrimary) return;
    clients.setLogState(state, problem ?? "");
    if (state === states.LOG_NEARLY_FULL) clients.setExhausted(compactor.isExhausted, problem!);
    // A command that is halfway through may be blocking its worker until the ring has space.
    if (state === states.LOG_FULL || state === states.LOG_UNAVAILABLE) batcher.drain();
  }

  /** Warns once if this replica would have to evict keys on becoming primary. */
  compareMemory(primaryBytes: number): void {
    const { settings: { maxmemoryBytes }, serverLog } = this.#options;
    const limits = maxmemoryBytes < primaryBytes ? `${maxmemoryBytes} ${primaryBytes}` : "";
    if (limits === this.#warnedLimits) return;
    this.#warnedLimits = limits;
    if (limits === "") return;
    serverLog(
      "warning",
      `this replica's maxmemory of ${maxmemoryBytes} bytes is below its primary's ${primaryBytes}: ` +
        "it holds all of the primary's keys regardless, and evicts or rejects writes after a failover",
    );
  }

  #freeSpace(nowMs: number): void {
    if (nowMs - this.#spaceFreedAtMs < FREE_SPACE_MS) return;
    this.#spaceFreedAtMs = nowMs;
    this.#options.compactor.freeSpace().catch(({ message }) =>
      this.#options.serverLog("warning", `cannot clean up JetStream: ${message}`)
    );
  }
}
