// Decides whether a command may run. Every entry path calls `admit()`, so the checks and their
// order are the same for all: arity, authentication, permissions, server state, limits, slot, role,
// memory, and space in the WAL. It takes no write lock and runs nothing.
import { defaultLevel } from "../commands/cluster/consistency_choice.ts";
import type { Command } from "../commands/command.ts";
import { noteLibrary } from "../commands/connection/glide_clients.ts";
import type { CommandContext } from "../commands/context/context.ts";
import { KEYS, RESOURCE, Wait, WORK } from "../commands/context/wait.ts";
import * as errors from "../protocol/error_replies.ts";
import { COMMANDS } from "../commands/table.ts";
import { ProcessState } from "../config/settings.ts";
import { HLD_TEXT_BYTES_MAX } from "../limits.ts";
import { LOG_FULL, LOG_NEARLY_FULL, LOG_OK } from "../process/shared_cluster_state.ts";
import { findArguments } from "../protocol/key_spec.ts";
import { CONSISTENCY_ONE, CONSISTENCY_QUORUM, type Session } from "../session.ts";
import { denialText, queuedDenialText, reasonWord, scriptDenialText } from "../acl/denial_text.ts";
import type { Denial } from "../acl/user_permissions.ts";
import type { EffectLog } from "../wal/effects.ts";
import { ALONE_FROM } from "./command_numbers.ts";
import { type MemoryReservation, waitForLogSpace } from "./memory_reservation.ts";
import { effectBytes, referredBytes, scatteredEffectBytes } from "./effect_bytes.ts";
import {
  type EntryPath,
  FROM_CLIENT,
  IN_EXEC,
  IN_SCRIPT,
  QUEUEING,
  UNBLOCKING,
} from "./entry_path.ts";
import type { Decision, Pipeline, Router } from "./router.ts";
import { MemoryAdmission } from "./memory_admission.ts";
import { ClientPause } from "./waits/client_pause.ts";
import { isBlockingPop } from "./waits/waiting_sessions.ts";
import type { RequestBatch } from "../protocol/request_batch.ts";

const TABLE = COMMANDS.all, EXEC = COMMANDS.get("exec");
const FLUSHALL = COMMANDS.get("flushall"), FLUSHDB = COMMANDS.get("flushdb");
const GET = COMMANDS.get("get");
const LEASE = COMMANDS.get("lease");
const PTTL = COMMANDS.get("pttl");
const WAIT = COMMANDS.get("wait");

/**
 * The ring space reserved for a script. A longer WAL record spills into a block, and the reserved
 * space then holds the record's references to up to 3,000 large values.
 */
const SCRIPT_LOG_BYTES = 65_536;
const SCRIPT_UNKNOWN = "ERR Unknown Redis command called from script";
const SCRIPT_WRONG_ARITY = "ERR Wrong number of args calling Redis command from script";
const SCRIPT_NOT_ALLOWED = "ERR This Redis command is not allowed from script";
const SCRIPT_NOT_LOADED = "TRYAGAIN the code for this command is still loading";
/** The number of arguments that the error for an unknown command quotes. */
const QUOTED_ARGUMENTS_MAX = 32;

/** A worker's admission checks. "The command" below is the one that is loaded in the context. */
export class Admission implements Pipeline {
  /** The WAL space needed by the blocked client's command that was checked last. */
  unblockingLogBytes = 0;
  /**
   * The memory checks. Public, because scripts and transactions repeat them before their first
   * write.
   */
  readonly memory: MemoryAdmission;
  readonly pause: ClientPause;

  readonly #context: CommandContext;
  readonly #effects: EffectLog | null;
  readonly #reservation: MemoryReservation;
  readonly #router: Router | null;
  readonly #keyBytesMax: number;
  readonly #hasDiskCache: boolean;
  /** The longest argument in the text protocol, or 0 if only the usual limits apply. */
  readonly #textBytesMax: number;
  readonly #defaultLevel: number;
  #isLoading = false;
  #isReplica = false;
  /** Whether this is a replica that has lost its log for long, so its data may be old. */
  #isCutOff = false;
  #logState = LOG_OK;
  #isPaused = false;
  /** Whether writes wait until earlier keyspace events have been sent. */
  #awaitsEvents = false;

