// Reserves memory and WAL space for the running command, before it locks and between its attempts.
//
// A write that adds many elements reserves their memory first, which can be up to half more than
// they take, plus about 1 MiB. An edit of many fields or members, MSET and a command with STORE
// evict only for what they add: they borrow the memory of what they replace, up to half of
// `maxmemory`. SET and MSET of a value that is stored in a block briefly need memory for both
// versions. RENAME and MOVE evict nothing.
import { copiedBytes } from "../commands/keys/value_move.ts";
import * as errors from "../protocol/error_replies.ts";
import { BY_FREQUENCY, clockKindOf, isAllKeys } from "../config/eviction_policies.ts";
import type { EffectLog } from "../wal/effects.ts";
import { RECORDER_CREDIT_BYTES, WAL_RECORD_BYTES_MAX } from "../limits.ts";
import { COUNTER, type WorkerMetrics } from "../telemetry/metrics.ts";
import {
  accessStamp,
  ATOMIC_OVERDRAFT,
  Evictor,
  NO_OVERDRAFT,
  NONE_SPARED,
  setCounting,
} from "../store/store.ts";
import type { Command } from "../commands/command.ts";
import type { CommandContext } from "../commands/context/context.ts";
import { RESOURCE, Wait } from "../commands/context/wait.ts";
import { effectBytes, fixedBytes, scatteredEffectBytes } from "./effect_bytes.ts";
import { EvictionLog } from "./eviction_log.ts";
import { PendingMemoryWaits } from "./pending_memory_waits.ts";
import { keyHashesOf, keysOf } from "./command_keys.ts";
import { CHANGE_ALL } from "../commands/command_definition.ts";

/**
 * The WAL space reserved for logging evictions, which is enough for over a thousand. It is no
 * larger because an idle worker holds on to its reservation.
 */
const REMOVALS_RESERVED_BYTES = RECORDER_CREDIT_BYTES / 2;
/** The memory that a write's first attempt frees beyond its own size. Each retry doubles it. */
const SPARE_BYTES = 2 ** 15;
/** The most memory that is freed beyond a write's own size, as a fraction of the limit. */
const SPARE_FRACTION_MAX = 1 / 4;
/** Each failed attempt raises the estimate of a write's size by this fraction. */
const ESTIMATE_STEP = 1 / 8;
/**
 * A write that has failed this often is far larger than estimated, or needs pages of one bank. All
 * memory that is about to be freed is then freed for it.
 */
const TRIES_BEFORE_FREEING_ALL = 8;
/** A shorter write evicts too little to be worth looking up the values that it replaces. */
const ADVANCE_BYTES_MIN = 2 ** 18;

/** Gets memory and WAL space for writes, evicting if necessary. One per worker. */
export class MemoryReservation {
  readonly evictor: Evictor;
  readonly pendingWaits: PendingMemoryWaits;
  /** Logs evictions in the WAL, or null without a WAL. */
  readonly evictionLog: EvictionLog | null;

  readonly #context: CommandContext;
  readonly #effects: EffectLog | null;
  readonly #metrics: WorkerMetrics;
  /** The memory that the running write needs. Set by `cannotFit()`. */
  #neededBytes = 0;
  /** That memory without its margin. Keys are evicted if they can free this much. */
  #neededBytesMin = 0;
  /**
   * Whether the running write reads source keys, which must not be evicted. Set by `cannotFit()`.
   */
  #hasSources = false;
  /** Whether the running multi-key write has evicted from its own shards. */
  #hasEvictedHeld = false;

  constructor(context: CommandContext, effects: EffectLog | null, metrics: WorkerMetrics) {
    this.#context = context;
    this.#effects = effects;
    this.#metrics = metrics;
    this.evictionLog = effects === null
      ? null
      : new EvictionLog(effects, context.services.cluster !== null);
    this.evictor = new Evictor(context.store, this.evictionLog);
    this.pendingWaits = new PendingMemoryWaits(context, this.evictor);
    context.staging.evictor = this.evictor;
  }

