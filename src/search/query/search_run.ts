// Runs one search request on the local index, in steps.
//
// Filtering and ranking use the index alone. Each hit is then loaded with its shard locked, and
// tested again if it has changed, so a reply never mixes two versions of a document.
import type { DocumentSource } from "../documents/document_source.ts";
import { eachInSteps, isStepOver, type Work } from "../../runtime/pacing.ts";
import { completeTerms } from "../text/word_forms.ts";
import { VectorCandidates } from "../vectors/vector_candidates.ts";
import { reportedDistance } from "../vectors/vector_math.ts";
import { VectorProbe } from "../vectors/vector_probe.ts";
import type { Candidate } from "./candidate.ts";
import { readAll, readSortText, readValue } from "./document_content.ts";
import { TopK } from "./top_k.ts";
import {
  byDistance,
  comparing,
  type Hit,
  type Hits,
  normalizeScores,
  type Order,
  type Ranked,
  type SearchRequest,
  type SortKey,
} from "./hit.ts";
import type { IndexSnapshot } from "./index_snapshot.ts";
import * as matchers from "./matchers.ts";
import { ALL, type Filter, type VectorQuery } from "./query.ts";
import { TermMatcher } from "./term_matcher.ts";

/** Spare matches, which replace those that are deleted before they are loaded. */
const SPARE_MATCHES = 4;
/** A reported distance is rounded to a float32. */
const RADIUS_SLACK = 2 ** -22;

interface Match extends Ranked {
  readonly id: number;
}

export class SearchRun implements Hits {
  total = 0;
  readonly flow: Generator<Hit | null, void> = this.#run();
  /** For each range filter, the exact distances of the documents within it. */
  readonly #ranges = new Map<VectorQuery, Map<number, number>>();
  readonly #probes = new Map<VectorQuery, VectorProbe>();
  #matcher!: matchers.Matcher;
  /** The operands of the outermost intersection. */
  #parts: readonly matchers.Matcher[] = [];
  #highestScore = 0;

  constructor(readonly snapshot: IndexSnapshot, readonly request: SearchRequest) {}

  *#run(): Generator<Hit | null, void> {
    const { snapshot: { index }, request: { query, order, scorer } } = this;
    for (const each of query.vectors) {
      this.#probes.set(each, new VectorProbe(index.vectors.get(each.fieldNumber)!, each));
    }
    this.#matcher = yield* this.#compile(query.filter);
    if (query.nearest === null && order === null && !scorer.isNormalized) {
      return yield* this.#stream();
    }
    const hits = query.nearest === null
      ? yield* this.#first(order ?? { by: "score", isDescending: true })
      : yield* this.#nearest(query.nearest);
    if (scorer.isNormalized) normalizeScores(hits, this.#highestScore);
    yield* hits;
  }

