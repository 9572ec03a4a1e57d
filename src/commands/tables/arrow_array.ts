// Turns the lists, structs and maps of one column into the arrays of an Arrow batch.
//
// A first pass measures the stored values, which gives the exact size of each buffer. That may be far more
// than the values' own, because the parts of a null struct or a null fixed list take room too. The second
// pass writes each value at its index, and never visits such parts.
import { copyExactly, copyShort, SHORT_COPY_BYTES_MAX } from "../../bytes/short_copy.ts";
import { damagedList, ListValue, MapValue } from "../../table_format/list_value.ts";
import { isScalar, type ValueType, VARIABLE, widthOf } from "../../table_format/value_type.ts";
import { WordBuffer } from "../../table_format/word_buffer.ts";
import { childrenOf } from "./arrow_messages.ts";

/** The padding of an array's three buffers, and the offset after its last value. */
const ARRAY_SLACK_BYTES = 32;
const NO_BITMAP = -1;
const NO_BYTES = WordBuffer.of(0);

/** The batch that is being written. */
export interface BatchBody {
  addNode(length: number, nullCount: number): void;
  /** Takes the next bytes of the body as a buffer, and returns their offset. */
  addBuffer(bytes: number): number;
}

/** A field is null unless it gets a value. An element is zero or empty, unless it is said to be null. */
type Role = "field" | "element";

export class ArrowArray {
  readonly #type: ValueType;
  readonly #role: Role;
  readonly #width: number;
  readonly #isScalar: boolean;
  /** The length of a fixed list. */
  readonly #size: number | undefined;
  /** The words of an offset, or 0 if it has none. */
  readonly #offsetWords: number;
  readonly #children: readonly ArrowArray[];
  readonly #list: ListValue = new ListValue();
  readonly #map: MapValue | null;
  #length: number = 0;
  /** The values of a field, or the nulls among elements. */
  #markedCount: number = 0;
  /** The last offset: the bytes of strings, or the elements of lists or maps. */
  #total: number = 0;
  /** The buffers, as offsets in bytes. */
  #out: WordBuffer = NO_BYTES;
  #bitmap: number = NO_BITMAP;
  #offsets: number = 0;
  #values: number = 0;
  /** The index of the last offset that has been written. */
  #offsetIndex: number = 0;

  /** `length` is that of a column's lists. */
  constructor(type: ValueType, role: Role, length?: number, isEntries: boolean = false) {
    const { name, form } = type;
    const childRole = name === "struct" && !isEntries ? "field" : "element";
    this.#type = type;
    this.#role = role;
    this.#width = widthOf(type);
    this.#isScalar = isScalar(type);
    this.#size = form === "fixed" ? type.size ?? length : undefined;
    const hasOffsets = this.#width === VARIABLE && name !== "struct" && form !== "fixed";
    this.#offsetWords = hasOffsets ? offsetWordsOf(type) : 0;
    this.#children = childrenOf(type)
      .map((child) => new ArrowArray(child.type, childRole, undefined, name === "map"));
    this.#map = name === "map" ? new MapValue() : null;
  }

