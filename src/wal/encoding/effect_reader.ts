// The decoder for effects. Each effect is validated completely before any of it is used.
import { DATABASE_COUNT } from "../../limits.ts";
import { BlockReader } from "./block_reader.ts";
import { ElementReader } from "./element_reader.ts";
import { MessageCursor } from "./message_cursor.ts";
import {
  AGE_END,
  DATABASE,
  DATABASE_OR_ALL,
  EFFECT_KINDS,
  type ElementLayout,
  EXPIRY,
  KEY,
  NEW_DATABASE,
  OFFSET,
  SET_HASHES,
  SOFT_END,
  TABLE,
  TYPE,
  VALUE,
  VALUE_LAYOUTS,
} from "../effect_kinds.ts";
import { ARRAY_0, ARRAY_16, ARRAY_32, HIGH_WORD, MINUS_ONE, UINT_32 } from "../record.ts";

const blockChecker = new BlockReader();

/** Reads effects from a buffer. Its fields describe the last effect read, by buffer offsets. */
export class EffectReader extends MessageCursor {
  kind = 0;
  database = 0;
  keyStart = 0;
  keyEnd = 0;
  /** The database to which a rename effect moves its key. The new name is its value. */
  newDatabase = 0;
  type = 0;
  /** When the soft TTL and the maximum age end. 0 means none. */
  softEndsAtMs = 0;
  ageEndsAtMs = 0;
  /** The offset in the string at which a range effect writes. */
  offset = 0;
  /**
   * The bounds of the effect's data: a value, a range of a string, the database table, or elements
   * that an `ElementReader` can decode.
   */
  valueStart = 0;
  valueEnd = 0;
  /**
   * The layout and the number (at least 1) of the effect's elements. `elements` is null if it has
   * none.
   */
  elements: ElementLayout | null = null;
  elementCount = 0;
  /** The reason why `next()` returned −1. */
  error = "";

  readonly #reader: ElementReader;
  readonly #checksPuts: boolean;

  /** Without `checksPuts`, the elements of a put and the rows of a block are skipped at once. */
  constructor(bytes: Uint8Array, checksPuts = true) {
    super(bytes);
    this.#checksPuts = checksPuts;
    this.#reader = new ElementReader(bytes);
  }

  /**
   * Reads the effect at `start` and returns the offset of the next one. Returns −1 if it is
   * malformed or of an unknown kind.
   */
  next(start: number, end: number): number {
    this.at = start;
    this.end = end;
    const typeByte = this.byte();
    if ((typeByte & 0xf0) !== ARRAY_0) return this.#fail(`no array at ${start}: byte ${typeByte}`);
    const number = this.kind = this.byte(), kind = EFFECT_KINDS[number];
    if (kind === undefined) return this.#fail(`effect of unknown kind ${number}`);
    this.elements = kind.elements;
    if ((typeByte & 15) === kind.items && this.#readParts(kind.parts)) return this.at;
    return this.#fail(`effect of kind ${number} is malformed`);
  }

  /**
   * Reads the effect at `start` only as far as its key, so the rest may be missing. Returns false if
   * it has no key, or if that is incomplete.
   */
  readUpToKey(start: number, end: number): boolean {
    this.at = start + 1;
    this.end = end;
    const parts = EFFECT_KINDS[this.byte()]?.parts ?? 0;
    return (parts & DATABASE) !== 0 && (parts & KEY) !== 0 && this.#readDatabase(parts) &&
      this.#readKey();
  }

  #fail(error: string): number {
    this.error = error;
    return -1;
  }

