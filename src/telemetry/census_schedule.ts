// The seconds in which keys are sampled for namespace sizes and TTLs. Keys that have hardly changed
// would give the same estimates again.

/** This many changes are sampled at once. */
const MANY_CHANGES = 512;
/** Fewer are sampled at once this many times in a row, and then every CENSUS_DELAY_S_MAX. */
const PROMPT_SAMPLES = 2;
export const CENSUS_DELAY_S_MAX = 5;
/** Up to this many keys, one pass is exact. Estimates for more combine CENSUS_SAMPLES samples. */
const EXACT_KEYS_MAX = 2000;
export const CENSUS_SAMPLES = 20;

export class CensusSchedule {
  /** Whether keys have changed between the last two samples. If not, the last one only refines. */
  hasChanged = false;
  /** The number of keys at the last sample, and the changes since then. */
  #keys = 0;
  #changes = 0;
  #creditS = Infinity;
  #samplesOwed = 0;

  /** Call once a second, with the number of keys and that second's number of changes. */
  isDue(keys: number, changes: number): boolean {
    this.#changes += changes;
    this.#creditS = Math.min(PROMPT_SAMPLES * CENSUS_DELAY_S_MAX, this.#creditS + 1);
    // A flush is one change of many keys.
    const changed = Math.max(this.#changes, Math.abs(keys - this.#keys));
    if (changed >= MANY_CHANGES) this.#samplesOwed = keys > EXACT_KEYS_MAX ? CENSUS_SAMPLES : 1;
    else if (changed > 0 && this.#samplesOwed === 0 && this.#creditS >= CENSUS_DELAY_S_MAX) {
      this.#creditS -= CENSUS_DELAY_S_MAX;
      this.#samplesOwed = 1;
    }
    if (this.#samplesOwed === 0) return false;
    this.#samplesOwed--;
    this.hasChanged = changed > 0;
    this.#keys = keys;
    this.#changes = 0;
    return true;
  }
}
