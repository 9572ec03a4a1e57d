// Shard locks for a thread that must not block, such as the one that renews a cluster's mandate.
//
// Work runs at once if its shards are free. Otherwise it waits in a queue while the thread's event
// loop continues. The holder of a busy shard hands it over, so a series of scripts cannot starve
// the queue. Inside the work, methods that lock these shards themselves may be called.
import { runSlice } from "../runtime/pacing.ts";
import type { Shard } from "./shard.ts";
import * as lock from "./shard_lock.ts";

export type LockMode = "read" | "write";

/**
 * Sliced work may keep a lock for this fraction of the time that it has waited, within these
 * bounds. Otherwise it would advance by only one step for each slow script.
 */
const HOLD_FRACTION = 1 / 4;
const HOLD_MS_MIN = 0.1;
const HOLD_MS_MAX = 20;
/** How long `runSteps()` works between two pauses. */
const SLICE_MS = 2;

/** The part of `Store` that the queue uses. */
interface LockedStore {
  release(shard: Shard): void;
}

export class LockQueue {
  readonly #store: LockedStore;
  #last: Promise<unknown> = Promise.resolve();
  /** The shards that the first work in the queue has reserved, and the one that it waits for. */
  readonly #reserved = new Set<Shard>();
  #requested: Shard | null = null;
  readonly #deferred = new Map<Shard, (() => void)[]>();

  constructor(store: LockedStore) {
    this.#store = store;
  }

  /** Calls `use` with the shards locked, if they are free. Returns null if one is busy. */
  tryRun<Result>(
    shards: readonly Shard[],
    mode: LockMode,
    use: () => Result,
  ): { readonly result: Result } | null {
    const busy = shards.findIndex(({ words }) => !lock.tryReserve(words));
    if (busy < 0) return { result: this.#runReserved(shards, mode, use) };
    for (const { words } of shards.slice(0, busy)) lock.endReservation(words);
    return null;
  }

  /**
   * Calls `use` with the shards locked, and with the time for which it should keep them. `shards`
   * must be in ascending order.
   */
  async run<Result>(
    shards: readonly Shard[],
    mode: LockMode,
    use: (holdMs: number) => Result,
  ): Promise<Result> {
    const attempt = this.tryRun(shards, mode, () => use(HOLD_MS_MIN));
    if (attempt !== null) return attempt.result;
    const result = this.#last.then(() => this.#waitAndRun(shards, mode, use));
    this.#last = result.catch(() => {});
    return await result;
  }

  /** Calls `use` under the shard's read lock, now or later. The calls for a shard share one wait. */
  runSoon(shard: Shard, use: () => void): void {
    if (lock.isHeld(shard.words)) return use();
    const calls = this.#deferred.get(shard) ?? [];
    calls.push(use);
    if (calls.length > 1) return;
    this.#deferred.set(shard, calls);
    void this.run([shard], "read", () => {
      this.#deferred.delete(shard);
      for (const call of calls) call();
    });
  }

  /**
   * Runs the steps of each shard under that shard's lock. A promise that they yield is awaited
   * without it.
   */
  async runSteps(
    shards: readonly Shard[],
    mode: LockMode,
    stepsOf: (shard: Shard) => Iterator<unknown>,
    pause: () => Promise<unknown>,
  ): Promise<void> {
    let pausedAtMs = performance.now();
    for (const shard of shards) {
      const steps = stepsOf(shard);
      for (let isDone = false; !isDone;) {
        const step = await this.run([shard], mode, (holdMs) => runSlice(steps, holdMs));
        isDone = step.done === true;
        await step.value;
        if (performance.now() - pausedAtMs < SLICE_MS) continue;
        await pause();
        pausedAtMs = performance.now();
      }
    }
  }

  async #waitAndRun<Result>(
    shards: readonly Shard[],
    mode: LockMode,
    use: (holdMs: number) => Result,
  ): Promise<Result> {
    const startMs = performance.now();
    lock.beforeBlocking.add(this.giveUp);
    for (let waits = 0;; waits++) {
      const busy = shards.find((shard) => !this.#reserve(shard));
      if (busy === undefined) break;
      // The first wait delays no other shard's clients. Later ones keep the lower shards, which
      // ensures progress and cannot deadlock.
      this.#releaseFrom(waits === 0 ? 0 : busy.number);
      this.#requested = busy;
      await lock.requestReservation(busy.words);
      this.#endRequest();
    }
    lock.beforeBlocking.delete(this.giveUp);
    this.#reserved.clear();
    const holdMs = HOLD_MS_MIN + (performance.now() - startMs) * HOLD_FRACTION;
    return this.#runReserved(shards, mode, () => use(Math.min(holdMs, HOLD_MS_MAX)));
  }

  #reserve(shard: Shard): boolean {
    if (!this.#reserved.has(shard) && !lock.tryReserve(shard.words)) return false;
    this.#reserved.add(shard);
    return true;
  }

  #releaseFrom(number: number): void {
    for (const shard of this.#reserved) {
      if (shard.number < number) continue;
      this.#reserved.delete(shard);
      lock.endReservation(shard.words);
    }
  }

  #endRequest(): void {
    const shard = this.#requested;
    this.#requested = null;
    if (shard !== null && lock.endRequest(shard.words)) this.#reserved.add(shard);
  }

  /** Makes the waiting work start again, because this thread would otherwise wait for itself. */
  readonly giveUp = (): void => {
    this.#endRequest();
    this.#releaseFrom(0);
  };

  #runReserved<Result>(shards: readonly Shard[], mode: LockMode, use: () => Result): Result {
    const isWrite = mode === "write";
    for (const shard of shards) {
      lock.holdReserved(shard.words, isWrite);
      shard.isWriteLocked = isWrite;
    }
    try {
      return use();
    } finally {
      for (const shard of shards.toReversed()) {
        if (isWrite) this.#store.release(shard);
        else {
          lock.release(shard.words);
          lock.endReservation(shard.words);
        }
      }
    }
  }
}
