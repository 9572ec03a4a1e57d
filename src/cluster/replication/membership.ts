// One node's view of a shard group's members and their health, from their heartbeats.
import { DEAD_MS, FORGET_MS, SUSPECT_MS } from "../../limits.ts";
import { type CommittedRecord, type Epoch, isSameEpoch } from "./batch.ts";

export type Role = "loading" | "replica" | "primary";
export type Health = "alive" | "suspect" | "dead";

/** The wire format of a heartbeat. */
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
}

export interface Peer extends Heartbeat {
  /** By this node's monotonic clock. */
  readonly lastSeenAtMs: number;
}

export class Membership {
  readonly #peers = new Map<string, Peer>();

  onHeartbeat(heartbeat: Heartbeat, nowMs: number): void {
    this.#peers.set(heartbeat.node, { ...heartbeat, lastSeenAtMs: nowMs });
    for (const [node, { lastSeenAtMs }] of this.#peers) {
      if (nowMs - lastSeenAtMs > FORGET_MS) this.#peers.delete(node);
    }
  }

  /** Peers seen within FORGET_MS. */
  get peers(): Iterable<Peer> {
    return this.#peers.values();
  }

  find(node: string): Peer | null {
    return this.#peers.get(node) ?? null;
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

export function healthOf({ lastSeenAtMs }: Peer, nowMs: number): Health {
  const silentMs = nowMs - lastSeenAtMs;
  return silentMs < SUSPECT_MS ? "alive" : silentMs < DEAD_MS ? "suspect" : "dead";
}
