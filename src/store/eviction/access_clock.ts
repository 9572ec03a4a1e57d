// The logical clock for key accesses, shared by all threads.
//
// Eviction must order accesses even if the cache turns over within a second. The clock therefore
// ticks about 4,096 times per turnover, that is, while as many keys are added as exist. It also
// ticks once a second, so that idle times are known. Each key stores 16 bits of it, and a table
// maps each tick to the second in which it began.
const TICK_AT = 0;
const SECOND_AT = 1;
/** Keys added since the last tick. It has its own cache line, because every shard writes it. */
const ADDED_COUNT_AT = 16;
const TABLE_AT = 32;
const TICK_RANGE = 65_536;
/** The clock ticks 2^TURNOVER_SHIFT times while as many keys are added as exist. */
const TURNOVER_SHIFT = 12;
/**
 * The most ticks by which one eviction pass advances the clock. Other threads still use stamps from
 * the start of their batch, and those must not fall far behind.
 */
const TICKS_PER_PASS_MAX = 512;
/** Shards report additions in batches of this size, to save Atomics operations. */
export const ADDED_PER_REPORT = 16;

/** `tickStart` lets tests choose the first tick. */
export function createAccessClockMemory(tickStart = 0): SharedArrayBuffer {
  const memory = new SharedArrayBuffer((TABLE_AT + TICK_RANGE) * 4);
  new Int32Array(memory)[TICK_AT] = tickStart;
  return memory;
}

export class AccessClock {
  readonly #words: Int32Array<SharedArrayBuffer>;

  constructor(memory: SharedArrayBuffer) {
    this.#words = new Int32Array(memory);
  }

  /** Returns the current tick, 0 to 65,535. A plain load, called once per batch. */
  at(nowMs: number): number {
    const second = Math.floor(nowMs / 1000) | 0;
    if (this.#words[SECOND_AT] !== second) this.#advanceToSecond(second);
    return this.#words[TICK_AT] & (TICK_RANGE - 1);
  }

  /** The current tick, without checking for a new second. */
  get tick(): number {
    return this.#words[TICK_AT] & (TICK_RANGE - 1);
  }

  /** Counts ADDED_PER_REPORT new keys of a shard. `entries` estimates the keys of all shards. */
  noteAdded(entries: number): void {
    const words = this.#words;
    const added = Atomics.add(words, ADDED_COUNT_AT, ADDED_PER_REPORT) + ADDED_PER_REPORT;
    if (added < entries >>> TURNOVER_SHIFT) return;
    Atomics.store(words, ADDED_COUNT_AT, 0);
    this.#advanceTick();
  }

  /**
   * Advances the clock after `evicted` of `entries` keys were evicted. In a small cache, additions
   * alone advance it too slowly to order the keys.
   */
  noteEvicted(evicted: number, entries: number): void {
    const ticks = Math.min(TICKS_PER_PASS_MAX, (evicted << TURNOVER_SHIFT) / entries);
    for (let i = 0; i < ticks; i++) this.#advanceTick();
  }

  /** Returns the seconds since `tick` began, at least 0. */
  idleS(tick: number, nowMs: number): number {
    const began = this.#words[TABLE_AT + (tick & (TICK_RANGE - 1))];
    return Math.max(0, (Math.floor(nowMs / 1000) | 0) - began);
  }

  /** Returns the tick of `idleS` seconds ago, going back at most half the clock's range. */
  tickBefore(idleS: number, nowMs: number): number {
    const now = this.tick;
    let ago = 0;
    for (let step = TICK_RANGE / 4; step >= 1; step /= 2) {
      if (this.idleS(now - ago - step, nowMs) <= idleS) ago += step;
    }
    return (now - ago) & (TICK_RANGE - 1);
  }

  /** Returns for each tick the seconds between the previous tick's start and its own. */
  intervals(): Int32Array {
    const table = this.#words.slice(TABLE_AT);
    for (let i = TICK_RANGE - 1; i > 0; i--) table[i] -= table[i - 1];
    return table;
  }

  /** Continues the clock of an earlier run. All access clocks must be replaced afterwards. */
  resume(tick: number, intervals: Int32Array): void {
    for (let i = 0, second = 0; i < TICK_RANGE; i++) {
      this.#words[TABLE_AT + i] = second += intervals[i];
    }
    Atomics.store(this.#words, TICK_AT, tick);
    this.#advanceTick();
  }

  #advanceToSecond(second: number): void {
    const words = this.#words, before = words[SECOND_AT];
    // Only one of the threads that see a new second advances the clock.
    if (Atomics.compareExchange(words, SECOND_AT, before, second) !== before) return;
    if (before === 0) {
      // Backfill one tick per second, because RESTORE may set a long idle time.
      for (let ago = 0; ago < TICK_RANGE / 2; ago++) {
        words[TABLE_AT + ((words[TICK_AT] - ago) & (TICK_RANGE - 1))] = second - ago;
      }
    }
    this.#advanceTick();
  }

  #advanceTick(): void {
    const words = this.#words, tick = (Atomics.load(words, TICK_AT) + 1) & (TICK_RANGE - 1);
    // Store the time before publishing the tick, so that no reader sees the previous lap's time.
    words[TABLE_AT + tick] = words[SECOND_AT];
    Atomics.add(words, TICK_AT, 1);
  }
}
