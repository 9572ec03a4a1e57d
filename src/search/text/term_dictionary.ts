// The inverted index: a term is a word or tag of one field, with the ids of the documents that
// contain it.
//
//   term   postings (list) · stem entry · sound entry · position in the list of new terms
//          | key: field number, text
//   entry  term | key: kind, field number, word form, 0xff, address of the term
//
// Postings are unordered, and each document knows its position in them. Deletion is therefore
// immediate, with no garbage collection. Word forms are added later, once for each term, so that
// writers need no stemmer.
import type { IndexHeap } from "../memory/index_heap.ts";
import { SLOT } from "../memory/index_memory.ts";
import { KeyTree, keyWords } from "../memory/key_tree.ts";
import * as list from "../memory/shared_list.ts";

/** The kinds of word form. Each is also the offset, in a term, of the address of that entry. */
export const STEM = 3, SOUND = 4;
export type FormKind = typeof STEM | typeof SOUND;
const NEW_POSITION_AT = 5, TERM_KEY_AT = 6, ENTRY_KEY_AT = 1;
const FORM_TERMINATOR = 0xff;
const SHORT_KEY_BYTES = 64;
const encoder = new TextEncoder(), decoder = new TextDecoder("utf-8", { ignoreBOM: true });
const shortKeys = Array.from({ length: SHORT_KEY_BYTES }, () => null as Uint8Array | null);

export function termKey(field: number, text: string): Uint8Array {
  const key = encoder.encode(`\0${text}`);
  key[0] = field;
  return key;
}

/**
 * Like `termKey()`, but valid only until the next call. It allocates nothing for short ASCII words.
 */
function temporaryKey(field: number, text: string): Uint8Array {
  if (text.length >= SHORT_KEY_BYTES) return termKey(field, text);
  const key = shortKeys[text.length] ??= new Uint8Array(text.length + 1);
  key[0] = field;
  for (let i = 0; i < text.length; i++) {
    const code = key[i + 1] = text.charCodeAt(i);
    if (code > 127) return termKey(field, text);
  }
  return key;
}

/** Returns the key prefix shared by the entries of all terms with this stem or phonetic code. */
export function formPrefix(kind: FormKind, field: number, form: string): Uint8Array {
  const key = encoder.encode(`\0\0${form}\0`);
  key.set([kind, field]);
  key[key.length - 1] = FORM_TERMINATOR;
  return key;
}

export class TermDictionary {
  readonly terms: KeyTree;
  readonly forms: KeyTree;
  readonly #words: Int32Array;
  readonly #newTerms: number;

  constructor(readonly heap: IndexHeap) {
    this.terms = new KeyTree(heap, heap.slot + SLOT.terms, TERM_KEY_AT);
    this.forms = new KeyTree(heap, heap.slot + SLOT.wordForms, ENTRY_KEY_AT);
    this.#words = heap.words;
    this.#newTerms = heap.slot + SLOT.newTerms;
  }

  /** Returns the term's address, or 0 if no document has the term. */
  find(field: number, text: string): number {
    return this.terms.find(temporaryKey(field, text));
  }

  fieldOf(term: number): number {
    return this.#words[term + TERM_KEY_AT + 1] & 255;
  }

  textOf(term: number): string {
    const words = this.#words, length = words[term + TERM_KEY_AT];
    let text = "";
    // Build short ASCII words by hand, because TextDecoder is ten times slower for them.
    for (let i = 1; i < length; i++) {
      const byte = words[term + TERM_KEY_AT + 1 + (i >> 2)] >>> (i & 3) * 8 & 255;
      if (byte > 127 || i === SHORT_KEY_BYTES) {
        return decoder.decode(this.terms.keyOf(term).subarray(1));
      }
      text += String.fromCharCode(byte);
    }
    return text;
  }

  /** A view of the document ids. */
  postingsOf(term: number): Int32Array {
    return list.viewOf(this.#words, term);
  }

  documentCountOf(term: number): number {
    return list.countOf(this.#words, term);
  }

  /** The address of any term that still lacks its stem or phonetic code, or 0 if there is none. */
  get newTerm(): number {
    const words = this.#words, count = list.countOf(words, this.#newTerms);
    return count === 0 ? 0 : words[list.itemsOf(words, this.#newTerms) + count - 1];
  }

  get hasNewTerms(): boolean {
    return list.countOf(this.#words, this.#newTerms) > 0;
  }

  // ---- with the index locked for writing --------------------------------------------------------

  /** Finds or creates a term. A posting must be added before the lock is released. */
  intern(field: number, text: string, hasForms: boolean): number {
    const words = this.#words, key = temporaryKey(field, text);
    let term = this.terms.find(key);
    if (term !== 0) return term;
    term = this.heap.allocate(TERM_KEY_AT + keyWords(key));
    words.fill(0, term, term + TERM_KEY_AT);
    words[term + NEW_POSITION_AT] = hasForms ? list.push(this.heap, this.#newTerms, term) : -1;
    this.terms.put(term, key);
    words[this.heap.slot + SLOT.termCount]++;
    return term;
  }

  /** Adds a document to a term's postings, and returns its position in them. */
  addPosting(term: number, id: number): number {
    this.#words[this.heap.slot + SLOT.postingCount]++;
    return list.push(this.heap, term, id);
  }

  /**
   * Removes a posting, and deletes the term if it has none left. Returns the id of the document
   * that has moved to the position, or −1.
   */
  removePosting(term: number, position: number): number {
    const words = this.#words, { heap } = this, moved = list.removeAt(heap, term, position);
    words[heap.slot + SLOT.postingCount]--;
    if (list.countOf(words, term) > 0) return moved;
    this.markComplete(term);
    for (const entry of [words[term + STEM], words[term + SOUND]]) {
      if (entry !== 0) this.forms.remove(entry);
      heap.free(entry);
    }
    this.terms.remove(term);
    heap.free(term);
    words[heap.slot + SLOT.termCount]--;
    return moved;
  }

  addForm(term: number, kind: FormKind, form: string): void {
    const prefix = formPrefix(kind, this.fieldOf(term), form);
    const key = new Uint8Array(prefix.length + 4);
    key.set(prefix);
    for (let i = 0; i < 4; i++) key[prefix.length + i] = term >>> i * 8;
    const entry = this.#words[term + kind] = this.heap.allocate(ENTRY_KEY_AT + keyWords(key));
    this.#words[entry] = term;
    this.forms.put(entry, key);
  }

  /** Takes a term off the list of new terms. */
  markComplete(term: number): void {
    const words = this.#words, position = words[term + NEW_POSITION_AT];
    if (position < 0) return;
    const moved = list.removeAt(this.heap, this.#newTerms, position);
    if (moved >= 0) words[moved + NEW_POSITION_AT] = position;
    words[term + NEW_POSITION_AT] = -1;
  }
}
