// The permissions of a restricted user, precomputed so that they can be checked for every command.
// An unrestricted user has no such object, and is not checked.
import { globMatches } from "../bytes/glob.ts";
import {
  type ArgumentBytes,
  findArguments,
  flagsOf,
  type Invocation,
  type KeySpec,
} from "../protocol/key_spec.ts";
import type { RequestBatch } from "../protocol/request_batch.ts";
import type { AclCommand, AclCommands } from "./acl_command.ts";
import type { Selector } from "./selector.ts";
import type { User } from "./user.ts";

/**
 * The reasons why a command is denied, in the order in which they are checked. If all of a user's
 * selectors deny a command, the highest reason is reported.
 */
export const DENIED_COMMAND = 1;
export const DENIED_KEY = 2;
export const DENIED_CHANNEL = 3;

export interface Denial {
  readonly reason: typeof DENIED_COMMAND | typeof DENIED_KEY | typeof DENIED_CHANNEL;
  readonly command: string;
  /** The command's name, the key or the channel. */
  readonly object: Uint8Array | string;
}

export interface KeyAccess {
  readonly reads: boolean;
  readonly writes: boolean;
}

/**
 * The check that a command needs: the full one, none, or only whether its key has a permitted
 * prefix.
 */
const FULL_CHECK = 0;
const NO_CHECK = 1;
const PREFIX_CHECK = 2;

const PREFIX_PATTERN = /^[^*?[\\]*\*$/;
const WORD_BYTES = 4;
const decoder = new TextDecoder();

/** A permitted key prefix. Its first four bytes are compared as one word. */
interface Prefix {
  readonly bytes: Uint8Array;
  readonly firstWord: number;
  readonly mask: number;
}

export class UserPermissions {
  readonly userName: string;
  readonly #selectors: readonly Selector[];
  /** The check that each command needs, indexed by command number. */
  readonly #checks: Uint8Array;
  readonly #prefixes: readonly Prefix[];

  constructor({ name, selectors }: User, commands: AclCommands) {
    this.userName = name;
    this.#selectors = selectors;
    const [root] = selectors;
    this.#prefixes = root.keys
      .filter(({ pattern, reads, writes }) => reads && writes && PREFIX_PATTERN.test(pattern))
      .map(({ bytes }) => createPrefix(bytes.subarray(0, -1)));
    this.#checks = Uint8Array.from(commands.all, (command) => {
      const { channels, channelPatterns } = command.definition;
      if (!command.needsAuth) return NO_CHECK;
      if (!allowsCommand(root, command.name) || channels || channelPatterns) return FULL_CHECK;
      if (root.hasAllKeys || command.keySpecs.length === 0) return NO_CHECK;
      return command.hasOneKey ? PREFIX_CHECK : FULL_CHECK;
    });
  }

  /**
   * Returns why the command at argument `first` of the batch is denied, or null. Its arity must be
   * valid.
   */
  denial(
    command: AclCommand,
    batch: RequestBatch,
    first: number,
    argCount: number,
  ): Denial | null {
    const check = this.#checks[command.number];
    if (check === NO_CHECK) return null;
    if (check === PREFIX_CHECK && this.#hasPrefix(batch, first + command.firstKey)) return null;
    let furthest: Failure | null = null;
    for (const selector of this.#selectors) {
      const failure = checkSelector(selector, command, { batch, first, argCount });
      if (failure === null) return null;
      if (
        furthest === null || failure.reason > furthest.reason ||
        failure.reason === furthest.reason && failure.position > furthest.position
      ) furthest = failure;
    }
    const { reason, position } = furthest!;
    const object = reason === DENIED_COMMAND ? command.name : argumentAt(batch, first + position);
    return { reason, command: command.name, object };
  }

  #hasPrefix({ bytes, view, argStart, argEnd }: RequestBatch, at: number): boolean {
    const start = argStart[at], length = argEnd[at] - start, prefixes = this.#prefixes;
    const word = view.getInt32(start, true);
    for (let i = 0; i < prefixes.length; i++) {
      const { bytes: prefix, firstWord, mask } = prefixes[i];
      if ((word & mask) !== firstWord || length < prefix.length) continue;
      let same = WORD_BYTES;
      while (same < prefix.length && bytes[start + same] === prefix[same]) same++;
      if (same >= prefix.length) return true;
    }
    return false;
  }

  /**
   * Whether the write command `name` may change the key at argument `at`. This can be checked
   * before the rest of the request has arrived.
   */
  mayChange(name: string, batch: ArgumentBytes, at: number): boolean {
    return this.#selectors.some((selector) =>
      allowsCommand(selector, name) &&
      allowsKey(selector, batch, at, { reads: false, writes: true })
    );
  }

  mayRead(key: Uint8Array): boolean {
    return this.#selectors.some(({ hasAllKeys, keys }) =>
      hasAllKeys || keys.some((rule) => rule.reads && globMatches(rule.bytes, key))
    );
  }

  /**
   * Whether a single selector permits both the invocation and `access` to every key that starts
   * with one of `prefixes`.
   */
  mayUsePrefixes(
    command: AclCommand,
    invocation: Invocation,
    prefixes: readonly Uint8Array[],
    access: KeyAccess,
  ): boolean {
    return this.prefixTest(command, invocation, access)(prefixes);
  }

  /**
   * Returns a function that does the check of `mayUsePrefixes()` for this invocation. Use it when
   * the prefixes are known only later.
   */
  prefixTest(
    command: AclCommand,
    invocation: Invocation,
    access: KeyAccess,
  ): (prefixes: readonly Uint8Array[]) => boolean {
    const selectors = this.#selectors
      .filter((selector) => checkSelector(selector, command, invocation) === null);
    return (prefixes) =>
      selectors.some((each) => prefixes.every((prefix) => allowsPrefix(each, prefix, access)));
  }

  /**
   * Whether the user may run a command that has no keys, named `command` or `container|subcommand`.
   */
  mayRun(name: string): boolean {
    return this.#selectors.some((selector) => allowsCommand(selector, name));
  }

  /** Whether the write command `name` may change any key at all. */
  mayChangeSomeKey(name: string): boolean {
    return this.#selectors.some((selector) =>
      allowsCommand(selector, name) &&
      (selector.hasAllKeys || selector.keys.some(({ writes }) => writes))
    );
  }

  /** Whether the user may subscribe or publish to a channel, or subscribe to a pattern. */
  mayUseChannel(channel: Uint8Array, isPattern: boolean): boolean {
    return this.#selectors.some((selector) => selector.mayUseChannel(channel, isPattern));
  }
}

