// The intervals at which the snapshot thread checks the WAL's size and the disk's free space.
import type { Ring } from "../wal/ring.ts";

export const POLL_MS = 100;
/** After this many checks that found a slowly growing WAL, the interval is SLOW_POLL_MS. */
export const POLLS_UNTIL_SLOW = 50;
export const SLOW_POLL_MS = 500;
/** Enough for some tens of embeddings a second. */
const SLOW_BYTES_PER_MS_MAX = 256;
/** A WAL with less space than this may need a snapshot soon, so every write counts. */
const AMPLE_BYTES_MIN = 8 * 2 ** 20;

type WatchedRing = Pick<Ring, "number" | "isFailed" | "isSpaceMissing">;

export class CompactorPace {
  readonly #ring: WatchedRing;
  #bytes = 0;
  #slowPolls = 0;

  constructor(ring: WatchedRing) {
    this.#ring = ring;
  }

  /** Call before each check. Returns the delay between it and the next one. */
  nextDelayMs(): number {
    const ring = this.#ring;
    const bytes = ring.number("bytes");
    const isAmple = ring.number("bytesMax") - bytes >= AMPLE_BYTES_MIN;
    const isSlow = bytes - this.#bytes <= (isAmple ? SLOW_BYTES_PER_MS_MAX * this.#delayMs : 0);
    this.#slowPolls = isSlow && !ring.isFailed && !ring.isSpaceMissing ? this.#slowPolls + 1 : 0;
    this.#bytes = bytes;
    return this.#delayMs;
  }

  get #delayMs(): number {
    return this.#slowPolls < POLLS_UNTIL_SLOW ? POLL_MS : SLOW_POLL_MS;
  }
}
