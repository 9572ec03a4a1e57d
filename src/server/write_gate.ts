// Holds the replies to writes until their records are in the WAL file, where they survive a crash
// of the process. It serves the fsync policies under which no reply waits for a sync.
//
// The replies that a worker produces together form a round, and share one write. A reply waits for
// its round's ticket. Unlike a position in the ring, that never wraps around while a slow client
// leaves the reply in its queue.
import { RESOLVED } from "../runtime/microtask_call.ts";
import { awaitInRuntime } from "../runtime/runtime_work.ts";
import type { Ring } from "../wal/ring.ts";

/** Tickets count down from here, so that none equals a position in the ring, which is an int32. */
const FIRST_TICKET = -(2 ** 32);
/** The interval between attempts to write, because another thread may have held the writer role. */
const RETRY_MS = 4;

export function isWriteTicket(cursor: number): boolean {
  return cursor <= FIRST_TICKET;
}

export class WriteGate {
  /** The ticket of the round that new replies join. */
  ticket = FIRST_TICKET;
  #writtenTicket = FIRST_TICKET + 1;
  #waiters = new Set<{ resume(): void }>();
  #isRunning = false;
  readonly #ring: Ring;
  readonly #append: () => void;

  /** `append` writes the ring's records, or has the WAL thread do so. */
  constructor(ring: Ring, append: () => void) {
    this.#ring = ring;
    this.#append = append;
  }

  isReached(ticket: number): boolean {
    return ticket >= this.#writtenTicket;
  }

  /**
   * Resumes the waiter once the current round is written. A failed WAL discards its records, which
   * ends the wait too: those writes remain in memory, and reach the disk with the next snapshot.
   */
  wait(waiter: { resume(): void }): void {
    this.#waiters.add(waiter);
    if (!this.#isRunning) void this.#run();
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#waiters.size > 0) {
      // The other clients that are ready join the round meanwhile.
      await RESOLVED;
      const ring = this.#ring, tail = ring.tail, ticket = this.ticket--, waiters = this.#waiters;
      this.#waiters = new Set();
      while (!ring.isConsumed(tail)) {
        this.#append();
        const { head } = ring;
        if (!ring.isConsumed(tail)) await awaitInRuntime(ring.headChanged(head, RETRY_MS));
      }
      this.#writtenTicket = ticket;
      for (const waiter of waiters) waiter.resume();
    }
    this.#isRunning = false;
  }
}
