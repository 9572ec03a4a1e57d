// The engine's side of the disk cache: commands wait for their values, and then run again.
//
// A command that holds locks for a transaction cannot wait. Its declared keys are loaded
// beforehand, and any other value is read while the thread blocks. A key is evicted only if its
// value is lost, not if the disk is slow.

import { evictionClassOf, PROTECTED_KEY } from "../../config/eviction_classes.ts";
import type { Command } from "../../commands/command.ts";
import type { CommandContext } from "../../commands/context/context.ts";
import { DISK, Wait } from "../../commands/context/wait.ts";
import { DiskCopy } from "../../disk_cache/disk_copy.ts";
import {
  evictOnDisk,
  isBelow,
  type KeyOnDisk,
  sweepShard,
} from "../../disk_cache/reference_eviction.ts";
import type { ValueReader } from "../../disk_cache/value_reader.ts";
import { CommandCopies, type DiskActions } from "../../keyspace/disk_values.ts";
import { PLAIN_BYTES_PER_COMMAND } from "../../limits.ts";
import { DISK_UNAVAILABLE, DISK_VALUES_TOO_LARGE } from "../../protocol/error_replies.ts";
import { awaitInRuntime } from "../../runtime/runtime_work.ts";
import type { Session } from "../../session.ts";
import {
  type DiskEvictionCause,
  diskReferences,
  type KeyRange,
  record,
} from "../../store/store.ts";
import type { EffectLog } from "../../wal/effects.ts";
import type { MemoryReservation } from "../memory_reservation.ts";
import { CopyLoader } from "./copy_loader.ts";
import { Promotion } from "./promotion.ts";
import { keysNeedingValues } from "./value_needs.ts";
import { sleep } from "../../runtime/sleep.ts";

/**
 * The most times that one command waits for the same key. A key may be rewritten and move to disk
 * again during each wait, so after that the disk counts as too slow.
 */
const DISK_WAITS_MAX = 8;
/**
 * While a command waits for the disk, values for later reads in its pipeline are fetched too, up to
 * this total size.
 */
const READ_AHEAD_BYTES = 262_144;
/** A script keeps this much of the undeclared values that its earlier commands have read. */
const KEPT_BYTES_MAX = 262_144;

const SWEEP_SLICE_MS = 1;
const PAUSED_SWEEP_POLL_MS = 100;

/** Makes commands wait for their values in the disk cache. One per worker, if that cache is on. */
export class DiskTier implements DiskActions {
  readonly #context: CommandContext;
  readonly #effects: EffectLog | null;
  readonly #reservation: MemoryReservation;
  readonly #betweenBatches: (run: () => void) => void;
  readonly #loader: CopyLoader;
  readonly #promotion: Promotion;
  /**
   * The position in the batch at which this run started, as an argument index. The values that the
   * session has already read from disk belong to the command at that position.
   */
  #resumedAt = 0;
  /** The wait that `wait()` returned last. */
  #lastWait: Wait | null = null;

  /** `betweenBatches` runs a function while no command is running. */
  constructor(
    context: CommandContext,
    effects: EffectLog | null,
    room: MemoryReservation,
    reader: ValueReader,
    betweenBatches: (run: () => void) => void,
  ) {
    this.#context = context;
    this.#effects = effects;
    this.#reservation = room;
    this.#betweenBatches = betweenBatches;
    this.#loader = new CopyLoader(context, reader);
    this.#promotion = new Promotion(context, effects, room, betweenBatches);
    context.diskValues.actions = this;
  }

  promote(copy: DiskCopy, key: KeyRange): boolean {
    return this.#promotion.promote(copy, key);
  }

  detach(found: KeyOnDisk): boolean {
    return this.#promotion.detach(found);
  }

  mayShareReference(toIndex: number): boolean {
    const c = this.#context, { start, end } = c.key(toIndex);
    return diskReferences.positionOf(c.shard, c.ref) >= c.store.disk.planned &&
      evictionClassOf(c.services.settings.cacheRules, c.batch.bytes, start, end) !== PROTECTED_KEY;
  }

  // ---- the life of copies -----------------------------------------------------------------------

  /** Call before commands run, starting at the batch's argument `first`. */
  begin(first: number): void {
    this.#resumedAt = first;
  }

