// Appends a batch of values to the disk cache's ring, through one aligned buffer.

import { crc32 } from "node:zlib";
import { copyPiece } from "../bytes/piecewise_bytes.ts";
import {
  type DiskReference,
  type DiskState,
  LONG_VALUE_BYTES_MAX,
  type StringValue,
} from "../store/store.ts";
import {
  fileHeader,
  ioBytes,
  itemBytes,
  itemHeader,
  locate,
  type RingFile,
  SECTOR_BYTES,
  wholeSectors,
} from "./ring_file.ts";

export const BATCH_BYTES_MAX = 4 * 2 ** 20;
/**
 * The size of the write buffer. A batch that fits is not written until it is committed. A larger
 * batch always consists of a single value, stored in a block.
 */
export const BUFFER_BYTES = BATCH_BYTES_MAX + LONG_VALUE_BYTES_MAX + 65_536;

export class BatchWriter {
  readonly #buffer = ioBytes(BUFFER_BYTES);
  /** The ID of this server run, which is stored with each value: 53 random bits. */
  readonly #runId = Number(crypto.getRandomValues(new BigUint64Array(1))[0] >> 11n);
  /** The ring position of the buffer's first byte. */
  #position = 0;
  /** The number of bytes in the buffer. */
  #filledBytes = 0;
  /** The ring's writable end as of the last WAL sync, and as of the sync that is under way. */
  #durableEnd: number;
  #syncing: { readonly end: number; isDone(): boolean } | null = null;

  /**
   * `onWritten` reports progress. It is called after each partial write of a value that is longer
   * than the buffer. `syncWal` starts a sync of the WAL, and returns a test for its end.
   */
  constructor(
    readonly file: RingFile,
    readonly state: DiskState,
    readonly onWritten: () => void,
    readonly syncWal: () => () => boolean,
  ) {
    this.#durableEnd = state.writableEnd;
  }

  /**
   * Asks the workers to evict the values that were left behind. Returns whether `bytes` can be
   * written now. Space is reused only once no key could refer to it after a crash.
   */
  makeSpace(bytes: number): boolean {
    const { state } = this, end = state.head + wholeSectors(bytes), { writableEnd } = state;
    state.raiseTail(Math.min(state.carried, state.tailFor(end)));
    if (writableEnd > this.#durableEnd) {
      this.#syncing ??= { end: writableEnd, isDone: this.syncWal() };
    }
    if (this.#syncing?.isDone()) {
      this.#durableEnd = this.#syncing.end;
      this.#syncing = null;
    }
    return end <= this.#durableEnd;
  }

  /** Starts a batch. Throws on a disk error. */
  begin(): void {
    if (this.state.growth[1] < 0) this.#recordGrowth();
    this.#position = this.state.head;
    this.#filledBytes = 0;
  }

  /** Adds a value. If it fits the buffer, this does no I/O and may be called under a lock. */
  add(value: StringValue): DiskReference {
    const { lengthBytes } = value, position = this.#position + this.#filledBytes;
    const item = { runId: this.#runId, position, lengthBytes }, header = itemHeader(item);
    this.#buffer.set(header, this.#filledBytes);
    this.#filledBytes += header.length;
    let checksum = 0;
    for (let offset = 0; offset < lengthBytes;) {
      if (this.#filledBytes === BUFFER_BYTES) {
        this.#flush();
        this.onWritten();
      }
      const from = this.#filledBytes, end = Math.min(lengthBytes, offset + BUFFER_BYTES - from);
      while (offset < end) {
        const count = copyPiece(value, offset, end - offset, this.#buffer, this.#filledBytes);
        offset += count;
        this.#filledBytes += count;
      }
      checksum = crc32(this.#buffer.subarray(from, this.#filledBytes), checksum);
    }
    this.#filledBytes = position + itemBytes(lengthBytes) - this.#position;
    return { ...item, checksum: checksum | 0 };
  }

  /** Returns the bytes of a value of the last batch, which must have fitted the buffer. */
  bytesOf({ position, lengthBytes }: DiskReference): Uint8Array {
    const start = position - this.#position + itemBytes(0);
    return this.#buffer.subarray(start, start + lengthBytes);
  }

  /** Writes and syncs the batch, and advances the ring's head. Throws on a disk error. */
  commit(): void {
    const start = this.#position;
    this.#flush();
    this.file.sync();
    this.state.head = this.#position;
    this.#position = start;
  }

  /** Inserts the file's new space at the head, which is known only once the keys are loaded. */
  #recordGrowth(): void {
    const { capacityBytes, growth, head } = this.state;
    this.#buffer.set(fileHeader({ capacityBytes, growth: growth.with(1, head) }));
    this.file.write(this.#buffer.subarray(0, SECTOR_BYTES), 0);
    this.file.sync();
    growth[1] = head;
  }

  #flush(): void {
    const { file, state } = this, end = wholeSectors(this.#filledBytes);
    this.#buffer.fill(0, this.#filledBytes, end);
    for (let at = 0; at < end;) {
      const { offset, count } = locate(this.#position + at, end - at, state);
      file.write(this.#buffer.subarray(at, at + count), offset);
      state.count("writtenBytes", count);
      at += count;
    }
    this.#position += end;
    this.#filledBytes = 0;
  }
}
