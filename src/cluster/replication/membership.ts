// Who belongs to a group, as one node sees it: heartbeats and time in, states out. It sends nothing.
import { DEAD_MS, FORGET_MS, SUSPECT_MS } from "../../limits.ts";
import { type CountedRecord, type Epoch, isSameEpoch } from "./batch.ts";

export type Role = "loading" | "replica" | "primary";
export type Health = "alive" | "suspect" | "dead";

/** What each node tells the others of itself. */
export interface Heartbeat {
  readonly node: string;
  /** Where clients reach it. */
  readonly address: string;
  /** And where by HTTP. */
  readonly http?: string;
  readonly role: Role;
  /** The record that counted last, to it. */
  readonly last: CountedRecord;
  /** Replicas are to say at once when they have come to `last`. */
  readonly isAsking?: boolean;
}

export interface Peer extends Heartbeat {
  /** When it was heard last, by this node's monotonic clock. */
  readonly heardAtMs: number;
}

export class Membership {
  readonly #peers = new Map<string, Peer>();

  hear(heartbeat: Heartbeat, nowMs: number): void {
    this.#peers.set(heartbeat.node, { ...heartbeat, heardAtMs: nowMs });
    for (const [node, { heardAtMs }] of this.#peers) {
      if (nowMs - heardAtMs > FORGET_MS) this.#peers.delete(node);
    }
  }

  /** All that are not forgotten. */
  get peers(): Iterable<Peer> {
    return this.#peers.values();
  }

  find(node: string): Peer | null {
    return this.#peers.get(node) ?? null;
  }

  /** Those heard of within `SUSPECT_MS`. */
  alive(nowMs: number): Peer[] {
    return [...this.#peers.values()].filter((peer) => healthOf(peer, nowMs) === "alive");
  }

  /** Who leads in this epoch, by its own word; null if nobody does that is alive. */
  primary(epoch: Epoch, nowMs: number): Peer | null {
    return this.alive(nowMs).find(({ role, last }) =>
      role === "primary" && isSameEpoch(last.epoch, epoch)
    ) ?? null;
  }
}

export function healthOf({ heardAtMs }: Peer, nowMs: number): Health {
  const silentMs = nowMs - heardAtMs;
  return silentMs < SUSPECT_MS ? "alive" : silentMs < DEAD_MS ? "suspect" : "dead";
}