  /**
   * Call after commands have stopped running. Frees the values that the session has read from disk,
   * unless the command that needs them will soon run again.
   *
   * A batch that yields also frees its read-ahead values, because its client may stop reading while
   * they hold the shared budget. That repeats at most READ_AHEAD_BYTES per time slice.
   */
  end(session: Session, wait: Wait | null, hasProgressed: boolean): void {
    const { diskValues, store } = this.#context;
    store.disk.claim(0);
    diskValues.requests.length = diskValues.upcoming.length = 0;
    const isKept = wait !== null && wait.isRetry &&
      (wait === this.#lastWait || !hasProgressed && !wait.kind.isBlocked);
    if (!isKept) this.release(session);
  }

  /** Frees the values that the session has read from disk. No lock may be held. */
  release(session: Session): void {
    const { diskValues, store } = this.#context, copies = diskValues.copies.get(session);
    if (copies === undefined) return;
    diskValues.copies.delete(session);
    for (const copy of copies.values()) {
      if (copy.isUsed) store.disk.count("hits");
      if (copy.mayPromote) this.#promotion.noteRead(copy);
    }
    this.#loader.free(copies);
  }

  /** Frees the values that were read for a blocked client, which has no batch. Takes no lock. */
  releaseImmediate(): void {
    const { diskValues, session } = this.#context, copies = diskValues.copies.get(session);
    if (copies === undefined) return;
    this.#freeImmediate(copies);
    if (copies.size === 0) diskValues.copies.delete(session);
  }

  // ---- loading ----------------------------------------------------------------------------------

  /** Requests the values on disk that the loaded command may need. Its keys must be hashed. */
  requestValues(command: Command, isLocked: boolean): void {
    const c = this.#context, { store, diskValues } = c;
    for (const index of keysNeedingValues(c, command)) {
      const { hash } = c.key(index);
      const shard = isLocked ? store.shardOf(hash) : store.lockKeyRead(hash);
      const ref = c.peek(index);
      if (ref !== 0 && record.isOnDisk(shard, ref)) {
        const copy = diskValues.copyOf(c.session, shard, ref);
        if (copy === null || copy.problem !== null) diskValues.request(shard, ref);
      } else if (ref !== 0 && !c.isInTransaction) {
        // Mark the key as used, so that it is not moved to disk while the command waits for its
        // other values.
        store.noteAccess(shard, shard.slot, c.readClock);
      }
      if (!isLocked) store.unlockRead(shard);
    }
  }

  /**
   * Starts to read the requested values, and returns a wait after which the loaded command runs
   * again. No lock may be held.
   */
  wait(): Wait {
    const c = this.#context, { session, diskValues } = c;
    if (c.first !== this.#resumedAt) this.release(session);
    const copies = this.#sessionCopies(), added: DiskCopy[] = [];
    for (const found of diskValues.takeRequests()) {
      const known = copies.get(found.reference.position);
      if (known !== undefined && known.problem === null && isSame(known, found)) continue;
      const count = (copies.requestCounts.get(found.key.hash) ?? 0) + 1;
      copies.requestCounts.set(found.key.hash, count);
      if (known !== undefined) this.#evict(found, "read_failed");
      else added.push(this.#addCopy(copies, found, count > DISK_WAITS_MAX));
    }
    for (const found of diskValues.upcoming.splice(0)) {
      if (copies.has(found.reference.position)) continue;
      if (copies.bytes + found.reference.lengthBytes > READ_AHEAD_BYTES) break;
      added.push(this.#addCopy(copies, found));
    }
    const wanted = added.filter(({ refusal }) => refusal === null);
    return this.#lastWait = Wait.toRetry(DISK, this.#loader.load(copies, wanted));
  }

  /**
   * Like `wait()`, but also requests the values of the command's other keys, which its handler may
   * not have reached.
   */
  waitForAll(command: Command): Wait {
    if (!command.hasOneKey) this.requestValues(command, false);
    return this.wait();
  }

  /** Like `loadRequested()`, for the values that the next command of a transaction may need. */
  loadValues(command: Command): boolean {
    const { diskValues } = this.#context;
    this.requestValues(command, true);
    if (!diskValues.isRequested) return true;
    const copies = this.#sessionCopies();
    if (copies.immediateBytes > KEPT_BYTES_MAX) {
      this.#freeImmediate(copies);
      this.requestValues(command, true);
    }
    return this.loadRequested();
  }

  loadRequested(): boolean {
    const copies = this.#sessionCopies();
    return this.#context.diskValues.takeRequests().every((found) => {
      let copy = copies.get(found.reference.position);
      if (copy === undefined) {
        copy = this.#addCopy(copies, found);
        copies.immediate.push(copy);
        copies.immediateBytes += found.reference.lengthBytes;
        if (copy.refusal === null) this.#loader.loadNow(copies, copy);
      }
      return copy.problem === null && isSame(copy, found) || this.#evict(found, "read_failed");
    });
  }

  #freeImmediate(copies: CommandCopies): void {
    for (const copy of copies.immediate.splice(0)) {
      copies.delete(copy.reference.position);
      if (copy.refusal === DISK_VALUES_TOO_LARGE) continue;
      if (copy.isUsed) this.#context.store.disk.count("hits");
      copies.bytes -= copy.reference.lengthBytes;
      this.#loader.freeEarly(copies, copy);
    }
    copies.immediateBytes = 0;
  }

  #sessionCopies(): CommandCopies {
    const { session, diskValues } = this.#context;
    const copies = diskValues.copies.get(session) ?? new CommandCopies();
    diskValues.copies.set(session, copies);
    return copies;
  }

