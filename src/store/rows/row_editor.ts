// Writes to a packed row. Each one either completes, or leaves the row's fields as they were. The
// caller holds the shard's write lock.
import { copyExactly } from "../../bytes/short_copy.ts";
import { type KeyRange, reallocateRecord, replaceRecord } from "../entries.ts";
import { countOf } from "../hash/segment.ts";
import { copyWords } from "../memory/word_ranges.ts";
import { valueBytesOf, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import type { FieldPairs } from "./field_pairs.ts";
import { NameList, NAMES_MAX } from "./name_list.ts";
import * as R from "./packed_row.ts";
import { draft, prepareRow } from "./row_forms.ts";
import { acquireSchema, fitsRow } from "./row_policy.ts";
import { countsOf, FLAG_TTLS, timeBytesIn, ttlCountIn } from "./row_times.ts";
import { copyName, hasNameAt, nameCountOf, prefixWords } from "./schema.ts";
import { cutTimes, TimeDraft } from "./time_draft.ts";

/** The results of a write that has changed nothing. After DECLINED, the hash needs a segment. */
export const NO_MEMORY = -1;
export const DECLINED = -2;

const names = new NameList();
const times = new TimeDraft();
/** The position in the row of each pair that is being written. */
const indexes = new Int32Array(NAMES_MAX);

export class RowEditor {
  /** The row's record, which a write may move. */
  ref = 0;
  #shard!: Shard;
  #slot = 0;
  #keyHash = 0;
  #base = 0;
  /** Set by `#locate()`: the most by which the values grow while they are written. */
  #peakGrowth = 0;
  /** The last change of schema. When a table gains a field, all its rows make the same one. */
  readonly #extension = { from: 0, width: 0, to: 0, freedCount: 0 };

  /** `slot` is the row's index slot, or 0 if it is not linked. */
  open(shard: Shard, ref: number, slot: number, keyHash: number): this {
    this.#shard = shard;
    this.ref = ref;
    this.#slot = slot;
    this.#keyHash = keyHash;
    this.#base = valueStartOf(shard, ref) >>> 2;
    return this;
  }

  /** Creates an unlinked row. Returns its number of fields, NO_MEMORY or DECLINED. */
  create(shard: Shard, key: KeyRange, pairs: FieldPairs, expiresAtMs: number): number {
    const { nameView, starts, ends, first, count } = pairs;
    if (pairs.hasTtls && !shard.schemas.allowsTrailers) return DECLINED;
    let valueBytes = 0;
    names.clear();
    for (let at = first; at < first + 2 * count; at += 2) {
      const bytes = ends[at + 1] - starts[at + 1];
      if (bytes >= R.ABSENT || !names.add(nameView, starts[at], ends[at])) return DECLINED;
      valueBytes += bytes;
    }
    if (!fitsRow(count, names.wordCount, valueBytes, 0)) return DECLINED;
    const schema = acquireSchema(shard, names, key.hash);
    if (schema === 0) return DECLINED;
    const isPlain = !pairs.hasTtls;
    const bytes = isPlain ? R.HEADER_BYTES + count + valueBytes : planPairs(shard, schema, pairs);
    const created = bytes === 0 ? 0 : prepareRow(shard, key, bytes, expiresAtMs);
    if (created === 0) {
      shard.schemas.release(shard.number, schema);
      return bytes === 0 ? DECLINED : NO_MEMORY;
    }
    this.open(shard, created, 0, key.hash);
    if (isPlain) {
      R.writeHeader(shard, this.ref, schema, count, count);
      this.#copyRun(pairs, 0, count, 0, this.#lengths + count);
    } else draft.write(shard, created, schema, pairs.valueView);
    return count;
  }

  /** Sets fields. Returns how many are new, NO_MEMORY or DECLINED. */
  set(pairs: FieldPairs): number {
    const shard = this.#shard;
    if (pairs.hasTtls && !shard.schemas.allowsTrailers) return DECLINED;
    const added = this.#locate(pairs);
    if (added < 0) return DECLINED;
    const old = R.schemaOf(shard, this.#base);
    const needsSchema = added > 0 && !this.#hasNewNames(old, pairs);
    if (needsSchema && this.#dropAbsent()) return this.set(pairs);
    const schema = needsSchema
      ? this.#acquireAsLast(old, pairs) || this.#acquireExtended(old, pairs)
      : old;
    if (schema === 0) return DECLINED;
    const result = this.#write(pairs, schema, added);
    if (needsSchema) shard.schemas.release(shard.number, result < 0 ? schema : old);
    return result;
  }

  /** Returns whether the row is within the limits if this many of its fields have a TTL. */
  fitsTtls(ttlCount: number): boolean {
    const shard = this.#shard;
    return shard.schemas.allowsTrailers &&
      this.#fits(R.schemaOf(shard, this.#base), 0, 0, ttlCount);
  }

  /** Replaces the row's expiry times. Returns false and changes nothing if out of memory. */
  replaceTimes(changed: TimeDraft): boolean {
    const shard = this.#shard;
    if (!this.#reserve(changed.plan() - timeBytesIn(this.#timeCounts))) return false;
    cutTimes(shard, this.ref, this.#base);
    changed.append(shard, this.ref, this.#base);
    R.assertWithinSlot(shard, this.ref, this.#base);
    return true;
  }

  /**
   * The fast path of `set()` for one existing field, whose value is at `at`. Returns false and changes
   * nothing if the row would have to move.
   */
  replace(index: number, at: number, view: DataView, start: number, bytes: number): boolean {
    const shard = this.#shard;
    const oldBytes = R.lengthAt(shard.u8, this.#base, index);
    const growth = bytes - oldBytes;
    if (growth > 0) {
      const schema = R.schemaOf(shard, this.#base);
      if (
        bytes >= R.ABSENT || !this.#hasSpace(growth) ||
        !this.#fits(schema, 0, growth, this.#ttlCount)
      ) {
        return false;
      }
    }
    this.#shift(at + oldBytes, growth);
    shard.u8[this.#lengths + index] = bytes;
    copyExactly(view, start, bytes, shard.view, at);
    return true;
  }

  /**
   * The fast path of `set()` for one field, if its name is the schema's next after the row's width.
   * Returns false and changes nothing for any other field, beyond a limit, or if out of memory.
   */
  append(
    nameView: DataView,
    nameStart: number,
    nameEnd: number,
    view: DataView,
    start: number,
    bytes: number,
  ): boolean {
    const shard = this.#shard;
    const schema = R.schemaOf(shard, this.#base);
    const width = R.widthOf(shard.i32, this.#base);
    if (bytes >= R.ABSENT || !this.#hasName(schema, width, nameView, nameStart, nameEnd)) {
      return false;
    }
    if (!this.#fits(schema, 1, bytes, this.#ttlCount) || !this.#reserve(1 + bytes)) return false;
    this.#widen(schema, 1);
    const end = this.#valuesEnd;
    this.#shift(end, bytes);
    shard.u8[this.#lengths + width] = bytes;
    copyExactly(view, start, bytes, shard.view, end);
    return true;
  }

  /** Moves the row into an unlinked record with the same key. */
  moveTo(created: number): void {
    const shard = this.#shard;
    const to = valueStartOf(shard, created) >>> 2;
    copyWords(shard.home, this.#base, this.#bytes + 3 >>> 2, shard.home, to);
    shard.i32[created * 2 + 1] = this.#bytes;
    replaceRecord(shard, this.#slot, this.ref, created);
    this.ref = created;
    this.#base = to;
  }

  get #bytes(): number {
    return valueBytesOf(this.#shard, this.ref);
  }

  /** The byte offset of the lengths. */
  get #lengths(): number {
    return this.#base * 4 + R.HEADER_BYTES;
  }

  get #timeCounts(): number {
    return countsOf(this.#shard, this.ref, this.#base);
  }

  get #ttlCount(): number {
    return ttlCountIn(this.#timeCounts);
  }

  /** The byte offset of the trailer, or else of the row's end. */
  get #valuesEnd(): number {
    return this.#base * 4 + this.#bytes - timeBytesIn(this.#timeCounts);
  }

  /** Writes the located pairs, of which `added` are new names of `schema`. Returns the same as `set()`. */
  #write(pairs: FieldPairs, schema: number, added: number): number {
    const shard = this.#shard;
    const editsTimes = pairs.hasTtls || (shard.i32[this.#base + 1] & FLAG_TTLS) !== 0;
    if (editsTimes && !this.#draftTimes(pairs)) return DECLINED;
    if (!this.#fits(schema, added, this.#peakGrowth, editsTimes ? times.ttlCount : 0)) {
      return DECLINED;
    }
    const timeGrowth = editsTimes ? times.plan() - timeBytesIn(this.#timeCounts) : 0;
    if (!this.#reserve(added + Math.max(0, this.#peakGrowth + timeGrowth))) return NO_MEMORY;
    if (editsTimes) cutTimes(shard, this.ref, this.#base);
    if (added > 0) this.#widen(schema, added);
    this.#writeRuns(pairs);
    if (editsTimes) times.append(shard, this.ref, this.#base);
    R.assertWithinSlot(shard, this.ref, this.#base);
    return added;
  }

  /** Drafts the expiry times after the located pairs. Returns false beyond a limit. */
  #draftTimes(pairs: FieldPairs): boolean {
    const width = R.widthOf(this.#shard.i32, this.#base);
    times.load(this.#shard, this.ref, this.#base);
    for (let pair = 0; pair < pairs.count; pair++) {
      const expiresAtMs = pairs.expiresAtMs(pair, indexes[pair] >= width);
      if (expiresAtMs >= 0 && !times.set(indexes[pair], expiresAtMs)) return false;
    }
    return true;
  }

  /** Fills `indexes`, with new fields after the others. Returns their number, or −1 beyond a limit. */
  #locate({ nameView, starts, ends, first, count }: FieldPairs): number {
    if (count > NAMES_MAX) return -1;
    const shard = this.#shard;
    const base = this.#base;
    const schema = R.schemaOf(shard, base);
    const width = R.widthOf(shard.i32, base);
    let added = 0;
    let isOneRun = true;
    let netGrowth = 0;
    let growth = 0;
    let next = indexes[0];
    for (let pair = 0; pair < count; pair++) {
      const at = first + pair * 2;
      const bytes = ends[at + 1] - starts[at + 1];
      if (bytes >= R.ABSENT) return -1;
      const found = R.findField(shard, base, schema, nameView, starts[at], ends[at], next);
      const index = found < 0 ? width + added : found;
      const change = found < 0 ? bytes : bytes - R.lengthAt(shard.u8, base, index);
      if (found < 0) added++;
      if (pair > 0 && index !== next) isOneRun = false;
      netGrowth += change;
      growth += Math.max(0, change);
      indexes[pair] = index;
      next = index + 1;
    }
    this.#peakGrowth = isOneRun ? netGrowth : growth;
    return added;
  }

  /** Returns whether the new fields are a schema's next ones after the row's width. */
  #hasNewNames(schema: number, { nameView, starts, ends, first, count }: FieldPairs): boolean {
    const width = R.widthOf(this.#shard.i32, this.#base);
    for (let pair = 0; pair < count; pair++) {
      const index = indexes[pair];
      const at = first + pair * 2;
      if (index >= width && !this.#hasName(schema, index, nameView, starts[at], ends[at])) {
        return false;
      }
    }
    return true;
  }

  #hasName(schema: number, index: number, view: DataView, start: number, end: number): boolean {
    const { i32 } = this.#shard.schemas;
    return index < nameCountOf(i32, schema) && hasNameAt(i32, schema, index, view, start, end);
  }

  /** The fast path of `#acquireExtended()`, which reads none of the row's names. */
  #acquireAsLast(old: number, pairs: FieldPairs): number {
    const { i32, schemas, number } = this.#shard;
    const { from, width, to, freedCount } = this.#extension;
    if (old !== from || width !== R.widthOf(i32, this.#base)) return 0;
    return this.#hasNewNames(to, pairs) && schemas.retainSince(number, to, freedCount) ? to : 0;
  }

  /** Returns a schema with the row's names and then the new ones, or 0. */
  #acquireExtended(old: number, { nameView, starts, ends, first, count }: FieldPairs): number {
    this.#listNames(true);
    const width = names.count;
    for (let pair = 0; pair < count; pair++) {
      const at = first + pair * 2;
      if (indexes[pair] >= width && !names.add(nameView, starts[at], ends[at])) return 0;
    }
    const schema = acquireSchema(this.#shard, names, this.#keyHash);
    if (schema === 0) return 0;
    const { schemas } = this.#shard;
    const extension = this.#extension;
    schemas.noteGrowth(names, width, schema);
    extension.from = old;
    extension.width = width;
    extension.to = schema;
    extension.freedCount = schemas.freedCount;
    return schema;
  }

  /** Moves to a schema without the absent names. Returns false if there are none, or it has none. */
  #dropAbsent(): boolean {
    const shard = this.#shard;
    const { i32, u8 } = shard;
    const count = countOf(i32, this.#base);
    const width = R.widthOf(i32, this.#base);
    if (count === width) return false;
    this.#listNames(false);
    const old = R.schemaOf(shard, this.#base);
    const schema = acquireSchema(shard, names, this.#keyHash);
    if (schema === 0) return false;
    const lengths = this.#lengths;
    times.load(shard, this.ref, this.#base);
    cutTimes(shard, this.ref, this.#base);
    let kept = 0;
    for (let index = 0; index < width; index++) {
      if (u8[lengths + index] === R.ABSENT) continue;
      u8[lengths + kept] = u8[lengths + index];
      const expiresAtMs = times.at(index);
      times.set(index, 0);
      times.set(kept, expiresAtMs);
      kept++;
    }
    this.#shift(lengths + width, count - width);
    R.rewriteHeader(shard, this.ref, schema, count, count);
    times.plan();
    times.append(shard, this.ref, this.#base);
    shard.schemas.release(shard.number, old);
    return true;
  }

  #listNames(includesAbsent: boolean): void {
    const { i32, u8, schemas } = this.#shard;
    const schema = R.schemaOf(this.#shard, this.#base);
    const width = R.widthOf(i32, this.#base);
    names.clear();
    for (let index = 0; index < width; index++) {
      if (includesAbsent || R.lengthAt(u8, this.#base, index) !== R.ABSENT) {
        copyName(schemas.i32, schemas.view, schema, index, names);
      }
    }
  }

  /** Returns whether the row is within the limits with `added` more names and `growth` more of values. */
  #fits(schema: number, added: number, growth: number, ttlCount: number): boolean {
    const { i32, schemas } = this.#shard;
    const width = R.widthOf(i32, this.#base);
    const nameWords = prefixWords(schemas.i32, schema, width + added);
    const valueBytes = this.#valuesEnd - this.#lengths - width + growth;
    return fitsRow(width + added, nameWords, valueBytes, ttlCount);
  }

  #hasSpace(growth: number): boolean {
    return growth <= R.freeBytesOf(this.#shard, this.ref, this.#base);
  }

  /** Makes the slot large enough for `growth` more bytes. Returns false if out of memory. */
  #reserve(growth: number): boolean {
    if (this.#hasSpace(growth)) return true;
    const created = reallocateRecord(this.#shard, this.ref, 0, this.#bytes + growth);
    if (created !== 0) this.moveTo(created);
    return created !== 0;
  }

  /** Appends `added` fields with empty values. */
  #widen(schema: number, added: number): void {
    const { i32, u8 } = this.#shard;
    const base = this.#base;
    const width = R.widthOf(i32, base);
    const end = this.#lengths + width;
    this.#shift(end, added);
    for (let at = end; at < end + added; at++) u8[at] = 0;
    R.rewriteHeader(this.#shard, this.ref, schema, countOf(i32, base) + added, width + added);
  }

  /** Writes the located pairs. The later values move once for each run of adjacent fields. */
  #writeRuns(pairs: FieldPairs): void {
    const { i32, u8 } = this.#shard;
    const base = this.#base;
    for (let from = 0; from < pairs.count;) {
      const index = indexes[from];
      let to = from;
      let oldBytes = 0;
      let bytes = 0;
      for (; to < pairs.count && indexes[to] === index + to - from; to++) {
        oldBytes += R.lengthAt(u8, base, indexes[to]);
        bytes += pairs.valueBytes(to);
      }
      const start = R.valueStartAt(i32, base, index);
      this.#shift(start + oldBytes, bytes - oldBytes);
      this.#copyRun(pairs, from, to, index, start);
      from = to;
    }
  }

  /** Copies the pairs `[from, to)` to the fields from `index` on, whose values begin at `start`. */
  #copyRun(pairs: FieldPairs, from: number, to: number, index: number, start: number): void {
    const { u8, view } = this.#shard;
    const { valueView, starts, ends, first } = pairs;
    let length = this.#lengths + index;
    for (let at = first + from * 2 + 1; at < first + to * 2; at += 2) {
      const bytes = ends[at] - starts[at];
      u8[length++] = bytes;
      copyExactly(valueView, starts[at], bytes, view, start);
      start += bytes;
    }
  }

  #shift(start: number, distance: number): void {
    R.shiftRow(this.#shard, this.ref, this.#base, start, distance);
  }
}

/** Drafts a new row. Returns its size, or 0 beyond a limit. */
function planPairs(shard: Shard, schema: number, pairs: FieldPairs): number {
  draft.clear();
  for (let pair = 0; pair < pairs.count; pair++) {
    draft.add(pairs.valueStart(pair), pairs.valueBytes(pair), pairs.expiresAtMs(pair, true));
  }
  return draft.plan(shard, schema);
}
