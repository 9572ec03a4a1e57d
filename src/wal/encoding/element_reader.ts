// The decoder for the elements of an effect, such as the fields of a hash or the members of a set.
import type { ElementLayout } from "../effect_kinds.ts";
import { MessageCursor } from "./message_cursor.ts";

export class ElementReader extends MessageCursor {
  nameStart = 0;
  nameEnd = 0;
  /** The bounds of the element's value. The range is empty if the layout has no values. */
  valueStart = 0;
  valueEnd = 0;

  /** The number of a list element, or the first and last number of a range. */
  number = 0;
  last = -1;

  #numbers = 0;
  #hasExpiry = false;
  #hasValue = false;
  #hasScore = false;

  /** Starts reading elements of this layout from `[start, end)`. */
  begin(layout: ElementLayout, start: number, end: number): void {
    this.at = start;
    this.end = end;
    this.#numbers = layout.numbers ?? 0;
    this.last = -1;
    this.#hasExpiry = layout.hasExpiry;
    this.#hasValue = layout.hasValue;
    this.#hasScore = layout.hasScore === true;
    this.expiresAtMs = 0;
    this.valueStart = this.valueEnd = end;
  }

  get isAtEnd(): boolean {
    return this.at === this.end;
  }

  /** The offset of the next element. */
  get offset(): number {
    return this.at;
  }

  set offset(at: number) {
    this.at = at;
  }

  /** Reads the next element. Returns false if it is missing, incomplete or malformed. */
  next(): boolean {
    if (this.at === this.end) return false;
    if (this.#numbers !== 0 && !this.#readNumbers()) return false;
    if (this.#numbers === 2) return true;
    const nameBytes = this.bin();
    if (nameBytes < 0) return false;
    this.nameEnd = this.at;
    this.nameStart = this.at - nameBytes;
    if (this.#hasExpiry && !this.time()) return false;
    if (this.#hasScore) return this.readScore();
    if (!this.#hasValue) return true;
    const valueBytes = this.bin();
    if (valueBytes < 0) return false;
    this.valueEnd = this.at;
    this.valueStart = this.at - valueBytes;
    return true;
  }

  #readNumbers(): boolean {
    const number = this.number = this.readNumber(this.last + 1);
    this.last = this.#numbers === 2 ? this.readNumber(number) : number;
    return this.last >= number;
  }
}
