// Reply buffers that are used over and over, so that they stay in the processor's cache; one pool per worker.
import {
  LARGE_CHUNK_BYTES,
  LARGE_CHUNKS_KEPT_MAX,
  LARGE_CHUNKS_NEAR,
  QUEUED_CHUNK_BYTES_MIN,
  QUEUED_CHUNKS_KEPT_MAX,
  REPLY_CHUNK_BYTES,
  REPLY_CHUNKS_KEPT_MAX,
} from "../limits.ts";
import { isFastCopy } from "../bytes/shared_copy.ts";
import { type Chunk, CHUNK_SLACK_BYTES, createChunk } from "../protocol/reply_buffer.ts";
import type { QueuePool } from "./tcp/output_queue.ts";

export class ReplyChunkPool implements QueuePool {
  readonly #short: Chunk[] = [];
  readonly #large: Chunk[] = [];
  /** How many of those were there all the time since `trim()`. */
  #largeSpare = 0;
  /** For short replies that wait, one per client: under \`--fsync always\` that is each reply. */
  readonly #small: Chunk[] = [];
  /** How many more are to be near to shared memory; such ones are kept for good. */
  #nearShort: number;
  #nearLarge: number;

  /** `isForValues`: most that is replied comes out of the store. */
  constructor(isForValues = false) {
    this.#nearShort = isForValues ? REPLY_CHUNKS_KEPT_MAX : 0;
    this.#nearLarge = isForValues ? LARGE_CHUNKS_NEAR : 0;
  }

  take(sizeBytesMin: number): Chunk {
    if (sizeBytesMin > LARGE_CHUNK_BYTES) return createChunk(sizeBytesMin);
    if (sizeBytesMin > REPLY_CHUNK_BYTES) {
      const chunk = this.#large.pop();
      if (this.#large.length < this.#largeSpare) this.#largeSpare = this.#large.length;
      return chunk ?? createChunk(LARGE_CHUNK_BYTES, this.#nearLarge-- > 0);
    }
    return this.#short.pop() ?? createChunk(REPLY_CHUNK_BYTES, this.#nearShort-- > 0);
  }

  /** Whether all pooled reply chunks are in use, so that `take()` would allocate one that is not kept. */
  get isExhausted(): boolean {
    return this.#short.length === 0 && this.#nearShort <= 0;
  }

  /** A chunk of QUEUED_CHUNK_BYTES_MIN. */
  takeSmall(): Chunk {
    return this.#small.pop() ?? createChunk(QUEUED_CHUNK_BYTES_MIN);
  }

  /** Chunks of another size, and more than are worth keeping, are left to the collector. */
  release(chunk: Chunk): void {
    if (chunk.bytes.length === QUEUED_CHUNK_BYTES_MIN + CHUNK_SLACK_BYTES) {
      if (this.#small.length < QUEUED_CHUNKS_KEPT_MAX) this.#small.push(chunk);
      return;
    }
    if (chunk.bytes.length === LARGE_CHUNK_BYTES + CHUNK_SLACK_BYTES) {
      if (this.#large.length < LARGE_CHUNKS_KEPT_MAX) this.#large.push(chunk);
      else this.#free(chunk);
      return;
    }
    if (chunk.bytes.length !== REPLY_CHUNK_BYTES + CHUNK_SLACK_BYTES) return;
    if (this.#short.length < REPLY_CHUNKS_KEPT_MAX || isFastCopy(chunk.bytes)) {
      this.#short.push(chunk);
    }
  }

  /** Called now and then: frees the long chunks that nobody has needed since the last time. */
  trim(): void {
    for (const chunk of this.#large.splice(0, this.#largeSpare)) this.#free(chunk);
    this.#largeSpare = this.#large.length;
  }

  /** At once: the collector is started by such memory, and takes longer than all else that a long reply costs. */
  #free(chunk: Chunk): void {
    if (isFastCopy(chunk.bytes)) this.#large.push(chunk);
    else chunk.bytes.buffer.transfer(0);
  }
}
