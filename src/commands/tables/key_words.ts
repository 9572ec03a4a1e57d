// The keys of one step of a read, as rows store them.
import { pooledWords } from "../../bytes/pooled_arrays.ts";
import { INTEGER_KEY_BYTES } from "../../tables/row_layout.ts";
import { WordBuffer } from "../../tables/word_buffer.ts";

/** The rows of one step. Its bytes fit the processor's cache, and take under 1 ms. */
export const STEP_ROWS_MAX = 4096;
export const STEP_BYTES: number = 2 ** 19;

/** The arrays of `toPayload()`. */
export const KEY_PAYLOAD_COUNT = 3;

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

  static fromPayload(
    [starts, { buffer, byteOffset, byteLength }, places]: readonly Int32Array[],
  ): KeyWords {
    const words = new WordBuffer(new Uint8Array(buffer, byteOffset, byteLength));
    return new KeyWords(words, starts, places, places.length);
  }

  /** Only for a copy, whose arrays have no spare room. */
  toPayload(): Int32Array[] {
    return [this.starts, this.words.i32, this.places];
  }

  copy(): KeyWords {
    const { starts, words: { i32 }, places, count } = this;
    return KeyWords.fromPayload([
      starts.slice(0, count + 1),
      i32.slice(0, starts[count]),
      places.slice(0, count),
    ]);
  }

  /** Returns a copy of the keys with these indexes. */
  pick(indexes: readonly number[]): KeyWords {
    const { starts, words: { i32 } } = this;
    const ends = pooledWords(indexes.length + 1);
    const places = pooledWords(indexes.length);
    for (let i = 0; i < indexes.length; i++) {
      places[i] = this.places[indexes[i]];
      ends[i + 1] = ends[i] + starts[indexes[i] + 1] - starts[indexes[i]];
    }
    const words = pooledWords(ends[indexes.length]);
    for (let i = 0; i < indexes.length; i++) {
      const shift = starts[indexes[i]] - ends[i];
      for (let at = ends[i]; at < ends[i + 1]; at++) words[at] = i32[at + shift];
    }
    return KeyWords.fromPayload([ends, words, places]);
  }
}
