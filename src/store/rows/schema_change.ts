// Moves a packed row to another schema: one that has its new names, or one with exactly its own.
// The row keeps its fields. The caller holds the shard's write lock.
import type { FieldPairs } from "./field_pairs.ts";
import type { LocatedPairs } from "./located_pairs.ts";
import { NameList } from "./name_list.ts";
import type { OrderDraft } from "./order_draft.ts";
import { listRow, packListed, relocateRow } from "./row_forms.ts";
import { isWorthOwnSchema, isWorthSharing, savingOf } from "./row_policy.ts";
import type { RowRecord } from "./row_record.ts";
import { copyName } from "./schema.ts";
import { SchemaChoice } from "./schema_choice.ts";
import { countSighting } from "./sightings.ts";

const names = new NameList();
const choice = new SchemaChoice();

export class SchemaChange {
  /** The last extension. When a table gains a field, all its rows make the same one. */
  readonly #last = { from: 0, width: 0, to: 0, freedCount: 0 };

  constructor(readonly row: RowRecord, readonly located: LocatedPairs) {}

  /**
   * Returns an acquired schema that has the row's names at their positions, and those of the located
   * pairs, or 0. To that end it may move the row and the pairs to other positions.
   */
  acquireExtended(pairs: FieldPairs): number {
    const { row, located } = this;
    const { shard, width } = row;
    const repeated = this.#acquireAsLast(pairs);
    if (repeated !== 0 || !this.#listExtended(pairs)) return repeated;
    const valueBytes = row.valueBytes + located.peakGrowth;
    const schema = choice.acquire(shard, names, row.keyHash, valueBytes, row.schema);
    if (schema === 0) return 0;
    const { isPrefix, positions } = choice.placement;
    if (isPrefix) {
      this.#noteExtension(schema);
      return schema;
    }
    let kept = 0;
    while (kept < width && positions[kept] === kept) kept++;
    if (kept < width) {
      if (!row.replace(relocateRow(shard, row.ref, schema, positions))) return 0;
      shard.schemas.retain(shard.number, schema);
    }
    located.move(row, pairs.count, positions);
    return schema;
  }

  /** Moves to a schema without the absent names. Returns false if there are none, or it has none. */
  dropAbsent(): boolean {
    const { shard, ref, count, width, keyHash } = this.row;
    if (count === width) return false;
    const { schemas, number } = shard;
    listRow(shard, ref, names);
    const known = schemas.acquire(number, names, false);
    if (known !== 0) return this.#repack(known);
    const rowCount = countSighting(schemas.sightings, names.hash, keyHash);
    return isWorthSharing(rowCount, savingOf(names), schemas.bytesFor(names)) &&
      this.#repack(schemas.acquire(number, names, true));
  }

  /** Counts the row's new order, and gives it a schema of its own once many rows have had it. */
  noteOrder({ hash, bytes, width, count }: OrderDraft): void {
    const { shard, ref, schema, keyHash } = this.row;
    const { schemas, number } = shard;
    const wastedBytes = bytes + width - count;
    if (wastedBytes === 0) return;
    const mixed = Math.imul(hash ^ schema, 0x9e3779b1);
    const rowCount = countSighting(schemas.sightings, mixed ^ mixed >>> 15, keyHash);
    if (!isWorthOwnSchema(rowCount, wastedBytes, schemas.bytesOf(schema))) return;
    listRow(shard, ref, names);
    this.#repack(schemas.acquire(number, names, true));
  }

  #repack(schema: number): boolean {
    const { row } = this;
    return schema !== 0 && row.replace(packListed(row.shard, row.ref, schema));
  }

  /** The fast path of `acquireExtended()`, which reads none of the row's names. */
  #acquireAsLast(pairs: FieldPairs): number {
    const { row } = this;
    const { schemas, number } = row.shard;
    const { from, width, to, freedCount } = this.#last;
    if (row.schema !== from || row.width !== width) return 0;
    return this.located.continues(row, to, pairs) && schemas.retainSince(number, to, freedCount)
      ? to
      : 0;
  }

  #noteExtension(schema: number): void {
    const { shard: { schemas }, width, schema: old } = this.row;
    const last = this.#last;
    schemas.noteGrowth(names, width, schema);
    last.from = old;
    last.width = width;
    last.to = schema;
    last.freedCount = schemas.freedCount;
  }

  /** Lists the row's names, including absent ones, and then the new ones. Returns false beyond a limit. */
  #listExtended({ nameView, starts, ends, first, count }: FieldPairs): boolean {
    const { shard: { schemas }, schema, width } = this.row;
    names.clear();
    for (let index = 0; index < width; index++) {
      copyName(schemas.i32, schemas.view, schema, index, names);
    }
    for (let pair = 0; pair < count; pair++) {
      const at = first + pair * 2;
      if (this.located.indexes[pair] >= width && !names.add(nameView, starts[at], ends[at])) {
        return false;
      }
    }
    return true;
  }
}
