// The `redis` table of scripts: `call`, `pcall`, `error_reply` and so on, with Redis's errors.
import { DOUBLE_BYTES_MAX, writeDouble } from "../bytes/double_format.ts";
import { writeInteger } from "../bytes/number_format.ts";
import { sha1Hex } from "../bytes/digest.ts";
import type { ReplyWriter } from "../protocol/reply_writer.ts";
import { RequestBatch, STYLE_RESP } from "../protocol/request_batch.ts";
import { failWithTable, pushErrorTable, truncateAtNul } from "./error_table.ts";
import type { Library } from "./libraries/library.ts";
import { type LuaState, NUMBER, STRING } from "./lua_api.ts";
import { stringLength, stringStart, typeAt, VALUE_BYTES } from "./lua_layout.ts";
import { type LuaMachine, SCRATCH_BYTES } from "./lua_machine.ts";
import { ReplyToLua } from "./reply_to_lua.ts";
import { decodeLossless } from "../bytes/lossless_utf8.ts";
import { SCRIPT_LOG_BYTES_MAX, WORD_PADDING_BYTES } from "../limits.ts";

/** A call with more arguments may have more numbers than the scratch buffer holds. */
const SCRATCH_NUMBERS_MAX = Math.floor(SCRATCH_BYTES / DOUBLE_BYTES_MAX);
const LEVEL_MAX = 3;
const PROPAGATION_MAX = 3;

/** The server's interface for scripts. */
export interface ScriptHost {
  /** Receives the replies of the commands that scripts call. */
  readonly replies: ReplyWriter;
  /** Runs the batch's only command. Returns null, or the error message if it was rejected. */
  call(batch: RequestBatch): string | null;
  /** Whether the batch's command exists. */
  isCommand(batch: RequestBatch): boolean;
  /** Whether the script's user has permission to run the batch's command. */
  isAllowed(batch: RequestBatch): boolean;
  readonly redisVersion: string;
  /** The interpreter's memory limit. */
  readonly memoryBytesMax: number;
  /** The size limit of a script's reply. `replyTooLarge()` returns the error for exceeding it. */
  readonly replyBytesMax: number;
  replyTooLarge(): string;
  /** Polled while a script runs. Returns the reason why it must stop, or null. */
  stopReason(): string | null;
  /** `level` ranges from 0 (debug) to 3 (warning). */
  log(level: number, text: string): void;
}

/** The state of the running script. */
export interface ScriptState {
  /** The RESP version of the replies that it receives. */
  version: number;
  isRunning: boolean;
  /**
   * Whether the host is running one of its commands. An exception then is not the script's fault.
   */
  isCalling: boolean;
}

