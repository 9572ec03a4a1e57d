// A document that a query is testing or scoring, with the positions of its words.
import { DocumentView } from "../documents/document_view.ts";

/**
 * The gap in word positions between the values of a multi-value field, as in RediSearch. The gap
 * between two fields is 1.
 */
const VALUE_GAP = 100;
/** After this many scans of a document's words, a table of their positions is cheaper. */
const SCANS_MAX = 8;

export class Candidate extends DocumentView {
  /**
   * Whether the document was written after the query started. It may then have terms that the query
   * has not looked up.
   */
  isNewer = false;
  /** The numbers of the TEXT fields. */
  textFields: readonly number[] = [];
  /** The index's write counter when the query started. */
  startSequence = 0;
  #scanCount = 0;
  #positionsByTerm: Map<number, number[]> | null = null;

  override open(record: number): this {
    super.open(record);
    this.isNewer = this.updated > this.startSequence;
    this.#scanCount = 0;
    this.#positionsByTerm = null;
    return this;
  }

  /** The ascending positions of these terms. */
  positionsOf(terms: readonly number[]): number[] {
    if (terms.length === 0) return [];
    if (++this.#scanCount <= SCANS_MAX && terms.length <= SCANS_MAX) {
      const positions: number[] = [];
      this.#eachWord((term, position) => terms.includes(term) && positions.push(position));
      return positions;
    }
    if (this.#positionsByTerm === null) {
      const table = this.#positionsByTerm = new Map<number, number[]>();
      this.#eachWord((term, position) =>
        table.get(term)?.push(position) ?? table.set(term, [position])
      );
    }
    if (terms.length === 1) return this.#positionsByTerm.get(terms[0]) ?? [];
    return terms.flatMap((term) => this.#positionsByTerm!.get(term) ?? []).sort((a, b) => a - b);
  }

  #eachWord(visit: (term: number, position: number) => void): void {
    const { words } = this;
    let position = 0;
    for (const field of this.textFields) {
      if (this.countOf(field) <= 0) continue;
      for (let at = this.startOf(field), end = at + this.countOf(field); at < end; at++) {
        if (words[at] === 0) position += VALUE_GAP - 1;
        else visit(words[at], position++);
      }
      position++;
    }
  }
}