  *#compile(filter: Filter): Work<matchers.Matcher> {
    const { snapshot, request: { scorer } } = this, { index, searches } = snapshot;
    const scanning = (test: matchers.Matcher["test"]) => ({ estimate: Infinity, test });
    if (isStepOver()) yield null;
    switch (filter.kind) {
      case "all":
        return scanning(() => true);
      case "and":
      case "or": {
        const of: matchers.Matcher[] = [];
        for (const each of filter.of) of.push(yield* this.#compile(each));
        if (filter.kind === "or") return matchers.union(of, scorer);
        if (filter === this.request.query.filter) this.#parts = of;
        return matchers.intersection(of, filter.slop, filter.isInOrder);
      }
      case "not":
        return matchers.negation(yield* this.#compile(filter.of));
      case "optional":
        return matchers.optional(yield* this.#compile(filter.of));
      case "weighted":
        return matchers.weighted(yield* this.#compile(filter.of), filter.weight);
      case "missing":
        return scanning((document) => document.countOf(filter.field) < 0);
      case "number":
      case "geo":
        return scanning((document) => {
          const { field } = filter, step = filter.kind === "geo" ? 2 : 1;
          for (let i = 0; i < document.countOf(field); i += step) {
            if (filter.test(document.numberAt(field, i), document.numberAt(field, i + step - 1))) {
              return true;
            }
          }
          return false;
        });
      case "keys":
        return matchers.memberOf(
          new Set(index.read(() => filter.keys.map((key) => index.documents.idOf(key)))),
        );
      case "range":
        return matchers.memberOf(yield* this.#within(filter.vector));
      default:
        if (filter.kind === "stem" || filter.kind === "sound") {
          yield* completeTerms(searches, index);
        }
        return yield* new TermMatcher(index, filter).resolve(scorer, snapshot);
    }
  }

  // ---- without KNN ------------------------------------------------------------------------------

  *#stream(): Generator<Hit | null, void> {
    const { snapshot } = this, matcher = this.#matcher, ids: number[] = [];
    const visit = (document: Candidate) => {
      if (snapshot.isStale(document) || matcher.test(document)) ids.push(document.id);
    };
    yield* snapshot.scan(matcher, visit, () => this.#loadEach(ids.splice(0)));
  }

  *#loadEach(ids: readonly number[]): Generator<Hit | null, void> {
    for (const id of ids) {
      const hit = this.#load(id, true);
      if (hit !== null) yield (this.total++, hit);
      if (isStepOver()) yield null;
    }
  }

  /** Counts all matches, and loads the first in that order. */
  *#first(order: Order): Work<Hit[]> {
    const { snapshot, request: { count, offset } } = this, matcher = this.#matcher;
    const compare = comparing(order),
      first = new TopK<Match>(count && count + SPARE_MATCHES, compare);
    const { by } = order, { fields } = snapshot.index.definition;
    const needsSource = count > 0 && by !== "score" && "field" in by &&
      fields[by.field].type !== "NUMERIC";
    /** Documents that the index alone cannot test or rank. */
    const deferred: number[] = [];
    const add = (document: Candidate, source: DocumentSource | null) => {
      if (!matcher.test(document)) return null;
      this.total++;
      if (this.request.scorer.isNormalized) this.#score(document);
      if (count > 0) {
        first.add({
          id: document.id,
          created: document.created,
          sortKey: this.#sortKey(document, source),
        });
      }
      return null;
    };
    yield* snapshot.scan(matcher, (document) => {
      if (snapshot.isStale(document) || needsSource && matcher.test(document)) {
        deferred.push(document.id);
      } else if (!needsSource) add(document, null);
    }, () => eachInSteps(deferred.splice(0), (id) => snapshot.load(id, add)));
    const hits: Hit[] = [];
    let isReordered = false;
    for (const match of yield* first.drain()) {
      if (hits.length >= count) break;
      const hit = this.#load(match.id, hits.length >= offset);
      if (hit === null) this.total--;
      else hits.push(hit);
      if (hit !== null && hit.sortKey !== match.sortKey) isReordered = true;
      if (isStepOver()) yield null;
    }
    // Hits before the offset have no content, so they must stay there.
    return isReordered ? hits.slice(0, offset).concat(hits.slice(offset).sort(compare)) : hits;
  }

  // ---- vectors ----------------------------------------------------------------------------------

  *#nearest(query: VectorQuery): Work<Hit[]> {
    const { snapshot, request } = this, { count } = query, probe = this.#probes.get(query)!;
    const filter = request.query.filter === ALL ? null : this.#matcher;
    if (count === 0) return [];
    for (let wanted = count, mayUseGraph = true;; mayUseGraph = false) {
      const found = yield* new VectorCandidates(snapshot, probe, filter, wanted, Infinity).find(
        mayUseGraph,
      );
      const { queue, limit } = found,
        best = new TopK<Hit>(count, byDistance),
        seen = new Set<number>();
      const worst = () => best.count < count ? Infinity : best.last.distances[0];
      while (queue.count > 0 && queue.keys[0] <= worst()) {
        const id = queue.pop();
        const hit = seen.has(id) ? null : this.#load(id, true, worst());
        if (hit !== null) best.add(hit);
        seen.add(id);
        if (isStepOver()) yield null;
      }
      // Otherwise candidates have changed meanwhile, or several vectors belong to one document.
      if (found.isApproximate ? best.count === count : worst() <= limit) {
        this.total = best.count;
        return yield* best.drain();
      }
      wanted *= 8;
    }
  }

  *#within(query: VectorQuery): Work<Map<number, number>> {
    const { snapshot } = this,
      distances = new Map<number, number>(),
      probe = this.#probes.get(query)!;
    this.#ranges.set(query, distances);
    const reach = query.radius + RADIUS_SLACK * (1 + query.radius);
    const { queue } = yield* new VectorCandidates(snapshot, probe, null, Infinity, reach).find(
      true,
    );
    while (queue.count > 0) {
      snapshot.load(queue.pop(), (document, source) => this.#measure(query, document, source));
      if (isStepOver()) yield null;
    }
    return distances;
  }

  /** Updates a document's membership in a range. */
  #measure(query: VectorQuery, document: Candidate, source: DocumentSource): void {
    const distance = this.#probes.get(query)!.exactDistance(document, source),
      within = this.#ranges.get(query)!;
    if (reportedDistance(distance, query.field) <= query.radius) within.set(document.id, distance);
    else within.delete(document.id);
  }

