// The WAL record that a worker is building: its effects, and the pinned blocks that they refer to.
import { drainBuffer, freeMapped, mappedBytes } from "../bytes/mapped_bytes.ts";
import { createFastCopyBytes } from "../bytes/shared_copy.ts";
import { EffectWriter } from "../wal/encoding/effect_writer.ts";
import type { RingPart } from "../wal/ring.ts";
import { pinForWal, type Shard } from "../store/store.ts";

/** Holds any one value that is copied into a record. Its pages use memory only once written. */
const START_BYTES = 524_288;
/** The largest buffer that is reused. A larger one is freed at once, without garbage collection. */
const KEPT_BYTES_MAX = 4 * 2 ** 20;

export class RecordBuffer extends EffectWriter {
  /** The ranges of pinned blocks that the record refers to, in the order of their positions. */
  parts: RingPart[] = [];
  /** The total length of the parts. */
  referredBytes = 0;
  readonly #initial: Uint8Array<ArrayBuffer>;

  constructor() {
    super(0, createFastCopyBytes(START_BYTES));
    this.#initial = this.bytes;
  }

  /** The length that the record will have in the WAL. */
  get totalBytes(): number {
    return this.length + this.referredBytes;
  }

  /** Continues the record with bytes `[from, to)` of a block, and pins them. Requires the lock. */
  refer(shard: Shard, blockPage: number, from: number, to: number): void {
    for (const { firstPage, offsetBytes, lengthBytes } of pinForWal(shard, blockPage, from, to)) {
      this.parts.push({
        at: this.length,
        shardNumber: shard.number,
        firstPage,
        offsetBytes,
        lengthBytes,
      });
    }
    this.referredBytes += to - from;
  }

  /** Starts the next record. */
  clear(): void {
    if (this.parts.length > 0) this.parts = [];
    this.length = this.referredBytes = 0;
    if (this.bytes.byteLength <= KEPT_BYTES_MAX) return;
    freeMapped(this.bytes.buffer);
    this.use(this.#initial);
  }

  protected override grow(capacityBytes: number): Uint8Array<ArrayBuffer> {
    if (capacityBytes <= KEPT_BYTES_MAX) return super.grow(capacityBytes);
    const old = this.bytes, grown = new Uint8Array(mappedBytes(capacityBytes).buffer);
    drainBuffer(old.subarray(0, this.length), (piece, offset) => grown.set(piece, offset));
    if (old.byteLength > KEPT_BYTES_MAX) freeMapped(old.buffer);
    return grown;
  }
}
