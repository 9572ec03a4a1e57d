// A planned change of primary, for CLUSTER FAILOVER and SENTINEL FAILOVER.
//
// The primary waits until the replica has nearly caught up, pauses its clients' commands, commits
// everything, and gives up its mandate. Its heartbeat then invites the replica to append a claim
// after the last record. That claim is an ordinary record, so the other nodes need no part in this.
//
// If no claim is reported in time, the primary appends a record of its own. Only one of the two can
// commit, and commands stay held until the primary knows which. So even writes at consistency level
// ONE are never acknowledged by a primary that has been replaced.
import { toWallMs } from "../clock.ts";
import { ProcessState } from "../config/settings.ts";
import { LOG_FULL } from "../process/shared_cluster_state.ts";
import type { BatchSender } from "./batch_sender.ts";
import type { NodeOptions } from "./node_options.ts";
import { type CommittedRecord, isSameEpoch } from "./replication/batch.ts";
import type { GroupMember } from "./replication/group_member.ts";
import type { Heartbeats } from "./replication/heartbeats.ts";
import { compareProgress } from "./replication/log_history.ts";
import type { Handover, Heartbeat, Peer } from "./replication/membership.ts";
import { sleep } from "../runtime/sleep.ts";
import type { SwitchRequest, SwitchResponse } from "./replication/switch_messages.ts";

/** How long the replica may take to catch up before commands are held. As in Redis. */
const CATCH_UP_MS_MAX = 5000;
/** How long commands are held before the attempt is given up. */
const HOLD_MS_MAX = 2000;
/** How long a node may take to become a replica, or to report it, after the last switch-over. */
const SETTLE_MS_MAX = 1000;
/** How long a primary may take to accept a request, and to finish it. */
const ACCEPT_MS_MAX = 3000;
const FINISH_MS_MAX = CATCH_UP_MS_MAX + HOLD_MS_MAX + ACCEPT_MS_MAX;

const NOT_A_REPLICA = "ERR You should send CLUSTER FAILOVER to a replica";
const PRIMARY_IS_DOWN = "ERR Master is down or failed, please use CLUSTER FAILOVER FORCE";
const IN_PROGRESS = "INPROG Failover already in progress";
const NO_REPLICA = "NOGOODSLAVE No suitable replica to promote";
const NOT_READY = "ERR this replica cannot take over: it is loading, or has no contact with NATS";
const NO_PRIMARY = "ERR the shard group has no working primary: a replica takes over automatically";
const NO_ANSWER = "ERR the primary has not answered, so the failover may or may not take place";
const failed = (reason: string) => `ERR the failover has failed: ${reason}`;

const nowMs = () => performance.now();

export interface SwitchOverOptions extends NodeOptions {
  readonly member: GroupMember;
  readonly sender: BatchSender;
  readonly heartbeats: Heartbeats;
  /** Sends a heartbeat and publishes the topology. */
  announce(): void;
}

export class SwitchOver {
  readonly #options: SwitchOverOptions;
  /** The switch-over that this primary is running. It resolves to an error reply, or null. */
  #running: { readonly to: string; readonly result: Promise<string | null> } | null = null;
  /** The number of `request()` calls whose replies have not reached their worker yet. */
  #unanswered = 0;
  #forcedCount = 0;

  constructor(options: SwitchOverOptions) {
    this.#options = options;
  }

  // ---- on the node that a client has asked ------------------------------------------------------

