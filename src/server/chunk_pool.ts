// A worker's pool of reply buffers. Reuse keeps them in the CPU cache.
import {
  LARGE_CHUNK_BYTES,
  LARGE_CHUNKS_FAST_COPY,
  LARGE_CHUNKS_KEPT_MAX,
  QUEUED_CHUNK_BYTES_MIN,
  REPLY_CHUNK_BYTES,
  REPLY_CHUNKS_KEPT_MAX,
  WORD_PADDING_BYTES,
} from "../limits.ts";
import { isFastCopy } from "../bytes/shared_copy.ts";
import { type Chunk, createChunk } from "../protocol/reply_buffer.ts";
import type { QueuePool } from "./tcp/output_queue.ts";
import { freeBuffer } from "../bytes/mapped_bytes.ts";

/** The free chunks of that size that a worker keeps for reuse. */
const SMALL_REPLY_CHUNKS_KEPT_MAX = 1024;

export class ReplyChunkPool implements QueuePool {
  readonly #replyChunks: Chunk[] = [];
  readonly #largeChunks: Chunk[] = [];
  readonly #largeChunksMax: number;
  /** The number of large chunks that have been unused since the last `trim()`. */
  #unusedLargeCount = 0;
  /**
   * Small chunks for short queued replies, one per client. Under `--fsync always` every reply is
   * queued.
   */
  readonly #queueChunks: Chunk[] = [];
  /**
   * How many more chunks to allocate in WebAssembly memory, where copies are fastest. These chunks
   * are never freed.
   */
  #fastReplyChunksLeft: number;
  #fastLargeChunksLeft: number;

  /**
   * `isForValues` is true if replies are mostly copied from the store, so that chunks in
   * WebAssembly memory pay off. `bufferBytes` bounds the free large chunks.
   */
  constructor(isForValues = false, bufferBytes = Infinity) {
    this.#largeChunksMax = Math.min(LARGE_CHUNKS_KEPT_MAX, bufferBytes / LARGE_CHUNK_BYTES);
    this.#fastReplyChunksLeft = isForValues ? REPLY_CHUNKS_KEPT_MAX : 0;
    this.#fastLargeChunksLeft = isForValues ? LARGE_CHUNKS_FAST_COPY : 0;
  }

  take(sizeBytesMin: number): Chunk {
    if (sizeBytesMin > LARGE_CHUNK_BYTES) return createChunk(sizeBytesMin);
    if (sizeBytesMin > REPLY_CHUNK_BYTES) {
      const chunk = this.#largeChunks.pop();
      if (this.#largeChunks.length < this.#unusedLargeCount) {
        this.#unusedLargeCount = this.#largeChunks.length;
      }
      return chunk ?? createChunk(LARGE_CHUNK_BYTES, this.#fastLargeChunksLeft-- > 0);
    }
    return this.#replyChunks.pop() ??
      createChunk(REPLY_CHUNK_BYTES, this.#fastReplyChunksLeft-- > 0);
  }

  /**
   * Whether all pooled reply chunks are in use, so that `take()` would allocate a chunk that the
   * pool does not keep.
   */
  get isExhausted(): boolean {
    return this.#replyChunks.length === 0 && this.#fastReplyChunksLeft <= 0;
  }

  /** A chunk of QUEUED_CHUNK_BYTES_MIN. */
  takeSmall(): Chunk {
    return this.#queueChunks.pop() ?? createChunk(QUEUED_CHUNK_BYTES_MIN);
  }

  /**
   * Returns a chunk to the pool, or leaves it to the garbage collector if it has another size or
   * the pool has enough.
   */
  release(chunk: Chunk): void {
    if (chunk.bytes.length === QUEUED_CHUNK_BYTES_MIN + WORD_PADDING_BYTES) {
      if (this.#queueChunks.length < SMALL_REPLY_CHUNKS_KEPT_MAX) this.#queueChunks.push(chunk);
      return;
    }
    if (chunk.bytes.length === LARGE_CHUNK_BYTES + WORD_PADDING_BYTES) {
      if (this.#largeChunks.length < this.#largeChunksMax) this.#largeChunks.push(chunk);
      else this.#free(chunk);
      return;
    }
    if (chunk.bytes.length !== REPLY_CHUNK_BYTES + WORD_PADDING_BYTES) return;
    if (this.#replyChunks.length < REPLY_CHUNKS_KEPT_MAX || isFastCopy(chunk.bytes)) {
      this.#replyChunks.push(chunk);
    }
  }

  /** Frees the large chunks that were unused since the last call. Called periodically. */
  trim(): void {
    for (const chunk of this.#largeChunks.splice(0, this.#unusedLargeCount)) this.#free(chunk);
    this.#unusedLargeCount = this.#largeChunks.length;
  }

  /** Frees a large chunk. A fast-copy chunk cannot be freed, and returns to the pool. */
  #free(chunk: Chunk): void {
    if (isFastCopy(chunk.bytes)) this.#largeChunks.push(chunk);
    else freeBuffer(chunk.bytes.buffer);
  }
}

/** The thread's pool for all clients without a TCP connection: HTTP, the proxy and other nodes. */
export const inProcessChunks: ReplyChunkPool = new ReplyChunkPool();
