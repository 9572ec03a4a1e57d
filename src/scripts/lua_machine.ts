// One WebAssembly instance of Lua: its memory, and the transfer of strings and functions.
//
// Nearly all of the module's imports are stubs that fail, so Lua has no files, clock or
// environment. Lua's longjmp is a JavaScript exception that passes through host frames, so a host
// function that catches exceptions must rethrow those that it does not recognize.
import { BASE_AT, checkLayout, TOP_AT } from "./lua_layout.ts";
import { copyShort } from "../bytes/short_copy.ts";
import type { RequestBatch } from "../protocol/request_batch.ts";
import { shortAscii } from "../bytes/latin1.ts";
import { decodeLossless, encodeLossless } from "../bytes/lossless_utf8.ts";
import {
  ALL_RESULTS,
  type LuaApi,
  type LuaFunction,
  type LuaState,
  REGISTRY,
  STRING,
} from "./lua_api.ts";
import { wrapFunctions } from "./lua_functions.ts";
import { createScriptCall, type ScriptCall } from "./script_call.ts";
import { CALLS_LEFT_AT, IS_COROUTINE, LONG_CALL, MATCH_COROUTINE_AT } from "./long_calls.ts";

const PAGE_BYTES = 65_536;
/** The size of the buffer through which strings are passed to Lua. */
export const SCRATCH_BYTES = PAGE_BYTES;
/**
 * The number of pattern matching steps or sort comparisons between calls of `onLongCall()`. They
 * typically take 10 µs in all, but one step may scan a whole string.
 */
const STEPS_PER_CALL = 1_000;
/**
 * Space in the scratch buffer for a string's length prefix, and for copies that write past its end.
 */
const TEXT_OVERHEAD_BYTES = 16;
/** The size of the out-parameter through which Lua returns a string's length. */
const LENGTH_BYTES = 8;
/** Up to this length, a byte loop is faster than a view and a native copy. */
const BYTE_LOOP_MAX = 48;

/** WASI's EBADF. */
const BAD_FILE = 8;

const LETTER_O = 79;
const LETTER_K = 75;

/** The value that the module's longjmp throws. */
const LONGJMP_VALUE = Infinity;

type BinaryCallback = (a: number, b: number) => void;

/** The interpreter cannot be used again, because an allocation or an unprotected call failed. */
export class FatalLuaError extends Error {}

export class LuaMachine {
  readonly api: LuaApi;
  /** The main coroutine. */
  readonly main: LuaState;
  /** The address of SCRATCH_BYTES bytes, which pushing a string overwrites. */
  readonly scratch: number;
  /** Views of the memory. They are replaced when it grows, which any allocating call can cause. */
  bytes!: Uint8Array<ArrayBuffer>;
  view!: DataView<ArrayBuffer>;
  words!: Int32Array<ArrayBuffer>;
  numbers!: Float64Array<ArrayBuffer>;

  /**
   * Called periodically while coroutine `l` matches, searches or sorts. It may raise a Lua error.
   */
  onLongCall: (l: LuaState) => void = () => {};
  readonly #names = new Map<string, number>();
  readonly #call: ScriptCall;
  readonly #lengthAt: number;
  readonly #bytesMax: () => number;

  /** `bytesMax` limits the interpreter's memory. Beyond it, Lua raises `not enough memory`. */
  constructor(module: WebAssembly.Module, bytesMax: () => number) {
    this.#bytesMax = bytesMax;
    const refused = (): number => -1, denied = (): number => BAD_FILE;
    const imports: Record<string, Record<string, (...args: never[]) => unknown>> = {};
    for (const { module: from, name } of WebAssembly.Module.imports(module)) {
      (imports[from] ??= {})[name] = from === "env" ? refused : denied;
    }
    const functionCache: BinaryCallback[] = [];
    Object.assign(imports.env, {
      // Catches Lua's longjmp in JavaScript. With WebAssembly exceptions instead, a script error
      // takes twice as long and nothing is faster.
      invoke_vii: (tableIndex: number, a: number, b: number): void => {
        const { api } = this, stack = api.stackSave();
        try {
          (functionCache[tableIndex] ??= api.__indirect_function_table.get(
            tableIndex,
          ) as BinaryCallback)(a, b);
        } catch (error) {
          if (error !== LONGJMP_VALUE) throw error;
          api.stackRestore(stack);
          api.setThrew(1, 0);
        }
      },
      _emscripten_throw_longjmp: (): never => {
        throw LONGJMP_VALUE;
      },
      emscripten_memcpy_js: (to: number, from: number, count: number): void => {
        this.bytes.copyWithin(to, from, from + count);
      },
      emscripten_resize_heap: (bytes: number): number => this.#grow(bytes),
      [LONG_CALL]: (state: number): number => {
        this.words[CALLS_LEFT_AT >> 2] = STEPS_PER_CALL;
        const isCoroutine = (state & IS_COROUTINE) !== 0;
        this.onLongCall(
          isCoroutine ? state - IS_COROUTINE : this.words[(state + MATCH_COROUTINE_AT) >> 2],
        );
        return 0;
      },
      exit: (): never => {
        throw new FatalLuaError("unprotected error in a call to Lua");
      },
    });
    this.api = new WebAssembly.Instance(module, imports).exports as unknown as LuaApi;
    this.#call = createScriptCall(this.api);
    this.#refreshViews();
    this.api.__wasm_call_ctors();
    this.words[CALLS_LEFT_AT >> 2] = STEPS_PER_CALL;
    this.scratch = this.api.malloc(SCRATCH_BYTES);
    this.#lengthAt = this.api.malloc(LENGTH_BYTES);
    this.main = this.api.luaL_newstate();
    checkLayout(this.api, this.main, this.name("layout"));
  }

