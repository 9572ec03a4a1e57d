// The statistics of each batch of commands: calls, errors, times, the slow log, lookups by
// namespace, and MONITOR.
//
// This is on every command's path, so it works per batch. A batch's time is divided among its
// commands, except for those that may be slow, and calls are counted by runs of the same command.
// One batch in eight is timed exactly. The others use the wall clock in ms, which still shows
// stalls.
import { toWallMs } from "../clock.ts";
import { MISS_EVENTS } from "../config/event_classes.ts";
import { COUNTED_ERROR, COUNTER, type WorkerMetrics } from "../telemetry/metrics.ts";
import type { ReplyWriter } from "../protocol/reply_writer.ts";
import { BATCH_COMMANDS_MAX, type RequestBatch } from "../protocol/request_batch.ts";
import type { Session } from "../session.ts";
import type { Command } from "../commands/command.ts";
import type { CommandContext } from "../commands/context/context.ts";
import type { Services } from "../commands/services.ts";
import { keepCommands } from "../telemetry/kept_commands.ts";
import { COMMANDS } from "../commands/table.ts";
import { ALONE_FROM, QUEUED } from "./command_numbers.ts";
import { stopwatchMs } from "../runtime/stopwatch.ts";

/**
 * If a batch takes this long, not counting commands that are expected to be slow, the worker times
 * each command of the next batch individually.
 */
const SLOW_BATCH_MS = 1;

/**
 * The number of batches after startup that are all timed. Two clock reads cost 0.2 to 0.4 µs, so
 * later only every eighth batch is timed, and it counts eight times.
 */
const ALWAYS_TIMED_BATCHES = 4096;
const BATCHES_PER_TIMING = 8;
/**
 * Hits and misses are counted by namespace in only one of this many batches, because that costs 0.3
 * µs per key. LOOKUP_SAMPLE_OFFSET selects a batch that is not timed.
 */
const BATCHES_PER_LOOKUP_SAMPLE = 32;
const LOOKUP_SAMPLE_OFFSET = 4;
/** If the slow log's threshold is lower than this, each command is timed individually. */
const FINE_SLOW_LOG_US = 1000;
/**
 * The maximum number of short scripts that are timed together. A clock read takes a tenth of a
 * short script's time.
 */
const SHORT_SCRIPTS_MAX = 16;
const SHORT_SCRIPTS_MS = 1;
const TABLE = COMMANDS.all;
/** How MONITOR and the slow log name the client of a script's commands, as in Redis. */
const SCRIPT_ADDRESS = "lua";
const SCRIPT_CLIENT = { address: "", name: "" };

type Client = Pick<Session, "address" | "name">;

export class BatchAccounts {
  /** Whether each command of the batch runs and is timed alone, instead of in a group. */
  isEach = false;
  /** Whether all commands go into the slow log, however short they are. */
  logsAll = false;
  /** Whether the batch's lookups are counted by namespace. */
  notesLookups = false;

  #batchCount = 0;
  #isTimed = false;
  #weight = 1;
  #lookupWeight = 1;
  #startMs = 0;
  #nowMs = 0;
  #wasSlow = false;
  #isMonitored = false;
  /** The total time of the batch's commands that were timed alone. */
  #aloneMs = 0;
  #aloneCount = 0;
  /** The part of `#aloneMs` spent in commands that are expected to be slow, such as INFO. */
  #expectedSlowMs = 0;
  /** The number of short scripts that have just run, and will be timed with the next command. */
  #shortScriptCount = 0;
  readonly #isAlone = new Uint8Array(BATCH_COMMANDS_MAX);
  /** For each command of the batch, 1 if it was rejected. */
  readonly #isRejected = new Uint8Array(BATCH_COMMANDS_MAX);
  #rejectedCount = 0;
  /** The index of the first command not yet considered for the slow log, or −1 initially. */
  #unloggedFrom = -1;
  /** The time at which command `#unloggedFrom` started. */
  #unloggedSinceMs = 0;
  /**
   * The running batch. `beginAlone()` sets it, with `#numberOf`, `#from` and `#running`, so that
   * `flush()` can count commands in the middle of the batch.
   */
  #batch!: RequestBatch;
  #numberOf!: Int16Array;
  /** The index of the first command that the engine was asked to run. */
  #from = 0;
  /** The index of the command that `beginAlone()` was last called for. */
  #running = 0;
  /** The index of the batch's first command that has not been counted yet. */
  #countedTo = 0;
  /** The number of commands that ran in groups and whose time is already recorded. */
  #countedGrouped = 0;
  /** The last error that a call from the running script received. */
  #scriptError: string | null = null;

