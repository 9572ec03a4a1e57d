// A command's own copy of a value on disk. It counts as client memory.
//
// A long copy is a block of the store, from which a reply is sent in place. A short one is a pooled
// buffer, because the garbage collector would let them pile up.

import { FlatBytes } from "../bytes/piecewise_bytes.ts";
import { COPIED_RANGE_BYTES_MAX } from "../limits.ts";
import type { ValueSource } from "../protocol/reply_writer.ts";
import type { DiskReference, KeyRange, StagedBlock, Store, StringValue } from "../store/store.ts";
import type { KeyOnDisk } from "./reference_eviction.ts";

const UNIT_BYTES = 4096;
const POOLED_BYTES_MAX = 2 ** 21;
/** This thread's unused buffers, indexed by their size in multiples of UNIT_BYTES. */
const pool: Uint8Array[][] = [];
let pooledBytes = 0;

export class DiskCopy implements KeyOnDisk {
  readonly key: KeyRange;
  readonly reference: DiskReference;
  /** The value, or null until it has been read and checked. */
  value: StringValue | null = null;
  /** Why the value is lost, or null. */
  problem: string | null = null;
  /** The error reply if this command cannot get the value although it may be intact, or null. */
  refusal: string | null = null;
  /** Whether a command has used this copy. */
  isUsed = false;
  /** Whether that use may bring the value back into memory. */
  mayPromote = false;

  readonly #store: Store;
  #memory: StagedBlock | Uint8Array | null = null;
  #holders = 1;

  constructor(store: Store, { key, reference }: KeyOnDisk) {
    this.#store = store;
    this.key = key;
    this.reference = reference;
  }

  get isLong(): boolean {
    return this.reference.lengthBytes > COPIED_RANGE_BYTES_MAX;
  }

  /** Returns the memory to read into. Without `mayLock`, neither this nor `release()` locks. */
  allocate(mayLock: boolean): StringValue {
    const store = this.#store, { lengthBytes } = this.reference;
    const shard = store.shardOf(this.key.hash), units = Math.ceil(lengthBytes / UNIT_BYTES);
    const block = mayLock && this.isLong ? store.stageReceived(shard, lengthBytes) : null;
    if (block !== null) return this.#memory = block;
    const pooled = pool[units]?.pop();
    pooledBytes -= pooled?.length ?? 0;
    this.#memory = pooled ?? new Uint8Array(units * UNIT_BYTES);
    store.account.addForClients(units);
    return new FlatBytes(this.#memory.subarray(0, lengthBytes));
  }

  /** Returns bytes `[from, to)` for a reply. The result holds this copy until the reply is sent. */
  source(from: number, to: number): ValueSource {
    const value = this.value!;
    this.hold();
    return {
      lengthBytes: to - from,
      piece: (offset, bytesMax) =>
        value.piece(from + offset, Math.min(bytesMax, to - from - offset)),
      release: () => this.release(),
    };
  }

  hold(): void {
    this.#holders++;
  }

  /** Releases one hold on the copy. The last release frees its memory, which may lock a shard. */
  release(): void {
    const memory = this.#memory;
    if (--this.#holders > 0 || memory === null) return;
    this.value = this.#memory = null;
    if (!(memory instanceof Uint8Array)) return memory.discard();
    const units = memory.length / UNIT_BYTES;
    this.#store.account.addForClients(-units);
    if (this.isLong) return;
    // Empty a full pool, so that it adapts when the sizes of values change.
    if (pooledBytes + memory.length > POOLED_BYTES_MAX) pool.length = pooledBytes = 0;
    pooledBytes += memory.length;
    (pool[units] ??= []).push(memory);
  }
}
