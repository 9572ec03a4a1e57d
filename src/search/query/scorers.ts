// The scoring functions of RediSearch. The default is Okapi BM25 (Robertson and Zaragoza, 2009).
import type { DocumentView } from "../documents/document_view.ts";

/** The state of the index when a query starts. */
export interface Corpus {
  readonly documentCount: number;
  readonly averageLength: number;
}

export interface Scorer {
  /** The inverse document frequency of a term that this many documents contain. */
  idf(count: number, corpus: Corpus): number;
  /** The score for a term. `frequency` includes the fields' weights. */
  term(frequency: number, idf: number, document: DocumentView, corpus: Corpus): number;
  /** The final score, from the sum over the terms. */
  total(sum: number, documentScore: number, document: DocumentView): number;
  /** Whether a union scores as its best part instead of their sum. */
  readonly takesBest?: boolean;
  /** Whether the score is divided by the distance between the words. */
  readonly usesDistance?: boolean;
  /** Whether the scores are divided by the highest one. */
  readonly isNormalized?: boolean;
}

const K1 = 1.2, B = 0.75;
const TANH_STRETCH = 4;

const BM25STD: Scorer = {
  idf: (count, { documentCount }) => Math.log(1 + (documentCount - count + 0.5) / (count + 0.5)),
  term: (frequency, idf, { length }, { averageLength }) =>
    idf * frequency * (K1 + 1) / (frequency + K1 * (1 - B + B * length / averageLength)),
  total: (sum, documentScore) => sum * documentScore,
};

const TFIDF: Scorer = {
  idf: (count, { documentCount }) =>
    Math.floor(Math.log2(1 + (documentCount + 1) / Math.max(1, count))),
  term: (frequency, idf) => frequency * idf,
  total: (sum, documentScore, { frequencyMax }) => sum * documentScore / (frequencyMax || 1),
  usesDistance: true,
};

export const DEFAULT_SCORER = BM25STD;

export const SCORERS: ReadonlyMap<string, Scorer> = new Map(Object.entries<Scorer>({
  BM25STD,
  "BM25STD.NORM": { ...BM25STD, isNormalized: true },
  "BM25STD.TANH": { ...BM25STD, total: (sum, score) => Math.tanh(sum * score / TANH_STRETCH) },
  TFIDF,
  "TFIDF.DOCNORM": { ...TFIDF, total: (sum, score, { length }) => sum * score / (length || 1) },
  // The variant of RediSearch 2, which ignores the document's own length.
  BM25: {
    ...TFIDF,
    term: (frequency, idf, _, { averageLength }) =>
      idf * frequency / (frequency + Math.fround(K1) * (0.5 + 0.5 * averageLength)),
    total: BM25STD.total,
  },
  DISMAX: { idf: () => 1, term: (frequency) => frequency, total: (sum) => sum, takesBest: true },
  DOCSCORE: { ...BM25STD, total: (_, documentScore) => documentScore },
  // HAMMING compares payloads, which documents do not have here, so the score is always 0.
  HAMMING: { ...BM25STD, total: () => 0 },
}));
