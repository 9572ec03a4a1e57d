// A shard's seqlock: its lock and its sequence number in one word.
//
// Bit 0 is the write lock. Bit 1 is the read lock, which excludes other lock holders but not
// lock-free readers. The other 30 bits count changes. This is a seqlock (Lameter, 2005) with the
// writers' lock merged into the sequence. The barriers for arm64 are in `runtime/seqlock.ts`.
import { afterMark, loadAcquire, loadAfterReads } from "../runtime/seqlock.ts";
import { LOCK, LOCK_WAITS, WAITERS } from "./layout.ts";
import { assertMayBlock, noteLocked, noteUnlocking } from "./lock_checks.ts";
import { beginMutation, endMutation } from "./mutation.ts";
import { incrementCount } from "./atomic_count.ts";

const WRITE_LOCKED = 1;
const READ_LOCKED = 2;
const COUNT_STEP = 4;
/** A flag in WAITERS: a thread that must not block wants a reservation. */
const REQUESTED = 1 << 30;
const SPINS_MAX = 1000;
const WAIT_MS = 1000;
/**
 * The number of timeouts after which a waiting thread throws, so that the main thread ends the
 * process. Locks are held for microseconds, so by then the holder must be dead.
 */
const TIMEOUTS_MAX = 60;

const pause: (count?: number) => void = (Atomics as { pause?: (count?: number) => void }).pause ??
  (() => {});

// On x86-64, the first read of the lock word and the final read of WAITERS are plain loads, because
// an Atomics call costs 20 to 40 ns. A stale lock word only fails the compare-and-swap, and the
// store before the read of WAITERS is a full barrier.

/** Takes the write lock. Lock-free reads fail validation until `unlockWrite()`. */
export function lockWrite(words: Int32Array): void {
  assertMayBlock();
  const value = words[LOCK];
  if (
    (value & (WRITE_LOCKED | READ_LOCKED)) !== 0 ||
    Atomics.compareExchange(words, LOCK, value, value | WRITE_LOCKED) !== value
  ) acquire(words, WRITE_LOCKED);
  afterMark(words, LOCK);
  noteLocked(words);
}

export function unlockWrite(words: Int32Array): void {
  noteUnlocking(words);
  // Only the holder changes the word while it is held.
  Atomics.store(words, LOCK, ((words[LOCK] & ~WRITE_LOCKED) + COUNT_STEP) | 0);
  if (loadAcquire(words, WAITERS) !== 0) wakeWaiter(words);
}

/** The shards that this thread has read-locked. */
const readLockedShards: Int32Array[] = [];

/** Releases all of this thread's read locks, after an exception. */
export function unlockAllReads(): void {
  while (readLockedShards.length > 0) unlockRead(readLockedShards.at(-1)!);
}

/** Takes the read lock, which excludes other lock holders but not lock-free readers. */
export function lockRead(words: Int32Array): void {
  if (heldShards.length > 0 && heldShards.includes(words)) return;
  assertMayBlock();
  const value = words[LOCK];
  if (
    (value & (WRITE_LOCKED | READ_LOCKED)) !== 0 ||
    Atomics.compareExchange(words, LOCK, value, value | READ_LOCKED) !== value
  ) acquire(words, READ_LOCKED);
  noteLocked(words);
  readLockedShards.push(words);
}

export function unlockRead(words: Int32Array): void {
  if (heldShards.length > 0 && heldShards.includes(words)) return;
  const last = readLockedShards.pop()!;
  if (last !== words) readLockedShards[readLockedShards.indexOf(words)] = last;
  endReservation(words);
}

/**
 * Returns the sequence number for a lock-free read. It is odd while a write is in progress. On
 * x86-64 this is a plain load, since a stale value only causes a retry.
 */
export function beginRead(words: Int32Array): number {
  return loadAcquire(words, LOCK);
}

/** Returns a wrapping count of the shard's changes. Requires the lock. */
export function changeCountOf(words: Int32Array): number {
  return words[LOCK] & ~(WRITE_LOCKED | READ_LOCKED);
}

/** Returns whether no write has been in progress since `begun` was read. */
export function validateRead(words: Int32Array, begun: number): boolean {
  return ((loadAfterReads(words, LOCK) ^ begun) & ~READ_LOCKED) === 0 &&
    (begun & WRITE_LOCKED) === 0;
}

/**
 * Like `validateRead()`, without the barrier. The caller must already have called `validateRead()`
 * once after its last read, which provides the barrier.
 */
export function validateReadAfter(words: Int32Array, begun: number): boolean {
  return ((words[LOCK] ^ begun) & ~READ_LOCKED) === 0;
}

/**
 * The shards that this thread holds across several commands. Attempts to lock them again do
 * nothing. `lockWrite()` does not check this list, because it is on the hot path. Instead, a
 * transaction runs its commands without calling it. It is an array because a script holds few
 * shards, and a Set cost as much as the lock.
 */
const heldShards: Int32Array[] = [];

/**
 * Takes the write lock and makes it reentrant until `release()`. The thread may then call
 * `lockRead()` and `enterWrite()` on the shard, but not `lockWrite()`.
 */
export function hold(words: Int32Array): void {
  lockWrite(words);
  heldShards.push(words);
}

/** Like `hold()`, but returns false instead of waiting. For a caller that holds other shards. */
export function tryHold(words: Int32Array): boolean {
  if (!trySet(words, WRITE_LOCKED)) return false;
  afterMark(words, LOCK);
  noteLocked(words);
  heldShards.push(words);
  return true;
}

/** Makes a write lock that this thread already has reentrant, as `hold()` does. */
export function makeReentrant(words: Int32Array): void {
  heldShards.push(words);
}

