// One node's view of a shard group's members and their health, from their heartbeats.
import { DEAD_MS, FORGET_MS, SUSPECT_MS } from "../../limits.ts";
import type { PortAddresses } from "../../process/shared_cluster_state.ts";
import { type CommittedRecord, type Epoch, isSameEpoch } from "./batch.ts";

export type Role = "loading" | "replica" | "primary";
export type Health = "alive" | "suspect" | "dead";

/** Why a node does not serve in its role: it is catching up, is cut off or stopping, or has exited. */
export type Condition = "catching-up" | "down" | "gone";

/** A planned change of primary that is under way. */
export interface Handover {
  /** The replica that is to take over. */
  readonly to: string;
  /**
   * The latest time that the primary has used for expiry. It is set once the primary has given up
   * its mandate, and lets the replica claim after the heartbeat's `last`.
   */
  readonly clockMs?: number;
}

/** The wire format of a heartbeat. Older versions ignore the fields that they do not know. */
export interface Heartbeat {
  readonly node: string;
  /** The address for RESP clients. */
  readonly address: string;
  /** The address for HTTP clients. */
  readonly http?: string;
  readonly role: Role;
  /** The sender's last committed record. */
  readonly last: CommittedRecord;
  /** Asks replicas to send a heartbeat as soon as they reach `last`. */
  readonly isAsking?: boolean;
  /** The ID that clients see, which survives a restart. `node` is new with each start. */
  readonly id?: string;
  /** The sender holds records that the log has lost. */
  readonly isAhead?: boolean;
  /** The sender cannot load the data from a snapshot at or before this sequence. */
  readonly needsSnapshotAfter?: number;
  readonly ports: PortAddresses;
  /** The highest format level that the sender supports. Absent up to 0.4.0. */
  readonly formatLevelMax?: number;
  readonly maxmemoryBytes?: number;
  readonly condition?: Condition;
  readonly handover?: Handover;
  /** An operator wants the sender to be primary, so the other replicas let it claim first. */
  readonly isPreferred?: boolean;
  /** The served files of tables of which the sender has no intact copy, if there are any. */
  readonly lackedFileCount?: number;
}

export interface Peer extends Heartbeat {
  /** When the first and the last heartbeat arrived, by this node's monotonic clock. */
  readonly firstSeenAtMs: number;
  readonly lastSeenAtMs: number;
}

export class Membership {
  readonly #peers = new Map<string, Peer>();

  /**
   * Records a heartbeat. Returns whether the sender is new, or its role, health or handover has
   * changed.
   */
  onHeartbeat(heartbeat: Heartbeat, nowMs: number): boolean {
    const known = this.#peers.get(heartbeat.node), firstSeenAtMs = known?.firstSeenAtMs ?? nowMs;
    this.#peers.set(heartbeat.node, { ...heartbeat, firstSeenAtMs, lastSeenAtMs: nowMs });
    return known?.role !== heartbeat.role || known.condition !== heartbeat.condition ||
      known.handover?.to !== heartbeat.handover?.to || healthOf(known, nowMs) !== "alive";
  }

  /** Forgets peers that have restarted or have long been silent. Call only while the log works. */
  prune(nowMs: number): void {
    for (const peer of this.#peers.values()) {
      const isGone = healthOf(peer, nowMs) === "dead" && this.#hasRestarted(peer);
      if (isGone || nowMs - peer.lastSeenAtMs > FORGET_MS) this.#peers.delete(peer.node);
    }
  }

  /** The known peers, without the earlier runs of those that have restarted. */
  get current(): Peer[] {
    return [...this.#peers.values()].filter((peer) => !this.#hasRestarted(peer));
  }

  #hasRestarted({ address, lastSeenAtMs }: Peer): boolean {
    return this.#peers.values().some((peer) =>
      peer.address === address && peer.firstSeenAtMs > lastSeenAtMs
    );
  }

  /** Peers seen within SUSPECT_MS. */
  alive(nowMs: number): Peer[] {
    return [...this.#peers.values()].filter((peer) => healthOf(peer, nowMs) === "alive");
  }

  /** The live peer that reports itself as primary of this epoch, if any. */
  primary(epoch: Epoch, nowMs: number): Peer | null {
    return this.alive(nowMs).find(({ role, last }) =>
      role === "primary" && isSameEpoch(last.epoch, epoch)
    ) ?? null;
  }
}

export function healthOf({ lastSeenAtMs, condition }: Peer, nowMs: number): Health {
  if (condition === "gone") return "dead";
  const silentMs = nowMs - lastSeenAtMs;
  return silentMs < SUSPECT_MS ? "alive" : silentMs < DEAD_MS ? "suspect" : "dead";
}
