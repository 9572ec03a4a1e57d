// Which words of a stored row become a gathered row. It is all that a page's owner needs of a selection.
import { NONE } from "../../tables/row_layout.ts";
import { WordBuffer } from "../../tables/word_buffer.ts";

const NO_ROW = new WordBuffer(new Uint8Array(0));

export class CopyPlan {
  /** The cells of the first and the last selected value of the tail, in words. */
  readonly tailStartWord: number;
  readonly tailEndWord: number;

  constructor(
    /** The words of a gathered row. */
    readonly words: number,
    /** The runs of words to copy: for each, its start among the cells, and its length. */
    readonly runs: Int32Array,
    /** The selected values of the tail: for each, `startAt` and `at` in words. */
    readonly tailCells: Int32Array,
    /** A word in each cache line that the copy reads. */
    readonly touchedWords: Int32Array,
    /** The gathered row of an unknown ID. It is empty if another node fills in that row. */
    readonly missingRow: WordBuffer = NO_ROW,
  ) {
    this.tailStartWord = tailCells[0] ?? NONE;
    this.tailEndWord = tailCells.at(-1) ?? NONE;
  }

  static fromPayload([[words], runs, tailCells, touchedWords]: readonly Int32Array[]): CopyPlan {
    return new CopyPlan(words, runs, tailCells, touchedWords);
  }

  toPayload(): Int32Array[] {
    return [Int32Array.of(this.words), this.runs, this.tailCells, this.touchedWords];
  }
}
