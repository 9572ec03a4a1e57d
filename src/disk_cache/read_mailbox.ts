// Blocking reads of the disk cache with a time limit, for commands that cannot wait asynchronously.
//
// A read system call cannot be interrupted, so a worker posts its request in shared memory and
// sleeps. The main thread, which takes no lock, passes the read to the runtime's thread pool.

import { CHUNK_BYTES, ioBytes, type RingFile } from "./ring_file.ts";

const IDLE = 0, REQUESTED = 1;
const OFFSET_AT = 0, COUNT_AT = 1;
const HEADER_BYTES = 24;
/**
 * A worker blocks for at most WAIT_MS_MAX, plus WAIT_MS_PER_READ for each further read. Time in
 * which it does not block restores that budget. A slow disk thus cannot hold the locks for long.
 */
const WAIT_MS_MAX = 2000, WAIT_MS_PER_READ = 10;

export function createMailboxMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(HEADER_BYTES + CHUNK_BYTES);
}

/** One worker's mailbox. The worker calls `readSync()`, and the main thread `serve()`. */
export class ReadMailbox {
  readonly #state: Int32Array;
  /**
   * The file offset, and the byte count of the request and then of the result (−1 for an error).
   */
  readonly #numbers: Float64Array;
  readonly #bytes: Uint8Array;
  #budgetMs = 0;
  #readEndedAtMs = -Infinity;

  constructor(memory: SharedArrayBuffer, readonly waitMsMax: number = WAIT_MS_MAX) {
    this.#state = new Int32Array(memory, 0, 1);
    this.#numbers = new Float64Array(memory, 8, 2);
    this.#bytes = new Uint8Array(memory, HEADER_BYTES);
  }

  /** Reads at most CHUNK_BYTES, and returns their count. Throws on a timeout or a disk error. */
  readSync(into: Uint8Array, offset: number): number {
    const state = this.#state, startMs = performance.now();
    if (Atomics.load(state, 0) !== IDLE) throw new Error("an earlier read has not ended");
    const earnedMs = startMs - this.#readEndedAtMs + WAIT_MS_PER_READ;
    const endsAtMs = startMs + Math.min(this.waitMsMax, this.#budgetMs + earnedMs);
    this.#numbers[OFFSET_AT] = offset;
    this.#numbers[COUNT_AT] = into.length;
    Atomics.store(state, 0, REQUESTED);
    Atomics.notify(state, 0);
    // The notification for the previous read may arrive late.
    while (Atomics.wait(state, 0, REQUESTED, endsAtMs - performance.now()) === "ok");
    this.#readEndedAtMs = performance.now();
    this.#budgetMs = Math.max(0, endsAtMs - this.#readEndedAtMs);
    if (Atomics.load(state, 0) !== IDLE) throw new Error("the read has timed out");
    const count = this.#numbers[COUNT_AT];
    if (count < 0) throw new Error("the read has failed");
    into.set(this.#bytes.subarray(0, count));
    return count;
  }

  /** Answers the worker's requests. Never resolves. */
  async serve(file: Pick<RingFile, "read">): Promise<never> {
    const state = this.#state, numbers = this.#numbers;
    let buffer: Uint8Array | null = null;
    for (;;) {
      while (Atomics.load(state, 0) === IDLE) await Atomics.waitAsync(state, 0, IDLE).value;
      buffer ??= ioBytes(CHUNK_BYTES);
      const chunk = buffer.subarray(0, numbers[COUNT_AT]);
      numbers[COUNT_AT] = await file.read(chunk, numbers[OFFSET_AT]).catch(() => -1);
      this.#bytes.set(chunk);
      Atomics.store(state, 0, IDLE);
      Atomics.notify(state, 0);
    }
  }
}
