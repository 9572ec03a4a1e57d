// Reads values from the disk cache without blocking, and checks each against its reference.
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
  ioBytes,
  ITEM_HEADER_BYTES,
  itemHeader,
  locate,
  type RingFile,
  SECTOR_BYTES,
  wholeSectors,
} from "./ring_file.ts";

const CHUNK_BYTES = 262_144;
/**
 * If no read completes during this many timer checks, all pending reads fail. Counting checks
 * instead of elapsed time keeps a busy thread from mistaking its own delay for a stalled disk.
 */
const QUIET_CHECKS_MAX = 8;
const CHECK_MS = 250;

interface Job {
  readonly reference: DiskReference;
  readonly target: PiecewiseBytes;
  readonly resolve: (problem: string | null) => void;
  readonly startedAtMs: number;
  /** The ring position of the next chunk to read. */
  next: number;
  /** The ring position at which the last chunk ends. */
  readonly end: number;
  running: number;
}

interface Outcome {
  bytes: Uint8Array | null | undefined;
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

  constructor(readonly file: RingFile, readonly state: DiskState, readonly checkMs = CHECK_MS) {
    const bytes = ioBytes(DISK_READS_MAX * CHUNK_BYTES);
    this.#buffers = Array.from(
      { length: DISK_READS_MAX },
      (_, i) => bytes.subarray(i * CHUNK_BYTES, (i + 1) * CHUNK_BYTES),
    );
  }

  /**
   * Fills `target` with the value. Resolves to null, or to the reason why the contents are invalid.
   * Nothing is written to `target` afterwards.
   */
  read(reference: DiskReference, target: PiecewiseBytes): Promise<string | null> {
    const { position, lengthBytes } = reference;
    const next = position - position % SECTOR_BYTES;
    const end = wholeSectors(position + ITEM_HEADER_BYTES + lengthBytes);
    return new Promise((resolve) => {
      const startedAtMs = performance.now();
      const job = { reference, target, resolve, startedAtMs, next, end, running: 0 };
      this.#jobs.add(job);
      if (this.#quietChecks >= QUIET_CHECKS_MAX && this.#buffers.length === 0) {
        return this.#finishJob(job, "earlier reads have not ended");
      }
      if (this.#jobs.size === 1) this.#quietChecks = 0;
      this.#timer ??= setInterval(() => this.#failIfStalled(), this.checkMs);
      this.#queue.push(job);
      this.#startChunks();
    });
  }

  /**
   * Starts reading a value for a long-running task. Returns a generator whose result is the value's
   * bytes, or null if they cannot be read.
   */
  readForWork(
    reference: DiskReference,
    into = new Uint8Array(reference.lengthBytes),
  ): WaitingWork<Uint8Array | null> {
    const outcome: Outcome = { bytes: undefined };
    const reading = this.read(reference, new FlatBytes(into)).then((problem) => {
      if (problem === null) this.state.count("hits");
      outcome.bytes = problem === null ? into : null;
    });
    return untilRead(reading, outcome);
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
      if (await this.file.read(chunk, offset) < count) problem = "the file is too short";
    } catch (error) {
      problem = (error as Error).message;
    }
    job.running--;
    this.#quietChecks = 0;
    if (this.#jobs.has(job)) {
      problem ??= copyChunk(job, position, chunk);
      if (problem !== null) this.#finishJob(job, problem);
      else if (job.running === 0 && job.next === job.end) this.#finishJob(job, checkValue(job));
    }
    this.#buffers.push(buffer);
    this.#startChunks();
  }

  #finishJob(job: Job, problem: string | null): void {
    const { state } = this, tookNs = Math.round((performance.now() - job.startedAtMs) * 1e6);
    this.#jobs.delete(job);
    Atomics.add(state.latency, bucketOf(tookNs), 1n);
    state.count("readNs", tookNs);
    if (problem === null) state.count("readBytes", job.reference.lengthBytes);
    job.resolve(problem);
  }

  #failIfStalled(): void {
    if (this.#jobs.size === 0) return this.close();
    if (++this.#quietChecks < QUIET_CHECKS_MAX) return;
    this.#queue = [];
    const problem = `no read has ended for ${QUIET_CHECKS_MAX * this.checkMs} ms`;
    for (const job of this.#jobs) this.#finishJob(job, problem);
  }

  /** Stops the timer, until the next read. */
  close(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}

function* untilRead(reading: Promise<void>, outcome: Outcome): WaitingWork<Uint8Array | null> {
  while (outcome.bytes === undefined) yield reading;
  return outcome.bytes;
}

/**
 * Copies the value's bytes from a chunk to the job's target, after checking any header bytes in
 * that chunk. Returns an error message, or null.
 */
function copyChunk({ reference, target }: Job, position: number, chunk: Uint8Array): string | null {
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

function checkValue({ reference, target }: Job): string | null {
  let checksum = 0;
  for (const piece of piecesOf(target, 0, reference.lengthBytes)) checksum = crc32(piece, checksum);
  return (checksum | 0) === reference.checksum ? null : "its checksum is wrong";
}
