// Reads a table of FlatBuffers, the encoding of Arrow's metadata.
//
//   table    an int32 that leads back to its vtable, then the fields
//   vtable   its own size, the table's size, then each field's offset or 0, all as uint16
//   vector   a uint32 count, then the elements; a string is a vector of bytes
//
// A field refers to a table or a vector by a uint32 offset from itself. The reader of the `flatbuffers`
// package checks no bounds, so it would take a damaged schema for one with fewer types.

const WORD_BYTES = 4;
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Fields are given by their index. An offset outside the bytes throws a RangeError. */
export class FlatTable {
  readonly #view: DataView;
  readonly #start: number;

  private constructor(view: DataView, start: number) {
    this.#view = view;
    this.#start = start;
  }

  static rootOf(bytes: Uint8Array): FlatTable {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    return new FlatTable(view, view.getUint32(0, true));
  }

  /** Returns a boolean, or the low byte of an enum. */
  byte(field: number, fallback: number = 0): number {
    const at = this.#offsetOf(field);
    return at === null ? fallback : this.#view.getUint8(at);
  }

  int32(field: number): number {
    const at = this.#offsetOf(field);
    return at === null ? 0 : this.#view.getInt32(at, true);
  }

  text(field: number): string {
    const { start, count } = this.#vector(field, 1);
    return decoder.decode(new Uint8Array(this.#view.buffer, this.#view.byteOffset + start, count));
  }

  table(field: number): FlatTable {
    const at = this.#offsetOf(field);
    if (at === null) throw new RangeError("a table is missing");
    return new FlatTable(this.#view, this.#follow(at));
  }

  *tables(field: number): Generator<FlatTable> {
    const { start, count } = this.#vector(field, WORD_BYTES);
    for (let i = 0; i < count; i++) {
      yield new FlatTable(this.#view, this.#follow(start + i * WORD_BYTES));
    }
  }

  #vector(field: number, elementBytes: number): { start: number; count: number } {
    const at = this.#offsetOf(field);
    if (at === null) return { start: 0, count: 0 };
    const start = this.#follow(at) + WORD_BYTES;
    const count = this.#view.getUint32(start - WORD_BYTES, true);
    if (start + count * elementBytes > this.#view.byteLength) {
      throw new RangeError("a vector is too long");
    }
    return { start, count };
  }

  #follow(at: number): number {
    return at + this.#view.getUint32(at, true);
  }

  #offsetOf(field: number): number | null {
    const vtable = this.#start - this.#view.getInt32(this.#start, true);
    const entry = WORD_BYTES + 2 * field;
    if (entry >= this.#view.getUint16(vtable, true)) return null;
    const offset = this.#view.getUint16(vtable + entry, true);
    return offset === 0 ? null : this.#start + offset;
  }
}
