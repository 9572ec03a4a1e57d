// Access clocks: the 16 bits stored with each key, and how an access updates them under each
// policy.
//
// An access is recorded with a stamp that is computed once per batch. Its upper bits are the kind
// of clock, and its lower 16 bits are the initial clock of a new key. A stamp of -1 records
// nothing. Any other stamp with bit 31 set also counts the access in the shard's sketch
// (`frequency_sketch.ts`). Plain LRU leaves that bit clear, and so avoids the cost. Lock-free
// readers write clocks too. A race loses one access at worst, and never touches anything but these
// 16 bits.
//
//   by recency     the tick of the last access
//   by frequency   upper 8: the period of the last access (256 ticks, or `lfu-decay-time` minutes)
//                  lower 8: a logarithmic counter (Morris, 1978), which loses one per four idle
//                  periods of ticks, or per idle period of minutes
//   by visits      upper 15: half the tick at which the key was added
//                  bit 0: accessed since SIEVE's hand passed
//   by segment     upper 15: half the tick of the last access
//                  bit 0: protected, that is, accessed since it was added and not demoted since
import {
  BY_FREQUENCY,
  BY_RECENCY,
  BY_SEGMENT,
  BY_VISITS,
  LFU_DECAY_BY_TURNOVER,
  LFU_LOG_FACTOR_START,
} from "../../config/eviction_policies.ts";
import { clockOf } from "../buckets/bucket_index.ts";
import { countUse } from "./frequency_sketch.ts";
import type { Shard } from "../shard.ts";

/** Marks a stamp whose accesses are counted in the sketch. */
const FLAG_COUNTED = 1 << 31;
/** The stamp of an access that is not recorded. */
export const NOT_NOTED = -1;
const KIND_SHIFT = 16;
const KIND_MASK = 3;
const ENCODING_KIND_MASK = 0xff;
const EVEN_TICK_MASK = 0xfffe;
const CLOCK_MASK = 0xffff;
/** A new key's initial counter, so that it is not evicted first. The same as in Redis. */
const COUNT_START = 5;
const COUNT_MAX = 255;
/**
 * An LFU counter loses one per 2^shift idle periods. This applies when `lfu-decay-time` follows the
 * cache's turnover, the time in which as many keys are added as exist. Four periods are a quarter
 * of a turnover. On a Zipf workload, decaying four times faster costs 5 points of hit ratio against
 * exact counts. Decaying four times slower costs 2 points when popularity shifts.
 */
const TURNOVER_DECAY_SHIFT = 2;
const MINUTE_MS = 60_000;
/**
 * Two age thresholds for access clocks, in ticks. A clock older than the first is moved forward, so
 * that it does not wrap. A clock that seems older than the second is taken to be in the future.
 */
const TICK_AGES: readonly [number, number] = [49_152, 61_440];
/** The same two thresholds for LFU clocks, in periods. */
const PERIOD_AGES: readonly [number, number] = [192, 240];
const PERIODS_SKIPPED = 128;

// This thread's copy of the LFU settings.
let lfuLogFactor = LFU_LOG_FACTOR_START, decayMinutes = LFU_DECAY_BY_TURNOVER;
let decayShift = TURNOVER_DECAY_SHIFT, minutesPeriod = 0;

/**
 * Applies `lfu-log-factor` and `lfu-decay-time` (0 minutes: no decay). Called once per batch under
 * LFU. A new decay time changes `clockEncoding()`.
 */
export function setCounting(logFactor: number, minutes: number, nowMs: number): void {
  lfuLogFactor = logFactor;
  decayMinutes = minutes;
  decayShift = minutes === LFU_DECAY_BY_TURNOVER ? TURNOVER_DECAY_SHIFT : 0;
  minutesPeriod = minutes <= 0 ? 0 : (Math.floor(nowMs / (MINUTE_MS * minutes)) & 0xff) << 8;
}

/**
 * Returns a nonzero ID for the way in which access clocks are encoded: their kind and, under LFU,
 * the decay time. Only clocks with the same encoding can be compared.
 */
export function clockEncoding(kind: number): number {
  return kind === BY_FREQUENCY ? ((decayMinutes + 1) << KIND_SHIFT) | (kind + 1) : kind + 1;
}

/** Returns the kind of clock from a result of `clockEncoding()`. */
export function kindOfEncoding(encoding: number): number {
  return (encoding & ENCODING_KIND_MASK) - 1;
}

/** Added to the staleness of unprotected keys, so that they are evicted before protected ones. */
export const UNPROTECTED = 1 << 16;

/** Returns the stamp for accesses at `tick`. With `isCounted` they also update the sketch. */
export function accessStamp(kind: number, tick: number, isCounted: boolean): number {
  const bits = isCounted ? FLAG_COUNTED | (kind << KIND_SHIFT) : kind << KIND_SHIFT;
  if (kind === BY_RECENCY) return bits | tick;
  if (kind === BY_FREQUENCY) return bits | periodBits(tick) | COUNT_START;
  return bits | (tick & EVEN_TICK_MASK);
}

function periodBits(tick: number): number {
  return decayMinutes === LFU_DECAY_BY_TURNOVER ? tick & 0xff00 : minutesPeriod;
}

