// Runs commands that change entries, under the locks of their keys' shards, and again when they lack something.
//
// A handler that cannot end says in the context what it lacks: memory, a value in a block, log space. What can be had
// with the lock held is had at once; for the rest the lock is released first. Within EXEC it stays held.
import type { Command } from "../commands/command.ts";
import { CHANGE } from "../commands/command_definition.ts";
import type { CommandContext } from "../commands/context/context.ts";
import { set } from "../commands/strings/strings.ts";
import {
  CHANGE_TRIES_MAX,
  CHANGES_PER_GROUP,
  EVICTION_TRIES_MAX,
  RECLAIM_TRIES_MAX,
} from "../limits.ts";
import type { RequestBatch } from "../protocol/request_batch.ts";
import { INLINE_VALUE_BYTES_MAX, type Shard, type Store } from "../store/store.ts";
import { COUNTER, type WorkerMetrics } from "../telemetry/metrics.ts";
import type { EffectLog } from "../wal/effects.ts";
import type { Admission } from "./admission.ts";
import { keysOf } from "./command_keys.ts";
import type { CommandRoom } from "./command_room.ts";
import { effectBytes } from "./effect_bytes.ts";
import type { HeldShards } from "./held_shards.ts";

// Copies, which the compiler takes as constants: those of other modules are looked up at each use.
const runSet = set, GROUP_MAX = CHANGES_PER_GROUP, { writeGroups, writesGrouped } = COUNTER;

/** Serves the clients that wait for keys which have changed. */
export interface KeyService {
  /** Whether there are such keys: `serve()` comes before their shards are unlocked. */
  readonly isDue: boolean;
  /** With these shards locked for changes, theirs among them. */
  serve(shards: HeldShards): void;
  /** Serves them later instead, with nothing locked now. */
  postpone(): void;
}

/** For the commands of one worker. */
export class ChangeRunner {
  /** Set by the engine, because it runs commands through this runner. */
  keys!: KeyService;
  /**
   * Set by `run()` and `runAll()` where the log has no space for the evictions that a change may need: nothing has changed,
   * and the command has to wait and run anew.
   */
  isStarved = false;

  readonly #context: CommandContext;
  readonly #store: Store;
  readonly #effects: EffectLog | null;
  readonly #admission: Admission;
  /** The number of each command of the batch. */
  readonly #numbers: Int16Array;
  readonly #room: CommandRoom;
  readonly #metrics: WorkerMetrics;
  readonly #shards: HeldShards;

  constructor(
    context: CommandContext,
    effects: EffectLog | null,
    admission: Admission,
    numbers: Int16Array,
    room: CommandRoom,
    metrics: WorkerMetrics,
    shards: HeldShards,
  ) {
    this.#context = context;
    this.#store = context.store;
    this.#effects = effects;
    this.#admission = admission;
    this.#numbers = numbers;
    this.#room = room;
    this.#metrics = metrics;
    this.#shards = shards;
  }

