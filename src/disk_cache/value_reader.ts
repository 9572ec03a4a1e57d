// Reads values from the disk cache, and checks each against its reference.
//
// A value is read in chunks of whole sectors, through a few aligned buffers. Long values take turns
// with the others, so that a short one never waits for all of a long one.

import { crc32 } from "node:zlib";
import { fillPieces, FlatBytes, piecesOf, type PiecewiseBytes } from "../bytes/piecewise_bytes.ts";
import { DISK_READS_MAX } from "../limits.ts";
import type { WaitingWork } from "../runtime/pacing.ts";
import type { DiskReference, DiskState } from "../store/store.ts";
import { bucketOf } from "../telemetry/histogram.ts";
import {
  CHUNK_BYTES,
  ioBytes,
  ITEM_HEADER_BYTES,
  itemHeader,
  locate,
  type RingFile,
  SECTOR_BYTES,
  wholeSectors,
} from "./ring_file.ts";

/**
 * If no read completes during this many timer checks, all pending reads fail. Counting checks
 * instead of elapsed time keeps a busy thread from mistaking its own delay for a stalled disk.
 */
const QUIET_CHECKS_MAX = 8;
const CHECK_MS = 250;

const TOO_SHORT = "the file is too short";

export interface ReadFailure {
  readonly reason: string;
  /** Whether the value is known to be unreadable. Otherwise a later read may succeed. */
  readonly isLost: boolean;
}

interface Read {
  readonly reference: DiskReference;
  readonly target: PiecewiseBytes;
  readonly startedAtMs: number;
  /** The ring position of the next chunk to read. */
  next: number;
  /** The ring position at which the last chunk ends. */
  readonly end: number;
}

interface Job extends Read {
  readonly resolve: (failure: ReadFailure | null) => void;
  running: number;
}

interface Outcome {
  failure: ReadFailure | null | undefined;
}

/** Reads values from the disk cache. Each worker has one reader. */
export class ValueReader {
  readonly #buffers: Uint8Array[];
  /** The reads that have not ended. */
  readonly #jobs = new Set<Job>();
  /** The reads that still have chunks to start. */
  #queue: Job[] = [];
  #timer: ReturnType<typeof setInterval> | undefined;
  #quietChecks = 0;
  readonly #blockingBuffer: Uint8Array;

