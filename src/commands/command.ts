// A command as the engine sees it: its definition, flattened into fields that are cheap to read.
import { COUNTED, type KeySpec, RANGE } from "../protocol/key_spec.ts";
import type { AclCommand } from "../acl/acl_command.ts";
import {
  type Category,
  CHANGE,
  CHANGE_ALL,
  type CommandDefinition,
  type CommandFlag,
  GROUPS,
  type Kind,
  type NameLimit,
  REDIS_FLAGS,
  type RedisFlag,
  UNLOCKED,
} from "./command_definition.ts";
import type { CommandContext } from "./context/context.ts";
import { wrongArity } from "../protocol/error_replies.ts";
import { arityOf } from "./command_syntax.ts";

const NONE: readonly never[] = [];

export class Command implements AclCommand {
  /** The command's index in `COMMANDS`, assigned when the table is built. */
  number = -1;
  readonly name: string;
  readonly kind: Kind;
  /** The specifications of all arguments that are keys, key prefixes or shard channels. */
  readonly keySpecs: readonly KeySpec[];
  /** The subset of `keySpecs` that describes keys. Only these arguments are hashed and locked. */
  readonly keys: readonly KeySpec[];
  /** The position of the first key, or 0 if it varies. `keyStep` is the distance between keys. */
  readonly firstKey: number;
  readonly keyStep: number;
  /**
   * The position of the last key, negative if counted from the end. 0 unless all keys form one
   * range, with which the hot path can skip the key finder.
   */
  readonly lastKey: number;
  /** Whether the key at `firstKey` is the only one. */
  readonly hasOneKey: boolean;
  readonly names: readonly NameLimit[];
  readonly valueArgument: number;
  readonly repliesPerKey: number;

  readonly isWrite: boolean;
  /** True for writes, and for scripts that are not read-only. */
  readonly mayWrite: boolean;
  /** Whether the command is rejected while memory use exceeds the limit. Other writes still run. */
  readonly deniesOom: boolean;
  readonly isSlow: boolean;
  readonly isProtected: boolean;
  readonly locksAllShards: boolean;
  readonly needsAuth: boolean;
  readonly needsLua: boolean;
  readonly runsWhileLoading: boolean;
  readonly runsInScripts: boolean;
  readonly runsInMulti: boolean;
  readonly isQueued: boolean;
  readonly appends: boolean;
  readonly deletesKeys: boolean;
  readonly copiesValue: boolean;
  readonly hasSmallEffects: boolean;
  readonly asksWorkers: boolean;

  readonly run: (c: CommandContext) => void;
  readonly load: CommandDefinition["load"];
  readonly prepare: CommandDefinition["prepare"];
  readonly begin: CommandDefinition["begin"];
  readonly each: CommandDefinition["each"];
  readonly hasReply: CommandDefinition["hasReply"];
  readonly hasReplyArguments: CommandDefinition["hasReplyArguments"];

  readonly #flags: readonly CommandFlag[];
  #arity = 0;
  #listedFlags: readonly RedisFlag[] | null = null;
  #categories: readonly Category[] | null = null;

  /**
   * `subcommands` maps each subcommand's lower-case name to the subcommand. It is null unless the
   * command is a container, such as CLIENT.
   */
  constructor(
    readonly definition: CommandDefinition,
    readonly subcommands: ReadonlyMap<string, Command> | null = null,
  ) {
    const { name, keys = NONE } = definition;
    this.name = name;
    this.kind = definition.kind ?? UNLOCKED;
    this.keySpecs = keys;
    this.keys = keys.every(isKeySpec) ? keys : keys.filter(isKeySpec);
    const [spec] = this.keys, search = spec?.search;
    this.firstKey = search === RANGE ? spec.first : search === COUNTED ? spec.first + 1 : 0;
    this.keyStep = spec?.step ?? 0;
    this.lastKey = endOfRange(this.keys);
    this.hasOneKey = this.keys.length === 1 && search === RANGE && spec.first === spec.last;
    this.names = definition.names ?? NONE;
    this.valueArgument = definition.valueArgument ?? 0;
    this.repliesPerKey = definition.repliesPerKey ?? 1;

    this.#flags = effectiveFlags(definition);
    this.isWrite = this.has("write");
    this.mayWrite = this.isWrite || this.has("may_write");
    this.deniesOom = this.has("denyoom");
    this.isSlow = this.has("slow");
    this.isProtected = this.has("protected");
    this.locksAllShards = this.has("all_shards");
    this.needsAuth = !this.has("no_auth");
    this.needsLua = this.has("lua");
    this.runsWhileLoading = this.has("loading");
    this.runsInScripts = !this.has("noscript") && !this.has("asks_workers");
    this.runsInMulti = !this.has("no_multi");
    this.isQueued = !this.has("not_queued");
    this.appends = this.has("appends");
    this.deletesKeys = this.has("deletes_keys");
    this.copiesValue = this.has("copies_value");
    this.hasSmallEffects = this.has("small_effects");
    this.asksWorkers = this.has("asks_workers") || this.has("asks_nodes");

    this.run = definition.run ?? ((c) => c.reply.error(wrongArity(name)));
    this.load = definition.load;
    this.prepare = definition.prepare;
    this.begin = definition.begin;
    this.each = definition.each;
    this.hasReply = definition.hasReply;
    this.hasReplyArguments = definition.hasReplyArguments;
  }