  constructor(readonly services: Services, readonly metrics: WorkerMetrics) {}

  /** Call before the first command of a batch. */
  begin(nowMs: number): void {
    const batches = this.#batchCount++, { settings } = this.services;
    const isSampled = batches >= ALWAYS_TIMED_BATCHES;
    this.#isTimed = !isSampled || batches % BATCHES_PER_TIMING === 0;
    this.#weight = isSampled ? BATCHES_PER_TIMING : 1;
    this.notesLookups = !isSampled || batches % BATCHES_PER_LOOKUP_SAMPLE === LOOKUP_SAMPLE_OFFSET;
    this.#lookupWeight = isSampled ? BATCHES_PER_LOOKUP_SAMPLE : 1;
    this.#nowMs = nowMs;
    this.#isMonitored = this.metrics.monitors > 0;
    const slowUs = settings.slowLogSlowerThanUs;
    this.logsAll = slowUs === 0;
    this.isEach = this.#wasSlow || this.#isMonitored || (slowUs > 0 && slowUs < FINE_SLOW_LOG_US) ||
      (settings.eventClasses & MISS_EVENTS) !== 0;
    this.#startMs = this.#isTimed || this.logsAll ? stopwatchMs() : 0;
    this.#unloggedFrom = -1;
    this.#unloggedSinceMs = this.#startMs;
    this.#countedTo = this.#countedGrouped = 0;
    if (this.#rejectedCount > 0) {
      this.#isRejected.fill(0);
      this.#rejectedCount = 0;
    }
  }

  get lookupWeight(): number {
    return this.notesLookups ? this.#lookupWeight : 0;
  }

  /** Overrides the sampling: each of the batch's lookups counts this often for its namespace. */
  weighLookups(weight: number): void {
    this.notesLookups = weight > 0;
    this.#lookupWeight = weight;
  }

  /** Call instead of `end()` if the batch did not run. */
  cancel(): void {
    this.#batchCount--;
  }

