// Runs write commands with their shards locked, and retries them.
//
// A handler that cannot finish requests a retry for memory, WAL space or a staged value. A request
// is met under the lock if possible. Otherwise the lock is released first, except in EXEC and
// scripts.
import type { Command } from "../commands/command.ts";
import { CHANGE } from "../commands/command_definition.ts";
import type { Wait } from "../commands/context/wait.ts";
import type { CommandContext } from "../commands/context/context.ts";
import { set } from "../commands/strings/strings.ts";
import { EVICTION_TRIES_MAX, RECLAIM_TRIES_MAX } from "../limits.ts";
import type { RequestBatch } from "../protocol/request_batch.ts";
import {
  DRAINING_OVERDRAFT,
  INLINE_VALUE_BYTES_MAX,
  NO_OVERDRAFT,
  type StagedBlock,
  type Store,
} from "../store/store.ts";
import { COUNTER, type WorkerMetrics } from "../telemetry/metrics.ts";
import type { EffectLog } from "../wal/effects.ts";
import type { Admission } from "./admission.ts";
import { keyHashesOf } from "./command_keys.ts";
import { type MemoryReservation, waitForLogSpace } from "./memory_reservation.ts";
import type { DiskTier } from "./disk/disk_tier.ts";
import { effectBytes } from "./effect_bytes.ts";
import type { HeldShards } from "./held_shards.ts";
import { WriteRules } from "./rules/write_rules.ts";

/** Writes per lock acquisition, so that the shard's readers wait at most about 10 µs. */
const CHANGES_PER_GROUP = 32;
/**
 * The attempts at an append that builds its result outside the lock, and starts again if the value
 * has changed meanwhile. The last attempt holds the lock throughout.
 */
const CHANGE_TRIES_MAX = 4;

const { writeGroups, writesGrouped } = COUNTER;

/** Serves the clients that are blocked on keys which have changed. */
export interface KeyService {
  /** Whether a key with blocked clients has changed. Call `serve()` before unlocking its shard. */
  readonly isDue: boolean;
  /** `shards` must be write-locked, and include the shards of the changed keys. */
  serve(shards: HeldShards): void;
}

/** Runs write commands under their locks. One per worker. */
export class ChangeRunner {
  /** Serves blocked clients. The engine sets it later, because it depends on this runner. */
  keys!: KeyService;

  /** The disk cache, or null if it is off. Set by the engine. */
  disk: DiskTier | null = null;
  readonly rules: WriteRules;

  readonly #context: CommandContext;
  readonly #store: Store;
  readonly #effects: EffectLog | null;
  readonly #admission: Admission;
  /** For each request of the batch, its command's index in the command table. */
  readonly #numbers: Int16Array;
  readonly #reservation: MemoryReservation;
  readonly #metrics: WorkerMetrics;
  readonly #shards: HeldShards;
  /** Set under the lock if no amount of eviction can make the running write fit. */
  #cannotFit = false;

  constructor(
    context: CommandContext,
    effects: EffectLog | null,
    admission: Admission,
    numbers: Int16Array,
    reservation: MemoryReservation,
    metrics: WorkerMetrics,
    shards: HeldShards,
  ) {
    this.#context = context;
    this.#store = context.store;
    this.#effects = effects;
    this.#admission = admission;
    this.#numbers = numbers;
    this.#reservation = reservation;
    this.#metrics = metrics;
    this.#shards = shards;
    this.rules = new WriteRules(context, effects, reservation);
  }

