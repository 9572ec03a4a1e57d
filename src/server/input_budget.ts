// The memory of the large requests and transactions that a worker is receiving, over TCP or HTTP.
//
// A client that needs more memory gets it by the first of these rules that applies:
//
// 1. It fits in the budget.
// 2. It is a short request outside MULTI, and fits in the share that only such requests have.
// 3. No other client is awaited. It then exceeds the budget until its request has run, because an
//    incomplete request frees nothing.
//
// Otherwise it waits in order of arrival, and its data stays in its socket. Each second for which the
// awaited client neither finishes nor waits for the server, others follow it beyond the budget:
// one, then two, then four. While transactions beyond the budget keep growing, at most four do so at
// a time, unless none has ended for five seconds.
//
// Slow or silent clients can thus delay the others, but not stop them. The hard limits of
// `memory_plan.ts`, which reject a client, then bound the memory.
import type { MemoryPlan } from "../config/memory_plan.ts";

/** Requests up to this size never wait. */
export const UNBUDGETED_BYTES_MAX = 65_536;
/** The longest short request: a value of 1 MiB, with its key and options. */
export const SHORT_REQUEST_BYTES_MAX = 2 ** 20 + 65_536;
/** How long the clients that exceed the budget may keep the others waiting. */
const OVERDRAFT_MS = 1000;
/**
 * While this many such clients are extending their transactions, no others follow. The server may
 * be short of CPU, and more of them would slow each other down until the hard limit rejects some.
 */
const GROWING_COUNT_MAX = 4;
/** That limit lapses if none of them ends within this time, because the clients are then slow. */
const GROWING_MS_MAX = 5000;
/** A client grows when it passes a multiple of this, so that a trickle holds up nobody. */
const GROWTH_STEP_BYTES = 65_536;

type InputLimits = Pick<MemoryPlan, "requestBudgetBytes" | "shortRequestsBytesMax">;

type InputClient = object & {
  /** Whether the client's request waits for the server, so that more input would only pile up. */
  readonly isThrottled?: boolean;
};

interface Waiter extends PromiseWithResolvers<void> {
  readonly bytes: number;
}

/** Memory that clients hold, and the clients that wait for it. */
class Pool {
  readonly #heldBytes = new Map<InputClient, number>();
  #totalBytes = 0;
  readonly waiters = new Map<InputClient, Waiter>();

  constructor(readonly bytesMax: () => number) {}

  bytesOf(client: InputClient): number {
    return this.#heldBytes.get(client) ?? 0;
  }

  fits(client: InputClient, bytes: number): boolean {
    return this.#totalBytes + bytes - this.bytesOf(client) <= this.bytesMax();
  }

  set(client: InputClient, bytes: number): void {
    this.#totalBytes += bytes - this.bytesOf(client);
    if (bytes > 0) this.#heldBytes.set(client, bytes);
    else this.#heldBytes.delete(client);
  }
}

/**
 * The share of short requests. One of them at a time may use its last part, so that requests which
 * arrive in pieces cannot fill it without any of them ending.
 */
class ShortShare extends Pool {
  #finishing: InputClient | null = null;

  override fits(client: InputClient, bytes: number): boolean {
    const mayFinish = this.#finishing === null || this.#finishing === client;
    return super.fits(client, mayFinish ? bytes : bytes + SHORT_REQUEST_BYTES_MAX);
  }

  override set(client: InputClient, bytes: number): void {
    if (bytes === 0 && this.#finishing === client) this.#finishing = null;
    if (bytes > 0 && !super.fits(client, bytes + SHORT_REQUEST_BYTES_MAX)) {
      this.#finishing ??= client;
    }
    super.set(client, bytes);
  }
}

export class InputBudget {
  readonly #budget: Pool;
  /** Its waiters also wait for the budget. A request that outgrows it stays counted while it waits. */
  readonly #shortShare: Pool;
  /** The clients that may exceed the budget, and the latest of them, for which the others wait. */
  readonly #overdrawing = new Set<InputClient>();
  /** Those among them that have grown since the timer last fired. */
  readonly #growing = new Set<InputClient>();
  #awaited: InputClient | null = null;
  #timer: ReturnType<typeof setInterval> | undefined;
  /** How long clients have waited since one that exceeded the budget has ended. */
  #stalledMs = 0;

  /** `onReleased` receives the size of each request that has ended. */
  constructor(limits: () => InputLimits, readonly onReleased: (bytes: number) => void = () => {}) {
    this.#budget = new Pool(() => limits().requestBudgetBytes);
    this.#shortShare = new ShortShare(() => limits().shortRequestsBytesMax);
  }

