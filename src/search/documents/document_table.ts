// Adds, replaces and removes the documents of an index, with their postings and vectors. The caller
// holds the index's lock for writing. A document keeps its id when it is replaced.
import { slotOf } from "../../bytes/slots.ts";
import type { IndexHeap } from "../memory/index_heap.ts";
import { SLOT } from "../memory/index_memory.ts";
import { KeyTree, keyWords } from "../memory/key_tree.ts";
import { IdTable } from "../memory/shared_list.ts";
import type { TermDictionary } from "../text/term_dictionary.ts";
import type { VectorStore } from "../vectors/vector_store.ts";
import type { ParsedDocument, ParsedField } from "./document_parser.ts";
import * as D from "./document_view.ts";
import { type Digest, DIGEST_WORDS } from "./field_digest.ts";

export interface Expiry {
  readonly expiresAtMs: number;
  readonly fieldExpiresAtMs: number;
}

export class DocumentTable {
  readonly ids: IdTable;
  readonly keys: KeyTree;
  readonly #oldView: D.DocumentView;
  readonly #otherView: D.DocumentView;

  /** `vectors` maps the number of each vector field to its store. */
  constructor(
    readonly heap: IndexHeap,
    readonly dictionary: TermDictionary,
    readonly vectors: ReadonlyMap<number, VectorStore>,
    readonly textFields: readonly number[],
  ) {
    this.ids = new IdTable(heap, heap.slot + SLOT.documents);
    this.keys = new KeyTree(heap, heap.slot + SLOT.keys, D.KEY);
    this.#oldView = new D.DocumentView(heap.memory);
    this.#otherView = new D.DocumentView(heap.memory);
  }

  /** Adds or replaces a document. `hash` is the store's hash of the key. */
  put(key: Uint8Array, hash: number, document: ParsedDocument, expiry: Expiry): void {
    const { heap, dictionary } = this, { words, doubles, floats } = heap.memory;
    const { terms, fields } = document, oldRecord = this.keys.find(key);
    const old = oldRecord === 0 ? null : this.#oldView.open(oldRecord);
    const kept = fields.some((field) => field?.keepsOld) ? this.#keptEntries(old!, fields) : [];
    let termCount = kept.length;
    for (const term of terms) {
      term.address = dictionary.intern(term.field, term.text, term.hasForms);
      if (!fields[term.field]!.keepsOld || old!.findTerm(term.address) === 0) termCount++;
    }
    const counts = fields.map((field, number) =>
      field === null ? -1 : field.values.length + (field.keepsOld ? old!.countOf(number) : 0)
    );
    const fieldsAt = D.KEY + keyWords(key), termsAt = fieldsAt + fields.length * 2;
    const valuesAt = termsAt + termCount * D.TERM_WORDS;
    const record = heap.allocate(
      fields.reduce((end, field, i) => endOf(field, counts[i], end), valuesAt),
    );
    const id = old?.id ?? this.ids.add(record), head = record / 2;
    const sequence = ++doubles[(heap.slot + SLOT.sequence) / 2];
    doubles[head + D.CREATED] = old?.created ?? sequence;
    doubles[head + D.UPDATED] = sequence;
    doubles[head + D.EXPIRES_AT_MS] = expiry.expiresAtMs;
    doubles[head + D.FIELD_EXPIRES_AT_MS] = expiry.fieldExpiresAtMs;
    words[record + D.HASH] = hash;
    words[record + D.FIELD_COUNT] = fields.length;
    words[record + D.TERM_COUNT] = termCount;
    words[record + D.CLUSTER_SLOT] = slotOf(key);
    words[record + D.ID] = id;
    floats[record + D.SCORE] = document.score;
    floats[record + D.LENGTH] = document.length;
    floats[record + D.FREQUENCY_MAX] = this.#writeTerms(record + termsAt, id, document, kept, old);
    fields.reduce((end, field, number) => {
      const start = startOf(field, end);
      words[record + fieldsAt + number * 2] = start | (field?.digest ? D.HAS_DIGEST : 0);
      words[record + fieldsAt + number * 2 + 1] = counts[number];
      if (field !== null) this.#writeValues(field, number, record + start, id, old);
      return endOf(field, counts[number], end);
    }, valuesAt);
    this.keys.put(record, key);
    this.ids.set(id, record);
    this.#adjustWordCount(this.#otherView.open(record), 1);
    if (old !== null) this.#release(old);
  }

  /** Returns the document's id, or −1 if the key is not indexed. Needs only the read lock. */
  idOf(key: Uint8Array): number {
    const record = this.keys.find(key);
    return record === 0 ? -1 : this.heap.words[record + D.ID];
  }

  /** The digest of a field as it is indexed, if it has one. Needs only the read lock. */
  digestOf(key: Uint8Array, field: number): Digest | null {
    const record = this.keys.find(key);
    return record === 0 ? null : this.#otherView.open(record).digestOf(field);
  }

  setExpiry(key: Uint8Array, expiresAtMs: number): void {
    const record = this.keys.find(key);
    if (record !== 0) this.heap.memory.doubles[record / 2 + D.EXPIRES_AT_MS] = expiresAtMs;
  }

