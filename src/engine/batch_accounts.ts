// What a worker notes of each batch of commands: calls, errors, times, slow ones, look-ups by namespace, and the
// lines for MONITOR; it takes no lock and changes no entry.
//
// All of it is in the way of every command, so it is done per batch: a batch's time is spread over its commands,
// but for those that may be slow, and calls are counted by runs of the same command. One batch in eight has its
// time taken exactly, the others only by the wall clock in ms, which costs half as much and shows stalls.
import { toWallMs } from "../clock.ts";
import { MISS_EVENTS } from "../config/event_classes.ts";
import { COUNTER, type WorkerMetrics } from "../telemetry/metrics.ts";
import { SLOW_BATCH_MS } from "../limits.ts";
import type { ReplyWriter } from "../protocol/reply_writer.ts";
import { BATCH_COMMANDS_MAX, type RequestBatch } from "../protocol/request_batch.ts";
import type { Session } from "../session.ts";
import type { Command } from "../commands/command.ts";
import type { CommandContext, Finish } from "../commands/context/context.ts";
import type { Services } from "../commands/services.ts";
import { keepCommands } from "../telemetry/kept_commands.ts";
import { COMMANDS } from "../commands/table.ts";

/**
 * Every batch is timed until this many were, then every eighth, which counts for eight: two looks at the clock
 * cost 0.2 to 0.4 µs.
 */
const TIMED_ALWAYS = 4096;
const TIMED_EVERY = 8;
/** The same for look-ups by namespace, in other batches than those: a key takes 0.3 µs. */
const LOOKUPS_EVERY = 32;
const LOOKUPS_PHASE = 4;
/** Below this the slow log is so fine that each command has to be timed by itself. */
const FINE_SLOW_LOG_US = 1000;
/** Short scripts that are timed together at most: a look at the clock takes a tenth of one's time. */
const SHORT_SCRIPTS_MAX = 16;
const SHORT_SCRIPTS_MS = 1;
const TABLE = COMMANDS.all;

export class BatchAccounts {
  /** Whether each command of the batch is timed by itself, and runs by itself. */
  isEach = false;
  /** Whether all commands go into the slow log, however short they are. */
  logsAll = false;
  /** Whether the batch's look-ups are counted by namespace. */
  notesLookups = false;

  #batches = 0;
  #isTimed = false;
  #weight = 1;
  #lookupWeight = 1;
  #startMs = 0;
  #nowMs = 0;
  #wasSlow = false;
  #isMonitored = false;
  /** Of the batch, those that were timed by themselves. */
  #aloneMs = 0;
  #aloneCount = 0;
  /** Scripts before the next command whose time has yet to be taken, with its own. */
  #shortCount = 0;
  readonly #isAlone = new Uint8Array(BATCH_COMMANDS_MAX);
  /** Of the batch, those that were refused before they ran. */
  readonly #isRefused = new Uint8Array(BATCH_COMMANDS_MAX);
  #refusedCount = 0;
  /** Where `logsAll`: the first command that is not in the slow log yet, −1 before the first, and when it began. */
  #unloggedFrom = -1;
  #unloggedSinceMs = 0;

  constructor(readonly services: Services, readonly metrics: WorkerMetrics) {}

  /** Before the first command of a batch; `nowMs` is its moment. */
  begin(nowMs: number): void {
    const batches = this.#batches++, { settings } = this.services;
    const isSampled = batches >= TIMED_ALWAYS;
    this.#isTimed = !isSampled || batches % TIMED_EVERY === 0;
    this.#weight = isSampled ? TIMED_EVERY : 1;
    this.notesLookups = !isSampled || batches % LOOKUPS_EVERY === LOOKUPS_PHASE;
    this.#lookupWeight = isSampled ? LOOKUPS_EVERY : 1;
    this.#nowMs = nowMs;
    this.#isMonitored = this.metrics.monitors > 0;
    const slowUs = settings.slowLogSlowerThanUs;
    this.logsAll = slowUs === 0;
    this.isEach = this.#wasSlow || this.#isMonitored || (slowUs > 0 && slowUs < FINE_SLOW_LOG_US) ||
      (settings.eventClasses & MISS_EVENTS) !== 0;
    this.#startMs = this.#isTimed || this.logsAll ? performance.now() : 0;
    this.#unloggedFrom = -1;
    this.#unloggedSinceMs = this.#startMs;
  }