  /**
   * Runs a change of one key, and under the same lock those that follow it in the batch and are of the same shard: the
   * micro-batch. Nothing is reordered, so nobody sees a client's later write before an earlier one. Gives the number of
   * the command to go on with.
   */
  run(row: Command, next: number, count: number): number {
    const c = this.#context, store = this.#store;
    const shard = store.shardOf(c.batch.argHash[c.first + row.firstKey]);
    if (
      row.valueArgument > 0 && c.staging.isStaged(c.batch, c.first + row.valueArgument) &&
      !row.appends
    ) {
      if (this.#isToWait()) return next - 1;
      if (!this.#room.stageArguments(row)) return next;
    }
    c.clearRetry();
    store.lockChange(shard);
    c.isLocked = true;
    let group = 1;
    for (;; group++) {
      c.reply.mark();
      this.#runHandler(row);
      if (c.isOutOfMemory) {
        this.#shards.setKeys(c, row);
        this.#runAgain(row);
      }
      // What is staged stands for an argument of this command: the next one must not take it for its own.
      if (c.isOutOfMemory || !c.staging.isEmpty || this.keys.isDue) break;
      if (group === GROUP_MAX || next === count) break;
      const following = this.#following(row, next, shard);
      if (following === null) break;
      row = following;
      c.first = c.batch.commandArg[next];
      c.argCount = c.batch.commandArg[++next] - c.first;
    }
    if (this.keys.isDue) {
      this.#shards.setKeys(c, row);
      this.keys.serve(this.#shards);
    }
    c.isLocked = false;
    this.#effects?.publish();
    store.unlockChange(shard);
    this.#countGroup(group);
    if (c.isOutOfMemory) {
      // What is staged may be all that is left of a value that was received into a block.
      if (c.staging.isEmpty && this.#isToWait()) {
        c.reply.rewind();
        this.#forgetNeeds();
        this.#dropMade();
        return next - 1;
      }
      this.#shards.setKeys(c, row);
      this.#runAgain(row);
      this.#endTries();
    }
    this.#dropMade();
    return next;
  }

  /** Runs a command of kind CHANGE_EACH for its keys `from` to `to`, all at one moment. */
  runGroup(row: Command, from: number, to: number): void {
    const c = this.#context, effects = this.#effects;
    this.#shards.setRange(c, row, from, to);
    // What was reserved for the whole command may be less than what all groups of a long one need.
    effects?.admitBlocking(effectBytes(c.batch, c.first + from, to - from + 1), c.nowMs);
    this.#lock();
    for (let key = from; key <= to; key += row.keyStep) row.each!(c, key);
    this.#unlock();
    this.#countGroup(Math.floor((to - from) / row.keyStep) + 1);
  }

  /** Runs a command of kind CHANGE_ALL. */
  runAll(row: Command): void {
    const c = this.#context;
    if (this.#isToWait()) return;
    if (row.valueArgument !== 0 && !this.#room.stageArguments(row)) return;
    if (row.prepare !== undefined && !row.prepare(c)) return;
    this.#shards.setKeys(c, row);
    if (c.targetIndex !== 0) this.#shards.add(c.targetHash);
    c.reply.mark();
    c.clearRetry();
    this.#runLocked(row);
    this.#runAgain(row);
    this.#countGroup(keysOf(c, row).count);
    this.#endTries();
    this.#dropMade();
    c.targetIndex = 0;
  }

  /** Runs a change within EXEC, which holds the shards; false: it found no memory, and was refused. */
  runHeld(row: Command): boolean {
    const c = this.#context;
    c.reply.mark();
    row.run(c);
    this.#runAgain(row);
    return this.#endTries();
  }

  /**
   * The one loop that runs a change again: as long as it does not end, and what it lacks can be had. Under its shard's
   * lock that is memory alone, and the caller goes on without the lock.
   */
  #runAgain(row: Command): void {
    const c = this.#context;
    for (let helps = 0, evictions = 0; c.isOutOfMemory;) {
      if (isShortOfMemory(c)) {
        if (!this.#evict(row, evictions++)) return;
      } else {
        // Log space is not waited for with locks held.
        if (c.isLocked && (!c.isInTransaction || c.needsLogBytes !== 0)) return;
        if (helps++ === CHANGE_TRIES_MAX) return;
        if (!this.#provide(row)) return;
      }
      // The old value, which GETSET has replied, is released with the reply: a large one is in a shard that is locked.
      if (c.isLocked && !c.isInTransaction) this.#shards.within(() => c.reply.rewind());
      else c.reply.rewind();
      c.isOutOfMemory = false;
      if (c.isInTransaction) row.run(c);
      else if (c.isLocked) this.#runHandler(row);
      else this.#runLocked(row);
    }
  }

  /** Evicts entries for a change that found no memory; `tries` counts from 0. False: in vain. */
  #evict(row: Command, tries: number): boolean {
    const c = this.#context, room = this.#room;
    if (!c.isLocked || (c.isInTransaction && (tries > 0 || c.wantedBytes > 0))) {
      return tries < RECLAIM_TRIES_MAX && room.reclaim(row, tries);
    }
    if (tries === EVICTION_TRIES_MAX) return false;
    if (c.isInTransaction) return room.evictHeld(row, tries) || room.reclaim(row, tries);
    if (room.evictionLog !== null) room.evictionLog.keptBytes = room.logBytes;
    const isMade = room.evictHeld(row, tries);
    // Removals, and the commands before this one, are a group of their own: what is reserved for this one stays so.
    this.#effects?.publish();
    return isMade;
  }

  /** Makes what a change asked for beside memory; false: in vain. */
  #provide(row: Command): boolean {
    return this.#room.sparing(row, () => this.#make(row));
  }

  #make(row: Command): boolean {
    const c = this.#context, isOfOneKey = row.kind === CHANGE;
    if (c.needsBlock !== 0) {
      c.staging.discard();
      const isStaged = c.stageResult(isOfOneKey ? row.firstKey : c.needsBlock);
      c.needsBlock = 0;
      return isStaged;
    }
    if (c.prepare !== null) {
      const { prepare } = c;
      c.prepare = null;
      // What is staged for one key may be the argument itself; for several, it is a result that is made anew.
      if (!isOfOneKey) c.staging.discard();
      return prepare();
    }
    return this.#room.admitMore();
  }

  /** After the last try: an error is the reply if that one failed too. */
  #endTries(): boolean {
    this.#forgetNeeds();
    this.#room.endChange();
    if (this.#context.isOutOfMemory) this.#room.refuse();
    return !this.#context.isOutOfMemory;
  }

  /** The next command must not take them for its own. */
  #forgetNeeds(): void {
    const c = this.#context;
    c.prepare = null;
    c.needsLogBytes = 0;
    c.needsBytes = -1;
    c.needsFresh = false;
    c.needsCopyOf = 0;
  }

  /** Before entries of all shards may have to go. */
  #isToWait(): boolean {
    return this.isStarved = !this.#room.admitsRemovals(this.#room.logBytes);
  }

  #dropMade(): void {
    const c = this.#context;
    c.staging.discard();
    if (!c.plainValues.isEmpty) c.plainValues.forget();
  }

