// One worker's copy of all ACL users. Changes are written to shared memory, from which every worker
// refreshes its copy.
import { sha256Hex } from "../bytes/digest.ts";
import { CommandNames } from "./command_names.ts";
import { UserPermissions } from "./user_permissions.ts";
import type { AclCommands } from "./acl_command.ts";
import { joinSelectors, SPACE, User } from "./user.ts";
import { SharedUsers } from "./shared_users.ts";
import { ACL_SELECTORS_MAX } from "../limits.ts";

export const DEFAULT_USER = "default";
/**
 * The most users whose accepted password is cached. A cached password is compared directly, because
 * hashing it takes longer than a key lookup.
 */
const CACHED_PASSWORDS_MAX = 256;
const CACHED_PASSWORD_BYTES_MAX = 1024;

/** Shared by all workers, and accessed only under the lock of the users. */
interface UserHistory {
  lastUserChange: number;
}

export class Users {
  readonly #shared: SharedUsers;
  readonly #commands: () => AclCommands;
  #names: CommandNames | null = null;
  #version = -1;
  #users: ReadonlyMap<string, User> = new Map();
  /** The users by their line of rules, so that only changed lines are parsed again. */
  #lines: ReadonlyMap<string, User> = new Map();
  #permissions = new WeakMap<User, UserPermissions>();
  readonly #passwordChecks = new Map<string, (candidate: Uint8Array) => boolean>();

  /** `commands` is called lazily, for the first rule that names a command. */
  constructor(memory: SharedArrayBuffer, commands: () => AclCommands) {
    this.#shared = new SharedUsers(memory);
    this.#commands = commands;
  }

  readonly names = (): CommandNames => this.#names ??= new CommandNames(this.#commands());

  /**
   * Loads the changes that other workers have made. Returns an error message if the rules are
   * invalid, which can happen only on the first call.
   */
  refresh(): string | null {
    if (this.#version === this.#shared.version) return null;
    const { text, version } = this.#shared.read();
    const read = this.#read(text);
    if (typeof read === "string") return read;
    this.#install(read, version);
    return null;
  }

  #install(lines: ReadonlyMap<string, User>, version: number): void {
    this.#lines = lines;
    this.#users = byName(lines);
    this.#version = version;
    this.#passwordChecks.clear();
  }

