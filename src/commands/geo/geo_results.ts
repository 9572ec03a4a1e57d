// The candidates of a geo search: filters them by the area, sorts them and writes the reply. It
// works on copies, so only `add()` needs the lock.
import { NumberHeap } from "../../bytes/number_heap.ts";
import { pooledFloats } from "../../bytes/pooled_arrays.ts";
import type { SortedSet } from "../../store/store.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import { ScoredMembers, takeScoredMembers } from "../../keyspace/scored_members.ts";
import { sortedIndexes } from "../sorting/merge_sort.ts";
import { type Position, positionOf } from "./geohash.ts";
import { replyDistance, replyPosition } from "./geo_arguments.ts";
import type { SearchRequest } from "./geo_request.ts";
import type { SearchArea } from "./search_area.ts";
import type { Work } from "../../runtime/pacing.ts";

/** Testing this many members takes about 0.3 ms. */
const MEMBERS_PER_STEP = 1024;
/** The most candidates that are tested under the lock, which takes about a millisecond. */
const LOCKED_TESTS_MAX = 32_768;
const SAFE_MAX = 2 ** 53;
const NO_DISTANCES = new Float64Array(0);

export class GeoResults {
  /** The candidates that were copied, with their scores. */
  readonly members: ScoredMembers = takeScoredMembers();
  /** For each result, if needed: its distance in metres, multiplied by `#sign`. */
  #distances = NO_DISTANCES;
  readonly #sign: number;
  /**
   * The index in `members` of each result, or null if `add()` tests the candidates. That saves
   * copying the others, but cannot be done in time slices.
   */
  readonly #indexes: number[] | null;
  /** If only the nearest members are wanted: negated upper bounds on their haversines. */
  readonly #nearest: NumberHeap | null;
  #order: Int32Array | null = null;

  /** `candidateCount` is the number of members in the covering cells. */
  constructor(
    readonly area: SearchArea,
    readonly request: SearchRequest,
    readonly candidateCount: number,
  ) {
    const { count, order, isAny } = request;
    const isQuickToTest = area.isQuickToTest && candidateCount <= LOCKED_TESTS_MAX;
    this.#sign = order === "desc" ? -1 : 1;
    this.#indexes = isQuickToTest || isAny ? null : [];
    this.#nearest = count > 0 && order === "asc" && !isAny && isQuickToTest
      ? new NumberHeap()
      : null;
  }

  /** Copies the set's current member, unless it is known not to be a result. */
  add(set: SortedSet): void {
    const { area, request: { count } } = this, nearest = this.#nearest;
    if (this.#indexes === null && !area.contains(positionOf(set.score))) return;
    if (nearest?.count === count && area.haversineMin > -nearest.keys[0]) return;
    nearest?.pushLimited(-area.haversineMax, 0, count);
    this.members.addFound(set);
  }

  #positionOf(number: number): Position {
    return positionOf(this.members.scoreOf(number));
  }

  /** Filters the untested candidates, and sorts the results. */
  *filterAndSort(): Work {
    const { area, members, request: { hasDistance, storesDistance, order } } = this;
    for (let number = 0; this.#indexes !== null && number < members.count;) {
      if (area.contains(this.#positionOf(number))) this.#indexes.push(number);
      if (++number % MEMBERS_PER_STEP === 0) yield null;
    }
    if (!hasDistance && !storesDistance && order === "none") return;
    const distances = this.#distances = pooledFloats(this.#foundCount);
    for (let at = 0; at < distances.length;) {
      distances[at] = this.#sign * area.distanceFromCenter(this.#positionOf(this.#numberAt(at)));
      if (++at % MEMBERS_PER_STEP === 0) yield null;
    }
    if (order !== "none") this.#order = yield* sortedIndexes(distances, this.count);
  }

  get #foundCount(): number {
    return this.#indexes?.length ?? this.members.count;
  }

  #numberAt(at: number): number {
    return this.#indexes === null ? at : this.#indexes[at];
  }

  /** The number of results, limited by COUNT. */
  get count(): number {
    const { count } = this.request, found = this.#foundCount;
    return count > 0 ? Math.min(count, found) : found;
  }

  replyTo(reply: ReplyWriter): void {
    const { hasDistance, hasHash, hasPosition } = this.request, { members, count } = this;
    const extraFields = Number(hasDistance) + Number(hasHash) + Number(hasPosition);
    reply.array(count);
    for (let i = 0; i < count; i++) {
      const at = this.#resultIndexAt(i), number = this.#numberAt(at);
      if (extraFields > 0) reply.array(1 + extraFields);
      reply.bulk(members.bytes, members.startOf(number), members.endOf(number));
      if (hasDistance) replyDistance(reply, Math.abs(this.#distances[at]) / this.area.unit);
      if (hasHash) replyScore(reply, members.scoreOf(number));
      if (hasPosition) replyPosition(reply, this.#positionOf(number));
    }
  }

  /** Returns the results to store, with their scores, or their distances for STOREDIST. */
  chosen(): ScoredMembers {
    const { members, count } = this;
    if (count === members.count && this.#distances === NO_DISTANCES) return members;
    const chosen = new ScoredMembers();
    for (let i = 0; i < count; i++) {
      const at = this.#resultIndexAt(i), number = this.#numberAt(at);
      const score = this.request.storesDistance
        ? Math.abs(this.#distances[at]) / this.area.unit
        : members.scoreOf(number);
      chosen.add(members.bytes, members.startOf(number), members.endOf(number), score);
    }
    return chosen;
  }

  #resultIndexAt(rank: number): number {
    return this.#order === null ? rank : this.#order[rank];
  }
}

/** Replies with the score as an int64. ZADD can store any score, so it may be out of range. */
function replyScore(reply: ReplyWriter, score: number): void {
  const integer = Math.trunc(score);
  if (Math.abs(integer) <= SAFE_MAX) return reply.integer(integer + 0);
  reply.bigInteger(Math.abs(integer) < 2 ** 63 ? BigInt(integer) : -(2n ** 63n));
}
