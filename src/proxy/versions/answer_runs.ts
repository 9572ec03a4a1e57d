// Counts the consecutive answers that name one version, per scope, in a table that workers share.
//
// A scope is the hash of an upstream, path, model and set of credentials. Versions are checksums.
// Slots are not locked, because a race can only shift the end of one run.
//
//   slot   scope (2 words) · time of the last answer · first version · settled version
//          · version of the run · its length · whether a scope was displaced

const RUN_LENGTH = 20;
const USED_AT = 2, FIRST = 3, SETTLED = 4, RUNNING = 5, LENGTH = 6, HAS_DISPLACED = 7;
const SLOT_WORDS = 8, SET_WORDS = 4 * SLOT_WORDS;

export interface Scope {
  readonly id: string;
  readonly words: readonly [number, number];
}

export class AnswerRuns {
  readonly #words: Uint32Array;

  constructor(memory: SharedArrayBuffer) {
    this.#words = new Uint32Array(memory);
  }

  /** Returns the version of the last complete run, or 0. */
  settled(scope: Scope): number {
    const slot = this.#find(scope);
    return slot < 0 ? 0 : this.#words[slot + SETTLED];
  }

  /** Counts an answer. If it completes a run, returns what is known of the scope's past. */
  count(scope: Scope, version: number): { first: number; mayHaveForgotten: boolean } | null {
    const words = this.#words, found = this.#find(scope), slot = found < 0 ? ~found : found;
    if (found < 0) words.set([...scope.words, 0, version, 0, 0, 0, words[slot + USED_AT]], slot);
    words[slot + USED_AT] = Date.now() / 1000;
    if (Atomics.exchange(words, slot + RUNNING, version) !== version) words[slot + LENGTH] = 0;
    if ((Atomics.add(words, slot + LENGTH, 1) + 1) % RUN_LENGTH !== 0) return null;
    words[slot + SETTLED] = version;
    return { first: words[slot + FIRST], mayHaveForgotten: words[slot + HAS_DISPLACED] !== 0 };
  }

  /** Returns the scope's slot, or the complement of the slot that it may take. */
  #find({ words: [low, high] }: Scope): number {
    const words = this.#words, start = low % (words.length / SET_WORDS) * SET_WORDS;
    let oldest = start;
    for (let slot = start; slot < start + SET_WORDS; slot += SLOT_WORDS) {
      if (words[slot] === low && words[slot + 1] === high) return slot;
      if (words[slot + USED_AT] < words[oldest + USED_AT]) oldest = slot;
    }
    return ~oldest;
  }
}
