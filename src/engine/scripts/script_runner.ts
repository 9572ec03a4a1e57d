// Runs scripts and functions atomically, with their effects in one WAL record.
//
// A script holds every shard, unless its text shows that all its keys come from KEYS. Memory is
// checked before its first write. From then on it runs to its end, and may overdraw `maxmemory`. Its
// writes cannot be undone, so at the hard time limit the process exits without logging them.
import { JSON_HANDLERS } from "../../commands/json/json_commands.ts";
import { TABLE_HANDLERS } from "../../commands/tables/table_commands.ts";
import * as errors from "../../protocol/error_replies.ts";
import type { Command } from "../../commands/command.ts";
import type {
  CommandContext,
  FunctionLibrary,
  LibraryPolicy,
  ScriptCall,
  Scripts,
} from "../../commands/context/context.ts";
import { selectDatabase } from "../../commands/databases.ts";
import { COMMANDS } from "../../commands/table.ts";
import { SCRIPT_MS_MAX, WAL_RECORD_BYTES_MAX } from "../../limits.ts";
import type { DroppingWriter, ReplyWriter } from "../../protocol/reply_writer.ts";
import type { RequestBatch } from "../../protocol/request_batch.ts";
import type { Interpreter, ScriptArguments } from "../../scripts/interpreter.ts";
import { loadLuaModule } from "../../scripts/lua_module.ts";
import type { ScriptHost } from "../../scripts/redis_functions.ts";
import { RUNNING_FUNCTION, RUNNING_SCRIPT, SCRIPT_CALL_BYTES_MAX } from "../../store/store.ts";
import { COUNTER, type WorkerMetrics } from "../../telemetry/metrics.ts";
import type { EffectLog } from "../../wal/effects.ts";
import type { Admission } from "../admission.ts";
import type { BatchAccounts } from "../batch_accounts.ts";
import type { MemoryReservation } from "../memory_reservation.ts";
import { hashKeys, keysOf } from "../command_keys.ts";
import { IN_SCRIPT } from "../entry_path.ts";
import type { HeldCommands } from "../held_commands.ts";
import { HeldShards } from "../held_shards.ts";
import { NestedCall } from "../nested_call.ts";
import { COUNTED, type Invocation, RANGE } from "../../protocol/key_spec.ts";
import type { KeyRange } from "../../scripts/script_analysis.ts";
import { readScriptFlags } from "../../scripts/script_flags.ts";
import { FunctionCatalog, type LoadedLibrary } from "./function_catalog.ts";
import { FunctionLibraries } from "./function_libraries.ts";
import { runSampleScript } from "./sample_script.ts";
import { type CachedScript, ScriptCache } from "./script_cache.ts";
import { lateImport } from "../../runtime/late_import.ts";

const importInterpreter = lateImport("Lua", () => import("../../scripts/interpreter.ts"));

const UNDECLARED_KEY = "ERR Script attempted to access a key that is not among its KEYS";
const READ_ONLY = "ERR Write commands are not allowed from read-only scripts.";

const WRITE_SCRIPT_IN_RO = "ERR Can not execute a script with write flag using *_ro command.";
const LIBRARY_MS_MAX = 500;
/** After this time a script is visible to SCRIPT KILL and FUNCTION STATS. */
const LONG_MS = 10;
/** The time limit is checked once per this many fast commands that a script calls. */
const CALLS_PER_TIME_CHECK = 16;
/** After a call whose arguments and reply exceed this size, the time limit is checked again. */
const LONG_CALL_BYTES = 1_048_576;
/** The length to which a script's source is cut in the server log. */
const LOGGED_SOURCE_BYTES_MAX = 500;
const decoder = new TextDecoder();

