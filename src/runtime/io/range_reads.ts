// Reads many short ranges of a file in parallel, without blocking the thread on the disk.
//
// The ranges that the kernel has cached are copied first. The kernel is asked to fetch all others at
// once, so one thread of the runtime's pool only waits for the last. Once most ranges of a file miss,
// they are read through AIO, which takes half the CPU but bypasses the cache. Some batches still use
// the cache, to fill it and to notice when it has become useful. Without FFI, all reads use the pool.
import fs from "node:fs";
import { addressOf, boundLibc, EAGAIN, type Libc } from "../libc.ts";
import { BATCH_RANGES_MAX, CachedReads, type RangeBatch } from "./cached_reads.ts";
import type { EventLoop } from "./event_loop.ts";
import { FileReads } from "./file_reads.ts";

/** Direct reads are aligned to this, in the file and in memory. */
const BLOCK_BYTES = 4096;
/** A miss costs this thread several times as much as a hit. */
const MISSING_RANGES_MAX = 64;
/** A smaller batch always uses the cache, and so keeps the ranges that are read most in it. */
const DIRECT_RANGES_MIN = 8;
/** Each direct batch in flight has its own descriptor. */
const DIRECT_BATCHES_OPEN_MAX = 4;
/** Each batch through the cache is followed by this many direct ones. */
const DIRECT_BATCHES_MAX = 4;
/** The share of misses is a moving mean over about this many ranges. */
const AVERAGED_RANGES = 128;
/** After this many waits for a batch's last range, each remaining one is read in the pool. */
const WAITS_MAX = 8;
const FADV_RANDOM = 1;
const FADV_WILLNEED = 3;

/** An open file. Its reads fill their buffer, or fail. */
export interface RangeFile {
  readonly fd: number;
  /** Null if the file has no name. */
  readonly path: string | null;
  readInPool(into: Uint8Array, offset: number): Promise<void>;
  readSync(into: Uint8Array, offset: number): void;
}

/** What the earlier reads of one file have shown. */
export class CacheRecord {
  /** False once the file system has refused a read that must not block, or a direct one. */
  allowsNoWait: boolean = true;
  allowsDirect: boolean = true;
  #missShare: number = 0;
  #directCount: number = 0;

  /** The ranges that the next batch should have at most. */
  get rangesMax(): number {
    return this.#missShare > 1 / 4 && !this.prefersDirect ? MISSING_RANGES_MAX : BATCH_RANGES_MAX;
  }

  get prefersDirect(): boolean {
    return this.allowsDirect && this.#missShare > 1 / 2 && this.#directCount < DIRECT_BATCHES_MAX;
  }

  noteDirect(): void {
    this.#directCount++;
  }

  noteCached(count: number, missCount: number): void {
    const weight = Math.min(1, count / AVERAGED_RANGES);
    this.#missShare += weight * (missCount / count - this.#missShare);
    if (count >= DIRECT_RANGES_MIN) this.#directCount = 0;
  }
}

/** One per thread. */
export class RangeReads {
  readonly #libc: Libc | null = boundLibc();
  /** It is null once AIO has been tried. */
  #loop: EventLoop | null;
  #cached: CachedReads | null = null;
  #direct: FileReads | null = null;
  #openCount: number = 0;

  /** `allocate` returns memory that starts at a multiple of eight. */
  constructor(
    loop: EventLoop | null,
    readonly allocate: (bytes: number) => Uint8Array<ArrayBuffer>,
  ) {
    this.#loop = loop;
  }

