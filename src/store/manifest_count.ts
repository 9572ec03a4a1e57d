// Counts the keys that are added with the name of a table's manifest, on whatever path. Monitoring
// thus learns of a table without scanning the shards that have none.
import { isTableKey, TABLE_PREFIX } from "../config/table_prefix.ts";
import * as L from "./layout.ts";
import { keyBytesOf, keyStartOf } from "./record.ts";
import type { Shard } from "./shard.ts";

const COLON = 58;
const OPENING_BRACE = 123;
const CLOSING_BRACE = 125;

/** Whether a key has the prefix of tables, and then the shape of `NAME:{NAME}`. */
export function isManifestLike(shard: Shard, ref: number): boolean {
  const { u8 } = shard;
  const start = keyStartOf(shard, ref);
  const end = start + keyBytesOf(shard, ref);
  if (u8[end - 1] !== CLOSING_BRACE || !isTableKey(u8, start, end)) return false;
  const middle = start + TABLE_PREFIX.length + (end - start - TABLE_PREFIX.length - 3 >> 1);
  return u8[middle] === COLON && u8[middle + 1] === OPENING_BRACE;
}

/** Call for each new key, under the write lock. */
export function countIfManifest(shard: Shard, ref: number): void {
  if (isManifestLike(shard, ref)) shard.words[L.MANIFESTS_ADDED]++;
}

/** It needs no lock. */
export function manifestsAdded({ words }: Shard): number {
  return Atomics.load(words, L.MANIFESTS_ADDED);
}
