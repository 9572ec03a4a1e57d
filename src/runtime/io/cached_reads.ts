// Reads those ranges of a file that the kernel has cached, and leaves the others.
//
// Without direct I/O, AIO reads within the call that submits them. One such call for many ranges takes
// half the time of a call for each.
import { addressOf, boundLibc, errno, type Libc, storeLong } from "../libc.ts";
import { AIO_CALLS, IO_EVENT, IOCB } from "./aio_structures.ts";
import { RWF_NOWAIT } from "./file_reads.ts";

/** A batch has at most this many ranges, which take about 1 ms if they are cached. */
export const BATCH_RANGES_MAX = 256;
/** Fewer ranges are not worth the second call that AIO needs. */
const SUBMITTED_RANGES_MIN = 4;
const EOPNOTSUPP = 95;
/** A `struct iovec`. */
const vector = new Uint32Array(new ArrayBuffer(16));

export interface RangeBatch {
  readonly offsets: readonly number[];
  readonly lengths: readonly number[];
  /** The memory that they are read into, and where each starts in it. */
  memory: Uint8Array<ArrayBuffer>;
  readonly starts: number[];
}

/** Fills `into` if the kernel has cached the range. Returns false if not, or without FFI. */
export function readIfCached(fd: number, into: Uint8Array, offset: number): boolean {
  const libc = boundLibc();
  return libc !== null && readNow(libc, fd, addressOf(into), into.length, offset) === into.length;
}

function readNow(libc: Libc, fd: number, address: number, bytes: number, offset: number): number {
  storeLong(vector, 0, address);
  vector[2] = bytes;
  return libc.preadv2(fd, vector, 1, BigInt(offset), RWF_NOWAIT);
}

export class CachedReads {
  readonly #libc: Libc;
  /** It stays 0 if the kernel lacks or forbids AIO. */
  readonly #context = new BigInt64Array(1);
  readonly #requests = new Uint32Array(new ArrayBuffer(4 * IOCB.words * BATCH_RANGES_MAX));
  readonly #addresses = new Uint32Array(new ArrayBuffer(8 * BATCH_RANGES_MAX));
  readonly #events = new Int32Array(new ArrayBuffer(4 * IO_EVENT.words * BATCH_RANGES_MAX));

  constructor(libc: Libc) {
    this.#libc = libc;
    libc.io_setup(AIO_CALLS.setup, BATCH_RANGES_MAX, this.#context);
    for (let i = 0; i < BATCH_RANGES_MAX; i++) {
      storeLong(this.#addresses, 2 * i, addressOf(this.#requests) + 4 * IOCB.words * i);
    }
  }

  /** Returns the indexes of the ranges that it has not read, or null if the file system cannot tell. */
  read(fd: number, batch: RangeBatch, indexes: readonly number[]): number[] | null {
    const { offsets, lengths, memory, starts } = batch;
    const address = addressOf(memory);
    const missing: number[] = [];
    const isWorthwhile = this.#context[0] !== 0n && indexes.length >= SUBMITTED_RANGES_MIN;
    const doneCount = isWorthwhile ? this.#readAtOnce(fd, batch, indexes, missing) : 0;
    for (const i of indexes.slice(doneCount)) {
      const count = readNow(this.#libc, fd, address + starts[i], lengths[i], offsets[i]);
      if (count < 0 && errno() === EOPNOTSUPP) return null;
      if (count !== lengths[i]) missing.push(i);
    }
    return missing;
  }

  /** Returns how many of the first ranges the kernel has accepted, and adds its misses to `missing`. */
  #readAtOnce(
    fd: number,
    { offsets, lengths, memory, starts }: RangeBatch,
    indexes: readonly number[],
    missing: number[],
  ): number {
    const libc = this.#libc;
    const [context] = this.#context;
    const requests = this.#requests;
    const events = this.#events;
    const address = addressOf(memory);
    let at = 0;
    for (const i of indexes) {
      requests[at + IOCB.userData] = i;
      requests[at + IOCB.readFlags] = RWF_NOWAIT;
      requests[at + IOCB.fd] = fd;
      storeLong(requests, at + IOCB.buffer, address + starts[i]);
      requests[at + IOCB.length] = lengths[i];
      storeLong(requests, at + IOCB.offset, offsets[i]);
      at += IOCB.words;
    }
    const taken = libc.io_submit(AIO_CALLS.submit, context, indexes.length, this.#addresses);
    // A signal may end the call early.
    for (let left = taken; left > 0;) {
      const count = libc.io_getevents(AIO_CALLS.getEvents, context, left, left, events, 0);
      for (let event = 0; event < count; event++) {
        const i = events[event * IO_EVENT.words + IO_EVENT.userData];
        if (events[event * IO_EVENT.words + IO_EVENT.result] !== lengths[i]) missing.push(i);
        left--;
      }
    }
    return Math.max(0, taken);
  }
}