  /** Makes this replica the primary. Resolves to an error reply, or to null once it is. */
  async promote(isForced: boolean): Promise<string | null> {
    const { node, group, member, heartbeats, askToSwitch } = this.#options;
    const isSettled = () => member.role !== "loading" && heartbeats.condition !== "catching-up";
    await until(isSettled, nowMs() + SETTLE_MS_MAX);
    if (member.role === "primary") return NOT_A_REPLICA;
    if (member.role === "loading" || member.isAhead || heartbeats.condition !== null) {
      return NOT_READY;
    }
    const primary = heartbeats.primaryOf(group, nowMs());
    const isWorking = primary !== undefined && primary.condition === undefined;
    if (!isWorking) return isForced ? await this.#force() : PRIMARY_IS_DOWN;
    const request = { primary: primary.node, to: node };
    const asked = askToSwitch(group, request, FINISH_MS_MAX);
    // The primary may have failed so recently that it still looks alive.
    if (isForced) return await this.#force(asked);
    const response = await asked;
    if (this.#isPrimary) return null;
    return response === null ? NO_ANSWER : response.error ?? failed("another node has taken over");
  }

  /**
   * Claims the primary role as soon as the primary's mandate has ended, or earlier if the primary
   * grants the request `asked`.
   */
  async #force(asked?: Promise<SwitchResponse | null>): Promise<string | null> {
    const { member } = this.#options, { epoch } = member.last;
    let error: string | null = null;
    void asked?.then((response) => error = response?.error ?? null);
    member.isPreferred = ++this.#forcedCount > 0;
    this.#options.announce();
    const isOvertaken = () =>
      !isSameEpoch(member.last.epoch, epoch) && !member.isElected && !this.#isPrimary;
    await until(() => this.#isPrimary || isOvertaken() || error !== null, nowMs() + FINISH_MS_MAX);
    member.isPreferred = --this.#forcedCount > 0;
    if (this.#isPrimary) return null;
    if (isOvertaken()) return failed("another node has taken over");
    return error ?? failed("the replication log has not accepted this node's claim");
  }

  /**
   * Asks a group's primary to hand over to any replica. Resolves to an error reply, or to null once
   * it has begun. Call `answered()` afterwards.
   */
  async request(group: number): Promise<string | null> {
    const { heartbeats, askToSwitch } = this.#options;
    const primary = heartbeats.primaryOf(group, nowMs());
    this.#unanswered++;
    if (primary === undefined) return NO_PRIMARY;
    const response = await askToSwitch(group, { primary: primary.node }, ACCEPT_MS_MAX);
    return response === null ? NO_ANSWER : response.error;
  }

  /**
   * Records that the reply to `request()` has reached its worker, so stepping down may now close
   * the client's connection.
   */
  answered(): void {
    this.#unanswered = Math.max(0, this.#unanswered - 1);
  }

  /** Receives the heartbeat of another node of this group. */
  onHeartbeat({ role, last, handover }: Heartbeat): void {
    const { node, member, heartbeats } = this.#options;
    if (role !== "primary") return;
    if (last.epoch.number > member.last.epoch.number) member.verify();
    if (handover?.to === node && handover.clockMs !== undefined && heartbeats.condition === null) {
      member.takeOffer({ after: last, clockMs: handover.clockMs }, nowMs());
    }
  }

  // ---- on the primary ---------------------------------------------------------------------------

  /** Handles a request to hand over. Returns null if the request is for another node. */
  async answer({ primary, to }: SwitchRequest): Promise<SwitchResponse | null> {
    const { node, heartbeats, clusterState } = this.#options;
    if (primary !== node) return null;
    const peers = () =>
      heartbeats.members.alive(nowMs()).filter((peer) =>
        peer.node !== node && (to === undefined || peer.node === to)
      );
    const isSettled = () =>
      peers().length === 0 ||
      peers().some(({ role, condition }) => role === "replica" && condition !== "catching-up");
    if (!isSettled()) await until(isSettled, nowMs() + SETTLE_MS_MAX);
    if (this.#running !== null) {
      return { error: this.#running.to === to ? await this.#running.result : IN_PROGRESS };
    }
    if (!this.#isPrimary) return { error: failed("another node has taken over") };
    if (heartbeats.condition !== null) return { error: NO_PRIMARY };
    if (clusterState.logState >= LOG_FULL) return { error: failed("JetStream is full") };
    // The handover waits for a replica's log, but not for its files.
    const replicas = peers().filter((peer) =>
      peer.role === "replica" && peer.condition === undefined && peer.isAhead !== true
    ).sort((a, b) =>
      (a.lackedFileCount ?? 0) - (b.lackedFileCount ?? 0) || compareProgress(b.last, a.last)
    );
    const target = replicas.at(0);
    if (target === undefined) return { error: to === undefined ? NO_REPLICA : NOT_READY };
    const result = this.#run(target).finally(() => this.#running = null);
    this.#running = { to: target.node, result };
    return { error: to === undefined ? null : await result };
  }

  async #run({ node, address }: Peer): Promise<string | null> {
    const { member, serverLog } = this.#options, endMs = nowMs() + CATCH_UP_MS_MAX;
    serverLog("info", `handing over to the replica at ${address} on request`);
    await until(() => this.#unanswered === 0, nowMs() + HOLD_MS_MAX);
    const reason = await this.#awaitReplica(node, member.last, endMs)
      ? await this.#handOver(node)
      : "the replica has not caught up";
    if (reason !== null) serverLog("warning", `cannot hand over to ${address}: ${reason}`);
    return reason === null ? null : failed(reason);
  }

  /** Returns the reason for a failure, or null once this node has been replaced. */
  async #handOver(to: string): Promise<string | null> {
    const { member, sender, clock, clusterState, settings } = this.#options;
    const endMs = nowMs() + HOLD_MS_MAX, { epoch } = member.last;
    const isOver = () => !this.#isPrimary || !isSameEpoch(member.last.epoch, epoch);
    settings.isHeld = true;
    // The next primary's clock continues from the time announced below, so stop removing expired
    // keys, which could use a later time.
    clusterState.expiryBoundMs = 0;
    this.#announce({ to });
    try {
      const reason = await this.#drain(to, endMs);
      if (reason !== null) return reason;
      this.#announce({ to, clockMs: toWallMs(clock.nowMs()) });
      if (await until(isOver, endMs)) return null;
      member.withdrawOffer();
      this.#announce({ to });
      let isCommitted = false;
      void sender.flush().then((result) => isCommitted = result);
      // A primary whose log is full or unavailable rejects writes.
      await until(() => isCommitted || isOver() || clusterState.logState >= LOG_FULL, Infinity);
      if (isOver()) return null;
      return isCommitted ? "the replica has not taken over" : "the replication log is unavailable";
    } finally {
      settings.isHeld = false;
      clusterState.slots.noteChange();
      this.#announce(null);
    }
  }

  /** Gives up the mandate once the replica has every write. Returns the reason if it cannot. */
  async #drain(to: string, endMs: number): Promise<string | null> {
    const { member, sender, clusterState, settings, awaitWorkers } = this.#options;
    const isBusy = async () => !await awaitWorkers(endMs - nowMs());
    const commit = () => {
      // Ends the delay of a batch for which no reply waits.
      clusterState.noteWaitingReply();
      return until(() => sender.isDrained || !this.#isPrimary, endMs);
    };
    if (await isBusy()) return "a command is still running";
    if (!await commit()) return "the replication log has not accepted the last writes";
    if (!await this.#awaitReplica(to, member.last, endMs)) return "the replica has not caught up";
    if (await isBusy()) return "a command is still running";
    while (!sender.isDrained) {
      if (!await commit() || !this.#isPrimary) return "the replication log is busy";
    }
    if (settings.state > ProcessState.READY) return "the primary is stopping";
    member.yieldMandate();
    clusterState.mandateEndsAtMs = -Infinity;
    return null;
  }

  /** Resolves to whether the replica has applied the record in time. */
  async #awaitReplica(node: string, record: CommittedRecord, endMs: number): Promise<boolean> {
    const { heartbeats } = this.#options;
    const find = () => heartbeats.members.alive(nowMs()).find((peer) => peer.node === node);
    const hasReached = () => {
      const last = find()?.last;
      return last !== undefined && isSameEpoch(last.epoch, record.epoch) &&
        last.sequence >= record.sequence;
    };
    heartbeats.poll();
    await until(() => hasReached() || find() === undefined || !this.#isPrimary, endMs);
    return hasReached() && this.#isPrimary;
  }

  get #isPrimary(): boolean {
    return this.#options.member.role === "primary";
  }

  #announce(handover: Handover | null): void {
    this.#options.heartbeats.handover = handover;
    this.#options.announce();
  }
}

/** Resolves to whether the condition has held before `endMs`. */
async function until(condition: () => boolean, endMs: number): Promise<boolean> {
  while (!condition()) {
    if (nowMs() >= endMs) return false;
    await sleep(1);
  }
  return true;
}
