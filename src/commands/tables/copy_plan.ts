// Which words of a stored row become a gathered row.
import { NONE } from "../../table_format/row_layout.ts";
import type { WordBuffer } from "../../table_format/word_buffer.ts";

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
    /** The gathered row of an unknown ID. */
    readonly missingRow: WordBuffer,
  ) {
    this.tailStartWord = tailCells[0] ?? NONE;
    this.tailEndWord = tailCells.at(-1) ?? NONE;
  }
}
