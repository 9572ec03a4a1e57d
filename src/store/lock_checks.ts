// Assertions that a thread changes only shards that it has locked, and a key only in its own shard,
// and that it waits for a lock only if it may.
//
// The test runner switches them on. Otherwise they test a constant, and the compiler removes them.
import { readVariable } from "../runtime/environment.ts";
import { LOCK, LOCK_OWNER } from "./layout.ts";
import { LOCK_CHECKS_VARIABLE } from "./store_plan.ts";

/** The part of `Shard` that is checked. */
interface CheckedShard {
  readonly number: number;
  readonly words: Int32Array;
  readonly placements: { shardNumberOf(hash: number): number };
}

const IS_ON: boolean = readVariable(LOCK_CHECKS_VARIABLE) === "yes";
const THREAD_ID: number = IS_ON ? crypto.getRandomValues(new Int32Array(1))[0] | 1 : 0;

let mustNotBlock: () => boolean = () => false;

/** While `isForbidden()` holds, this thread may take locks only through a `LockQueue`. */
export function forbidBlocking(isForbidden: () => boolean): void {
  mustNotBlock = isForbidden;
}

/** Fails for a free lock too, so that a test need not provoke the wait. */
export function assertMayBlock(): void {
  if (IS_ON && mustNotBlock()) throw new Error("Cannot lock a shard: this thread must not block");
}

export function noteLocked(words: Int32Array): void {
  if (IS_ON) words[LOCK_OWNER] = THREAD_ID;
}

export function noteUnlocking(words: Int32Array): void {
  if (IS_ON) words[LOCK_OWNER] = 0;
}

/** Asserts either lock. That is enough for memory which lock-free readers cannot reach. */
export function assertLocked(shard: CheckedShard): void {
  if (IS_ON) checkOwner(shard);
}

export function assertWriteLocked(shard: CheckedShard): void {
  if (IS_ON) checkWriter(shard);
}

/** Also asserts that the key with this hash belongs in the shard, which RENAME can change. */
export function assertKeyLocked(shard: CheckedShard, hash: number): void {
  if (IS_ON) checkKey(shard, hash);
}

function checkOwner(shard: CheckedShard): void {
  if (shard.words[LOCK_OWNER] !== THREAD_ID) fail(shard, "this thread has not locked it");
}

function checkWriter(shard: CheckedShard): void {
  checkOwner(shard);
  if ((shard.words[LOCK] & 1) === 0) fail(shard, "this thread has only its read lock");
}

function checkKey(shard: CheckedShard, hash: number): void {
  checkWriter(shard);
  const number: number = shard.placements.shardNumberOf(hash);
  if (number !== shard.number) fail(shard, `the key with hash ${hash} belongs in shard ${number}`);
}

function fail({ number }: CheckedShard, reason: string): never {
  throw new Error(`Cannot change shard ${number}: ${reason}`);
}
