// Finds the keys of the tables' manifests. A shard is scanned only after it has gained one.
import { latin1 } from "../bytes/latin1.ts";
import type { Work } from "../runtime/pacing.ts";
import {
  isManifestLike,
  type KeyRange,
  manifestsAdded,
  type Shard,
  slotOfRecord,
  type Store,
} from "../store/store.ts";
import { parseTableKey, TABLE_NAME } from "../table_format/table_keys.ts";

const CHAINS_PER_STEP = 64;

export interface ManifestKey {
  readonly name: string;
  readonly key: KeyRange;
  readonly slot: number;
}

interface ShardKeys {
  /** The shard's `manifestsAdded()` before its scan. */
  readonly addedCount: number;
  readonly keys: readonly ManifestKey[];
}

export class ManifestKeys {
  readonly #store: Store;
  readonly #shards: ShardKeys[];

  constructor(store: Store) {
    this.#store = store;
    this.#shards = store.shards.map(() => ({ addedCount: 0, keys: [] }));
  }

  /** Returns the keys of all manifests. It may include some that were deleted. */
  *find(): Work<ManifestKey[]> {
    for (const [i, shard] of this.#store.shards.entries()) {
      const addedCount = manifestsAdded(shard);
      if (addedCount === this.#shards[i].addedCount) continue;
      this.#shards[i] = { addedCount, keys: yield* this.#scan(shard) };
    }
    return this.#shards.flatMap(({ keys }) => keys);
  }

  *#scan(shard: Shard): Work<ManifestKey[]> {
    const store = this.#store;
    // A scan may visit a key twice.
    const found = new Map<string, ManifestKey>();
    const visit = (_: Shard, ref: number): void => {
      if (!isManifestLike(shard, ref)) return;
      const key = store.copyKey(shard, ref);
      const { view, start, end } = key;
      const text = latin1(new Uint8Array(view.buffer, view.byteOffset + start, end - start));
      const { name, id } = parseTableKey(text) ?? {};
      if (name === undefined || id !== undefined || !TABLE_NAME.test(name)) return;
      found.set(`${key.database} ${name}`, { name, key, slot: slotOfRecord(shard, ref) });
    };
    let cursor = 0;
    do {
      cursor = store.scanShard(shard, cursor, CHAINS_PER_STEP, visit);
      yield null;
    } while (cursor !== 0);
    return [...found.values()];
  }
}
