// How far all replicas have come, as a place in the primary's ring: what they report in, a cursor out.

/** Beyond so many, a place counts as reached a little later than it is. */
const PLACES_MAX = 1024;

interface Place {
  /** Of the record in the group's log, and the end in the ring of what it holds. */
  sequence: number;
  cursor: number;
}

export class AppliedPlaces {
  #reached = 0;
  readonly #places: Place[] = [];

  /** The node leads from this record on: nobody is known to have it, and what memory shows, yet. */
  lead(place: Place): void {
    this.#places.splice(0, Infinity, { ...place });
    this.#reached = (place.cursor - 1) | 0;
  }

  /** The log has taken what was in the ring up to there. */
  accept(place: Place): void {
    const places = this.#places;
    if (places.length < PLACES_MAX) places.push({ ...place });
    else Object.assign(places.at(-1)!, place);
  }

  /** Gives the end of what all replicas have that the node counts, by the last sequence of each. */
  reach(applied: Iterable<number>): number {
    const least = Math.min(...applied), places = this.#places;
    let count = 0;
    while (count < places.length && places[count]!.sequence <= least) count++;
    if (count > 0) this.#reached = places.splice(0, count).at(-1)!.cursor;
    return this.#reached;
  }
}
