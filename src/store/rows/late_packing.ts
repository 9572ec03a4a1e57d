// Packs single hashes that were written before their schema existed. Requires the write lock.
import { replaceRecord } from "../entries.ts";
import { countOf } from "../hash/segment.ts";
import { TYPE_HASH } from "../layout.ts";
import { hasParts, typeOf, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import { NameList } from "./name_list.ts";
import { schemaOf } from "./packed_row.ts";
import { listSegment, packWith } from "./row_forms.ts";
import { PACKED_FIELDS_MIN } from "./row_policy.ts";
import { SchemaChoice } from "./schema_choice.ts";

/** These hashes were counted when they were written, so they now get a small table of their own. */
const sightings = new Int32Array(4);
const choice = new SchemaChoice(sightings);
const names = new NameList();

/** Returns whether a record is a small hash that keeps its names, although it has enough to share. */
export function isUnpackedRow(shard: Shard, ref: number): boolean {
  if (!shard.schemas.isOn || typeOf(shard, ref) !== TYPE_HASH || hasParts(shard, ref)) return false;
  const base = valueStartOf(shard, ref) >>> 2;
  return schemaOf(shard, base) === 0 && countOf(shard.i32, base) >= PACKED_FIELDS_MIN;
}

/** Packs the record that the last lookup found, if an existing schema suits it. Returns whether it did. */
export function packFound(shard: Shard, ref: number, keyHash: number): boolean {
  const { slot } = shard;
  if (!isUnpackedRow(shard, ref) || !listSegment(shard, ref, names)) return false;
  sightings.fill(0);
  const created = packWith(choice, shard, ref, names, keyHash);
  if (created !== 0) replaceRecord(shard, slot, ref, created);
  return created !== 0;
}
