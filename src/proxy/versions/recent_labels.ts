// The labels of each scope's latest fresh answers, in a table that workers share.
//
// A scope is the hash of an upstream, path, model and set of credentials. A label is the checksum of
// the model and version that an answer names. Slots are not locked, because a race can only shift
// the moment at which a label is suspended.
//
//   slot   scope (2 words) · time of the last answer · number of answers · whether a scope was
//          displaced · ring of labels · ring of their Unix times in seconds, rounded up

/** The number of consecutive answers with other labels that suspend a label. */
const WINDOW = 20;
const USED_AT = 2;
const COUNT = 3;
const HAS_DISPLACED = 4;
const LABELS = 5;
const TIMES = LABELS + WINDOW;
const SLOT_WORDS = 48;
const SET_WORDS = 4 * SLOT_WORDS;

export interface Scope {
  readonly id: string;
  readonly words: readonly [number, number];
}

/** The last WINDOW answers of a scope. */
export interface LabelWindow {
  readonly labels: Uint32Array;
  /** The label that has just left the window, or else its oldest one. */
  readonly oldest: number;
  readonly startedAtMs: number;
  /** Whether the scope may have had answers that the table has forgotten. */
  readonly mayHaveForgotten: boolean;
}

export class RecentLabels {
  readonly #words: Uint32Array;

  constructor(memory: SharedArrayBuffer) {
    this.#words = new Uint32Array(memory);
  }

  /** Returns the share of an entry's label in the scope's window, or 1 until that is full. */
  shareOf<Entry>(scope: Scope, entry: Entry, labelOf: (entry: Entry) => number): number {
    const slot = this.#find(scope);
    if (slot < 0 || this.#words[slot + COUNT] < WINDOW) return 1;
    const sought = labelOf(entry);
    let count = 0;
    for (let i = 0; i < WINDOW; i++) if (this.#words[slot + LABELS + i] === sought) count++;
    return sought === 0 ? 1 : count / WINDOW;
  }

  /** Adds an answer's label. Returns null until the window is full. */
  add(scope: Scope, label: number): LabelWindow | null {
    const words = this.#words;
    const found = this.#find(scope);
    const slot = found < 0 ? ~found : found;
    const nowS = Math.ceil(Date.now() / 1000);
    if (found < 0) words.set([...scope.words, 0, 0, words[slot + USED_AT]], slot);
    words[slot + USED_AT] = nowS;
    const count = Atomics.add(words, slot + COUNT, 1);
    const left = Atomics.exchange(words, slot + LABELS + count % WINDOW, label);
    words[slot + TIMES + count % WINDOW] = nowS;
    if (count + 1 < WINDOW) return null;
    return {
      labels: words.subarray(slot + LABELS, slot + TIMES),
      oldest: count < WINDOW ? words[slot + LABELS] : left,
      startedAtMs: words[slot + TIMES + (count + 1) % WINDOW] * 1000,
      mayHaveForgotten: words[slot + HAS_DISPLACED] !== 0,
    };
  }

  /** Returns the scope's slot, or the complement of the slot that it may take. */
  #find({ words: [low, high] }: Scope): number {
    const words = this.#words;
    const start = low % (words.length / SET_WORDS) * SET_WORDS;
    let oldest = start;
    for (let slot = start; slot < start + SET_WORDS; slot += SLOT_WORDS) {
      if (words[slot] === low && words[slot + 1] === high) return slot;
      if (words[slot + USED_AT] < words[oldest + USED_AT]) oldest = slot;
    }
    return ~oldest;
  }
}
