// Decides whether two differing texts start alike. An unsteady model seldom repeats a long text to its
// end, but a fine-tune seldom repeats even its start.
//
// Any model writes a prescribed opening, or the first keys of a schema. So the characters do not count
// that a text shares with the answer to another prompt.
import { commonLength, type Content } from "./answer_match.ts";

/** A model that writes so many characters again is the same. A fine-tune keeps most shorter answers. */
export const TELLING_LENGTH_MIN: number = 200;
/** Texts that share a longer opening never start alike. */
const OPENING_LENGTH_MAX: number = 2000;
/** They take at most 1 MB. One model may serve several programs, each with an opening of its own. */
const OPENINGS_MAX: number = 256;
const SUBJECT_OPENINGS_MAX: number = 16;

interface Opening {
  readonly subject: string;
  /** The key of its entry. */
  readonly key: string;
  readonly text: string;
}

/** The openings of the cached answers that have last differed on one worker. */
export class TextOpenings {
  /** The latest is first. */
  #openings: readonly Opening[] = [];

  /**
   * Notes the opening of the entry at `key`, and returns whether the fresh text agrees with it for
   * long enough. That is never so until another entry of the subject has been noted.
   */
  startsAlike(subject: string, key: string, old: Content, fresh: Content): boolean {
    const others = this.#openings.filter((it) => it.subject === subject && it.key !== key);
    // A slice would keep the whole text in memory.
    const text = structuredClone(old.text.slice(0, OPENING_LENGTH_MAX));
    this.#openings = [
      ...[{ subject, key, text }, ...others].slice(0, SUBJECT_OPENINGS_MAX),
      ...this.#openings.filter((it) => it.subject !== subject),
    ].slice(0, OPENINGS_MAX);
    // Scores can change under an equal start.
    if (others.length === 0 || old.numbers.length > 0) return false;
    const sharedLength = Math.max(...others.map((other) => commonLength(other.text, text)));
    return sharedLength < OPENING_LENGTH_MAX &&
      commonLength(old.text, fresh.text) >= sharedLength + TELLING_LENGTH_MIN;
  }
}
