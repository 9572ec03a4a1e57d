// The one choke-point: every command of every protocol runs here, in the order in which its client sent it.
//
// The loop loads a command, has it checked, and gives it to the runner of its kind, which takes the locks that it needs.
// Nothing is awaited while a lock is held: what a command has to wait for parks its connection before it runs.
import { BatchAccounts } from "./batch_accounts.ts";
import { ALONE_FROM } from "./command_numbers.ts";
import { ChangeRunner } from "./change_runner.ts";
import { Admission, wait } from "./admission.ts";
import { CommandFailures } from "./command_failures.ts";
import { lastKeyOf } from "./command_keys.ts";
import { CommandRoom, roomMade } from "./command_room.ts";
import * as paths from "./entry_path.ts";
import type { Decision, Router } from "./router.ts";
import type { Command } from "../commands/command.ts";
import * as K from "../commands/command_definition.ts";
import { CommandContext, type Finish } from "../commands/context/context.ts";
import type { UnblockQuestion } from "../commands/connection/client_modes.ts";
import { selectDatabase } from "../commands/databases.ts";
import { INTERNAL_ERROR, isElsewhere } from "../commands/error_replies.ts";
import type { Services } from "../commands/services.ts";
import { HeldCommands } from "./held_commands.ts";
import { HeldShards } from "./held_shards.ts";
import { KeysLeft } from "./keys_left.ts";
import { LongReader } from "./long_reads.ts";
import { LookAhead } from "./look_ahead.ts";
import { COMMANDS } from "../commands/table.ts";
import { ScriptRunner } from "./scripts/script_runner.ts";
import { TransactionRunner } from "./transactions/runner.ts";
import { tellMisses } from "./miss_events.ts";
import { endCaching, noteReads } from "./read_notes.ts";
import { PrefixRemoval } from "./prefix_removal.ts";
import { ReadRunner } from "./read_runner.ts";
import { SingleReader } from "./single_read.ts";
import { KeyServer } from "./waiters/key_server.ts";
import { WaitingClients } from "./waiters/waiting_clients.ts";
import type { Clock } from "../clock.ts";
import type { EffectLog } from "../wal/effects.ts";
import { BATCH_TURN_MS, KEYS_PER_GROUP } from "../limits.ts";
import { COUNTER, type WorkerMetrics } from "../telemetry/metrics.ts";
import type { DroppingWriter, ReplyWriter } from "../protocol/reply_writer.ts";
import { RequestBatch, STYLE_TEXT } from "../protocol/request_batch.ts";
import { REPLY_ON, REPLY_SKIP, type Session } from "../session.ts";
import type { Rights } from "../users/rights.ts";
import { NOT_NOTED, type Shard, type StagedBlock, type Store } from "../store/store.ts";

// Copies, which the compiler takes as constants: those of other modules are looked up at each use.
const { CHANGE, READ, UNLOCKED } = K, { FROM_CLIENT, QUEUEING } = paths;
const EXEC = COMMANDS.get("exec");
const TEXT = STYLE_TEXT, ON = REPLY_ON, SKIP = REPLY_SKIP, TABLE = COMMANDS.all, ALONE = ALONE_FROM;

/**
 * What a run of a batch ended with: all of it done, a command that waits, the connection's end, or as many replies as the
 * client is to have unread.
 */
export const DONE = 0;
export const PARKED = 1;
export const CLOSE = 2;
export const FULL = 3;
export type Outcome = typeof DONE | typeof PARKED | typeof CLOSE | typeof FULL;

/** In the place of a command's row once it is queued: it has not run. */
const QUEUED = -2;

export class Engine {
  /** After `run()`: what it ended with, and what a parked connection waits for. */
  outcome: Outcome = DONE;
  parked: Promise<Finish> | null = null;

  /** After a parked command: its reply is not wanted. */
  isParkedSilent = false;

  /** After FULL: what the last command has yet to reply, for `goOn()`; null: nothing. */
  keysLeft: KeysLeft | null = null;

  /** For callers with one key and no batch. */
  readonly single: SingleReader;