  /** Sets the time and the policy for eviction. Returns the access stamp for keys. */
  begin(nowMs: number): number {
    const { store, services: { settings, cluster } } = this.#context;
    const { evictionPolicy, isAdmitting } = settings;
    const kind = clockKindOf(evictionPolicy, isAdmitting);
    if (kind === BY_FREQUENCY) setCounting(settings.lfuLogFactor, settings.lfuDecayMinutes, nowMs);
    // Under CLIENT REPLAY no key may expire. With a time of 0, the evictor sees no key as expired,
    // and counts each removal as an eviction.
    this.evictor.begin(evictionPolicy, settings.isReplaying ? 0 : nowMs, isAdmitting);
    this.evictor.expiryBoundMs = settings.isReplaying || !settings.isActiveExpire
      ? 0
      : Math.min(nowMs, cluster?.expiryBoundMs ?? nowMs);
    this.evictor.useRules(settings.cacheRules);
    if (this.evictionLog !== null) {
      this.evictionLog.nowMs = nowMs;
      this.evictionLog.keptBytes = 0;
    }
    return accessStamp(kind, store.accessClock.at(nowMs), isAdmitting);
  }

  // ---- WAL space --------------------------------------------------------------------------------

  /** An upper bound on the WAL size of the running command's effects. */
  get logBytes(): number {
    const c = this.#context;
    return (c.isInTransaction ? scatteredEffectBytes : effectBytes)(c.batch, c.first, c.argCount);
  }

