// The memory of the large requests and transactions that a worker is receiving, over TCP or HTTP.
//
// While the budget is used up, clients wait in order of arrival, and their data stays in their
// sockets. An incomplete request frees nothing, so one client at a time may exceed the budget until
// its request has run. If that client is slow or silent, others may follow it after a second. The
// hard limits on requests, which reject a client, then bound the memory.
//
// One hard limit covers all of a worker's unfinished and queued requests: its share of a quarter of
// `maxmemory`, or one request of the maximum size if that is more.

/** Requests up to this size never wait. */
export const UNBUDGETED_BYTES_MAX = 65_536;
/** How long the clients that exceed the budget may keep the others waiting. */
const OVERDRAFT_MS = 1000;
/**
 * While this many such clients are extending their transactions, no others follow. The server may
 * be short of CPU, and more of them would slow each other down until the hard limit rejects some.
 */
const GROWING_COUNT_MAX = 4;
/** That limit lapses if none of them ends within this time, because the clients are then slow. */
const GROWING_MS_MAX = 5000;
/** A share grows when it passes a multiple of this, so that a trickle holds up nobody. */
const GROWTH_STEP_BYTES = 65_536;

type InputClient = object & {
  /** Whether the client's request waits for the server, so that more input would only pile up. */
  readonly isThrottled?: boolean;
};

interface Waiter extends PromiseWithResolvers<void> {
  readonly bytes: number;
}

export class InputBudget {
  readonly #heldBytes = new Map<InputClient, number>();
  readonly #waiters = new Map<InputClient, Waiter>();
  /** The clients that may exceed the budget, and the latest of them, for which the others wait. */
  readonly #overdrawing = new Set<InputClient>();
  /** Those among them whose share has grown since the timer last fired. */
  readonly #growing = new Set<InputClient>();
  #awaited: InputClient | null = null;
  #timer: ReturnType<typeof setInterval> | undefined;
  #totalBytes = 0;
  /** How long clients have waited since one that exceeded the budget has ended. */
  #stalledMs = 0;

  /** `onReleased` receives the size of each request that has ended. */
  constructor(
    readonly bytesMax: () => number,
    readonly onReleased: (bytes: number) => void = () => {},
  ) {}

  /**
   * Raises the client's share to `bytes`. Returns null if it may go on reading, and otherwise a
   * promise that resolves when it may, or when it is released.
   */
  hold(client: InputClient, bytes: number): Promise<void> | null {
    const heldBytes = this.#heldBytes.get(client) ?? 0;
    if (bytes <= heldBytes) return null;
    if (this.#overdrawing.has(client)) {
      if (bytes - bytes % GROWTH_STEP_BYTES > heldBytes) this.#growing.add(client);
      this.#grant(client, bytes);
    } else if (this.#fits(client, bytes)) this.#grant(client, bytes);
    else if (this.#awaited === null) this.#overdraw(client, bytes, 1);
    else {
      const waiter = { ...Promise.withResolvers<void>(), bytes };
      this.#waiters.set(client, waiter);
      return waiter.promise;
    }
    return null;
  }

  isWaiting(client: InputClient): boolean {
    return this.#waiters.has(client);
  }

  /** Ends the client's share or wait, once its request has run or it has left. */
  release(client: InputClient): void {
    if (!this.#heldBytes.has(client) && !this.isWaiting(client)) return;
    this.onReleased(this.#heldBytes.get(client) ?? 0);
    this.#grant(client, 0);
    this.#heldBytes.delete(client);
    if (this.#overdrawing.delete(client)) this.#stalledMs = 0;
    this.#growing.delete(client);
    for (const [waiting, { bytes }] of this.#waiters) {
      if (!this.#fits(waiting, bytes)) break;
      this.#grant(waiting, bytes);
    }
    if (client === this.#awaited) this.#admit(1);
  }

  #fits(client: InputClient, bytes: number): boolean {
    return this.#totalBytes + bytes - (this.#heldBytes.get(client) ?? 0) <= this.bytesMax();
  }

  #grant(client: InputClient, bytes: number): void {
    this.#totalBytes += bytes - (this.#heldBytes.get(client) ?? 0);
    this.#heldBytes.set(client, bytes);
    this.#waiters.get(client)?.resolve();
    this.#waiters.delete(client);
  }

  /** Lets the first `count` waiting clients exceed the budget. */
  #admit(count: number): void {
    clearInterval(this.#timer);
    this.#awaited = null;
    // Doubling gets past any number of silent clients within seconds.
    for (const [client, { bytes }] of this.#waiters.entries().take(count)) {
      this.#overdraw(client, bytes, 2 * count);
    }
  }

  /** Lets the client exceed the budget. If it takes too long, `nextCount` others follow. */
  #overdraw(client: InputClient, bytes: number, nextCount: number): void {
    this.#grant(client, bytes);
    this.#overdrawing.add(this.#awaited = client);
    clearInterval(this.#timer);
    this.#timer = setInterval(() => client.isThrottled || this.#overtake(nextCount), OVERDRAFT_MS);
  }

  /** Admits up to `count` clients, although the awaited one has not finished. */
  #overtake(count: number): void {
    const { size } = this.#growing;
    this.#growing.clear();
    if (this.#waiters.size > 0) this.#stalledMs += OVERDRAFT_MS;
    if (size === 0 || this.#stalledMs >= GROWING_MS_MAX) this.#admit(count);
    else if (size < GROWING_COUNT_MAX) this.#admit(Math.min(count, GROWING_COUNT_MAX - size));
  }
}