  /** Instead of `end()`: the batch did not run, and comes again. */
  cancel(): void {
    this.#batches--;
  }

  /** The same for a batch of one command that cannot be slow: a look-up of argument 0, which is a key. */
  endSingle(number: number, batch: RequestBatch, isHit: boolean): void {
    this.metrics.commands.count(number, 1);
    if (this.#isTimed) {
      const ns = (performance.now() - this.#startMs) * 1e6;
      this.metrics.observe(ns, 1, this.#weight);
      this.metrics.commands.observe(number, ns, 1, this.#weight);
    }
    this.#wasSlow = false;
    if (this.notesLookups) this.noteLookup(batch, 0, isHit ? 1 : 0, isHit ? 0 : 1);
  }

  /** A command of the batch is about to run by itself, from the moment that this gives; `from` began the batch. */
  beginAlone(c: CommandContext, numberOf: Int16Array, from: number, command: number): number {
    // The end of the one before, if that ran by itself too: a look at the clock takes as long as a short command.
    if (this.#unloggedFrom === command) return this.#unloggedSinceMs;
    this.#shortCount = 0;
    const nowMs = performance.now();
    // It may ask for the slow log: those before it are in there.
    if (this.logsAll) this.#logUpTo(c.session, c.batch, numberOf, from, command, nowMs);
    return nowMs;
  }

  /** A command of the batch was refused: it has no time, and no place in the slow log. */
  noteRefused(command: number): void {
    this.#isRefused[command] = 1;
    this.#refusedCount++;
  }

  /**
   * A script of the batch that ran since `sinceMs`, and cannot have taken long. False: it is for `noteAlone()`. True: its time is
   * taken with that of the next command, which runs a script too.
   */
  noteShort(
    batch: RequestBatch,
    numberOf: Int16Array,
    command: number,
    sinceMs: number,
  ): boolean {
    const next = command + 1;
    if (
      this.isEach || this.logsAll || this.#shortCount === SHORT_SCRIPTS_MAX - 1 ||
      next === batch.commandCount || numberOf[next] !== numberOf[command]
    ) return false;
    this.#shortCount++;
    this.#isAlone[command] = 1;
    this.#aloneCount++;
    this.#unloggedFrom = next;
    this.#unloggedSinceMs = sinceMs;
    return true;
  }

  /**
   * A command of the batch that ran by itself since `sinceMs`, or with short scripts before it. Each of these has its share of
   * the time, unless that is long and this one is not `isShort`: then it has all of it.
   */
  noteAlone(
    c: CommandContext,
    command: number,
    number: number,
    sinceMs: number,
    isShort: boolean,
  ): void {
    const nowMs = performance.now(), elapsedMs = nowMs - sinceMs;
    const count = isShort || elapsedMs < SHORT_SCRIPTS_MS ? this.#shortCount + 1 : 1;
    const ms = elapsedMs / count;
    this.#shortCount = 0;
    this.#unloggedFrom = command + 1;
    this.#unloggedSinceMs = nowMs;
    this.#isAlone[command] = 1;
    this.#aloneCount++;
    this.#aloneMs += elapsedMs;
    this.metrics.observe(elapsedMs * 1e6, count, 1);
    this.metrics.commands.observe(number, ms * 1e6, count, 1);
    this.#noteSlow(c.session, c.batch, command, number, ms);
  }

  /** A queued command that EXEC has just run, alone in the context's batch, with what it replied from there on. */
  noteQueued(c: CommandContext, number: number, reply: ReplyWriter, errorsBefore: number): void {
    this.metrics.commands.count(number, 1);
    this.#countErrorsOf(number, reply, errorsBefore);
    if (this.#isMonitored) this.noteMonitored(c, 0, number);
  }

  /** For a command that parks: its end, which counts the error that it replies as the command's. */
  countingLate(parked: Promise<Finish>, number: number): Promise<Finish> {
    return parked.then((finish) => (reply) => {
      const { errors } = reply.out, before = errors.length;
      finish(reply);
      this.#countErrorsOf(number, reply, before);
    });
  }

  /** The time that such a command took, alone in `batch`, beside what was noted when it parked. */
  noteLate(session: Session, batch: RequestBatch, { number }: Command, ms: number): void {
    const { slowLogSlowerThanUs: slowUs } = this.services.settings;
    this.metrics.commands.observe(number, ms * 1e6, 1, 1);
    if (slowUs < 0 || ms * 1000 < slowUs) return;
    this.#log(session, batch, Int32Array.of(0), Int32Array.of(number), ms);
  }

  #countErrorsOf(number: number, { out: { errors } }: ReplyWriter, before: number): void {
    if (errors.length <= before) return;
    this.metrics.countErrors(errors.texts.slice(before));
    errors.length = before;
    this.metrics.commands.fail(number);
  }

  /** A look-up of the key that is argument `at` of the batch. */
  noteLookup(batch: RequestBatch, at: number, hits: number, misses: number): void {
    if (hits + misses === 0) return;
    const { bytes, argStart, argEnd } = batch, weight = this.#lookupWeight;
    this.metrics.namespaces.note(bytes, argStart[at], argEnd[at], hits * weight, misses * weight);
  }

  /** Whether somebody is to be told of each command by `noteMonitored()`. */
  get isMonitored(): boolean {
    return this.#isMonitored;
  }

  /** Tells monitors of a command that ran, in the database in which it ended, as Redis does. */
  noteMonitored(c: CommandContext, index: number, number: number): void {
    const command = TABLE[number];
    if (command.has("admin")) return;
    this.services.monitor.note(c.batch, index, command.definition.secrets, c.session, this.#nowMs);
  }

  /** What the commands of this batch that ran by themselves took so far. */
  get aloneMs(): number {
    return this.#aloneMs;
  }

  /** After the last command: those from `from` to before `next` ran. `wallMs` is asked if nothing else was timed. */
  end(
    session: Session,
    batch: RequestBatch,
    numberOf: Int16Array,
    from: number,
    next: number,
    wallMs: () => number,
  ): void {
    const restCount = next - from - this.#aloneCount - this.#refusedCount;
    let elapsedMs: number;
    if (this.logsAll) {
      const nowMs = performance.now();
      elapsedMs = nowMs - this.#startMs;
      this.#logUpTo(session, batch, numberOf, from, next, nowMs);
    } else if (this.#isTimed) elapsedMs = performance.now() - this.#startMs;
    // Where all was timed by itself there is nothing left to learn. (A step of the wall clock in these
    // microseconds would be told as one slow command.)
    else elapsedMs = restCount > 0 ? wallMs() - toWallMs(this.#nowMs) : 0;
    this.#wasSlow = elapsedMs >= SLOW_BATCH_MS;
    const restMs = restCount > 0 ? Math.max(0, elapsedMs - this.#aloneMs) / restCount : 0;
    const restNs = restMs * 1e6;
    if (this.#isTimed && restCount > 0) {
      this.metrics.observe(restNs * restCount, restCount, this.#weight);
    }
    // Pipelines repeat one command: one look at each, one store for all.
    for (let first = from; first < next;) {
      const number = numberOf[first];
      let end = first + 1;
      while (end < next && numberOf[end] === number) end++;
      if (number >= 0) this.#countRun(number, first, end, restNs);
      first = end;
    }
    if (this.#wasSlow && restCount > 0) {
      this.#noteSlowShare(session, batch, numberOf, from, next, restMs);
    }
    this.#shortCount = 0;
    if (this.#aloneCount > 0) {
      this.#isAlone.fill(0, from, next);
      this.#aloneCount = 0;
      this.#aloneMs = 0;
    }
    if (this.#refusedCount > 0) {
      this.#isRefused.fill(0, from, next);
      this.#refusedCount = 0;
    }
  }

  /** Counts the error replies of a batch, by their kinds and by their commands. */
  countErrors(reply: ReplyWriter, batch: RequestBatch, numberOf: Int16Array): void {
    const { texts, firsts } = reply.out.errors;
    this.metrics.countErrors(texts);
    for (let i = 0; i < texts.length; i++) {
      let command = batch.commandCount - 1;
      while (command >= 0 && batch.commandArg[command] !== firsts[i]) command--;
      if (command < 0 || numberOf[command] < 0) continue;
      const number = numberOf[command];
      if (isRejection(texts[i], number, batch, command)) {
        this.metrics.commands.reject(number);
      } else this.metrics.commands.fail(number);
    }
    reply.out.errors.length = 0;
  }

  /** Counts the commands from `first` to before `end`, all of one row. */
  #countRun(number: number, first: number, end: number, restNs: number): void {
    const commands = this.metrics.commands;
    commands.count(number, end - first);
    if (!this.#isTimed) return;
    let timed = end - first;
    if (this.#aloneCount + this.#refusedCount > 0) {
      for (let command = first; command < end; command++) {
        timed -= this.#isAlone[command] + this.#isRefused[command];
      }
    }
    if (timed > 0) commands.observe(number, restNs, timed, this.#weight);
  }

  /** A batch that took long without any command of it being timed: one stands for it if its share is long. */
  #noteSlowShare(
    session: Session,
    batch: RequestBatch,
    numberOf: Int16Array,
    from: number,
    next: number,
    restMs: number,
  ): void {
    for (let i = from; i < next; i++) {
      if (this.#isAlone[i] + this.#isRefused[i] !== 0 || numberOf[i] < 0) continue;
      this.#noteSlow(session, batch, i, numberOf[i], restMs);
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
    const { settings, latencyEvents } = this.services, slowUs = settings.slowLogSlowerThanUs;
    if (settings.latencyThresholdMs > 0) {
      latencyEvents.note(TABLE[number].has("fast") ? "fast-command" : "command", ms, this.#nowMs);
    }
    if (slowUs < 0 || ms * 1000 < slowUs) return;
    // Where all are logged, what ran with others is in there already.
    if (this.logsAll && this.#isAlone[command] === 0) return;
    this.#log(session, batch, Int32Array.of(command), Int32Array.of(number), ms);
  }

  /**
   * Where all commands are logged: those that ran since the last one that ran by itself, up to before `next`. They
   * are quick by their kind and may have run under one lock, so they are timed together, and each has its share.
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
      if (number < 0 || this.#isRefused[command] !== 0) continue;
      commands[count] = command;
      numbers[count++] = number;
    }
    if (count === 0) return;
    const ms = (nowMs - this.#unloggedSinceMs) / count;
    this.#log(session, batch, commands.subarray(0, count), numbers.subarray(0, count), ms);
  }

  /** Puts commands of the batch into the slow log, each of which took `ms`. */
  #log(
    session: Session,
    batch: RequestBatch,
    commands: Int32Array,
    numbers: Int32Array,
    ms: number,
  ): void {
    const { slowLog } = this.services, count = commands.length;
    this.metrics.counters[COUNTER.slowCommands] += count;
    const firstNumber = this.metrics.takeSlowLogNumbers(count);
    // Those that the others of the batch push out of the log are not kept at all.
    const skipped = Math.max(0, count - slowLog.entriesMax());
    if (skipped === count) return;
    slowLog.add({
      firstNumber: firstNumber + skipped,
      count: count - skipped,
      atS: Math.floor(toWallMs(this.#nowMs) / 1000),
      durationUs: Math.floor(ms * 1000),
      address: session.address,
      clientName: session.name,
      argumentsOf: keepCommands(
        batch,
        commands.subarray(skipped),
        (index) => TABLE[numbers[skipped + index]].definition.secrets,
      ),
    });
  }
}

/** Whether an error says that its command was not let run. */
function isRejection(text: string, number: number, batch: RequestBatch, command: number): boolean {
  return /^(?:NOAUTH|LOADING|OOM|MISCONF) /.test(text) || !isArityRight(number, batch, command);
}

function isArityRight(number: number, batch: RequestBatch, command: number): boolean {
  const count = batch.commandArg[command + 1] - batch.commandArg[command];
  return TABLE[number].hasArity(count);
}
