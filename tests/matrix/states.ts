// The states in which the matrix runs each command, and the outcome that every entry path must have in them.
import type { Command } from "../../src/commands/command.ts";
import { findArguments } from "../../src/protocol/key_spec.ts";
import { invocationOf } from "../support/engine/invocation.ts";
import { type KeyType, sampleCall } from "../support/data/sample_calls.ts";
import {
  FOREIGN_TAG,
  KEY_BYTES_MAX,
  type MatrixServer,
  OTHER_OWN_TAG,
  OWN_TAG,
} from "./matrix_server.ts";

export type Outcome =
  | "runs"
  | "no key permission"
  | "no command permission"
  | "wrong node"
  | "cross-slot"
  | "too long"
  | "out of memory"
  | "not allowed here"
  | "never runs";

/** A rejection has other words in a script or in EXEC, as in Redis. */
export const ERROR_PATTERNS: Readonly<Record<Exclude<Outcome, "runs" | "never runs">, RegExp>> = {
  "no key permission": /to access a key|specified keys/,
  "no command permission": /to run the '.*' command|run this command|execute the command/,
  "wrong node": /^MOVED |non local key|READONLY You can't write|owns the key but is unreachable/,
  "cross-slot": /^CROSSSLOT |^TRYAGAIN |don't hash to the same slot/,
  "too long": /is too long/,
  "out of memory": /OOM command not allowed/,
  "not allowed here": /not allowed (?:inside a transaction|from script)/,
};

export interface Key {
  readonly name: string;
  readonly type: KeyType;
  readonly isUnderTest: boolean;
}

export interface Call {
  readonly words: string[];
  readonly keys: readonly Key[];
  /** The outcome in the state that made the call. */
  readonly outcome: Outcome;
}

export interface State {
  readonly name: string;
  /** Whether the server and the call are as usual, so that the call must succeed. */
  readonly isNormal: boolean;
  /** Whether the user has restrictions. */
  readonly isRestricted: boolean;
  /** Whether the other node can proxy the command to this one. */
  readonly hasProxy: boolean;
  /** Further flags of the server, and the errors that handlers may then reply with. */
  readonly flags?: readonly string[];
  readonly handlerErrors?: RegExp;
  /** The calls to try. None if the state says nothing about the command. */
  calls(command: Command): Call[];
  /** Runs before the keys are created. */
  prepare(server: MatrixServer, command: Command): unknown;
  /** Runs as late as the entry path allows: for instance before EXEC, or while the client is blocked. */
  enter(server: MatrixServer, command: Command, leave: () => void): void | Promise<void>;
}

/** The sample call, with key number `index` renamed by `rename`. All other keys are in one slot of this group. */
function callOf(
  command: Command,
  outcome: Outcome,
  index = -1,
  rename = (name: string) => name,
): Call {
  const keys: Key[] = [];
  const words = sampleCall(command).map((word) => {
    if (typeof word === "string") return word;
    const isUnderTest = keys.length === index, usual = `${OWN_TAG}key${keys.length}`;
    keys.push({ name: isUnderTest ? rename(usual) : usual, type: word.key, isUnderTest });
    return keys.at(-1)!.name;
  });
  return { words, keys, outcome };
}

/** One call for each key of the sample that `accepts`. */
function callPerKey(
  command: Command,
  outcome: Outcome,
  rename: (name: string) => string,
  accepts: (key: Key, index: number) => boolean,
): Call[] {
  return callOf(command, outcome).keys.flatMap((key, index) =>
    accepts(key, index) ? [callOf(command, outcome, index, rename)] : []
  );
}

/** One call for each key and each limited name, with that argument `extraBytes` longer than its limit. */
function callsAtLimits(command: Command, extraBytes: number, outcome: Outcome): Call[] {
  const pad = (name: string) => name.padEnd(KEY_BYTES_MAX + extraBytes, "x");
  const call = callOf(command, outcome), { batch, argCount } = invocationOf(call.words);
  const withNames = command.names.map(({ at, bytesMax }) => {
    const [position] = findArguments([at], batch, 0, argCount).positions;
    return { ...call, words: call.words.with(position, "n".repeat(bytesMax + extraBytes)) };
  });
  return [...callPerKey(command, outcome, pad, isKey), ...withNames];
}

/** The keys that the server under test can hold. */
export function storable(keys: readonly Key[]): Key[] {
  return keys.filter(({ name }) => name.length <= KEY_BYTES_MAX && !name.includes(FOREIGN_TAG));
}

const isKey = ({ type }: Key) => type !== "prefix" && type !== "channel";
const isRouted = (command: Command) =>
  command.keySpecs.length > 0 && !command.has("any_slot") && !command.has("all_groups");

