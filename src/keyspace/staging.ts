// Staging of large values. A block is allocated and filled without a lock, and only linked to its
// key under the lock.
//
// Methods that allocate return false or null if out of memory.
import { RECLAIM_TRIES_MAX } from "../limits.ts";
import { clearPieces, copyPieces, fillPieces } from "../bytes/piecewise_bytes.ts";
import type { RequestBatch } from "../protocol/request_batch.ts";
import {
  type Evictor,
  type KeyRange,
  LONG_VALUE_BYTES_MAX,
  NOT_NOTED,
  type PinnedBlock,
  record,
  type Shard,
  type StagedBlock,
  type Store,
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
  /** For a string that grows into a block: its old length. */
  readonly oldBytes: number;
  /** Pins on the values that the block was computed from, which show whether those have changed. */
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

  /** The total length of the staged blocks. */
  get bytes(): number {
    return this.#staged.reduce((sum, { block }) => sum + block.lengthBytes, 0);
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
    const { evictor } = this;
    return bytes === 0 || evictor === null || evictor.canFree(bytes) ||
      evictor.releaseResident(bytes);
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
      // A shorter value will be copied into the key's record, and is client memory until then.
      if (block.lengthBytes > LONG_VALUE_BYTES_MAX && !this.#charge(block, nowMs)) return false;
    } else {
      const bytes = batch.bytes.subarray(batch.argStart[at], batch.argEnd[at]);
      block = this.stage(shard, bytes.length, nowMs);
      if (block !== null) fillPieces(block, 0, bytes);
    }
    if (block === null) return false;
    this.#staged.push({ argument, block, oldBytes: 0 });
    return true;
  }

  /**
   * Stages the block of `newBytes` that a string of `oldBytes` grows into. The new bytes are `added`,
   * or zeros. The caller copies the old ones later, under the lock.
   */
  stageGrown(
    shard: Shard,
    argument: number,
    oldBytes: number,
    newBytes: number,
    added: Uint8Array | null,
    nowMs: number,
  ): boolean {
    const block = this.stage(shard, newBytes, nowMs, oldBytes);
    if (block === null) return false;
    if (added === null) clearPieces(block, oldBytes, newBytes);
    else fillPieces(block, oldBytes, added);
    this.#staged.push({ argument, block, oldBytes });
    return true;
  }

  /** Stages a copy in `shard` of the block that the key `from` holds. */
  stageCopy(from: KeyRange, shard: Shard, argument: number, nowMs: number): boolean {
    const old = this.#pinCurrent(from, nowMs);
    if (old === null) return true; // no longer a block; the command notices when it retries
    const block = this.stageComputed(shard, argument, old.lengthBytes, [old], nowMs);
    if (block !== null) copyPieces(old, block, old.lengthBytes);
    return block !== null;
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
    else this.#staged.push({ argument, block, oldBytes: 0, pins });
    return block;
  }

  /** Stages an empty block for a new value. */
  stageFresh(shard: Shard, argument: number, lengthBytes: number, nowMs: number): boolean {
    const block = this.stage(shard, lengthBytes, nowMs);
    if (block === null) return false;
    this.#staged.push({ argument, block, oldBytes: 0 });
    return true;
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
    for (const { block, pins } of this.#staged) {
      block.discard();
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
   * not repeated for a while. Resident versions of tables go last.
   */
  reclaim(
    nowMs: number,
    bytes: number,
    isReserved = false,
    neededBytes = bytes,
    keepsSpared = false,
  ): boolean {
    return this.#reclaimFromKeys(nowMs, bytes, isReserved, neededBytes, keepsSpared) ||
      this.evictor?.releaseResident(neededBytes) === true;
  }

  #reclaimFromKeys(
    nowMs: number,
    bytes: number,
    isReserved: boolean,
    neededBytes: number,
    keepsSpared: boolean,
  ): boolean {
    const { evictor } = this;
    if (evictor?.canFree(neededBytes, keepsSpared)) {
      return evictor.reclaim(bytes, isReserved);
    }
    const { usedBytes } = this.#store.account;
    if (evictor?.reclaimPending(bytes, isReserved)) return true;
    if (evictor?.pending.isInterrupted) return false;
    // `bytes` is a generous estimate, so less may be enough.
    if (this.#store.account.usedBytes < usedBytes) return true;
    // `store.compactor.reclaim()` locks every shard in turn, which would deadlock in EXEC.
    if (this.#store.isHolding) return false;
    if (nowMs < this.#reclaimAfterMs) return false;
    if (this.#store.compactor.reclaim(nowMs)) return true;
    this.#reclaimAfterMs = nowMs + RECLAIM_PAUSE_MS;
    return false;
  }

  /** Pins the key's block. Returns null if it has none. */
  #pinCurrent(key: KeyRange, nowMs: number): PinnedBlock | null {
    const store = this.#store;
    const shard = store.lockKeyRead(key.hash);
    const ref = store.find(shard, key, nowMs, NOT_NOTED);
    const pin = ref !== 0 && record.isBlock(shard, ref) ? store.pin(shard, ref) : null;
    store.unlockRead(shard);
    return pin;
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
