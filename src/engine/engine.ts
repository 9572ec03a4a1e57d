// Runs every command of every protocol, in the order in which its client sent it.
//
// Each worker has one engine. Its loop loads a command into the shared context, admits it, and
// passes it to the runner for its kind, which takes the locks. The caller therefore holds no lock,
// and must not change the batch during the call. Nothing is awaited under a lock: `run()` returns a
// `Wait` instead, and the caller continues the batch later.
import { BatchAccounts } from "./batch_accounts.ts";
import { ALONE_FROM, QUEUED } from "./command_numbers.ts";
import { ChangeRunner } from "./change_runner.ts";
import { Admission } from "./admission.ts";
import { CommandFailures } from "./command_failures.ts";
import { MemoryReservation } from "./memory_reservation.ts";
import { FROM_CLIENT, QUEUEING } from "./entry_path.ts";
import type { Decision, ReadDependencies, Router } from "./router.ts";
import type { Command } from "../commands/command.ts";
import { CHANGE, CHANGE_ALL, READ, READ_ALL, UNLOCKED } from "../commands/command_definition.ts";
import { CommandContext, type KeyRules, type Runners } from "../commands/context/context.ts";
import { ReplyMemory } from "../commands/context/reply_memory.ts";
import { COALESCED, Wait, WORK } from "../commands/context/wait.ts";
import type { UnblockRequest } from "../commands/connection/client_modes.ts";
import { followSwaps } from "../commands/databases.ts";
import { execAborted, INTERNAL_ERROR, isRoutingError, NO_AUTH } from "../protocol/error_replies.ts";
import type { Services } from "../commands/services.ts";
import { DiskTier } from "./disk/disk_tier.ts";
import { HeldCommands } from "./held_commands.ts";
import { HeldShards } from "./held_shards.ts";
import { RemainingKeys } from "./remaining_keys.ts";
import { LongReader } from "./long_reads.ts";
import { LookAhead } from "./look_ahead.ts";
import { loadSearch } from "../commands/search/search_commands.ts";
import { COMMANDS } from "../commands/table.ts";
import { ScriptRunner } from "./scripts/script_runner.ts";
import { TransactionRunner } from "./transactions/runner.ts";
import { notifyMisses } from "./miss_events.ts";
import { endCaching, noteReads } from "./read_notes.ts";
import { ReadRunner, WHOLE_NEEDS_DISK, WHOLE_READ, WHOLE_TOO_LONG } from "./read_runner.ts";
import { SingleReader } from "./single_read.ts";
import { SwapBarrier } from "./swap_barrier.ts";
import { Unblocker } from "./blocking/unblocker.ts";
import { BlockedClients } from "./blocking/blocked_clients.ts";
import type { CacheRules } from "../config/cache_rules.ts";
import type { Clock } from "../clock.ts";
import type { EffectLog } from "../wal/effects.ts";
import { BATCH_TURN_MS, KEYS_PER_GROUP } from "../limits.ts";
import { COUNTER, type WorkerMetrics } from "../telemetry/metrics.ts";
import { namespaceBytes } from "../telemetry/namespace_metrics.ts";
import type { DroppingWriter, ReplyWriter } from "../protocol/reply_writer.ts";
import { RequestBatch, STYLE_TEXT } from "../protocol/request_batch.ts";
import { REPLY_ON, REPLY_SKIP, type Session } from "../session.ts";
import { NOT_NOTED, type Shard, type StagedBlock, type Store } from "../store/store.ts";
import { TOPIC } from "../process/topics.ts";
import type { WaitingWork } from "../runtime/pacing.ts";
import { CLOSE, DONE, FULL, RunResult, WAIT } from "./run_result.ts";
import { WaitingSessions } from "./waits/waiting_sessions.ts";
import { ReadRules } from "./rules/read_rules.ts";
import type { TickControl } from "./tick_control.ts";

const EXEC = COMMANDS.get("exec"), SWAPDB = COMMANDS.get("swapdb");
const TABLE = COMMANDS.all;
const NO_BYTES = new Uint8Array(0);

export class Engine implements Runners {
  /** The fast path for reading one key without a batch. */
  readonly single: SingleReader;

