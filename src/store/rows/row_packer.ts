// Packs the hashes that their writes have left unpacked, or on a schema that costs them memory.
//
// A write knows only the rows before it, so the same keys can take more memory when they arrive in
// another order: from a snapshot, a primary or a migration. A pass sees all rows, and creates every
// schema that pays for itself. It scans the store three or four times:
//
// 1. It counts the lists of names, and packs rows once their schema has paid for itself.
// 2. It packs the earlier rows of those schemas, and groups the other rows into families.
// 3. It packs the rows of the families, and offers the rest to `schema_choice.ts`.
// 4. If that has taken any, it offers the earlier ones again.
//
// Rows that have lost the same field get a schema of their own when they are loaded. If schemas take
// much memory, two more scans therefore move the rows of rare ones to families. In small shards,
// `row_slots.ts` ends the pass.
import { countOf } from "../hash/segment.ts";
import * as L from "../layout.ts";
import { CLASS_UNITS } from "../memory/arena.ts";
import { valueBytesOf, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import { powerOfTwo } from "../store_plan.ts";
import { NameList } from "./name_list.ts";
import { hasOrder, schemaOf, widthOf } from "./packed_row.ts";
import { Placement } from "./placement.ts";
import { draft, listRow, listSegment, packListed, packWith } from "./row_forms.ts";
import { orderBytesOf } from "./row_order.ts";
import { savingOf } from "./row_policy.ts";
import { RowScan, type Steps } from "./row_scan.ts";
import { classFor, tightenSlots } from "./row_slots.ts";
import { SchemaChoice } from "./schema_choice.ts";
import { type Family, SchemaFamilies } from "./schema_families.ts";
import { countSighting, SIGHTINGS_MAX } from "./sightings.ts";

const SIGHTING_ENTRIES_MIN = 1024;
const SIGHTING_ENTRIES_MAX = 2 ** 24;
/** Schemas are worth merging if they take this fraction of the memory of their rows. */
const SCHEMA_FRACTION_MIN = 1 / 256;
/**
 * Rows in random order have no families, and looking for them is slow. A host's rows are left alone
 * once this many have joined none. Each one that joins makes up for several.
 */
const STRAYS_MAX = 1024;
const STRAYS_PER_MEMBER = 16;

/** Lists a hash's names and fields. Returns what a schema of its own would save, or 0 to skip it. */
type RowFilter = (shard: Shard, ref: number) => number;
/** Returns the packed copy of a row, or 0. */
type RowAction = (shard: Shard, ref: number, saving: number, keyHash: number) => number;

/** The names of the current row, those of a family, and the row's positions among them. */
const names = new NameList();
const familyNames = new NameList();
const placement = new Placement();

export class RowPacker {
  readonly scan: RowScan = new RowScan();
  /** By host: the rows with an order that have joined no family. */
  readonly #strays = new Map<number, number>();

  constructor(readonly shards: readonly Shard[]) {}

  *steps(): Steps {
    const { schemas, account } = this.shards[0];
    const sightings = this.#createSightings();
    yield* this.#visit(listIfLoose, (shard, ref, saving, keyHash) => {
      const rowCount = countSighting(sightings, names.hash, keyHash);
      const isDue = rowCount * saving > schemas.bytesFor(names) || rowCount === SIGHTINGS_MAX;
      return packEqual(shard, ref, isDue);
    });
    const choice = new SchemaChoice(sightings.fill(0));
    let hostedCount = 0;
    const packHosted: RowAction = (shard, ref, _saving, keyHash) => {
      const packed = schemaAt(shard, ref) === 0 ? packWith(choice, shard, ref, names, keyHash) : 0;
      if (packed !== 0) hostedCount++;
      return packed;
    };
    yield* this.#packFamilies(listIfLoose, packHosted);
    sightings.fill(0);
    if (hostedCount > 0) yield* this.#visit(listIfUnpacked, packHosted);
    if (schemas.usedBytes > account.usedBytes * SCHEMA_FRACTION_MIN) {
      yield* this.#packFamilies(listIfRare, () => 0);
    }
    for (const shard of this.shards) yield* tightenSlots(this.scan, shard);
  }

  #createSightings(): Int32Array {
    const rowCount = this.shards.reduce((sum, { words }) => sum + words[L.ENTRIES], 0);
    return new Int32Array(
      Math.min(SIGHTING_ENTRIES_MAX, powerOfTwo(2 * rowCount + SIGHTING_ENTRIES_MIN)),
    );
  }

  /** Packs the rows of `filter` in families, and passes the remaining ones to `otherwise`. */
  *#packFamilies(filter: RowFilter, otherwise: RowAction): Steps {
    const families = new SchemaFamilies();
    const isLoose = filter === listIfLoose;
    const isCandidate = (shard: Shard, ref: number): boolean =>
      !isLoose || needsFamily(shard, ref) && this.#strayCount(hostAt(shard, ref)) <= STRAYS_MAX;
    yield* this.#visit(filter, (shard, ref, saving) => {
      const packed = isLoose ? packEqual(shard, ref, false) : 0;
      if (packed !== 0 || !isCandidate(shard, ref)) return packed;
      const change = families.learn(names, saving) ? -STRAYS_PER_MEMBER : 1;
      const host = hostAt(shard, ref);
      if (host !== 0) this.#strays.set(host, this.#strayCount(host) + change);
      return 0;
    });
    const ifCandidate: RowFilter = (shard, ref) => isCandidate(shard, ref) ? filter(shard, ref) : 0;
    yield* this.#visit(ifCandidate, (shard, ref, saving, keyHash) => {
      for (const family of families.agreeingWith(names)) {
        const packed = packSimilar(shard, ref, family, isLoose);
        if (packed !== 0) return packed === ref ? 0 : packed;
      }
      return otherwise(shard, ref, saving, keyHash);
    });
  }

  #strayCount(host: number): number {
    return this.#strays.get(host) ?? 0;
  }

  /** Calls `action` for each small hash that `filter` lists. */
  *#visit(filter: RowFilter, action: RowAction): Steps {
    for (const shard of this.shards) {
      yield* this.scan.steps(shard, (ref, keyHash) => {
        const saving = filter(shard, ref);
        return saving === 0 ? 0 : action(shard, ref, saving, keyHash);
      });
    }
  }
}