  /**
   * Parses rules into users, keyed by line. Returns a message with all errors if any line is
   * invalid.
   */
  #read(text: string, hasChannels = false): ReadonlyMap<string, User> | string {
    const users = new Map<string, User>(), seen = new Set<string>(), problems: string[] = [];
    text.split(/\r\n|\r|\n/).forEach((line, index) => {
      const location = `line ${index + 1}`, trimmed = line.trim();
      if (trimmed === "" || trimmed[0] === "#") return;
      const known = hasChannels ? undefined : this.#lines.get(trimmed);
      const user = known ?? this.#readLine(trimmed, hasChannels);
      if (typeof user === "string") problems.push(`${location}: ${user}`);
      else if (seen.has(user.name)) {
        problems.push(`${location}: user '${user.name}' is defined twice`);
      } else {
        seen.add(user.name);
        users.set(trimmed, user);
      }
    });
    return problems.length === 0 ? users : problems.join("; ");
  }

  #readLine(line: string, hasChannels: boolean): User | string {
    const [word, name, ...words] = line.split(/\s+/);
    if (word !== "user" || name === undefined) {
      return "should start with user keyword followed by the username";
    }
    const rules = joinSelectors(words);
    if (typeof rules === "string") return "Unmatched parenthesis in acl selector";
    const user = createUser(name, hasChannels), invalid = this.#apply(user, rules, hasChannels);
    if (invalid !== null) {
      // Do not quote the rule, which may be a mistyped password.
      return `Error in rule ${
        rules.indexOf(invalid.rule) + 1
      } of user '${name}': ${invalid.problem}`;
    }
    return user;
  }

  /** Applies the rules in order. Returns the first invalid rule and its error, or null. */
  #apply(
    user: User,
    rules: readonly string[],
    hasChannels: boolean,
  ): { readonly rule: string; readonly problem: string } | null {
    for (const rule of rules) {
      const isSelector = hasChannels && rule[0] === "(";
      const problem = user.apply(isSelector ? `(allchannels ${rule.slice(1)}` : rule, this.names);
      if (problem !== null) return { rule, problem };
      if (hasChannels && rule.toLowerCase() === "reset") user.selectors[0].hasAllChannels = true;
    }
    return null;
  }

  // ---- lookup -----------------------------------------------------------------------------------

  find(name: string): User | undefined {
    return this.#users.get(name);
  }

  /** All users, sorted by name. */
  get all(): readonly User[] {
    return [...this.#users.values()].sort((a, b) => a.name < b.name ? -1 : 1);
  }

  readonly takeDenialId = (): number => this.#shared.takeDenialId();

  /** A number that changes whenever any user does. */
  get version(): number {
    return this.#version;
  }

  /** Whether the default user needs a password. */
  get hasPassword(): boolean {
    return !this.find(DEFAULT_USER)!.isNoPass;
  }

  /** Whether clients are accepted without AUTH. */
  get isOpen(): boolean {
    const { isOn, isNoPass } = this.find(DEFAULT_USER)!;
    return isOn && isNoPass;
  }

  /**
   * Returns the user's permissions, or null if it is unrestricted. A deleted user has no
   * permissions.
   */
  permissionsOf(name: string): UserPermissions | null {
    const user = this.find(name) ?? new User(name);
    if (user.isUnrestricted) return null;
    let permissions = this.#permissions.get(user);
    if (permissions === undefined) {
      this.#permissions.set(user, permissions = new UserPermissions(user, this.names().commands));
    }
    return permissions;
  }

  isPassword(name: string, candidate: Uint8Array): boolean {
    if (this.#passwordChecks.get(name)?.(candidate) === true) return true;
    const user = this.find(name);
    if (user?.isOn && user.isNoPass) return true;
    // Hash the password even for an unknown user, so that the timing does not reveal which users
    // exist.
    const digest = sha256Hex(candidate);
    if (user === undefined || !user.isOn) return false;
    let matches = false;
    for (const hash of user.passwords) if (isEqualInConstantTime(hash, digest)) matches = true;
    if (
      matches && candidate.length <= CACHED_PASSWORD_BYTES_MAX &&
      this.#passwordChecks.size < CACHED_PASSWORDS_MAX
    ) {
      this.#passwordChecks.set(name, createPasswordCheck(candidate));
    }
    return matches;
  }

  // ---- changes ----------------------------------------------------------------------------------

  /**
   * Creates or changes a user, as ACL SETUSER does. Applies all the rules, or returns an error and
   * applies none. With `hasChannels`, new users, new selectors and `reset` start with all channels.
   *
   * With `history`, a direct repetition of the last change succeeds and has no effect. It would
   * otherwise add its selectors again, or fail to remove its password.
   */
  set(
    name: string,
    words: readonly string[],
    hasChannels = false,
    history: UserHistory | null = null,
  ): string | null {
    if (name === "") return "ERR Usernames can't be empty";
    if (SPACE.test(name)) return "ERR Usernames can't contain spaces or null characters";
    const rules = joinSelectors(words);
    if (typeof rules === "string") return `ERR ${rules}`;
    return this.#change((users) => {
      const user = users.get(name)?.copy() ?? createUser(name, hasChannels);
      const isRepeated = history !== null && users.has(name) &&
        history.lastUserChange === changeDigest(rules, users.get(name)!);
      if (isRepeated) return null;
      const added = rules.filter((rule) => rule[0] === "(").length;
      const isCleared = rules.some((rule) => /^(?:reset|clearselectors)$/i.test(rule));
      if (added > 0 && added + (isCleared ? 0 : user.selectors.length - 1) > ACL_SELECTORS_MAX) {
        return `ERR a user may have at most ${ACL_SELECTORS_MAX} selectors`;
      }
      const invalid = this.#apply(user, rules, hasChannels);
      if (invalid !== null) {
        return `ERR Error in ACL SETUSER modifier '${oneLine(invalid.rule)}': ${invalid.problem}`;
      }
      users.set(name, user);
      if (history !== null) history.lastUserChange = changeDigest(rules, user);
      return null;
    });
  }

  /** Deletes users. Returns the number that existed, or an error message. */
  delete(names: readonly string[]): number | string {
    let count = 0;
    const problem = this.#change((users) => {
      for (const name of names) if (users.delete(name)) count++;
      return null;
    });
    return problem ?? count;
  }

  /**
   * Replaces all users with those of an ACL file. The default user is kept if the file does not
   * define it.
   */
  load(text: string, hasChannels = false): string | null {
    const read = this.#read(text, hasChannels);
    if (typeof read === "string") return `ERR ${read}; no user was changed`;
    return this.#change((users) => {
      const old = users.get(DEFAULT_USER)!;
      users.clear();
      users.set(DEFAULT_USER, old);
      for (const user of read.values()) users.set(user.name, user);
      return null;
    });
  }

  /** All users in the format of an ACL file, as ACL SAVE writes them. */
  get text(): string {
    return this.all.map(({ line }) => `${line}\n`).join("");
  }

  #change(edit: (users: Map<string, User>) => string | null): string | null {
    let problem: string | null = null, lines = this.#lines, version = 0;
    const fits = this.#shared.change((text) => {
      version = this.#shared.version;
      const users = byName(
        version === this.#version ? this.#lines : this.#read(text) as ReadonlyMap<string, User>,
      );
      problem = edit(users);
      if (problem !== null) return null;
      const edited = new Map<string, User>();
      for (const user of users.values()) edited.set(user.line, user);
      lines = edited;
      return [...lines.keys()].join("\n");
    });
    if (!fits) return "OOM not enough memory for more users";
    // Keep the users that were just built, so that `refresh()` need not parse them again.
    if (problem === null) this.#install(lines, (version + 1) | 0);
    this.refresh();
    return problem;
  }
}