export class ScriptRunner implements Scripts, ScriptHost {
  readonly #context: CommandContext;
  readonly #effects: EffectLog | null;
  readonly #admission: Admission;
  readonly #accounts: BatchAccounts;
  readonly #reservation: MemoryReservation;
  readonly #held: HeldCommands;
  readonly #metrics: WorkerMetrics;
  readonly #silent: DroppingWriter;
  readonly #shards: HeldShards;
  readonly #cache: ScriptCache;
  readonly #catalog: FunctionCatalog;
  readonly #libraries: FunctionLibraries;
  #replies: ReplyWriter | null = null;
  /** Creates an interpreter. Null until the Lua module is loaded. */
  #createInterpreter: (() => Interpreter) | null = null;
  #interpreter: Interpreter | null = null;

  /** Whether a library is being loaded, which has its own time limit. */
  #isLoading = false;
  /** The following fields describe the running script. */
  #isReadOnly = false;
  /** The script, or the name of the function. */
  #running: CachedScript | string = "";
  #args: ScriptArguments | null = null;
  #beganAtMs = 0;
  #callCount = 0;
  #callBytesMax = 0;
  #errorsBefore = 0;
  #isListedAsLong = false;
  #isLoggedAsSlow = false;
  /** Whether the script ended before the first check of the time. */
  #isShort = false;
  #ranOutOfMemory = false;
  /** Whether the script runs inside EXEC, which already holds the shards. */
  #isNested = false;
  /** Whether all shards are locked, instead of only those of the declared keys. */
  #holdsAll = false;
  /** The caller's database, which is restored afterwards. */
  #databaseNumber = 0;
  readonly #outer = new NestedCall();

  constructor(
    context: CommandContext,
    effects: EffectLog | null,
    admission: Admission,
    accounts: BatchAccounts,
    reservation: MemoryReservation,
    held: HeldCommands,
    metrics: WorkerMetrics,
    silent: DroppingWriter,
  ) {
    this.#context = context;
    this.#effects = effects;
    this.#admission = admission;
    this.#accounts = accounts;
    this.#reservation = reservation;
    this.#held = held;
    this.#metrics = metrics;
    this.#silent = silent;
    this.#shards = new HeldShards(context.store);
    this.#cache = new ScriptCache(context.store.scripts, keyRangeOf);
    this.#catalog = new FunctionCatalog(context.store.functions, keyRangeOf);
    this.#libraries = new FunctionLibraries(this.#catalog, effects);
  }