const callIfWrite = (command: Command) => command.mayWrite ? [callOf(command, "runs")] : [];
const callIfPaused = (outcome: Outcome) => (command: Command) =>
  command.mayWrite || command.has("paused_as_write") ? [callOf(command, outcome)] : [];

const USUAL = {
  isNormal: false,
  isRestricted: false,
  hasProxy: true,
  // These would wait for the other shard group, which has no node here.
  prepare: (server: MatrixServer, { name, definition }: Command) =>
    (definition.group === "search" || name === "table.list") && server.takeAllSlots(),
  enter: () => {},
};

export const STATES: readonly State[] = [
  { ...USUAL, name: "normal", isNormal: true, calls: (each) => [callOf(each, "runs")] },
  {
    ...USUAL,
    name: "one group, keys in several slots",
    hasProxy: false,
    calls: (each) => [callOf(each, "runs", 1, (name) => name.replace(OWN_TAG, OTHER_OWN_TAG))],
    prepare: (server) => server.takeAllSlots(),
  },
  {
    ...USUAL,
    name: "other keys not permitted",
    isRestricted: true,
    calls: (each) => each.keySpecs.length === 0 ? [] : [callOf(each, "runs")],
    enter: (server) => server.setRules("resetkeys", "~{*"),
  },
  {
    ...USUAL,
    name: "key not permitted",
    isRestricted: true,
    calls: (each) =>
      callPerKey(each, "no key permission", (name) => `x${name}`, (key) => key.type !== "channel"),
    enter: (server) => server.setRules("resetkeys", "~{*"),
  },
  {
    ...USUAL,
    name: "command not permitted",
    isRestricted: true,
    calls: (each) => [callOf(each, each.needsAuth ? "no command permission" : "runs")],
    enter: (server, { name }) => server.setRules(`-${name}`),
  },
  {
    ...USUAL,
    name: "slot of another group",
    hasProxy: false,
    // A forwarded command would wait for that group.
    calls: (each) =>
      isRouted(each) && !each.has("always_forward") ? [callOf(each, "wrong node")] : [],
    enter: (server) => server.moveOwnSlotAway(),
  },
  {
    ...USUAL,
    name: "cross-slot",
    // A split MSET leaves strings in the other group, which a split HSETROWS then meets.
    handlerErrors: /WRONGTYPE/,
    calls: (each) =>
      callPerKey(
        each,
        "cross-slot",
        (name) => name.replace(OWN_TAG, FOREIGN_TAG),
        (_, index) => index > 0 && isRouted(each),
      ),
  },
  {
    ...USUAL,
    name: "replica",
    hasProxy: false,
    calls: (each) => [callOf(each, each.mayWrite ? "wrong node" : "runs")],
    enter: (server) => server.becomeReplica(),
  },
  {
    ...USUAL,
    name: "memory full, noeviction",
    calls: (
      each,
    ) => [callOf(each, each.deniesOom && each.isWrite ? "out of memory" : "runs")],
    enter: (server) => server.fillMemory("noeviction"),
  },
  {
    ...USUAL,
    name: "memory full, LRU",
    calls: callIfWrite,
    prepare: (server) => server.addEvictableKeys(),
    enter: (server) => server.fillMemory("volatile-lru"),
  },
  { ...USUAL, name: "WAL ring full", calls: callIfWrite, enter: (server) => server.fillRing() },
  {
    ...USUAL,
    name: "cache rule",
    calls: (each) => each.keys.length === 0 ? [] : [callOf(each, "runs")],
    prepare: (server) => server.setCacheRule(),
    enter: (server) => server.path.clock.advance(2),
  },
  {
    ...USUAL,
    name: "value on disk",
    flags: ["--disk-cache", "64mb", "--disk-cache-min-bytes", "256"],
    // No value that is long enough is a number.
    handlerErrors: /not an integer|not a valid float/,
    calls: (each) =>
      [callOf(each, "runs")].filter(({ keys }) =>
        keys.some(({ type }) => type === "string" || type === "hll")
      ),
    enter: (server, { definition }) => server.moveToDisk(definition.group === "hyperloglog"),
  },
  {
    ...USUAL,
    name: "paused",
    calls: callIfPaused("runs"),
    enter: (server) => server.pauseUntilBlocked(),
  },
  {
    ...USUAL,
    name: "client leaves while waiting",
    // The owner of the key does not hear of a proxied client.
    hasProxy: false,
    calls: callIfPaused("never runs"),
    enter: (server, _, leave) => server.pauseUntilBlocked(leave),
  },
  { ...USUAL, name: "argument at its limit", calls: (each) => callsAtLimits(each, 0, "runs") },
  {
    ...USUAL,
    name: "argument over its limit",
    calls: (each) => callsAtLimits(each, 1, "too long"),
  },
];
