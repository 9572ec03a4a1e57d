// Counts the requests and answers that one worker's proxy holds in memory, and lends it buffers.
//
// A cached batch of embeddings is a megabyte in a hundred values. Allocating that for each hit
// makes V8 run full collections, which doubles its cost. So hits borrow pooled blocks, and other
// large buffers are freed explicitly.
import { BufferPool } from "../bytes/buffer_pool.ts";
import { COUNTER } from "../telemetry/metrics.ts";

export const BLOCK_BYTES = 128 * 1024;
const DETACHED_BYTES_MIN = 4096;

type Bytes = Uint8Array<ArrayBuffer>;

export class BufferBudget {
  readonly #counters: Float64Array;
  readonly #bytesMax: number;
  readonly #pool = new BufferPool();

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
    this.#pool.trim();
  }
}

/** The bytes that one holder has charged to the budget. */
export class Charge {
  readonly #counters: Float64Array;
  readonly #pool: BufferPool;
  readonly #blocks: Bytes[] = [];
  /** The number of unused bytes at the end of the last block. */
  #spareBytes = 0;
  #bytes = 0;

  constructor(counters: Float64Array, pool: BufferPool) {
    this.#counters = counters;
    this.#pool = pool;
  }

  add(bytes: number): void {
    this.#bytes += bytes;
    this.#counters[COUNTER.proxyBytesNow] += bytes;
  }

  /** Returns uninitialized memory, which is valid until `release()`. */
  allocate(lengthBytes: number): Bytes {
    if (lengthBytes === 0) return new Uint8Array(0);
    if (lengthBytes > this.#spareBytes) {
      const blockBytes = Math.ceil(lengthBytes / BLOCK_BYTES) * BLOCK_BYTES;
      this.#blocks.push(this.#pool.take(blockBytes));
      this.#spareBytes = blockBytes;
      this.add(blockBytes);
    }
    const block = this.#blocks.at(-1)!, start = block.length - this.#spareBytes;
    this.#spareBytes -= lengthBytes;
    return block.subarray(start, start + lengthBytes);
  }

  /** Releases all of the holder's memory. Idempotent. */
  release(): void {
    this.add(-this.#bytes);
    this.#spareBytes = 0;
    while (this.#blocks.length > 0) this.#pool.add(this.#blocks.pop()!);
  }
}

/**
 * Frees a piece of a body by detaching it. That is cheaper than `free()`, and safe while the runtime
 * sends the piece, but its buffer must have no other view; see mapped_bytes.ts.
 */
export function freePiece(piece: Bytes): void {
  if (piece.length >= DETACHED_BYTES_MIN) piece.buffer.transfer(0);
}