  /**
   * Fills in the batch's memory. Returns null if they have arrived, and otherwise a promise that settles once no
   * read is in flight. Without `mayWait`, it blocks.
   */
  read(
    file: RangeFile,
    record: CacheRecord,
    batch: RangeBatch,
    mayWait: boolean,
  ): Promise<void> | null {
    const { lengths, starts } = batch;
    const directFd = mayWait ? this.#openDirect(file, record, lengths.length) : null;
    if (directFd !== null) return this.#readDirect(file, directFd, record, batch);
    let bytes = 0;
    for (const length of lengths) {
      starts.push(bytes);
      bytes += length;
    }
    batch.memory = this.allocate(bytes);
    const missing = this.#readCached(file, record, batch, starts.map((_, i) => i));
    if (this.#libc !== null && record.allowsNoWait) {
      record.noteCached(starts.length, missing.length);
    }
    if (missing.length === 0) return null;
    // Otherwise the kernel would also read ahead of a miss that follows a cached range.
    this.#libc?.posix_fadvise(file.fd, 0n, 0n, FADV_RANDOM);
    for (const i of missing) {
      this.#libc?.posix_fadvise(
        file.fd,
        BigInt(batch.offsets[i]),
        BigInt(lengths[i]),
        FADV_WILLNEED,
      );
    }
    if (mayWait) return this.#awaitMissing(file, record, batch, missing);
    for (const i of missing) file.readSync(rangeIn(batch, i), batch.offsets[i]);
    return null;
  }

  /** Returns the ranges that could not be read from the kernel's cache. */
  #readCached(
    { fd }: RangeFile,
    record: CacheRecord,
    batch: RangeBatch,
    indexes: number[],
  ): number[] {
    if (this.#libc === null || !record.allowsNoWait) return indexes;
    this.#cached ??= new CachedReads(this.#libc);
    const missing = this.#cached.read(fd, batch, indexes);
    record.allowsNoWait = missing !== null;
    return missing ?? indexes;
  }

  async #awaitMissing(
    file: RangeFile,
    record: CacheRecord,
    batch: RangeBatch,
    missing: number[],
  ): Promise<void> {
    const waitsMax = this.#libc !== null && record.allowsNoWait ? WAITS_MAX : 0;
    for (let waits = 0; waits < waitsMax && missing.length > 0; waits++) {
      await readInPool(file, batch, [missing.pop()!]);
      missing = this.#readCached(file, record, batch, missing);
    }
    await readInPool(file, batch, missing);
  }

  /** Returns a descriptor for one batch, or null if that should use the cache. */
  #openDirect({ path }: RangeFile, record: CacheRecord, count: number): number | null {
    if (!record.prefersDirect || count < DIRECT_RANGES_MIN) return null;
    if (this.#openCount === DIRECT_BATCHES_OPEN_MAX) return null;
    const loop = this.#loop;
    this.#loop = null;
    try {
      if (loop !== null) {
        this.#direct = new FileReads(loop, DIRECT_BATCHES_OPEN_MAX * BATCH_RANGES_MAX);
      }
      if (this.#direct !== null && path !== null) return fs.openSync(path, fs.constants.O_DIRECT);
    } catch {
      // AIO or direct I/O is not allowed, or the file has been deleted.
    }
    record.allowsDirect = false;
    return null;
  }

  async #readDirect(
    file: RangeFile,
    fd: number,
    record: CacheRecord,
    batch: RangeBatch,
  ): Promise<void> {
    const { offsets, lengths, starts } = batch;
    const heads = offsets.map((offset) => offset % BLOCK_BYTES);
    const spans = heads.map((head, i) =>
      Math.ceil((head + lengths[i]) / BLOCK_BYTES) * BLOCK_BYTES
    );
    const memory = this.allocate(spans.reduce((sum, span) => sum + span, BLOCK_BYTES));
    let at = BLOCK_BYTES - addressOf(memory) % BLOCK_BYTES;
    batch.memory = memory;
    record.noteDirect();
    this.#openCount++;
    const counts = await Promise.all(spans.map((span, i) => {
      starts.push(at + heads[i]);
      at += span;
      return this.#direct!.read(fd, memory.subarray(at - span, at), offsets[i] - heads[i]);
    }));
    this.#openCount--;
    fs.closeSync(fd);
    if (counts.some((count) => count < 0 && count !== -EAGAIN)) record.allowsDirect = false;
    // The pool's reads may block, and their errors have a message.
    const failed = [...counts.keys()].filter((i) => counts[i] < heads[i] + lengths[i]);
    await readInPool(file, batch, failed);
  }
}

function rangeIn({ memory, starts, lengths }: RangeBatch, index: number): Uint8Array {
  return memory.subarray(starts[index], starts[index] + lengths[index]);
}

async function readInPool(
  file: RangeFile,
  batch: RangeBatch,
  indexes: readonly number[],
): Promise<void> {
  const reads = indexes.map((i) => file.readInPool(rangeIn(batch, i), batch.offsets[i]));
  for (const result of await Promise.allSettled(reads)) {
    if (result.status === "rejected") throw result.reason;
  }
}