  /** The current memory limit. */
  get bytesMax(): number {
    return this.#bytesMax();
  }

  get sizeBytes(): number {
    return this.bytes.length;
  }

  // ---- into Lua ----

  /** Adds functions to the WebAssembly table. Returns their indexes, for `lua_pushcclosure()`. */
  addFunctions(functions: readonly LuaFunction[]): number[] {
    const table = this.api.__indirect_function_table, first = table.grow(functions.length);
    wrapFunctions(functions).forEach((each, i) => table.set(first + i, each));
    return functions.map((_, i) => first + i);
  }

  /** Adds a hook to the WebAssembly table. Returns its index, for `lua_sethook()`. */
  addHook(hook: (l: LuaState) => void): number {
    const table = this.api.__indirect_function_table, tableIndex = table.grow(1);
    table.set(tableIndex, wrapFunctions([hook], true)[0]);
    return tableIndex;
  }

  push(l: LuaState, from: Uint8Array, start = 0, end: number = from.length): void {
    const count = end - start, at = this.scratch;
    if (count > BYTE_LOOP_MAX) this.#pushLong(l, from.subarray(start, end));
    else {
      const { bytes } = this;
      for (let i = 0; i < count; i++) bytes[at + i] = from[start + i];
      this.api.lua_pushlstring(l, at, count);
    }
  }

