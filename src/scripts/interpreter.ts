// Compiles and runs scripts in one Lua interpreter: sandboxed, bounded in memory and time, with the results and the errors
// of Redis. It knows no command and no key: what scripts call goes to its host.
import type { ReplyWriter } from "../protocol/reply_writer.ts";
import type { RequestBatch } from "../protocol/request_batch.ts";
import { SCRIPT_MEMORY_BYTES_KEPT_MAX } from "../limits.ts";
import { createBaseFunctions } from "./base_functions.ts";
import { beforeZero, pushErrorTable } from "./error_table.ts";
import { FunctionLoader, type RegisteredFunction } from "./function_loader.ts";
import { CjsonLibrary } from "./libraries/cjson.ts";
import {
  openLuaLibraries,
  pushHostLibraries,
  pushLibrary,
  setConstants,
} from "./library_opener.ts";
import { GLOBALS, HOOK_COUNT, type LuaState, REGISTRY, TABLE } from "./lua_api.ts";
import { BrokenMachine, LuaMachine } from "./lua_machine.ts";
import { createRedisFunctions, type ScriptHost, type ScriptState } from "./redis_functions.ts";
import { ReplyMaker } from "./reply_maker.ts";
import { PLAIN_NAMES, SANDBOX } from "./sandbox.ts";

/** Instructions between two looks at the time: about a millisecond. */
const STEPS_PER_LOOK = 100_000;
const FUNCTION_NAME = "@user_script";
const EXPLAIN_PLACE = 1;
const VALUES_PLACE = 2;
const KEYS_PLACE = 3;
const ARGV_PLACE = 4;
const STACK_PLACES = 4;
/** Instructions that the handler of errors has where no hook keeps the next one away. */
const EXPLAIN_STEPS = 100;
/** On the stack, for an error that is raised within one of Lua's own functions. */
const ERROR_PLACES = 8;
const LOG_LEVELS = { LOG_DEBUG: 0, LOG_VERBOSE: 1, LOG_NOTICE: 2, LOG_WARNING: 3 };
const PROPAGATION = { REPL_NONE: 0, REPL_AOF: 1, REPL_SLAVE: 2, REPL_REPLICA: 2, REPL_ALL: 3 };

/** Numbers in the registry: what functions see as globals, what changes that, and what they see while they are loaded. */
interface FunctionTables {
  readonly loader: FunctionLoader;
  readonly globals: number;
  readonly show: number;
  readonly loading: number;
}

/** What is known of a script before it runs. */
export interface ScriptTraits {
  /** It may write into tables that all scripts see, where their metatables do not notice. */
  readonly mayMeddle: boolean;
  /** It leaves KEYS and ARGV as they are, so that the next script can have the same tables. */
  readonly keepsArguments: boolean;
  /** It gets them as its own arguments, not as global values. */
  readonly isFunction?: boolean;
}

/** Where the arguments of a script are in a batch: its keys, then the others. */
export interface ScriptArguments {
  readonly batch: RequestBatch;
  readonly first: number;
  readonly keyCount: number;
  readonly count: number;
}

export class Interpreter {
  /** Set once it is not to be used again: what it has compiled is lost with it. */
  isSpent = false;

  readonly #lua: LuaMachine;
  readonly #host: ScriptHost;
  readonly #state: ScriptState = { version: 2, isRunning: false, isCalling: false };
  readonly #maker: ReplyMaker;
  readonly #cjson: CjsonLibrary;
  readonly #hook: number;
  #isEnding = false;
  /** Numbers in the registry: the handler of errors, what cleans up, and the table of global values. */
  readonly #explain: number;
  readonly #clean: number;
  readonly #values: number;
  /** The table `redis`, and what makes the tables that functions have. */
  readonly #redis: number;
  readonly #loading: number;
  readonly #switch: number;
  #functions: FunctionTables | null = null;
  /** Whether the stack has what `#setStack()` puts there, and how many arguments the tables at its places have. */
  #hasStack = false;
  #keysBefore = 0;
  #othersBefore = 0;
  /** Names of global values. */
  readonly #keysName: number;
  readonly #argvName: number;

