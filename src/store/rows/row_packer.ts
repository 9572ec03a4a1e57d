// Packs the hashes that their writes have left unpacked.
//
// A write knows only the rows before it, so the same keys can take more memory when they arrive in
// another order: from a snapshot, a primary or a migration. A pass sees all rows, and creates every
// schema that pays for itself. It scans the store three times:
//
// 1. It counts the lists of names, and packs rows once their schema has paid for itself.
// 2. It packs the earlier rows of those schemas, and groups the other rows into families.
// 3. It packs the rows of the families.
//
// Rows that have lost the same field get a schema of their own when they are loaded. If schemas take
// much memory, two more scans therefore move the rows of rare ones to families.
import { type KeyVisitor, visitCursor } from "../buckets/key_visits.ts";
import { nextCursor } from "../buckets/bucket_index.ts";
import { replaceRecord } from "../entries.ts";
import * as L from "../layout.ts";
import { hasParts, typeOf, valueBytesOf, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import { powerOfTwo } from "../store_plan.ts";
import { NameList } from "./name_list.ts";
import { schemaOf, widthOf } from "./packed_row.ts";
import { draft, listRow, listSegment, packListed } from "./row_forms.ts";
import { savingOf } from "./row_policy.ts";
import { indexOfName } from "./schema.ts";
import { type Family, SchemaFamilies } from "./schema_families.ts";
import { countSighting } from "./sightings.ts";

/** A step takes up to about a millisecond. */
const KEYS_PER_STEP = 64;
const SIGHTINGS_MIN = 1024;
const SIGHTINGS_MAX = 2 ** 24;
/** Schemas are worth merging if they take this fraction of the memory of their rows. */
const SCHEMA_FRACTION_MIN = 1 / 256;

/** Lists the names of a hash and puts its fields in the draft. Returns false to skip it. */
type RowFilter = (shard: Shard, ref: number) => boolean;
/** Returns the packed copy of a row, or 0. */
type RowAction = (shard: Shard, ref: number, keyHash: number) => number;

/** The names of the current row, and those of a family. */
const names = new NameList();
const familyNames = new NameList();

/** Runs one pass. It yields the shard whose write lock the caller must hold for the next step. */
export function* packRows(shards: readonly Shard[]): Generator<Shard, void> {
  const { schemas, account } = shards[0];
  const keyCount = shards.reduce(
    (sum, { words }) => sum + words[L.ENTRIES] - words[L.PACKED_ROWS],
    0,
  );
  const sightings = new Int32Array(
    Math.min(SIGHTINGS_MAX, powerOfTwo(2 * keyCount + SIGHTINGS_MIN)),
  );
  yield* scanRows(shards, listIfUnpacked, (shard, ref, keyHash) => {
    const savedBytes = countSighting(sightings, names.hash, keyHash) * savingOf(names);
    return packEqual(shard, ref, savedBytes > schemas.bytesFor(names));
  });
  yield* packFamilies(shards, listIfUnpacked);
  if (schemas.usedBytes > account.usedBytes * SCHEMA_FRACTION_MIN) {
    yield* packFamilies(shards, listIfRare);
  }
}

function* packFamilies(shards: readonly Shard[], filter: RowFilter): Generator<Shard, void> {
  const families = new SchemaFamilies();
  yield* scanRows(shards, filter, (shard, ref) => {
    const packed = schemaAt(shard, ref) === 0 ? packEqual(shard, ref, false) : 0;
    if (packed === 0) families.learn(names);
    return packed;
  });
  yield* scanRows(shards, filter, (shard, ref) => {
    for (const family of families.candidatesFor(names)) {
      const packed = packSimilar(shard, ref, family);
      if (packed !== 0) return packed === ref ? 0 : packed;
    }
    return 0;
  });
}

function schemaAt(shard: Shard, ref: number): number {
  return schemaOf(shard, valueStartOf(shard, ref) >>> 2);
}

function listIfUnpacked(shard: Shard, ref: number): boolean {
  return schemaAt(shard, ref) === 0 && listSegment(shard, ref, names);
}

function listIfRare(shard: Shard, ref: number): boolean {
  const schema = schemaAt(shard, ref);
  const isRare = schema !== 0 &&
    shard.schemas.bytesPerRow(schema) > valueBytesOf(shard, ref) * SCHEMA_FRACTION_MIN;
  if (isRare) listRow(shard, ref, names);
  return isRare;
}

function packEqual(shard: Shard, ref: number, mayCreate: boolean): number {
  const schema = shard.schemas.acquire(shard.number, names, mayCreate);
  return schema === 0 ? 0 : packListed(shard, ref, schema);
}

/** Returns a record with the family's schema, which may be `ref`, or 0 if that would save nothing. */
function packSimilar(shard: Shard, ref: number, family: Family): number {
  const { schemas } = shard;
  if (!family.list(familyNames) || family.savedBytes <= 2 * schemas.bytesFor(familyNames)) return 0;
  const schema = schemas.acquire(shard.number, familyNames, true);
  if (schema === 0) return 0;
  const old = schemaAt(shard, ref);
  const width = schema === old ? 0 : findIndexes(schemas.i32, schema);
  const widthLimit = old === 0
    ? savingOf(names)
    : widthOf(shard.i32, valueStartOf(shard, ref) >>> 2) + schemas.bytesPerRow(old);
  if (width > 0 && width < widthLimit) return packListed(shard, ref, schema);
  schemas.release(shard.number, schema);
  return schema === old ? ref : 0;
}

/** Calls `action` for each small hash that `filter` lists. */
function* scanRows(
  shards: readonly Shard[],
  filter: RowFilter,
  action: RowAction,
): Generator<Shard, void> {
  for (const shard of shards) {
    const visit: KeyVisitor = (ref, keyHash, slot) => {
      if (typeOf(shard, ref) !== L.TYPE_HASH || hasParts(shard, ref)) return;
      const packed = filter(shard, ref) ? action(shard, ref, keyHash) : 0;
      if (packed !== 0) replaceRecord(shard, slot, ref, packed);
    };
    let cursor = 0;
    let visited = KEYS_PER_STEP;
    do {
      if (visited >= KEYS_PER_STEP) {
        yield shard;
        visited = 0;
      }
      visited += 1 + visitCursor(shard, cursor, visit);
      cursor = nextCursor(shard, cursor);
    } while (cursor !== 0);
  }
}

/** Finds the names in a schema. Returns the row's width, or 0 unless all are there in this order. */
function findIndexes(i32: Int32Array, schema: number): number {
  const indexes = draft.positions;
  let width = 0;
  for (let i = 0; i < names.count; i++) {
    const start = names.offsets[i] * 4;
    indexes[i] = indexOfName(i32, schema, names.view, start, start + names.lengths[i]);
    if (indexes[i] < width) return 0;
    width = indexes[i] + 1;
  }
  return width;
}
