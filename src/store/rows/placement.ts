// The positions of a list's names in a schema, and the search for the schema that lacks the fewest.
import type { Shard } from "../shard.ts";
import { type NameList, NAMES_MAX } from "./name_list.ts";
import { copyName, hasNameAt, indexOfHashedName, nameCountOf } from "./schema.ts";
import type { SchemaTable } from "./schema_table.ts";

/** A list is looked up by its set of names, and by its last, middle and first name. */
const LOOKUPS = 4;
/** About what a step back in the schema adds to a row's order: two runs. */
const DESCENT_BYTES = 6;

/** For each position in a schema, the index of its name in a list, or −1. */
const listIndexes = new Int32Array(NAMES_MAX + 1);

export class Placement {
  /** Whether the schema starts with the list. The other members are then undefined. */
  isPrefix = true;
  /** Each name's position, or −1 if the schema lacks it. */
  readonly positions: Int32Array = new Int32Array(NAMES_MAX);
  missingCount = 0;
  /** Whether the schema has all names, in the list's order. */
  isInOrder = true;
  width = 0;
  /** About what a row spends on absent names and on its order. */
  wastedBytes = 0;

  /**
   * Places the names in the nearest of a few schemas, and counts a row of it. It tries `current`
   * first, unless that is 0. Returns 0 if each lacks more than half of the names.
   */
  acquireNearest({ schemas, number }: Shard, names: NameList, current: number): number {
    let nearest = 0;
    let placed = 0;
    let missingMin = (names.count >> 1) + 1;
    for (let lookup = current === 0 ? 0 : -1; lookup < LOOKUPS && missingMin > 0; lookup++) {
      if (lookup < 0) schemas.retain(number, current);
      const schema = lookup < 0
        ? current
        : schemas.acquireLeader(number, lookupHash(names, lookup));
      let dropped = schema;
      if (schema !== 0 && schema !== nearest && schema !== placed) {
        placed = schema;
        this.place(schemas.i32, schema, names);
        if (this.missingCount < missingMin) {
          missingMin = this.missingCount;
          dropped = nearest;
          nearest = schema;
        }
      }
      if (dropped !== 0) schemas.release(number, dropped);
    }
    if (nearest !== 0 && nearest !== placed) this.place(schemas.i32, nearest, names);
    return nearest;
  }

  place(i32: Int32Array, schema: number, names: NameList): void {
    const { view, offsets, lengths, nameHashes, count } = names;
    const nameCount = nameCountOf(i32, schema);
    let missingCount = 0;
    let descents = 0;
    let width = 0;
    let next = 0;
    let isInRun = true;
    for (let i = 0; i < count; i++) {
      const start = offsets[i] * 4;
      const end = start + lengths[i];
      const index: number =
        isInRun && next < nameCount && hasNameAt(i32, schema, next, view, start, end)
          ? next
          : indexOfHashedName(i32, schema, nameHashes[i], view, start, end);
      this.positions[i] = index;
      isInRun = index === next;
      if (index < 0) {
        missingCount++;
        continue;
      }
      if (index < next) descents++;
      next = index + 1;
      width = Math.max(width, next);
    }
    this.isInOrder = missingCount === 0 && descents === 0;
    this.isPrefix = this.isInOrder && width === count;
    this.missingCount = missingCount;
    this.width = width;
    this.wastedBytes = width - count + Math.min(count, descents * DESCENT_BYTES);
  }

  unionCount({ i32 }: SchemaTable, schema: number): number {
    return nameCountOf(i32, schema) + this.missingCount;
  }

  /**
   * Lists a schema's names, and each missing name before the one that follows it in the placed list.
   * Rows that only lack fields then need no order. Returns false beyond a limit.
   */
  listUnion(schemas: SchemaTable, schema: number, names: NameList, union: NameList): boolean {
    const { view, offsets, lengths, count } = names;
    const { positions } = this;
    const nameCount = nameCountOf(schemas.i32, schema);
    listIndexes.fill(-1, 0, nameCount);
    listIndexes[nameCount] = count;
    for (let i = 0; i < count; i++) if (positions[i] >= 0) listIndexes[positions[i]] = i;
    union.clear();
    for (let index = 0; index <= nameCount; index++) {
      let i = listIndexes[index];
      while (i > 0 && positions[i - 1] < 0) i--;
      for (; i < listIndexes[index]; i++) {
        if (!union.add(view, offsets[i] * 4, offsets[i] * 4 + lengths[i])) return false;
      }
      if (index < nameCount && !copyName(schemas.i32, schemas.view, schema, index, union)) {
        return false;
      }
    }
    return true;
  }
}

function lookupHash(names: NameList, lookup: number): number {
  if (lookup === 0) return names.setHash;
  return names.nameHashes[(LOOKUPS - 1 - lookup) * (names.count - 1) >> 1];
}
