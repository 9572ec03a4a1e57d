// The Lua interpreter that compiles and runs scripts. Scripts are sandboxed, limited in memory and
// time, and get the same results and errors as in Redis. Their commands run through a ScriptHost.
import { pushArray } from "./lua_stack.ts";
import { releasePages } from "../bytes/mapped_bytes.ts";
import type { ReplyWriter } from "../protocol/reply_writer.ts";
import type { RequestBatch } from "../protocol/request_batch.ts";
import { SCRIPT_MEMORY_BYTES_KEPT_MAX } from "../limits.ts";
import { createBaseFunctions } from "./base_functions.ts";
import { pushErrorTable, truncateAtNul } from "./error_table.ts";
import { FunctionLoader, type RegisteredFunction } from "./function_loader.ts";
import { CjsonLibrary } from "./libraries/cjson.ts";
import {
  openLuaLibraries,
  pushHostLibraries,
  pushLibrary,
  setConstants,
} from "./library_opener.ts";
import { GLOBALS, HOOK_COUNT, type LuaState, REGISTRY, TABLE } from "./lua_api.ts";
import { FatalLuaError, LuaMachine } from "./lua_machine.ts";
import { createRedisFunctions, type ScriptHost, type ScriptState } from "./redis_functions.ts";
import { LuaToReply } from "./lua_to_reply.ts";
import { PLAIN_NAMES, SANDBOX } from "./sandbox.ts";

/**
 * The hook reads the clock after this many Lua instructions. They take about 10 µs, or seconds if
 * each copies a long string. The time limit is checked after READINGS_PER_CHECK readings, or when
 * CHECK_MS have passed.
 */
const STEPS_PER_CHECK = 1000;
const READINGS_PER_CHECK = 100;
const CHECK_MS = 10;
const CHUNK_NAME = "@user_script";
const ERROR_HANDLER_INDEX = 1;
const GLOBALS_INDEX = 2;
const KEYS_INDEX = 3;
const ARGV_INDEX = 4;
const RESERVED_SLOTS = 4;
/**
 * The number of Lua instructions that the error handler may run after a script is stopped outside
 * the hook. Lua suspends hooks only inside one, so the hook could otherwise stop the handler too.
 */
const ERROR_HANDLER_STEPS = 100;
/** Stack slots reserved for raising an error inside one of Lua's own functions. */
const ERROR_SLOTS = 8;
const LOG_LEVELS = { LOG_DEBUG: 0, LOG_VERBOSE: 1, LOG_NOTICE: 2, LOG_WARNING: 3 };
const PROPAGATION = { REPL_NONE: 0, REPL_AOF: 1, REPL_SLAVE: 2, REPL_REPLICA: 2, REPL_ALL: 3 };

/**
 * The state for function libraries. `globals` and `loading` are registry references to the globals
 * that functions see when they run and while their library loads. `show` refers to the Lua function
 * that switches between the two.
 */
interface FunctionTables {
  readonly loader: FunctionLoader;
  readonly globals: number;
  readonly show: number;
  readonly loading: number;
}

/** The results of static analysis that affect how a script is run. */
export interface ScriptTraits {
  /** Whether the script may write to shared tables in a way that bypasses their metatables. */
  readonly mayWriteSharedTables: boolean;
  /**
   * Whether the script leaves KEYS and ARGV unmodified, so that the next one can reuse the tables.
   */
  readonly keepsArguments: boolean;
  /** Whether the script is a function, which receives keys and arguments as parameters. */
  readonly isFunction?: boolean;
}

/** The position of a script's `count` arguments in a batch. The first `keyCount` are keys. */
export interface ScriptArguments {
  readonly batch: RequestBatch;
  readonly first: number;
  readonly keyCount: number;
  readonly count: number;
}

export class Interpreter {
  /** Set when the interpreter must be replaced, which discards its compiled scripts. */
  needsReplacement = false;

  readonly #lua: LuaMachine;
  readonly #host: ScriptHost;
  readonly #state: ScriptState = { version: 2, isRunning: false, isCalling: false };
  readonly #toReply: LuaToReply;
  readonly #cjson: CjsonLibrary;
  readonly #hook: number;
  #isStopping = false;
  #clockReadings = 0;
  /**
   * The time of the last time limit check, or 0 until the hook first fires for the running script.
   */
  #checkedAtMs = 0;
  /** Registry references: the error handler, the cleanup function, and the table of globals. */
  readonly #errorHandler: number;
  readonly #cleanup: number;
  readonly #globals: number;
  /** Registry references: the `redis` table, and the sandbox's `loading()` and `switch()`. */
  readonly #redis: number;
  readonly #loading: number;
  readonly #switch: number;
  #functions: FunctionTables | null = null;
  /** Whether the Lua stack is still as `#setStack()` left it. */
  #hasStack = false;
  /** The current length of the reused KEYS table. */
  #keysLength = 0;
  /** The current length of the reused ARGV table. */
  #argvLength = 0;
  /** C strings for the names KEYS and ARGV. */
  readonly #keysName: number;
  readonly #argvName: number;