/** Sets a stamp's LFU counter (0 to 255) for a restored key. Other kinds are left unchanged. */
export function stampWithCount(stamp: number, count: number): number {
  return kindOf(stamp) === BY_FREQUENCY ? (stamp & ~0xff) | count : stamp;
}

/** Records an access to the key at `slot`. */
export function noteAccess(shard: Shard, slot: number, stamp: number): void {
  // Write only on a change, or a hot key's cache line would bounce between the workers.
  const at = clockOf(slot), clock = shard.clocks[at];
  if (clock === stamp) return;
  if (stamp >>> 0 <= CLOCK_MASK) shard.clocks[at] = stamp;
  else noteAccessSlow(shard, slot, at, clock, stamp);
}

/**
 * The slow path of `noteAccess()`, for policies other than plain LRU. It is separate so that
 * `noteAccess()` is small enough to be inlined.
 */
function noteAccessSlow(
  shard: Shard,
  slot: number,
  at: number,
  clock: number,
  stamp: number,
): void {
  if (stamp >= 0) updateClock(shard, at, clock, stamp);
  else if (stamp !== NOT_NOTED) noteCounted(shard, slot, at, clock, stamp);
}

function noteCounted(shard: Shard, slot: number, at: number, clock: number, stamp: number): void {
  if (kindOf(stamp) === BY_SEGMENT) {
    const updated = (stamp & CLOCK_MASK) | 1;
    // A tick is a small fraction of the cache's turnover, so only the first access in each tick
    // counts. Hot keys, whose counters are saturated anyway, then cost nothing extra.
    if (clock === updated) return;
    shard.clocks[at] = updated;
  } else updateClock(shard, at, clock, stamp & ~FLAG_COUNTED);
  countUse(shard, shard.buckets[slot]);
}

export function kindOf(stamp: number): number {
  return (stamp >>> KIND_SHIFT) & KIND_MASK;
}

function updateClock(shard: Shard, at: number, clock: number, stamp: number): void {
  if (stamp >>> KIND_SHIFT === BY_VISITS) {
    if ((clock & 1) === 0) shard.clocks[at] = clock | 1;
    return;
  }
  const count = countAt(clock, stamp), increments = count - COUNT_START;
  const isCounted = count < COUNT_MAX &&
    (increments <= 0 || nextRandom() < RANDOM_RANGE / (increments * lfuLogFactor + 1));
  const updated = (stamp & 0xff00) | (isCounted ? count + 1 : count);
  if (updated !== clock) shard.clocks[at] = updated;
}

/** Returns a clock's LFU counter after decay up to a stamp or tick. */
export function countAt(clock: number, stamp: number): number {
  return Math.max(0, (clock & 0xff) - (periodsBetween(clock, stamp) >>> decayShift));
}

/**
 * Returns a clock's eviction score: the highest is evicted first. `stamp` must not have
 * FLAG_COUNTED.
 */
export function staleness(clock: number, stamp: number): number {
  if (stamp <= CLOCK_MASK) return (stamp - clock) & CLOCK_MASK;
  if (kindOf(stamp) === BY_SEGMENT) {
    return ((stamp - clock) & EVEN_TICK_MASK) | ((clock & 1) === 0 ? UNPROTECTED : 0);
  }
  // Equal counters are ordered by the time of the last access.
  return ((COUNT_MAX - countAt(clock, stamp)) << 8) | periodsBetween(clock, stamp);
}

/** Demotes the key at `slot` from the protected segment, as if it had just been added. */
export function unprotect(shard: Shard, slot: number, stamp: number): void {
  shard.clocks[clockOf(slot)] = stamp & EVEN_TICK_MASK;
}

/**
 * Returns the clock, moved forward if it is about to wrap. `stamp` must be of the same kind.
 * Calling this for every key once per eighth of the clock's range prevents all wraparound.
 */
export function rejuvenated(clock: number, stamp: number): number {
  const kind = kindOf(stamp);
  if (kind === BY_FREQUENCY) {
    const periods = periodsBetween(clock, stamp);
    if (periods <= PERIOD_AGES[0] || periods >= PERIOD_AGES[1]) return clock;
    // Apply the decay of the skipped periods now, so that the effective counter is unchanged.
    const count = Math.max(0, (clock & 0xff) - (PERIODS_SKIPPED >>> decayShift));
    return ((clock + (PERIODS_SKIPPED << 8)) & 0xff00) | count;
  }
  const age = (stamp - clock) & EVEN_TICK_MASK;
  if (age <= TICK_AGES[0] || age >= TICK_AGES[1]) return clock;
  return ((stamp - TICK_AGES[0]) & EVEN_TICK_MASK) | (clock & 1);
}

function periodsBetween(clock: number, stamp: number): number {
  return ((stamp >>> 8) - (clock >>> 8)) & 0xff;
}

const RANDOM_RANGE = 2 ** 32;
let random = 0x9e3779b9 | 0;

/** Returns a cheap pseudo-random number below RANDOM_RANGE (xorshift, Marsaglia 2003). */
export function nextRandom(): number {
  random ^= random << 13;
  random ^= random >>> 17;
  random ^= random << 5;
  return random >>> 0;
}