  constructor(
    context: CommandContext,
    effects: EffectLog | null,
    reservation: MemoryReservation,
    router: Router | null,
  ) {
    const { config } = context.services;
    this.#context = context;
    this.#effects = effects;
    this.#reservation = reservation;
    this.memory = new MemoryAdmission(context, reservation);
    this.pause = new ClientPause(context);
    this.#router = router;
    this.#hasDiskCache = context.store.disk.isOn;
    this.#keyBytesMax = config.keyBytesMax;
    this.#defaultLevel = defaultLevel(config);
    this.#textBytesMax = config.textDialect === "hld" ? HLD_TEXT_BYTES_MAX : 0;
  }

  /** Reads the server's state once for the commands up to `end()`. */
  begin(): void {
    const { settings, cluster, messages } = this.#context.services;
    this.#awaitsEvents = messages.delaysWrites;
    this.#isLoading = settings.state === ProcessState.STARTING;
    this.#isReplica = this.#router !== null && this.#router.isReplica;
    this.#isCutOff = this.#isReplica && cluster?.facts?.isDown === true;
    if (cluster !== null) this.#logState = cluster.logState;
    this.readPause();
    if (this.#router !== null) this.#router.enter();
  }

  /** Applies a change of CLIENT PAUSE to the rest of the batch. */
  readPause(): void {
    const { services: { settings }, nowMs } = this.#context;
    this.#isPaused = settings.pauseEndsAtMs > nowMs;
  }

  end(): void {
    if (this.#router !== null) this.#router.leave();
  }

  /**
   * Decides whether the command may run. `command` is null if its name is unknown. An admitted
   * write has its WAL space reserved. The keys must be hashed. Commands in EXEC or a script are
   * never deferred.
   */
  admit(command: Command | null, path: EntryPath): Decision {
    const c = this.#context;
    if (c.isText && this.#textBytesMax > 0 && this.#isTextTooLong()) return errors.TEXT_TOO_LONG;
    if (command === null) return path === IN_SCRIPT ? SCRIPT_UNKNOWN : this.#unknownCommand();
    // Redis checks the arity of DEBUG itself first, and that of its subcommands later.
    const isDisabled = command.isProtected && c.argCount > 1 && !this.#isDebugEnabled();
    if (isDisabled) return errors.DEBUG_REFUSED;
    if (!command.hasArity(c.argCount)) {
      return path === IN_SCRIPT ? SCRIPT_WRONG_ARITY : errors.wrongArity(command.name);
    }
    const { session } = c;
    if (!session.isAuthenticated && command.needsAuth) return errors.NO_AUTH;
    if (path === IN_SCRIPT && !command.runsInScripts) return SCRIPT_NOT_ALLOWED;
    if ((path === QUEUEING || path === IN_SCRIPT) && !command.runsInMulti) {
      return errors.NOT_IN_MULTI;
    }
    if (session.permissions !== null) {
      const checked = this.#checkedAs(command);
      const denial = session.permissions.denial(checked, c.batch, c.first, c.argCount);
      if (denial !== null) return this.#deny(command, denial, path);
    }
    const isFromClient = path <= QUEUEING;
    if (
      isFromClient && (session.subscriptions !== null || this.#isLoading || this.#logState !== 0)
    ) {
      const error = this.#checkState(command);
      if (error !== null) return error;
    }
    if (!this.#isShortKey(command, c.first, c.argCount)) {
      const error = this.#checkLengths(command);
      if (error !== null) return error;
    }
    c.command = command;
    // A command in EXEC needs no further checks: the transaction was routed and given WAL space as
    // a whole, and must not stop midway.
    if (path === IN_EXEC) return null;
    const effects = this.#effects, router = this.#router;
    // Neither must a script that has written, if the WAL fails or the node is deposed meanwhile.
    const mayFail = command.mayWrite && !(path === IN_SCRIPT && c.script.hasWritten);
    const failure = effects !== null && mayFail ? effects.rejectionReason() : null;
    const mayRead = !this.#isReplica || !isFromClient || this.#mayReadFromReplica(command);
    if (router !== null && (router.isActive || !mayRead && command.has("always_forward"))) {
      // A redirection takes precedence over the pause, as in Redis, but forwarding must not bypass
      // it.
      const paused = this.#isPaused && isFromClient && router.mayForward(c, command)
        ? this.#checkPause(command, path)
        : null;
      if (paused !== null) return paused;
      // If this node was demoted during the batch, the WAL already rejects writes although
      // `#isReplica` is still false.
      const isReadOnly = this.#isReplica || failure !== null && router.isReplica;
      const access = !mayRead ? "none" : isReadOnly ? "read" : "write";
      const decision = router.route(c, command, path, access, this);
      if (decision !== null) return decision;
    }
    if (!mayRead) return errors.ONLY_PRIMARY;
    if (this.#isCutOff && isFromClient && this.#needsCurrentData(command)) {
      return router!.turnAway(c, command, this.#clusterDownError());
    }
    if (command.load !== undefined) {
      const loading = command.load(c);
      if (loading !== null) return isFromClient ? Wait.toRetry(WORK, loading) : SCRIPT_NOT_LOADED;
    }
    if (this.#isPaused && path !== IN_SCRIPT) {
      const wait = this.#checkPause(command, path);
      if (wait !== null) return wait;
    }
    if (this.#awaitsEvents && path === FROM_CLIENT && (command.mayWrite || command === EXEC)) {
      return Wait.toRetry(RESOURCE, c.services.messages.sent());
    }
    if (!command.mayWrite) return command === EXEC ? this.#beginExec() : null;
    // A blocking pop must not run for a client that may be gone. The engine cancels this wait at
    // once, and closes the connection.
    if (session.hasInputEnded && path === FROM_CLIENT && isBlockingPop(command)) {
      return Wait.toRetry(KEYS);
    }
    if (failure === null || this.#isFlushOfFullLog(command, path)) {
      if (command.isWrite) session.hasWritten = true;
      const decision = this.#checkMemory(command, path);
      return decision ?? (effects === null ? null : this.#reserveLogSpace(effects, command, path));
    }
    if (path === UNBLOCKING) return waitForLogSpace(effects!);
    // Reject only writes. A script may still run, because it might only read.
    return this.#needsLog(command) ? errors.walFailed(failure) : null;
  }

  /** The proxy must be able to release its leases, or equal requests would wait for their expiry. */
  #needsLog(command: Command): boolean {
    return command.isWrite && (command !== LEASE || this.#context.session.proxyVerb === undefined);
  }

  /**
   * Admits a read of the key in argument 1, between batches. Returns true, an error, or false if
   * the read has to wait or be routed, which only a batch can do.
   */
  admitSingleRead(
    command: Command,
    session: Session,
    batch: RequestBatch,
    nowMs: number,
  ): boolean | string {
    const c = this.#context, router = this.#router;
    c.session = session;
    c.batch = batch;
    c.first = 0;
    c.argCount = batch.argCount;
    c.isText = false;
    c.nowMs = nowMs;
    this.begin();
    const isRouted = router !== null && router.isActive && !router.owns(batch, 1);
    const decision = isRouted ? false : this.admit(command, FROM_CLIENT) ?? true;
    this.end();
    if (!(decision instanceof Wait)) return decision;
    decision.cancel();
    return false;
  }

  /** Whether commands may run in groups, in which each needs only the check of `admitNext()`. */
  get allowsGroups(): boolean {
    return !this.#isPaused && (!this.#context.isText || this.#textBytesMax === 0);
  }

  /**
   * The fast path for pipelines: admits command `index` of the batch, which follows `running`.
   * Returns the command if both have the same kind and `admit()` would accept both for the same
   * reasons. Otherwise returns null, and the engine calls `admit()`. The caller reserves WAL space.
   */
  admitNext(running: Command, numbers: Int16Array, index: number): Command | null {
    const c = this.#context, { batch } = c, { commandArg, commandStyle } = batch;
    const number = numbers[index], first = commandArg[index];
    const argCount = commandArg[index + 1] - first;
    let command = running;
    if (number !== numbers[index - 1] || argCount !== c.argCount) {
      if (number < 0 || argCount >= ALONE_FROM[number]) return null;
      command = TABLE[number];
      if (command.kindFor(argCount) !== running.kindFor(c.argCount)) return null;
      // A nearly full replication log admits some writes, such as DEL, and rejects others.
      if (!command.hasArity(argCount) || this.#logState === LOG_NEARLY_FULL) return null;
      if (command.load !== undefined && command.load(c) !== null) return null;
    }
    if (commandStyle[index] !== commandStyle[index - 1]) return null;
    if (!this.#isShortKey(command, first, argCount)) return null;
    if (command.deniesOom && c.store.account.isOverdrawn) return null;
    const permissions = c.session.permissions, router = this.#router;
    if (
      permissions !== null &&
      permissions.denial(this.#checkedAs(command), batch, first, argCount) !== null
    ) {
      return null;
    }
    if (router === null || !router.isActive) return command;
    return router.owns(batch, first + command.firstKey) ? command : null;
  }

  *followingCommands(): Generator<Command> {
    const c = this.#context;
    const { batch, first, argCount, session } = c;
    const { commandArg, commandStyle, stagedArg } = batch;
    const isOrdinary = !this.#isPaused && this.#logState === LOG_OK &&
      session.subscriptions === null;
    if (!isOrdinary || session.transaction?.isOpen || session.consistency?.isForNext) return;
    const loaded = commandArg.indexOf(first);
    try {
      for (let i = loaded + 1; i < batch.commandCount; i++) {
        c.first = commandArg[i];
        c.argCount = commandArg[i + 1] - c.first;
        const isStaged = stagedArg >= c.first && stagedArg < c.first + c.argCount;
        if (isStaged || commandStyle[i] !== commandStyle[loaded]) return;
        const command = COMMANDS.resolve(batch, c.first, c.argCount);
        if (command === null || !this.#isValidAndPermitted(command)) return;
        yield command;
      }
    } finally {
      c.first = first;
      c.argCount = argCount;
    }
  }

  /** The checks of `admit()` that differ between a client's commands, without their errors. */
  #isValidAndPermitted(command: Command): boolean {
    const { session: { permissions }, batch, first, argCount, isText } = this.#context;
    if (isText && this.#textBytesMax > 0 && this.#isTextTooLong()) return false;
    if (command.isProtected || !command.hasArity(argCount)) return false;
    const denial = permissions?.denial(this.#checkedAs(command), batch, first, argCount) ?? null;
    return denial === null && this.#checkLengths(command) === null;
  }

  /**
   * Whether the command has one key, which is within the length limit, and no other argument with a
   * length limit. This is the common case.
   */
  #isShortKey(command: Command, first: number, argCount: number): boolean {
    const hasOneKey = command.hasOneKey || argCount === 2 && command.firstKey === 1;
    if (!hasOneKey || command.names.length > 0) return false;
    const { argStart, argEnd } = this.#context.batch, at = first + command.firstKey;
    return argEnd[at] - argStart[at] <= this.#keyBytesMax;
  }

  #checkLengths({ keys, names }: Command): string | null {
    if (keys.length === 0 && names.length === 0) return null;
    const c = this.#context, { batch, first, argCount } = c;
    // Finding the keys and names costs more than seeing that no argument is long.
    const longestBytes = c.longestArgument();
    if (longestBytes > this.#keyBytesMax) {
      const { count, positions } = findArguments(keys, batch, first, argCount);
      for (let i = 0; i < count; i++) {
        const bytes = c.argLength(positions[i]);
        if (bytes > this.#keyBytesMax) return errors.keyTooLong(bytes, this.#keyBytesMax);
      }
    }
    for (let n = 0; n < names.length; n++) {
      const { label, at, bytesMax } = names[n];
      if (longestBytes <= bytesMax) continue;
      const found = findArguments([at], batch, first, argCount);
      for (let i = 0; i < found.count; i++) {
        const bytes = c.argLength(found.positions[i]);
        if (bytes > bytesMax) return errors.nameTooLong(label, bytes, bytesMax);
      }
    }
    return null;
  }

  /** Rejects what a subscribed client or a loading server cannot run. */
  #checkState(command: Command): string | null {
    const { subscriptions } = this.#context.session;
    if (subscriptions?.isRestricted && !command.has("while_subscribed")) {
      return errors.notWhileSubscribed(command.name);
    }
    if (this.#isLoading) {
      const isAllowed = command.runsWhileLoading || this.#context.session.isLoader === true;
      return isAllowed ? null : errors.LOADING;
    }
    return this.#logState === LOG_OK ? null : this.#checkLog(command);
  }

  /** Rejects what a primary cannot serve while its replication log is full or unavailable. */
  #checkLog(command: Command): string | null {
    const { session } = this.#context, state = this.#logState;
    if (state === LOG_NEARLY_FULL) return command.deniesOom ? this.#storageError() : null;
    const level = session.consistency?.upcoming ?? this.#defaultLevel;
    const isAllowed = level <= (state === LOG_FULL ? CONSISTENCY_QUORUM : CONSISTENCY_ONE) ||
      needsNoData(command);
    const error = this.#clusterDownError();
    if (state === LOG_FULL) return isAllowed ? null : error;
    if (isAllowed && !this.#needsLog(command)) return null;
    return this.#router?.turnAway(this.#context, command, error) ?? error;
  }

  #clusterDownError(): string {
    const problem = this.#context.services.cluster!.facts?.problem;
    return `CLUSTERDOWN ${problem ?? "the replication log is unavailable"}`;
  }

  /** Whether a replica that is cut off must reject the command. It rejects writes in any case. */
  #needsCurrentData(command: Command): boolean {
    const { session } = this.#context;
    if (session.acceptsOldData === true || session.proxyVerb !== undefined) return false;
    const level = session.consistency?.upcoming ?? this.#defaultLevel;
    return level !== CONSISTENCY_ONE && !command.isWrite && !needsNoData(command);
  }

  /** The error for writes that add data while the replication log is nearly full, or null. */
  #storageError(): string | null {
    if (this.#logState !== LOG_NEARLY_FULL) return null;
    return `MISCONF ${
      this.#context.services.cluster!.facts?.problem ?? "JetStream is nearly full"
    }`;
  }

  /**
   * Whether the command is a flush, which is allowed when the replication log is nearly full: it
   * logs only a few bytes, and lets the log shrink.
   */
  #isFlushOfFullLog(command: Command, path: EntryPath): boolean {
    return (command === FLUSHALL || command === FLUSHDB) && path === FROM_CLIENT &&
      this.#context.services.cluster?.logState === LOG_NEARLY_FULL;
  }

  /** Whether a replica may answer at the client's consistency level. */
  #mayReadFromReplica(command: Command): boolean {
    const { session } = this.#context, level = session.consistency?.upcoming ?? this.#defaultLevel;
    if (session.needsPrimary === true) return false;
    return level <= CONSISTENCY_QUORUM || command.runsWhileLoading || command === WAIT ||
      command.definition.group === "connection";
  }

  #checkMemory(command: Command, path: EntryPath): Decision {
    if (path === IN_SCRIPT) return null;
    if (this.#hasDiskCache && path === FROM_CLIENT && (command.deniesOom || command.needsLua)) {
      const freed = this.memory.waitForDisk(this.#storedBytes());
      if (freed !== null) return Wait.toRetry(RESOURCE, freed);
    }
    if (command.deniesOom) return this.memory.checkCommand();
    return !command.needsLua || path === QUEUEING || this.memory.beginAtomic(this.#storageError())
      ? null
      : this.#waitForEviction();
  }

  /**
   * Returns the memory that the command's arguments still need. A value that was received directly
   * into a block is mostly counted as used already.
   */
  #storedBytes(): number {
    const { batch, first, argCount, store } = this.#context, last = first + argCount - 1;
    const isReceived = batch.stagedArg >= first && batch.stagedArg <= last;
    const receivedBytes = isReceived
      ? Math.min(batch.stagedValue!.lengthBytes, store.account.limitBytes / 16)
      : 0;
    return batch.argEnd[last] - batch.argStart[first] + receivedBytes;
  }

  #beginExec(): Decision {
    const { transaction } = this.#context.session;
    if (!transaction?.hasWrites || this.#effects?.rejectionReason() != null) return null;
    const freed = this.#hasDiskCache ? this.memory.waitForDisk(transaction.storedBytes) : null;
    if (freed !== null) return Wait.toRetry(RESOURCE, freed);
    return this.memory.beginAtomic(this.#storageError()) ? null : this.#waitForEviction();
  }

  #waitForEviction(): Wait {
    return Wait.toRetry(RESOURCE, this.#context.services.yieldToClients());
  }

  #reserveLogSpace(effects: EffectLog, command: Command, path: EntryPath): Decision {
    const c = this.#context, { batch, first, argCount } = c;
    if (path === QUEUEING) return null;
    if (path === IN_SCRIPT) {
      const bytes = scatteredEffectBytes(batch, first, argCount);
      return effects.admitHeld(bytes) ? null : errors.OUT_OF_MEMORY;
    }
    const ownBytes = effectBytes(batch, first, argCount);
    const bytes = ownBytes +
      (command.copiesValue
        ? this.#reservation.copiedBytes(command)
        : command.needsLua
        ? SCRIPT_LOG_BYTES
        : 0);
    if (path === FROM_CLIENT) {
      if (!effects.admit(bytes, c.nowMs, referredBytes(batch, first, argCount))) {
        const isRescued = this.#isFlushOfFullLog(command, path) && effects.admitHeld(bytes);
        return isRescued ? null : waitForLogSpace(effects);
      }
      return command.isWrite && effects.isTooLong(ownBytes) ? errors.OUT_OF_MEMORY : null;
    }
    this.unblockingLogBytes = bytes;
    // A command that is too long for any WAL record is rejected later, when it runs.
    if (!effects.admitHeld(bytes) && !effects.isTooLong(bytes)) return waitForLogSpace(effects);
    this.#reservation.evictionLog!.keptBytes = bytes;
    return null;
  }

  #checkPause(command: Command, path: EntryPath): Wait | null {
    if (path === UNBLOCKING && !command.isWrite) return null;
    // Only the interpreter knows the flags of a function.
    const loading = command.needsLua ? this.#context.runners.scripts.prepare() : null;
    return loading === null ? this.pause.check(command) : Wait.toRetry(WORK, loading);
  }

  #deny(command: Command, denial: Denial, path: EntryPath): string {
    const { session, services } = this.#context;
    // The ACL log already has this denial, from the GET of the same request.
    if (this.#checkedAs(command) !== command) return denialText(denial, session.user);
    const isInMulti = path === QUEUEING || path === IN_EXEC;
    const context = path === IN_SCRIPT ? "lua" : isInMulti ? "multi" : "toplevel";
    services.denials.note(session, reasonWord(denial), context, denial.object);
    if (command.name === "client|setinfo") noteLibrary(this.#context);
    if (path === IN_SCRIPT) return scriptDenialText(denial, session.user);
    return path === IN_EXEC ? queuedDenialText(denial) : denialText(denial, session.user);
  }

  /** Returns the command whose permissions apply to `command`. */
  #checkedAs(command: Command): Command {
    return command === PTTL && this.#context.session.readsTtlWithValue === true ? GET : command;
  }

  #isDebugEnabled(): boolean {
    const { services, session } = this.#context, { enablesDebug } = services.config;
    return enablesDebug === "yes" || enablesDebug === "local" && services.isLocal(session.address);
  }

  #isTextTooLong(): boolean {
    const c = this.#context;
    for (let i = 1; i < c.argCount; i++) if (c.argLength(i) > this.#textBytesMax) return true;
    return false;
  }

  #unknownCommand(): string {
    const c = this.#context, container = COMMANDS.resolve(c.batch, c.first, 1);
    const refusal = c.batch.refusals.get(c.first);
    if (refusal !== undefined) return refusal;
    if (container?.isProtected && !this.#isDebugEnabled()) return errors.DEBUG_REFUSED;
    if (container !== null) {
      return errors.unknownSubcommand(c.argExcerpt(1), container.name.toUpperCase());
    }
    const args: string[] = [];
    for (let i = 1; i < Math.min(c.argCount, QUOTED_ARGUMENTS_MAX); i++) args.push(c.argExcerpt(i));
    return errors.unknownCommand(c.argExcerpt(0), args);
  }
}

function needsNoData(command: Command): boolean {
  return command !== EXEC &&
    (command.runsWhileLoading || command.definition.group === "connection");
}