/** Calls `use()` with this thread's write lock on the shard made reentrant. */
export function withReentrantLock<T>(words: Int32Array, use: () => T): T {
  if (heldShards.includes(words)) return use();
  makeReentrant(words);
  try {
    return use();
  } finally {
    release(words);
  }
}

/**
 * Ends `makeReentrant()` or `hold()`. After `hold()`, the caller must still call `unlockWrite()`.
 */
export function release(words: Int32Array): void {
  // Usually the shard is the last one in the list.
  const last = heldShards.pop();
  if (last !== words && last !== undefined) heldShards[heldShards.indexOf(words)] = last;
}

/** Returns whether this thread holds any shard. If so, it must not wait for another. */
export function isHolding(): boolean {
  return heldShards.length > 0;
}

/** Returns whether this thread holds the shard through `hold()` or `makeReentrant()`. */
export function isHeld(words: Int32Array): boolean {
  return heldShards.includes(words);
}

/** Takes the write lock, unless this thread already holds the shard, and begins a mutation. */
export function enterWrite(words: Int32Array): void {
  if (!heldShards.includes(words)) lockWrite(words);
  beginMutation();
}

/** Ends the mutation, and releases the write lock if `enterWrite()` took it. */
export function leaveWrite(words: Int32Array): void {
  endMutation();
  if (!heldShards.includes(words)) unlockWrite(words);
}

// ---- reservations, for `lock_queue.ts` ----------------------------------------------------------
//
// A reservation is a read lock that may be kept across turns of the event loop. At most one thread
// requests them. Another thread grants a request by setting READ_LOCKED, then clearing REQUESTED.

/** Called before this thread blocks on a lock. They must end its requests and reservations. */
export const beforeBlocking: Set<() => void> = new Set();

/** Reserves the shard if it is free within microseconds. */
export function tryReserve(words: Int32Array): boolean {
  for (let spins = 0; spins < SPINS_MAX; spins++) {
    if (trySet(words, READ_LOCKED)) return true;
    pause();
  }
  return false;
}

/** Asks the shard's holder to hand it over. Resolves when the request is granted or ended. */
export async function requestReservation(words: Int32Array): Promise<void> {
  Atomics.or(words, WAITERS, REQUESTED);
  // The holder may have left before it could see the request.
  wakeWaiter(words);
  for (;;) {
    const waiters = Atomics.load(words, WAITERS);
    if ((waiters & REQUESTED) === 0) return;
    await Atomics.waitAsync(words, WAITERS, waiters, WAIT_MS).value;
  }
}

/** Ends a request. Returns whether the other side was first, by granting or withdrawing it. */
export function endRequest(words: Int32Array): boolean {
  const hadEnded = (Atomics.and(words, WAITERS, ~REQUESTED) & REQUESTED) === 0;
  Atomics.notify(words, WAITERS);
  return hadEnded;
}

/** Turns a reservation into a lock that is reentrant until `release()`. */
export function holdReserved(words: Int32Array, isWrite: boolean): void {
  if (isWrite) {
    Atomics.xor(words, LOCK, READ_LOCKED | WRITE_LOCKED);
    afterMark(words, LOCK);
  }
  noteLocked(words);
  heldShards.push(words);
}

export function endReservation(words: Int32Array): void {
  noteUnlocking(words);
  Atomics.store(words, LOCK, words[LOCK] & ~READ_LOCKED);
  if (loadAcquire(words, WAITERS) !== 0) wakeWaiter(words);
}

// ---- waiting ------------------------------------------------------------------------------------

function trySet(words: Int32Array, bit: number): boolean {
  const value = Atomics.load(words, LOCK);
  return (value & (WRITE_LOCKED | READ_LOCKED)) === 0 &&
    Atomics.compareExchange(words, LOCK, value, value | bit) === value;
}

/** Grants a free shard to the thread that has requested it, or else wakes a blocked thread. */
function wakeWaiter(words: Int32Array): void {
  if ((Atomics.load(words, WAITERS) & REQUESTED) === 0 || !trySet(words, READ_LOCKED)) {
    Atomics.notify(words, LOCK, 1);
  } else if (endRequest(words)) endReservation(words);
}

let onWait = () => {}, isHolderBusy = () => true;

/**
 * Sets the function that this thread calls at least once a second while it waits for a lock.
 * `isBusy()` says whether the lock's holder may still be working. Once it has been false for a
 * minute, the wait is treated as a deadlock and throws. By default a thread waits for ever.
 */
export function setWaitHeartbeat(heartbeat: () => void, isBusy: () => boolean = () => true): void {
  onWait = heartbeat;
  isHolderBusy = isBusy;
}

function acquire(words: Int32Array, bit: number): void {
  if (beforeBlocking.size > 0) beforeBlocking.forEach((giveUp) => giveUp());
  let isCounted = false;
  // Only timeouts count. Being woken and losing the race does not indicate a dead holder.
  for (let timeouts = 0; timeouts < TIMEOUTS_MAX;) {
    for (let spins = 0; spins < SPINS_MAX; spins++) {
      if (trySet(words, bit)) return;
      if (!isCounted) incrementCount(words, LOCK_WAITS);
      isCounted = true;
      pause();
    }
    Atomics.add(words, WAITERS, 1);
    const value = Atomics.load(words, LOCK);
    if (
      (value & (WRITE_LOCKED | READ_LOCKED)) !== 0 &&
      Atomics.wait(words, LOCK, value, WAIT_MS) === "timed-out"
    ) timeouts = isHolderBusy() ? 0 : timeouts + 1;
    Atomics.sub(words, WAITERS, 1);
    onWait();
  }
  throw new Error(`a shard's lock was not released for ${TIMEOUTS_MAX} s: word ${words[LOCK]}`);
}
