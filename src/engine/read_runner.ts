// Runs commands that only read: without lock, and again where a shard changed meanwhile.
//
// A handler runs between two looks at the sequence of its key's shard. If that moved, the reply is taken back and the
// handler runs again; after a while it runs under the lock.
import type { Command } from "../commands/command.ts";
import type { CommandContext } from "../commands/context/context.ts";
import { momentTooLarge } from "../commands/error_replies.ts";
import { get } from "../commands/strings/strings.ts";
import { COMMANDS } from "../commands/table.ts";
import {
  PLAIN_ROUNDS_MAX,
  READ_GROUP_TRIES_MAX,
  READ_TRIES_MAX,
  READS_PER_GROUP,
} from "../limits.ts";
import type { Store } from "../store/store.ts";
import { COUNTER, type WorkerMetrics } from "../telemetry/metrics.ts";
import type { BatchAccounts } from "./batch_accounts.ts";
import type { Admission } from "./admission.ts";
import { GroupLookups } from "./group_lookups.ts";
import type { HeldShards } from "./held_shards.ts";
import type { LookAhead } from "./look_ahead.ts";
import { keysOf } from "./command_keys.ts";

// Copies, which the compiler takes as constants: those of other modules are looked up at each use.
const runGet = get, GROUP_MAX = READS_PER_GROUP;

const pause: () => void = (Atomics as { pause?: () => void }).pause ?? (() => {});

