// The lock of a shard and the sequence that its readers check, in one word; knows nothing of what it guards.
//
// Bit 0: changing. Bit 1: held for reading (other lock holders wait, readers without lock go on).
// The other 30 bits count changes. Source of the idea: seqlocks (Lameter, 2005), with writer lock and
// sequence merged. The barriers that arm64 needs come from `runtime/seqlock.ts`.
import * as seqlock from "../runtime/seqlock.ts";
import * as L from "./layout.ts";
import { beginMutation, endMutation } from "./mutation.ts";

// Copies, which the compiler takes as constants: those of other modules are looked up at each use.
const { LOCK, LOCK_WAITS, WAITERS } = L;
const { afterMark, loadAcquire, loadAfterReads } = seqlock;

const CHANGING = 1;
const READING = 2;
const COUNT_STEP = 4;
const SPINS_MAX = 1000;
const WAIT_MS = 1000;
/** A section takes microseconds. Who waits this long has met a dead holder, and main ends the process. */
const TIMEOUTS_MAX = 60;

const pause: (count?: number) => void = (Atomics as { pause?: (count?: number) => void }).pause ??
  (() => {});

// On x86-64 the first guess at the word and the last look at the waiters are plain loads: an Atomics call costs
// 20 to 40 ns, a wrong guess fails the exchange, and the store before the look is a full barrier.

/** Begins a change: from here to `unlockChange()` readers without lock repeat what they read. */
export function lockChange(words: Int32Array): void {
  const value = words[LOCK];
  if (
    (value & (CHANGING | READING)) !== 0 ||
    Atomics.compareExchange(words, LOCK, value, value | CHANGING) !== value
  ) acquire(words, CHANGING);
  afterMark(words, LOCK);
}

export function unlockChange(words: Int32Array): void {
  // Only the holder changes the word while it is held.
  Atomics.store(words, LOCK, ((words[LOCK] & ~CHANGING) + COUNT_STEP) | 0);
  if (loadAcquire(words, WAITERS) !== 0) Atomics.notify(words, LOCK, 1);
}

/** The shards that this thread has locked for reading. */
const readHere: Int32Array[] = [];

/** After an exception: releases every lock that this thread holds for reading. */
export function unlockAllReading(): void {
  while (readHere.length > 0) unlockReading(readHere.at(-1)!);
}

/** Keeps others from changing, and lets readers without lock go on. */
export function lockReading(words: Int32Array): void {
  if (heldHere.length > 0 && heldHere.includes(words)) return;
  acquire(words, READING);
  readHere.push(words);
}

export function unlockReading(words: Int32Array): void {
  if (heldHere.length > 0 && heldHere.includes(words)) return;
  const last = readHere.pop()!;
  if (last !== words) readHere[readHere.indexOf(words)] = last;
  Atomics.store(words, LOCK, Atomics.load(words, LOCK) & ~READING);
  if (Atomics.load(words, WAITERS) !== 0) Atomics.notify(words, LOCK, 1);
}

/**
 * The sequence for a read without lock; odd while a change is under way. A plain load on x86-64: a stale value
 * only causes a retry.
 */
export function beginRead(words: Int32Array): number {
  return loadAcquire(words, LOCK);
}

/** How often the shard was changed, as a number that wraps; for whoever holds the lock. */
export function changesOf(words: Int32Array): number {
  return words[LOCK] & ~(CHANGING | READING);
}

/** Whether nothing changed since `begun` was read, and nothing was changing then. */
export function confirmRead(words: Int32Array, begun: number): boolean {
  return ((loadAfterReads(words, LOCK) ^ begun) & ~READING) === 0 && (begun & CHANGING) === 0;
}

/** The same by a plain load, for use after a `confirmRead()` that came after all that was read. */
export function confirmReadAfter(words: Int32Array, begun: number): boolean {
  return ((words[LOCK] ^ begun) & ~READING) === 0;
}

/**
 * What this thread holds over several commands, for a transaction: their own locks are then no more than this one.
 * Only functions off the hot path ask; commands on it are run by the transaction without their locks. A list, because a
 * script holds few shards for microseconds, and a set took as long as the lock.
 */
const heldHere: Int32Array[] = [];

/** `lockChange()` until `release()`; within it, this thread's other functions but that one may be called. */
export function hold(words: Int32Array): void {
  lockChange(words);
  heldHere.push(words);
}

/** `hold()` unless another thread has the lock: for a caller that holds others already, and so must not wait. */
export function tryHold(words: Int32Array): boolean {
  const value = Atomics.load(words, LOCK);
  if ((value & (CHANGING | READING)) !== 0) return false;
  if (Atomics.compareExchange(words, LOCK, value, value | CHANGING) !== value) return false;
  afterMark(words, LOCK);
  heldHere.push(words);
  return true;
}

/** Of a shard that this thread has locked for changes: as `hold()`, for what it calls that would take the lock itself. */
export function keep(words: Int32Array): void {
  heldHere.push(words);
}

/** `use()` with the shard kept, which this thread has locked for changes, perhaps for a transaction. */
export function whileKept<T>(words: Int32Array, use: () => T): T {
  if (heldHere.includes(words)) return use();
  keep(words);
  try {
    return use();
  } finally {
    release(words);
  }
}

/** Ends `keep()`, and `hold()` but for its `unlockChange()`. */
export function release(words: Int32Array): void {
  // The last one as a rule.
  const last = heldHere.pop();
  if (last !== words && last !== undefined) heldHere[heldHere.indexOf(words)] = last;
}

/** Whether this thread holds shards over several commands: it must wait for no others then. */
export function isHolding(): boolean {
  return heldHere.length > 0;
}

/** Whether this thread holds this shard over several commands. */
export function isHeld(words: Int32Array): boolean {
  return heldHere.includes(words);
}

/** Begins a mutation with `lockChange()`, unless this thread holds the shard. */
export function enterChange(words: Int32Array): void {
  if (!heldHere.includes(words)) lockChange(words);
  beginMutation();
}

/** Ends what `enterChange()` began. */
export function leaveChange(words: Int32Array): void {
  endMutation();
  if (!heldHere.includes(words)) unlockChange(words);
}

/** What this thread does at least each second while it waits for a lock. */
let onWait = () => {};

/** Has this thread show that it lives, at least each second, while it waits for another one that holds a shard for long. */
export function whileWaiting(sign: () => void): void {
  onWait = sign;
}

function acquire(words: Int32Array, bit: number): void {
  let isCounted = false;
  // Being woken and then outrun is no sign of a dead holder, so only waits that nobody ended count.
  for (let timeouts = 0; timeouts < TIMEOUTS_MAX;) {
    for (let spins = 0; spins < SPINS_MAX; spins++) {
      const value = Atomics.load(words, LOCK);
      if (
        (value & (CHANGING | READING)) === 0 &&
        Atomics.compareExchange(words, LOCK, value, value | bit) === value
      ) return;
      if (!isCounted) Atomics.add(words, LOCK_WAITS, 1);
      isCounted = true;
      pause();
    }
    Atomics.add(words, WAITERS, 1);
    const value = Atomics.load(words, LOCK);
    if (
      (value & (CHANGING | READING)) !== 0 &&
      Atomics.wait(words, LOCK, value, WAIT_MS) === "timed-out"
    ) timeouts++;
    Atomics.sub(words, WAITERS, 1);
    onWait();
  }
  throw new Error(`a shard's lock was not released for ${TIMEOUTS_MAX} s: word ${words[LOCK]}`);
}