  /**
   * Runs a single-key write and the writes that directly follow it, and returns the index at which
   * to continue. Consecutive writes to one shard share one acquisition of its lock. Nothing is
   * reordered, so no client sees a later write before an earlier one.
   */
  run(command: Command, next: number, count: number): number {
    const c = this.#context, store = this.#store, { account } = store;
    if (
      command.valueArgument > 0 && c.staging.isStaged(c.batch, c.first + command.valueArgument) &&
      !command.appends
    ) {
      if (this.#waitsForLogSpace()) return next - 1;
      if (!this.#reservation.stageArguments(command)) return c.wait === null ? next : next - 1;
    }
    c.retry.clear();
    let shard = store.lockKeyWrite(c.batch.argHash[c.first + command.firstKey]);
    c.isLocked = true;
    let group = 1;
    for (let done = 1;; done++, group++) {
      c.reply.mark();
      account.overdraft = command.deniesOom ? NO_OVERDRAFT : DRAINING_OVERDRAFT;
      this.#runHandler(command);
      if (c.retry.isRequested) {
        this.#shards.setKeys(c, command);
        this.#retry(command);
      }
      // A staged block or an advance belongs to this command, so the group ends here.
      if (c.retry.isRequested || !c.staging.isEmpty || account.advancedBytes > 0) break;
      if (this.keys.isDue) break;
      if (done === CHANGES_PER_GROUP || next === count) break;
      const following = this.#nextInGroup(command, next);
      if (following === null) break;
      command = following;
      c.first = c.batch.commandArg[next];
      c.argCount = c.batch.commandArg[++next] - c.first;
      const hash = c.batch.argHash[c.first + command.firstKey];
      if (store.shardOf(hash) === shard) continue;
      this.#effects?.publish(group);
      store.unlockWrite(shard);
      this.#countGroup(group);
      group = 0;
      shard = store.lockKeyWrite(hash);
    }
    if (this.keys.isDue) {
      this.#shards.setKeys(c, command);
      this.keys.serve(this.#shards);
    }
    c.isLocked = false;
    this.#effects?.publish(group);
    store.unlockWrite(shard);
    this.#countGroup(group);
    if (c.retry.isRequested) {
      // Wait only if nothing is staged. Waiting restarts the command and frees its staged blocks,
      // which may hold the only copy of a value.
      if (c.staging.isEmpty && this.#waitsForLogSpace()) {
        c.reply.rewind();
        c.retry.clear();
        this.#cannotFit = false;
        this.#end();
        return next - 1;
      }
      this.#shards.setKeys(c, command);
      if (this.#waitsToRestart(command, this.#retryUnlocked(command))) next--;
      this.#endRetries();
    }
    this.#end();
    return next;
  }

  /** Runs a CHANGE_ALL command. */
  runAll(command: Command): void {
    const c = this.#context;
    if (this.#waitsForLogSpace()) return;
    if (command.valueArgument !== 0 && !this.#reservation.stageArguments(command)) return;
    if (command.prepare !== undefined && !command.prepare(c)) return;
    const keyCount = this.#shards.setKeys(c, command);
    if (c.targetIndex !== 0) this.#shards.add(c.targetHash);
    c.reply.mark();
    c.retry.clear();
    this.#allowOverdraft(command);
    this.#runLocked(command);
    const memoryWait = c.retry.isRequested ? this.#retryUnlocked(command) : null;
    this.#reservation.repayAdvance();
    this.#releaseMemory(command);
    if (!this.#waitsToRestart(command, memoryWait)) this.#countGroup(keyCount);
    this.#endRetries();
    this.#end();
    c.targetIndex = 0;
  }

  /**
   * Runs a write whose shards are already held. Returns false if it was rejected for lack of
   * memory.
   */
  runHeld(command: Command): boolean {
    const c = this.#context, { account } = this.#store, { overdraft } = account;
    c.reply.mark();
    this.#allowOverdraft(command);
    this.#runHandler(command);
    if (c.retry.isRequested) this.#retry(command);
    this.#releaseMemory(command);
    account.overdraft = overdraft;
    return this.#endRetries();
  }

  /**
   * Lets a write that is not `denyoom` exceed `maxmemory`. RENAME and MOVE briefly hold a value
   * twice, so their excess is recorded as a loan, which ends when the source is freed.
   */
  #allowOverdraft(command: Command): void {
    if (command.deniesOom) return;
    this.#store.account.overdraft = DRAINING_OVERDRAFT;
    if (command.copiesValue) this.#store.account.beginLoan();
  }

  /**
   * Frees the source of a move, or the remains of a failed copy, at once. If they were freed
   * lazily, other keys would be evicted in the meantime.
   */
  #releaseMemory(command: Command): void {
    const c = this.#context,
      store = this.#store;
    if (this.#cannotFit || store.account.hasLoan && store.account.overdraftBytes > 0) {
      for (const hash of keyHashesOf(c, command)) store.compactor.freeDeleted(store.shardOf(hash));
      if (c.targetIndex !== 0) store.compactor.freeDeleted(store.shardOf(c.targetHash));
    }
    store.account.endLoan();
  }

  /**
   * Retries a write as long as its retry requests can be met. Only memory can be provided under a
   * shard's lock. For any other request, the caller unlocks and calls this method again.
   */
  #retry(command: Command): void {
    const c = this.#context;
    for (let preparations = 0, evictions = 0; c.retry.isRequested;) {
      const hasBorrowed = c.isLocked && c.retry.needsMemory &&
        this.#reservation.advanceReplaced(command);
      if (c.isLocked) this.#cannotFit = this.#reservation.cannotFit(command);
      if (this.#cannotFit) return;
      if (c.retry.needsMemory) {
        if (!hasBorrowed && !this.#evict(command, evictions++)) return;
      } else {
        // WAL space is never awaited under a lock.
        if (c.isLocked && (!c.isInTransaction || c.retry.needsLogSpace)) return;
        if (c.retry.needsDisk && this.#canRestart()) return;
        if (preparations++ === CHANGE_TRIES_MAX) return;
        if (!this.#provide(command)) return;
      }
      // Discarding the reply of GETSET unpins the old value, which locks its shard a second time.
      if (c.isLocked && !c.isInTransaction) this.#shards.within(() => c.reply.rewind());
      else c.reply.rewind();
      c.retry.clear();
      if (c.isInTransaction || c.isLocked) this.#runHandler(command);
      else this.#runLocked(command);
    }
  }

  /** Like `#retry()` with no lock held. Returns a wait if freeing the memory takes long. */
  #retryUnlocked(command: Command): Wait | null {
    const { pendingWaits } = this.#reservation;
    if (this.#canRestart()) pendingWaits.begin();
    this.#retry(command);
    return pendingWaits.end(this.#context.retry.isRequested && this.#canRestart());
  }

  /**
   * Evicts keys for a write that lacked memory. `tries` counts from 0. Returns false if nothing
   * could be evicted.
   */
  #evict(command: Command, tries: number): boolean {
    const c = this.#context, reservation = this.#reservation;
    if (!c.isLocked || (c.isInTransaction && (tries > 0 || c.retry.bytes > 0))) {
      if (tries < RECLAIM_TRIES_MAX) return reservation.reclaim(command, tries);
      return reservation.evictor.releaseResident(c.retry.bytes);
    }
    if (tries === EVICTION_TRIES_MAX) return false;
    if (c.isInTransaction) {
      return reservation.evictHeld(command, tries) || reservation.reclaim(command, tries);
    }
    if (reservation.evictionLog !== null) reservation.evictionLog.keptBytes = reservation.logBytes;
    const hasFreed = reservation.evictHeld(command, tries);
    // Publish the evictions and earlier commands as one record. This command keeps its reservation.
    this.#effects?.publish();
    return hasFreed;
  }

  /** Provides what a retry needs other than memory. Returns false if that fails. */
  #provide(command: Command): boolean {
    return this.#reservation.sparing(command, () => this.#prepareRetry(command));
  }

  #prepareRetry(command: Command): boolean {
    const { retry, staging } = this.#context;
    if (retry.needsLogSpace) return this.#reservation.admitMore();
    if (retry.needsDisk) return this.disk!.loadRequested();
    // Keep the staged block of a single-key command, because it may hold an argument. That of a
    // multi-key command holds a result, which the retry computes again.
    if (command.kind !== CHANGE) staging.discard();
    return retry.prepare();
  }

  /**
   * Whether the command can run again from its start. It cannot if its value was received into a
   * block that has been freed since.
   */
  #canRestart(): boolean {
    const { batch: { stagedArg, stagedValue }, first, argCount } = this.#context;
    return stagedArg < first || stagedArg >= first + argCount ||
      !(stagedValue as StagedBlock).isLinked;
  }

  /**
   * Makes the command wait if it needs `memoryWait` or its values on disk, and returns whether it
   * does. It has changed nothing, and starts again afterwards.
   */
  #waitsToRestart(command: Command, memoryWait: Wait | null): boolean {
    const c = this.#context;
    if (memoryWait === null && !c.retry.needsDisk) return false;
    // Do not free the block into which an argument was received. The connection still owns it.
    c.staging.restore(c.staging.take().filter(({ block }) => block !== c.batch.stagedValue));
    c.reply.rewind();
    c.retry.clear();
    c.targetIndex = 0;
    c.wait = memoryWait ?? this.disk!.waitForAll(command);
    return true;
  }

  /**
   * Ends the retries. If the last attempt has failed too, replies with the OOM error and returns
   * false.
   */
  #endRetries(): boolean {
    const { retry } = this.#context, hasFailed = retry.isRequested;
    if (hasFailed) this.#reservation.refuse();
    retry.clear();
    this.#cannotFit = false;
    this.#reservation.endChange();
    return !hasFailed;
  }

  /** Reserves WAL space for evictions. If there is none, starts a wait and returns true. */
  #waitsForLogSpace(): boolean {
    if (this.#reservation.admitsRemovals(this.#reservation.logBytes)) return false;
    this.#context.wait = waitForLogSpace(this.#effects!);
    return true;
  }

  #end(): void {
    const c = this.#context;
    this.#store.account.overdraft = NO_OVERDRAFT;
    this.#reservation.repayAdvance();
    c.staging.discard();
    if (!c.decompressedValues.isEmpty) c.decompressedValues.clear();
  }

  #countGroup(changes: number): void {
    this.#metrics.counters[writeGroups]++;
    this.#metrics.counters[writesGrouped] += changes;
  }

  /**
   * Returns command `index` of the batch, with its WAL space reserved, if it may join the running
   * group of writes. Otherwise returns null. A write with a long value never joins.
   */
  #nextInGroup(running: Command, index: number): Command | null {
    const command = this.#admission.admitNext(running, this.#numbers, index);
    if (command === null) return null;
    const c = this.#context, { batch } = c, first = batch.commandArg[index];
    if (command.valueArgument > 0 && !isShort(batch, first + command.valueArgument)) return null;
    if (this.#effects === null) return command;
    const argCount = batch.commandArg[index + 1] - first;
    return this.#effects.admit(effectBytes(batch, first, argCount), c.nowMs) ? command : null;
  }

  #runHandler(command: Command): void {
    if (this.rules.isActive && isWrappedByRules(command)) this.rules.run(command);
    // A direct call, so that V8 can inline it.
    else if (command.run === set) set(this.#context);
    else command.run(this.#context);
    this.#store.endUnloggedChange();
  }

  #runLocked(command: Command): void {
    this.#lock();
    this.#runHandler(command);
    if (this.#context.retry.isRequested) this.#retry(command);
    this.#unlock();
  }

  #lock(): void {
    this.#shards.lockWrite();
    this.#context.isLocked = true;
  }

  #unlock(): void {
    if (this.keys.isDue) this.keys.serve(this.#shards);
    this.#context.isLocked = false;
    this.#effects?.publish();
    this.#shards.unlockWrite();
  }
}

function isWrappedByRules(command: Command): boolean {
  return !command.deletesKeys && !command.has("rules_per_key");
}

/** Whether the value can be stored in about a microsecond. A longer one does not join a group. */
function isShort({ argStart, argEnd, stagedArg }: RequestBatch, at: number): boolean {
  return argEnd[at] - argStart[at] <= INLINE_VALUE_BYTES_MAX && at !== stagedArg;
}
