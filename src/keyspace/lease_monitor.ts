// Lease handover: passes a lease to a blocked client when it expires or its holder disconnects.
// Each worker has one monitor.
import type { Session } from "../session.ts";
import type { LeasedKey, Store } from "../store/store.ts";

/** The longest delay that a timer supports. A longer lease uses several timers in a row. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** A lease that ends with its client's connection. */
interface TiedLease {
  readonly key: LeasedKey;
  readonly token: number;
  /**
   * When the lease expires. An expired lease is removed from the client's list when the client
   * takes another lease.
   */
  endsAtMs: number;
}

/** A key with blocked clients, and a timer for the end of its lease. */
interface WatchedKey {
  readonly key: LeasedKey;
  /** The number of clients that are blocked on the key in this worker. */
  waiting: number;
  endsAtMs: number;
  timer: ReturnType<typeof setTimeout> | undefined;
}

export class LeaseMonitor {
  readonly #store: Store;
  /** Offers a free lease to the client that has been blocked longest. */
  readonly #wake: (key: LeasedKey) => void;
  /** The leases that each client holds or waits for, by client ID. */
  readonly #leasesByClient = new Map<number, TiedLease[]>();
  /** The keys whose lease has a running timer, by key hash. */
  readonly #watched = new Map<number, WatchedKey>();

  constructor(store: Store, wake: (key: LeasedKey) => void) {
    this.#store = store;
    this.#wake = wake;
  }

  /**
   * Metrics callbacks, set by the engine. They report how long a value took to compute, and what a
   * blocked client received.
   */
  noteComputed: (key: Uint8Array, ms: number) => void = () => {};
  noteAnswer: (key: Uint8Array, hits: number, misses: number) => void = () => {};
  noteStaleHit: (key: Uint8Array) => void = () => {};
  noteWaiters: (key: Uint8Array, change: 1 | -1) => void = () => {};

  /**
   * Starts a timer for a lease that expires at `endsAtMs`. `count` is the number of newly blocked
   * clients, each of which must later call `unwatch()`.
   */
  watch(key: LeasedKey, endsAtMs: number, count: 0 | 1): void {
    let watched = this.#watched.get(key.hash);
    if (watched === undefined) {
      watched = { key, waiting: 0, endsAtMs: Infinity, timer: undefined };
      this.#watched.set(key.hash, watched);
    }
    watched.waiting += count;
    if (endsAtMs < watched.endsAtMs) this.#scheduleCheck(watched, endsAtMs);
  }

  unwatch({ hash }: LeasedKey): void {
    const watched = this.#watched.get(hash);
    if (watched === undefined || --watched.waiting > 0) return;
    clearTimeout(watched.timer);
    this.#watched.delete(hash);
  }

  #scheduleCheck(watched: WatchedKey, endsAtMs: number): void {
    const leftMs = Math.ceil(endsAtMs - this.#store.leases.nowMs());
    clearTimeout(watched.timer);
    watched.endsAtMs = endsAtMs;
    watched.timer = setTimeout(() => {
      watched.endsAtMs = Infinity;
      if (this.#handOver(watched.key) || watched.waiting > 0) return;
      this.#watched.delete(watched.key.hash);
    }, Math.max(1, Math.min(leftMs, TIMER_MS_MAX)));
  }

  /** Passes the lease on if it is free. Returns false if no client waits for it. */
  #handOver(key: LeasedKey): boolean {
    const store = this.#store, shard = store.lockKeyRead(key.hash);
    const isAwaited = store.waits.isAwaited(shard, { ...key, type: 0 });
    const endsAtMs = store.leases.endsAtMs(shard, key);
    store.unlockRead(shard);
    if (!isAwaited) return false;
    if (endsAtMs > 0) this.watch(key, endsAtMs, 0);
    else this.#wake(key);
    return true;
  }

  /**
   * Ties a lease to its client's connection. `endsAtMs` is Infinity while the client is still
   * waiting for it.
   */
  tie({ id }: Session, key: LeasedKey, token: number, endsAtMs: number): void {
    const nowMs = this.#store.leases.nowMs(), before = this.#leasesByClient.get(id) ?? [];
    this.#leasesByClient.set(id, [
      ...before.filter((each) => each.endsAtMs > nowMs),
      { key, token, endsAtMs },
    ]);
  }

  /** Changes the expiry time of a tied lease. 0 unties it. */
  retie({ id }: Session, token: number, endsAtMs: number): void {
    const tied = this.#leasesByClient.get(id);
    if (tied === undefined) return;
    for (const each of tied) if (each.token === token) each.endsAtMs = endsAtMs;
    const left = tied.filter((each) => each.endsAtMs > 0);
    if (left.length === 0) this.#leasesByClient.delete(id);
    else this.#leasesByClient.set(id, left);
  }

  /**
   * Called when a client stops waiting. The lease stays tied to the client's connection only if the
   * client was granted it.
   */
  settle(session: Session, key: LeasedKey, token: number): void {
    const store = this.#store, { leases } = store, shard = store.lockKeyRead(key.hash);
    const isHeld = leases.heldMs(shard, key, token) >= 0;
    this.retie(session, token, isHeld ? leases.endsAtMs(shard, key) : 0);
    store.unlockRead(shard);
  }

  /** Passes on the leases of a client that has disconnected. */
  forget({ id }: Session): void {
    if (this.#leasesByClient.size === 0) return;
    const tied = this.#leasesByClient.get(id) ?? [];
    this.#leasesByClient.delete(id);
    for (const { key, token } of tied) this.release(key, token);
  }

  /** Ends the lease if it still has this token, and passes it on. */
  release(key: LeasedKey, token: number): void {
    const store = this.#store, shard = store.lockKeyRead(key.hash);
    const isHeld = store.leases.renew(shard, key, token, 0);
    store.unlockRead(shard);
    if (isHeld) this.#handOver(key);
  }
}
