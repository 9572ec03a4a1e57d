// An estimate of the part of an index's memory that some of its documents take.
import type { DocumentTest } from "../../store/store.ts";
import type { SearchIndex } from "../search_index.ts";
import * as D from "./document_view.ts";

/** The golden ratio's multiples spread evenly, and follow no period in the order of the writes. */
const STRIDE = (Math.sqrt(5) - 1) / 2;
/** After many deletions most ids are free. */
const TRIES_MAX = 16_384;

/**
 * Returns the share of the documents that pass the test, from a sample of up to `countMax` that is
 * weighted by their terms and vectors. The index must be locked.
 */
export function documentShare(index: SearchIndex, test: DocumentTest, countMax: number): number {
  const { ids, keys } = index.documents;
  if (ids.liveCount === 0) return 0;
  const view = new D.DocumentView(index.memory);
  const fixedWords = index.definition.fields
    .reduce((sum, field) => sum + (field.type === "VECTOR" ? field.dimensions : 1), D.KEY);
  let allWords = 0;
  let passingWords = 0;
  let count = 0;
  for (let tries = 0; tries < TRIES_MAX && count < countMax; tries++) {
    const record = ids.get(Math.floor(tries * STRIDE % 1 * ids.size));
    if (record === 0) continue;
    const words = fixedWords + view.open(record).termCount * D.TERM_WORDS;
    count++;
    allWords += words;
    if (test(keys.keyOf(record), view.expiresAtMs !== Infinity)) passingWords += words;
  }
  return passingWords / Math.max(1, allWords);
}
