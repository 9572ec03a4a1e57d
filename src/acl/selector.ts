// An ACL selector: one set of permissions for commands, keys and channels. A user may have very
// many rules, so applying a rule never scans the earlier ones.
import { globMatches } from "../bytes/glob.ts";
import type { CommandNames } from "./command_names.ts";

export interface KeyPattern {
  /** The rule's text, such as `~app:*` or `%R~app:*`. */
  readonly rule: string;
  readonly pattern: string;
  readonly bytes: Uint8Array;
  readonly reads: boolean;
  readonly writes: boolean;
}

const SYNTAX = "Syntax error";
const UNKNOWN = "Unknown command or category name in ACL";
const encoder = new TextEncoder();

export class Selector {
  /** Whether all commands are allowed. `#allowed` is then ignored. */
  hasAllCommands = false;
  hasAllKeys = false;
  hasAllChannels = false;
  /** The key rules, by pattern. */
  #keys = new Map<string, KeyPattern>();
  /** A cached list of `#keys`. */
  #keyList: readonly KeyPattern[] | null = null;
  #channels = new Set<string>();
  /**
   * The command rules since the last `+@all` or `-@all`, such as `+get`. They are in order, and
   * keyed by the name without its sign.
   */
  #rules = new Map<string, string>();
  /**
   * For each command, the names in `#rules` that refer to one of its subcommands or first
   * arguments, such as `config|get`.
   */
  #parts = new Map<string, Set<string>>();
  /** Whether the rules start from `+@all` instead of `-@all`. */
  #beganWithAll = false;
  /** The names of the allowed commands. */
  #allowed = new Set<string>();
  /** For commands that are otherwise denied, the allowed first arguments, as in `+select|0`. */
  #firstArguments = new Map<string, Set<string>>();

  copy(): Selector {
    const copy = new Selector();
    copy.hasAllCommands = this.hasAllCommands;
    copy.hasAllKeys = this.hasAllKeys;
    copy.hasAllChannels = this.hasAllChannels;
    copy.#keys = new Map(this.#keys);
    copy.#channels = new Set(this.#channels);
    copy.#rules = new Map(this.#rules);
    copy.#parts = copySets(this.#parts);
    copy.#beganWithAll = this.#beganWithAll;
    copy.#allowed = new Set(this.#allowed);
    copy.#firstArguments = copySets(this.#firstArguments);
    return copy;
  }

  get keys(): readonly KeyPattern[] {
    return this.#keyList ??= [...this.#keys.values()];
  }

  get channels(): ReadonlySet<string> {
    return this.#channels;
  }

  get allowed(): ReadonlySet<string> {
    return this.#allowed;
  }

  get firstArguments(): ReadonlyMap<string, ReadonlySet<string>> {
    return this.#firstArguments;
  }

  /** Whether it allows everything. */
  get isUnrestricted(): boolean {
    return this.hasAllCommands && this.hasAllKeys && this.hasAllChannels;
  }

  /** Applies a rule. Returns an error message, or null. */
  apply(rule: string, names: () => CommandNames): string | null {
    switch (rule.toLowerCase()) {
      case "allkeys":
      case "~*":
      case "%rw~*":
        return this.#resetKeys(true);
      case "resetkeys":
        return this.#resetKeys(false);
      case "allchannels":
      case "&*":
        return this.#resetChannels(true);
      case "resetchannels":
        return this.#resetChannels(false);
      case "allcommands":
      case "+@all":
        return this.#resetCommands(true);
      case "nocommands":
      case "-@all":
        return this.#resetCommands(false);
      // Accept and ignore this rule, which Valkey writes for every user.
      case "alldbs":
        return null;
    }
    if (/^(?:db=|resetdbs$)/i.test(rule)) {
      return "Restricting a user to some databases is not supported";
    }
    const first = rule[0];
    if (first === "~" || first === "%") return this.#addKeys(rule);
    if (first === "&") return this.#addChannel(rule.slice(1));
    if (first === "+" || first === "-") return this.#changeCommands(rule.toLowerCase(), names());
    return SYNTAX;
  }

