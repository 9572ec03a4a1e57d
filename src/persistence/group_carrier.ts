// Store memory for a WAL record that does not fit the ring, which then holds only a reference to
// that memory.
//
// The memory is reserved before the changes are made, because publishing must not fail. Its pages
// are not touched until then.
import { drainBuffer } from "../bytes/mapped_bytes.ts";
import { fillPieces } from "../bytes/piecewise_bytes.ts";
import type { Shard, StagedBlock, Store } from "../store/store.ts";
import type { RingPart } from "../wal/ring.ts";

export class GroupCarrier {
  readonly #store: Store;
  #block: StagedBlock | null = null;
  /**
   * Replaced blocks that await freeing, because this thread could not lock their shards at the
   * time.
   */
  readonly #outgrown: StagedBlock[] = [];

  constructor(store: Store) {
    this.#store = store;
  }

  holds(lengthBytes: number): boolean {
    return this.#block !== null && this.#block.lengthBytes >= lengthBytes;
  }

  /** Extends the reservation to `lengthBytes`. If that fails, the earlier reservation remains. */
  reserve(lengthBytes: number): boolean {
    if (this.holds(lengthBytes)) return true;
    const store = this.#store, old = this.#block;
    // A thread that has locked a shard must not wait for another one.
    const isLocked = (shard: Shard) => shard.isWriteLocked || store.isHeld(shard);
    const shard = old !== null && isLocked(old.shard)
      ? old.shard
      : store.shards.find(isLocked) ?? old?.shard ?? store.shards[0];
    const base = old?.shard === shard ? old : null;
    const stage = () => void (this.#block = store.stageForWal(shard, lengthBytes, base) ?? old);
    if (shard.isWriteLocked && !store.isHeld(shard)) store.withReentrantLock(shard, stage);
    else stage();
    if (this.#block === old) return false;
    if (old !== null && base === null) this.#outgrown.push(old);
    return true;
  }

  /**
   * Copies `table` and then `record` into the reserved memory, and destroys the contents of
   * `record`. Returns the location of the copied record. The WAL writer frees the memory.
   */
  carry(table: Uint8Array, record: Uint8Array): RingPart {
    if (!this.reserve(table.length + record.byteLength)) {
      throw new Error(`no memory was reserved for a WAL record of ${record.byteLength} bytes`);
    }
    const block = this.#block!;
    fillPieces(block, 0, table);
    drainBuffer(record, (piece, offset) => fillPieces(block, table.length + offset, piece));
    this.#block = null;
    block.isLinked = true;
    return {
      at: 0,
      shardNumber: block.shard.number,
      firstPage: block.firstPage,
      offsetBytes: table.length,
      lengthBytes: record.byteLength,
    };
  }

  /** Frees the reservation, unless this thread has locked a shard. */
  discard(): void {
    if (this.#block === null && this.#outgrown.length === 0) return;
    if (this.#store.hasWriteLocks || this.#store.isHolding) return;
    this.#block?.discard();
    this.#block = null;
    while (this.#outgrown.length > 0) this.#outgrown.pop()!.discard();
  }
}
