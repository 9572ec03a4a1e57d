// Sorts rows into partitions by the highest bits of their hashes, in bounded memory.
import { SLACK_BYTES, WordBuffer } from "../../table_format/word_buffer.ts";
import { Spool } from "../transfer/spool.ts";

const PARTITION_BITS = 9;
/** The largest version has partitions of about 128 MiB. */
export const PARTITIONS: number = 1 << PARTITION_BITS;
export const PARTITION_HASHES: number = 2 ** 32 / PARTITIONS;
const CHUNK_BYTES = 32_768;
/** Further chunks go to a temporary file. */
const KEPT_BYTES_MAX = 64 * 2 ** 20;
const PADDED_CHUNK_BYTES = CHUNK_BYTES + SLACK_BYTES;
const NO_WORDS: WordBuffer = WordBuffer.of(0);

/** A full chunk's bytes, or their place in the file. */
type Chunk = Uint8Array | { readonly start: number; readonly length: number };

export function partitionOf(hash: number): number {
  return hash >>> 32 - PARTITION_BITS;
}

/** The rows of a partition, each after its hash, in the order of their arrival. */
export class Bucket {
  words: WordBuffer = NO_WORDS;
  /** The first word of the last row, and the word after it. */
  start = 0;
  end = 0;
  rowCount = 0;
  readonly chunks: Chunk[] = [];
}

export class Shuffle implements Disposable {
  rowCount = 0;
  rowBytes = 0;
  readonly #buckets: readonly Bucket[] = Array.from({ length: PARTITIONS }, () => new Bucket());
  /** The unused memory for short chunks. */
  #pool: Uint8Array = new Uint8Array(KEPT_BYTES_MAX + (PARTITIONS + 1) * PADDED_CHUNK_BYTES);
  #keptBytes = 0;
  #spool: Spool | null = null;
  #read: WordBuffer = NO_WORDS;
  /** The bucket whose open chunk is one long row. The next such row closes it. */
  #long: Bucket | null = null;

  /** Returns the bucket whose `words` take a row at `start`. */
  add(hash: number, rowWords: number): Bucket {
    const bucket = this.#buckets[partitionOf(hash)];
    const bytes = 4 * (1 + rowWords);
    if (4 * bucket.end + bytes + SLACK_BYTES > bucket.words.u8.length) {
      this.#startChunk(bucket, bytes);
    }
    bucket.words.i32[bucket.end] = hash;
    bucket.start = bucket.end + 1;
    bucket.end = bucket.start + rowWords;
    bucket.rowCount++;
    this.rowCount++;
    this.rowBytes += 4 * rowWords;
    return bucket;
  }

  rowCountOf(partition: number): number {
    return this.#buckets[partition].rowCount;
  }

  /** Yields a partition's rows in parts, each of which is valid until the next. */
  *chunksOf(partition: number): Generator<Uint8Array> {
    const { chunks, words, end } = this.#buckets[partition];
    for (const chunk of chunks) {
      if (chunk instanceof Uint8Array) yield chunk;
      else {
        this.#read = this.#read.withCapacity(chunk.length);
        const bytes = this.#read.u8.subarray(0, chunk.length);
        this.#spool!.peekInto(bytes, chunk.start);
        yield bytes;
      }
    }
    yield words.u8.subarray(0, 4 * end);
  }

  [Symbol.dispose](): void {
    this.#spool?.[Symbol.dispose]();
  }

  #startChunk(bucket: Bucket, rowBytes: number): void {
    this.#close(bucket);
    if (rowBytes > CHUNK_BYTES) {
      if (this.#long !== null) this.#close(this.#long);
      this.#long = bucket;
    }
    const capacity = Math.max(CHUNK_BYTES, rowBytes);
    if (bucket.words.u8.length >= capacity + SLACK_BYTES) return;
    if (rowBytes > CHUNK_BYTES || this.#pool.length < PADDED_CHUNK_BYTES) {
      bucket.words = WordBuffer.of(capacity);
      return;
    }
    bucket.words = new WordBuffer(this.#pool.subarray(0, PADDED_CHUNK_BYTES));
    this.#pool = this.#pool.subarray(PADDED_CHUNK_BYTES);
  }

  /** Leaves the bucket an empty chunk, which is its old one if that is short and has been written. */
  #close(bucket: Bucket): void {
    const { u8 } = bucket.words;
    const full = u8.subarray(0, 4 * bucket.end);
    if (full.length === 0) return;
    const isKept = this.#keptBytes < KEPT_BYTES_MAX;
    if (isKept) {
      bucket.chunks.push(full);
      this.#keptBytes += u8.length;
    } else {
      this.#spool ??= new Spool();
      bucket.chunks.push({ start: this.#spool.unreadBytes, length: full.length });
      this.#spool.write(full);
    }
    if (isKept || u8.length > PADDED_CHUNK_BYTES) bucket.words = NO_WORDS;
    bucket.end = 0;
  }
}