  #resetKeys(all: boolean): null {
    this.hasAllKeys = all;
    this.#keys.clear();
    this.#keyList = null;
    return null;
  }

  #resetChannels(all: boolean): null {
    this.hasAllChannels = all;
    this.#channels.clear();
    return null;
  }

  #resetCommands(all: boolean): null {
    this.hasAllCommands = this.#beganWithAll = all;
    for (const each of [this.#rules, this.#parts, this.#allowed, this.#firstArguments]) {
      each.clear();
    }
    return null;
  }

  #addKeys(rule: string): string | null {
    if (this.hasAllKeys) {
      return "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any effect. Try 'resetkeys' to start with an empty list of patterns";
    }
    // Permissions without a pattern, such as `%RW`, apply to the empty key.
    const found = /^(?:%(?<access>[rw]+))?(?:~(?<pattern>.*))?$/is.exec(rule);
    if (found === null) return SYNTAX;
    const { access = "rw", pattern = "" } = found.groups!;
    const old = this.#keys.get(pattern);
    const reads = /r/i.test(access) || old?.reads === true;
    const writes = /w/i.test(access) || old?.writes === true;
    if (pattern === "*" && reads && writes) return this.#resetKeys(true);
    const written = `${reads && writes ? "" : reads ? "%R" : "%W"}~${pattern}`;
    const bytes = encoder.encode(pattern);
    this.#keys.set(pattern, { rule: written, pattern, bytes, reads, writes });
    this.#keyList = null;
    return null;
  }

  #addChannel(pattern: string): string | null {
    if (this.hasAllChannels) {
      return "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not have any effect. Try 'resetchannels' to start with an empty list of channels";
    }
    this.#channels.add(pattern);
    return null;
  }

  #changeCommands(rule: string, names: CommandNames): string | null {
    const isAllowed = rule[0] === "+", name = rule.slice(1);
    const [container, word, ...more] = name.split("|");
    if (word === "" || (container === "" && word !== undefined)) return SYNTAX;
    const named = name[0] === "@" ? names.inCategory(name.slice(1)) : names.named(name);
    if (named === null) {
      // The first argument of a command that has no subcommands, such as `+select|0`.
      const isFirst = isAllowed && word !== undefined && more.length === 0 &&
        names.isPlain(container);
      return isFirst ? this.#allowFirstArgument(container, word, rule) : UNKNOWN;
    }
    if (this.hasAllCommands) this.#allowed = new Set(names.all);
    this.hasAllCommands = false;
    for (const each of named) {
      if (isAllowed) this.#allowed.add(each);
      else this.#allowed.delete(each);
      this.#firstArguments.delete(each);
    }
    this.#recordRule(rule);
    return null;
  }

  #allowFirstArgument(name: string, word: string, rule: string): null {
    addTo(this.#firstArguments, name, word);
    this.#recordRule(rule);
    return null;
  }

  /**
   * Records a rule. It replaces an earlier rule for the same name, and a rule for a whole command
   * also replaces those for its parts.
   */
  #recordRule(rule: string): void {
    const name = rule.slice(1), [command] = name.split("|", 1);
    if (name !== command) addTo(this.#parts, command, name);
    else {
      for (const part of this.#parts.get(name) ?? []) this.#rules.delete(part);
      this.#parts.delete(name);
    }
    this.#rules.delete(name);
    this.#rules.set(name, rule);
  }

  /** Whether a channel is allowed. A pattern is allowed only if it equals a rule literally. */
  mayUseChannel(channel: Uint8Array, isPattern: boolean): boolean {
    return this.hasAllChannels || this.#channels.values().some((pattern) => {
      const bytes = encoder.encode(pattern);
      return isPattern
        ? bytes.length === channel.length && bytes.every((byte, i) => byte === channel[i])
        : globMatches(bytes, channel);
    });
  }

  // ---- text for ACL LIST and GETUSER ------------------------------------------------------------

  get commandText(): string {
    return [this.#beganWithAll ? "+@all" : "-@all", ...this.#rules.values()].join(" ");
  }

  get keyText(): string {
    return this.hasAllKeys ? "~*" : this.keys.map(({ rule }) => rule).join(" ");
  }

  get channelText(): string {
    return this.hasAllChannels
      ? "&*"
      : [...this.#channels].map((pattern) => `&${pattern}`).join(" ");
  }

  /** The rules that reproduce this selector. */
  get text(): string {
    const channels = this.hasAllChannels ? "&*" : `resetchannels ${this.channelText}`.trimEnd();
    return [this.keyText, channels, this.commandText].filter((part) => part !== "").join(" ");
  }
}

function addTo(sets: Map<string, Set<string>>, name: string, item: string): void {
  sets.getOrInsert(name, new Set()).add(item);
}

function copySets(sets: ReadonlyMap<string, ReadonlySet<string>>): Map<string, Set<string>> {
  return new Map(Array.from(sets, ([name, items]) => [name, new Set(items)]));
}