  /** Returns the WAL size of the value that the running command copies or moves. */
  copiedBytes(command: Command): number {
    return copiedBytes(this.#context, !command.deniesOom);
  }

  /** Reserves the WAL space that a retry asks for. Returns false if there is none. */
  admitMore(): boolean {
    const c = this.#context, effects = this.#effects!;
    const bytes = c.retry.bytes + this.logBytes;
    if (bytes > WAL_RECORD_BYTES_MAX) return false;
    // Rare: the value has grown since admission, or only the handler knows its size.
    effects.admitBlocking(bytes, c.nowMs);
    if (!effects.isTooLong(bytes)) return true;
    c.retry.bytes = bytes;
    return this.#reclaim(0);
  }

  /**
   * Reserves WAL space for the evictions that a large value may cause, in addition to `keptBytes`
   * for the command. If this returns false, the command should wait before it starts, because once
   * it runs, the evictor can wait for WAL space only by blocking the worker.
   */
  admitsRemovals(keptBytes: number): boolean {
    if (this.#effects === null || !this.evictor.hasVictims) return true;
    return this.#effects.admitAdditional(keptBytes, REMOVALS_RESERVED_BYTES, this.#context.nowMs);
  }

  // ---- memory -----------------------------------------------------------------------------------

  /**
   * Stages the command's large values. Returns false if out of memory, after replying with an error
   * or making the command wait.
   */
  stageArguments(command: Command): boolean {
    const c = this.#context;
    if (!c.hasLargeArgument) return true;
    this.pendingWaits.begin();
    const isStaged = this.tryToStage(command);
    c.wait = this.pendingWaits.end(!isStaged);
    if (isStaged || c.wait !== null) return isStaged;
    c.reply.mark();
    this.refuse();
    return false;
  }

  /** Stages the command's large values. Returns false, without a reply, if out of memory. */
  tryToStage(command: Command): boolean {
    const { staging, batch, first, argCount, nowMs } = this.#context;
    const isStaged = this.sparing(
      command,
      () => staging.stageArguments(batch, command, first, argCount, nowMs),
    );
    if (!isStaged) staging.discard();
    return isStaged;
  }

  /**
   * Evicts from the command's locked shards. `tries` counts from 0. Returns false if nothing could
   * be evicted.
   */
  evictHeld(command: Command, tries: number): boolean {
    const { evictor } = this;
    evictor.spared = this.#sparedKeys(command);
    const hasSucceeded = evictor.canFree(this.#neededBytesMin, this.#hasSources) &&
      this.#evictInShards(command, tries);
    evictor.spared = NONE_SPARED;
    return hasSucceeded;
  }

  #evictInShards(command: Command, tries: number): boolean {
    const { evictor } = this, c = this.#context;
    const hashes = keyHashesOf(c, command);
    if (c.targetIndex !== 0) hashes.push(c.targetHash);
    if (hashes.length === 1) return evictor.makeRoom(c.store.shardOf(hashes[0]), tries);
    // The victims' slots had other sizes, so the write needs whole pages from `reclaim()`.
    if (this.#hasEvictedHeld) return false;
    this.#hasEvictedHeld = true;
    const bytes = this.logBytes - fixedBytes(hashes.length) - c.store.account.advancedBytes;
    const bytesPerKey = Math.max(0, bytes) / hashes.length;
    let hasSucceeded = false;
    for (const [shard, keys] of Map.groupBy(hashes, (hash) => c.store.shardOf(hash))) {
      if (evictor.makeRoom(shard, 0, keys.length * bytesPerKey * (1 + ESTIMATE_STEP))) {
        hasSucceeded = true;
      }
    }
    return hasSucceeded;
  }

  /**
   * Frees memory in all shards and reserves it until `endChange()`. `tries` counts from 0. Returns
   * false if nothing could be freed.
   */
  reclaim(command: Command, tries: number): boolean {
    if (tries >= TRIES_BEFORE_FREEING_ALL) this.evictor.finishPending();
    // The number of pages that a write needs is not known in advance, so each attempt frees more.
    const { limitBytes } = this.#context.store.account;
    const spareBytes = Math.min(2 ** tries * SPARE_BYTES, limitBytes * SPARE_FRACTION_MAX);
    return this.sparing(command, () => this.#reclaim(spareBytes, tries));
  }

  /**
   * Runs `make`, which may evict keys. During the call, the command's own keys are evicted last.
   */
  sparing(command: Command, make: () => boolean): boolean {
    this.evictor.spared = this.#sparedKeys(command);
    const hasSucceeded = make();
    this.evictor.spared = NONE_SPARED;
    return hasSucceeded;
  }

  /**
   * Starts a script or transaction, which may overdraw `maxmemory` and evicts only if the overdraft
   * is not enough.
   */
  beginAtomic(): void {
    this.#context.store.account.overdraft = ATOMIC_OVERDRAFT;
    this.evictor.beginTransaction();
  }

  endAtomic(): void {
    this.#context.store.account.overdraft = NO_OVERDRAFT;
    this.evictor.endTransaction();
  }

  /**
   * Lets a long write that lacked memory borrow that of the keys which it overwrites, so that only
   * its growth evicts. Returns true if it has more memory now. Its keys must be locked.
   */
  advanceReplaced(command: Command): boolean {
    const c = this.#context;
    if (Math.max(c.retry.bytes, this.logBytes) < ADVANCE_BYTES_MIN) return false;
    const { count, positions, specs } = keysOf(c, command);
    const overwritten = positions.slice(0, count)
      .filter((_, i) => command.keys[specs[i]].flags.startsWith("OW"));
    if (overwritten.length === 0) return false;
    const { account } = c.store;
    const bytesBefore = account.advancedBytes;
    account.advanceUpTo(this.#storedBytes(overwritten));
    return account.advancedBytes > bytesBefore;
  }

  /** Ends the running write's advance. No lock may be held. */
  repayAdvance(): void {
    const { account } = this.#context.store;
    const bytes = account.advancedBytes;
    if (bytes === 0) return;
    // The replaced values may have left free slots instead of free pages. Other threads would evict
    // if the advance ended first. Twice its size also restores the memory that was free before.
    if (account.overdraftBytes > 0) this.evictor.compactFor(2 * bytes);
    account.advance(0);
  }

  /** Returns the memory of the distinct keys at these argument indexes. */
  #storedBytes(indexes: Iterable<number>): number {
    const c = this.#context;
    const sizes = new Map<number, number>();
    for (const at of indexes) {
      if (c.peek(at) !== 0) sizes.set(c.key(at).hash, c.store.bytesOf(c.shard, c.ref));
    }
    return sizes.values().reduce((sum, size) => sum + size, 0);
  }

  /**
   * Whether the write that requested a retry would not fit even if all other keys were evicted.
   * Also records how much memory it needs. Its keys must be locked.
   */
  cannotFit(command: Command): boolean {
    const c = this.#context, { store, retry } = c;
    if (!retry.needsMemory) return false;
    let bytes = retry.bytes;
    if (command.copiesValue && c.peek(1) !== 0) bytes = store.bytesOf(c.shard, c.ref);
    this.#neededBytes = retry.isTotal
      ? bytes
      : Math.max(bytes, this.logBytes - fixedBytes(c.argCount));
    this.#neededBytesMin = this.#neededBytes - retry.marginBytes;
    // A single-key write evicts its own key as a last resort. A source key cannot be evicted.
    this.#hasSources = command.kind === CHANGE_ALL && command.valueArgument >= 0;
    if (store.account.overdraft !== NO_OVERDRAFT) return false;
    if (this.#hasSources) {
      const { count, positions } = keysOf(c, command);
      bytes += this.#storedBytes(positions.slice(0, count)) - store.account.advancedBytes;
    }
    if (retry.isTotal) bytes += c.staging.bytes;
    return bytes > store.account.limitBytes;
  }

  /** Releases the rest of the memory reservation. */
  endChange(): void {
    this.#hasEvictedHeld = false;
    this.#context.store.account.endReserve();
  }

  /**
   * Returns the hashes of the keys that eviction should spare. A large hash may be most of its
   * shard, and must not be evicted for its own write.
   */
  #sparedKeys(command: Command): readonly number[] {
    // MSET and similar commands replace all their keys, so the old values need no protection.
    return command.valueArgument < 0 ? NONE_SPARED : keyHashesOf(this.#context, command);
  }

  #reclaim(spareBytes: number, tries = 0): boolean {
    const c = this.#context, { logBytes } = this;
    // Evictions must not use the WAL space that the command has reserved. A transaction has already
    // set `keptBytes`.
    if (this.evictionLog !== null && !c.isInTransaction) this.evictionLog.keptBytes = logBytes;
    const bytes = c.retry.needsMemory
      ? this.#neededBytes * (1 + tries * ESTIMATE_STEP) + fixedBytes(1)
      : Math.max(logBytes, c.retry.bytes);
    const { hasVictims } = this.evictor;
    const beganMs = performance.now();
    const hasSucceeded = c.staging.reclaim(
      c.nowMs,
      bytes + spareBytes,
      true,
      c.retry.needsMemory ? this.#neededBytesMin : bytes,
      c.retry.needsMemory && this.#hasSources,
    );
    if (hasVictims) {
      const tookMs = performance.now() - beganMs;
      c.services.latencyEvents.note("eviction-cycle", tookMs, c.nowMs);
    }
    return hasSucceeded;
  }

  /** Replaces the reply with the OOM error. */
  refuse(): void {
    const { reply, retry } = this.#context;
    const isTooLarge = retry.needsLogSpace && retry.bytes + this.logBytes > WAL_RECORD_BYTES_MAX;
    reply.rewind();
    const error = this.reject();
    reply.error(isTooLarge ? errors.walRecordTooLarge(WAL_RECORD_BYTES_MAX) : error);
  }

  /** Counts a write that does not fit, and returns its error. */
  reject(): string {
    this.#metrics.counters[COUNTER.outOfMemory]++;
    return errors.memoryFull(isAllKeys(this.#context.services.settings.evictionPolicy));
  }
}

/** Returns a wait after which the WAL may have space, and the command is admitted again. */
export function waitForLogSpace(effects: EffectLog): Wait {
  return Wait.toRetry(RESOURCE, effects.waitForSpace());
}
