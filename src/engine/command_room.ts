// Room for what commands need, in memory and in the log: asked for before the locks, and made between two tries.
//
// Takes no lock that its caller holds: entries are let go shard by shard, with nothing held meanwhile.
import { copiedBytes } from "../commands/value_kinds.ts";
import * as errors from "../commands/error_replies.ts";
import { BY_FREQUENCY, clockKindOf } from "../config/eviction_policies.ts";
import type { EffectLog } from "../wal/effects.ts";
import { RECORDER_CREDIT_BYTES } from "../limits.ts";
import { COUNTER, type WorkerMetrics } from "../telemetry/metrics.ts";
import { accessStamp, Evictor, NONE_SPARED, setCounting } from "../store/store.ts";
import type { Command } from "../commands/command.ts";
import type { CommandContext, Finish } from "../commands/context/context.ts";
import { effectBytes, scatteredEffectBytes } from "./effect_bytes.ts";
import { EvictionLog } from "./eviction_log.ts";
import { keyHashesOf } from "./command_keys.ts";

/** Removals of more than a thousand entries. No more, because a worker that goes idle keeps what it has reserved. */
const REMOVALS_RESERVED_BYTES = RECORDER_CREDIT_BYTES / 2;
/** Memory beside a change's own bytes: at first, and at most as a part of the limit. */
const SPARE_BYTES = 2 ** 15;
const SPARE_PART = 1 / 4;

/** For the running command of one worker. */
export class CommandRoom {
  readonly evictor: Evictor;
  /** Null without a log. */
  readonly evictionLog: EvictionLog | null;

  readonly #context: CommandContext;
  readonly #effects: EffectLog | null;
  readonly #metrics: WorkerMetrics;

  constructor(context: CommandContext, effects: EffectLog | null, metrics: WorkerMetrics) {
    this.#context = context;
    this.#effects = effects;
    this.#metrics = metrics;
    this.evictionLog = effects === null ? null : new EvictionLog(effects);
    this.evictor = new Evictor(context.store, this.evictionLog);
    context.staging.evictor = this.evictor;
  }

  /** The moment of what comes, for eviction; gives the stamp that accesses leave on entries. */
  begin(nowMs: number): number {
    const { store, services: { settings } } = this.#context;
    const { evictionPolicy, isAdmitting } = settings;
    const kind = clockKindOf(evictionPolicy, isAdmitting);
    if (kind === BY_FREQUENCY) setCounting(settings.lfuLogFactor, settings.lfuDecayMinutes, nowMs);
    this.evictor.begin(evictionPolicy, nowMs, isAdmitting);
    if (this.evictionLog !== null) {
      this.evictionLog.nowMs = nowMs;
      this.evictionLog.keptBytes = 0;
    }
    return accessStamp(kind, store.accessClock.at(nowMs), isAdmitting);
  }

  // ---- in the log -----------------------------------------------------------------------------------

  /** The most that the effects of the running command take there. */
  get logBytes(): number {
    const c = this.#context;
    return (c.isInTransaction ? scatteredEffectBytes : effectBytes)(c.batch, c.first, c.argCount);
  }

  /** What the object that it copies or moves takes there beside that. */
  copiedBytes(row: Command): number {
    const c = this.#context;
    return copiedBytes(c, row.firstKey, c.session.database);
  }

  /** A change found too little room there for what it would tell: asks for it. False: there is none. */
  admitMore(): boolean {
    const c = this.#context, effects = this.#effects!;
    const bytes = c.needsLogBytes + this.logBytes;
    c.needsLogBytes = 0;
    // Seldom: what was asked for before the locks has become too little, or is known by the handler alone.
    effects.admitBlocking(bytes, c.nowMs);
    if (!effects.isTooLong(bytes)) return true;
    c.wantedBytes = bytes;
    return this.#reclaim(0);
  }