/** Identifies a change by its rules and its result, in the 52 bits that a double holds. */
function changeDigest(rules: readonly string[], result: User): number {
  const text = JSON.stringify([rules, result.line]);
  return parseInt(sha256Hex(new TextEncoder().encode(text)).slice(0, 13), 16);
}

function byName(lines: ReadonlyMap<string, User>): Map<string, User> {
  const users = new Map<string, User>();
  for (const user of lines.values()) users.set(user.name, user);
  return users;
}

/** Creates a user with no permissions, except for all channels if `hasChannels`. */
function createUser(name: string, hasChannels: boolean): User {
  const user = new User(name);
  user.selectors[0].hasAllChannels = hasChannels;
  return user;
}

function isEqualInConstantTime(one: string, other: string): boolean {
  let difference = one.length ^ other.length;
  for (let i = 0; i < one.length; i++) difference |= one.charCodeAt(i) ^ other.charCodeAt(i);
  return difference === 0;
}

function oneLine(rule: string): string {
  return rule.replace(/[\r\n]/g, " ");
}

/** Returns a constant-time check for this password. An empty password never matches. */
function createPasswordCheck(password: Uint8Array): (candidate: Uint8Array) => boolean {
  const expected = password.slice();
  return (candidate) => {
    // A length mismatch does not exit early, so the time depends only on the given password's
    // length.
    let difference = expected.length ^ candidate.length;
    for (let i = 0; i < candidate.length; i++) {
      difference |= candidate[i] ^ expected[i % expected.length];
    }
    return expected.length > 0 && difference === 0;
  };
}