  readonly #result = new RunResult();
  readonly #waiting: WaitingSessions;
  readonly #context: CommandContext;
  readonly #effects: EffectLog | null;
  readonly #ahead: LookAhead;
  /** The command number of each request of the batch, or −1 if its name is unknown. */
  readonly #numberOf: Int16Array;
  readonly #accounts: BatchAccounts;
  readonly transactions: TransactionRunner;
  readonly scripts: ScriptRunner;
  readonly longReads: LongReader;
  readonly swapBarrier: SwapBarrier;
  readonly replyMemory: ReplyMemory;
  readonly #reservation: MemoryReservation;
  readonly #admission: Admission;
  readonly #failures: CommandFailures;
  /** The cluster's router, or null on a standalone server. */
  readonly #router: Router | null;
  readonly #reads: ReadRunner;
  readonly #changes: ChangeRunner;
  readonly #readRules: ReadRules;
  /** The disk cache, or null if it is off. */
  readonly disk: DiskTier | null;
  /** Blocks clients on keys, and serves them when the keys change. */
  readonly waits: Unblocker;
  /** Holds one group of the remaining keys of an MGET. Allocated lazily. */
  #remainingKeysBatch: RequestBatch | null = null;
  /** The offset at which the running command's reply starts, for `#recover()`. */
  #replyStart = 0;
  /** The number of array elements that this reply still lacks, for `#recover()`. */
  #repliesOwed = 0;
  #followedRules: CacheRules;
  /** Whether a call of `#followSettings()` is queued. */
  #isFollowDue = false;
  /** Whether the running batch has stopped between two commands, with all their replies written. */
  #hasYielded = false;
  /** Wakes the periodic tasks that a batch has given work. */
  ticks: TickControl | null = null;