export function createRedisFunctions(
  lua: LuaMachine,
  host: ScriptHost,
  state: ScriptState,
): Library {
  const { api } = lua, reader = new ReplyToLua(lua), batch = new RequestBatch();
  batch.commandArg[0] = 0;
  batch.commandStyle[0] = STYLE_RESP;

  const requireRunning = (l: LuaState, name: string): void => {
    if (!state.isRunning) {
      failWithTable(lua, l, `${name} can only be called inside a script invocation`);
    }
  };
  /** Writes the number at `valueAt` as text at address `to`. Returns the end of the text. */
  const writeNumber = (valueAt: number, to: number): number => {
    const value = lua.numbers[valueAt >> 3];
    return Number.isSafeInteger(value)
      ? writeInteger(lua.bytes, to, value + 0)
      : writeDouble(lua.bytes, to, value);
  };
  /** Replaces the numbers among the `count` arguments with strings. */
  const convertNumbers = (l: LuaState, count: number): void => {
    for (let i = 0; i < count; i++) {
      const at = lua.firstAt(l) + i * VALUE_BYTES;
      if (typeAt(lua.words, at) !== NUMBER) continue;
      api.lua_pushlstring(l, lua.scratch, writeNumber(at, lua.scratch) - lua.scratch);
      api.lua_replace(l, i + 1);
    }
  };
  /**
   * Loads the arguments on the stack into `batch` as one command. Returns an error message, or
   * null.
   */
  const loadCommand = (l: LuaState): string | null => {
    const count = (lua.topAt(l) - lua.firstAt(l)) / VALUE_BYTES;
    if (count === 0) return "Please specify at least one argument for this redis lib call";
    batch.reserveArguments(count);
    const { argStart, argEnd, argSlot } = batch;
    if (count > SCRATCH_NUMBERS_MAX) convertNumbers(l, count);
    const { words } = lua;
    let end = 0, textAt = lua.scratch;
    for (let i = 0, at = lua.firstAt(l); i < count; i++, at += VALUE_BYTES) {
      const type = typeAt(words, at);
      if (type === STRING) {
        argStart[i] = stringStart(words, at);
        argEnd[i] = argStart[i] + stringLength(words, at);
      } else if (type === NUMBER) {
        argStart[i] = textAt;
        argEnd[i] = textAt = writeNumber(at, textAt);
      } else return "Lua redis lib command arguments must be strings or integers";
      argSlot[i] = 0;
      if (argEnd[i] > end) end = argEnd[i];
    }
    lua.reserveSlack(end, WORD_PADDING_BYTES);
    batch.reset(lua.bytes, lua.view);
    batch.argCount = batch.commandArg[1] = count;
    batch.commandCount = 1;
    return null;
  };
  const call = (l: LuaState, raises: boolean): number => {
    if (!state.isRunning) requireRunning(l, "redis.call/pcall");
    let isError: boolean;
    const problem = loadCommand(l);
    if (problem !== null) {
      pushErrorTable(lua, l, `ERR ${problem}`);
      isError = true;
    } else {
      host.replies.useVersion(state.version);
      state.isCalling = true;
      const rejection = host.call(batch);
      state.isCalling = false;
      if (rejection === null) isError = reader.take(l, host.replies, state.version);
      else {
        pushErrorTable(lua, l, rejection, true);
        isError = true;
      }
    }
    return isError && raises ? api.lua_error(l) : 1;
  };
  const hasOneString = (l: LuaState): boolean =>
    api.lua_gettop(l) === 1 && api.lua_type(l, 1) === STRING;

  return {
    call: (l) => call(l, true),
    pcall: (l) => call(l, false),
    sha1hex: (l) => {
      if (api.lua_gettop(l) !== 1) failWithTable(lua, l, "wrong number of arguments");
      lua.pushText(l, sha1Hex(lua.copy(l, 1) ?? new Uint8Array(0)));
      return 1;
    },
    error_reply: (l) => {
      if (!hasOneString(l)) pushErrorTable(lua, l, "ERR wrong number or type of arguments");
      else {
        const text = truncateAtNul(lua.text(l, 1)!).replace(/^-/, "");
        pushErrorTable(lua, l, text.includes(" ") ? text : `ERR ${text}`);
      }
      return 1;
    },
    status_reply: (l) => {
      if (!hasOneString(l)) pushErrorTable(lua, l, "ERR wrong number or type of arguments");
      else {
        api.lua_createtable(l, 0, 0);
        api.lua_pushvalue(l, 1);
        api.lua_setfield(l, -2, lua.name("ok"));
      }
      return 1;
    },
    log: (l) => {
      const count = api.lua_gettop(l);
      if (count < 2) failWithTable(lua, l, "redis.log() requires two arguments or more.");
      if (api.lua_isnumber(l, 1) === 0) {
        failWithTable(lua, l, "First argument must be a number (log level).");
      }
      const level = Math.trunc(api.lua_tonumber(l, 1));
      if (!(level >= 0 && level <= LEVEL_MAX)) failWithTable(lua, l, "Invalid log level.");
      const words: string[] = [];
      for (let i = 2, bytesLeft = SCRIPT_LOG_BYTES_MAX; i <= count && bytesLeft > 0; i++) {
        const at = lua.at(l, i), length = Math.min(lua.length, bytesLeft);
        if (at === 0) continue;
        words.push(decodeLossless(lua.bytes.subarray(at, at + length)));
        bytesLeft -= length + 1;
      }
      host.log(level, words.join(" "));
      return 0;
    },
    setresp: (l) => {
      requireRunning(l, "redis.setresp");
      if (api.lua_gettop(l) !== 1) {
        failWithTable(lua, l, "redis.setresp() requires one argument.");
      }
      const version = Math.trunc(api.lua_tonumber(l, 1));
      if (version !== 2 && version !== 3) failWithTable(lua, l, "RESP version must be 2 or 3.");
      state.version = version;
      return 0;
    },
    /** Only validates its argument, because a script's effects are always logged. */
    set_repl: (l) => {
      requireRunning(l, "redis.set_repl");
      if (api.lua_gettop(l) !== 1) {
        failWithTable(lua, l, "redis.set_repl() requires two arguments.");
      }
      const flags = Math.trunc(api.lua_tonumber(l, 1));
      if (flags >= 0 && flags <= PROPAGATION_MAX) return 0;
      return failWithTable(
        lua,
        l,
        "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.",
      );
    },
    replicate_commands: (l) => {
      api.lua_pushboolean(l, 1);
      return 1;
    },
    acl_check_cmd: (l) => {
      requireRunning(l, "redis.acl_check_cmd");
      const problem = loadCommand(l);
      if (problem !== null) failWithTable(lua, l, problem);
      if (!host.isCommand(batch)) {
        failWithTable(lua, l, "Invalid command passed to redis.acl_check_cmd()");
      }
      api.lua_pushboolean(l, host.isAllowed(batch) ? 1 : 0);
      return 1;
    },
    /** These do nothing, because there is no Lua debugger. */
    breakpoint: (l) => {
      api.lua_pushboolean(l, 0);
      return 1;
    },
    debug: () => 0,
  };
}