  // ---- hits -------------------------------------------------------------------------------------

  /**
   * Null if the document is gone, no longer matches, or is farther than `distanceMax` from the KNN
   * vector.
   */
  #load(id: number, hasContent: boolean, distanceMax = Infinity): Hit | null {
    const { query: { nearest, vectors }, attributes, readsAll, returnsArrays } = this.request;
    return this.snapshot.load(id, (document, source, key) => {
      const distance = nearest === null
        ? 0
        : this.#probes.get(nearest)!.exactDistance(document, source);
      if (!(distance <= distanceMax)) return null;
      if (document.isNewer) {
        for (const range of this.#ranges.keys()) this.#measure(range, document, source);
      }
      if (!this.#matcher.test(document)) return null;
      const distances = vectors.map((each) =>
        each === nearest ? distance : this.#ranges.get(each)!.get(id) ?? NaN
      );
      return {
        key,
        created: document.created,
        score: this.#score(document),
        sortKey: this.#sortKey(document, source, distance),
        distances,
        values: hasContent ? attributes.map((each) => readValue(source, each, returnsArrays)) : [],
        all: hasContent && readsAll ? readAll(source, returnsArrays) : [],
      };
    });
  }

  #score(document: Candidate): number {
    const { scorer } = this.request, { score: documentScore = 1 } = this.snapshot.index.definition;
    const sum = this.#matcher.score?.(document);
    let score = sum === undefined
      ? this.request.wordlessScore ?? documentScore
      : scorer.total(sum, documentScore, document);
    if (scorer.usesDistance) score /= matchers.wordDistance(this.#parts, document);
    this.#highestScore = Math.max(this.#highestScore, score);
    return score;
  }

  #sortKey(document: Candidate, source: DocumentSource | null, nearestDistance = NaN): SortKey {
    const { order, query } = this.request, by = order?.by ?? "score";
    if (by === "score") return this.#score(document);
    if ("vector" in by) {
      const vector = query.vectors[by.vector];
      return vector === query.nearest
        ? nearestDistance
        : this.#ranges.get(vector)!.get(document.id) ?? null;
    }
    const field = this.snapshot.index.definition.fields[by.field];
    if (field.type !== "NUMERIC") return readSortText(source!, field);
    return document.countOf(by.field) > 0 ? document.numberAt(by.field, 0) : null;
  }
}
