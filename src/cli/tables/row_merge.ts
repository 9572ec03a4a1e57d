// One pass over the rows that a table has after an update.
//
// The update's rows and deletions are hashed with the served version's seed, so all three arrive in the
// order of their hashes. Each run is the overlap of some served pages with one partition. Its unchanged
// rows stay where those pages have them, and the others are written after the pages.
import { ABSENT } from "../../table_format/page_format.ts";
import type { Partition } from "./partition.ts";
import { RowPatcher } from "./row_patcher.ts";
import { RowRun } from "./row_run.ts";
import type { ServedRows } from "./served_rows.ts";
import { PARTITION_HASHES, partitionOf, PARTITIONS } from "./shuffle.ts";

const REPEATED = "is repeated: keep each key's row with the greatest value with --latest COLUMN";
/** A partition has fewer rows, and this times PARTITION_HASHES is exact in a float64. */
const ROW_NUMBERS = 2 ** 30;

export interface MergeCounts {
  added: number;
  changed: number;
  /** The update's rows that equal the served ones. */
  unchanged: number;
  deleted: number;
  /** The different keys to delete, with or without a row. */
  deletions: number;
}

export class RowMerge {
  readonly counts: MergeCounts = { added: 0, changed: 0, unchanged: 0, deleted: 0, deletions: 0 };
  /** The partition of the present run. */
  partition: number = 0;
  readonly #patcher: RowPatcher;
  readonly #run: RowRun;
  /** The partition's changes in the order of their hashes, and how many of them earlier runs had. */
  #order: Float64Array = new Float64Array(0);
  #doneCount: number = 0;
  /** By a change's number: whether a served row has its key. */
  #replaces: Uint8Array = new Uint8Array(0);

  constructor(
    readonly served: ServedRows,
    readonly changes: Partition,
    readonly deletions: Partition,
  ) {
    this.#patcher = new RowPatcher(served.layout, changes);
    this.#run = new RowRun(served.layout);
  }

  /** The share of all hashes that the runs so far cover. */
  get share(): number {
    return Math.min(this.served.share, (this.partition + 1) / PARTITIONS);
  }

  /** Yields the runs, each of which is valid until the next. Throws for a key that is named twice. */
  async *runs(): AsyncGenerator<RowRun> {
    for (; this.partition < PARTITIONS; this.partition++) {
      const lastHash = (this.partition + 1) * PARTITION_HASHES - 1;
      this.#openPartition();
      yield this.#merge();
      while (!this.served.covers(lastHash)) {
        await this.served.readNext();
        yield this.#merge();
      }
    }
  }

  #openPartition(): void {
    const { changes, deletions, partition } = this;
    changes.index(partition, REPEATED);
    deletions.index(partition, null);
    this.counts.deletions += deletions.keyCount;
    const order = new Float64Array(changes.count);
    for (let row = 0; row < order.length; row++) {
      const hash = changes.hashes[row];
      if (deletions.find(changes.words.i32, changes.keyStartOf(row), hash) !== ABSENT) {
        throw new Error(
          `the key ${changes.keyTextOf(row)} is both among the changes and in --delete: ` +
            "keep only its last change",
        );
      }
      order[row] = (hash & PARTITION_HASHES - 1) * ROW_NUMBERS + row;
    }
    this.#order = order.sort();
    this.#doneCount = 0;
    this.#replaces = new Uint8Array(changes.count);
  }

  #merge(): RowRun {
    const { served } = this;
    const pagesEnd = served.end;
    this.#run.clear();
    this.#addServedRows();
    this.#addNewRows();
    this.#run.words = served.words;
    served.end = pagesEnd;
    return this.#run;
  }

  #addServedRows(): void {
    const { served, changes, deletions, partition } = this;
    const { words: { i32 }, starts, hashes, count, layout: { headWords } } = served;
    const run = this.#run;
    for (let row = 0; row < count; row++) {
      const hash = hashes[row];
      if (partitionOf(hash) !== partition) continue;
      const start = starts[row];
      const change = changes.find(i32, start + headWords, hash);
      if (change !== ABSENT) run.push(this.#replace(start, change), hash);
      else if (deletions.find(i32, start + headWords, hash) === ABSENT) run.push(start, hash);
      else this.counts.deleted++;
    }
  }

  /** Returns the first word of the row that replaces the one at `old`. */
  #replace(old: number, change: number): number {
    const { served, counts } = this;
    const start = this.#patcher.write(change, served, old);
    const { words: { i32 }, end } = served;
    this.#replaces[change] = 1;
    let at = start;
    while (at < end && i32[at] === i32[old + at - start]) at++;
    if (at === end) counts.unchanged++;
    else counts.changed++;
    return start;
  }

  #addNewRows(): void {
    const { served, changes: { hashes } } = this;
    for (; this.#doneCount < this.#order.length; this.#doneCount++) {
      const change = this.#order[this.#doneCount] % ROW_NUMBERS;
      if (!served.covers(hashes[change])) return;
      if (this.#replaces[change] === 1) continue;
      this.#run.push(this.#patcher.write(change, served, ABSENT), hashes[change]);
      this.counts.added++;
    }
  }
}
