// The plain reads of one worker that wait for a lease to end.
//
// A lease can end in any thread and in many ways, so the waiters poll its token in shared memory: one load per key.
// Writes in the same worker wake them at once.
import type { LeaseTable } from "../../store/store.ts";

const POLL_MS = 2;

/** A waiting read, as its connection sees it. */
export interface ReadWait {
  /** Resolves when the read is to run again. */
  readonly done: Promise<void>;
  /** Ends the wait early. */
  cancel(): void;
}

interface Waiter {
  /** By the lease table's clock. */
  readonly deadlineMs: number;
  readonly wake: (hasLeaseEnded: boolean) => void;
}

interface Queue {
  readonly lease: number;
  /** In the order of arrival. */
  readonly waiters: Set<Waiter>;
  /** No deadline is earlier. */
  earliestMs: number;
}

export class LeaseWaits {
  readonly #leases: LeaseTable;
  /** By token. */
  readonly #queues = new Map<number, Queue>();
  #timer: ReturnType<typeof setInterval> | undefined;

  constructor(leases: LeaseTable) {
    this.#leases = leases;
  }

  /** Waits until the lease ends or the deadline passes. `onEnd` is called first. */
  add(lease: number, deadlineMs: number, onEnd: (hasLeaseEnded: boolean) => void): ReadWait {
    const token = this.#leases.tokenOf(lease), { promise, resolve } = Promise.withResolvers<void>();
    const queue = this.#queues.get(token) ?? { lease, waiters: new Set(), earliestMs: Infinity };
    const waiter: Waiter = {
      deadlineMs,
      wake: (hasLeaseEnded) => {
        if (!queue.waiters.delete(waiter)) return;
        if (queue.waiters.size === 0) this.#remove(token);
        onEnd(hasLeaseEnded);
        resolve();
      },
    };
    queue.waiters.add(waiter);
    queue.earliestMs = Math.min(queue.earliestMs, deadlineMs);
    this.#queues.set(token, queue);
    this.#timer ??= setInterval(() => this.#poll(), POLL_MS);
    return { done: promise, cancel: () => waiter.wake(false) };
  }

  /** This worker has ended the lease with this token. */
  wake(token: number): void {
    for (const waiter of this.#queues.get(token)?.waiters ?? []) waiter.wake(true);
  }

  #poll(): void {
    const leases = this.#leases, nowMs = leases.nowMs();
    for (const [token, queue] of this.#queues) {
      if (!leases.isRunning(queue.lease, token, nowMs)) this.wake(token);
      else if (queue.earliestMs <= nowMs) expire(queue, nowMs);
    }
  }

  #remove(token: number): void {
    this.#queues.delete(token);
    if (this.#queues.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}

function expire(queue: Queue, nowMs: number): void {
  queue.earliestMs = Infinity;
  for (const waiter of queue.waiters) {
    if (waiter.deadlineMs <= nowMs) waiter.wake(false);
    else queue.earliestMs = Math.min(queue.earliestMs, waiter.deadlineMs);
  }
}
