// A query's filter, compiled into matchers for one snapshot of an index. Compiling looks up its
// terms, and finds the documents within its vector ranges.
import { isStepOver, type Work } from "../../runtime/pacing.ts";
import type { DocumentSource } from "../documents/document_source.ts";
import { completeTerms } from "../text/word_forms.ts";
import { VectorCandidates } from "../vectors/vector_candidates.ts";
import { reportedDistance } from "../vectors/vector_math.ts";
import { VectorProbe } from "../vectors/vector_probe.ts";
import type { Candidate } from "./candidate.ts";
import type { SearchRequest } from "./hit.ts";
import type { IndexSnapshot } from "./index_snapshot.ts";
import * as matchers from "./matchers.ts";
import { type Filter, partsOf, type VectorQuery } from "./query.ts";
import { TermMatcher } from "./term_matcher.ts";

/** The relative tolerance on a radius, because a reported distance is rounded to a float32. */
const RADIUS_SLACK = 2 ** -22;
/** The bytes charged for a filter with its matcher, and for a document within a vector range. */
const FILTER_BYTES = 512, DISTANCE_BYTES = 96;

export class CompiledFilter {
  matcher!: matchers.Matcher;
  /** The operands of the outermost intersection. */
  parts: readonly matchers.Matcher[] = [];
  readonly probes = new Map<VectorQuery, VectorProbe>();
  /** For each range filter, the exact distances of the documents within it. */
  readonly #ranges = new Map<VectorQuery, Map<number, number>>();
  /** For each range filter, the nested intersections that contain it. */
  readonly #branches = new Map<VectorQuery, matchers.Matcher[]>();

  constructor(readonly snapshot: IndexSnapshot, readonly request: SearchRequest) {}

  /** Compiles the filter. It must run before any other method. */
  *prepare(): Work {
    const { snapshot: { index, budget }, request: { query } } = this;
    budget.charge(filterCount(query.filter) * FILTER_BYTES);
    for (const each of query.vectors) {
      budget.charge(each.values.byteLength);
      this.probes.set(each, new VectorProbe(index.vectors.get(each.fieldNumber)!, each));
    }
    this.matcher = yield* this.#compile(query.filter, []);
  }

  /**
   * Tests a document whose stored value has been loaded. Its distances for the range filters are
   * computed first if they may be missing or outdated.
   */
  testLoaded(document: Candidate, source: DocumentSource): boolean {
    if (document.isNewer || this.request.listed !== undefined) {
      for (const range of this.#ranges.keys()) this.#updateDistance(range, document, source);
    }
    return this.matcher.test(document);
  }

  /**
   * Compiles one filter. `context` holds the matchers that are ANDed with it, so the result need
   * only be correct for documents that pass all of them.
   */
  *#compile(filter: Filter, context: readonly matchers.Matcher[]): Work<matchers.Matcher> {
    const { snapshot, request: { scorer } } = this, { index, searches } = snapshot;
    const scanning = (test: matchers.Matcher["test"]) => ({ estimate: Infinity, test });
    if (isStepOver()) yield null;
    switch (filter.kind) {
      case "all":
        return scanning(() => true);
      case "and": {
        // Compile vector ranges last, so that they measure only documents that pass the other
        // parts.
        const others: (matchers.Matcher | null)[] = [], of: matchers.Matcher[] = [];
        for (const each of filter.of) {
          others.push(rangesIn(each).length > 0 ? null : yield* this.#compile(each, context));
        }
        const narrower = [...context, ...others.filter((each) => each !== null)];
        for (const each of filter.of) {
          of.push(others[of.length] ?? (yield* this.#compile(each, narrower)));
        }
        const all = matchers.intersection(of, filter.slop, filter.isInOrder);
        if (filter === this.request.query.filter) this.parts = of;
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
        return matchers.memberOf(yield* this.#findWithinRange(filter.vector, context));
      default:
        if (filter.kind === "stem" || filter.kind === "sound") {
          yield* completeTerms(searches, index);
        }
        return yield* new TermMatcher(index, filter).resolve(scorer, snapshot);
    }
  }

  *#findWithinRange(
    query: VectorQuery,
    context: readonly matchers.Matcher[],
  ): Work<Map<number, number>> {
    const { snapshot } = this,
      distances = new Map<number, number>(),
      probe = this.probes.get(query)!;
    this.#ranges.set(query, distances);
    this.#branches.set(query, []);
    // For a cursor's documents, the distances are computed later, as each is loaded.
    if (this.request.listed !== undefined) return distances;
    const reach = query.radius + RADIUS_SLACK * (1 + query.radius);
    const filter = context.length === 0 ? null : matchers.intersection(context);
    const candidates = new VectorCandidates(snapshot, probe, filter, Infinity, reach);
    const { queue } = yield* candidates.find(true);
    snapshot.budget.charge(queue.count * DISTANCE_BYTES);
    while (queue.count > 0) {
      snapshot.load(
        queue.pop(),
        (document, source) => this.#updateDistance(query, document, source),
      );
      if (isStepOver()) yield null;
    }
    return distances;
  }

  /** Computes a document's exact distance, and adds it to the range's matches or removes it. */
  #updateDistance(query: VectorQuery, document: Candidate, source: DocumentSource): void {
    const distance = this.probes.get(query)!.exactDistance(document, source),
      within = this.#ranges.get(query)!;
    if (reportedDistance(distance, query.field) <= query.radius) within.set(document.id, distance);
    else within.delete(document.id);
  }

  /**
   * Returns the document's distance for a vector range filter. Returns undefined if the document
   * matches the query only through other filters, such as another branch of a union.
   */
  distanceWithin(query: VectorQuery, document: Candidate): number | undefined {
    const isReason = this.#branches.get(query)!.every((branch) => branch.test(document));
    return isReason ? this.#ranges.get(query)!.get(document.id) : undefined;
  }
}

function rangesIn(filter: Filter): VectorQuery[] {
  return filter.kind === "range" ? [filter.vector] : partsOf(filter).flatMap(rangesIn);
}

function filterCount(filter: Filter): number {
  const own = filter.kind === "keys" ? filter.keys.length : 1;
  return partsOf(filter).reduce((sum, each) => sum + filterCount(each), own);
}
