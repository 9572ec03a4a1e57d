// Reads as the engine does them: lock-free, validated and retried, and under the lock after many
// attempts. Blocks are pinned and read in pieces.
import {
  type KeyRange,
  PLAIN_VALUE_BYTES_MAX,
  record,
  type Shard,
  slotValue,
  type Store,
} from "../../src/store/store.ts";
import type { Random } from "../support/store/store_access.ts";

/** A check that the reader omits, to show that the test detects it. */
export type ReaderFault = "" | "confirm";

export interface Placed {
  readonly key: KeyRange;
  readonly shard: Shard;
}

const READ_TRIES_MAX = 20;
/** Returned instead of a length for a value that must be pinned. */
const BLOCK = -2;

export class OptimisticReader {
  constructor(
    readonly store: Store,
    readonly random: Random,
    readonly fault: ReaderFault,
    readonly count: (what: string) => void,
  ) {}

  /** Copies a value to `target`. Returns its length, or −1 if it is missing. */
  read(key: KeyRange, target: Uint8Array): number {
    const { store } = this, shard = store.shardOf(key.hash);
    for (let tries = 0; tries < READ_TRIES_MAX; tries++) {
      const begun = store.beginRead(shard);
      const length = this.#copy(key, shard, target);
      if (!this.#confirm(shard, begun)) continue;
      if (length === BLOCK) break;
      if (length > PLAIN_VALUE_BYTES_MAX) this.count("longReads");
      return length;
    }
    store.lockRead(shard);
    const ref = store.find(shard, key, Date.now(), this.random.below(65_536));
    if (ref === 0 || !record.isBlock(shard, ref)) {
      const length = this.#copy(key, shard, target);
      store.unlockRead(shard);
      this.count("lockedReads");
      return length;
    }
    const block = store.pin(shard, ref);
    store.unlockRead(shard);
    for (let done = 0; done < block.lengthBytes;) {
      const piece = block.piece(done, 1 + this.random.below(50_000));
      target.set(piece, done);
      done += piece.length;
    }
    block.release();
    this.count("blockReads");
    return block.lengthBytes;
  }

  /** Reads two values atomically. Returns their lengths, with −1 for a missing one. */
  readPair(pair: readonly [Placed, Placed], first: Uint8Array, second: Uint8Array): number[] {
    const { store } = this, [left, right] = pair;
    for (let tries = 0; tries < READ_TRIES_MAX; tries++) {
      const begunLeft = store.beginRead(left.shard), begunRight = store.beginRead(right.shard);
      const lengths = [
        this.#copy(left.key, left.shard, first),
        this.#copy(right.key, right.shard, second),
      ];
      if (this.#confirm(left.shard, begunLeft) && this.#confirm(right.shard, begunRight)) {
        return lengths;
      }
    }
    store.lockRead(left.shard);
    store.lockRead(right.shard);
    const lengths = [
      this.#copy(left.key, left.shard, first),
      this.#copy(right.key, right.shard, second),
    ];
    store.unlockRead(left.shard);
    store.unlockRead(right.shard);
    this.count("lockedPairReads");
    return lengths;
  }

  /** Without a lock this may see torn data, so the caller must validate the read. */
  #copy(key: KeyRange, shard: Shard, target: Uint8Array): number {
    const ref = this.store.find(shard, key, Date.now(), this.random.below(65_536));
    if (ref === 0) return -1;
    if (record.isBlock(shard, ref)) return BLOCK;
    const value = slotValue(shard, ref), length = value.lengthBytes;
    for (let done = 0; done < length;) {
      const piece = value.piece(done, length - done);
      target.set(piece, done);
      done += piece.length;
    }
    return length;
  }

  #confirm(shard: Shard, begun: number): boolean {
    return this.fault === "confirm" || this.store.validateRead(shard, begun);
  }
}