  /** Whether the flag applies. The hot path reads the boolean fields instead. */
  has(flag: CommandFlag): boolean {
    return this.#flags.includes(flag);
  }

  /**
   * The number of arguments, the name included. A negative number is a minimum. It is derived on
   * first use, because parsing every syntax would delay each thread's start by about 10 ms.
   */
  get arity(): number {
    return this.#arity ||= this.definition.arity ??
      (this.subcommands ? -2 : arityOf(this.name, this.definition.syntax ?? ""));
  }

  /** Whether the command accepts `argCount` arguments, counting its name. */
  hasArity(argCount: number): boolean {
    const { arity } = this;
    return arity > 0 ? argCount === arity : argCount >= -arity;
  }

  /** Returns the last position that may hold a key in a call. `lastKey` must not be 0. */
  lastKeyIn(argCount: number): number {
    return this.lastKey < 0 ? argCount + this.lastKey : Math.min(this.lastKey, argCount - 1);
  }

  /** Returns how a call is locked. A DEL of one key runs in a group with other single-key writes. */
  kindFor(argCount: number): Kind {
    return this.deletesKeys && argCount === 2 ? CHANGE : this.kind;
  }

  /** The flags that COMMAND lists. */
  get listedFlags(): readonly RedisFlag[] {
    const { unlistedFlags = NONE, listedOnlyFlags = NONE } = this.definition as CommandDefinition;
    return this.#listedFlags ??= REDIS_FLAGS.filter((flag) =>
      this.has(flag) && !unlistedFlags.some((each) => each === flag) ||
      listedOnlyFlags.some((each) => each === flag)
    );
  }

  /** The ACL categories, in no particular order. */
  get categories(): readonly Category[] {
    if (this.#categories !== null) return this.#categories;
    const { categories, group } = this.definition;
    const ofGroup = this.subcommands === null ? GROUPS[group].category : null;
    const all = new Set<Category>(categories ?? (ofGroup === null ? [] : [ofGroup]));
    all.add(this.has("fast") ? "fast" : "slow");
    if (this.isWrite || this.has("acts_as_write")) all.add("write");
    // As in Redis, read-only scripts are not in @read.
    if (this.has("readonly") && !all.has("scripting")) all.add("read");
    if (this.has("blocking")) all.add("blocking");
    if (this.has("admin")) all.add("admin").add("dangerous");
    return this.#categories = [...all];
  }
}

function isKeySpec({ target }: KeySpec): boolean {
  return target === "key";
}

/** Returns the end of the one range that the specifications form together, or 0. */
function endOfRange(keys: readonly KeySpec[]): number {
  const isRange = keys.every(({ search, first, step }, i) =>
    search === RANGE && (keys.length === 1 || step === 1) &&
    (i === 0 || first === keys[i - 1].last + 1)
  );
  return isRange ? keys.at(-1)?.last ?? 0 : 0;
}

function effectiveFlags(definition: CommandDefinition): CommandFlag[] {
  const { kind = UNLOCKED, flags = [], unlistedFlags = [], keys = [] } = definition;
  const all = [...flags, ...unlistedFlags];
  if (kind === CHANGE || kind === CHANGE_ALL) all.push("write");
  else if (kind !== UNLOCKED && !all.includes("acts_as_write")) all.push("readonly");
  if (keys.some(({ search }) => search !== RANGE)) all.push("movablekeys");
  return all;
}
