// The size of a load's batches, which follows the time that a call takes.
//
// Small batches halve the p99 of the table's readers, and make a load a fifth slower. They would cost
// far more with a distant server, a cluster's quorum or an fsync for each call.

const BATCH_BYTES_MAX = 524_288;
const BATCH_BYTES_MIN = 65_536;
/** With two calls at a time, a load keeps 64 MB/s until a call takes 16 ms. */
const BYTES_PER_MS = 32_768;

export class BatchSize {
  #fastestMs: number = Infinity;

  get bytes(): number {
    return Math.min(Math.max(BATCH_BYTES_MIN, BYTES_PER_MS * this.#fastestMs), BATCH_BYTES_MAX);
  }

  noteCall(durationMs: number): void {
    this.#fastestMs = Math.min(this.#fastestMs, durationMs);
  }
}
