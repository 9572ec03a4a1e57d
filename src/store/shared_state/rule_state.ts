// Store-wide flags, shared by all threads, for the per-key state that cache rules leave in records.
import { loadAcquire } from "../../runtime/seqlock.ts";

const HAS_MARKED_KEYS_AT = 0;
const HAS_TRANSIENT_KEYS_AT = 1;
const MIGRATION_COUNT_AT = 2;

export function createRuleStateMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(64);
}

export class RuleState {
  readonly #words: Int32Array;

  constructor(memory: SharedArrayBuffer) {
    this.#words = new Int32Array(memory);
  }

  /**
   * Whether any key has ever been transient or had a maximum age. Such keys outlive their rule, so
   * writes keep checking for them. A plain load is enough under the shard's lock.
   */
  get hasMarkedKeys(): boolean {
    return this.#words[HAS_MARKED_KEYS_AT] !== 0;
  }

  /** Sets `hasMarkedKeys`. Call it before making a key transient or giving it a maximum age. */
  noteMarkedKey(): void {
    if (!this.hasMarkedKeys) Atomics.store(this.#words, HAS_MARKED_KEYS_AT, 1);
  }

  /**
   * Whether a key has become transient since the store was loaded. The store then has keys that its
   * WAL lacks.
   */
  get hasTransientKeys(): boolean {
    return loadAcquire(this.#words, HAS_TRANSIENT_KEYS_AT) !== 0;
  }

  set hasTransientKeys(hasAny: boolean) {
    if (hasAny) this.noteMarkedKey();
    if (hasAny !== this.hasTransientKeys) {
      Atomics.store(this.#words, HAS_TRANSIENT_KEYS_AT, +hasAny);
    }
  }

  /**
   * Whether a slot migration is running. If so, even changes to transient keys are logged, because
   * the destination receives them from the log.
   */
  get isMigrating(): boolean {
    return loadAcquire(this.#words, MIGRATION_COUNT_AT) !== 0;
  }

  countMigration(change: 1 | -1): void {
    Atomics.add(this.#words, MIGRATION_COUNT_AT, change);
  }
}
