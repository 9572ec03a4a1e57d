// WAL records that refer to store memory: their form in the ring, and how the WAL writer reads
// them.
//
//   u32 number of parts   u32 0   the parts, 20 bytes each   the record's own bytes
//   u32 number of parts   u32 1   the carrier, as one part
//
// A carrier is a block that holds the parts and then the record's own bytes. The second form thus
// takes the same few bytes of the ring for any record.
import type { RingPart } from "../wal/ring.ts";
import type { PartSource } from "../wal/writer/frame_appender.ts";
import { joinPieces, piecesOf, type PiecewiseBytes } from "../bytes/piecewise_bytes.ts";
import {
  type Block,
  bytesOfRun,
  type LockQueue,
  releaseForWal,
  type Shard,
  type Store,
} from "../store/store.ts";

export const PARTS_HEAD_BYTES = 8;
export const PART_BYTES = 20;
export const CARRIED_BYTES = PARTS_HEAD_BYTES + PART_BYTES;

export function encodePartTable(parts: readonly RingPart[]): Uint8Array {
  const words = new Uint32Array(parts.length * PART_BYTES / 4);
  parts.forEach(({ at, shardNumber, firstPage, offsetBytes, lengthBytes }, i) => {
    words.set([at, shardNumber, firstPage, offsetBytes, lengthBytes], i * PART_BYTES / 4);
  });
  return new Uint8Array(words.buffer);
}

/** Encodes a record in the first form: its parts and its own bytes are in the ring. */
export function encodeInRing(parts: readonly RingPart[], own: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(PARTS_HEAD_BYTES + parts.length * PART_BYTES + own.length);
  new DataView(bytes.buffer).setUint32(0, parts.length, true);
  bytes.set(encodePartTable(parts), PARTS_HEAD_BYTES);
  bytes.set(own, bytes.length - own.length);
  return bytes;
}

/** Encodes a record in the second form: the ring holds only a reference to the carrier. */
export function encodeCarried(partCount: number, carrier: RingPart): Uint8Array {
  const bytes = new Uint8Array(CARRIED_BYTES);
  new Uint32Array(bytes.buffer).set([partCount, 1]);
  bytes.set(encodePartTable([carrier]), PARTS_HEAD_BYTES);
  return bytes;
}

function decodePartTable(table: Uint8Array): RingPart[] {
  const view = new DataView(table.buffer, table.byteOffset, table.length);
  return Array.from({ length: table.length / PART_BYTES }, (_, i) => {
    const word = (index: number) => view.getUint32(i * PART_BYTES + index * 4, true);
    return {
      at: word(0),
      shardNumber: word(1),
      firstPage: word(2),
      offsetBytes: word(3),
      lengthBytes: word(4),
    };
  });
}

/**
 * Gives the WAL writer the pieces of a record that refers to store memory, without copying them,
 * and releases them afterwards.
 */
export class StoreParts implements PartSource {
  readonly #store: Store;
  readonly #locks: LockQueue | null;

  /** With `locks`, a release never blocks: the pages of a busy shard are released later. */
  constructor(store: Store, locks: LockQueue | null = null) {
    this.#locks = locks;
    this.#store = store;
  }

  pieces(record: Uint8Array): Uint8Array[] {
    const { parts, carrier } = this.#decode(record), pieces: Uint8Array[][] = [];
    const own: PiecewiseBytes = carrier === null
      ? { piece: (at, bytesMax) => record.subarray(at, at + bytesMax) }
      : this.#blockOf(carrier);
    const start = carrier?.offsetBytes ?? PARTS_HEAD_BYTES + parts.length * PART_BYTES;
    let done = start;
    for (const part of parts) {
      pieces.push(piecesOf(own, done, done = start + part.at));
      pieces.push([bytesOfRun(this.#store.shards[part.shardNumber], part)]);
    }
    pieces.push(
      piecesOf(own, done, carrier === null ? record.length : start + carrier.lengthBytes),
    );
    return pieces.flat();
  }

  release(record: Uint8Array): void {
    const { parts, carrier } = this.#decode(record);
    for (const part of parts) this.#release(part, (shard) => releaseForWal(shard, part));
    if (carrier === null) return;
    this.#release(carrier, (shard) => this.#store.freeStaged(shard, carrier.firstPage));
  }

  #release({ shardNumber }: RingPart, release: (shard: Shard) => void): void {
    const shard = this.#store.shards[shardNumber];
    if (this.#locks === null) release(shard);
    else this.#locks.runSoon(shard, () => release(shard));
  }

  #decode(record: Uint8Array): { parts: RingPart[]; carrier: RingPart | null } {
    const view = new DataView(record.buffer, record.byteOffset, record.length);
    const tableBytes = view.getUint32(0, true) * PART_BYTES,
      rest = record.subarray(PARTS_HEAD_BYTES);
    if (view.getUint32(4, true) === 0) {
      return { parts: decodePartTable(rest.subarray(0, tableBytes)), carrier: null };
    }
    const [carrier] = decodePartTable(rest);
    return { parts: decodePartTable(joinPieces(this.#blockOf(carrier), 0, tableBytes)), carrier };
  }

  #blockOf(part: RingPart): Block {
    const shard = this.#store.shards[part.shardNumber];
    return this.#store.blockAt(shard, part.firstPage, part.offsetBytes + part.lengthBytes);
  }
}
