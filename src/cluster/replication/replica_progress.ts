// Converts the log sequences that replicas report into cursors in the primary's ring.

/**
 * At this many positions, every second one is dropped, which can only underestimate a replica's
 * progress.
 */
const POSITIONS_MAX = 1024;

interface Position {
  /** A record's sequence in the replication log, and the ring cursor after its contents. */
  readonly sequence: number;
  readonly cursor: number;
}

export class ReplicaProgress {
  /** The cursor for a replica that has not reached any recorded position. */
  #floor = 0;
  #positions: Position[] = [];

  /** The node is primary from this record on. No replica is known to have applied it yet. */
  becomePrimary(position: Position): void {
    this.#positions = [position];
    this.#floor = (position.cursor - 1) | 0;
  }

  /** The ring is committed up to this position. */
  accept(position: Position): void {
    if (this.#positions.length === POSITIONS_MAX) {
      this.#positions = this.#positions.filter((_, i) => i % 2 === 0);
    }
    this.#positions.push(position);
  }

  /** The cursor up to which a replica at this sequence has applied the ring. */
  cursorAt(sequence: number): number {
    return this.#positions.findLast((each) => each.sequence <= sequence)?.cursor ?? this.#floor;
  }

  /** Returns the cursor that all replicas have reached, given the last sequence of each. */
  appliedByAll(applied: Iterable<number>): number {
    const least = Math.min(...applied), positions = this.#positions;
    const index = positions.findLastIndex(({ sequence }) => sequence <= least);
    if (index < 0) return this.#floor;
    positions.splice(0, index);
    const { cursor } = positions[0]!;
    this.#floor = (cursor - 1) | 0;
    return cursor;
  }
}
