// Converts the log sequences that replicas report into a cursor in the primary's ring.

/** Beyond this many, positions are merged and so reported slightly late. */
const POSITIONS_MAX = 1024;

interface Position {
  /** A record's sequence in the replication log, and the ring cursor after its contents. */
  sequence: number;
  cursor: number;
}

export class ReplicaProgress {
  #reached = 0;
  readonly #positions: Position[] = [];

  /** The node is primary from this record on. No replica is known to have applied it yet. */
  becomePrimary(position: Position): void {
    this.#positions.splice(0, Infinity, { ...position });
    this.#reached = (position.cursor - 1) | 0;
  }

  /** The ring is committed up to this position. */
  accept(position: Position): void {
    const positions = this.#positions;
    if (positions.length < POSITIONS_MAX) positions.push({ ...position });
    else Object.assign(positions.at(-1)!, position);
  }

  /** Returns the cursor that all replicas have reached, given the last sequence of each. */
  appliedByAll(applied: Iterable<number>): number {
    const least = Math.min(...applied), positions = this.#positions;
    let count = 0;
    while (count < positions.length && positions[count]!.sequence <= least) count++;
    if (count > 0) this.#reached = positions.splice(0, count).at(-1)!.cursor;
    return this.#reached;
  }
}
