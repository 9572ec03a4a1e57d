// The executable form of filters. The most selective matcher lists candidates, and every matcher is
// then tested on each candidate's record. All methods need the index's lock.
import { TERM_WORDS } from "../documents/document_view.ts";
import type { Candidate } from "./candidate.ts";
import type { Scorer } from "./scorers.ts";

/** A union of more parts than this does not test every part. It uses `partLookup()` first. */
const TESTED_PARTS_MAX = 8;

export interface Matcher {
  /** The most documents that `collect()` lists, or Infinity if the matcher cannot list them. */
  readonly estimate: number;
  /** If set, each match has one of these terms, unless it was written after the query started. */
  readonly requiredTerms?: readonly number[] | undefined;
  /** Calls `use` with lists of document ids, which together include all matches. */
  collect?(use: (ids: ArrayLike<number>) => void): void;
  test(document: Candidate): boolean;
  /** Scores a matching document. Absent if the filter involves no words. */
  score?(document: Candidate): number;
  /** The ascending positions of the matching words. Empty if no words are involved. */
  positions?(document: Candidate): number[];
}

export function intersection(of: readonly Matcher[], slop?: number, isInOrder = false): Matcher {
  const ordered = of.toSorted((a, b) => a.estimate - b.estimate || 0), [driver] = ordered;
  return {
    estimate: driver.estimate,
    requiredTerms: driver.requiredTerms,
    collect: (use) => driver.collect!(use),
    test(document) {
      for (const each of ordered) if (!each.test(document)) return false;
      if (slop === undefined) return true;
      const lists = positionLists(of, document);
      return lists.length < 2 || (isInOrder ? isInSequence : isNearby)(lists, slop);
    },
    ...scoringMethods(
      of,
      (document) => of.reduce((sum, each) => sum + (each.score?.(document) ?? 0), 0),
    ),
  };
}

export function union(of: readonly Matcher[], { takesBest }: Scorer): Matcher {
  const partsFor = of.length > TESTED_PARTS_MAX ? partLookup(of) : () => of;
  const score = (document: Candidate) => {
    let total = 0;
    for (const each of partsFor(document)) {
      const score = each.score !== undefined && each.test(document) ? each.score(document) : 0;
      total = takesBest ? Math.max(total, score) : total + score;
    }
    return total;
  };
  return {
    estimate: of.reduce((sum, { estimate }) => sum + estimate, 0),
    requiredTerms: of.every((each) => each.requiredTerms !== undefined)
      ? of.flatMap((each) => each.requiredTerms!)
      : undefined,
    collect: (use) => of.forEach((each) => each.collect!(use)),
    test(document) {
      for (const each of partsFor(document)) if (each.test(document)) return true;
      return false;
    },
    ...scoringMethods(of, score, partsFor),
  };
}

/**
 * Returns a function that narrows the parts of a union down to those that a document may match,
 * judging by its terms. The parts keep their order.
 */
function partLookup(of: readonly Matcher[]): (document: Candidate) => readonly Matcher[] {
  const byTerm = new Map<number, number[]>(), others: number[] = [];
  of.forEach(({ requiredTerms }, part) => {
    if (requiredTerms === undefined) others.push(part);
    else for (const term of requiredTerms) byTerm.get(term)?.push(part) ?? byTerm.set(term, [part]);
  });
  return ({ isNewer, words, termsAt, termCount }) => {
    if (isNewer || termCount + others.length > of.length) return of;
    const parts = [...others];
    for (let i = 0; i < termCount; i++) {
      const found = byTerm.get(words[termsAt + i * TERM_WORDS]);
      if (found !== undefined) { for (const part of found) parts.push(part); }
    }
    const distinct = parts.length > 1 ? [...new Set(parts)].sort((a, b) => a - b) : parts;
    return distinct.map((part) => of[part]);
  };
}

export function negation(of: Matcher): Matcher {
  return { estimate: Infinity, test: (document) => !of.test(document) };
}

export function optional(of: Matcher): Matcher {
  return {
    estimate: Infinity,
    test: () => true,
    ...scoringMethods([of], (document) => of.test(document) ? of.score!(document) : 0),
  };
}

export function weighted(of: Matcher, weight: number): Matcher {
  return {
    estimate: of.estimate,
    requiredTerms: of.requiredTerms,
    collect: (use) => of.collect!(use),
    test: (document) => of.test(document),
    ...scoringMethods([of], (document) => of.score!(document) * weight),
  };
}

/**
 * Matches a set of document ids. The caller must add the ids of documents that are written during
 * the query.
 */
export function memberOf(ids: ReadonlySet<number> | ReadonlyMap<number, unknown>): Matcher {
  return {
    estimate: ids.size,
    collect: (use) => use([...ids.keys()]),
    test: ({ id }) => ids.has(id),
  };
}

/** Returns the Euclidean norm of the gaps between adjacent query parts, and at least 1. */
export function wordDistance(parts: readonly Matcher[], document: Candidate): number {
  const lists = positionLists(parts, document);
  let squares = 0;
  for (let i = 1; i < lists.length; i++) {
    const left = lists[i - 1], right = lists[i];
    let least = Infinity;
    for (let a = 0, b = 0; a < left.length && b < right.length; left[a] < right[b] ? a++ : b++) {
      least = Math.min(least, Math.abs(left[a] - right[b]));
    }
    squares += least * least;
  }
  return Math.max(1, Math.floor(Math.sqrt(squares)));
}

function scoringMethods(
  of: readonly Matcher[],
  score: (document: Candidate) => number,
  partsFor: (document: Candidate) => readonly Matcher[] = () => of,
): Partial<Matcher> {
  if (of.every((each) => each.score === undefined)) return {};
  const positions = (document: Candidate) =>
    positionLists(partsFor(document).filter((each) => each.test(document)), document).flat().sort((
      a,
      b,
    ) => a - b);
  return { score, positions };
}

function positionLists(of: readonly Matcher[], document: Candidate): number[][] {
  return of.map((each) => each.positions?.(document) ?? []).filter(({ length }) => length > 0);
}

/**
 * Whether one position from each list can be chosen in order, with at most `slop` other words
 * between them.
 */
function isInSequence(lists: readonly number[][], slop: number): boolean {
  const next = lists.map(() => 0);
  for (const first of lists[0]) {
    let last = first, i = 1;
    for (; i < lists.length; i++) {
      while (lists[i][next[i]] <= last) next[i]++;
      if (next[i] === lists[i].length) return false;
      last = lists[i][next[i]];
      if (last - first - i > slop) break;
    }
    if (i === lists.length) return true;
  }
  return false;
}

/**
 * Whether one position from each list can be chosen, in any order, with at most `slop` other words
 * between them.
 */
function isNearby(lists: readonly number[][], slop: number): boolean {
  const next = lists.map(() => 0);
  for (;;) {
    let lowest = 0, high = -1;
    lists.forEach((list, i) => {
      if (list[next[i]] < lists[lowest][next[lowest]]) lowest = i;
      high = Math.max(high, list[next[i]]);
    });
    if (high - lists[lowest][next[lowest]] - (lists.length - 1) <= slop) return true;
    if (++next[lowest] === lists[lowest].length) return false;
  }
}
