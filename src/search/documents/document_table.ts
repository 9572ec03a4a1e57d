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

export interface Expiry {
  readonly expiresAtMs: number;
  readonly fieldExpiresAtMs: number;
}

export class DocumentTable {
  readonly ids: IdTable;
  readonly keys: KeyTree;
  readonly #old: D.DocumentView;
  readonly #other: D.DocumentView;

  /** `vectors` has a store at the number of each vector field. */
  constructor(
    readonly heap: IndexHeap,
    readonly dictionary: TermDictionary,
    readonly vectors: ReadonlyMap<number, VectorStore>,
    readonly textFields: readonly number[],
  ) {
    this.ids = new IdTable(heap, heap.slot + SLOT.documents);
    this.keys = new KeyTree(heap, heap.slot + SLOT.keys, D.KEY);
    this.#old = new D.DocumentView(heap.memory);
    this.#other = new D.DocumentView(heap.memory);
  }

  /** `hash` is the store's hash of the key. */
  put(key: Uint8Array, hash: number, document: ParsedDocument, expiry: Expiry): void {
    const { heap, dictionary } = this, { words, doubles, floats } = heap.memory;
    const { terms, fields } = document, oldRecord = this.keys.find(key);
    const old = oldRecord === 0 ? null : this.#old.open(oldRecord);
    const fieldsAt = D.KEY + keyWords(key), termsAt = fieldsAt + fields.length * 2;
    const valuesAt = termsAt + terms.length * D.TERM_WORDS;
    const record = heap.allocate(fields.reduce((end, field) => endOf(field, end), valuesAt));
    const id = old?.id ?? this.ids.add(record), head = record / 2;
    const sequence = ++doubles[(heap.slot + SLOT.sequence) / 2];
    doubles[head + D.CREATED] = old?.created ?? sequence;
    doubles[head + D.UPDATED] = sequence;
    doubles[head + D.EXPIRES_AT_MS] = expiry.expiresAtMs;
    doubles[head + D.FIELD_EXPIRES_AT_MS] = expiry.fieldExpiresAtMs;
    words[record + D.HASH] = hash;
    words[record + D.FIELD_COUNT] = fields.length;
    words[record + D.TERM_COUNT] = terms.length;
    words[record + D.CLUSTER_SLOT] = slotOf(key);
    words[record + D.ID] = id;
    floats[record + D.LENGTH] = document.length;
    floats[record + D.FREQUENCY_MAX] = document.frequencyMax;

    for (const term of terms) {
      term.address = dictionary.intern(term.field, term.text, term.hasForms);
    }
    terms.sort((a, b) => a.address - b.address).forEach(({ address, count }, i) => {
      const entry = record + termsAt + i * D.TERM_WORDS, kept = old?.findTerm(address) ?? 0;
      words[entry] = address;
      words[entry + D.COUNT] = count;
      words[entry + D.POSITION] = kept === 0
        ? dictionary.addPosting(address, id)
        : words[kept + D.POSITION];
      if (kept !== 0) words[kept + D.POSITION] = -1;
    });
    fields.reduce((end, field, number) => {
      const start = startOf(field, end);
      words[record + fieldsAt + number * 2] = start;
      words[record + fieldsAt + number * 2 + 1] = field?.values.length ?? -1;
      if (field !== null) this.#writeValues(field, number, record + start, id, old);
      return endOf(field, end);
    }, valuesAt);
    this.keys.put(record, key);
    this.ids.set(id, record);
    this.#countWords(this.#other.open(record), 1);
    if (old !== null) this.#release(old);
  }

  /** Returns −1 if the key is not indexed. Needs only the read lock. */
  idOf(key: Uint8Array): number {
    const record = this.keys.find(key);
    return record === 0 ? -1 : this.heap.words[record + D.ID];
  }

  setExpiry(key: Uint8Array, expiresAtMs: number): void {
    const record = this.keys.find(key);
    if (record !== 0) this.heap.memory.doubles[record / 2 + D.EXPIRES_AT_MS] = expiresAtMs;
  }

  remove(key: Uint8Array): void {
    const record = this.keys.find(key);
    if (record === 0) return;
    const old = this.#old.open(record), { id } = old;
    this.keys.remove(record);
    this.#release(old);
    this.ids.remove(id);
  }

  #writeValues(
    field: ParsedField,
    number: number,
    start: number,
    id: number,
    old: D.DocumentView | null,
  ): void {
    const { words, doubles } = this.heap.memory;
    if (field.type === "NUMERIC") doubles.set(field.values, start / 2);
    else if (field.type === "TEXT") {
      field.values.forEach((term, i) => words[start + i] = term?.address ?? 0);
    } else if (field.type === "VECTOR") {
      field.values.forEach((blob, i) => {
        const oldAt = old !== null && i < old.countOf(number) ? old.startOf(number) + i : 0;
        words[start + i] = this.vectors.get(number)!.put(id, blob, oldAt === 0 ? 0 : words[oldAt]);
        if (oldAt !== 0) words[oldAt] = 0;
      });
    }
  }

  /** Frees a record, with the postings and vectors that its successor has not taken over. */
  #release(old: D.DocumentView): void {
    const { heap } = this, { words } = heap;
    for (let i = 0, entry = old.termsAt; i < old.termCount; i++, entry += D.TERM_WORDS) {
      const term = words[entry], position = words[entry + D.POSITION];
      const moved = position < 0 ? -1 : this.dictionary.removePosting(term, position);
      if (moved < 0) continue;
      words[this.#other.open(this.ids.get(moved)).findTerm(term) + D.POSITION] = position;
    }
    for (const [number, store] of this.vectors) {
      for (let i = 0; i < old.countOf(number); i++) {
        const node = words[old.startOf(number) + i];
        if (node !== 0) store.remove(node);
      }
    }
    this.#countWords(old, -1);
    heap.free(old.record);
  }

  #countWords(document: D.DocumentView, sign: 1 | -1): void {
    const { slot, memory: { words, doubles } } = this.heap;
    doubles[(slot + SLOT.totalLength) / 2] += sign * document.length;
    for (const field of this.textFields) {
      words[slot + SLOT.wordCount] += sign * Math.max(0, document.countOf(field));
    }
  }
}

/** Returns the offset of a field's values, aligned to 8 bytes if they are float64s. */
function startOf(field: ParsedField | null, previousEnd: number): number {
  return field?.type === "NUMERIC" ? previousEnd + (previousEnd & 1) : previousEnd;
}

function endOf(field: ParsedField | null, previousEnd: number): number {
  const count = field?.values.length ?? 0;
  return startOf(field, previousEnd) + (field?.type === "NUMERIC" ? count * 2 : count);
}