  remove(key: Uint8Array): void {
    const record = this.keys.find(key);
    if (record === 0) return;
    const old = this.#oldView.open(record), { id } = old;
    this.keys.remove(record);
    this.#release(old);
    this.ids.remove(id);
  }

  /**
   * Returns the addresses of the old record's term entries for the fields whose values are kept.
   */
  #keptEntries(old: D.DocumentView, fields: ParsedDocument["fields"]): number[] {
    const { words } = old, kept: number[] = [];
    for (let i = 0, entry = old.termsAt; i < old.termCount; i++, entry += D.TERM_WORDS) {
      if (fields[this.dictionary.fieldOf(words[entry])]?.keepsOld) kept.push(entry);
    }
    return kept;
  }

  /**
   * Writes a record's term entries in address order, merging the entries kept from the old record
   * with the newly parsed terms. Postings of the old record are reused. Returns the highest
   * weighted count of any term.
   */
  #writeTerms(
    entry: number,
    id: number,
    { terms, weights, hasCounts }: ParsedDocument,
    kept: readonly number[],
    old: D.DocumentView | null,
  ): number {
    const { dictionary, heap: { words } } = this;
    let frequencyMax = 0;
    terms.sort((a, b) => a.address - b.address);
    for (let i = 0, j = 0; i < kept.length || j < terms.length; entry += D.TERM_WORDS) {
      const isKept = i < kept.length && (j === terms.length || words[kept[i]] <= terms[j].address);
      const term = isKept ? words[kept[i]] : terms[j].address;
      const oldEntry = isKept ? kept[i++] : old?.findTerm(term) ?? 0;
      let count = isKept ? words[oldEntry + D.COUNT] : 0;
      if (j < terms.length && terms[j].address === term) count += terms[j++].count;
      if (!hasCounts) count = 1;
      words[entry] = term;
      words[entry + D.COUNT] = count;
      words[entry + D.POSITION] = oldEntry === 0
        ? dictionary.addPosting(term, id)
        : words[oldEntry + D.POSITION];
      if (oldEntry !== 0) words[oldEntry + D.POSITION] = -1;
      frequencyMax = Math.max(frequencyMax, count * weights[dictionary.fieldOf(term)]);
    }
    return frequencyMax;
  }

  #writeValues(
    field: ParsedField,
    number: number,
    start: number,
    id: number,
    old: D.DocumentView | null,
  ): void {
    const { words, doubles } = this.heap.memory;
    if (field.digest) words.set(field.digest, start - DIGEST_WORDS);
    const keptCount = field.keepsOld ? old!.countOf(number) : 0;
    if (keptCount > 0) {
      const from = old!.startOf(number);
      words.copyWithin(start, from, from + keptCount);
      if (field.type === "VECTOR") words.fill(0, from, from + keptCount);
      start += keptCount;
    }
    if (field.type === "NUMERIC") doubles.set(field.values, start / 2);
    else if (field.type === "TEXT") {
      field.values.forEach((term, i) => words[start + i] = term?.address ?? 0);
    } else if (field.type === "VECTOR") {
      field.values.forEach((blob, i) => {
        const isReplacing = old !== null && keptCount === 0 && i < old.countOf(number);
        const oldAt = isReplacing ? old.startOf(number) + i : 0;
        words[start + i] = this.vectors.get(number)!.put(id, blob, oldAt === 0 ? 0 : words[oldAt]);
        if (oldAt !== 0) words[oldAt] = 0;
      });
    }
  }

  /** Frees a document's record, and the postings and vectors that no newer version took over. */
  #release(old: D.DocumentView): void {
    const { heap } = this, { words } = heap;
    for (let i = 0, entry = old.termsAt; i < old.termCount; i++, entry += D.TERM_WORDS) {
      const term = words[entry], position = words[entry + D.POSITION];
      const moved = position < 0 ? -1 : this.dictionary.removePosting(term, position);
      if (moved < 0) continue;
      words[this.#otherView.open(this.ids.get(moved)).findTerm(term) + D.POSITION] = position;
    }
    for (const [number, store] of this.vectors) {
      for (let i = 0; i < old.countOf(number); i++) {
        const node = words[old.startOf(number) + i];
        if (node !== 0) store.remove(node);
      }
    }
    this.#adjustWordCount(old, -1);
    heap.free(old.record);
  }

  #adjustWordCount(document: D.DocumentView, sign: 1 | -1): void {
    const { slot, memory: { words, doubles } } = this.heap;
    doubles[(slot + SLOT.totalLength) / 2] += sign * document.length;
    for (const field of this.textFields) {
      words[slot + SLOT.wordCount] += sign * Math.max(0, document.countOf(field));
    }
  }
}

/** Returns the offset of a field's values, aligned to 8 bytes if they are float64s. */
function startOf(field: ParsedField | null, previousEnd: number): number {
  if (field?.digest) return previousEnd + DIGEST_WORDS;
  return field?.type === "NUMERIC" ? previousEnd + (previousEnd & 1) : previousEnd;
}

function endOf(field: ParsedField | null, count: number, previousEnd: number): number {
  return startOf(field, previousEnd) + Math.max(0, count) * (field?.type === "NUMERIC" ? 2 : 1);
}
