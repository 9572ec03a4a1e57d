// The keys of one step of a read, as rows store them.
import { INTEGER_KEY_BYTES } from "../../table_format/row_layout.ts";
import { WordBuffer } from "../../table_format/word_buffer.ts";

/** The rows of one step. Its bytes fit the processor's cache, and take under 1 ms. */
export const STEP_ROWS_MAX = 4096;
export const STEP_BYTES: number = 2 ** 19;

export class KeyWords {
  /** `starts` has the word at which each key starts, and then the end. `places` are the directory's. */
  private constructor(
    public words: WordBuffer,
    readonly starts: Int32Array,
    readonly places: Int32Array,
    public count: number,
  ) {}

  /** Returns an empty instance with room for a step. */
  static create(): KeyWords {
    const words = WordBuffer.of(STEP_ROWS_MAX * INTEGER_KEY_BYTES);
    return new KeyWords(words, new Int32Array(STEP_ROWS_MAX + 1), new Int32Array(STEP_ROWS_MAX), 0);
  }

  copy(): KeyWords {
    const { starts, words: { u8 }, places, count } = this;
    const words = new WordBuffer(u8.slice(0, 4 * starts[count]));
    return new KeyWords(words, starts.slice(0, count + 1), places.slice(0, count), count);
  }
}
