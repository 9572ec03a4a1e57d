// Matches documents that contain any of a set of terms: one word or tag, all words with a given
// stem, or all terms that match a pattern.
//
// A document that is older than the query keeps its terms alive, so it is tested by term address. A
// newer one may have terms that were created since, perhaps at a reused address, so it is tested by
// term text.
import { COUNT, TERM_WORDS } from "../documents/document_view.ts";
import { isStepOver, type Work } from "../../runtime/pacing.ts";
import type { SearchIndex } from "../search_index.ts";
import { formPrefix, SOUND, STEM, termKey } from "../text/term_dictionary.ts";
import { soundOf, stemOf } from "../text/word_forms.ts";
import type { Candidate } from "./candidate.ts";
import type { IndexSnapshot } from "./index_snapshot.ts";
import type { Matcher } from "./matchers.ts";
import type { TermFilter } from "./query.ts";
import type { Scorer } from "./scorers.ts";

/**
 * The most terms that a pattern is expanded to. Beyond that, the pattern is tested on the term
 * texts of every document, so no match is missed.
 */
const EXPANSIONS_MAX = 20_000;
/** With at most this many terms, a document is searched for each of them in turn. */
const LOOKUPS_MAX = 8;
/** The memory of a term in addition to its text. */
const TERM_BYTES = 256;
const NO_ENTRIES: readonly number[] = [];

export class TermMatcher implements Matcher {
  estimate = 0;
  score?: (document: Candidate) => number;
  positions?: (document: Candidate) => number[];
  readonly #terms: number[] = [];
  readonly #keys: Uint8Array[] = [];
  #termSet: ReadonlySet<number> | null = null;

  constructor(readonly index: SearchIndex, readonly filter: TermFilter) {}

  /** Looks the terms up. It must run before any other method. */
  *resolve(scorer: Scorer, corpus: IndexSnapshot): Work<this> {
    const { index, filter } = this,
      { dictionary, definition: { fields }, memory: { words } } = index;
    const add = (term: number) => {
      this.#terms.push(term);
      const key = dictionary.terms.keyOf(term);
      corpus.budget.charge(TERM_BYTES + key.length);
      this.#keys.push(key);
      this.estimate += dictionary.documentCountOf(term);
    };
    for (const field of filter.fields) {
      if (filter.kind === "term") {
        index.read(() => [dictionary.find(field, filter.text)].filter(Boolean).forEach(add));
        continue;
      }
      const isPattern = filter.kind === "pattern",
        tree = isPattern ? dictionary.terms : dictionary.forms;
      const prefix = isPattern
        ? termKey(field, filter.text)
        : formPrefix(filter.kind === "stem" ? STEM : SOUND, field, filter.text);
      let count = 0;
      const visit = (record: number) => {
        if (!isPattern) add(words[record]);
        else if (filter.test(dictionary.textOf(record))) add(record);
        return ++count % 16 !== 0 || !isStepOver();
      };
      for (let from: Uint8Array | null = prefix; this.#terms.length <= EXPANSIONS_MAX;) {
        if ((from = index.read(() => tree.scan(prefix, from!, visit))) === null) break;
        yield null;
      }
    }
    if (this.#terms.length > EXPANSIONS_MAX) this.estimate = Infinity;
    else if (this.#terms.length > LOOKUPS_MAX) this.#termSet = new Set(this.#terms);
    if (fields[filter.fields[0]]?.type !== "TEXT") return this;
    const idf = scorer.idf(Math.min(this.estimate, corpus.documentCount), corpus);
    this.score = (document: Candidate) => {
      let frequency = 0;
      for (const entry of this.#entries(document)) {
        const field = fields[dictionary.fieldOf(words[entry])];
        frequency += words[entry + COUNT] * (field.type === "TEXT" ? field.weight : 0);
      }
      return frequency === 0 ? 0 : scorer.term(frequency, idf, document, corpus);
    };
    this.positions = (document: Candidate) =>
      document.positionsOf(this.#entries(document).map((entry) => words[entry]));
    return this;
  }

  get requiredTerms(): readonly number[] | undefined {
    return this.estimate === Infinity ? undefined : this.#terms;
  }

  collect(use: (ids: ArrayLike<number>) => void): void {
    const { dictionary } = this.index;
    for (const key of this.#keys) {
      const term = dictionary.terms.find(key);
      if (term !== 0) use(dictionary.postingsOf(term));
    }
  }

  test(document: Candidate): boolean {
    if (document.isNewer || this.#terms.length > LOOKUPS_MAX) {
      return this.#entries(document).length > 0;
    }
    for (const term of this.#terms) if (document.findTerm(term) !== 0) return true;
    return false;
  }

  /** The addresses of the document's entries for matching terms. */
  #entries(document: Candidate): readonly number[] {
    const { words, termsAt, termCount } = document, set = this.#termSet;
    const isByText = document.isNewer || this.estimate === Infinity;
    let entries: number[] | null = null;
    if (!isByText && set === null) {
      for (const term of this.#terms) {
        const entry = document.findTerm(term);
        if (entry !== 0) (entries ??= []).push(entry);
      }
      return entries ?? NO_ENTRIES;
    }
    for (let i = 0, entry = termsAt; i < termCount; i++, entry += TERM_WORDS) {
      if (isByText ? this.#accepts(words[entry]) : set!.has(words[entry])) {
        (entries ??= []).push(entry);
      }
    }
    return entries ?? NO_ENTRIES;
  }

  #accepts(term: number): boolean {
    const { filter, index: { dictionary, definition } } = this;
    if (!filter.fields.includes(dictionary.fieldOf(term))) return false;
    const text = dictionary.textOf(term);
    if (filter.kind === "pattern") return text.startsWith(filter.text) && filter.test(text);
    if (filter.kind === "term") return text === filter.text;
    if (filter.kind === "sound") return filter.text !== "" && soundOf(text) === filter.text;
    return text !== filter.text && stemOf(text, definition.language) === filter.text;
  }
}