  /** Ends a batch that was one lookup of the key in argument 1. Call it instead of `end()`. */
  endSingle(number: number, batch: RequestBatch, isHit: boolean): void {
    this.metrics.commands.count(number, 1);
    if (this.#isTimed) {
      const ns = (stopwatchMs() - this.#startMs) * 1e6;
      this.metrics.observe(ns, 1, this.#weight);
      this.metrics.commands.observe(number, ns, 1, this.#weight);
    }
    this.#wasSlow = false;
    if (this.notesLookups) this.noteLookup(batch, 1, isHit ? 1 : 0, isHit ? 0 : 1);
  }

  /**
   * Call before a command runs alone. Returns its start time. `from` is the batch's first command.
   */
  beginAlone(c: CommandContext, numberOf: Int16Array, from: number, command: number): number {
    this.#batch = c.batch;
    this.#numberOf = numberOf;
    this.#from = from;
    this.#running = command;
    if (this.#isMonitored) this.#monitorScript(c, command, TABLE[numberOf[command]]);
    // Reuses the previous command's end time, because a clock read takes as long as a short
    // command.
    if (this.#unloggedFrom === command) return this.#unloggedSinceMs;
    this.#shortScriptCount = 0;
    const nowMs = stopwatchMs();
    // Log the earlier commands now, because this command may read the slow log.
    if (this.logsAll) this.#logUpTo(c.session, c.batch, numberOf, from, command, nowMs);
    return this.#unloggedSinceMs = nowMs;
  }

  /**
   * Adds the batch's earlier commands, with their errors and lookups, to the metrics now. INFO and
   * STATS call this, also from a transaction or script. The running command must have been started
   * with `beginAlone()`.
   */
  flush(c: CommandContext, silent: ReplyWriter): void {
    const { counters } = this.metrics, from = this.#from, next = this.#running;
    counters[COUNTER.hits] += c.hits;
    counters[COUNTER.misses] += c.misses;
    c.hits = c.misses = 0;
    const groupedCount = next - from - this.#aloneCount - this.#rejectedCount;
    const groupedMs = Math.max(0, this.#unloggedSinceMs - this.#startMs - this.#aloneMs);
    this.#countCommands(
      c.session,
      this.#numberOf,
      from,
      next,
      groupedCount,
      groupedMs * 1e6 / groupedCount,
    );
    for (const reply of [c.loudReply, silent]) {
      this.#attributeErrors(reply, this.#batch, this.#numberOf);
      // The running command may hold positions in these lists, so overwrite the entries instead of
      // removing them.
      reply.out.errors.texts.fill(COUNTED_ERROR);
      reply.out.errors.firsts.fill(-1);
    }
  }

  /** Marks a command as rejected, so that it is neither timed nor put in the slow log. */
  noteRefused(command: number): void {
    this.#isRejected[command] = 1;
    this.#rejectedCount++;
  }

  /**
   * Call after a script that is known to have been fast. Returns true if the next command is a
   * script too, and both will be timed together. If this returns false, call `noteAlone()`.
   */
  noteShort(
    batch: RequestBatch,
    numberOf: Int16Array,
    command: number,
    sinceMs: number,
  ): boolean {
    const next = command + 1;
    if (
      this.isEach || this.logsAll || this.#shortScriptCount === SHORT_SCRIPTS_MAX - 1 ||
      next === batch.commandCount || numberOf[next] !== numberOf[command]
    ) return false;
    this.#shortScriptCount++;
    this.#isAlone[command] = 1;
    this.#aloneCount++;
    this.#unloggedFrom = next;
    this.#unloggedSinceMs = sinceMs;
    return true;
  }

  /**
   * Records the time of a command that ran alone. The time is divided equally among this command
   * and any short scripts just before it. If it reaches SHORT_SCRIPTS_MS and `isShort` is false, it
   * is all attributed to this command.
   */
  noteAlone(
    c: CommandContext,
    command: number,
    number: number,
    sinceMs: number,
    isShort: boolean,
  ): void {
    const nowMs = stopwatchMs(), elapsedMs = nowMs - sinceMs;
    const count = isShort || elapsedMs < SHORT_SCRIPTS_MS ? this.#shortScriptCount + 1 : 1;
    const ms = elapsedMs / count;
    this.#shortScriptCount = 0;
    this.#unloggedFrom = command + 1;
    this.#unloggedSinceMs = nowMs;
    this.#isAlone[command] = 1;
    this.#aloneCount++;
    this.#aloneMs += elapsedMs;
    if (c.argCount >= ALONE_FROM[number]) this.#expectedSlowMs += elapsedMs;
    this.metrics.observe(elapsedMs * 1e6, count, 1);
    this.metrics.commands.observe(number, ms * 1e6, count, 1);
    this.#noteSlow(c.session, c.batch, command, number, ms);
  }

  /**
   * Call before a command of a transaction or script runs. Returns its start time, or 0 if it is
   * not timed.
   */
  beginNested(c: CommandContext, command: Command): number {
    if (this.#isMonitored) this.#monitorScript(c, 0, command);
    return this.#isTimed || this.#isAlwaysTimed(c, command) ? stopwatchMs() : 0;
  }

  /**
   * Call after a command of a transaction or script has run. The command is alone in the context's
   * batch, and `reply` had `errorsBefore` errors before it.
   */
  endNested(
    c: CommandContext,
    command: Command,
    sinceMs: number,
    errorsBefore: number,
    isInScript: boolean,
  ): void {
    const { number } = command, { reply, session } = c, { errors } = reply.out;
    this.metrics.commands.count(number, 1);
    this.metrics.counters[COUNTER.commands]++;
    session.commandCount++;
    if (errors.length > errorsBefore) {
      if (isInScript) this.#scriptError = errors.texts[errorsBefore];
      this.#countErrorsOf(number, reply, errorsBefore);
    }
    if (sinceMs !== 0) {
      const ms = stopwatchMs() - sinceMs;
      const weight = this.#isAlwaysTimed(c, command) ? 1 : this.#weight;
      this.metrics.commands.observe(number, ms * 1e6, 1, weight);
      this.#logIfSlow(isInScript ? SCRIPT_CLIENT : session, c.batch, 0, number, ms);
    }
    if (this.#isMonitored) this.noteMonitored(c, 0, number, isInScript);
  }

  #isAlwaysTimed(c: CommandContext, { number }: Command): boolean {
    return this.isEach || this.logsAll || c.argCount >= ALONE_FROM[number];
  }

  /**
   * Counts a command of a transaction or script that was not allowed to run, and returns its error.
   */
  rejectNested(command: Command | null, error: string): string {
    if (command !== null) {
      this.metrics.commands.count(command.number, 1);
      this.metrics.commands.reject(command.number);
    }
    this.metrics.countErrors([error]);
    return this.#scriptError = error;
  }

  /**
   * Call after a script. If it failed with the error of one of its calls, that error is not counted
   * again.
   */
  endScript({ reply: { out: { errors } }, first }: CommandContext, errorsBefore: number): void {
    const error = this.#scriptError;
    this.#scriptError = null;
    if (errors.length === errorsBefore) return;
    // These errors were attributed to the script's last call, but belong to the script itself.
    errors.firsts.fill(first, errorsBefore);
    if (error !== null && errors.texts[errorsBefore]?.startsWith(error)) {
      errors.texts[errorsBefore] = COUNTED_ERROR;
    }
  }

  /** Counts the errors that a command has written after its wait, from index `before` on. */
  countLateErrors(number: number, reply: ReplyWriter, before: number): void {
    this.#countErrorsOf(number, reply, before);
  }

  /** Records the time of a command that continued after its batch had ended. */
  noteLate(session: Session, batch: RequestBatch, { number }: Command, ms: number): void {
    this.metrics.commands.observe(number, ms * 1e6, 1, 1);
    this.#logIfSlow(session, batch, 0, number, ms);
  }

  #countErrorsOf(number: number, { out: { errors } }: ReplyWriter, before: number): void {
    if (errors.length <= before) return;
    this.metrics.countErrors(errors.texts.slice(before));
    errors.length = before;
    this.metrics.commands.fail(number);
  }

  /** Counts a lookup of the key in argument `at`. */
  noteLookup(batch: RequestBatch, at: number, hits: number, misses: number): void {
    if (hits + misses === 0) return;
    const { bytes, argStart, argEnd } = batch, weight = this.#lookupWeight;
    this.metrics.namespaces.note(bytes, argStart[at], argEnd[at], hits * weight, misses * weight);
  }

  /** Whether `noteMonitored()` must be called for each command. */
  get isMonitored(): boolean {
    return this.#isMonitored;
  }

  /**
   * Reports a command that has run to MONITOR clients. As in Redis, the line shows the database
   * that is selected after the command.
   */
  noteMonitored(c: CommandContext, index: number, number: number, isInScript = false): void {
    const command = TABLE[number];
    if (command.has("admin") || command.has("skip_monitor")) return;
    this.#monitor(c, index, command, isInScript ? SCRIPT_ADDRESS : c.session.address);
  }

  /** Reports a script to the monitors before it runs, so that it precedes its commands. */
  #monitorScript(c: CommandContext, index: number, command: Command): void {
    if (command.has("skip_monitor")) this.#monitor(c, index, command, c.session.address);
  }

  #monitor(c: CommandContext, index: number, { definition }: Command, address: string): void {
    const client = { address, databaseNumber: c.session.databaseNumber };
    this.services.monitor.note(c.batch, index, definition.secrets, client, this.#nowMs);
  }

  /** The total time of the batch's commands that ran alone. */
  get aloneMs(): number {
    return this.#aloneMs;
  }

  /**
   * Records the calls and times of commands `[from, next)`, which have run. `wallMs` is only called
   * if the batch is not timed.
   */
  end(
    session: Session,
    batch: RequestBatch,
    numberOf: Int16Array,
    from: number,
    next: number,
    wallMs: () => number,
  ): void {
    const groupedCount = next - from - this.#aloneCount - this.#rejectedCount;
    let elapsedMs: number;
    if (this.logsAll) {
      const nowMs = stopwatchMs();
      elapsedMs = nowMs - this.#startMs;
      this.#logUpTo(session, batch, numberOf, from, next, nowMs);
    } else if (this.#isTimed) elapsedMs = stopwatchMs() - this.#startMs;
    // An untimed batch uses the wall clock, so a clock step may be reported as one slow command.
    else elapsedMs = groupedCount > 0 ? wallMs() - toWallMs(this.#nowMs) : 0;
    // After a slow batch, each command of the next one is timed. Commands that are expected to be
    // slow do not count toward that.
    this.#wasSlow = elapsedMs - this.#expectedSlowMs >= SLOW_BATCH_MS;
    const groupedMs = groupedCount > 0 ? Math.max(0, elapsedMs - this.#aloneMs) / groupedCount : 0;
    this.#countCommands(session, numberOf, from, next, groupedCount, groupedMs * 1e6);
    if (this.#wasSlow && groupedCount > 0) {
      this.#logSlowGroup(session, batch, numberOf, from, next, groupedMs);
    }
    this.#shortScriptCount = 0;
    if (this.#aloneCount > 0) {
      this.#isAlone.fill(0, from, next);
      this.#aloneCount = 0;
      this.#aloneMs = this.#expectedSlowMs = 0;
    }
  }

  /**
   * Counts the uncounted commands before `next`. `groupedCount` is the number of the batch's
   * commands that were not timed alone, and `groupedNs` is their mean time.
   */
  #countCommands(
    session: Session,
    numberOf: Int16Array,
    from: number,
    next: number,
    groupedCount: number,
    groupedNs: number,
  ): void {
    const untimed = groupedCount - this.#countedGrouped;
    if (this.#isTimed && untimed > 0) {
      this.metrics.observe(groupedNs * untimed, untimed, this.#weight);
    }
    let count = 0;
    // Pipelines repeat one command, so a whole run is counted with one update.
    for (let first = Math.max(from, this.#countedTo); first < next;) {
      const number = numberOf[first];
      let end = first + 1;
      while (end < next && numberOf[end] === number) end++;
      if (number >= 0) this.#countRun(number, first, end, groupedNs);
      if (number !== QUEUED) count += end - first;
      first = end;
    }
    this.metrics.counters[COUNTER.commands] += count;
    session.commandCount += count;
    this.#countedTo = next;
    this.#countedGrouped = groupedCount;
  }

  /** Counts the error replies of a batch, by code and by command. */
  countErrors(reply: ReplyWriter, batch: RequestBatch, numberOf: Int16Array): void {
    this.#attributeErrors(reply, batch, numberOf);
    reply.out.errors.length = 0;
  }

  #attributeErrors(reply: ReplyWriter, batch: RequestBatch, numberOf: Int16Array): void {
    const { texts, firsts } = reply.out.errors;
    this.metrics.countErrors(texts);
    for (let i = 0; i < texts.length; i++) {
      let command = firsts[i] < 0 ? -1 : batch.commandCount - 1;
      while (command >= 0 && batch.commandArg[command] !== firsts[i]) command--;
      if (command < 0 || numberOf[command] < 0) continue;
      const number = numberOf[command];
      // A write can also be refused for memory or the WAL while it runs in a group.
      const isRefused = this.#isRejected[command] !== 0 ||
        (!TABLE[number].needsLua && /^(?:OOM|MISCONF) /.test(texts[i]));
      if (isRefused) this.metrics.commands.reject(number);
      else this.metrics.commands.fail(number);
    }
  }

  /** Counts the commands `[first, end)`, which all have the command number `number`. */
  #countRun(number: number, first: number, end: number, groupedNs: number): void {
    const commands = this.metrics.commands;
    commands.count(number, end - first);
    if (!this.#isTimed) return;
    let timed = end - first;
    if (this.#aloneCount + this.#rejectedCount > 0) {
      for (let command = first; command < end; command++) {
        timed -= this.#isAlone[command] + this.#isRejected[command];
      }
    }
    if (timed > 0) commands.observe(number, groupedNs, timed, this.#weight);
  }

  /**
   * For a slow batch: reports the first command that ran in a group as having taken `groupedMs`,
   * the mean time of such commands. It enters the slow log if that exceeds the threshold.
   */
  #logSlowGroup(
    session: Session,
    batch: RequestBatch,
    numberOf: Int16Array,
    from: number,
    next: number,
    groupedMs: number,
  ): void {
    for (let i = from; i < next; i++) {
      if (this.#isAlone[i] + this.#isRejected[i] !== 0 || numberOf[i] < 0) continue;
      this.#noteSlow(session, batch, i, numberOf[i], groupedMs);
      return;
    }
  }

  #noteSlow(
    session: Session,
    batch: RequestBatch,
    command: number,
    number: number,
    ms: number,
  ): void {
    const { settings, latencyEvents } = this.services;
    if (settings.latencyThresholdMs > 0) {
      latencyEvents.note(TABLE[number].has("fast") ? "fast-command" : "command", ms, this.#nowMs);
    }
    // With `logsAll`, `#logUpTo()` has already put the commands that ran in a group into the slow
    // log.
    if (this.logsAll && this.#isAlone[command] === 0) return;
    this.#logIfSlow(session, batch, command, number, ms);
  }

  #logIfSlow(
    client: Client,
    batch: RequestBatch,
    command: number,
    number: number,
    ms: number,
  ): void {
    const slowUs = this.services.settings.slowLogSlowerThanUs;
    if (slowUs < 0 || ms * 1000 < slowUs || TABLE[number].has("skip_slowlog")) return;
    this.#addToSlowLog(client, batch, Int32Array.of(command), Int32Array.of(number), ms);
  }

  /**
   * With `logsAll`, logs the grouped commands before `next`. They may have run under one lock, so
   * they share their time equally.
   */
  #logUpTo(
    session: Session,
    batch: RequestBatch,
    numberOf: Int16Array,
    from: number,
    next: number,
    nowMs: number,
  ): void {
    const first = this.#unloggedFrom < 0 ? from : this.#unloggedFrom;
    this.#unloggedFrom = next;
    if (next <= first) return;
    const commands = new Int32Array(next - first), numbers = new Int32Array(next - first);
    let count = 0;
    for (let command = first; command < next; command++) {
      const number = numberOf[command];
      if (number < 0 || this.#isRejected[command] !== 0) continue;
      commands[count] = command;
      numbers[count++] = number;
    }
    if (count === 0) return;
    const ms = (nowMs - this.#unloggedSinceMs) / count;
    this.#addToSlowLog(session, batch, commands.subarray(0, count), numbers.subarray(0, count), ms);
  }

  /** Adds commands that took `ms` each to the slow log. */
  #addToSlowLog(
    client: Client,
    batch: RequestBatch,
    commands: Int32Array,
    numbers: Int32Array,
    ms: number,
  ): void {
    const { slowLog } = this.services, count = commands.length;
    const { counters } = this.metrics;
    counters[COUNTER.slowCommands] += count;
    counters[COUNTER.slowCommandMs] += ms * count;
    counters[COUNTER.slowCommandMsMax] = Math.max(counters[COUNTER.slowCommandMsMax], ms);
    const firstNumber = this.metrics.takeSlowLogNumbers(count);
    // Skip the entries that the rest of the batch would push out of the slow log.
    const skipped = Math.max(0, count - slowLog.entriesMax());
    if (skipped === count) return;
    slowLog.add({
      firstNumber: firstNumber + skipped,
      count: count - skipped,
      atS: Math.floor(toWallMs(this.#nowMs) / 1000),
      durationUs: Math.floor(ms * 1000),
      address: client.address,
      clientName: client.name,
      argumentsOf: keepCommands(
        batch,
        commands.subarray(skipped),
        (index) => TABLE[numbers[skipped + index]].definition.secrets,
      ),
    });
  }
}