  /** Loads the interpreter. Returns null if it is ready. */
  prepare(): Promise<void> | null {
    if (this.#createInterpreter !== null) return null;
    const parts = Promise.all([
      loadLuaModule(),
      importInterpreter(),
      JSON_HANDLERS.load(),
      TABLE_HANDLERS.load(),
    ]);
    return parts.then(([module, { Interpreter }]) => {
      this.#createInterpreter = () => new Interpreter(module, this);
    });
  }

  /** Creates and warms up the interpreter, unless a script has done so. Requires `prepare()`. */
  warmUp(): void {
    if (this.#interpreter !== null) return;
    runSampleScript(this.#openInterpreter(), keyRangeOf, this.#silent);
  }

  // ---- commands ---------------------------------------------------------------------------------

  run(c: CommandContext, { isNamed, isReadOnly }: ScriptCall): void {
    const keyCount = c.argInteger(2), count = c.argCount - 3;
    if (keyCount !== keyCount) return c.failNotInteger();
    if (keyCount > count) return c.reply.error(errors.KEYS_TOO_MANY);
    if (keyCount < 0) return c.reply.error(errors.KEYS_NEGATIVE);
    const interpreter = this.#openInterpreter(), at = c.first + 1;
    const script = isNamed ? this.#cache.named(c.batch, at) : this.#cache.ofText(c.batch, at);
    if (script === null) return c.reply.error(errors.NO_SCRIPT);
    if (typeof script === "string") {
      this.#releaseLargeInterpreter();
      return c.reply.error(`ERR ${script}`);
    }
    const { flags } = script;
    if (isReadOnly && flags.isDeclared && !flags.noWrites) {
      return c.reply.error(WRITE_SCRIPT_IN_RO);
    }
    this.#isReadOnly = isReadOnly || flags.noWrites;
    if (!this.#admit(c, flags.isDeclared, flags.allowsOom)) return;
    const args = { batch: c.batch, first: c.first + 3, keyCount, count };
    const { reply } = c, { analysis } = script;
    if (analysis.mentionsSwapdb && waitsToSwap(c)) return;
    this.#holdShards(c, analysis.usesOnlyDeclaredKeys ? keyCount : -1);
    if (this.#waitsForDisk(c)) return;
    this.#begin(c, script, args);
    reply.mark();
    try {
      interpreter.run(script.compiled, script.sha1, args, reply, analysis);
    } catch (error) {
      this.#abandon(c, error);
    }
    this.#end(c);
  }

  callFunction(c: CommandContext, isReadOnly: boolean): void {
    const interpreter = this.#openFunctions(), found = this.#catalog.find(c.argText(1));
    if (found === undefined) return c.reply.error("ERR Function not found");
    const keyCount = c.argInteger(2), count = c.argCount - 3;
    if (keyCount !== keyCount) return c.reply.error("ERR Bad number of keys provided");
    if (keyCount > count) return c.reply.error(errors.KEYS_TOO_MANY);
    if (keyCount < 0) return c.reply.error(errors.KEYS_NEGATIVE);
    const { name, flags, callback } = found.registered, noWrites = flags.includes("no-writes");
    if (isReadOnly && !noWrites) return c.reply.error(WRITE_SCRIPT_IN_RO);
    this.#isReadOnly = noWrites;
    if (!this.#admit(c, true, flags.includes("allow-oom"))) return;
    const args = { batch: c.batch, first: c.first + 3, keyCount, count }, { reply } = c;
    const traits = this.#catalog.traitsOf(found.library);
    if (traits.mentionsSwapdb && waitsToSwap(c)) return;
    this.#holdShards(c, traits.usesOnlyDeclaredKeys ? keyCount : -1);
    if (this.#waitsForDisk(c)) return;
    this.#begin(c, name, args);
    reply.mark();
    try {
      interpreter.run(callback, name, args, reply, traits);
    } catch (error) {
      this.#abandon(c, error);
    }
    this.#end(c);
  }

  declaresNoWrites(commandName: string, { batch, first }: Invocation): boolean {
    const argument = batch.bytes.slice(batch.argStart[first + 1], batch.argEnd[first + 1]);
    if (commandName === "fcall") {
      this.#openFunctions();
      const found = this.#catalog.find(decoder.decode(argument));
      return found?.registered.flags.includes("no-writes") === true;
    }
    const text = commandName === "eval"
      ? argument
      : this.#context.store.scripts.find(decoder.decode(argument).toLowerCase());
    const flags = text === null ? "" : readScriptFlags(text);
    return typeof flags !== "string" && flags.noWrites;
  }

  /**
   * Checks memory for a script that declares flags, and replies with an error if it may not start.
   * Other scripts are checked at their first write.
   */
  #admit(c: CommandContext, hasFlags: boolean, allowsOom: boolean): boolean {
    const error = hasFlags && !this.#isReadOnly
      ? this.#admission.memory.checkWrite(!allowsOom)
      : null;
    if (error !== null) c.reply.error(error);
    return error === null;
  }

  /**
   * Ends a script after an exception, and rethrows. The exception has unwound the interpreter, so
   * its state is lost. The script's earlier writes stay.
   */
  #abandon(c: CommandContext, error: unknown): never {
    this.#interpreter = null;
    if (!c.store.isMutating) {
      this.#replies!.out.discard();
      this.#end(c);
    }
    throw error;
  }

  get libraries(): readonly FunctionLibrary[] {
    this.#openFunctions();
    return this.#catalog.libraries;
  }

  addLibraries(
    c: CommandContext,
    codes: readonly Uint8Array[],
    policy: LibraryPolicy,
  ): string | null {
    const interpreter = this.#openFunctions(), added: LoadedLibrary[] = [];
    let problem: string | null = null;
    this.#isLoading = true;
    for (const code of codes) {
      this.#beganAtMs = 0;
      const library = this.#catalog.load(code);
      if (typeof library === "string") {
        problem = `ERR ${library}`;
        break;
      }
      added.push(library);
    }
    problem ??= this.#libraries.add(c, interpreter, added, policy);
    const lastName = added.at(-1)?.name ?? "";
    this.#beganAtMs = 0;
    if (problem === null) this.#catalog.begin(interpreter, added);
    this.#isLoading = false;
    for (const each of added) this.#catalog.drop(each);
    this.#releaseLargeInterpreter();
    if (problem === null) return lastName;
    return c.fail(problem, null);
  }

  removeLibrary(c: CommandContext, name: string | null): boolean {
    const problem = this.#libraries.remove(c, name);
    if (problem !== null) c.reply.error(problem);
    return problem === null;
  }

  #openFunctions(): Interpreter {
    const interpreter = this.#openInterpreter();
    this.#isLoading = true;
    this.#beganAtMs = 0;
    this.#catalog.begin(interpreter);
    this.#isLoading = false;
    return interpreter;
  }

  load(c: CommandContext): void {
    this.#openInterpreter();
    const script = this.#cache.ofText(c.batch, c.first + 2);
    this.#releaseLargeInterpreter();
    if (typeof script === "string") return c.reply.error(`ERR ${script}`);
    if (!this.#storePermanently(c, script)) return c.reply.error(errors.SCRIPTS_FULL);
    c.services.cluster?.noteCatalogChange();
    c.reply.bulkText(script.sha1);
  }

  /**
   * Adds a script from SCRIPT LOAD to the shared table, where it is never evicted. Returns false if
   * the table is full.
   */
  #storePermanently({ store: { scripts } }: CommandContext, { sha1, text }: CachedScript): boolean {
    if (!scripts.has(sha1)) return scripts.put(sha1, text);
    scripts.keep(sha1);
    return true;
  }

  #openInterpreter(): Interpreter {
    this.#releaseLargeInterpreter();
    if (this.#interpreter === null) {
      this.#replies ??= this.#silent.createBuffered();
      this.#interpreter = this.#createInterpreter!();
    }
    this.#cache.begin(this.#interpreter);
    return this.#interpreter;
  }

  /** Frees an interpreter that has grown large, without waiting for the next script. */
  #releaseLargeInterpreter(): void {
    if (this.#interpreter?.needsReplacement !== true) return;
    this.#interpreter.close();
    this.#interpreter = null;
    this.#cache.reset(null);
    this.#catalog.reset(null);
  }

  /** Returns whether the script that has just run was certainly fast, and resets the flag. */
  takeShort(): boolean {
    const isShort = this.#isShort;
    this.#isShort = false;
    return isShort;
  }

  // ---- a run ------------------------------------------------------------------------------------

  /** Holds the shards of the first `keyCount` keys, or all shards for −1. */
  #holdShards(c: CommandContext, keyCount: number): void {
    this.#isNested = c.isInTransaction;
    this.#holdsAll = true;
    if (this.#isNested) return;
    const shards = this.#shards, { batch, first, session } = c, { settings } = c.services;
    if (keyCount >= 0) {
      shards.clear();
      for (let at = first + 3; at < first + 3 + keyCount; at++) shards.add(batch.argHash[at]);
      shards.hold();
      this.#holdsAll = false;
      if (settings.databaseVersion === session.databaseVersion) return;
      // A SWAPDB has changed the keys' shards before they were locked.
      shards.release();
      this.#holdsAll = true;
    }
    shards.clear();
    shards.addAll();
    shards.hold();
    selectDatabase(session, settings, session.databaseNumber);
  }

  /**
   * If the value of a declared key is on disk: unlocks, makes the command wait, and returns true.
   */
  #waitsForDisk(c: CommandContext): boolean {
    const { disk } = this.#held;
    if (disk === null || this.#isNested) return false;
    const command = COMMANDS.resolve(c.batch, c.first, c.argCount)!;
    hashKeys(c, command, c.session.database);
    disk.requestValues(command, true);
    if (!c.diskValues.isRequested) return false;
    this.#shards.release();
    c.wait = disk.wait();
    return true;
  }

  #begin(c: CommandContext, running: CachedScript | string, args: ScriptArguments): void {
    this.#running = running;
    this.#args = args;
    this.#callBytesMax = this.memoryBytesMax;
    this.#databaseNumber = c.session.databaseNumber;
    this.#outer.save(c);
    this.#errorsBefore = c.reply.out.errors.length;
    c.script.hasWritten = false;
    this.#ranOutOfMemory = false;
    this.#isLoggedAsSlow = false;
    this.#beganAtMs = 0;
    c.isInTransaction = c.isLocked = true;
    c.isInScript = true;
    if (!this.#isNested) {
      this.#effects?.beginAtomic(0);
      this.#reservation.beginAtomic();
      c.services.searches.beginAtomic(this.#shards);
    }
    c.isText = false;
    c.first = 0;
    c.reply = this.#replies!;
  }

  /** Restores the calling command's context, and publishes the WAL record. */
  #end(c: CommandContext): void {
    const { session } = c;
    this.#isShort = this.#beganAtMs === 0;
    this.#running = "";
    this.#outer.restore(c);
    c.isInScript = false;
    c.script.fieldsets = null;
    this.#accounts.endScript(c, this.#errorsBefore);
    this.#releaseLargeInterpreter();
    if (session.databaseNumber !== this.#databaseNumber) {
      selectDatabase(session, c.services.settings, this.#databaseNumber);
    }
    if (this.#isListedAsLong) {
      this.#isListedAsLong = false;
      c.store.longScripts.clear(c.services.workerIndex);
    }
    if (this.#isNested) return;
    c.services.searches.endAtomic();
    this.#held.serveKeys(this.#shards);
    this.#effects?.publish();
    this.#reservation.endAtomic();
    this.#shards.release();
    if (c.script.hasWritten) this.#metrics.counters[COUNTER.writeGroups]++;
    // Free memory now, so that the client's next attempt can succeed.
    if (this.#ranOutOfMemory) c.staging.reclaim(c.nowMs, 0);
  }

  // ---- calls from scripts -----------------------------------------------------------------------

  get replies(): ReplyWriter {
    return this.#replies!;
  }

  isCommand(batch: RequestBatch): boolean {
    const command = COMMANDS.resolve(batch, 0, batch.argCount);
    return command !== null && (command.subcommands === null || command.hasArity(1));
  }

  isAllowed(batch: RequestBatch): boolean {
    const { argCount } = batch, command = COMMANDS.resolve(batch, 0, argCount)!;
    const permissions = this.#context.session.permissions;
    return permissions === null || !command.hasArity(argCount) ||
      permissions.denial(command, batch, 0, argCount) === null;
  }

  call(batch: RequestBatch): string | null {
    const c = this.#context, command = COMMANDS.resolve(batch, 0, batch.argCount)!;
    c.batch = batch;
    c.argCount = batch.argCount;
    if (command !== null) hashKeys(c, command, c.session.database);
    const rejection = this.#admission.admit(command, IN_SCRIPT) as string | null;
    // On a replica, the error for a read-only script takes precedence over READONLY.
    if (
      this.#isReadOnly && command?.isWrite && (rejection ?? "READONLY ").startsWith("READONLY ")
    ) {
      return this.#accounts.rejectNested(command, READ_ONLY);
    }
    if (rejection !== null) return this.#accounts.rejectNested(command, rejection);
    if (command.isSlow || ++this.#callCount % CALLS_PER_TIME_CHECK === 0) {
      // Check the time here too. The interpreter only counts Lua instructions, and one call may
      // take as long as a million instructions.
      const reason = this.stopReason();
      if (reason !== null) return reason;
    }
    if (!this.#holdsAll && !this.#holdsKeys(command)) return UNDECLARED_KEY;
    // Lua's memory does not limit this size, because the arguments may all be the same string.
    const callBytes = argumentBytes(batch);
    if (
      callBytes > LONG_CALL_BYTES && command.isWrite &&
      this.#effects?.fitsRecord(callBytes) === false
    ) {
      return this.#accounts.rejectNested(command, errors.walRecordTooLarge(WAL_RECORD_BYTES_MAX));
    }
    const outOfMemory = command.isWrite
      ? this.#admission.memory.checkWrite(command.deniesOom)
      : null;
    if (outOfMemory !== null) return this.#accounts.rejectNested(command, outOfMemory);
    if (command.isWrite && !this.#prepareWrite(command)) {
      this.#held.end();
      return errors.OUT_OF_MEMORY;
    }
    const { reply } = c, errorsBefore = reply.out.errors.length;
    const bytesMax = this.#callBytesMax, sinceMs = this.#accounts.beginNested(c, command);
    if (!this.#held.run(command, null, bytesMax)) this.#ranOutOfMemory = true;
    this.#held.end();
    this.#accounts.endNested(c, command, sinceMs, errorsBefore, true);
    if (command.isSlow) c.services.reportAlive();
    const { out } = reply, replyBytes = out.segmentBytes + out.valueBytes;
    // After a large call, make the next call check the time limit.
    if (callBytes + replyBytes > LONG_CALL_BYTES) this.#callCount = -1;
    if (replyBytes <= bytesMax) return null;
    out.discard();
    return `ERR the reply exceeds the script memory limit of ${bytesMax} bytes`;
  }

  get redisVersion(): string {
    return this.#context.services.config.redisVersion;
  }

  get memoryBytesMax(): number {
    const { settings, config } = this.#context.services;
    return settings.scriptBytesMax(config.workerCount);
  }

  get replyBytesMax(): number {
    return this.#context.services.settings.clientOutputBytesMax;
  }

  replyTooLarge(): string {
    return errors.replyTooLarge(this.replyBytesMax);
  }

  stopReason(): string | null {
    const { services, store, script: { hasWritten } } = this.#context;
    const nowMs = performance.now();
    services.reportAlive();
    if (this.#beganAtMs === 0) {
      this.#beganAtMs = nowMs;
      // The script's time is measured from this first check on. The Lua hook counts instructions
      // across scripts, so it may have fired in a script that has only just begun.
      if (!this.#isLoading) return null;
    }
    if (this.#isLoading) {
      return nowMs - this.#beganAtMs < LIBRARY_MS_MAX ? null : "ERR FUNCTION LOAD timeout";
    }
    const tookMs = nowMs - this.#beganAtMs;
    if (tookMs < LONG_MS) return null;
    if (!this.#isListedAsLong) {
      this.#isListedAsLong = true;
      const kind = typeof this.#running === "string" ? RUNNING_FUNCTION : RUNNING_SCRIPT;
      store.longScripts.begin(services.workerIndex, kind, Date.now(), wordsOf(this.#args!));
    }
    const isKillRequested = store.longScripts.note(services.workerIndex, hasWritten);
    if (isKillRequested && !hasWritten) return "ERR Script killed by user with SCRIPT KILL...";
    const msMax = Math.min(services.settings.scriptMsMax || SCRIPT_MS_MAX, SCRIPT_MS_MAX);
    if (tookMs < msMax) return null;
    if (!hasWritten) return errors.scriptTooLong(msMax);
    this.#reportSlowWriter(tookMs);
    return null;
  }

  /** Warns once of a slow script that has written, and ends the process at the hard time limit. */
  #reportSlowWriter(tookMs: number): void {
    const { services } = this.#context;
    const limitS = SCRIPT_MS_MAX / 1000;
    if (tookMs >= SCRIPT_MS_MAX) {
      services.abort(
        `exiting without the writes of a script that has run for ${limitS} s: ` +
          descriptionOf(this.#running),
      );
    }
    if (this.#isLoggedAsSlow) return;
    this.#isLoggedAsSlow = true;
    services.log(
      "warning",
      `a slow script has written, so other clients wait for it, for up to ${limitS} s: ` +
        descriptionOf(this.#running),
    );
  }

  log(level: number, text: string): void {
    this.#context.services.log(level === 3 ? "warning" : level === 2 ? "info" : "debug", text);
  }

  /**
   * Checks that the command's keys are held, in case the analysis wrongly found that the script
   * uses only its declared keys.
   */
  #holdsKeys(command: Command): boolean {
    if (command.hasOneKey && command.firstKey < this.#context.argCount) {
      return this.#shards.has(this.#context.batch.argHash[command.firstKey]);
    }
    if (command.keys.length === 0) return command.has("no_keyspace");
    const c = this.#context, { count, positions } = keysOf(c, command);
    for (let i = 0; i < count; i++) {
      if (!this.#shards.has(c.batch.argHash[positions[i]])) return false;
    }
    return true;
  }

  /** Stages large values in blocks. Returns false if there is no memory. */
  #prepareWrite(command: Command): boolean {
    this.#context.script.hasWritten = true;
    if (command.valueArgument === 0 || command.appends || this.#reservation.tryToStage(command)) {
      return true;
    }
    this.#ranOutOfMemory = true;
    return false;
  }
}

/** Identifies a script or function for the server log. Its arguments may be secret. */
function descriptionOf(running: CachedScript | string): string {
  if (typeof running === "string") return `function ${running}`;
  const source = decoder.decode(running.text.slice(0, LOGGED_SOURCE_BYTES_MAX));
  return `${running.sha1} ${JSON.stringify(source)}`;
}

function argumentBytes({ argStart, argEnd, argCount }: RequestBatch): number {
  let bytes = 0;
  for (let at = 0; at < argCount; at++) bytes += argEnd[at] - argStart[at];
  return bytes;
}

/** Raises the barrier that SWAPDB needs. Returns true if the command must wait for it. */
function waitsToSwap(c: CommandContext): boolean {
  return !c.isInTransaction && (c.wait = c.runners.swapBarrier.raise()) !== null;
}

/**
 * Returns the arguments of the command that started the script, as Latin-1. They are truncated to
 * fit the table of long-running scripts.
 */
function wordsOf({ batch, first, count }: ScriptArguments): string[] {
  const words: string[] = [], latin1 = new TextDecoder("latin1");
  let bytes = 0;
  for (let at = first - 3; at < first + count; at++) {
    const start = batch.argStart[at], end = batch.argEnd[at];
    bytes += end - start;
    if (bytes > SCRIPT_CALL_BYTES_MAX) break;
    words.push(latin1.decode(batch.bytes.slice(start, end)));
  }
  return words;
}

/**
 * Returns a range of arguments that includes all keys of a command, or null if the command may
 * access other keys.
 */
function keyRangeOf(name: string): KeyRange | null {
  const command = COMMANDS.find(name);
  if (command === null) return null;
  if (command.has("no_keyspace")) return { firstKey: 0, lastKey: 0, keyStep: 0 };
  const { firstKey, keyStep, keys } = command, last = keys.at(-1);
  if (firstKey === 0 || command.prepare !== undefined || command.has("undeclared_keys")) {
    return null;
  }
  if (last!.search !== RANGE && last!.search !== COUNTED) return null;
  return { firstKey, lastKey: last!.search === RANGE ? last!.last : -1, keyStep };
}
