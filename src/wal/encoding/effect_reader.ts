// One effect after the other out of a buffer, each checked whole before anything of it is believed.
import { DATABASE_COUNT } from "../../limits.ts";
import { ElementReader } from "./element_reader.ts";
import { MessageCursor } from "./message_cursor.ts";
import {
  AGE_END,
  DATABASE,
  DATABASE_OR_ALL,
  EFFECT_KINDS,
  type ElementForm,
  EXPIRY,
  KEY,
  OFFSET,
  SOFT_END,
  TABLE,
  TYPE,
  VALUE,
  VALUE_FORMS,
} from "../effect_kinds.ts";
import { ARRAY_0, ARRAY_16, ARRAY_32, MINUS_ONE, UINT_32 } from "../record.ts";

/** The fields are those of the effect read last; offsets lie in the buffer. */
export class EffectReader extends MessageCursor {
  kind = 0;
  database = 0;
  keyStart = 0;
  keyEnd = 0;
  type = 0;
  /** From when on a put's value is stale; 0: never. */
  softEndsAtMs = 0;
  ageEndsAtMs = 0;
  /** Of a range, in the value that it changes. */
  offset = 0;
  /** The value, the bytes of a range, the table of databases; or elements, for an `ElementReader`. */
  valueStart = 0;
  valueEnd = 0;
  /** What the elements consist of that the effect tells of, and how many there are, above 0; null: there are none. */
  elements: ElementForm | null = null;
  elementCount = 0;
  /** Why `next()` gave −1. */
  error = "";

  readonly #reader: ElementReader;

  constructor(bytes: Uint8Array) {
    super(bytes);
    this.#reader = new ElementReader(bytes);
  }

  /** Reads the effect at `start`; gives where the next one begins, −1 if there is none that this version knows. */
  next(start: number, end: number): number {
    this.at = start;
    this.end = end;
    const head = this.byte();
    if ((head & 0xf0) !== ARRAY_0) return this.#fail(`no array at ${start}: byte ${head}`);
    const number = this.kind = this.byte(), kind = EFFECT_KINDS[number];
    if (kind === undefined) return this.#fail(`effect of unknown kind ${number}`);
    this.elements = kind.elements;
    if ((head & 15) === kind.items && this.#parts(kind.parts)) return this.at;
    return this.#fail(`effect of kind ${number} is malformed`);
  }

  #fail(error: string): number {
    this.error = error;
    return -1;
  }

  #parts(parts: number): boolean {
    if ((parts & (DATABASE | DATABASE_OR_ALL)) !== 0 && !this.#database(parts)) return false;
    if ((parts & KEY) !== 0 && !this.#key()) return false;
    if ((parts & TYPE) !== 0) {
      this.type = this.byte();
      this.elements = VALUE_FORMS[this.type]?.elements ?? null;
    }
    if ((parts & EXPIRY) !== 0 && !this.moment()) return false;
    if ((parts & AGE_END) !== 0) return this.#deadlines();
    if ((parts & SOFT_END) !== 0 && !this.#softEnd()) return false;
    if ((parts & OFFSET) !== 0 && !this.#offset()) return false;
    if ((parts & (VALUE | TABLE)) === 0) return this.elements === null || this.#list(this.elements);
    if (!this.#value()) return false;
    if ((parts & TABLE) !== 0) return this.valueEnd - this.valueStart === DATABASE_COUNT;
    return this.elements === null || this.#wholeElements(this.elements);
  }

  #database(parts: number): boolean {
    const database = this.byte(), isAll = database === MINUS_ONE && (parts & DATABASE) === 0;
    this.database = isAll ? -1 : database;
    return this.database < DATABASE_COUNT;
  }

  #key(): boolean {
    const count = this.bin();
    if (count < 0) return false;
    this.keyEnd = this.at;
    this.keyStart = this.at - count;
    return true;
  }

  /** Of bytes alone, and never 0. */
  #softEnd(): boolean {
    const { expiresAtMs } = this;
    if (this.elements !== null || !this.moment()) return false;
    this.softEndsAtMs = this.expiresAtMs;
    this.expiresAtMs = expiresAtMs;
    return this.softEndsAtMs !== 0;
  }

  #deadlines(): boolean {
    const { expiresAtMs } = this;
    if (!this.moment()) return false;
    this.softEndsAtMs = this.expiresAtMs;
    if (!this.moment()) return false;
    this.ageEndsAtMs = this.expiresAtMs;
    this.expiresAtMs = expiresAtMs;
    return true;
  }

  #value(): boolean {
    const count = this.bin();
    if (count < 0) return false;
    this.valueEnd = this.at;
    this.valueStart = this.at - count;
    return true;
  }

  #offset(): boolean {
    if (this.byte() !== UINT_32 || this.at + 4 > this.end) return false;
    this.offset = this.view.getUint32(this.at);
    this.at += 4;
    return true;
  }

  /** Whether the value is whole elements, and at least one. */
  #wholeElements(form: ElementForm): boolean {
    const reader = this.#reader;
    reader.begin(form, this.valueStart, this.valueEnd);
    this.elementCount = 0;
    for (; !reader.isAtEnd; this.elementCount++) if (!reader.next()) return false;
    return this.elementCount > 0;
  }

  /** An array of elements, and at least one. */
  #list(form: ElementForm): boolean {
    const items = this.#arrayLength(), count = items / form.items, reader = this.#reader;
    if (items <= 0 || !Number.isInteger(count)) return false;
    reader.begin(form, this.at, this.end);
    for (let i = 0; i < count; i++) if (!reader.next()) return false;
    this.elementCount = count;
    this.valueStart = this.at;
    this.at = this.valueEnd = reader.place;
    return true;
  }

  #arrayLength(): number {
    const head = this.byte();
    let count = -1;
    if ((head & 0xf0) === ARRAY_0) count = head & 15;
    else if (head === ARRAY_16 && this.at + 2 <= this.end) {
      count = this.view.getUint16(this.at);
      this.at += 2;
    } else if (head === ARRAY_32 && this.at + 4 <= this.end) {
      count = this.view.getUint32(this.at);
      this.at += 4;
    }
    return count;
  }
}