  clear(): void {
    this.#markedCount = 0;
    this.#total = 0;
    for (const child of this.#children) child.clear();
  }

  /** Counts the value in `[start, end)`, which is no null. Throws if it is damaged. */
  measure(view: DataView, start: number, end: number): void {
    const { element, fields } = this.#type;
    const list = this.#list;
    const children = this.#children;
    if (this.#role === "field") this.#markedCount++;
    if (element !== undefined) {
      list.open(view, start, end, children[0].#width);
      if (list.count !== (this.#size ?? list.count)) throw damagedList();
      this.#total += list.count;
      children[0].#measureElements(view, list);
    } else if (this.#map !== null) {
      const [keys, values] = children[0].#children;
      this.#map.open(view, start, end, fields!);
      this.#total += this.#map.keys.count;
      keys.#measureElements(view, this.#map.keys);
      values.#measureElements(view, this.#map.values);
    } else if (fields !== undefined) {
      list.openStruct(view, start, end, fields);
      for (let i = 0; i < fields.length; i++) {
        if (!list.isNull(i)) children[i].measure(view, list.startOf(i), list.startOf(i + 1));
      }
    } else this.#total += end - start;
  }

  /** Ends the first pass for an array of this length, and returns a bound on its bytes. */
  bytesFor(length: number): number {
    this.#length = length;
    const childLength = this.#type.name === "struct"
      ? length
      : this.#size === undefined
      ? this.#total
      : length * this.#size;
    // Even an array without buffers must keep its length below 2^31.
    let bytes = Math.max(length / 8 + 4 * this.#offsetWords * length + this.#valueBytes, length);
    for (const child of this.#children) bytes += child.bytesFor(childLength);
    return bytes + ARRAY_SLACK_BYTES;
  }

  /** Starts the second pass, which needs bytes that are zero. */
  place(body: BatchBody, out: WordBuffer): void {
    const length = this.#length;
    if (this.#type.name === "null") return body.addNode(length, length);
    const isField = this.#role === "field";
    const markedNullCount = isField ? length - this.#markedCount : this.#markedCount;
    const nullCount = this.#type.isRequired ? 0 : markedNullCount;
    const bitmapBytes = nullCount > 0 ? Math.ceil(length / 8) : 0;
    const bitmap = body.addBuffer(bitmapBytes);
    body.addNode(length, nullCount);
    if (!isField && nullCount > 0) out.u8.fill(0xff, bitmap, bitmap + bitmapBytes);
    this.#out = out;
    this.#bitmap = nullCount > 0 ? bitmap : NO_BITMAP;
    if (this.#offsetWords > 0) this.#offsets = body.addBuffer(4 * this.#offsetWords * (length + 1));
    if (this.#isScalar) this.#values = body.addBuffer(this.#valueBytes);
    this.#total = 0;
    this.#offsetIndex = 0;
    for (const child of this.#children) child.place(body, out);
  }

  /** Writes a measured value. The indexes must ascend. */
  write(index: number, from: WordBuffer, start: number, end: number): void {
    const { name, element, fields } = this.#type;
    const list = this.#list;
    const children = this.#children;
    const out = this.#out;
    if (this.#role === "field") this.#flipNullBit(index);
    if (element !== undefined) {
      list.open(from.view, start, end, children[0].#width);
      const first = this.#size === undefined ? this.#take(index, list.count) : index * this.#size;
      children[0].#writeElements(first, from, list);
    } else if (this.#map !== null) {
      const [keys, values] = children[0].#children;
      this.#map.open(from.view, start, end, fields!);
      const first = this.#take(index, this.#map.keys.count);
      keys.#writeElements(first, from, this.#map.keys);
      values.#writeElements(first, from, this.#map.values);
    } else if (fields !== undefined) {
      list.open(from.view, start, end, VARIABLE);
      for (let i = 0; i < fields.length; i++) {
        if (!list.isNull(i)) children[i].write(index, from, list.startOf(i), list.startOf(i + 1));
      }
    } else if (name === "bool") {
      out.u8[this.#values + (index >> 3)] |= (from.u8[start] & 1) << (index & 7);
    } else {
      const at = this.#width === VARIABLE ? this.#take(index, end - start) : index * this.#width;
      copyOnly(from, start, end, out, this.#values + at);
    }
  }

  /** Ends the second pass. */
  finish(): void {
    if (this.#offsetWords > 0) this.#fillOffsets(this.#length);
    this.#out = NO_BYTES;
    for (const child of this.#children) child.finish();
  }

  get #valueBytes(): number {
    if (this.#type.name === "bool") return Math.ceil(this.#length / 8);
    if (!this.#isScalar) return 0;
    return this.#width === VARIABLE ? this.#total : this.#length * this.#width;
  }

  #measureElements(view: DataView, list: ListValue): void {
    if (this.#width === 0) return;
    for (let i = 0; list.hasNulls && i < list.count; i++) if (list.isNull(i)) this.#markedCount++;
    if (this.#isScalar) this.#total += list.valuesEnd - list.valuesStart;
    else {
      for (let i = 0; i < list.count; i++) {
        if (!list.isNull(i)) this.measure(view, list.startOf(i), list.startOf(i + 1));
      }
    }
  }

  #writeElements(first: number, from: WordBuffer, list: ListValue): void {
    const { count, valuesStart, valuesEnd } = list;
    if (this.#width === 0) return;
    for (let i = 0; list.hasNulls && i < count; i++) {
      if (list.isNull(i)) this.#flipNullBit(first + i);
    }
    if (!this.#isScalar || this.#type.name === "bool") {
      for (let i = 0; i < count; i++) {
        if (!list.isNull(i)) this.write(first + i, from, list.startOf(i), list.startOf(i + 1));
      }
      return;
    }
    const at = this.#width === VARIABLE ? this.#total : first * this.#width;
    copyOnly(from, valuesStart, valuesEnd, this.#out, this.#values + at);
    for (let i = 0; this.#width === VARIABLE && i < count; i++) {
      this.#take(first + i, list.startOf(i + 1) - list.startOf(i));
    }
  }

  #flipNullBit(index: number): void {
    if (this.#bitmap !== NO_BITMAP) this.#out.u8[this.#bitmap + (index >> 3)] ^= 1 << (index & 7);
  }

  /** Gives the next `count` bytes or elements to a value, and returns the offset of the first. */
  #take(index: number, count: number): number {
    if (this.#offsetIndex < index) this.#fillOffsets(index);
    this.#total += count;
    this.#offsetIndex = index + 1;
    this.#out.i32[(this.#offsets >> 2) + this.#offsetWords * (index + 1)] = this.#total;
    return this.#total - count;
  }

  /** Leaves the values before `index` empty, as far as they are unwritten. */
  #fillOffsets(index: number): void {
    const { i32 } = this.#out;
    for (let i = this.#offsetIndex + 1; i <= index; i++) {
      i32[(this.#offsets >> 2) + this.#offsetWords * i] = this.#total;
    }
  }
}

export function offsetWordsOf({ form }: ValueType): number {
  return form === "large" ? 2 : 1;
}

/** Changes no bytes after the copy, which may belong to the next buffer. */
function copyOnly(from: WordBuffer, start: number, end: number, to: WordBuffer, at: number): void {
  if (end - start > SHORT_COPY_BYTES_MAX) to.u8.set(from.u8.subarray(start, end), at);
  else if ((end - start & 3) === 0) copyShort(from.view, start, end, to.view, at);
  else copyExactly(from.view, start, end - start, to.view, at);
}
