// Runs one search request on the local index, in steps.
//
// Filtering and ranking use the index alone. Each hit is then loaded with its shard locked, and
// tested again if it has changed, so a reply never mixes two versions of a document. Hits are
// loaded as they are consumed, and count toward the query's budget until the next one is requested.
import type { DocumentSource } from "../documents/document_source.ts";
import { eachInSteps, isStepOver, type Work } from "../../runtime/pacing.ts";
import { completeTerms } from "../text/word_forms.ts";
import { VectorCandidates } from "../vectors/vector_candidates.ts";
import { reportedDistance } from "../vectors/vector_math.ts";
import { VectorProbe } from "../vectors/vector_probe.ts";
import type { Candidate } from "./candidate.ts";
import { readAll, readSortText, readValue, type Reserve } from "./document_content.ts";
import { TopK } from "./top_k.ts";
import {
  byDistance,
  comparing,
  type Hit,
  hitBytes,
  type Hits,
  type ListedDocument,
  OBJECT_BYTES,
  type Order,
  type Ranked,
  type SearchRequest,
  type SortKey,
  sortKeyBytes,
} from "./hit.ts";
import type { IndexSnapshot } from "./index_snapshot.ts";
import * as matchers from "./matchers.ts";
import { ALL, type Filter, partsOf, type VectorQuery } from "./query.ts";
import { TermMatcher } from "./term_matcher.ts";

/** Spare matches, which replace those that are deleted before they are loaded. */
const SPARE_MATCHES = 4;
/** A reported distance is rounded to a float32. */
const RADIUS_SLACK = 2 ** -22;

/** Hits are loaded in batches, within which a document that has changed moves to its new rank. */
const BATCH_BYTES_MAX = 524_288;
/** For more neighbours than this, only the content of those that are returned is read. */
const EAGER_NEAREST_MAX = 32;
/** The memory of a filter with its matcher, and of a match or an entry of a map. */
const FILTER_BYTES = 512, MATCH_BYTES = 96;
const NO_VALUES: readonly Uint8Array[] = [];

interface Match extends Ranked {
  readonly id: number;
}

export class SearchRun implements Hits {
  total = 0;
  readonly flow: Generator<Hit | null, void> = this.#run();
  /** For each range filter, the exact distances of the documents within it. */
  readonly #ranges = new Map<VectorQuery, Map<number, number>>();
  /** For each range filter, the inner intersections that it is a part of. */
  readonly #branches = new Map<VectorQuery, matchers.Matcher[]>();
  readonly #probes = new Map<VectorQuery, VectorProbe>();
  #matcher!: matchers.Matcher;
  /** The operands of the outermost intersection. */
  #parts: readonly matchers.Matcher[] = [];
  #highestScore = 0;
  #hasLoadedNewer = false;
  readonly #reserve: Reserve = (bytes, isMore) =>
    this.snapshot.budget.charge(isMore ? bytes : OBJECT_BYTES + bytes);

  constructor(readonly snapshot: IndexSnapshot, readonly request: SearchRequest) {}

