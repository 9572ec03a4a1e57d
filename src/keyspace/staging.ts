// Staging of large values. A block is allocated and filled without a lock, and only linked to its
// key under the lock.
//
// Methods that allocate return false or null if out of memory.
import { APPEND_LOCKED_BYTES_MAX, RECLAIM_TRIES_MAX } from "../limits.ts";
import { clearPieces, copyPieces, fillPieces } from "../bytes/piecewise_bytes.ts";
import type { RequestBatch } from "../protocol/request_batch.ts";
import {
  blockIdOf,
  type Evictor,
  type KeyRange,
  LONG_VALUE_BYTES_MAX,
  NOT_NOTED,
  type PinnedBlock,
  record,
  type Shard,
  type StagedBlock,
  type Store,
  stringValue,
} from "../store/store.ts";

/** The pause after eviction has failed to free memory, because each attempt takes milliseconds. */
const RECLAIM_PAUSE_MS = 100;

/** The argument positions of a command's keys and values; see `Command`. */
interface ValuePositions {
  readonly firstKey: number;
  readonly valueArgument: number;
}

/** A block that belongs to one argument of the running command. */
export interface Staged {
  readonly argument: number;
  readonly block: StagedBlock;
  /** For an append: the length of the old value, and its first page (−1 if it was not a block). */
  readonly oldBytes: number;
  readonly oldPage: number;
  /** A pin that keeps the old block from being modified in place until the new one is linked. */
  readonly old?: PinnedBlock | null;
  /** Like `old`, for a block that is computed from several source blocks. */
  readonly pins?: readonly PinnedBlock[];
}

export class Staging {
  readonly #store: Store;
  readonly #staged: Staged[] = [];
  #reclaimAfterMs = 0;
  /** The evictor that frees memory for blocks, or null if nothing may be evicted. */
  evictor: Evictor | null = null;

  constructor(store: Store) {
    this.#store = store;
  }

  get isEmpty(): boolean {
    return this.#staged.length === 0;
  }

  /** Removes and returns the staged blocks, for a command that runs later. */
  take(): Staged[] {
    return this.#staged.splice(0);
  }

  /** Restores what `take()` returned. */
  restore(staged: readonly Staged[]): void {
    for (const each of staged) this.#staged.push(each);
  }

