// The members of one effect on a sorted set, in the form that `SortedSet.fill()` takes.
import type { ElementReader } from "../wal/encoding/element_reader.ts";

export class LoggedMembers {
  readonly #starts: Int32Array;
  readonly #ends: Int32Array;
  readonly #scores: Float64Array;

  constructor(readonly view: DataView, public count: number) {
    this.#starts = new Int32Array(count);
    this.#ends = new Int32Array(count);
    this.#scores = new Float64Array(count);
  }

  /** Reads the members. Returns false unless they are sorted, as a snapshot writes them. */
  read(elements: ElementReader): boolean {
    const scores: Float64Array = this.#scores;
    for (let i: number = 0; i < this.count; i++) {
      elements.next();
      this.#starts[i] = elements.nameStart;
      this.#ends[i] = elements.nameEnd;
      scores[i] = elements.score;
      if (i === 0 || scores[i - 1] < scores[i]) continue;
      if (scores[i - 1] > scores[i] || this.#compareNames(i - 1, i) > 0) return false;
    }
    return true;
  }

  /**
   * Keeps only the last occurrence of each member, and returns whether there was any other. A
   * snapshot sees a member again if its score has risen. `suspects` are groups of indexes.
   */
  dropRepeats(suspects: readonly (readonly number[])[]): boolean {
    const dropped: Set<number> = new Set(
      suspects.flatMap((group) =>
        group.filter((a) => group.some((b) => b > a && this.#compareNames(a, b) === 0))
      ),
    );
    if (dropped.size === 0) return false;
    let kept: number = 0;
    for (let i: number = 0; i < this.count; i++) {
      if (dropped.has(i)) continue;
      this.#starts[kept] = this.#starts[i];
      this.#ends[kept] = this.#ends[i];
      this.#scores[kept++] = this.#scores[i];
    }
    this.count = kept;
    return true;
  }

  viewOf(): DataView {
    return this.view;
  }

  startOf(index: number): number {
    return this.#starts[index];
  }

  endOf(index: number): number {
    return this.#ends[index];
  }

  scoreOf(index: number): number {
    return this.#scores[index];
  }

  #compareNames(a: number, b: number): number {
    const { view } = this;
    const aBytes: number = this.#ends[a] - this.#starts[a];
    const bBytes: number = this.#ends[b] - this.#starts[b];
    for (let i: number = 0; i < aBytes && i < bBytes; i++) {
      const order: number = view.getUint8(this.#starts[a] + i) - view.getUint8(this.#starts[b] + i);
      if (order !== 0) return order;
    }
    return aBytes - bBytes;
  }
}