  *#run(): Generator<Hit | null, void> {
    const { snapshot: { index, budget }, request: { query, order, scorer, listed } } = this;
    budget.charge(filterCount(query.filter) * FILTER_BYTES);
    for (const each of query.vectors) {
      budget.charge(each.values.byteLength);
      this.#probes.set(each, new VectorProbe(index.vectors.get(each.fieldNumber)!, each));
    }
    this.#matcher = yield* this.#compile(query.filter, []);
    if (listed !== undefined) yield* this.#loadListed(listed);
    else if (query.nearest !== null) yield* this.#nearestInOrder(query.nearest);
    else if (order === null && !scorer.isNormalized) yield* this.#stream();
    else yield* this.#first(order ?? { by: "score", isDescending: true });
  }

  /** The result matters only for documents that pass all of `context`. */
  *#compile(filter: Filter, context: readonly matchers.Matcher[]): Work<matchers.Matcher> {
    const { snapshot, request: { scorer } } = this, { index, searches } = snapshot;
    const scanning = (test: matchers.Matcher["test"]) => ({ estimate: Infinity, test });
    if (isStepOver()) yield null;
    switch (filter.kind) {
      case "all":
        return scanning(() => true);
      case "and": {
        // Ranges come last, so that they compare only the vectors that pass the other parts.
        const others: (matchers.Matcher | null)[] = [], of: matchers.Matcher[] = [];
        for (const each of filter.of) {
          others.push(rangesIn(each).length > 0 ? null : yield* this.#compile(each, context));
        }
        const narrower = [...context, ...others.filter((each) => each !== null)];
        for (const each of filter.of) {
          of.push(others[of.length] ?? (yield* this.#compile(each, narrower)));
        }
        const all = matchers.intersection(of, filter.slop, filter.isInOrder);
        if (filter === this.request.query.filter) this.#parts = of;
        else for (const range of rangesIn(filter)) this.#branches.get(range)!.push(all);
        return all;
      }
      case "or": {
        const of: matchers.Matcher[] = [];
        for (const each of filter.of) of.push(yield* this.#compile(each, context));
        return matchers.union(of, scorer);
      }
      case "not":
        return matchers.negation(yield* this.#compile(filter.of, context));
      case "optional":
        return matchers.optional(yield* this.#compile(filter.of, context));
      case "weighted":
        return matchers.weighted(yield* this.#compile(filter.of, context), filter.weight);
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
        return matchers.memberOf(yield* this.#within(filter.vector, context));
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
      if (hit !== null) this.total++, yield* this.#emit([hit]);
      if (isStepOver()) yield null;
    }
  }

  *#loadListed(listed: Iterable<ListedDocument>): Generator<Hit | null, void> {
    for (const { id, created, score } of listed) {
      const hit = this.#load(id, true);
      if (hit?.created === created) yield score === undefined ? hit : { ...hit, score };
      if (hit !== null) this.snapshot.budget.release(hitBytes(hit));
      if (isStepOver()) yield null;
    }
  }

  /** Counts all matches, and loads the first in that order. */
  *#first(order: Order): Generator<Hit | null, void> {
    const { snapshot, request: { count } } = this, { budget } = snapshot, matcher = this.#matcher;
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
      if (count === 0) return null;
      const sortKey = this.#sortKey(document, source);
      const dropped = first.add({ id: document.id, created: document.created, sortKey });
      const freedBytes = dropped === undefined ? 0 : MATCH_BYTES + sortKeyBytes(dropped.sortKey);
      budget.charge(MATCH_BYTES + sortKeyBytes(sortKey) - freedBytes);
      return null;
    };
    yield* snapshot.scan(matcher, (document) => {
      if (snapshot.isStale(document) || needsSource && matcher.test(document)) {
        deferred.push(document.id);
      } else if (!needsSource) add(document, null);
    }, () => eachInSteps(deferred.splice(0), (id) => snapshot.load(id, add)));
    yield* this.#loadInOrder(yield* first.drain(), compare);
  }

  /** Loads as many of the matches as the request wants. */
  *#loadInOrder(
    matches: readonly Match[],
    compare: (a: Hit, b: Hit) => number,
  ): Generator<Hit | null, void> {
    const { count, offset } = this.request;
    let batch: Hit[] = [], batchBytes = 0, loaded = 0;
    for (let at = 0; at < matches.length && loaded < count; at++) {
      const hit = this.#load(matches[at].id, loaded >= offset);
      if (hit === null) this.total--;
      // Hits before the offset have no content, so they must stay there.
      else if (loaded++ < offset) yield* this.#emit([hit]);
      else if (batch.push(hit), (batchBytes += hitBytes(hit)) > BATCH_BYTES_MAX) {
        yield* this.#emit(this.#hasLoadedNewer ? batch.sort(compare) : batch);
        batch = [], batchBytes = 0;
      }
      if (isStepOver()) yield null;
    }
    yield* this.#emit(this.#hasLoadedNewer ? batch.sort(compare) : batch);
  }

  *#emit(hits: readonly Hit[]): Generator<Hit, void> {
    const highest = this.request.scorer.isNormalized ? this.#highestScore : 0;
    for (const hit of hits) {
      if (highest > 0) hit.score /= highest;
      yield hit;
      this.snapshot.budget.release(hitBytes(hit));
    }
  }

  // ---- vectors ----------------------------------------------------------------------------------

  *#nearestInOrder(query: VectorQuery): Generator<Hit | null, void> {
    const { order, count, attributes, readsAll } = this.request;
    const isEager = query.count <= EAGER_NEAREST_MAX || attributes.length === 0 && !readsAll;
    let hits = yield* this.#nearest(query, isEager);
    this.total = hits.length;
    const compare = order === null ? byDistance : comparing(order);
    const isByDistance = order === null || !order.isDescending && typeof order.by === "object" &&
        "vector" in order.by && order.by.vector === 0;
    if (!isByDistance) {
      const sorted = new TopK<Hit>(hits.length, compare);
      yield* eachInSteps(hits, (hit) => sorted.add(hit));
      hits = yield* sorted.drain();
    }
    yield* isEager ? this.#emit(hits.slice(0, count)) : this.#loadInOrder(hits, compare);
  }

  *#nearest(query: VectorQuery, hasContent: boolean): Work<Hit[]> {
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
        const hit = seen.has(id) ? null : this.#load(id, hasContent, worst());
        const dropped = hit === null ? undefined : best.add(hit);
        snapshot.budget.charge(MATCH_BYTES - (dropped === undefined ? 0 : hitBytes(dropped)));
        seen.add(id);
        if (isStepOver()) yield null;
      }
      // Otherwise candidates have changed meanwhile, or several vectors belong to one document.
      const isComplete = found.isApproximate ? best.count === count : worst() <= limit;
      const hits = yield* best.drain();
      if (isComplete) return hits;
      for (const hit of hits) snapshot.budget.release(hitBytes(hit));
      wanted *= 8;
    }
  }

  *#within(query: VectorQuery, context: readonly matchers.Matcher[]): Work<Map<number, number>> {
    const { snapshot } = this,
      distances = new Map<number, number>(),
      probe = this.#probes.get(query)!;
    this.#ranges.set(query, distances);
    this.#branches.set(query, []);
    // The documents of a cursor are measured when they are loaded.
    if (this.request.listed !== undefined) return distances;
    const reach = query.radius + RADIUS_SLACK * (1 + query.radius);
    const filter = context.length === 0 ? null : matchers.intersection(context);
    const candidates = new VectorCandidates(snapshot, probe, filter, Infinity, reach);
    const { queue } = yield* candidates.find(true);
    snapshot.budget.charge(queue.count * MATCH_BYTES);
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

  /** Undefined unless the range is among the reasons why the document matches. */
  #distanceWithin(query: VectorQuery, document: Candidate): number | undefined {
    const isReason = this.#branches.get(query)!.every((branch) => branch.test(document));
    return isReason ? this.#ranges.get(query)!.get(document.id) : undefined;
  }

  // ---- hits -------------------------------------------------------------------------------------

  /**
   * Null if the document is gone, no longer matches, or is farther than `distanceMax` from the KNN
   * vector. The hit is charged to the budget.
   */
  #load(id: number, hasContent: boolean, distanceMax = Infinity): Hit | null {
    const { nearest } = this.request.query;
    return this.snapshot.load(id, (document, source, key) => {
      const distance = nearest === null
        ? 0
        : this.#probes.get(nearest)!.exactDistance(document, source);
      if (!(distance <= distanceMax)) return null;
      this.#hasLoadedNewer ||= document.isNewer;
      if (document.isNewer || this.request.listed !== undefined) {
        for (const range of this.#ranges.keys()) this.#measure(range, document, source);
      }
      if (!this.#matcher.test(document)) return null;
      const hit = this.#hitOf(document, source, key, distance);
      if (hasContent) this.#readContent(hit, source);
      return hit;
    });
  }

  // The arrays of a hit are not built with `map()`, whose result changes its shape once the caller
  // is optimized. That would discard the compiled code of all that reads hits.
  #hitOf(document: Candidate, source: DocumentSource, key: Uint8Array, distance: number): Hit {
    const { nearest, vectors } = this.request.query, distances = [];
    for (const each of vectors) {
      distances.push(each === nearest ? distance : this.#distanceWithin(each, document) ?? NaN);
    }
    const sortKey = this.#sortKey(document, source, distance), score = this.#score(document);
    this.#reserve(OBJECT_BYTES + key.length + sortKeyBytes(sortKey));
    const { id, created } = document;
    return { id, key, created, score, sortKey, distances, values: NO_VALUES, all: NO_VALUES };
  }

  #readContent(hit: Hit, source: DocumentSource): void {
    const { attributes, readsAll, returnsArrays } = this.request, values = [];
    for (const each of attributes) {
      values.push(each && readValue(source, each, returnsArrays, this.#reserve));
    }
    if (values.length > 0) hit.values = values;
    if (readsAll) hit.all = readAll(source, returnsArrays, this.#reserve);
  }

  #score(document: Candidate): number {
    const { scorer } = this.request, { score: indexScore = 1 } = this.snapshot.index.definition;
    const documentScore = Number.isFinite(document.score) ? document.score : indexScore;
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
        : this.#distanceWithin(vector, document) ?? null;
    }
    const field = this.snapshot.index.definition.fields[by.field];
    if (field.type !== "NUMERIC") return readSortText(source!, field);
    return document.countOf(by.field) > 0 ? document.numberAt(by.field, 0) : null;
  }
}

function rangesIn(filter: Filter): VectorQuery[] {
  return filter.kind === "range" ? [filter.vector] : partsOf(filter).flatMap(rangesIn);
}

function filterCount(filter: Filter): number {
  const own = filter.kind === "keys" ? filter.keys.length : 1;
  return partsOf(filter).reduce((sum, each) => sum + filterCount(each), own);
}