interface Failure {
  readonly reason: Denial["reason"];
  readonly position: number;
}

function checkSelector(
  selector: Selector,
  command: AclCommand,
  invocation: Invocation,
): Failure | null {
  const { batch, first, argCount } = invocation;
  if (command.needsAuth && !allowsCommand(selector, command.name)) {
    const words = selector.firstArguments.get(command.name);
    const word = argCount < 2 ? null : decoder.decode(argumentAt(batch, first + 1)).toLowerCase();
    if (word === null || words?.has(word) !== true) return { reason: DENIED_COMMAND, position: 0 };
  }
  const key = selector.hasAllKeys ? 0 : deniedKey(selector, command.keySpecs, invocation);
  if (key > 0) return { reason: DENIED_KEY, position: key };
  const { channels, channelPatterns } = command.definition, spec = channels ?? channelPatterns;
  if (spec === undefined || selector.hasAllChannels) return null;
  const { count, positions } = findArguments([spec], batch, first, argCount);
  for (const position of positions.subarray(0, count)) {
    if (!selector.mayUseChannel(argumentAt(batch, first + position), channels === undefined)) {
      return { reason: DENIED_CHANNEL, position };
    }
  }
  return null;
}

/** Returns the position of the first key or prefix that the selector denies, or 0. */
function deniedKey(selector: Selector, specs: readonly KeySpec[], invocation: Invocation): number {
  const { batch, first, argCount } = invocation;
  const accesses = specs.map((spec) => accessOf(flagsOf(spec, invocation)));
  const found = findArguments(specs, batch, first, argCount);
  for (let i = 0; i < found.count; i++) {
    const position = found.positions[i], access = accesses[found.specs[i]];
    const { target } = specs[found.specs[i]];
    const isAllowed = target === "prefix"
      ? allowsPrefix(selector, argumentAt(batch, first + position), access)
      : target !== "key" || allowsKey(selector, batch, first + position, access);
    if (!isAllowed) return position;
  }
  return 0;
}

function accessOf(flags: string): KeyAccess {
  return { reads: flags.includes("access"), writes: /insert|update|delete/.test(flags) };
}

function allowsCommand(selector: Selector, name: string): boolean {
  return selector.hasAllCommands || selector.allowed.has(name);
}

function allowsKey(
  { hasAllKeys, keys }: Selector,
  { bytes, argStart, argEnd }: ArgumentBytes,
  at: number,
  access: KeyAccess,
): boolean {
  return hasAllKeys ||
    keys.some((rule) =>
      grants(rule, access) && globMatches(rule.bytes, bytes, false, argStart[at], argEnd[at])
    );
}

/** Whether the selector permits every key that starts with `prefix`. */
function allowsPrefix(
  { hasAllKeys, keys }: Selector,
  prefix: Uint8Array,
  access: KeyAccess,
): boolean {
  return hasAllKeys ||
    keys.some((rule) =>
      grants(rule, access) && PREFIX_PATTERN.test(rule.pattern) &&
      prefix.length >= rule.bytes.length - 1 &&
      rule.bytes.subarray(0, -1).every((byte, i) => byte === prefix[i])
    );
}

function grants(rule: KeyAccess, wanted: KeyAccess): boolean {
  return (rule.reads || !wanted.reads) && (rule.writes || !wanted.writes);
}

function createPrefix(bytes: Uint8Array): Prefix {
  const view = new DataView(new ArrayBuffer(WORD_BYTES)), masks = new DataView(view.buffer.slice());
  bytes.subarray(0, WORD_BYTES).forEach((byte, i) => {
    view.setUint8(i, byte);
    masks.setUint8(i, 255);
  });
  return { bytes, firstWord: view.getInt32(0, true), mask: masks.getInt32(0, true) };
}

function argumentAt({ bytes, argStart, argEnd }: ArgumentBytes, at: number): Uint8Array {
  return bytes.slice(argStart[at], argEnd[at]);
}

declare module "../session.ts" {
  interface SessionPermissions extends UserPermissions {}
}