  constructor(
    readonly store: Store,
    readonly services: Services,
    readonly clock: Clock,
    readonly metrics: WorkerMetrics,
    effects: EffectLog | null,
    readonly silent: DroppingWriter,
    router: Router | null = null,
  ) {
    this.#effects = effects;
    this.#followedRules = services.settings.cacheRules;
    this.swapBarrier = new SwapBarrier(services);
    this.replyMemory = new ReplyMemory(services, () => store.account.usedBytes);
    this.#ahead = new LookAhead(store);
    this.#numberOf = this.#ahead.numberOf;
    this.#accounts = new BatchAccounts(services, metrics);
    this.#context = new CommandContext(store, services, effects, this);
    this.#reservation = new MemoryReservation(this.#context, effects, metrics);
    this.#router = router;
    this.#admission = new Admission(this.#context, effects, this.#reservation, router);
    this.single = new SingleReader(store, services, this, metrics, this.#accounts, this.#admission);
    this.#failures = new CommandFailures(this.#context, metrics);
    const shards = new HeldShards(store);
    this.#reads = new ReadRunner(
      this.#context,
      this.#ahead,
      this.#admission,
      this.#accounts,
      metrics,
      shards,
    );
    this.#changes = new ChangeRunner(
      this.#context,
      effects,
      this.#admission,
      this.#numberOf,
      this.#reservation,
      metrics,
      shards,
    );
    const blocked = new BlockedClients(store, metrics.workerIndex);
    this.#waiting = new WaitingSessions(metrics, this.clock);
    this.#readRules = new ReadRules(
      this.#context,
      effects,
      this.#numberOf,
      metrics.namespaces,
      blocked,
    );
    const held = new HeldCommands(this.#context, this.#changes, this.#failures);
    this.transactions = new TransactionRunner(
      effects,
      this.#accounts,
      metrics,
      silent,
      this.#reservation,
      held,
      this.#admission,
      this.#context,
    );
    this.scripts = new ScriptRunner(
      this.#context,
      effects,
      this.#admission,
      this.#accounts,
      this.#reservation,
      held,
      metrics,
      silent,
    );
    this.longReads = new LongReader(
      this.#context,
      this.#accounts,
      () => this.#prepareBetweenBatches(),
    );
    this.disk =
      this.#reads.disk =
      this.#changes.disk =
      this.longReads.disk =
        services.diskReader === undefined
          ? null
          : new DiskTier(this.#context, effects, this.#reservation, services.diskReader, (run) => {
            this.#prepareBetweenBatches();
            run();
            this.#settle();
          });
    services.messages.listenTo(store, () => this.#context.session);
    services.bus.answer("client-unblock", (asked) => {
      const { id, isError } = asked as UnblockRequest;
      return this.#waiting.unblock(id, isError);
    });
    services.bus.answer("client-pause", () => true);
    services.bus.reader.listen(TOPIC.settings, () => this.#followSettings());
    this.waits = this.#changes.keys = new Unblocker(
      this.#context,
      effects,
      this.#reservation,
      held,
      this.#admission,
      blocked,
      silent,
      () => this.#prepareBetweenBatches(),
    );
    const { leases } = this.#context, { namespaces } = metrics;
    leases.noteComputed = (key, ms) => {
      // The proxy's only key without a namespace is its record of versions, which no model computes.
      const isRecord = this.#context.session.proxyVerb !== undefined &&
        namespaceBytes(key, 0, key.length) === 0;
      if (!isRecord) namespaces.noteComputed(key, 0, key.length, ms);
    };
    leases.noteStaleHit = (key) => namespaces.noteStaleHit(key);
    leases.noteWaiters = (key, change) => namespaces.noteWaiters(key, change);
    leases.noteAnswer = (key, hits, misses) => {
      namespaces.note(key, 0, key.length, hits, misses);
      if (hits > 0) namespaces.noteCoalesced(key);
    };
  }

  flushCounts(): void {
    this.#accounts.flush(this.#context, this.silent);
  }

  get lookupWeight(): number {
    return this.#accounts.lookupWeight;
  }

  countLookups(hits: number, misses: number): void {
    const { counters } = this.metrics;
    counters[COUNTER.hits] += hits;
    counters[COUNTER.misses] += misses;
  }

  /** Counts the errors that were written outside of a batch. */
  countErrors({ out: { errors } }: ReplyWriter): void {
    this.metrics.countErrors(errors.texts);
    errors.length = 0;
  }

  get readDependencies(): ReadDependencies | null {
    return this.#router?.reads ?? null;
  }

  get isReplica(): boolean {
    return this.#router !== null && this.#router.isReplica;
  }

  announceSettings(): void {
    const { outbox } = this.services.bus;
    this.#admission.readPause();
    if (outbox.others.length > 0) {
      void outbox.send(outbox.others, TOPIC.settings, NO_BYTES, Infinity);
    }
    if (this.#isFollowDue) return;
    this.#isFollowDue = true;
    // Deferred, because a transaction may hold locks now.
    queueMicrotask(() => {
      this.#isFollowDue = false;
      this.#followSettings();
    });
  }

  async whenWritable(): Promise<void> {
    const { messages } = this.services;
    if (messages.delaysWrites) await messages.sent();
    await this.#admission.pause.whenWritable();
  }

  #followSettings(): void {
    const { cacheRules } = this.services.settings;
    this.#admission.pause.release();
    if (cacheRules === this.#followedRules) return;
    this.#followedRules = cacheRules;
    this.#waiting.retry(({ kind }) => kind === COALESCED);
  }

  /** Runs the batch from command `from` on. The result is valid until the next call. */
  run(
    session: Session,
    batch: RequestBatch,
    from: number,
    resp: ReplyWriter,
    text: ReplyWriter,
  ): RunResult {
    const c = this.#context, count = batch.commandCount, result = this.#result;
    this.#begin(session, batch, from, resp);
    let next = from;
    while (next < count && result.outcome === DONE) {
      if (next >= this.#ahead.hashedTo) this.#ahead.passAgain(batch, next, session.database);
      const number = this.#numberOf[next];
      c.first = batch.commandArg[next];
      c.argCount = batch.commandArg[next + 1] - c.first;
      c.isText = batch.commandStyle[next] === STYLE_TEXT;
      c.reply = session.replyMode !== REPLY_ON ? this.silent : c.isText ? text : resp;
      const command = number < 0 ? null : TABLE[number];
      try {
        next = this.#runLoaded(command, next, from);
      } catch (error) {
        next = this.#recover(error, session, batch, next, resp, text);
      }
      if (session.pastWaits !== null && next > from) session.pastWaits = null;
      if (this.swapBarrier.isRaised) this.swapBarrier.lower();
      if (resp.out.isFull && result.outcome === DONE && next < count) result.outcome = FULL;
    }
    this.#end(session, batch, from, next, resp);
    const isFinished = this.#hasYielded || result.outcome !== WAIT && result.remainingKeys === null;
    this.#hasYielded = false;
    this.#router?.reads?.noteBatch(session, batch, this.#numberOf, from, next, isFinished);
    result.next = next;
    return result;
  }

  /**
   * Continues a paused MGET until it is done or the output buffer is full again. Returns a wait if
   * values must be read from disk first, and otherwise null.
   */
  resume(session: Session, left: RemainingKeys, reply: ReplyWriter): Wait | null {
    let wait: Wait | null = null;
    this.swapBarrier.beginBatch();
    this.disk?.begin(0);
    const c = this.#context,
      batch = this.#remainingKeysBatch ??= new RequestBatch(),
      { out } = reply;
    this.#enter(session, batch, reply, this.clock.nowMs());
    c.reply = reply;
    c.isText = left.isText;
    c.first = 0;
    this.#accounts.weighLookups(left.lookupWeight);
    reply.continueArray?.(left.count * left.command.repliesPerKey);
    try {
      while (left.count > 0 && !out.isFull && wait === null) {
        const count = left.load(batch, this.store, session.database);
        this.#ahead.loadedTo = 0;
        if (this.#reads.runGroup(left.command, 1, count)) this.disk?.release(session);
        else {
          left.unload(count);
          wait = this.disk!.wait();
          this.#settle();
        }
      }
    } catch (error) {
      this.#failures.report(error, left.command.name);
      this.#failures.clearContext();
      c.isLocked = false;
      // Part of the reply has been sent, so an error reply can no longer replace it.
      session.kill();
    }
    this.swapBarrier.endBatch();
    reply.continueArray?.(0);
    if (!session.isBrowsing) this.countLookups(c.hits, c.misses);
    if (out.errors.length > 0) this.countErrors(reply);
    return wait;
  }

  get writeRules(): KeyRules {
    return this.#changes.rules;
  }

  *runPart(session: Session, load: () => RequestBatch): WaitingWork<string | null> {
    const { silent } = this;
    for (;;) {
      const wait = this.#tryPart(session, load());
      if (!(wait instanceof Wait)) return wait;
      yield wait.done;
      if (wait.isRetry) continue;
      // The part's slots have moved, so it was forwarded.
      wait.finish?.(silent);
      return this.#takeSilentError();
    }
  }

  /** Admits and runs the CHANGE_ALL command in `batch`, uncounted. Returns its wait or error, or null. */
  #tryPart(session: Session, batch: RequestBatch): Decision {
    const c = this.#context;
    const { silent } = this;
    this.#begin(session, batch, 0, silent);
    const command = TABLE[this.#numberOf[0]];
    let decision: Decision = null;
    c.first = 0;
    c.argCount = batch.argCount;
    c.isText = false;
    c.reply = silent;
    silent.mark();
    this.#replyStart = silent.out.markedAt;
    try {
      decision = this.#admission.admit(command, FROM_CLIENT);
      if (decision === null) this.#changes.runAll(command);
    } catch (error) {
      this.#recover(error, session, batch, 0, silent, silent);
    }
    decision ??= c.wait ?? this.#takeSilentError();
    c.wait = null;
    this.#end(session, batch, 0, 0, silent);
    return decision;
  }

  #takeSilentError(): string | null {
    const { errors } = this.silent.out;
    const [error = null] = errors.texts;
    errors.length = 0;
    this.silent.drop();
    return error;
  }

  #begin(session: Session, batch: RequestBatch, from: number, resp: ReplyWriter): void {
    this.swapBarrier.beginBatch();
    const c = this.#context, nowMs = this.clock.nowMs(), { settings } = this.services;
    this.#accounts.begin(nowMs);
    // The proxy's fixed cycle of batches would distort a sample.
    if (session.proxyVerb !== undefined) {
      this.#accounts.weighLookups(session.proxyVerb === "read" ? 0 : 1);
    }
    resp.out.errors.running = c;
    this.silent.out.errors.running = c;
    this.#enter(session, batch, resp, nowMs);
    session.lastCommandAtMs = nowMs;
    this.#result.outcome = DONE;
    const { users } = this.services;
    if (session.permissionsVersion < users.version) {
      session.permissions = users.permissionsOf(session.user);
      session.permissionsVersion = users.version;
    }
    this.#ahead.pass(batch, from, session.database);
    this.#admission.begin();
    if (this.disk !== null) this.disk.begin(batch.commandArg[from]);
    if (session.replayAtMs) c.nowMs = Math.min(nowMs, session.replayAtMs);
    this.#readRules.begin(this.#changes.rules.rules = settings.cacheRules);
  }

  #enter(session: Session, batch: RequestBatch, reply: ReplyWriter, nowMs: number): void {
    const c = this.#context;
    followSwaps(session, this.services.settings);
    reply.useVersion(session.protocolVersion);
    c.session = session;
    c.loudReply = reply;
    c.batch = batch;
    c.nowMs = nowMs;
    c.accessClock = this.#reservation.begin(nowMs);
    c.readClock = session.isNoTouch ? NOT_NOTED : c.accessClock;
    c.hits = 0;
    c.misses = 0;
  }

  /** Prepares the context for commands that run between two batches. */
  #prepareBetweenBatches(): void {
    const c = this.#context;
    c.nowMs = this.clock.nowMs();
    this.#changes.rules.rules = this.services.settings.cacheRules;
    c.accessClock = c.readClock = this.#reservation.begin(c.nowMs);
  }

  /** Ends a batch whose commands `[from, next)` have run, and records its statistics. */
  #end(
    session: Session,
    batch: RequestBatch,
    from: number,
    next: number,
    resp: ReplyWriter,
  ): void {
    const c = this.#context, accounts = this.#accounts, { counters } = this.metrics;
    this.#admission.end();
    this.swapBarrier.endBatch();
    c.forgetPins();
    if (this.disk !== null) {
      this.disk.end(session, this.#result.outcome === WAIT ? this.#result.wait : null, next > from);
    }
    if (this.#effects !== null) this.#effects.settle();
    if (c.compressor.count !== 0) c.compressor.run();
    if (this.store.listeners.hasPendingEvents) this.store.listeners.unlocked();
    accounts.end(session, batch, this.#numberOf, from, next, this.clock.readWallMs);
    if (this.silent.out.position > 0 || this.silent.out.segments.length > 0) {
      accounts.countErrors(this.silent, batch, this.#numberOf);
      this.silent.drop();
    }
    if (next > from && this.#result.outcome !== WAIT) this.#recordLastCommand(session, next - 1);
    counters[COUNTER.batches]++;
    counters[COUNTER.batchedCommands] += next - from;
    if (resp.out.errors.length > 0) accounts.countErrors(resp, batch, this.#numberOf);
    resp.out.errors.running = null;
    this.silent.out.errors.running = null;
    if (session.proxyVerb !== "read" && !session.isBrowsing) this.countLookups(c.hits, c.misses);
    if (this.services.settings.hasSleepingTicker) this.ticks?.checkBatch(session);
  }

  /**
   * Admits the loaded command. May return a wait for the interpreter, or before EXEC or SWAPDB.
   */
  #admit(command: Command | null, isQueueing: boolean): Decision {
    const path = isQueueing && command?.isQueued ? QUEUEING : FROM_CLIENT;
    const decision = this.#admission.admit(command, path);
    if (decision !== null || command!.kind !== UNLOCKED) return decision;
    if (command === SWAPDB && !isQueueing) return this.swapBarrier.raise();
    if (!command!.needsLua) {
      return isQueueing && command === EXEC ? this.transactions.prepare(this.#context) : null;
    }
    const loading = this.#loadForScripts();
    return loading === null ? null : Wait.toRetry(WORK, loading);
  }

  /** Does the work that would delay this worker's first script. */
  async preloadScripts(): Promise<void> {
    await this.scripts.prepare();
    await this.services.yieldToClients();
    this.scripts.warmUp();
    await this.#loadForScripts();
  }

  /**
   * Loads the code that scripts may call, because a running script cannot wait for it. Returns null
   * if it is loaded.
   */
  #loadForScripts(): Promise<void> | null {
    const c = this.#context;
    return this.scripts.prepare() ?? (c.store.searches.isEmpty ? null : loadSearch(c));
  }

  /**
   * Runs, queues, forwards or rejects the loaded command, which is number `index` of the batch that
   * began at `from`. Commands that follow it may run in the same group. Returns the index of the
   * command to continue with.
   */
  #runLoaded(command: Command | null, index: number, from: number): number {
    const c = this.#context, { session } = c, { replyMode, transaction } = session;
    if (session.forwardedReplies !== null) return this.#finishForwarded(command!, index);
    const isQueueing = transaction !== null && transaction.isOpen;
    let decision = this.#admit(command, isQueueing);
    if (this.#readRules.isActive) decision ??= this.#readRules.check(command!, index);
    if (decision !== null && typeof decision !== "string" && decision.isRetry) {
      this.#startWait(decision, command!);
      return index;
    }
    const isSameLevel = session.consistency === null || session.consistency.step();
    if (replyMode === REPLY_SKIP) session.replyMode = REPLY_ON;
    let next = index + 1;
    if (typeof decision === "string") this.#reject(command, index, decision, isQueueing);
    else if (decision !== null) this.#startWait(decision, command!);
    else if (isQueueing && command!.isQueued) this.#queue(command!, index);
    else next = this.#runAdmitted(command!, index, from, replyMode, isSameLevel);
    if (session.tracking !== null && next > index) endCaching(c, command);
    return next;
  }

  /** Replies to a command that was admitted and forwarded together with an earlier one. */
  #finishForwarded(command: Command, index: number): number {
    const c = this.#context;
    c.session.consistency?.step();
    this.#router!.writeForwardedReply(c, command);
    if (c.session.isClosing) this.#result.outcome = CLOSE;
    return index + 1;
  }

  #runAdmitted(
    command: Command,
    index: number,
    from: number,
    replyMode: number,
    isSameLevel: boolean,
  ): number {
    const c = this.#context, accounts = this.#accounts, { session, reply, misses } = c;
    const isAlone = accounts.isEach || c.argCount >= ALONE_FROM[command.number];
    const kind = command.kindFor(c.argCount);
    const aloneAtMs = isAlone ? accounts.beginAlone(c, this.#numberOf, from, index) : 0;
    if (session.tracking !== null) noteReads(c, command);
    // CLIENT REPLY SKIP and tracking work per command, so such commands are not grouped.
    const isGroup = isSameLevel && !isAlone && session.tracking === null &&
      replyMode !== REPLY_SKIP && this.#admission.allowsGroups;
    let next = index + 1;
    const groupEnd = !isGroup
      ? next
      : this.#readRules.isActive
      ? this.#readRules.groupEnd(next)
      : c.batch.commandCount;
    if (kind === READ) next = this.#reads.run(command, next, groupEnd);
    else if (kind === CHANGE) next = this.#changes.run(command, next, groupEnd);
    else {
      reply.mark();
      this.#replyStart = reply.out.markedAt;
      this.#repliesOwed = 0;
      if (kind === UNLOCKED) this.#runUnlocked(command, index);
      else if (kind === CHANGE_ALL) this.#changes.runAll(command);
      else if (kind === READ_ALL) this.#reads.runAll(command);
      else this.#runEachKey(command);
      if (session.isClosing && kind === UNLOCKED) this.#result.outcome = CLOSE;
    }
    const { wait } = c;
    if (wait !== null) {
      if (!wait.isRetry) this.#startWait(wait, TABLE[this.#numberOf[next - 1]]);
      else {
        // If a group of commands has run, `next` is already the command that waits.
        if (kind !== CHANGE && kind !== READ) next = index;
        session.replyMode = replyMode;
        this.#startWait(wait, TABLE[this.#numberOf[next]]);
        return next;
      }
    }
    if (isAlone) {
      const isShort = command.needsLua && this.scripts.takeShort();
      if (!isShort || !accounts.noteShort(c.batch, this.#numberOf, index, aloneAtMs)) {
        accounts.noteAlone(c, next - 1, command.number, aloneAtMs, isShort);
      }
      if (c.misses > misses) notifyMisses(c, command);
      if (accounts.isMonitored) accounts.noteMonitored(c, next - 1, command.number);
      const isOver = this.#result.outcome !== DONE || next === c.batch.commandCount;
      if (!isOver && this.#mustYield(reply)) {
        this.#hasYielded = true;
        this.#startWait(Wait.forReply(WORK, this.services.yieldToClients()), command);
      }
    }
    return next;
  }

  #runUnlocked(command: Command, index: number): void {
    const c = this.#context, { session } = c, { database } = session;
    // Set before the handler runs, because CLIENT INFO and CLIENT LIST show their own name.
    session.lastCommand = command.name;
    command.run(c);
    // After SELECT, hash the remaining keys again, because a key's hash includes its database.
    if (session.database !== database) this.#ahead.hashedTo = index + 1;
  }

  /**
   * Handles an exception from command `index` of the batch, or from a later one in its group.
   * Completed changes stay and are logged. Returns the index of the command to continue with.
   */
  #recover(
    error: unknown,
    session: Session,
    batch: RequestBatch,
    index: number,
    resp: ReplyWriter,
    text: ReplyWriter,
  ): number {
    const c = this.#context;
    if (c.batch === batch) { while (batch.commandArg[index] < c.first) index++; }
    const command = TABLE[this.#numberOf[index]] as Command | undefined;
    this.#failures.report(error, command?.name ?? "(unknown)");
    this.#effects?.publish();
    this.#reservation.endAtomic();
    this.#reservation.pendingWaits.end(false);
    this.store.releaseWriteLocks();
    this.services.searches.endAtomic();
    this.waits.postpone();
    c.session = session;
    c.batch = batch;
    c.first = batch.commandArg[index];
    c.isLocked = c.isInTransaction = false;
    c.isInScript = false;
    c.script.fieldsets = null;
    const reply = c.reply = c.reply === this.silent
      ? this.silent
      : batch.commandStyle[index] === STYLE_TEXT
      ? text
      : resp;
    this.#failures.clearContext();
    if (command === EXEC) this.transactions.queue.end(session);
    const kind = command?.kindFor(batch.commandArg[index + 1] - c.first);
    const isSingle = kind === READ || kind === CHANGE;
    if (c.wait?.isRetry) c.wait = null;
    if (c.wait !== null) this.#startWait(c.wait, command!);
    else if (isSingle || reply.out.markedAt === this.#replyStart) reply.error(INTERNAL_ERROR);
    else if (this.#repliesOwed > 0) {
      for (let i = 0; i < this.#repliesOwed; i++) reply.error(INTERNAL_ERROR);
    } else {
      // The start of the reply cannot be taken back, and the client could not parse what follows.
      session.isClosing = true;
      this.#result.outcome = CLOSE;
    }
    return index + 1;
  }

  /** Stops the batch, because the loaded command waits. */
  #startWait(wait: Wait, command: Command): void {
    const c = this.#context, { session, reply } = c, result = this.#result;
    c.wait = null;
    wait.onFailure = (error) => {
      // Close the connection if the command would run again, because it would fail again.
      if (wait.isRetry) session.isClosing = true;
      return this.#failures.reportLate(error, command.name);
    };
    result.outcome = WAIT;
    result.wait = wait;
    session.lastCommand = command.name;
    result.writeReply = () => {
      if (wait.finish === null) return;
      const errorsBefore = reply.out.errors.length;
      reply.useVersion(session.protocolVersion);
      this.#failures.guard(wait.finish, reply, command.name, session);
      // `result` keeps this wait alive until the next one, and `finish` may hold a large result.
      wait.finish = null;
      this.#accounts.countLateErrors(command.number, reply, errorsBefore);
      this.silent.drop();
    };
    this.#waiting.add(session, wait, command);
  }

  #queue(command: Command, index: number): void {
    const c = this.#context, { queue } = this.transactions;
    if (queue.add(c, index, command)) {
      this.#numberOf[index] = QUEUED;
      c.session.lastCommand = command.name;
    } else queue.abort(c.session);
  }

  /** Replies with the error that rejects the loaded command. An open transaction is aborted. */
  #reject(command: Command | null, index: number, error: string, isQueueing: boolean): void {
    const c = this.#context, { queue } = this.transactions;
    if (command !== null) this.#accounts.noteRefused(index);
    if (command === EXEC && !EXEC.hasArity(c.argCount)) {
      queue.refuseExec(c, EXEC.name);
      return;
    }
    c.reply.error(command === EXEC && error === NO_AUTH ? execAborted(error) : error);
    if (command === EXEC && isRoutingError(error)) queue.end(c.session);
    else if (isQueueing) queue.abort(c.session);
  }

  /**
   * Whether the rest of the batch must wait, because its time slice is used up or its replies
   * exceed the output limit.
   */
  #mustYield({ out }: ReplyWriter): boolean {
    return this.#accounts.aloneMs >= BATCH_TURN_MS ||
      out.segmentBytes > this.services.settings.clientOutputBytesMax;
  }

  /**
   * Call before `stageOpenBulk()`. Returns a promise if the upload should wait while deleted or
   * flushed keys are freed for it.
   */
  prepareUpload(bytes: number): Promise<void> | null {
    return this.#reservation.pendingWaits.beforeUpload(bytes);
  }

  /**
   * Allocates a block for the large value that is arriving at the end of the batch. Returns null if
   * the command cannot take a block or memory is short. The value is then received into the read
   * buffer.
   */
  stageOpenBulk(session: Session, batch: RequestBatch): StagedBlock | null {
    const first = batch.argCount, command = COMMANDS.resolve(batch, first, 1);
    if (command === null || !session.isAuthenticated) return null;
    if (command.kind !== CHANGE || command.firstKey !== 1 || command.appends) return null;
    const permissions = session.permissions;
    if (permissions !== null && !permissions.mayChange(command.name, batch, first + 1)) return null;
    if (command.valueArgument !== batch.openBulkArgument) return null;
    const keyStart = batch.argStart[first + 1], keyEnd = batch.argEnd[first + 1];
    if (keyEnd - keyStart > this.services.config.keyBytesMax) return null;
    const shard = this.store.shardOf(
      this.store.hash(batch.view, keyStart, keyEnd, session.database),
    );
    // Do not evict while the disk thread keeps up, because that thread frees the memory.
    const canEvict = () =>
      !this.#isPaused && this.store.disk.readyUntilMs <= this.clock.nowMs() &&
      this.#reservation.admitsRemovals(0);
    return this.#context.staging.receive(shard, batch.openBulkBytes, canEvict);
  }

  /** Whether CLIENT PAUSE forbids any change to the data. */
  get #isPaused(): boolean {
    return this.services.settings.pauseEndsAtMs > this.clock.nowMs();
  }

  /** Ends the waits of clients that must be redirected after a failover or a slot migration. */
  followCluster(): void {
    const hasChanged = this.#router?.redirectClients(this.waits.clients);
    this.#admission.pause.release();
    if (hasChanged) this.#waiting.retry(({ kind }) => kind.isBlocked);
  }

  /**
   * Call when a waiting client has disconnected or half-closed its socket. The session may be
   * closing afterwards.
   */
  endInput(session: Session): void {
    this.#waiting.endInput(session);
  }

  /**
   * Cancels the wait of a closed session, and releases its transaction, watches, subscriptions and
   * leases.
   */
  forget(session: Session): void {
    this.#waiting.cancel(session);
    this.replyMemory.forget(session);
    this.disk?.release(session);
    this.services.settings.setReplay(session, 0);
    this.#context.leases.forget(session);
    this.services.messages.forget(session);
    this.transactions.queue.end(session);
  }

  /** Records the name that CLIENT LIST shows. */
  #recordLastCommand(session: Session, index: number): void {
    const number = this.#numberOf[index];
    if (number !== QUEUED) session.lastCommand = number < 0 ? "" : TABLE[number].name;
  }

  /**
   * Runs background eviction on one shard, between batches. Returns whether there is more to do.
   */
  makeRoomAhead(shard: Shard): boolean {
    this.#reservation.begin(this.clock.nowMs());
    // Freeing changes no key, so it goes on where eviction must not, as on a replica.
    if (this.#effects?.rejectionReason() != null || this.#isPaused) {
      return this.store.compactor.freeBriefly(shard);
    }
    const isMore = this.#reservation.evictor.runBackgroundStep(shard);
    this.#settle();
    return isMore;
  }

  /** Ends work outside a batch that may have changed keys. */
  #settle(): void {
    this.#effects?.settle();
    if (this.store.listeners.hasPendingEvents) this.store.listeners.unlocked();
  }

  /**
   * Evicts until this many bytes are free, if the policy allows it. Used for keys that arrive by
   * slot migration.
   */
  makeRoom(bytes: number): void {
    this.#reservation.begin(this.clock.nowMs());
    if (this.#effects?.rejectionReason() != null || !this.#reservation.admitsRemovals(0)) return;
    this.#reservation.evictor.ensureFreeForValue(bytes);
    this.#settle();
  }

  /** Pauses an MGET, and saves its keys from argument `from` on for `resume()`. */
  #pause(command: Command, from: number, last: number): void {
    const c = this.#context;
    this.#result.remainingKeys = new RemainingKeys(c, command, from, last);
    this.#result.outcome = FULL;
    c.reply.continueArray?.(0);
  }

  /**
   * Runs a READ_EACH command atomically, or makes it wait for the disk. Returns false if its reply is
   * too long for that, so that it has yet to run in groups.
   */
  #runWhole(command: Command, last: number, readsDisk: boolean): boolean {
    const c = this.#context;
    let outcome = this.#reads.runWhole(command, last);
    // EXISTS has found keys that are about to be evicted.
    while (outcome === WHOLE_NEEDS_DISK && !readsDisk) {
      this.disk!.evictRequested();
      outcome = this.#reads.runWhole(command, last);
    }
    if (outcome === WHOLE_READ) {
      command.run(c);
      return true;
    }
    // Groups wait for the disk one by one, unless the client's replies cannot be paused.
    if (outcome === WHOLE_TOO_LONG && readsDisk && c.reply.out.fullBytes === Infinity) {
      this.disk!.requestValues(command, false);
    }
    if (c.diskValues.isRequested) c.wait = this.disk!.wait();
    return c.wait !== null;
  }

  /** Runs a READ_EACH command. */
  #runEachKey(command: Command): void {
    const c = this.#context;
    const last = command.lastKeyIn(c.argCount), { repliesPerKey } = command;
    c.count = 0;
    const readsDisk = this.disk !== null && command.definition.group === "string";
    if (this.#runWhole(command, last, readsDisk)) return;
    if (command.begin!(c, Math.floor((last - command.firstKey) / command.keyStep) + 1) === false) {
      return;
    }
    const step = KEYS_PER_GROUP * command.keyStep;
    for (let from = command.firstKey; from <= last; from += step) {
      const to = Math.min(last, from + step - 1);
      this.#repliesOwed = (Math.floor((last - from) / command.keyStep) + 1) * repliesPerKey;
      while (!this.#reads.runGroup(command, from, to)) {
        if (c.reply.out.fullBytes !== Infinity) return this.#pause(command, from, last);
        // The command cannot wait for the disk, because part of its reply has been written.
        this.disk!.loadRequested();
      }
      // Only MGET replies before its last key, so only it can fill the output buffer here.
      if (c.reply.out.isFull && to < last) return this.#pause(command, from + step, last);
      // This client's replies cannot be paused, so stop before gigabytes are buffered.
      if (c.reply.out.segmentBytes > this.services.settings.clientOutputBytesMax) {
        const keys = Math.floor((last - to) / command.keyStep);
        for (let i = keys * repliesPerKey; i > 0; i--) c.reply.nil();
        break;
      }
    }
    command.run(c);
  }
}
