// Digests of a database's index definitions, by which shard groups exchange only those that differ.
//
// Indexes are divided into buckets by name. A digest has the XOR of each bucket's hashes, so its
// size is fixed, and it reveals a single missing index. Nodes of different releases compare digests,
// so a change of this scheme needs new subcommands.
import { createHash } from "node:crypto";
import { crc32 } from "node:zlib";
import type { IndexDefinition } from "../../search/definition.ts";
import { type DefinitionList, fingerprintOf } from "./shard_protocol.ts";

/** At the limit of 2,048 indexes, a bucket has eight on average. */
const BUCKETS = 256;

/** What another group needs to have the same definitions. */
export interface Difference {
  readonly list: DefinitionList;
  /** The buckets that `list` covers completely, so that other indexes in them are to be dropped. */
  readonly buckets: readonly number[];
}

const hashes = new WeakMap<IndexDefinition, { readonly bucket: number; readonly hash: bigint }>();

function hashOf([name, definition]: DefinitionList[number]): { bucket: number; hash: bigint } {
  return hashes.getOrInsertComputed(definition, () => ({
    bucket: crc32(name) % BUCKETS,
    hash: createHash("sha1").update(`${fingerprintOf(definition)} ${name}`).digest()
      .readBigUInt64LE(),
  }));
}

function bucketsOf(list: DefinitionList): BigUint64Array {
  const buckets = new BigUint64Array(BUCKETS);
  for (const { bucket, hash } of list.map(hashOf)) buckets[bucket] ^= hash;
  return buckets;
}

/** Returns a short text that is equal for equal definitions, in any order. */
export function checksumOf(list: DefinitionList): string {
  return bucketsOf(list).reduce((a, b) => a ^ b).toString(16);
}

export function digestOf(list: DefinitionList): Uint8Array {
  return new Uint8Array(bucketsOf(list).buffer);
}

/** Returns what a group with that digest needs to have the definitions of `list`. */
export function differenceTo(list: DefinitionList, digest: Uint8Array): Difference {
  if (digest.length !== BUCKETS * BigUint64Array.BYTES_PER_ELEMENT) return replacementBy(list);
  const theirs = new BigUint64Array(new Uint8Array(digest).buffer);
  const deltas = bucketsOf(list).map((own, bucket) => own ^ theirs[bucket]);
  const buckets = new Set(deltas.keys().filter((bucket) => deltas[bucket] !== 0n));
  for (const { bucket, hash } of list.map(hashOf)) {
    if (deltas[bucket] === hash) buckets.delete(bucket);
  }
  const needed = list.filter((index) => {
    const { bucket, hash } = hashOf(index);
    return buckets.has(bucket) || deltas[bucket] === hash;
  });
  return { list: needed, buckets: [...buckets] };
}

/** Returns the difference that turns any definitions into those of `list`. */
function replacementBy(list: DefinitionList): Difference {
  return { list, buckets: [...Array(BUCKETS).keys()] };
}

/** Returns the changes that apply a difference to `own`, by index name. Null drops an index. */
export function changesOf(
  { list, buckets }: Difference,
  own: DefinitionList,
): Map<string, IndexDefinition | null> {
  const wanted = new Map(list.map(([name, definition]) => [name, definition] as const).reverse());
  const covered = new Set(buckets);
  const dropped = new Map<string, IndexDefinition | null>();
  for (const index of own) {
    const [name, definition] = index;
    if (!wanted.has(name)) {
      if (covered.has(hashOf(index).bucket)) dropped.set(name, null);
    } else if (fingerprintOf(wanted.get(name)) === fingerprintOf(definition)) wanted.delete(name);
  }
  return new Map([...dropped, ...wanted]);
}