  /** Adds a copy, which the caller must load unless it has a refusal. */
  #addCopy(copies: CommandCopies, found: KeyOnDisk, isTooLate = false): DiskCopy {
    const copy = new DiskCopy(this.#context.store, found),
      { position, lengthBytes } = found.reference;
    copies.set(position, copy);
    if (isTooLate) copy.refusal = DISK_UNAVAILABLE;
    else if (copies.size > 2 && copies.bytes + lengthBytes > PLAIN_BYTES_PER_COMMAND) {
      copy.refusal = DISK_VALUES_TOO_LARGE;
    } else copies.bytes += lengthBytes;
    return copy;
  }

  // ---- eviction ---------------------------------------------------------------------------------

  /** Evicts the requested keys, whose values the ring has left behind. */
  evictRequested(): void {
    for (const found of this.#context.diskValues.takeRequests()) this.#evict(found, "disk_full");
  }

  /** Evicts a key whose value is on disk. Returns false if a transaction lacks the WAL space. */
  #evict(found: KeyOnDisk, cause: DiskEvictionCause): boolean {
    const { store, session, diskValues, services, nowMs, isInTransaction } = this.#context;
    const { evictor, evictionLog } = this.#reservation;
    const problem = diskValues.copies.get(session)?.get(found.reference.position)?.problem ?? null;
    while (!evictOnDisk(store, evictor, found, problem === null ? cause : "read_failed")) {
      if (!evictor.isStarved) return true;
      if (isInTransaction) return false;
      evictionLog!.awaitRoom();
    }
    if (problem === null) return true;

    if (store.disk.takeLogTurn("read", nowMs)) {
      services.log(
        "warning",
        `a value in the disk cache cannot be read (${problem}): its key was evicted; ` +
          "further failures within a minute are only counted",
      );
    }
    return true;
  }

  /** Calls `sweep()` whenever the disk cache gives up more of its oldest data. Never resolves. */
  async followTail(): Promise<never> {
    const { disk } = this.#context.store;
    for (let tail = 0;; await awaitInRuntime(this.sweep())) {
      await disk.tailAbove(tail);
      tail = disk.tail;
    }
  }

  /**
   * Evicts the keys in this worker's shards whose values are in the part of the disk cache's file
   * that is about to be reused.
   */
  async sweep(): Promise<void> {
    const { store, services } = this.#context, { disk } = store, effects = this.#effects;
    const { workerIndex, config: { workerCount }, settings } = services;
    for (const shard of store.shards.filter(({ number }) => number % workerCount === workerIndex)) {
      const { tail } = disk;
      if (disk.swept[shard.number] >= tail) continue;
      const cause = tail > disk.tailFor(disk.head + disk.valueBytesMax)
        ? "memory_full"
        : "disk_full";
      const steps = sweepShard(
        store,
        this.#reservation.evictor,
        shard,
        isBelow(tail),
        cause,
        (found) => this.#promotion.tryDetach(found),
      );
      for (let isDone = false; !isDone;) {
        let pause: Promise<unknown> | undefined;
        this.#betweenBatches(() => {
          if (settings.pauseEndsAtMs > this.#context.nowMs || effects?.rejectionReason() != null) {
            pause = sleep(PAUSED_SWEEP_POLL_MS);
          }
          const endsAtMs = performance.now() + SWEEP_SLICE_MS;
          while (pause === undefined && !isDone && performance.now() < endsAtMs) {
            const step = steps.next();
            isDone = step.done === true;
            if (step.value === true) pause = effects!.waitForSpace();
          }
        });
        await (pause ?? services.yieldToClients());
      }
      disk.swept[shard.number] = tail;
    }
  }
}

function isSame(a: KeyOnDisk, b: KeyOnDisk): boolean {
  return diskReferences.isSameReference(a.reference, b.reference);
}