  constructor(module: WebAssembly.Module, host: ScriptHost) {
    const lua = this.#lua = new LuaMachine(module, () => host.memoryBytesMax);
    const { api, main } = lua;
    this.#host = host;
    this.#toReply = new LuaToReply(lua, () => host.stopReason());
    this.#cjson = new CjsonLibrary(lua);
    this.#hook = lua.addHook((l) => {
      if (this.#isStopping || this.#isCheckDue()) this.#checkTimeLimit(l);
    });
    lua.onLongCall = (l) => this.#checkTimeLimit(l, ERROR_HANDLER_STEPS);
    openLuaLibraries(lua);
    api.lua_getfield(main, GLOBALS, lua.name("next"));
    const plainNext = lua.keep(main);
    api.lua_createtable(main, 0, 0);
    const real = lua.keep(main);
    pushHostLibraries(lua, createBaseFunctions(lua, real, plainNext), this.#cjson);
    api.lua_rawgeti(main, REGISTRY, real);
    lua.pushText(main, PLAIN_NAMES);
    api.lua_getfield(main, GLOBALS, lua.name("debug"));
    lua.run(SANDBOX, "=sandbox", 4);
    this.#switch = lua.keep(main);
    this.#loading = lua.keep(main);
    this.#cleanup = lua.keep(main);
    this.#errorHandler = lua.keep(main);
    // The stack now holds `globals` and `protect`. Add `redis` and the error handler to the
    // globals.
    api.lua_pushvalue(main, 1);
    api.lua_createtable(main, 0, 0);
    api.lua_pushvalue(main, 2);
    pushLibrary(lua, createRedisFunctions(lua, this.#host, this.#state));
    setConstants(lua, { ...LOG_LEVELS, ...PROPAGATION }, this.#host.redisVersion);
    api.lua_call(main, 1, 1);
    api.lua_pushvalue(main, -1);
    this.#redis = lua.keep(main);
    api.lua_setfield(main, -2, lua.name("redis"));
    api.lua_rawgeti(main, REGISTRY, this.#errorHandler);
    api.lua_setfield(main, -2, lua.name("__redis__err__handler"));
    api.lua_call(main, 1, 2);
    api.lua_replace(main, GLOBALS);
    this.#globals = lua.keep(main);
    api.lua_settop(main, 0);
    this.#keysName = lua.name("KEYS");
    this.#argvName = lua.name("ARGV");
    this.#setHook(main, STEPS_PER_CHECK);
  }

  get sizeBytes(): number {
    return this.#lua.sizeBytes;
  }

  /**
   * Returns the memory to the system, after which the interpreter must not be used. V8's optimized
   * code may refer to the instance, and so keep it from the garbage collector indefinitely.
   */
  close(): void {
    releasePages(this.#lua.bytes);
  }

  /** Compiles a script. Returns its registry reference, or an error message. */
  compile(text: Uint8Array): number | string {
    const lua = this.#lua;
    try {
      const error = lua.compile(lua.main, text, CHUNK_NAME);
      if (lua.sizeBytes > SCRIPT_MEMORY_BYTES_KEPT_MAX) this.needsReplacement = true;
      return error ?? lua.keep(lua.main);
    } catch (error) {
      return this.#handleFatalError(error);
    }
  }

  /** Releases a compiled script. */
  drop(script: number): void {
    if (this.needsReplacement) return;
    this.#functions?.loader.forget(script);
    this.#lua.api.luaL_unref(this.#lua.main, REGISTRY, script);
  }

  /** Runs a library's code. Returns the functions that it registered, or an error message. */
  loadLibrary(code: Uint8Array): RegisteredFunction[] | string {
    try {
      return this.#loadLibrary(code);
    } catch (error) {
      return `Error registering functions: ${this.#handleFatalError(error)}`;
    }
  }

  #loadLibrary(code: Uint8Array): RegisteredFunction[] | string {
    const lua = this.#lua,
      { api, main } = lua,
      functions = this.#functions ??= this.#openFunctions();
    const { loader, globals, show, loading } = functions;
    this.#hasStack = false;
    api.lua_settop(main, 0);
    const error = lua.compile(main, code, "@user_function");
    if (error !== null) return `Error compiling function: ${error}`;
    api.lua_rawgeti(main, REGISTRY, globals);
    api.lua_setfenv(main, 1);
    api.lua_rawgeti(main, REGISTRY, show);
    api.lua_rawgeti(main, REGISTRY, loading);
    api.lua_call(main, 1, 0);
    loader.begin();
    const hasFailed = api.lua_pcall(main, 0, 0, 0) !== 0, found = loader.end();
    const text = !hasFailed
      ? ""
      : api.lua_type(main, -1) === TABLE
      ? lua.textOf(main, -1, "err")
      : `ERR ${lua.text(main, -1)}`;
    api.lua_rawgeti(main, REGISTRY, show);
    api.lua_call(main, 0, 0);
    this.#resetHook();
    if (!hasFailed) return found;
    for (const { callback } of found) this.drop(callback);
    return `Error registering functions: ${text}`;
  }

  /** Runs a script and replies with its result. `name` identifies the script in errors. */
  run(
    script: number,
    name: string,
    args: ScriptArguments,
    to: ReplyWriter,
    traits: ScriptTraits,
  ): void {
    const lua = this.#lua, { api, main } = lua, state = this.#state;
    const isFunction = traits.isFunction === true;
    state.isRunning = true;
    state.version = 2;
    try {
      let failure = traits.keepsArguments ? this.#runWithReusedTables(script, args) : -1;
      if (failure < 0) {
        this.#setStack();
        this.#setArguments(args, isFunction);
        api.lua_rawgeti(main, REGISTRY, script);
        // Move the function below its two arguments.
        if (isFunction) api.lua_insert(main, -3);
        failure = api.lua_pcall(main, isFunction ? 2 : 0, 1, ERROR_HANDLER_INDEX);
      }
      if (failure === 0) {
        if (!this.#toReply.reply(main, to, state.version, this.#host.replyBytesMax)) {
          to.rewind();
          to.error(this.#toReply.stopReason ?? this.#host.replyTooLarge());
        }
      } else this.#replyError(name, to);
      if (traits.mayWriteSharedTables) {
        api.lua_rawgeti(main, REGISTRY, this.#cleanup);
        api.lua_pcall(main, 0, 0, 0);
      }
    } catch (error) {
      const message = this.#handleFatalError(error);
      to.rewind();
      to.error(`ERR Error running script ${name}, ${message}`);
    }
    state.isRunning = false;
    this.#cjson.reset();
    this.#resetHook();
    if (lua.sizeBytes > SCRIPT_MEMORY_BYTES_KEPT_MAX) this.needsReplacement = true;
  }

  // ---- execution ----

  /**
   * Sets up the bottom of the stack: the error handler, the globals, and the KEYS and ARGV tables
   * that are reused by scripts that do not modify them.
   */
  #setStack(): void {
    const { api, main } = this.#lua;
    if (this.#hasStack) return api.lua_settop(main, RESERVED_SLOTS);
    this.#hasStack = true;
    api.lua_settop(main, 0);
    api.lua_rawgeti(main, REGISTRY, this.#errorHandler);
    api.lua_rawgeti(main, REGISTRY, this.#globals);
    this.#keysLength = this.#argvLength = 0;
    for (const [index, name] of [[KEYS_INDEX, this.#keysName], [ARGV_INDEX, this.#argvName]]) {
      api.lua_createtable(main, 0, 0);
      api.lua_pushvalue(main, index);
      api.lua_setfield(main, GLOBALS_INDEX, name);
    }
  }

  /**
   * Runs a script with the reused KEYS and ARGV. Returns the status of `lua_pcall()`, or a negative
   * number if the arguments are too long for this fast path.
   */
  #runWithReusedTables(script: number, { batch, first, keyCount, count }: ScriptArguments): number {
    if (!this.#hasStack) this.#setStack();
    const keysBefore = this.#keysLength, othersBefore = this.#argvLength;
    const failure = this.#lua.runWith(
      script,
      batch,
      first,
      keyCount,
      count,
      keysBefore,
      othersBefore,
    );
    if (failure >= 0) {
      this.#keysLength = keyCount;
      this.#argvLength = count - keyCount;
    }
    return failure;
  }

  /** Creates fresh KEYS and ARGV tables: as globals, or on the stack for a function. */
  #setArguments({ batch, first, keyCount, count }: ScriptArguments, isFunction: boolean): void {
    const { api, main } = this.#lua;
    this.#pushArguments(batch, first, first + keyCount);
    if (!isFunction) api.lua_setfield(main, GLOBALS_INDEX, this.#keysName);
    this.#pushArguments(batch, first + keyCount, first + count);
    if (isFunction) return;
    api.lua_setfield(main, GLOBALS_INDEX, this.#argvName);
    // The next script must reinstall the reused tables.
    this.#hasStack = false;
  }

  /** Pushes a table of arguments. */
  #pushArguments({ bytes, argStart, argEnd }: RequestBatch, from: number, end: number): void {
    const lua = this.#lua, { api, main } = lua;
    pushArray(lua, main, end - from);
    for (let at = from; at < end; at++) {
      lua.push(main, bytes, argStart[at], argEnd[at]);
      api.lua_rawseti(main, -2, at - from + 1);
    }
  }

  #replyError(name: string, to: ReplyWriter): void {
    const lua = this.#lua, { api, main } = lua;
    if (api.lua_type(main, -1) !== TABLE) {
      const text = lua.text(main, -1) ?? "execution failure";
      return to.error(`ERR Error running script ${name}, ${text.slice(0, 100)}`);
    }
    const text = truncateAtNul(lua.textOf(main, -1, "err") ?? "ERR unknown error");
    const source = lua.textOf(main, -1, "source");
    api.lua_getfield(main, -1, lua.name("line"));
    const line = lua.text(main, -1);
    const where = source === null || line === null ? "" : ` script: ${name}, on ${source}:${line}.`;
    to.error(text + where);
  }

  /**
   * Handles a JavaScript exception from Lua. If the interpreter ran out of stack or memory, sets
   * `needsReplacement` and returns the error message. Anything else is a bug and is rethrown.
   */
  #handleFatalError(error: unknown): string {
    if (this.#state.isCalling) throw error;
    const isFatal = error instanceof RangeError || error instanceof WebAssembly.RuntimeError ||
      error instanceof FatalLuaError;
    if (!isFatal) throw error;
    this.needsReplacement = true;
    return error instanceof FatalLuaError ? "not enough memory" : "stack overflow";
  }

  // ---- time limit ----

  #isCheckDue(): boolean {
    const nowMs = performance.now();
    this.#checkedAtMs ||= nowMs;
    const isDue = ++this.#clockReadings % READINGS_PER_CHECK === 0 ||
      nowMs - this.#checkedAtMs >= CHECK_MS;
    if (isDue) this.#checkedAtMs = nowMs;
    return isDue;
  }

  #resetHook(): void {
    this.#checkedAtMs = 0;
    if (this.#isStopping) this.#setHook(this.#lua.main, STEPS_PER_CHECK);
    this.#isStopping = false;
  }

  #setHook(l: LuaState, steps: number): void {
    this.#lua.api.lua_sethook(l, this.#hook, HOOK_COUNT, steps);
  }

  /**
   * Raises an error if the script must stop. From then on the hook fires after `stepsToNext`
   * instructions, because the script could catch the error with `pcall()`.
   */
  #checkTimeLimit(l: LuaState, stepsToNext = 1): void {
    const reason = this.#host.stopReason();
    if (reason === null) return;
    // Do not restart the hook's instruction countdown if it is already running. A Lua loop that
    // matches a pattern gets here in each iteration, so the countdown would never reach 0.
    if (!this.#isStopping || stepsToNext === 1) this.#setHook(l, stepsToNext);
    this.#isStopping = true;
    this.#lua.api.lua_checkstack(l, ERROR_SLOTS);
    pushErrorTable(this.#lua, l, reason);
    this.#lua.api.lua_error(l);
  }

  // ---- initialization ----

  /**
   * Creates the globals that functions see while loading and while running. Called on first use.
   */
  #openFunctions(): FunctionTables {
    const lua = this.#lua, { api, main } = lua, loader = new FunctionLoader(lua);
    this.#hasStack = false;
    api.lua_settop(main, 0);
    api.lua_rawgeti(main, REGISTRY, this.#loading);
    const { log } = createRedisFunctions(lua, this.#host, this.#state);
    pushLibrary(lua, { ...loader.functions(), log });
    setConstants(lua, LOG_LEVELS, this.#host.redisVersion);
    api.lua_call(main, 1, 1);
    const loading = lua.keep(main);
    api.lua_rawgeti(main, REGISTRY, this.#switch);
    api.lua_createtable(main, 0, 0);
    api.lua_rawgeti(main, REGISTRY, this.#redis);
    api.lua_setfield(main, -2, lua.name("redis"));
    api.lua_call(main, 1, 2);
    const show = lua.keep(main), globals = lua.keep(main);
    return { loader, loading, show, globals };
  }
}
