// The width of the vectors that each model and client have last computed, shared by all workers.
//
// It is only a reason to compute a cached vector again, so a lost or torn slot does no harm.
import { crc32 } from "node:zlib";
import type { Scope } from "../versions/scopes.ts";

/** The words of a slot. */
const SCOPE = 0;
const SUBJECT = 1;
const WIDTH = 2;
const SLOT_WORDS = 3;
/** The width of a model whose vectors vary by input, as sparse ones do. */
const VARYING = 2 ** 32 - 1;

/** `subject` returns the request's `parametersOf()`, which is needed only where widths differ. */
export class RecentWidths {
  readonly #words: Uint32Array;

  constructor(memory: SharedArrayBuffer) {
    this.#words = new Uint32Array(memory);
  }

  note(scope: Scope, width: number, subject: () => string): void {
    const known = this.#widthOf(scope);
    if (width === 0 || known === width || known === VARYING) return;
    this.#words.set([scope.words[1], crc32(subject()), width], this.#slotOf(scope));
  }

  noteVarying(scope: Scope): void {
    this.#words.set([scope.words[1], 0, VARYING], this.#slotOf(scope));
  }

  /** Whether the last vectors with these parameters had another width. */
  contradicts(scope: Scope, width: number, subject: () => string): boolean {
    const known = this.#widthOf(scope);
    return known !== width && width !== 0 && known !== 0 && known !== VARYING &&
      this.#words[this.#slotOf(scope) + SUBJECT] === crc32(subject());
  }

  #widthOf(scope: Scope): number {
    const at = this.#slotOf(scope);
    return this.#words[at + SCOPE] === scope.words[1] ? this.#words[at + WIDTH] : 0;
  }

  #slotOf({ words }: Scope): number {
    return words[0] % Math.floor(this.#words.length / SLOT_WORDS) * SLOT_WORDS;
  }
}