  of(argument: number): Staged | null {
    if (this.#staged.length === 0) return null;
    return this.#staged.find((each) => each.argument === argument) ?? null;
  }

  /**
   * Whether argument `at` of the batch must be stored through a block, because it is long or was
   * received into one.
   */
  isStaged(batch: RequestBatch, at: number): boolean {
    return batch.argEnd[at] - batch.argStart[at] > LONG_VALUE_BYTES_MAX || batch.stagedArg === at;
  }

  /** Stages the command's large value arguments. */
  stageArguments(
    batch: RequestBatch,
    command: ValuePositions,
    first: number,
    argCount: number,
    nowMs: number,
  ): boolean {
    // Key-value pairs, or one value for the first key.
    const isPairs = command.valueArgument < 0, step = isPairs ? 2 : argCount;
    if (isPairs && !this.canFit(blockBytes(batch, first, argCount))) return false;
    for (let i = isPairs ? command.firstKey + 1 : command.valueArgument; i < argCount; i += step) {
      const at = first + i;
      if (!this.isStaged(batch, at)) continue;
      const shard = this.#store.shardOf(batch.argHash[isPairs ? at - 1 : first + command.firstKey]);
      if (!this.stageArgument(batch, i, at, shard, nowMs)) return false;
    }
    return true;
  }

  /**
   * Whether blocks of this total size can fit. Call it before staging several blocks, or keys could
   * be evicted for the first blocks in vain.
   */
  canFit(bytes: number): boolean {
    return bytes === 0 || this.evictor === null || this.evictor.canFree(bytes);
  }

  /** Moves each staged block to its key's shard, if it was allocated in another one. */
  moveToKeyShards(batch: RequestBatch, command: ValuePositions, nowMs: number): boolean {
    for (let i = 0; i < this.#staged.length; i++) {
      const { argument, block } = this.#staged[i];
      const key = command.valueArgument < 0 ? argument - 1 : command.firstKey;
      const shard = this.#store.shardOf(batch.argHash[key]);
      if (block.shard === shard || block.lengthBytes <= LONG_VALUE_BYTES_MAX) continue;
      const copied = this.#moveToShard(block, shard, nowMs);
      if (copied === null) return false;
      this.#staged[i] = { ...this.#staged[i], block: copied };
    }
    return true;
  }

  /**
   * Stages one argument for a key in `shard`. `argument` is its index in the command, and `at` its
   * index in the batch.
   */
  stageArgument(
    batch: RequestBatch,
    argument: number,
    at: number,
    shard: Shard,
    nowMs: number,
  ): boolean {
    let block: StagedBlock | null;
    if (batch.stagedArg === at) {
      block = batch.stagedValue as StagedBlock;
      if (block.lengthBytes <= LONG_VALUE_BYTES_MAX) {
        // The value is too short to stay in a block, so it will be copied into the key's record.
        // Until then the block counts as client memory.
      } else if (block.shard !== shard) {
        // The block was received into the wrong shard, because a SELECT has run since.
        block = this.#moveToShard(block, shard, nowMs);
      } else if (!this.#charge(block, nowMs)) return false;
    } else {
      const bytes = batch.bytes.subarray(batch.argStart[at], batch.argEnd[at]);
      block = this.stage(shard, bytes.length, nowMs);
      if (block !== null) fillPieces(block, 0, bytes);
    }
    if (block === null) return false;
    this.#staged.push({ argument, block, oldBytes: 0, oldPage: -1 });
    return true;
  }

  /**
   * Stages the current value followed by `added`. If the current value is not a block,
   * `finishAppend()` copies it later, under the lock.
   */
  stageAppend(
    shard: Shard,
    key: KeyRange,
    argument: number,
    added: Uint8Array,
    nowMs: number,
  ): boolean {
    const { oldBytes, old } = this.#pinCurrent(shard, key, nowMs);
    const block = this.stage(shard, oldBytes + added.length, nowMs, oldBytes);
    if (block !== null) {
      if (old !== null) copyPieces(old, block, oldBytes);
      fillPieces(block, oldBytes, added);
      this.#staged.push({ argument, block, oldBytes, oldPage: old === null ? -1 : old.firstPage });
    }
    old?.release();
    return block !== null;
  }

  /**
   * Stages a copy of the current value for modification, padded with zeros to at least `bytesMin`.
   * `finishAppend()` must complete it.
   */
  stageOpen(
    shard: Shard,
    key: KeyRange,
    argument: number,
    bytesMin: number,
    nowMs: number,
  ): boolean {
    const { oldBytes, old } = this.#pinCurrent(shard, key, nowMs);
    const block = this.stage(shard, Math.max(oldBytes, bytesMin), nowMs, oldBytes);
    if (block === null) {
      old?.release();
      return false;
    }
    if (old !== null) copyPieces(old, block, oldBytes);
    // Pages are not zeroed on allocation.
    clearPieces(block, oldBytes, block.lengthBytes);
    const oldPage = old === null ? -1 : old.firstPage;
    this.#staged.push({ argument, block, oldBytes, oldPage, old });
    return true;
  }

  /** Stages a copy in `shard` of the block that the key `from` holds in shard `fromShard`. */
  stageCopy(
    fromShard: Shard,
    from: KeyRange,
    shard: Shard,
    argument: number,
    nowMs: number,
  ): boolean {
    const { old } = this.#pinCurrent(fromShard, from, nowMs);
    if (old === null) return true; // no longer a block; the command notices when it retries
    const block = this.stage(shard, old.lengthBytes, nowMs, old.lengthBytes);
    if (block === null) {
      old.release();
      return false;
    }
    const oldBytes = old.lengthBytes;
    copyPieces(old, block, oldBytes);
    this.#staged.push({ argument, block, oldBytes, oldPage: old.firstPage, old });
    return true;
  }

  /** Whether the staged block is a copy of the current value. Needs the lock. */
  isCopy(staged: Staged, shard: Shard, ref: number): boolean {
    return staged.old?.shard === shard && staged.oldBytes === record.valueBytesOf(shard, ref) &&
      staged.oldPage === record.blockPageOf(shard, ref);
  }

  /**
   * Stages a block whose contents are computed from pinned blocks. The sources stay pinned while
   * the new block is staged.
   */
  stageComputed(
    shard: Shard,
    argument: number,
    lengthBytes: number,
    pins: readonly PinnedBlock[],
    nowMs: number,
  ): StagedBlock | null {
    const sourceBytes = pins.reduce((longest, pin) => Math.max(longest, pin.lengthBytes), 0);
    const block = this.stage(shard, lengthBytes, nowMs, sourceBytes);
    if (block === null) { for (const pin of pins) pin.release(); }
    else this.#staged.push({ argument, block, oldBytes: 0, oldPage: -1, pins });
    return block;
  }

  /** Stages an empty block for a new value. */
  stageFresh(shard: Shard, argument: number, lengthBytes: number, nowMs: number): boolean {
    const block = this.stage(shard, lengthBytes, nowMs);
    if (block === null) return false;
    this.#staged.push({ argument, block, oldBytes: 0, oldPage: -1 });
    return true;
  }

  /**
   * Completes a staged append by copying the old value to the start of the block. An old value that
   * is itself a block was already copied during staging. Returns false if the value has changed
   * since it was staged. Needs the lock.
   */
  finishAppend(staged: Staged, shard: Shard, ref: number): boolean {
    const page = blockIdOf(shard, ref);
    if (staged.oldBytes !== record.valueBytesOf(shard, ref) || staged.oldPage !== page) {
      return false;
    }
    if (page < 0) copyPieces(stringValue(shard, ref), staged.block, staged.oldBytes);
    return true;
  }

  /** Whether this append is small enough to be done in place, under the lock. */
  isAppendSmall(shard: Shard, ref: number, addedBytes: number): boolean {
    if (record.isBlock(shard, ref)) return addedBytes <= APPEND_LOCKED_BYTES_MAX;
    return record.valueBytesOf(shard, ref) + addedBytes <= LONG_VALUE_BYTES_MAX;
  }

  /**
   * Allocates pages for a value that a client has started to send. The client may be slow or
   * disconnect, so keys are evicted only for the part that exceeds the clients' share of memory,
   * and only if `canEvict()`. Returns null if the value must be buffered elsewhere.
   */
  receive(shard: Shard, lengthBytes: number, canEvict: () => boolean): StagedBlock | null {
    // The value can never fit, and receiving it would only take memory from the keys.
    if (lengthBytes > LONG_VALUE_BYTES_MAX && !this.canFit(lengthBytes)) return null;
    return this.#store.stageReceived(shard, lengthBytes, (pages) => {
      if (canEvict()) this.evictor?.ensureFree(pages);
    });
  }