  /**
   * Reserves log space for the removal of entries that may have to go for a large value, beside `keptBytes` for the
   * command's own effects. False: there is none, and the command is to wait before it begins; once it has, the evictor
   * can only block the worker.
   */
  admitsRemovals(keptBytes: number): boolean {
    if (this.#effects === null || !this.evictor.isOn) return true;
    return this.#effects.admitBeside(keptBytes, REMOVALS_RESERVED_BYTES, this.#context.nowMs);
  }

  // ---- in memory ------------------------------------------------------------------------------------

  /** Puts the large values among the command's arguments into blocks; false: refused, the reply is written. */
  stageArguments(row: Command): boolean {
    const c = this.#context;
    if (this.tryToStage(row)) return true;
    c.reply.mark();
    this.refuse();
    return false;
  }

  /** The same without a reply. */
  tryToStage(row: Command): boolean {
    const { staging, batch, first, argCount, nowMs } = this.#context;
    const isStaged = this.sparing(
      row,
      () => staging.stageArguments(batch, row, first, argCount, nowMs),
    );
    if (!isStaged) staging.discard();
    return isStaged;
  }

  /** Evicts from the shards of a change's keys, which are locked; `tries` counts from 0. False: nothing could go. */
  evictHeld(row: Command, tries: number): boolean {
    const { evictor } = this, c = this.#context;
    evictor.spared = this.#keysOf(row);
    let isMade = false, before = -1;
    for (const hash of keyHashesOf(c, row)) {
      const shard = c.store.shardOf(hash);
      if (shard.number === before) continue;
      before = shard.number;
      if (evictor.makeRoom(shard, tries)) isMade = true;
    }
    if (c.targetIndex !== 0 && evictor.makeRoom(c.store.shardOf(c.targetHash), tries)) {
      isMade = true;
    }
    evictor.spared = NONE_SPARED;
    return isMade;
  }

  /**
   * Makes room in all shards for a change, whose keys go only where nothing else does, and reserves it until `endChange()`;
   * `tries` counts from 0. False: there is none to make.
   */
  reclaim(row: Command, tries: number): boolean {
    // In how many pages a change has its parts is not known before: each try has more of them.
    const { limitBytes } = this.#context.store.account;
    const spareBytes = Math.min(2 ** tries * SPARE_BYTES, limitBytes * SPARE_PART);
    return this.sparing(row, () => this.#reclaim(spareBytes));
  }

  /** `make()`, for which the keys of the running command go only where nothing else does. */
  sparing(row: Command, make: () => boolean): boolean {
    this.evictor.spared = this.#keysOf(row);
    const isMade = make();
    this.evictor.spared = NONE_SPARED;
    return isMade;
  }

  /** What was reserved for a change and is left of it is free for others. */
  endChange(): void {
    this.#context.store.account.endReserve();
  }

  /** What a command reads or writes is not what has to go for it: a large hash may be most of its shard. */
  #keysOf(row: Command): readonly number[] {
    // MSET and similar commands replace all their keys.
    return row.valueArgument < 0 ? NONE_SPARED : keyHashesOf(this.#context, row);
  }

  #reclaim(spareBytes: number): boolean {
    const c = this.#context, { logBytes } = this;
    // Its own effects will need what it was granted: removals must leave that. A transaction has said so for all of them.
    if (this.evictionLog !== null && !c.isInTransaction) this.evictionLog.keptBytes = logBytes;
    const bytes = Math.max(logBytes, c.wantedBytes);
    c.wantedBytes = 0;
    const beganMs = performance.now();
    const isMade = c.staging.reclaim(c.nowMs, bytes + spareBytes, true);
    if (this.evictor.isOn) {
      const tookMs = performance.now() - beganMs;
      c.services.latencyEvents.note("eviction-cycle", tookMs, c.nowMs);
    }
    return isMade;
  }

  /** Takes the reply back: the error takes its place. */
  refuse(): void {
    this.#context.reply.rewind();
    this.#context.reply.error(errors.OUT_OF_MEMORY);
    this.#metrics.counters[COUNTER.outOfMemory]++;
  }
}

/** Resolves when the log may have room again; who waits for it asks anew. */
export function roomMade(effects: EffectLog): Promise<Finish> {
  return effects.whenRoom().then(() => () => {});
}