  /** `file.readSync()` must limit how long it blocks. */
  constructor(
    readonly file: Pick<RingFile, "read" | "readSync">,
    readonly state: DiskState,
    readonly checkMs = CHECK_MS,
  ) {
    const bytes = ioBytes((DISK_READS_MAX + 1) * CHUNK_BYTES);
    this.#blockingBuffer = bytes.subarray(-CHUNK_BYTES);
    this.#buffers = Array.from(
      { length: DISK_READS_MAX },
      (_, i) => bytes.subarray(i * CHUNK_BYTES, (i + 1) * CHUNK_BYTES),
    );
  }

  /**
   * Fills `target` with the value. Resolves to null, or to the reason why the contents are invalid.
   * Nothing is written to `target` afterwards.
   */
  read(reference: DiskReference, target: PiecewiseBytes): Promise<ReadFailure | null> {
    const { startedAtMs, next, end } = beginRead(reference, target);
    return new Promise((resolve) => {
      const job = { reference, target, resolve, startedAtMs, next, end, running: 0 };
      this.#jobs.add(job);
      if (this.#quietChecks >= QUIET_CHECKS_MAX && this.#buffers.length === 0) {
        return this.#finishJob(job, { reason: "earlier reads have not ended", isLost: false });
      }
      if (this.#jobs.size === 1) this.#quietChecks = 0;
      this.#timer ??= setInterval(() => this.#failIfStalled(), this.checkMs);
      this.#queue.push(job);
      this.#startChunks();
    });
  }

  /** Like `read()`, but blocks the thread. */
  readNow(reference: DiskReference, target: PiecewiseBytes): ReadFailure | null {
    const read = beginRead(reference, target);
    let failure: ReadFailure | null = null;
    while (failure === null && read.next < read.end) {
      const wanted = Math.min(CHUNK_BYTES, read.end - read.next);
      const { offset, count } = locate(read.next, wanted, this.state);
      const chunk = this.#blockingBuffer.subarray(0, count);
      try {
        if (this.file.readSync(chunk, offset) < count) failure = lossOf(TOO_SHORT);
      } catch (error) {
        failure = { reason: (error as Error).message, isLost: false };
      }
      failure ??= lossOf(copyChunk(read, read.next, chunk));
      read.next += count;
    }
    failure ??= lossOf(checkValue(read));
    this.#countRead(read, failure);
    return failure;
  }

  /**
   * Starts reading a value for a long-running task, and returns a generator with the result of
   * `read()`. Unless `mayWait` is set, it blocks instead, and the generator never yields.
   */
  readForWork(
    reference: DiskReference,
    into: Uint8Array,
    mayWait: boolean,
  ): WaitingWork<ReadFailure | null> {
    const outcome: Outcome = { failure: undefined }, target = new FlatBytes(into);
    const finish = (failure: ReadFailure | null): void => {
      if (failure === null) this.state.count("hits");
      outcome.failure = failure;
    };
    if (mayWait) return untilRead(this.read(reference, target).then(finish), outcome);
    finish(this.readNow(reference, target));
    return untilRead(null, outcome);
  }

  #startChunks(): void {
    while (this.#buffers.length > 0 && this.#queue.length > 0) {
      const job = this.#queue.shift()!;
      if (!this.#jobs.has(job)) continue;
      const position = job.next, wanted = Math.min(CHUNK_BYTES, job.end - position);
      const { offset, count } = locate(position, wanted, this.state);
      job.next += count;
      if (job.next < job.end) this.#queue.push(job);
      void this.#readChunk(job, position, offset, count);
    }
  }

  async #readChunk(job: Job, position: number, offset: number, count: number): Promise<void> {
    const buffer = this.#buffers.pop()!, chunk = buffer.subarray(0, count);
    let problem: string | null = null;
    job.running++;
    try {
      if (await this.file.read(chunk, offset) < count) problem = TOO_SHORT;
    } catch (error) {
      problem = (error as Error).message;
    }
    job.running--;
    this.#quietChecks = 0;
    if (this.#jobs.has(job)) {
      problem ??= copyChunk(job, position, chunk);
      if (problem !== null) this.#finishJob(job, lossOf(problem));
      else if (job.running === 0 && job.next === job.end) {
        this.#finishJob(job, lossOf(checkValue(job)));
      }
    }
    this.#buffers.push(buffer);
    this.#startChunks();
  }

  #finishJob(job: Job, failure: ReadFailure | null): void {
    this.#jobs.delete(job);
    this.#countRead(job, failure);
    job.resolve(failure);
  }

  #countRead({ startedAtMs, reference }: Read, failure: ReadFailure | null): void {
    const { state } = this, tookNs = Math.round((performance.now() - startedAtMs) * 1e6);
    Atomics.add(state.latency, bucketOf(tookNs), 1n);
    state.count("readNs", tookNs);
    if (failure === null) state.count("readBytes", reference.lengthBytes);
  }

  #failIfStalled(): void {
    if (this.#jobs.size === 0) return this.close();
    if (++this.#quietChecks < QUIET_CHECKS_MAX) return;
    this.#queue = [];
    const reason = `no read has ended for ${QUIET_CHECKS_MAX * this.checkMs} ms`;
    for (const job of this.#jobs) this.#finishJob(job, { reason, isLost: false });
  }

  /** Stops the timer, until the next read. */
  close(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}

function beginRead(reference: DiskReference, target: PiecewiseBytes): Read {
  const { position, lengthBytes } = reference, next = position - position % SECTOR_BYTES;
  const end = wholeSectors(position + ITEM_HEADER_BYTES + lengthBytes);
  return { reference, target, startedAtMs: performance.now(), next, end };
}

function lossOf(reason: string | null): ReadFailure | null {
  return reason === null ? null : { reason, isLost: true };
}

function* untilRead(
  reading: Promise<void> | null,
  outcome: Outcome,
): WaitingWork<ReadFailure | null> {
  while (outcome.failure === undefined) yield reading;
  return outcome.failure;
}

/**
 * Copies the value's bytes from a chunk to the read's target, after checking any header bytes in
 * that chunk. Returns an error message, or null.
 */
function copyChunk(
  { reference, target }: Read,
  position: number,
  chunk: Uint8Array,
): string | null {
  const itemAt = reference.position - position, valueAt = itemAt + ITEM_HEADER_BYTES;
  if (valueAt > 0) {
    const header = itemHeader(reference);
    for (let at = Math.max(0, itemAt); at < Math.min(valueAt, chunk.length); at++) {
      if (chunk[at] !== header[at - itemAt]) return "the file has other data in its place";
    }
  }
  const from = Math.max(0, valueAt);
  fillPieces(target, from - valueAt, chunk.subarray(from, valueAt + reference.lengthBytes));
  return null;
}

function checkValue({ reference, target }: Read): string | null {
  let checksum = 0;
  for (const piece of piecesOf(target, 0, reference.lengthBytes)) checksum = crc32(piece, checksum);
  return (checksum | 0) === reference.checksum ? null : "its checksum is wrong";
}