  /**
   * Runs a script through `ScriptCall`, with `count` arguments of the batch from index `first` on.
   * Returns −1, without running it, if the arguments do not fit the scratch buffer.
   */
  runWith(
    script: number,
    { view, argStart, argEnd }: RequestBatch,
    first: number,
    keyCount: number,
    count: number,
    keysBefore: number,
    othersBefore: number,
  ): number {
    const start = this.scratch, end = start + SCRATCH_BYTES - TEXT_OVERHEAD_BYTES, to = this.view;
    let at = start;
    for (let i = first; i < first + count; i++) {
      const length = argEnd[i] - argStart[i];
      if (at + length > end) return -1;
      to.setInt32(at, length, true);
      copyShort(view, argStart[i], argEnd[i], to, at + 4);
      at += (length + 7) & -4;
    }
    return this.#call(
      this.main,
      script,
      start,
      keyCount,
      count,
      keysBefore,
      othersBefore,
    );
  }

  #pushLong(l: LuaState, from: Uint8Array): void {
    const { api } = this;
    if (from.length <= SCRATCH_BYTES) {
      this.bytes.set(from, this.scratch);
      api.lua_pushlstring(l, this.scratch, from.length);
      return;
    }
    const at = api.malloc(from.length);
    if (at === 0) this.failRaw(l, "not enough memory");
    this.bytes.set(from, at);
    try {
      api.lua_pushlstring(l, at, from.length);
    } finally {
      api.free(at);
    }
  }

  pushText(l: LuaState, text: string): void {
    this.push(l, encodeLossless(text));
  }

  /** Interns a constant, such as a field name or message, as a C string that is never freed. */
  name(text: string): number {
    let at = this.#names.get(text);
    if (at === undefined) {
      const encoded = encoder.encode(text);
      at = this.api.malloc(encoded.length + 1);
      if (at === 0) throw new FatalLuaError("not enough memory");
      this.bytes.set(encoded, at);
      this.bytes[at + encoded.length] = 0;
      this.#names.set(text, at);
    }
    return at;
  }

  /** Raises an error without position information. */
  failRaw(l: LuaState, text: string): never {
    this.pushText(l, text);
    return this.api.lua_error(l);
  }

  /** Raises an error prefixed with the position in the script, like `luaL_error()`. */
  fail(l: LuaState, text: string): never {
    this.api.luaL_where(l, 1);
    this.pushText(l, text);
    this.api.lua_concat(l, 2);
    return this.api.lua_error(l);
  }

  /** Raises a "bad argument" error, like `luaL_argerror()`. */
  failArgument(l: LuaState, argument: number, text: string): never {
    const at = this.scratch, end = at + SCRATCH_BYTES - 1;
    const { written } = encoder.encodeInto(text, this.bytes.subarray(at, end));
    this.bytes[at + written] = 0;
    this.api.luaL_argerror(l, argument, at);
    throw new Error("luaL_argerror() has returned");
  }

  // ---- out of Lua ----

  /**
   * Returns the address of the string at `index`, and sets `length`. A number is converted in
   * place. Returns 0 for any other type.
   */
  at(l: LuaState, index: number): number {
    return this.api.lua_tolstring(l, index, this.#lengthAt);
  }

  /**
   * Returns the address of a string or number argument, and sets `length`. Raises an error for any
   * other type.
   */
  checkedAt(l: LuaState, argument: number): number {
    return this.api.luaL_checklstring(l, argument, this.#lengthAt);
  }

  /** Returns the address of the running function's first argument. Values are VALUE_BYTES apart. */
  firstAt(l: LuaState): number {
    return this.words[(l + BASE_AT) >> 2];
  }

  /** Returns the address just past the value on top of the stack. */
  topAt(l: LuaState): number {
    return this.words[(l + TOP_AT) >> 2];
  }

  get length(): number {
    return this.view.getInt32(this.#lengthAt, true);
  }

  /** Grows the memory if necessary, so that word loads may read `slackBytes` past `end`. */
  reserveSlack(end: number, slackBytes: number): void {
    if (end + slackBytes <= this.bytes.length) return;
    this.api.memory.grow(1);
    this.#refreshViews();
  }

  /** Returns a copy of the string at `index`, or null if it is not a string or number. */
  copy(l: LuaState, index: number): Uint8Array<ArrayBuffer> | null {
    const at = this.at(l, index);
    return at === 0 ? null : this.bytes.slice(at, at + this.length);
  }

  text(l: LuaState, index: number): string | null {
    const at = this.at(l, index), { bytes, length } = this;
    if (at === 0) return null;
    // Most status replies are "OK", which needs no decoding.
    if (length === 2 && bytes[at] === LETTER_O && bytes[at + 1] === LETTER_K) return "OK";
    return shortAscii(bytes, at, at + length) ?? decodeLossless(bytes.subarray(at, at + length));
  }

  /** Returns field `name` of the table at `index`, or null if it is not a string. */
  textOf(l: LuaState, index: number, name: string): string | null {
    const { api } = this;
    api.lua_pushvalue(l, index);
    this.pushText(l, name);
    api.lua_rawget(l, -2);
    const text = api.lua_type(l, -1) === STRING ? this.text(l, -1) : null;
    api.lua_settop(l, -3);
    return text;
  }

  // ---- Lua source ----

  /** Compiles source text and pushes the function. Returns null, or the error message. */
  compile(l: LuaState, text: Uint8Array, name: string): string | null {
    const { api } = this, label = encoder.encode(name), labelAt = text.length;
    const at = api.malloc(labelAt + label.length + 1);
    if (at === 0) return "not enough memory";
    this.bytes.set(text, at);
    this.bytes.set(label, at + labelAt);
    this.bytes[at + labelAt + label.length] = 0;
    const failure = api.luaL_loadbuffer(l, at, text.length, at + labelAt);
    api.free(at);
    if (failure === 0) return null;
    const error = this.text(l, -1) ?? "";
    api.lua_settop(l, -2);
    return error;
  }

  /** Runs trusted source text, replacing its arguments on the stack with its results. */
  run(text: string, name: string, argumentCount: number): void {
    const { api, main } = this, error = this.compile(main, encoder.encode(text), name);
    if (error !== null) throw new FatalLuaError(error);
    api.lua_insert(main, -argumentCount - 1);
    if (api.lua_pcall(main, argumentCount, ALL_RESULTS, 0) !== 0) {
      throw new FatalLuaError(this.text(main, -1) ?? "");
    }
  }

  /** Pops the top value into the registry, and returns its reference. */
  keep(l: LuaState): number {
    return this.api.luaL_ref(l, REGISTRY);
  }

  // ---- memory ----

  #refreshViews(): void {
    const buffer = this.api.memory.buffer as ArrayBuffer;
    this.bytes = new Uint8Array(buffer);
    this.view = new DataView(buffer);
    this.words = new Int32Array(buffer);
    this.numbers = new Float64Array(buffer);
  }

  #grow(bytes: number): number {
    if (bytes > this.bytesMax) return 0;
    try {
      this.api.memory.grow(Math.ceil((bytes - this.bytes.length) / PAGE_BYTES));
    } catch {
      return 0;
    }
    this.#refreshViews();
    return 1;
  }
}

const encoder = new TextEncoder();