  #countGroup(changes: number): void {
    this.#metrics.counters[writeGroups]++;
    this.#metrics.counters[writesGrouped] += changes;
  }

  /** As `Admission.admitNext()`, under the lock of a shard: only a change whose key is of that shard. */
  #following(running: Command, command: number, locked: Shard): Command | null {
    const row = this.#admission.admitNext(running, this.#numbers, command);
    if (row === null) return null;
    const c = this.#context, { batch } = c, first = batch.commandArg[command];
    if ((batch.argHash[first + row.firstKey] & this.#store.shardMask) !== locked.number) {
      return null;
    }
    if (row.valueArgument > 0 && !isShort(batch, first + row.valueArgument)) return null;
    if (this.#effects === null) return row;
    const argCount = batch.commandArg[command + 1] - first;
    return this.#effects.admit(effectBytes(batch, first, argCount), c.nowMs) ? row : null;
  }

  #runHandler(row: Command): void {
    // By its name, so that the compiler can look into it.
    if (row.run === runSet) runSet(this.#context);
    else row.run(this.#context);
    this.#store.endUnloggedChange();
  }

  #runLocked(row: Command): void {
    this.#lock();
    this.#runHandler(row);
    if (this.#context.isOutOfMemory) this.#runAgain(row);
    this.#unlock();
  }

  #lock(): void {
    this.#shards.lockChange();
    this.#context.isLocked = true;
  }

  #unlock(): void {
    if (this.keys.isDue) this.keys.serve(this.#shards);
    this.#context.isLocked = false;
    this.#effects?.publish();
    this.#shards.unlockChange();
  }
}

/** Whether an argument is a value that takes the lock for a microsecond; longer ones are changes of their own. */
function isShort({ argStart, argEnd, stagedArg }: RequestBatch, at: number): boolean {
  return argEnd[at] - argStart[at] <= INLINE_VALUE_BYTES_MAX && at !== stagedArg;
}

/** Whether a change that did not end lacks memory, and nothing else that would have to be done first. */
function isShortOfMemory({ needsBlock, needsLogBytes, prepare }: CommandContext): boolean {
  return needsBlock === 0 && needsLogBytes === 0 && prepare === null;
}
