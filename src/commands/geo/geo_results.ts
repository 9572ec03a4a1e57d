// The candidates of a geo search: filters them by the area, sorts them and writes the reply. It
// works on copies, so it needs no lock.
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import { ScoredMembers } from "../../keyspace/scored_members.ts";
import { sortedIndexes } from "../sorting/merge_sort.ts";
import { type Position, positionOf } from "./geohash.ts";
import { replyDistance, replyPosition } from "./geo_arguments.ts";
import type { SearchRequest } from "./geo_request.ts";
import type { SearchArea } from "./search_area.ts";
import type { Work } from "../../runtime/pacing.ts";

/** Testing this many members takes about 0.3 ms. */
const MEMBERS_PER_STEP = 1024;
const SAFE_MAX = 2 ** 53;

export class GeoResults {
  /** All members of the covering cells, with their scores. */
  readonly members = new ScoredMembers();
  /** For each member in the area: its index in `members` and, if needed, its distance in metres. */
  readonly #indexes: number[] = [];
  readonly #distances: number[] = [];
  #tested = 0;
  #order: Int32Array | null = null;

  constructor(readonly area: SearchArea, readonly request: SearchRequest) {}

  /** Tests the next candidate. Returns true if it is inside the area. */
  testNext(): boolean {
    const { area, request: { hasDistance, storesDistance, order } } = this;
    const number = this.#tested++, position = this.#positionOf(number);
    if (!area.contains(position)) return false;
    this.#indexes.push(number);
    if (hasDistance || storesDistance || order !== "none") {
      this.#distances.push(area.distanceFromCenter(position));
    }
    return true;
  }

  #positionOf(number: number): Position {
    return positionOf(this.members.scoreOf(number));
  }

  /** Filters the remaining candidates, and sorts the results. */
  *filterAndSort(): Work {
    const { order } = this.request, distances = this.#distances;
    while (this.#tested < this.members.count) {
      this.testNext();
      if (this.#tested % MEMBERS_PER_STEP === 0) yield null;
    }
    if (order === "none") return;
    const sign = order === "desc" ? -1 : 1;
    this.#order = yield* sortedIndexes(
      distances.length,
      this.count,
      (a, b) => (distances[a] - distances[b]) * sign,
    );
  }

  /** The number of results, limited by COUNT. */
  get count(): number {
    const { count } = this.request, found = this.#indexes.length;
    return count > 0 ? Math.min(count, found) : found;
  }

  replyTo(reply: ReplyWriter): void {
    const { hasDistance, hasHash, hasPosition } = this.request, { members, count } = this;
    const extraFields = Number(hasDistance) + Number(hasHash) + Number(hasPosition);
    reply.array(count);
    for (let i = 0; i < count; i++) {
      const at = this.#resultIndexAt(i), number = this.#indexes[at];
      if (extraFields > 0) reply.array(1 + extraFields);
      reply.bulk(members.bytes, members.startOf(number), members.endOf(number));
      if (hasDistance) replyDistance(reply, this.#distances[at] / this.area.unit);
      if (hasHash) replyScore(reply, members.scoreOf(number));
      if (hasPosition) replyPosition(reply, this.#positionOf(number));
    }
  }

  /** Returns the results to store, with their scores, or their distances for STOREDIST. */
  chosen(): ScoredMembers {
    const chosen = new ScoredMembers(), { members, count } = this;
    for (let i = 0; i < count; i++) {
      const at = this.#resultIndexAt(i), number = this.#indexes[at];
      const score = this.request.storesDistance
        ? this.#distances[at] / this.area.unit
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