  #readParts(parts: number): boolean {
    if ((parts & (DATABASE | DATABASE_OR_ALL)) !== 0 && !this.#readDatabase(parts)) return false;
    if ((parts & KEY) !== 0 && !this.#readKey()) return false;
    if ((parts & NEW_DATABASE) !== 0) {
      this.newDatabase = this.byte();
      if (this.newDatabase >= DATABASE_COUNT) return false;
    }
    if ((parts & TYPE) !== 0) {
      this.type = this.byte();
      this.elements = VALUE_LAYOUTS[this.type]?.elements ?? null;
    }
    if ((parts & EXPIRY) !== 0 && !this.time()) return false;
    if ((parts & AGE_END) !== 0) return this.#readDeadlines();
    if ((parts & SOFT_END) !== 0 && !this.#readSoftTtl()) return false;
    if ((parts & OFFSET) !== 0 && !this.#readOffset()) return false;
    if ((parts & (VALUE | TABLE)) === 0) {
      return this.elements === null || this.#readList(this.elements);
    }
    if (!this.#readValue()) return false;
    if ((parts & TABLE) !== 0) return this.valueEnd - this.valueStart === DATABASE_COUNT;
    if (this.kind === SET_HASHES && this.#checksPuts) {
      return blockChecker.check(this.bytes, this.valueStart, this.valueEnd);
    }
    return this.elements === null || !this.#checksPuts || this.#checkElements(this.elements);
  }

  #readDatabase(parts: number): boolean {
    const database = this.byte(), isAll = database === MINUS_ONE && (parts & DATABASE) === 0;
    this.database = isAll ? -1 : database;
    return this.database < DATABASE_COUNT;
  }

  #readKey(): boolean {
    const count = this.bin();
    if (count < 0) return false;
    this.keyEnd = this.at;
    this.keyStart = this.at - count;
    return true;
  }

  /** Reads a soft TTL. It is valid only for a string or JSON value, and must not be 0. */
  #readSoftTtl(): boolean {
    const { expiresAtMs } = this;
    if (this.elements !== null || !this.time()) return false;
    this.softEndsAtMs = this.expiresAtMs;
    this.expiresAtMs = expiresAtMs;
    return this.softEndsAtMs !== 0;
  }

  #readDeadlines(): boolean {
    const { expiresAtMs } = this;
    if (!this.time()) return false;
    this.softEndsAtMs = this.expiresAtMs;
    if (!this.time()) return false;
    this.ageEndsAtMs = this.expiresAtMs;
    this.expiresAtMs = expiresAtMs;
    return true;
  }

  #readValue(): boolean {
    const count = this.bin();
    if (count < 0) return false;
    this.valueEnd = this.at;
    this.valueStart = this.at - count;
    return true;
  }

  #readOffset(): boolean {
    if (this.byte() !== UINT_32 || this.at + 4 > this.end) return false;
    this.offset = this.view.getUint32(this.at);
    this.at += 4;
    return true;
  }

  /** Checks that the value consists of one or more complete elements. */
  #checkElements(layout: ElementLayout): boolean {
    const reader = this.#reader;
    if (this.end - this.valueEnd >= HIGH_WORD) this.#unwrapValue(layout);
    reader.begin(layout, this.valueStart, this.valueEnd);
    this.elementCount = 0;
    for (; !reader.isAtEnd; this.elementCount++) if (!reader.next()) return false;
    return this.elementCount > 0;
  }

  /**
   * Extends a collection whose length has wrapped (see `wrapped_lengths.ts`) up to the next effect.
   * An effect starts with an array, and an element never does.
   */
  #unwrapValue(layout: ElementLayout): void {
    const reader = this.#reader;
    reader.begin(layout, this.valueStart, this.end);
    while (!reader.isAtEnd && (this.bytes[reader.offset] & 0xf0) !== ARRAY_0) {
      if (!reader.next()) return;
    }
    if ((reader.offset - this.valueEnd) % HIGH_WORD !== 0) return;
    this.valueEnd = reader.offset;
    this.at = reader.offset;
  }

  /** Reads a non-empty array of elements. */
  #readList(layout: ElementLayout): boolean {
    const items = this.#readArrayLength(), count = items / layout.items, reader = this.#reader;
    if (items <= 0 || !Number.isInteger(count)) return false;
    reader.begin(layout, this.at, this.end);
    for (let i = 0; i < count; i++) if (!reader.next()) return false;
    this.elementCount = count;
    this.valueStart = this.at;
    this.at = this.valueEnd = reader.offset;
    return true;
  }

  #readArrayLength(): number {
    const typeByte = this.byte();
    let count = -1;
    if ((typeByte & 0xf0) === ARRAY_0) count = typeByte & 15;
    else if (typeByte === ARRAY_16 && this.at + 2 <= this.end) {
      count = this.view.getUint16(this.at);
      this.at += 2;
    } else if (typeByte === ARRAY_32 && this.at + 4 <= this.end) {
      count = this.view.getUint32(this.at);
      this.at += 4;
    }
    return count;
  }
}
