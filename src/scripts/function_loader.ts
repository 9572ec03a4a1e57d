// `redis.register_function()`, which a function library calls while FUNCTION LOAD runs its code.
import { failWithTable } from "./error_table.ts";
import type { Library } from "./libraries/library.ts";
import { FUNCTION, type LuaState, NIL, REGISTRY, STRING, TABLE } from "./lua_api.ts";
import type { LuaMachine } from "./lua_machine.ts";
import { SCRIPT_FLAGS } from "./script_flags.ts";

export interface RegisteredFunction {
  readonly name: string;
  readonly description: string | null;
  readonly flags: readonly string[];
  /** The registry reference of the Lua function. */
  readonly callback: number;
}

const NAME = /^\w+$/;

export class FunctionLoader {
  readonly #lua: LuaMachine;
  /** The functions that the loading library has registered so far. Null outside FUNCTION LOAD. */
  #registered: RegisteredFunction[] | null = null;
  /**
   * The total length of each function's name and description, by callback. These copies count
   * against the memory limit, because many functions can share one long Lua string.
   */
  readonly #textLengths = new Map<number, number>();
  #textLength = 0;

  constructor(lua: LuaMachine) {
    this.#lua = lua;
  }

  functions(): Library {
    return { register_function: (l) => this.#register(l) };
  }

  begin(): void {
    this.#registered = [];
  }

  end(): RegisteredFunction[] {
    const found = this.#registered!;
    this.#registered = null;
    return found;
  }

  /** Stops counting a function's name and description as memory use, when it is unloaded. */
  forget(callback: number): void {
    this.#textLength -= this.#textLengths.get(callback) ?? 0;
    this.#textLengths.delete(callback);
  }

  /** `redis.register_function(name, callback)`, or with one table of named arguments. */
  #register(l: LuaState): number {
    const lua = this.#lua, { api } = lua, found = this.#registered, count = api.lua_gettop(l);
    if (found === null) {
      this.#fail(l, "redis.register_function can only be called on FUNCTION LOAD command");
    }
    if (count < 1 || count > 2) {
      this.#fail(l, "wrong number of arguments to redis.register_function");
    }
    const registered = count === 1 ? this.#named(l) : this.#positional(l);
    if (!NAME.test(registered.name)) {
      this.#fail(
        l,
        "Library names can only contain letters, numbers, or underscores(_) and must be at least one character long",
      );
    }
    if (found.some(({ name }) => name === registered.name)) {
      this.#fail(l, "Function already exists in the library");
    }
    const length = registered.name.length + (registered.description?.length ?? 0);
    if (this.#textLength + length > lua.bytesMax) this.#fail(l, "not enough memory");
    this.#textLengths.set(registered.callback, length);
    this.#textLength += length;
    found.push(registered);
    return 0;
  }

  #positional(l: LuaState): RegisteredFunction {
    const lua = this.#lua, { api } = lua, name = lua.text(l, 1);
    if (name === null) {
      this.#fail(l, "first argument to redis.register_function must be a string");
    }
    if (api.lua_type(l, 2) !== FUNCTION) {
      this.#fail(l, "second argument to redis.register_function must be a function");
    }
    return { name, description: null, flags: [], callback: api.luaL_ref(l, REGISTRY) };
  }

  #named(l: LuaState): RegisteredFunction {
    const lua = this.#lua, { api } = lua;
    if (api.lua_type(l, 1) !== TABLE) {
      this.#fail(
        l,
        "calling redis.register_function with a single argument is only applicable to Lua table (representing named arguments).",
      );
    }
    let name: string | null = null, description: string | null = null, callback = 0;
    let flags: readonly string[] = [];
    const text = (argument: string): string => {
      const value = api.lua_type(l, -1) === STRING ? lua.text(l, -1) : null;
      if (value === null) {
        this.#fail(l, `${argument} argument given to redis.register_function must be a string`);
      }
      return value;
    };
    api.lua_pushnil(l);
    while (api.lua_next(l, 1) !== 0) {
      if (api.lua_type(l, -2) !== STRING) {
        this.#fail(l, "named argument key given to redis.register_function is not a string");
      }
      const key = lua.text(l, -2)!.toLowerCase();
      if (key === "function_name") name = text(key);
      else if (key === "description") description = text(key);
      else if (key === "flags") flags = this.#flags(l);
      else if (key === "callback") {
        if (api.lua_type(l, -1) !== FUNCTION) {
          this.#fail(l, "callback argument given to redis.register_function must be a function");
        }
        api.lua_pushvalue(l, -1);
        callback = api.luaL_ref(l, REGISTRY);
      } else this.#fail(l, "unknown argument given to redis.register_function");
      api.lua_settop(l, -2);
    }
    if (name === null) {
      this.#fail(l, "redis.register_function must get a function name argument");
    }
    if (callback === 0) {
      this.#fail(l, "redis.register_function must get a callback argument");
    }
    return { name, description, flags, callback };
  }

  /** Reads the flags from the table on top of the stack, and returns them in Redis's order. */
  #flags(l: LuaState): readonly string[] {
    const lua = this.#lua, { api } = lua, flagSet = new Set<string>();
    if (api.lua_type(l, -1) !== TABLE) {
      this.#fail(
        l,
        "flags argument to redis.register_function must be a table representing function flags",
      );
    }
    for (let i = 1;; i++) {
      api.lua_rawgeti(l, -1, i);
      const type = api.lua_type(l, -1), flag = type === STRING ? lua.text(l, -1)! : "";
      api.lua_settop(l, -2);
      if (type === NIL) break;
      if (!SCRIPT_FLAGS.includes(flag.toLowerCase())) this.#fail(l, "unknown flag given");
      flagSet.add(flag.toLowerCase());
    }
    return SCRIPT_FLAGS.filter((flag) => flagSet.has(flag));
  }

  #fail(l: LuaState, message: string): never {
    failWithTable(this.#lua, l, message);
  }
}
