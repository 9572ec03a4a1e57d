// Counts the requests and answers that one worker's proxy holds in memory, and lends it buffers.
//
// A cached batch of embeddings is a megabyte in a hundred values. Allocating that for each hit
// makes V8 run full collections, which doubles its cost. So hits borrow pooled blocks, and other
// large buffers are freed explicitly.
import { COUNTER } from "../../telemetry/metrics.ts";

export const BLOCK_BYTES = 128 * 1024;
const POOLED_BLOCKS_MAX = 128;
const FREED_BYTES_MIN = 4096;

type Bytes = Uint8Array<ArrayBuffer>;

export class BufferBudget {
  readonly #counters: Float64Array;
  readonly #bytesMax: number;
  readonly #pool: Bytes[] = [];

  constructor(counters: Float64Array, bytesMax: number) {
    this.#counters = counters;
    this.#bytesMax = bytesMax;
  }

  get isSpent(): boolean {
    return this.freeBytes <= 0;
  }

  get freeBytes(): number {
    return this.#bytesMax - this.#counters[COUNTER.proxyBytesNow];
  }

  open(): Charge {
    return new Charge(this.#counters, this.#pool);
  }

  /** Frees half of the unused blocks. Call it regularly. */
  trim(): void {
    this.#pool.splice(this.#pool.length >> 1).forEach(free);
  }
}

/** The bytes that one holder has charged to the budget. */
export class Charge {
  readonly #counters: Float64Array;
  readonly #pool: Bytes[];
  readonly #blocks: Bytes[] = [];
  readonly #owned: Bytes[] = [];
  /** The number of bytes that are in use in the last block. */
  #lastBlockUsedBytes = BLOCK_BYTES;
  #bytes = 0;

  constructor(counters: Float64Array, pool: Bytes[]) {
    this.#counters = counters;
    this.#pool = pool;
  }

  add(bytes: number): void {
    this.#bytes += bytes;
    this.#counters[COUNTER.proxyBytesNow] += bytes;
  }

  /** Returns uninitialized memory, which is valid until `release()`. */
  allocate(lengthBytes: number): Bytes {
    if (lengthBytes === 0 || lengthBytes > BLOCK_BYTES) {
      this.add(lengthBytes);
      this.#owned.push(new Uint8Array(lengthBytes));
      return this.#owned.at(-1)!;
    }
    if (this.#lastBlockUsedBytes + lengthBytes > BLOCK_BYTES) {
      this.add(BLOCK_BYTES);
      this.#blocks.push(this.#pool.pop() ?? new Uint8Array(BLOCK_BYTES));
      this.#lastBlockUsedBytes = 0;
    }
    return this.#blocks.at(-1)!.subarray(
      this.#lastBlockUsedBytes,
      this.#lastBlockUsedBytes += lengthBytes,
    );
  }

  /** Releases all of the holder's memory. Idempotent. */
  release(): void {
    this.add(-this.#bytes);
    this.#lastBlockUsedBytes = BLOCK_BYTES;
    while (this.#blocks.length > 0) {
      (this.#pool.length < POOLED_BLOCKS_MAX ? this.#pool : this.#owned).push(this.#blocks.pop()!);
    }
    while (this.#owned.length > 0) free(this.#owned.pop()!);
  }
}

/** Frees the whole buffer of `bytes`, unless it is short. */
export function free(bytes: Bytes): void {
  if (bytes.length >= FREED_BYTES_MIN) bytes.buffer.transfer(0);
}