  constructor(module: WebAssembly.Module, host: ScriptHost) {
    const lua = this.#lua = new LuaMachine(module, () => host.memoryBytesMax);
    const { api, main } = lua;
    this.#host = host;
    this.#maker = new ReplyMaker(lua);
    this.#cjson = new CjsonLibrary(lua);
    this.#hook = lua.placeHook((l) => this.#look(l));
    lua.onLongCall = (l) => this.#look(l, EXPLAIN_STEPS);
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
    this.#clean = lua.keep(main);
    this.#explain = lua.keep(main);
    // Left: globals, protect. The values of scripts are those that all have, `redis` and the handler.
    api.lua_pushvalue(main, 1);
    api.lua_createtable(main, 0, 0);
    api.lua_pushvalue(main, 2);
    pushLibrary(lua, createRedisFunctions(lua, this.#host, this.#state));
    setConstants(lua, { ...LOG_LEVELS, ...PROPAGATION }, this.#host.redisVersion);
    api.lua_call(main, 1, 1);
    api.lua_pushvalue(main, -1);
    this.#redis = lua.keep(main);
    api.lua_setfield(main, -2, lua.name("redis"));
    api.lua_rawgeti(main, REGISTRY, this.#explain);
    api.lua_setfield(main, -2, lua.name("__redis__err__handler"));
    api.lua_call(main, 1, 2);
    api.lua_replace(main, GLOBALS);
    this.#values = lua.keep(main);
    api.lua_settop(main, 0);
    this.#keysName = lua.name("KEYS");
    this.#argvName = lua.name("ARGV");
    this.#watch(main, STEPS_PER_LOOK);
  }

  get sizeBytes(): number {
    return this.#lua.sizeBytes;
  }

  /** Compiles a script; gives its number here, or what is wrong with it. */
  compile(text: Uint8Array): number | string {
    const lua = this.#lua;
    try {
      const error = lua.compile(lua.main, text, FUNCTION_NAME);
      if (lua.sizeBytes > SCRIPT_MEMORY_BYTES_KEPT_MAX) this.isSpent = true;
      return error ?? lua.keep(lua.main);
    } catch (error) {
      return this.#lackOf(error);
    }
  }

  /** Forgets a script. */
  drop(script: number): void {
    if (this.isSpent) return;
    this.#lua.api.luaL_unref(this.#lua.main, REGISTRY, script);
  }

  /** Runs the code of a library; gives the functions that it has registered, or what is wrong with it. */
  loadLibrary(code: Uint8Array): RegisteredFunction[] | string {
    try {
      return this.#loadLibrary(code);
    } catch (error) {
      return `Error registering functions: ${this.#lackOf(error)}`;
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
    const isWrong = api.lua_pcall(main, 0, 0, 0) !== 0, found = loader.end();
    const text = !isWrong
      ? ""
      : api.lua_type(main, -1) === TABLE
      ? lua.textOf(main, -1, "err")
      : `ERR ${lua.text(main, -1)}`;
    api.lua_rawgeti(main, REGISTRY, show);
    api.lua_call(main, 0, 0);
    this.#endWatch();
    if (!isWrong) return found;
    for (const { callback } of found) this.drop(callback);
    return `Error registering functions: ${text}`;
  }

  /**
   * Runs a script, which is called `name` in errors, and replies with what it returns.
   */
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
      let failure = traits.keepsArguments ? this.#runShort(script, args) : -1;
      if (failure < 0) {
        this.#setStack();
        this.#setArguments(args, isFunction);
        api.lua_rawgeti(main, REGISTRY, script);
        // Below its two arguments.
        if (isFunction) api.lua_insert(main, -3);
        failure = api.lua_pcall(main, isFunction ? 2 : 0, 1, EXPLAIN_PLACE);
      }
      if (failure === 0) {
        if (!this.#maker.reply(main, to, state.version, this.#host.replyBytesMax)) {
          to.rewind();
          to.error(this.#host.replyTooLarge());
        }
      } else this.#replyError(name, to);
      if (traits.mayMeddle) {
        api.lua_rawgeti(main, REGISTRY, this.#clean);
        api.lua_pcall(main, 0, 0, 0);
      }
    } catch (error) {
      const lack = this.#lackOf(error);
      to.rewind();
      to.error(`ERR Error running script ${name}, ${lack}`);
    }
    state.isRunning = false;
    this.#cjson.reset();
    this.#endWatch();
    if (lua.sizeBytes > SCRIPT_MEMORY_BYTES_KEPT_MAX) this.isSpent = true;
  }

  // ---- running --------------------------------------------------------------------------------------

  /**
   * What is at the bottom of the stack for all scripts: the handler of errors, the table of global values, and KEYS and ARGV
   * among them, which scripts that leave them alone get in turn.
   */
  #setStack(): void {
    const { api, main } = this.#lua;
    if (this.#hasStack) return api.lua_settop(main, STACK_PLACES);
    this.#hasStack = true;
    api.lua_settop(main, 0);
    api.lua_rawgeti(main, REGISTRY, this.#explain);
    api.lua_rawgeti(main, REGISTRY, this.#values);
    this.#keysBefore = this.#othersBefore = 0;
    for (const [place, name] of [[KEYS_PLACE, this.#keysName], [ARGV_PLACE, this.#argvName]]) {
      api.lua_createtable(main, 0, 0);
      api.lua_pushvalue(main, place);
      api.lua_setfield(main, VALUES_PLACE, name);
    }
  }

  /** Runs a script with the tables that all such scripts have in turn; below 0: its arguments are too long for that. */
  #runShort(script: number, { batch, first, keyCount, count }: ScriptArguments): number {
    if (!this.#hasStack) this.#setStack();
    const keysBefore = this.#keysBefore, othersBefore = this.#othersBefore;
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
      this.#keysBefore = keyCount;
      this.#othersBefore = count - keyCount;
    }
    return failure;
  }

  /** Makes tables that the script can have for itself: as global values, or on the stack. */
  #setArguments({ batch, first, keyCount, count }: ScriptArguments, isFunction: boolean): void {
    const { api, main } = this.#lua;
    this.#pushArguments(batch, first, first + keyCount);
    if (!isFunction) api.lua_setfield(main, VALUES_PLACE, this.#keysName);
    this.#pushArguments(batch, first + keyCount, first + count);
    if (isFunction) return;
    api.lua_setfield(main, VALUES_PLACE, this.#argvName);
    // The next one needs the common ones again.
    this.#hasStack = false;
  }

  /** Tables without a size beforehand, as Redis makes them: it decides the order of `pairs()`. */
  #pushArguments({ bytes, argStart, argEnd }: RequestBatch, from: number, end: number): void {
    const lua = this.#lua, { api, main } = lua;
    api.lua_createtable(main, 0, 0);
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
    const text = beforeZero(lua.textOf(main, -1, "err") ?? "ERR unknown error");
    const source = lua.textOf(main, -1, "source");
    api.lua_getfield(main, -1, lua.name("line"));
    const line = lua.text(main, -1);
    const where = source === null || line === null ? "" : ` script: ${name}, on ${source}:${line}.`;
    to.error(text + where);
  }

  /** What is no error of Lua's: the interpreter lacks stack or memory, and is spent; or this program is wrong. */
  #lackOf(error: unknown): string {
    if (this.#state.isCalling) throw error;
    const isLack = error instanceof RangeError || error instanceof WebAssembly.RuntimeError ||
      error instanceof BrokenMachine;
    if (!isLack) throw error;
    this.isSpent = true;
    return error instanceof BrokenMachine ? "not enough memory" : "stack overflow";
  }

  // ---- time -----------------------------------------------------------------------------------------

  #endWatch(): void {
    if (this.#isEnding) this.#watch(this.#lua.main, STEPS_PER_LOOK);
    this.#isEnding = false;
  }

  #watch(l: LuaState, steps: number): void {
    this.#lua.api.lua_sethook(l, this.#hook, HOOK_COUNT, steps);
  }

  /** Once a script has to end, each of its instructions does: `pcall()` would go on with the next one. */
  #look(l: LuaState, stepsToNext = 1): void {
    const reason = this.#host.endReason();
    if (reason === null) return;
    // Counted on, or a loop with a pattern in each round would begin anew in each.
    if (!this.#isEnding || stepsToNext === 1) this.#watch(l, stepsToNext);
    this.#isEnding = true;
    this.#lua.api.lua_checkstack(l, ERROR_PLACES);
    pushErrorTable(this.#lua, l, reason);
    this.#lua.api.lua_error(l);
  }

  // ---- the beginning --------------------------------------------------------------------------------

  /** With the first library: what functions see, when they are loaded and when they run. */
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