function schemaAt(shard: Shard, ref: number): number {
  return schemaOf(shard, valueStartOf(shard, ref) >>> 2);
}

/** Returns the schema of a row that stores its order, and otherwise 0. */
function hostAt(shard: Shard, ref: number): number {
  return hasOrder(shard.i32, valueStartOf(shard, ref) >>> 2) ? schemaAt(shard, ref) : 0;
}

/** Returns the size of the slot that a record's key needs with a value of `bytes`. */
function slotBytesFor(shard: Shard, ref: number, bytes: number): number {
  return CLASS_UNITS[classFor(shard, ref, bytes)] * 8;
}

function listIfUnpacked(shard: Shard, ref: number): number {
  return schemaAt(shard, ref) === 0 && listSegment(shard, ref, names) ? savingOf(names) : 0;
}

/** Lists an unpacked hash, or a row that needs a larger slot because of its order or absent names. */
function listIfLoose(shard: Shard, ref: number): number {
  if (schemaAt(shard, ref) === 0) return listIfUnpacked(shard, ref);
  const { i32 } = shard;
  const base = valueStartOf(shard, ref) >>> 2;
  const bytes = valueBytesOf(shard, ref);
  const wastedBytes = orderBytesOf(shard, ref, base) + widthOf(i32, base) - countOf(i32, base);
  const saving = slotBytesFor(shard, ref, bytes) - slotBytesFor(shard, ref, bytes - wastedBytes);
  if (saving > 0) listRow(shard, ref, names);
  return saving;
}

/** Returns whether a family could help a loose hash. A row that only lacks names is in one already. */
function needsFamily(shard: Shard, ref: number): boolean {
  return schemaAt(shard, ref) === 0 || hostAt(shard, ref) !== 0;
}

function listIfRare(shard: Shard, ref: number): number {
  const schema = schemaAt(shard, ref);
  const isRare = schema !== 0 &&
    shard.schemas.bytesPerRow(schema) > valueBytesOf(shard, ref) * SCHEMA_FRACTION_MIN;
  if (!isRare) return 0;
  listRow(shard, ref, names);
  return savingOf(names);
}

function packEqual(shard: Shard, ref: number, mayCreate: boolean): number {
  const schema = shard.schemas.acquire(shard.number, names, mayCreate);
  return schema === 0 ? 0 : packListed(shard, ref, schema);
}

/** Returns a record with the family's schema, which may be `ref`, or 0 if that would save nothing. */
function packSimilar(shard: Shard, ref: number, family: Family, isLoose: boolean): number {
  const { schemas } = shard;
  if (!family.list(familyNames) || family.savedBytes <= 2 * schemas.bytesFor(familyNames)) return 0;
  const schema = schemas.acquire(shard.number, familyNames, true);
  if (schema === 0) return 0;
  const old = schemaAt(shard, ref);
  if (schema !== old) placement.place(schemas.i32, schema, names);
  // A family knows its names only by their hashes, so it may differ from the row after all.
  if (schema !== old && placement.isInOrder && isSmaller(shard, ref, isLoose)) {
    draft.place(placement);
    return packListed(shard, ref, schema);
  }
  schemas.release(shard.number, schema);
  return schema === old ? ref : 0;
}

/** Returns whether the listed hash takes less memory at `placement`. */
function isSmaller(shard: Shard, ref: number, isLoose: boolean): boolean {
  const base = valueStartOf(shard, ref) >>> 2;
  const old = schemaOf(shard, base);
  if (old === 0) return placement.width < savingOf(names);
  const growth = placement.width - widthOf(shard.i32, base) - orderBytesOf(shard, ref, base);
  if (!isLoose) return growth < shard.schemas.bytesPerRow(old);
  const bytes = valueBytesOf(shard, ref);
  return slotBytesFor(shard, ref, bytes + growth) < slotBytesFor(shard, ref, bytes);
}
