// Runs one search request on the local index, in steps.
//
// Filtering and ranking use the index alone. Each hit is then loaded with its shard locked, and
// tested again if it has changed, so a reply never mixes two versions of a document. Hits are
// loaded as they are consumed, and count toward the query's budget until the next one is requested.
import type { DocumentSource } from "../documents/document_source.ts";
import { eachInSteps, isStepOver, type Work } from "../../runtime/pacing.ts";
import { VectorCandidates } from "../vectors/vector_candidates.ts";
import type { Candidate } from "./candidate.ts";
import { CompiledFilter } from "./compiled_filter.ts";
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
import { wordDistance } from "./matchers.ts";
import { ALL, type VectorQuery } from "./query.ts";

/** The number of extra matches that are kept, to replace any that are deleted before loading. */
const SPARE_MATCHES = 4;
/**
 * The size of a batch of loaded hits. A document that has changed is re-sorted within its batch.
 */
const BATCH_BYTES_MAX = 524_288;
/**
 * A KNN query for at most this many neighbours reads the content of every candidate immediately. A
 * larger query reads only the content of the neighbours that it returns.
 */
const EAGER_NEAREST_MAX = 32;
/** The bytes charged for a match, or for an entry of a set. */
const MATCH_BYTES = 96;
const NO_VALUES: readonly Uint8Array[] = [];

interface Match extends Ranked {
  readonly id: number;
}

export class SearchRun implements Hits {
  total = 0;
  readonly flow: Generator<Hit | null, void> = this.#run();
  readonly #filter: CompiledFilter;
  #highestScore = 0;
  #hasLoadedNewer = false;
  readonly #reserve: Reserve = (bytes, isMore) =>
    this.snapshot.budget.charge(isMore ? bytes : OBJECT_BYTES + bytes);

  constructor(readonly snapshot: IndexSnapshot, readonly request: SearchRequest) {
    this.#filter = new CompiledFilter(snapshot, request);
  }

  *#run(): Generator<Hit | null, void> {
    const { query, order, scorer, listed } = this.request;
    yield* this.#filter.prepare();
    if (listed !== undefined) yield* this.#loadListed(listed);
    else if (query.nearest !== null) yield* this.#nearestInOrder(query.nearest);
    else if (order === null && !scorer.isNormalized) yield* this.#stream();
    else yield* this.#topMatches(order ?? { by: "score", isDescending: true });
  }

  // ---- without KNN ------------------------------------------------------------------------------

  *#stream(): Generator<Hit | null, void> {
    const { snapshot } = this, matcher = this.#filter.matcher, ids: number[] = [];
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
      if (hit !== null && hit.created === (created ?? hit.created)) {
        yield score === undefined ? hit : { ...hit, score };
      }
      if (hit !== null) this.snapshot.budget.release(hitBytes(hit));
      if (isStepOver()) yield null;
    }
  }

  /** Counts all matches, and loads the first ones according to `order`. */
  *#topMatches(order: Order): Generator<Hit | null, void> {
    const { snapshot, request: { count } } = this,
      { budget } = snapshot,
      matcher = this.#filter.matcher;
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
      // Emit the hits before the offset at once. They have no content, so sorting a batch again
      // must not move them into the part that is returned.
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
    const { snapshot, request } = this, { count } = query, probe = this.#filter.probes.get(query)!;
    const filter = request.query.filter === ALL ? null : this.#filter.matcher;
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
      // The result is incomplete if candidates have changed meanwhile, or several vectors belong to
      // one document.
      const isComplete = found.isApproximate ? best.count === count : worst() <= limit;
      const hits = yield* best.drain();
      if (isComplete) return hits;
      for (const hit of hits) snapshot.budget.release(hitBytes(hit));
      wanted *= 8;
    }
  }

  // ---- hits -------------------------------------------------------------------------------------

  /**
   * Loads a hit, and charges it to the budget. Returns null if the document is gone, no longer
   * matches, or is farther than `distanceMax` from the KNN vector.
   */
  #load(id: number, hasContent: boolean, distanceMax = Infinity): Hit | null {
    const { nearest } = this.request.query;
    return this.snapshot.load(id, (document, source, key) => {
      const distance = nearest === null
        ? 0
        : this.#filter.probes.get(nearest)!.exactDistance(document, source);
      if (!(distance <= distanceMax)) return null;
      this.#hasLoadedNewer ||= document.isNewer;
      if (!this.#filter.testLoaded(document, source)) return null;
      const hit = this.#hitOf(document, source, key, distance);
      if (hasContent) this.#readContent(hit, source);
      return hit;
    });
  }

  // The arrays of a hit are not built with `map()`, whose result changes its shape once the caller
  // is optimized. That would discard the compiled code of every function that reads hits.
  #hitOf(document: Candidate, source: DocumentSource, key: Uint8Array, distance: number): Hit {
    const { nearest, vectors } = this.request.query, distances = [];
    for (const each of vectors) {
      distances.push(
        each === nearest ? distance : this.#filter.distanceWithin(each, document) ?? NaN,
      );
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
    const sum = this.#filter.matcher.score?.(document);
    let score = sum === undefined
      ? this.request.wordlessScore ?? documentScore
      : scorer.total(sum, documentScore, document);
    if (scorer.usesDistance) score /= wordDistance(this.#filter.parts, document);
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
        : this.#filter.distanceWithin(vector, document) ?? null;
    }
    const field = this.snapshot.index.definition.fields[by.field];
    if (field.type !== "NUMERIC") return readSortText(source!, field);
    return document.countOf(by.field) > 0 ? document.numberAt(by.field, 0) : null;
  }
}