/** For the commands of one worker. */
export class ReadRunner {
  readonly #context: CommandContext;
  readonly #store: Store;
  readonly #ahead: LookAhead;
  readonly #admission: Admission;
  readonly #accounts: BatchAccounts;
  readonly #metrics: WorkerMetrics;
  readonly #shards: HeldShards;
  readonly #lookups: GroupLookups;
  /** The shards of a group of reads, and their sequences as it began. */
  readonly #groupShard = new Int32Array(READS_PER_GROUP);
  readonly #groupBegun = new Int32Array(READS_PER_GROUP);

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
  }

  /**
   * Runs a read and those that follow it in the batch, and looks at the sequences of their shards once at
   * the end: one Atomics operation for the group instead of one for each. It keeps the compiler from moving
   * the plain looks before it, and x86-64 keeps the order of loads. Gives the number of the command to go on
   * with; the one before it may have parked.
   */
  run(row: Command, next: number, count: number): number {
    const c = this.#context, store = this.#store, batch = c.batch, shards = this.#groupShard;
    const begun = this.#groupBegun, hits = c.hits, misses = c.misses, first = next - 1;
    const notesLookups = this.#accounts.notesLookups, { rowOf } = this.#ahead;
    const { out } = c.reply;
    c.reply.mark();
    c.needsLock = false;
    let group = 0;
    for (;;) {
      const shard = store.shardOf(batch.argHash[c.first + row.firstKey]);
      const sequence = store.beginRead(shard);
      if ((sequence & 1) !== 0) {
        // Being changed: it begins a group of its own, and those before it are done.
        if (group > 0) next--;
        break;
      }
      shards[group] = shard.number;
      begun[group++] = sequence;
      // By its name, so that the compiler can look into it: saves 40 of 350 ns.
      try {
        if (row.run === runGet) runGet(c);
        else row.run(c);
      } catch {
        // See `#runUnlocked()`.
        c.needsLock = true;
      }
      if (notesLookups) this.#lookups.note(group - 1, c);
      if (group === GROUP_MAX || next === count || out.isFull) break;
      const following = this.#admission.admitNext(row, rowOf, next);
      if (following === null) break;
      row = following;
      c.first = batch.commandArg[next];
      c.argCount = batch.commandArg[++next] - c.first;
    }
    if (
      group > 0 && !c.needsLock && !this.#isTooLarge() && store.confirmReads(shards, begun, group)
    ) {
      if (notesLookups) this.#lookups.countCommands(batch, rowOf, first, next, hits, misses);
      return next;
    }
    c.reply.rewind();
    c.hits = hits;
    c.misses = misses;
    if (c.plainValues.isAsked) {
      if (group > 0 && store.confirmReads(shards, begun, group)) c.plainValues.expand();
      else c.plainValues.forget();
    }
    const end = this.#runOneByOne(first, next);
    if (notesLookups) this.#lookups.countCommands(batch, rowOf, first, end, hits, misses);
    return end;
  }

  /**
   * Runs commands `first` to before `next` of the batch, which were not confirmed together, or up to one that parks. Gives
   * the number of the command behind the last that ran.
   */
  #runOneByOne(first: number, next: number): number {
    const c = this.#context, { batch } = c;
    let command = first;
    while (command < next && c.parked === null) {
      c.first = batch.commandArg[command];
      c.argCount = batch.commandArg[command + 1] - c.first;
      this.#read(COMMANDS.all[this.#ahead.rowOf[command]]);
      if (this.#accounts.notesLookups) this.#lookups.note(command - first, c);
      command++;
    }
    if (!c.plainValues.isEmpty) c.plainValues.forget();
    return command;
  }

  #read(row: Command): void {
    const c = this.#context, values = c.plainValues, hits = c.hits, misses = c.misses;
    this.#readOnce(row);
    for (let rounds = 1; values.isAsked; rounds++) {
      this.#expandAsked(rounds, hits, misses);
      this.#readOnce(row);
    }
    values.isAtOnce = false;
    if (!this.#isTooLarge()) return;
    c.reply.rewind();
    c.reply.error(momentTooLarge(c.services.settings));
  }

  /** Torn data can make a handler throw. It then runs again under the lock, where an exception is a real fault. */
  #runUnlocked(row: Command): void {
    try {
      row.run(this.#context);
    } catch {
      this.#context.needsLock = true;
    }
  }

  /** Whether what was replied since the mark is more than a client may leave unread. */
  #isTooLarge(): boolean {
    const c = this.#context, { out } = c.reply;
    return out.isFull && out.bytesSinceMark > c.services.settings.momentReplyBytesMax;
  }

  /** Compressed values that a read asked for are decompressed, and its reply is taken back: it runs again. */
  #expandAsked(rounds: number, hits: number, misses: number): void {
    const c = this.#context;
    c.plainValues.expand();
    c.reply.rewind();
    c.hits = hits;
    c.misses = misses;
    // Other threads write it all the time.
    if (rounds >= PLAIN_ROUNDS_MAX) c.plainValues.isAtOnce = true;
  }

  #readOnce(row: Command): void {
    const c = this.#context, store = this.#store, values = c.plainValues;
    const shard = store.shardOf(c.batch.argHash[c.first + row.firstKey]);
    const hits = c.hits, misses = c.misses;
    c.reply.mark();
    c.needsLock = false;
    for (let tries = 0; tries < READ_TRIES_MAX; tries++) {
      const begun = store.beginRead(shard);
      if ((begun & 1) === 0) {
        this.#runUnlocked(row);
        if (store.confirmRead(shard, begun)) {
          if (!c.needsLock || values.isAsked) return;
          break;
        }
        if (values.isAsked) values.forgetAsked();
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
    store.lockReading(shard);
    c.isLocked = true;
    c.needsLock = false;
    row.run(c);
    c.isLocked = false;
    store.unlockReading(shard);
    const rest = c.afterUnlock;
    if (rest !== null) {
      c.afterUnlock = null;
      rest();
    }
  }

  /** Runs a command of kind READ_ALL. */
  runAll(row: Command): void {
    const c = this.#context, values = c.plainValues, hits = c.hits, misses = c.misses;
    this.#shards.setKeys(c, row);
    this.#readAllOnce(row);
    for (let rounds = 1; values.isAsked; rounds++) {
      this.#expandAsked(rounds, hits, misses);
      this.#readAllOnce(row);
    }
    values.isAtOnce = false;
    if (!values.isEmpty) values.forget();
    if (this.#isTooLarge()) {
      c.reply.rewind();
      c.reply.error(momentTooLarge(c.services.settings));
    }
    if (!this.#accounts.notesLookups) return;
    const { count, positions } = keysOf(c, row);
    if (count === 0) return;
    this.#accounts.noteLookup(c.batch, c.first + positions[0], c.hits - hits, c.misses - misses);
  }

  #readAllOnce(row: Command): void {
    const c = this.#context, shards = this.#shards, hits = c.hits, misses = c.misses;
    c.reply.mark();
    c.needsLock = false;
    for (let tries = 0; tries < READ_GROUP_TRIES_MAX; tries++) {
      if (shards.beginRead()) {
        this.#runUnlocked(row);
        const isWhole = shards.confirmRead();
        if (isWhole && !c.needsLock) return;
        if (c.plainValues.isAsked) c.plainValues.forgetAsked();
        this.#metrics.counters[COUNTER.readRetries]++;
        c.reply.rewind();
        c.hits = hits;
        c.misses = misses;
        if (isWhole) break;
        c.needsLock = false;
      }
      pause();
    }
    this.#metrics.counters[COUNTER.readLocks]++;
    shards.lockReading();
    c.isLocked = true;
    c.needsLock = false;
    row.run(c);
    c.isLocked = false;
    shards.unlockReading();
    const rest = c.afterUnlock;
    c.afterUnlock = null;
    rest?.();
  }

  /** Runs a command of kind READ_EACH for its keys `from` to `to`, all at one moment. */
  runGroup(row: Command, from: number, to: number): void {
    const c = this.#context, values = c.plainValues;
    const hits = c.hits, misses = c.misses, count = c.count;
    this.#runGroupOnce(row, from, to);
    for (let rounds = 1; values.isAsked; rounds++) {
      this.#expandAsked(rounds, hits, misses);
      c.count = count;
      this.#runGroupOnce(row, from, to);
    }
    if (this.#accounts.notesLookups) this.#lookups.countKeys(c, row, from, to, hits, misses);
    if (!values.isEmpty) values.forget();
  }

  #runGroupOnce(row: Command, from: number, to: number): void {
    const c = this.#context, shards = this.#shards;
    const hits = c.hits, misses = c.misses, count = c.count;
    // The first keys of the batch were loaded ahead; a long command's other groups are when their turn comes.
    if (c.first + to > this.#ahead.loadedTo) {
      this.#ahead.loadGroup(c.batch, row, c.first, from, to);
    }
    shards.setRange(c, row, from, to);
    c.reply.mark();
    c.needsLock = false;
    for (let tries = 0; tries < READ_GROUP_TRIES_MAX; tries++) {
      if (shards.beginRead()) {
        try {
          this.#eachKey(row, from, to);
        } catch {
          // See `#runUnlocked()`.
          c.needsLock = true;
        }
        const isWhole = shards.confirmRead();
        if (isWhole && !c.needsLock) return;
        // Under the lock it is asked for again, with all the others.
        if (c.plainValues.isAsked) c.plainValues.forgetAsked();
        this.#metrics.counters[COUNTER.readRetries]++;
        c.reply.rewind();
        c.hits = hits;
        c.misses = misses;
        c.count = count;
        if (isWhole) break;
        c.needsLock = false;
      }
      pause();
    }
    this.#metrics.counters[COUNTER.readLocks]++;
    shards.lockReading();
    c.isLocked = true;
    c.needsLock = false;
    this.#eachKey(row, from, to);
    c.isLocked = false;
    shards.unlockReading();
  }

  #eachKey(row: Command, from: number, to: number): void {
    const c = this.#context, notesLookups = this.#accounts.notesLookups;
    let keys = 0;
    for (let key = from; key <= to && !c.needsLock; key += row.keyStep) {
      row.each!(c, key);
      if (notesLookups) this.#lookups.note(keys++, c);
    }
  }
}