  /**
   * Moves a received block from the clients' memory account to the cache's, evicting if necessary.
   */
  #charge(block: StagedBlock, nowMs: number): boolean {
    let tries = 0;
    const isCharged = this.#store.charge(
      block,
      () => tries++ < RECLAIM_TRIES_MAX && this.reclaim(nowMs, block.lengthBytes, true),
    );
    this.#store.account.endReserve();
    return isCharged;
  }

  /**
   * Allocates pages for a value, evicting if necessary. Nothing is evicted if the value and its
   * source cannot both fit in memory.
   */
  stage(shard: Shard, lengthBytes: number, nowMs: number, sourceBytes = 0): StagedBlock | null {
    let block = this.#store.stage(shard, lengthBytes);
    if (sourceBytes > 0 && sourceBytes + lengthBytes > this.#store.account.limitBytes) return block;
    for (let tries = 0; block === null && tries < RECLAIM_TRIES_MAX; tries++) {
      if (!this.reclaim(nowMs, lengthBytes, true, lengthBytes, sourceBytes > 0)) break;
      block = this.#store.stage(shard, lengthBytes);
    }
    this.#store.account.endReserve();
    return block;
  }

  /** Frees the blocks that were not linked. */
  discard(): void {
    if (this.#staged.length === 0) return;
    for (const { block, old, pins } of this.#staged) {
      block.discard();
      old?.release();
      if (pins !== undefined) { for (const pin of pins) pin.release(); }
    }
    this.#staged.length = 0;
  }

  /**
   * Frees about `bytes` of memory, or returns false. With `isReserved`, the evicted memory is
   * reserved for this thread until the account's `endReserve()`.
   *
   * Keys are evicted only if that can make `neededBytes` fit; see `Evictor.canFree()`. Otherwise
   * this frees deleted values, deletes expired keys and compacts. After a failure, the last two are
   * not repeated for a while.
   */
  reclaim(
    nowMs: number,
    bytes: number,
    isReserved = false,
    neededBytes = bytes,
    keepsSpared = false,
  ): boolean {
    const { evictor } = this;
    if (evictor?.isOn && evictor.canFree(neededBytes, keepsSpared)) {
      return evictor.reclaim(bytes, isReserved);
    }
    const { usedBytes } = this.#store.account;
    if (evictor?.reclaimPending(bytes, isReserved)) return true;
    // `bytes` is a generous estimate, so less may be enough.
    if (this.#store.account.usedBytes < usedBytes) return true;
    // `store.reclaim()` locks every shard in turn, which would deadlock in EXEC.
    if (this.#store.isHolding) return false;
    if (nowMs < this.#reclaimAfterMs) return false;
    if (this.#store.reclaim(nowMs)) return true;
    this.#reclaimAfterMs = nowMs + RECLAIM_PAUSE_MS;
    return false;
  }

  /** Returns the length of the key's value (0 if missing), and pins its block if it has one. */
  #pinCurrent(
    shard: Shard,
    key: KeyRange,
    nowMs: number,
  ): { oldBytes: number; old: PinnedBlock | null } {
    this.#store.lockRead(shard);
    const ref = this.#store.find(shard, key, nowMs, NOT_NOTED);
    const oldBytes = ref === 0 ? 0 : record.valueBytesOf(shard, ref);
    const old = ref !== 0 && record.isBlock(shard, ref) ? this.#store.pin(shard, ref) : null;
    this.#store.unlockRead(shard);
    return { oldBytes, old };
  }

  #moveToShard(from: StagedBlock, shard: Shard, nowMs: number): StagedBlock | null {
    const block = this.stage(shard, from.lengthBytes, nowMs);
    if (block !== null) copyPieces(from, block, from.lengthBytes);
    from.discard();
    return block;
  }
}

/** The total length of a command's arguments that need a block. */
export function blockBytes(batch: RequestBatch, first: number, argCount: number): number {
  const { argStart, argEnd, stagedArg, stagedValue } = batch;
  let bytes = 0;
  for (let at = first; at < first + argCount; at++) {
    const length = at === stagedArg ? stagedValue!.lengthBytes : argEnd[at] - argStart[at];
    if (length > LONG_VALUE_BYTES_MAX) bytes += length;
  }
  return bytes;
}
