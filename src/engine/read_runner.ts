// Runs read commands without a lock.
//
// A handler runs between two loads of its shard's sequence number. If that has changed, the reply
// is discarded and the handler runs again, eventually under the lock.
import type { Command } from "../commands/command.ts";
import { READ, READ_ALL } from "../commands/command_definition.ts";
import type { CommandContext } from "../commands/context/context.ts";
import { atomicReplyTooLarge } from "../protocol/error_replies.ts";
import { get } from "../commands/strings/strings.ts";
import { COMMANDS } from "../commands/table.ts";
import { KEYS_PER_GROUP, READ_TRIES_MAX } from "../limits.ts";
import type { Store } from "../store/store.ts";
import { COUNTER, type WorkerMetrics } from "../telemetry/metrics.ts";
import type { BatchAccounts } from "./batch_accounts.ts";
import type { Admission } from "./admission.ts";
import { AtomicReplyLimit } from "./atomic_reply_limit.ts";
import type { DiskTier } from "./disk/disk_tier.ts";
import { GroupLookups } from "./group_lookups.ts";
import type { HeldShards } from "./held_shards.ts";
import type { LookAhead } from "./look_ahead.ts";
import { keysOf } from "./command_keys.ts";

/**
 * The lock-free attempts to read a group of keys. There are fewer than for one key, because each
 * attempt takes longer. A read of more than KEYS_PER_GROUP keys gets only one.
 */
const READ_GROUP_TRIES_MAX = 4;
/** Attempts to read a compressed value that keeps changing, before it is read under the lock. */
const PLAIN_ROUNDS_MAX = 8;

/**
 * Reads of a batch that are validated together. All are repeated if one of their shards changed.
 * Each has one bit in an int32.
 */
const READS_PER_GROUP = Int32Array.BYTES_PER_ELEMENT * 8;

/** The outcomes of `runWhole()`: it has replied, has requested values on disk, or must be streamed. */
export const WHOLE_READ = 0;
export const WHOLE_NEEDS_DISK = 1;
export const WHOLE_TOO_LONG = 2;
type WholeOutcome = typeof WHOLE_READ | typeof WHOLE_NEEDS_DISK | typeof WHOLE_TOO_LONG;

const pause: () => void = (Atomics as { pause?: () => void }).pause ?? (() => {});

/** Runs read commands, if possible without a lock. One per worker. */
export class ReadRunner {
  /** The disk cache, or null if it is off. Set by the engine. */
  disk: DiskTier | null = null;
  #includesBegin = false;
  /** Whether the last attempt has stopped at `#limit`. */
  #isTooLong = false;
  readonly #limit: AtomicReplyLimit;
  readonly #context: CommandContext;
  readonly #store: Store;
  readonly #ahead: LookAhead;
  readonly #admission: Admission;
  readonly #accounts: BatchAccounts;
  readonly #metrics: WorkerMetrics;
  readonly #shards: HeldShards;
  readonly #lookups: GroupLookups;
  /** For each read of the running group, the number of its shard. */
  readonly #groupShard = new Int32Array(READS_PER_GROUP);
  /** For each read of the running group, its shard's sequence number before the read. */
  readonly #groupSequence = new Int32Array(READS_PER_GROUP);

  constructor(
    context: CommandContext,
    ahead: LookAhead,
    admission: Admission,
    accounts: BatchAccounts,
    metrics: WorkerMetrics,
    shards: HeldShards,
  ) {
    this.#context = context;
    this.#store = context.store;
    this.#ahead = ahead;
    this.#admission = admission;
    this.#accounts = accounts;
    this.#metrics = metrics;
    this.#shards = shards;
    this.#lookups = new GroupLookups(accounts);
    this.#limit = new AtomicReplyLimit(context);
  }

