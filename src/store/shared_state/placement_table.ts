// Placements: the exceptions to the rule that the low bits of a key's hash select its shard.
//
// A large value cannot leave its shard without being copied, so RENAME brings the new name to the
// value. The name keeps its hash, and this table says which shard has the keys with that hash.
//
// A hash changes shards only under the write lock of the shard that it leaves. So a thread that has
// locked a shard checks once that it is still the right one, and a lock-free reader checks `version`.
//
//   version · for each bucket, a byte with a bit per used entry · the buckets' entries
//
// The low bits of a hash select the bucket. An entry has the other bits, and the shard's number + 1.
import { loadAcquire } from "../../runtime/seqlock.ts";

const BUCKET_COUNT = 1024;
const BUCKET_MASK = BUCKET_COUNT - 1;
const BUCKET_ENTRIES = 8;
const VERSION_BYTES = 64;

export function createPlacementMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(VERSION_BYTES + BUCKET_COUNT * (1 + BUCKET_ENTRIES * 4));
}

/** The placed hashes that concern one shard. */
export interface ShardPlacements {
  /** Those that are in this shard. A caller may reorder them. */
  readonly inside: number[];
  /** Those whose low bits select this shard, but which are in another. */
  readonly away: number[];
}

export class PlacementTable {
  readonly #version: Int32Array;
  readonly #used: Uint8Array;
  readonly #entries: Int32Array;
  readonly #shardMask: number;
  #lists: ShardPlacements[] = [];
  #listedVersion = NaN;

  constructor(memory: SharedArrayBuffer, shardCount: number) {
    this.#version = new Int32Array(memory, 0, 1);
    this.#used = new Uint8Array(memory, VERSION_BYTES, BUCKET_COUNT);
    this.#entries = new Int32Array(memory, VERSION_BYTES + BUCKET_COUNT);
    this.#shardMask = shardCount - 1;
  }

  /** A number that changes with the table. */
  get version(): number {
    return loadAcquire(this.#version, 0);
  }

  /** Returns the number of the shard that has the keys with this hash. */
  shardNumberOf(hash: number): number {
    return this.#used[hash & BUCKET_MASK] === 0 ? hash & this.#shardMask : this.#lookUp(hash);
  }

  #lookUp(hash: number): number {
    const first = (hash & BUCKET_MASK) * BUCKET_ENTRIES;
    for (let at = first; at < first + BUCKET_ENTRIES; at++) {
      const entry = this.#entries[at];
      if (isEntryOf(entry, hash)) return (entry & BUCKET_MASK) - 1;
    }
    return hash & this.#shardMask;
  }

  /** Places a hash in a shard. Requires both shards' write locks. Returns false if there is no space. */
  place(hash: number, shardNumber: number): boolean {
    if (shardNumber >= BUCKET_MASK) return false;
    const bucket = hash & BUCKET_MASK;
    const entries = this.#entriesOf(bucket);
    const entry = (hash & ~BUCKET_MASK) | (shardNumber + 1);
    let index = entries.findIndex((each) => isEntryOf(each, hash));
    if (index >= 0 && entries[index] === entry) return true;
    if (index < 0) {
      index = entries.findIndex((_, i) => Atomics.compareExchange(entries, i, 0, entry) === 0);
    }
    if (index < 0) return false;
    Atomics.store(entries, index, entry);
    Atomics.or(this.#used, bucket, 1 << index);
    Atomics.add(this.#version, 0, 1);
    return true;
  }

  /** Removes a placed hash. Requires the write lock of its shard. */
  remove(hash: number): void {
    const bucket = hash & BUCKET_MASK;
    const entries = this.#entriesOf(bucket);
    const index = entries.findIndex((each) => isEntryOf(each, hash));
    Atomics.and(this.#used, bucket, ~(1 << index));
    Atomics.store(entries, index, 0);
    Atomics.add(this.#version, 0, 1);
  }

  /** Returns the placed hashes that concern a shard. They are current while it is locked. */
  of(shardNumber: number): ShardPlacements {
    if (this.version !== this.#listedVersion) this.#list();
    return this.#lists[shardNumber];
  }

  #list(): void {
    this.#listedVersion = Atomics.load(this.#version, 0);
    this.#lists = Array.from({ length: this.#shardMask + 1 }, () => ({ inside: [], away: [] }));
    for (let bucket = 0; bucket < BUCKET_COUNT; bucket++) {
      if (this.#used[bucket] === 0) continue;
      for (const entry of this.#entriesOf(bucket)) {
        if (entry === 0) continue;
        const hash = (entry & ~BUCKET_MASK) | bucket;
        const number = (entry & BUCKET_MASK) - 1;
        this.#lists[number].inside.push(hash);
        if (number !== (hash & this.#shardMask)) {
          this.#lists[hash & this.#shardMask].away.push(hash);
        }
      }
    }
  }

  #entriesOf(bucket: number): Int32Array {
    return this.#entries.subarray(bucket * BUCKET_ENTRIES, (bucket + 1) * BUCKET_ENTRIES);
  }
}

function isEntryOf(entry: number, hash: number): boolean {
  return entry !== 0 && ((entry ^ hash) & ~BUCKET_MASK) === 0;
}