  readonly #context: CommandContext;
  readonly #effects: EffectLog | null;
  readonly #ahead: LookAhead;
  /** Row of each command of the batch, −1 if there is none of that name. */
  readonly #rowOf: Int16Array;
  readonly #accounts: BatchAccounts;
  readonly #transactions: TransactionRunner;
  readonly #scripts: ScriptRunner;
  readonly #room: CommandRoom;
  readonly #admission: Admission;
  readonly #failures: CommandFailures;
  /** Null on a standalone server. */
  readonly #router: Router | null;
  readonly #reads: ReadRunner;
  readonly #changes: ChangeRunner;
  /** Clients that wait for keys. */
  readonly waits: KeyServer;
  /** Holds a group of what `keysLeft` told of; made when it is first needed. */
  #batchLeft: RequestBatch | null = null;
  /** Where the reply of the running command starts, and how many elements of its array are missing; for `#recover()`. */
  #replyStart = 0;
  #repliesOwed = 0;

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
    this.#ahead = new LookAhead(store);
    this.#rowOf = this.#ahead.rowOf;
    this.#accounts = new BatchAccounts(services, metrics);
    this.single = new SingleReader(store, services, clock, metrics, this.#accounts);
    this.#context = new CommandContext(store, services, effects);
    this.#room = new CommandRoom(this.#context, effects, metrics);
    this.#router = router;
    this.#admission = new Admission(this.#context, effects, this.#room, router);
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
      this.#rowOf,
      this.#room,
      metrics,
      shards,
    );
    const held = new HeldCommands(this.#context, this.#changes, this.#failures);
    this.#transactions = new TransactionRunner(
      effects,
      this.#accounts,
      metrics,
      silent,
      this.#room,
      held,
      this.#admission,
      this.#context,
    );
    this.#scripts = new ScriptRunner(
      this.#context,
      effects,
      this.#admission,
      this.#accounts,
      this.#room,
      held,
      metrics,
      silent,
    );
    this.#context.scripts = this.#scripts;
    this.#context.longReads = new LongReader(
      this.#context,
      this.#accounts,
      silent,
      () => this.#prepareAlone(),
    );
    services.messages.listenTo(store, () => this.#context.session);
    services.bus.answer("client-unblock", (asked) => {
      const { id, isError } = asked as UnblockQuestion;
      return this.waits.clients.unblock(id, isError);
    });
    this.waits = this.#changes.keys = this.#context.waits = new KeyServer(
      this.#context,
      effects,
      this.#room,
      held,
      this.#admission,
      new WaitingClients(store, metrics),
      silent,
      () => this.#prepareAlone(),
    );
    this.#context.removals = new PrefixRemoval(
      store,
      effects,
      clock,
      services,
      () => this.waits.replaced(),
    );
    const { leases } = this.#context, { namespaces, counters } = metrics;
    this.#context.countLookups = (hits, misses) => {
      counters[COUNTER.hits] += hits;
      counters[COUNTER.misses] += misses;
    };
    leases.noteComputed = (key, ms) => namespaces.noteComputed(key, 0, key.length, ms);
    leases.noteAnswer = (key, hits, misses) => {
      namespaces.note(key, 0, key.length, hits, misses);
    };
    this.#context.transactions = this.#transactions;
  }

  /**
   * Runs the commands of a batch from number `from` on, replying through the writer of each one's style.
   * Gives the number of the command to go on with; `outcome` says why it stopped there.
   */
  run(
    session: Session,
    batch: RequestBatch,
    from: number,
    resp: ReplyWriter,
    text: ReplyWriter,
  ): number {
    const c = this.#context, count = batch.commandCount;
    this.#begin(session, batch, from, resp);
    let next = from;
    while (next < count && this.outcome === DONE) {
      const rowIndex = this.#rowOf[next];
      c.first = batch.commandArg[next];
      c.argCount = batch.commandArg[next + 1] - c.first;
      c.isText = batch.commandStyle[next] === TEXT;
      c.reply = session.replyMode !== ON ? this.silent : c.isText ? text : resp;
      const row = rowIndex < 0 ? null : TABLE[rowIndex];
      try {
        next = this.#runLoaded(row, next, from);
      } catch (error) {
        next = this.#recover(error, session, batch, next, resp, text);
      }
      if (resp.out.isFull && this.outcome === DONE && next < count) this.outcome = FULL;
    }
    this.#end(session, batch, from, next, resp);
    return next;
  }

  /** Replies for more of the keys that FULL has left, until the replies are full again or all is said. */
  goOn(session: Session, left: KeysLeft, reply: ReplyWriter): void {
    const c = this.#context, batch = this.#batchLeft ??= new RequestBatch(), { out } = reply;
    const { counters } = this.metrics;
    this.#enter(session, batch, reply, this.clock.nowMs());
    c.reply = reply;
    c.isText = left.isText;
    c.first = 0;
    this.#accounts.notesLookups = false;
    reply.continueArray?.(left.count * (left.row.definition.repliesPerKey ?? 1));
    try {
      while (left.count > 0 && !out.isFull) {
        const count = left.load(batch, this.store, session.database);
        this.#ahead.loadedTo = 0;
        this.#reads.runGroup(left.row, 1, count);
      }
    } catch (error) {
      this.#failures.report(error, left.row.name);
      this.#failures.clearContext();
      c.isLocked = false;
      // Part of the reply has been sent.
      session.kill();
    }
    reply.continueArray?.(0);
    counters[COUNTER.hits] += c.hits;
    counters[COUNTER.misses] += c.misses;
    if (out.errors.length > 0) {
      this.metrics.countErrors(out.errors.texts);
      out.errors.length = 0;
    }
  }

  #begin(session: Session, batch: RequestBatch, from: number, resp: ReplyWriter): void {
    const c = this.#context, nowMs = this.clock.nowMs(), { settings } = this.services;
    this.#accounts.begin(nowMs);
    resp.out.errors.running = c;
    this.silent.out.errors.running = c;
    this.#enter(session, batch, resp, nowMs);
    this.isParkedSilent = false;
    session.lastCommandAtMs = nowMs;
    this.outcome = DONE;
    if (session.databaseVersion !== settings.databaseVersion) {
      selectDatabase(session, settings, session.databaseNumber);
    }
    const { users } = this.services;
    if (session.rightsVersion < users.version) {
      session.rights = users.rightsOf(session.user);
      session.rightsVersion = users.version;
    }
    this.#ahead.pass(batch, from, session.database);
    this.#admission.begin();
  }

  #enter(session: Session, batch: RequestBatch, reply: ReplyWriter, nowMs: number): void {
    const c = this.#context;
    reply.useVersion(session.protocolVersion);
    c.session = session;
    c.loudReply = reply;
    c.batch = batch;
    c.nowMs = nowMs;
    c.accessClock = this.#room.begin(nowMs);
    c.readClock = session.isNoTouch ? NOT_NOTED : c.accessClock;
    c.hits = 0;
    c.misses = 0;
  }

  /** The same for commands that run between two batches. */
  #prepareAlone(): void {
    const c = this.#context;
    c.nowMs = this.clock.nowMs();
    c.accessClock = c.readClock = this.#room.begin(c.nowMs);
  }

  /** Commands `from` to before `next` have run. */
  #end(
    session: Session,
    batch: RequestBatch,
    from: number,
    next: number,
    resp: ReplyWriter,
  ): void {
    const c = this.#context, accounts = this.#accounts, { counters } = this.metrics;
    this.#admission.end();
    c.forgetPins();
    if (this.#effects !== null) this.#effects.settle();
    if (c.compressor.count !== 0) c.compressor.run();
    if (this.store.listeners.isWaiting) this.store.listeners.unlocked();
    accounts.end(session, batch, this.#rowOf, from, next, this.clock.readWallMs);
    if (this.silent.out.position > 0 || this.silent.out.segments.length > 0) {
      accounts.countErrors(this.silent, batch, this.#rowOf);
      this.silent.drop();
    }
    if (next > from) this.#noteLast(session, next - 1);
    counters[COUNTER.batches]++;
    counters[COUNTER.commands] += next - from;
    if (resp.out.errors.length > 0) accounts.countErrors(resp, batch, this.#rowOf);
    resp.out.errors.running = null;
    this.silent.out.errors.running = null;
    counters[COUNTER.hits] += c.hits;
    counters[COUNTER.misses] += c.misses;
  }

  /** Admits the loaded command, and has it wait for the interpreter or for what EXEC needs before it locks. */
  #admit(row: Command | null, isQueueing: boolean): Decision {
    const path = isQueueing && row?.isQueued ? QUEUEING : FROM_CLIENT;
    const decision = this.#admission.admit(row, path);
    if (decision !== null || row!.kind !== UNLOCKED) return decision;
    const task = row!.needsLua
      ? this.#scripts.prepare()?.then(() => () => {})
      : isQueueing && row === EXEC
      ? this.#transactions.prepare(this.#context)
      : null;
    return task == null ? null : wait(task);
  }

  /**
   * Runs, queues, forwards or rejects the loaded command, which is number `index` of the batch that began at `from`.
   * Commands that follow it may run in the same group. Returns the index of the command to continue with.
   */
  #runLoaded(row: Command | null, index: number, from: number): number {
    const c = this.#context, { session } = c, { replyMode, transaction } = session;
    const isQueueing = transaction !== null && transaction.isOpen;
    const decision = this.#admit(row, isQueueing);
    if (decision !== null && typeof decision !== "string" && !decision.isReply) {
      this.#park(decision.task);
      return index;
    }
    const isSameLevel = session.consistency === null || session.consistency.step();
    if (replyMode === SKIP) session.replyMode = ON;
    let next = index + 1;
    if (typeof decision === "string") this.#reject(row, index, decision, isQueueing);
    else if (decision !== null) {
      c.parked = decision.task;
      this.#parkRun(row!, replyMode !== ON);
    } else if (isQueueing && row!.isQueued) this.#queue(row!, index);
    else next = this.#runAdmitted(row!, index, from, replyMode, isSameLevel);
    if (session.tracking !== null && next > index) endCaching(c, row);
    return next;
  }

  #runAdmitted(
    row: Command,
    index: number,
    from: number,
    replyMode: number,
    isSameLevel: boolean,
  ): number {
    const c = this.#context, accounts = this.#accounts, { session, reply, misses } = c;
    const isAlone = accounts.isEach || c.argCount >= ALONE[row.number], { kind } = row;
    const aloneAtMs = isAlone ? accounts.beginAlone(c, this.#rowOf, from, index) : 0;
    if (session.tracking !== null) noteReads(c, row);
    // A skipped reply and a tracked read concern one command, so these form no group.
    const isGroup = isSameLevel && !isAlone && session.tracking === null && replyMode !== SKIP &&
      this.#admission.allowsGroups;
    let next = index + 1;
    const groupEnd = isGroup ? c.batch.commandCount : next;
    if (kind === READ) {
      next = this.#reads.run(row, next, groupEnd);
      if (c.parked !== null) this.#parkRun(TABLE[this.#rowOf[next - 1]], replyMode !== ON);
    } else if (kind === CHANGE) next = this.#changes.run(row, next, groupEnd);
    else {
      reply.mark();
      this.#replyStart = reply.out.markedAt;
      this.#repliesOwed = 0;
      if (kind === UNLOCKED) this.#runUnlocked(row, index);
      else this.#runSeveralKeys(row);
      if (c.isParkedBefore) {
        c.isParkedBefore = false;
        session.replyMode = replyMode;
        this.#parkBefore(row);
        return index;
      }
      if (c.parked !== null) this.#parkRun(row, replyMode !== ON);
      if (session.isClosing && kind === UNLOCKED) this.outcome = CLOSE;
    }
    if (this.#changes.isStarved) {
      this.#changes.isStarved = false;
      session.replyMode = replyMode;
      this.#park(roomMade(this.#effects!));
      return kind === CHANGE ? next : index;
    }
    if (isAlone) {
      const isShort = row.needsLua && this.#scripts.takeShort();
      if (!isShort || !accounts.noteShort(c.batch, this.#rowOf, index, aloneAtMs)) {
        accounts.noteAlone(c, next - 1, row.number, aloneAtMs, isShort);
      }
      if (c.misses > misses) tellMisses(c, row);
      if (accounts.isMonitored) accounts.noteMonitored(c, next - 1, row.number);
      const isOver = this.outcome !== DONE || next === c.batch.commandCount;
      if (!isOver && this.#hasHadItsTurn(reply)) this.#park(this.othersTurn());
    }
    return next;
  }

  #runUnlocked(row: Command, index: number): void {
    const c = this.#context, { session, batch } = c, { database } = session;
    // CLIENT INFO and CLIENT LIST show it.
    session.lastCommand = row.name;
    row.run(c);
    // Keys are hashed together with their database.
    if (session.database !== database) this.#ahead.pass(batch, index + 1, session.database);
  }

  /**
   * Handles an exception from command `index` of the batch, or from a later one in its group. Completed changes stay and
   * are logged. Returns the index of the command to continue with.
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
    const row = TABLE[this.#rowOf[index]] as Command | undefined;
    this.#failures.report(error, row?.name ?? "(unknown)");
    this.#effects?.publish();
    this.#room.evictor.endBeside();
    this.store.releaseChangeLocks();
    this.waits.postpone();
    c.session = session;
    c.batch = batch;
    c.first = batch.commandArg[index];
    c.isLocked = c.isInTransaction = c.isParkedBefore = false;
    const isSilent = c.reply === this.silent;
    const reply = c.reply = isSilent
      ? this.silent
      : batch.commandStyle[index] === TEXT
      ? text
      : resp;
    this.#failures.clearContext();
    if (row === EXEC) this.#transactions.queue.end(session);
    const isSingle = row?.kind === READ || row?.kind === CHANGE;
    if (c.parked !== null) this.#parkRun(row!, isSilent);
    else if (isSingle || reply.out.markedAt === this.#replyStart) reply.error(INTERNAL_ERROR);
    else if (this.#repliesOwed > 0) {
      for (let i = 0; i < this.#repliesOwed; i++) reply.error(INTERNAL_ERROR);
    } else {
      // The start of the reply cannot be taken back, and the client could not parse what follows.
      session.isClosing = true;
      this.outcome = CLOSE;
    }
    return index + 1;
  }

  /** The command has run, and replies later. */
  #parkRun(row: Command, isSilent: boolean): void {
    const c = this.#context, task = this.#failures.guard(c.parked!, row.name, c.session);
    this.isParkedSilent = isSilent;
    this.#park(this.#accounts.countingLate(task, row.number));
    c.parked = null;
  }

  /** The command runs again after its preparation. If that fails, the connection closes, since it would fail again. */
  #parkBefore(row: Command): void {
    const c = this.#context, { session } = c;
    this.#park(c.parked!.catch((error): Finish => {
      session.isClosing = true;
      return this.#failures.reportLate(error, row.name);
    }));
    c.parked = null;
  }

  #queue(row: Command, index: number): void {
    const c = this.#context, { queue } = this.#transactions;
    if (queue.add(c, index, row)) {
      this.#rowOf[index] = QUEUED;
      c.session.lastCommand = row.name;
    } else queue.abort(c.session);
  }

  /** Replies with the error that rejects the loaded command. An open transaction is aborted. */
  #reject(row: Command | null, index: number, error: string, isQueueing: boolean): void {
    const c = this.#context, { queue } = this.#transactions;
    if (row !== null) this.#accounts.noteRefused(index);
    if (row === EXEC && !EXEC.hasArity(c.argCount)) {
      queue.refuseExec(c, EXEC.name);
      return;
    }
    c.reply.error(error);
    if (row === EXEC && isElsewhere(error)) queue.end(c.session);
    else if (isQueueing) queue.abort(c.session);
  }

  /** For what is to wait until this worker's other clients were served. */
  othersTurn(): Promise<Finish> {
    return this.services.othersTurn().then(() => () => {});
  }

  /** Whether the rest of the batch is to wait: others first, or until it is known that the replies so far are wanted. */
  #hasHadItsTurn({ out }: ReplyWriter): boolean {
    return this.#accounts.aloneMs >= BATCH_TURN_MS ||
      out.segmentBytes > this.services.settings.clientOutputBytesMax;
  }

  /** The command that comes next waits for this, and is asked anew afterwards. */
  #park(task: Promise<Finish>): void {
    this.parked = task;
    this.outcome = PARKED;
  }

  /**
   * Memory for a large value that is about to arrive, as the last known argument of the unfinished request at
   * the end of the batch; null if its command cannot take it so, or there is no memory (it is then gathered
   * in the read buffer, and refused or stored when it is whole).
   */
  stageOpenBulk(session: Session, batch: RequestBatch): StagedBlock | null {
    const first = batch.argCount, row = COMMANDS.resolve(batch, first, 1);
    if (row === null || !session.isAuthenticated) return null;
    if (row.kind !== CHANGE || row.firstKey !== 1 || row.appends) return null;
    const rights = session.rights as Rights | null;
    if (rights !== null && !rights.mayChange(row.name, batch, first + 1)) return null;
    if (row.valueArgument !== batch.openBulkArgument) return null;
    const keyStart = batch.argStart[first + 1], keyEnd = batch.argEnd[first + 1];
    if (keyEnd - keyStart > this.services.config.keyBytesMax) return null;
    const shard = this.store.shardOf(
      this.store.hash(batch.view, keyStart, keyEnd, session.database),
    );
    const canEvict = () => this.#room.admitsRemovals(0);
    return this.#context.staging.receive(shard, batch.openBulkBytes, canEvict);
  }

  /** Call it once a second: clients of a node that no longer leads, or no longer has what they wait for, look elsewhere. */
  followCluster(): void {
    this.#router?.redirectClients(this.waits.clients);
  }

  /** A session has ended: what it has queued, watched and subscribed to is let go. */
  forget(session: Session): void {
    this.waits.clients.forget(session);
    this.#context.leases.forget(session);
    this.services.messages.forget(session);
    this.#transactions.queue.end(session);
  }

  /** Records the name that CLIENT LIST shows. */
  #noteLast(session: Session, index: number): void {
    const number = this.#rowOf[index];
    if (number !== QUEUED) session.lastCommand = number < 0 ? "" : TABLE[number].name;
  }

  /** Work ahead of need on one shard, between batches: gives whether there is more to do. */
  makeRoomAhead(shard: Shard): boolean {
    this.#room.begin(this.clock.nowMs());
    if (this.#effects?.refusal() != null) return false;
    const isMore = this.#room.evictor.runAhead(shard);
    this.#effects?.settle();
    if (this.store.listeners.isWaiting) this.store.listeners.unlocked();
    return isMore;
  }

  /** Evicts until there is memory for so many bytes, if the policy lets any entry go: for what comes from another group. */
  makeRoom(bytes: number): void {
    this.#room.begin(this.clock.nowMs());
    if (this.#effects?.refusal() != null || !this.#room.admitsRemovals(0)) return;
    this.#room.evictor.makeSureOf(bytes);
    this.#effects?.settle();
    if (this.store.listeners.isWaiting) this.store.listeners.unlocked();
  }

  #runSeveralKeys(row: Command): void {
    const c = this.#context;
    if (row.kind === K.CHANGE_ALL) {
      this.#changes.runAll(row);
      return;
    }
    if (row.kind === K.READ_ALL) {
      this.#reads.runAll(row);
      return;
    }
    const last = lastKeyOf(c, row), { repliesPerKey = 1 } = row.definition;
    c.count = 0;
    if (row.begin!(c, Math.floor((last - row.firstKey) / row.keyStep) + 1) === false) return;
    const step = KEYS_PER_GROUP * row.keyStep;
    for (let from = row.firstKey; from <= last; from += step) {
      const to = Math.min(last, from + step - 1);
      this.#repliesOwed = (Math.floor((last - from) / row.keyStep) + 1) * repliesPerKey;
      if (row.kind === K.READ_EACH) this.#reads.runGroup(row, from, to);
      else this.#changes.runGroup(row, from, to);
      // Only MGET replies before its end, so no other has been the one to fill them.
      if (c.reply.out.isFull && to < last) {
        this.keysLeft = new KeysLeft(c, row, from + step, last);
        this.outcome = FULL;
        c.reply.continueArray?.(0);
        return;
      }
      // Where replies cannot wait they are seen only when the command is done: gigabytes are not gathered.
      if (c.reply.out.segmentBytes > this.services.settings.clientOutputBytesMax) {
        const keys = Math.floor((last - to) / row.keyStep);
        for (let i = keys * repliesPerKey; i > 0; i--) c.reply.nil();
        break;
      }
    }
    row.run(c);
  }
}