  /**
   * Runs a read and the reads that follow it, and validates them all with one Atomics operation at
   * the end. Returns the index at which to continue. The last of the commands may have set
   * `c.wait`.
   */
  run(command: Command, next: number, count: number): number {
    const c = this.#context, store = this.#store, batch = c.batch, shards = this.#groupShard;
    const begun = this.#groupSequence, hits = c.hits, misses = c.misses, first = next - 1;
    const notesLookups = this.#notesLookups(), { numberOf } = this.#ahead;
    const { out } = c.reply;
    const { version } = store.placements;
    c.reply.mark();
    c.needsLock = false;
    let group = 0, lockedReads = 0;
    for (;;) {
      const shard = store.shardOf(batch.argHash[c.first + command.firstKey]);
      const sequence = store.beginRead(shard);
      if ((sequence & 1) !== 0) {
        // The shard is being written, so this read starts a new group.
        if (group > 0) next--;
        break;
      }
      shards[group] = shard.number;
      begun[group++] = sequence;
      // A direct call, so that V8 can inline it: saves 40 of 350 ns.
      try {
        if (command.run === get) get(c);
        else command.run(c);
      } catch {
        // Torn data can make a handler throw, so run it again under the lock.
        c.needsLock = true;
      }
      if (c.needsLock) {
        lockedReads |= 1 << (group - 1);
        c.needsLock = false;
      }
      if (notesLookups) this.#lookups.note(group - 1, c);
      if (group === READS_PER_GROUP || next === count || out.isFull) break;
      const following = this.#admission.admitNext(command, numberOf, next);
      if (following === null) break;
      command = following;
      c.first = batch.commandArg[next];
      c.argCount = batch.commandArg[++next] - c.first;
    }
    if (
      group > 0 && lockedReads === 0 && !this.#isTooLarge() &&
      this.#isValid(group, version)
    ) {
      if (notesLookups) this.#lookups.countCommands(batch, numberOf, first, next, hits, misses);
      return next;
    }
    c.reply.rewind();
    c.hits = hits;
    c.misses = misses;
    // A read that has requested values may not need the lock once it has them.
    if (c.diskValues.isRequested || c.decompressedValues.isRequested) lockedReads = 0;
    if (c.diskValues.isRequested) {
      const requests = c.diskValues.takeRequests();
      if (group > 0 && this.#isValid(group, version)) c.diskValues.upcoming = requests;
    }
    if (c.decompressedValues.isRequested) {
      if (group > 0 && this.#isValid(group, version)) c.decompressedValues.decompress();
      else c.decompressedValues.clear();
    }
    const end = this.#runOneByOne(first, next, lockedReads);
    if (notesLookups) this.#lookups.countCommands(batch, numberOf, first, end, hits, misses);
    return end;
  }

  /** Validates the group's reads. `version` is that of the placements before the first. */
  #isValid(count: number, version: number): boolean {
    return this.#store.validateReads(this.#groupShard, this.#groupSequence, count) &&
      this.#store.placements.version === version;
  }

  /**
   * Runs commands `[first, next)` separately after their group failed validation. Stops after one
   * that waits, and returns the index at which to continue. `lockedReads` has one bit for each
   * command, which is set if it has already asked for the lock.
   */
  #runOneByOne(first: number, next: number, lockedReads: number): number {
    const c = this.#context, { batch } = c;
    let index = first;
    while (index < next && c.wait === null) {
      c.first = batch.commandArg[index];
      c.argCount = batch.commandArg[index + 1] - c.first;
      const command = COMMANDS.all[this.#ahead.numberOf[index]];
      const needsLock = (lockedReads & 1 << (index - first)) !== 0;
      if (!this.#readDecompressing(command, 0, 0, needsLock)) {
        c.wait = this.disk!.waitForAll(command);
        break;
      }
      this.#limitReply();
      if (this.#notesLookups()) this.#lookups.note(index - first, c);
      index++;
    }
    if (!c.decompressedValues.isEmpty) c.decompressedValues.clear();
    return index;
  }

  /**
   * Runs the read, and repeats it after decompressing any values that the handler has requested.
   * `from` and `to` are the keys of a READ_EACH command. Returns false, without a reply, if the
   * handler has requested values on disk, or the reply is too long.
   */
  #readDecompressing(command: Command, from: number, to: number, needsLock = false): boolean {
    const c = this.#context, values = c.decompressedValues, { hits, misses, count } = c;
    for (let rounds = 1;; rounds++) {
      if (command.kind === READ) this.#readOnce(command, needsLock ? 0 : READ_TRIES_MAX);
      else this.#readShards(command, from, to);
      if (!values.isRequested && !c.diskValues.isRequested && !this.#isTooLong) break;
      c.reply.rewind();
      c.hits = hits;
      c.misses = misses;
      c.count = count;
      if (c.diskValues.isRequested || this.#isTooLong) {
        if (this.#isTooLong) c.diskValues.takeRequests();
        c.releasePins();
        c.retry.clear();
        values.clear();
        return false;
      }
      values.decompress();
      // Other threads keep changing the value, so the next attempt decompresses it immediately.
      if (rounds >= PLAIN_ROUNDS_MAX) values.isImmediate = true;
    }
    values.isImmediate = false;
    return true;
  }

  #limitReply(): void {
    if (!this.#isTooLarge()) return;
    const c = this.#context;
    c.reply.rewind();
    c.reply.error(atomicReplyTooLarge(c.services.settings));
  }

  /**
   * Runs the handler without a lock. Torn data can make it throw, so it then runs again under the
   * lock, where an exception is a real fault.
   */
  #runUnlocked(command: Command): void {
    try {
      command.run(this.#context);
    } catch {
      this.#context.needsLock = true;
    }
  }

  /** Whether the replies since the mark exceed the client's output limit. */
  #isTooLarge(): boolean {
    const c = this.#context, { out } = c.reply;
    return out.isFull && out.bytesSinceMark > c.services.settings.atomicReplyBytesMax;
  }

  /** Runs a read up to `triesMax` times without the lock, and then with it. */
  #readOnce(command: Command, triesMax: number): void {
    const c = this.#context, store = this.#store, values = c.decompressedValues;
    const hash = c.batch.argHash[c.first + command.firstKey];
    const hits = c.hits, misses = c.misses;
    c.reply.mark();
    c.needsLock = false;
    for (let tries = 0; tries < triesMax; tries++) {
      const { version } = store.placements;
      const shard = store.shardOf(hash);
      const begun = store.beginRead(shard);
      if ((begun & 1) === 0) {
        this.#runUnlocked(command);
        if (store.validateKeyRead(shard, begun, version)) {
          if (!c.needsLock || values.isRequested || c.diskValues.isRequested) return;
          break;
        }
        if (values.isRequested) values.clearRequested();
        if (c.diskValues.isRequested) c.diskValues.takeRequests();
        this.#metrics.counters[COUNTER.readRetries]++;
        store.noteRetry(shard);
        c.reply.rewind();
        c.needsLock = false;
        c.hits = hits;
        c.misses = misses;
      }
      pause();
    }
    this.#metrics.counters[COUNTER.readLocks]++;
    c.reply.rewind();
    c.hits = hits;
    c.misses = misses;
    const shard = store.lockKeyRead(hash);
    c.isLocked = true;
    c.needsLock = false;
    command.run(c);
    c.isLocked = false;
    store.unlockRead(shard);
    const rest = c.afterUnlock;
    if (rest !== null) {
      c.afterUnlock = null;
      rest();
    }
  }

  /** Runs a READ_ALL command. */
  runAll(command: Command): void {
    const c = this.#context, values = c.decompressedValues, hits = c.hits, misses = c.misses;
    this.#shards.setKeys(c, command);
    if (!this.#readDecompressing(command, 0, 0)) {
      c.wait = this.disk!.waitForAll(command);
      return;
    }
    if (!values.isEmpty) values.clear();
    this.#limitReply();
    if (!this.#notesLookups()) return;
    const { count, positions } = keysOf(c, command);
    if (count === 0) return;
    this.#accounts.noteLookup(c.batch, c.first + positions[0], c.hits - hits, c.misses - misses);
  }

  /**
   * Runs a READ_EACH command atomically for all its keys, including its `begin()`. Unless it returns
   * WHOLE_READ, it leaves no part of the reply.
   */
  runWhole(command: Command, last: number): WholeOutcome {
    this.#includesBegin = true;
    try {
      if (this.runGroup(command, command.firstKey, last)) return WHOLE_READ;
      return this.#isTooLong ? WHOLE_TOO_LONG : WHOLE_NEEDS_DISK;
    } finally {
      this.#includesBegin = false;
      this.#isTooLong = false;
    }
  }

  /**
   * Runs a READ_EACH command atomically for its keys `from` to `to`. Returns false if it has
   * requested values on disk.
   */
  runGroup(command: Command, from: number, to: number): boolean {
    const c = this.#context, values = c.decompressedValues, hits = c.hits, misses = c.misses;
    if (!isLong(command, from, to)) this.#prefetch(command, from, to);
    else if (this.#notesLookups()) this.#lookups.reserve(keyCountOf(command, from, to));
    this.#shards.setRange(c, command, from, to);
    if (!this.#readDecompressing(command, from, to)) return false;
    if (this.#notesLookups()) this.#lookups.countKeys(c, command, from, to, hits, misses);
    if (!values.isEmpty) values.clear();
    return true;
  }

  /** Only the first keys of the batch were prefetched. Later ones are prefetched as they are read. */
  #prefetch(command: Command, from: number, to: number): void {
    const { batch, first } = this.#context;
    if (first + to > this.#ahead.loadedTo) this.#ahead.loadGroup(batch, command, first, from, to);
  }

  /** Reads from all of `#shards` atomically: first without their locks, and then with them. */
  #readShards(command: Command, from: number, to: number): void {
    const c = this.#context, shards = this.#shards, { hits, misses, count } = c;
    c.reply.mark();
    c.needsLock = false;
    const triesMax = isLong(command, from, to) ? 1 : READ_GROUP_TRIES_MAX;
    for (let tries = 0; tries < triesMax; tries++) {
      if (shards.beginRead()) {
        try {
          this.#runKeys(command, from, to);
        } catch {
          // Torn data can make a handler throw, so run it again under the lock.
          c.needsLock = true;
        }
        const isValid = shards.validateRead();
        if (isValid && !c.needsLock) return;
        // The compressed value is requested again under the lock, together with all other values.
        if (c.decompressedValues.isRequested) c.decompressedValues.clearRequested();
        if (c.diskValues.isRequested) c.diskValues.takeRequests();
        this.#metrics.counters[COUNTER.readRetries]++;
        c.reply.rewind();
        c.hits = hits;
        c.misses = misses;
        c.count = count;
        if (isValid) break;
        c.needsLock = false;
      }
      pause();
    }
    this.#metrics.counters[COUNTER.readLocks]++;
    shards.lockRead();
    c.isLocked = true;
    c.needsLock = false;
    this.#runKeys(command, from, to);
    c.isLocked = false;
    shards.unlockRead();
    const rest = c.afterUnlock;
    c.afterUnlock = null;
    rest?.();
  }

  /**
   * Whether lookups are counted by namespace. Reads under CLIENT NO-TOUCH, such as those of the key
   * browser, are left out, because each hit would be reported as a saved model call.
   */
  #notesLookups(): boolean {
    const { session } = this.#context;
    return this.#accounts.notesLookups && !session.isNoTouch && !session.isBrowsing;
  }

  #runKeys(command: Command, from: number, to: number): void {
    const c = this.#context;
    this.#isTooLong = false;
    if (command.kind === READ_ALL) return command.run(c);
    const count = keyCountOf(command, from, to);
    if (this.#includesBegin && command.begin!(c, count) === false) return;
    if (count > KEYS_PER_GROUP) this.#runManyKeys(command, to);
    else this.#runRange(command, from, to, 0);
  }

  /**
   * Reads all keys, KEYS_PER_GROUP at a time. Stops early if the reply is too long, or if a lock-free
   * attempt has already failed.
   */
  #runManyKeys(command: Command, last: number): void {
    const c = this.#context, values = c.decompressedValues, { firstKey, keyStep } = command;
    const step = KEYS_PER_GROUP * keyStep;
    this.#limit.begin();
    for (let from = firstKey; from <= last; from += step) {
      const to = Math.min(last, from + step - 1);
      this.#prefetch(command, from, to);
      // Decompressing all values ahead of the lock would hold a second copy of the reply.
      values.isImmediate = true;
      this.#runRange(command, from, to, (from - firstKey) / keyStep);
      values.clear();
      c.services.reportAlive();
      if (!c.isLocked && (c.needsLock || this.#shards.hasChanged)) return;
      this.#isTooLong = this.#limit.isExceeded(command, last);
      if (this.#isTooLong) return;
    }
  }

  /** `lookupIndex` is the number of the group's keys before `from`. */
  #runRange(command: Command, from: number, to: number, lookupIndex: number): void {
    const c = this.#context, notesLookups = this.#notesLookups();
    for (let key = from; key <= to && !c.needsLock; key += command.keyStep) {
      command.each!(c, key);
      if (notesLookups) this.#lookups.note(lookupIndex++, c);
    }
  }
}

function keyCountOf({ keyStep }: Command, from: number, to: number): number {
  return Math.floor((to - from) / keyStep) + 1;
}

function isLong({ keyStep }: Command, from: number, to: number): boolean {
  return to - from >= KEYS_PER_GROUP * keyStep;
}