  /**
   * Raises the client's memory to `bytes`. Returns null if it may go on reading, and otherwise a
   * promise that resolves when it may, or when it is released.
   */
  hold(client: InputClient, bytes: number, isShort: boolean): Promise<void> | null {
    const heldBytes = this.#bytesOf(client);
    if (bytes <= heldBytes) return null;
    const wasInShare = this.#shortShare.bytesOf(client) > 0;
    if (this.#overdrawing.has(client)) {
      if (bytes - bytes % GROWTH_STEP_BYTES > heldBytes) this.#growing.add(client);
      this.#grant(client, bytes, this.#budget);
    } else if (this.#budget.fits(client, bytes)) this.#grant(client, bytes, this.#budget);
    else if (isShort && this.#shortShare.fits(client, bytes)) {
      this.#grant(client, bytes, this.#shortShare);
    } else if (this.#awaited === null) this.#overdraw(client, bytes, 1);
    else {
      const waiter = { ...Promise.withResolvers<void>(), bytes };
      this.#budget.waiters.set(client, waiter);
      if (isShort) this.#shortShare.waiters.set(client, waiter);
      return waiter.promise;
    }
    // A move from one pool to the other frees memory.
    if (wasInShare !== this.#shortShare.bytesOf(client) > 0) this.#grantFitting();
    return null;
  }

  isWaiting(client: InputClient): boolean {
    return this.#budget.waiters.has(client);
  }

  /** Ends the client's hold or wait, once its request has run or it has left. */
  release(client: InputClient): void {
    const heldBytes = this.#bytesOf(client);
    if (heldBytes === 0 && !this.isWaiting(client)) return;
    this.onReleased(heldBytes);
    this.#grant(client, 0, this.#budget);
    if (this.#overdrawing.delete(client)) this.#stalledMs = 0;
    this.#growing.delete(client);
    this.#grantFitting();
    if (client === this.#awaited) this.#admit(1);
  }

  #bytesOf(client: InputClient): number {
    return this.#budget.bytesOf(client) + this.#shortShare.bytesOf(client);
  }

  /** Counts all of the client's memory in `pool`, and ends its wait. */
  #grant(client: InputClient, bytes: number, pool: Pool): void {
    const other = pool === this.#budget ? this.#shortShare : this.#budget;
    pool.set(client, bytes);
    other.set(client, 0);
    this.#budget.waiters.get(client)?.resolve();
    pool.waiters.delete(client);
    other.waiters.delete(client);
  }

  /** Ends the waits that now fit. A JSON body may need most of the share, so others pass it. */
  #grantFitting(): void {
    for (const [client, { bytes }] of this.#budget.waiters) {
      if (!this.#budget.fits(client, bytes)) break;
      this.#grant(client, bytes, this.#budget);
    }
    for (const [client, { bytes }] of this.#shortShare.waiters) {
      if (this.#shortShare.fits(client, bytes)) this.#grant(client, bytes, this.#shortShare);
      else if (bytes <= SHORT_REQUEST_BYTES_MAX) break;
    }
  }

  /** Lets the first `count` waiting clients exceed the budget. */
  #admit(count: number): void {
    clearInterval(this.#timer);
    this.#awaited = null;
    // Doubling gets past any number of silent clients within seconds.
    for (const [client, { bytes }] of this.#budget.waiters.entries().take(count)) {
      this.#overdraw(client, bytes, 2 * count);
    }
    this.#grantFitting();
  }

  /** Lets the client exceed the budget. If it takes too long, `nextCount` others follow. */
  #overdraw(client: InputClient, bytes: number, nextCount: number): void {
    this.#grant(client, bytes, this.#budget);
    this.#overdrawing.add(client);
    this.#awaited = client;
    clearInterval(this.#timer);
    this.#timer = setInterval(() => client.isThrottled || this.#overtake(nextCount), OVERDRAFT_MS);
  }

  /** Admits up to `count` clients, although the awaited one has not finished. */
  #overtake(count: number): void {
    const { size } = this.#growing;
    this.#growing.clear();
    if (this.#budget.waiters.size > 0) this.#stalledMs += OVERDRAFT_MS;
    if (size === 0 || this.#stalledMs >= GROWING_MS_MAX) this.#admit(count);
    else if (size < GROWING_COUNT_MAX) this.#admit(Math.min(count, GROWING_COUNT_MAX - size));
  }
}
