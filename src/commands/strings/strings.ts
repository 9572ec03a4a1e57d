// GET, SET and the other commands that read or write whole strings.
import { EX, PX, type TimeForm } from "../moments.ts";
import { STRING_TOO_LONG, SYNTAX, wrongArity } from "../../protocol/error_replies.ts";
import { TYPE_STRING } from "../../store/store.ts";
import {
  CHANGE,
  CHANGE_ALL,
  defineCommands,
  type Invocation,
  isWord,
  keyAt,
  keyRange,
  OWN_SINCE,
  READ,
  READ_EACH,
} from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { hasValueCondition, isConditionMet, operandError } from "./conditions.ts";
import { readExpiry, readSetOptions, type SetOptions, timeForm } from "./set_options.ts";

const options: SetOptions = {
  onlyAbsent: false,
  onlyPresent: false,
  keepsExpiry: false,
  repliesOld: false,
  condition: null,
  operandIndex: 0,
  expiresAtMs: 0,
  softEndsAtMs: 0,
  leaseIndex: 0,
};

/** GET key */
export function get(c: CommandContext): void {
  if (c.replyHinted(1)) return;
  if (c.find(1) === 0 || c.isValueLate) c.reply.nil();
  else if (c.requireString()) c.replyValue();
}

/** MGET key [key ...] */
function beginMget(c: CommandContext, keys: number): void {
  c.reply.array(keys);
}

function mgetOne(c: CommandContext, index: number): void {
  if (c.replyHinted(index)) return;
  if (c.find(index) === 0 || c.type !== TYPE_STRING || c.isValueLate) c.reply.nil();
  else c.replyValue();
}

/**
 * SET key value [NX | XX | IFEQ value | IFNE value | IFDEQ digest | IFDNE digest] [GET]
 * [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL] [SOFTEX s | SOFTPX ms] [LEASE token]
 */
export function set(c: CommandContext): void {
  if (c.argCount === 3) {
    if (c.string.put(1, 2, c.defaultExpiry(1))) c.reply.ok();
  } else if (readSetOptions(c, 3, options)) setWithOptions(c);
}

function setWithOptions(c: CommandContext): void {
  const { onlyAbsent, onlyPresent, keepsExpiry, repliesOld, condition, operandIndex, leaseIndex } =
    options;
  let expiresAtMs = options.expiresAtMs === 0 ? c.defaultExpiry(1) : options.expiresAtMs;
  if (onlyAbsent || onlyPresent || keepsExpiry || repliesOld || condition !== null) {
    const exists = c.findForWrite(1) !== 0;
    if (exists && condition !== null) {
      if (!openCurrentString(c)) return;
      const error = operandError(c, condition, operandIndex);
      if (error !== null) return c.reply.error(error);
    }
    if (repliesOld && !replyOldValue(c)) return;
    const isConditionUnmet = condition !== null &&
      (exists ? !isConditionMet(c, condition, operandIndex) : condition.wantsEqual);
    if (isConditionUnmet || (exists ? onlyAbsent : onlyPresent)) {
      if (!repliesOld) c.reply.nil();
      return;
    }
    if (keepsExpiry && exists) expiresAtMs = c.expiresAtMs;
  }
  const heldMs = leaseIndex === 0 ? 0 : leaseHeldMs(c, leaseIndex);
  if (heldMs !== heldMs) {
    if (!repliesOld) c.reply.nil();
    return;
  }
  if (expiresAtMs !== 0 && expiresAtMs <= c.nowMs) {
    if (c.findForWrite(1) !== 0) c.remove(1);
  } else if (options.softEndsAtMs !== 0) {
    if (!c.string.putSoft(1, 2, expiresAtMs, options.softEndsAtMs)) return;
    if (options.expiresAtMs !== 0) c.notify("expire", 1);
  } else if (!c.string.put(1, 2, expiresAtMs)) return;
  else if (options.expiresAtMs !== 0) c.notify("expire", 1);
  if (leaseIndex !== 0) {
    c.leases.retie(c.session, c.argSafeInteger(leaseIndex), 0);
    if (heldMs >= 0) c.leases.noteComputed(c.argBytes(1), heldMs);
  }
  if (!repliesOld) c.reply.ok();
}

/**
 * Checks the lease whose token is at argument `index`, and returns how long the client has held it.
 * Returns a negative number if another client now holds the lease, or NaN if the key has changed
 * since GETLEASE.
 */
function leaseHeldMs(c: CommandContext, index: number): number {
  const { hash, database } = c.key(1), { leases } = c.store, token = c.argSafeInteger(index);
  const key = { hash, database, bytes: c.argBytes(1) }, shard = c.store.shardOf(hash);
  const heldMs = leases.heldMs(shard, key, token);
  return heldMs >= 0 || leases.isValid(shard, key, token) ? heldMs : NaN;
}

/**
 * Handles a write whose expiry time has passed: deletes any old value, and raises the events of a
 * SET followed by an expiry.
 */
export function putExpired(c: CommandContext, index: number): void {
  c.notify("set", index);
  c.notify("expire", index);
  if (c.findForWrite(index) !== 0) c.remove(index, "expired");
  else c.notify("expired", index);
}

/** Opens the current value as a string. If this returns false, the handler must not reply. */
function openCurrentString(c: CommandContext): boolean {
  return c.requireString() && c.openRead() >= 0;
}

/**
 * Replies with the value that `findForWrite()` found, or with nil. Returns false if it is not a
 * string or cannot be read yet.
 */
function replyOldValue(c: CommandContext): boolean {
  if (c.ref === 0) {
    c.misses++;
    c.reply.nil();
    return true;
  }
  const isString = c.requireString();
  if (isString && c.openRead() < 0) return false;
  c.hits++;
  if (!isString) return false;
  c.replyValue();
  return true;
}

/** PUT key value */
function put(c: CommandContext): void {
  if (c.string.put(1, 2, c.defaultExpiry(1))) c.reply.ok();
}

/** SETNX key value */
function setnx(c: CommandContext): void {
  if (c.findForWrite(1) !== 0) c.reply.integer(0);
  else if (c.string.put(1, 2, c.defaultExpiry(1))) c.reply.integer(1);
}

/** SETEX key seconds value, PSETEX key milliseconds value */
function setWithTtl(name: string, form: TimeForm): (c: CommandContext) => void {
  return (c) => {
    const expiresAtMs = readExpiry(c, 2, form, name);
    if (expiresAtMs === 0 || !c.string.put(1, 3, expiresAtMs)) return;
    c.notify("expire", 1);
    c.reply.ok();
  };
}

/** GETSET key value */
function getset(c: CommandContext): void {
  c.findForWrite(1);
  if (replyOldValue(c)) c.string.put(1, 2, c.defaultExpiry(1));
}

/** GETDEL key */
function getdel(c: CommandContext): void {
  const exists = c.findForWrite(1) !== 0;
  if (replyOldValue(c) && exists) c.remove(1);
}

/** MSET key value [key value ...] */
function mset(c: CommandContext): void {
  if ((c.argCount & 1) === 0) c.reply.error(wrongArity("mset"));
  else if (c.string.putPairs(1)) c.reply.ok();
}

/** MSETNX key value [key value ...] */
function msetnx(c: CommandContext): void {
  if ((c.argCount & 1) === 0) return c.reply.error(wrongArity("msetnx"));
  for (let i = 1; i < c.argCount; i += 2) {
    if (c.findForWrite(i) !== 0) return c.reply.integer(0);
  }
  if (c.string.putPairs(1)) c.reply.integer(1);
}

/** GETEX key [EX seconds | PX ms | EXAT s | PXAT ms | PERSIST] */
function getex(c: CommandContext): void {
  let form: TimeForm | null = null, timeIndex = 0, isPersist = false;
  for (let i = 2; i < c.argCount; i++) {
    const optionForm = timeForm(c, i);
    // An expiry option may be repeated, and the last one wins. Different ones conflict.
    if (
      optionForm !== null && !isPersist && (form === null || form === optionForm) &&
      i + 1 < c.argCount
    ) {
      form = optionForm;
      timeIndex = ++i;
    } else if (c.argIs(i, "PERSIST") && form === null) isPersist = true;
    else return c.reply.error(SYNTAX);
  }
  const exists = c.findForWrite(1) !== 0;
  if (exists && !openCurrentString(c)) return;
  const expiresAtMs = form === null || !exists ? 0 : readExpiry(c, timeIndex, form, "getex");
  if (form !== null && exists && expiresAtMs === 0) return;
  const keepsTtl = !exists || (form === null && (!isPersist || c.expiresAtMs === 0));
  const hasExpired = !keepsTtl && expiresAtMs !== 0 && expiresAtMs <= c.nowMs;
  if (!keepsTtl && !hasExpired && !c.setExpiry(1, expiresAtMs)) return;
  replyOldValue(c);
  if (hasExpired) c.remove(1);
}

/** APPEND key value */
function append(c: CommandContext): void {
  const added = c.argLength(2), bytesMax = c.services.settings.valueBytesMax;
  if (c.findForWrite(1) === 0) {
    if (added > bytesMax) c.reply.error(STRING_TOO_LONG);
    else if (c.string.put(1, 2, c.defaultExpiry(1), "append")) c.reply.integer(added);
    return;
  }
  if (!c.requireString()) return;
  const total = c.valueBytes + added;
  if (total > bytesMax) c.reply.error(STRING_TOO_LONG);
  else if (added === 0) {
    // There is nothing to log, but the event is still raised.
    c.notify("append", 1);
    c.reply.integer(total);
  } else if (c.string.append(1, 2)) c.reply.integer(total);
}

/** STRLEN key */
function strlen(c: CommandContext): void {
  if (c.find(1) === 0) c.reply.integer(0);
  else if (c.requireString()) c.reply.integer(c.valueBytes);
}

/** Returns SET's key flags. SET needs read access only with the GET option. */
function setKeyFlags({ batch, first, argCount }: Invocation): string {
  for (let at = first + 3; at < first + argCount; at++) {
    if (isWord(batch, at, "GET")) return "RW access update";
  }
  return "OW update";
}

const CACHED_READ = { type: TYPE_STRING, writers: ["set", "setex", "psetex"] };

const SETS_STRING = {
  keys: [keyAt(1, "OW update")],
  kind: CHANGE,
  flags: ["denyoom", "small_effects"],
  complexity: "O(1)",
} as const;

const SETS_MANY = {
  syntax: "key_value(key value)...",
  valueArgument: -1,
  kind: CHANGE_ALL,
  flags: ["denyoom", "slow", "small_effects"],
  since: "1.0.1",
  complexity: "O(N)",
} as const;

const SETS_VALUE = { valueArgument: 2, kind: CHANGE, complexity: "O(1)" } as const;

export const STRING_COMMANDS = defineCommands("string", [
  {
    name: "get",
    cachedRead: CACHED_READ,
    syntax: "key",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["fast"],
    complexity: "O(1)",
    summary: "Return the value of a key",
    run: get,
  },
  {
    name: "mget",
    syntax: "key...",
    keys: [keyRange(1, -1, "RO access")],
    kind: READ_EACH,
    flags: ["fast", "slow"],
    mergeReplies: "concatenate",
    complexity: "O(N)",
    tips: "request_policy:multi_shard",
    summary: "Return the values of several keys",
    begin: beginMget,
    each: mgetOne,
    run: () => {},
  },
  {
    ...SETS_VALUE,
    name: "set",
    syntax: "key value [condition(NX | XX | IFEQ=ifeq-value@8.4.0 | IFNE=ifne-value@8.4.0 | " +
      "IFDEQ=ifdeq-digest@8.4.0 | IFDNE=ifdne-digest@8.4.0)]@2.6.12 [GET]@6.2.0 " +
      "[expiration(EX=seconds:integer@2.6.12 | PX=milliseconds:integer@2.6.12 | " +
      "EXAT=unix-time-seconds:unix-time@6.2.0 | PXAT=unix-time-milliseconds:unix-time@6.2.0 | " +
      "KEEPTTL@6.0.0)]",
    keys: [keyAt(1, "RW access update variable_flags", setKeyFlags)],
    flags: ["denyoom", "small_effects"],
    summary: "Set the value of a key, with an optional condition and TTL",
    comparesValue: (c) => hasValueCondition(c, 3),
    run: set,
  },
  {
    ...SETS_STRING,
    name: "put",
    syntax: "key value",
    valueArgument: 2,
    since: OWN_SINCE,
    summary: "Set the value of a key, which in the text protocol is the rest of the line",
    run: put,
  },
  {
    ...SETS_VALUE,
    name: "setnx",
    syntax: "key value",
    keys: [keyAt(1, "OW insert")],
    flags: ["denyoom", "fast", "small_effects"],
    deprecated: ["2.6.12", "SET with NX"],
    summary: "Set a key if it does not exist",
    run: setnx,
  },
  {
    ...SETS_STRING,
    name: "setex",
    syntax: "key seconds:integer value",
    valueArgument: 3,
    since: "2.0.0",
    deprecated: ["2.6.12", "SET with EX"],
    summary: "Set a key with a TTL in seconds",
    run: setWithTtl("setex", EX),
  },
  {
    ...SETS_STRING,
    name: "psetex",
    syntax: "key milliseconds:integer value",
    valueArgument: 3,
    since: "2.6.0",
    deprecated: ["2.6.12", "SET with PX"],
    summary: "Set a key with a TTL in milliseconds",
    run: setWithTtl("psetex", PX),
  },
  {
    ...SETS_VALUE,
    name: "getset",
    syntax: "key value",
    keys: [keyAt(1, "RW access update")],
    flags: ["denyoom", "fast", "small_effects"],
    deprecated: ["6.2.0", "SET with GET"],
    summary: "Set a key and return its old value",
    run: getset,
  },
  {
    name: "getdel",
    syntax: "key",
    keys: [keyAt(1, "RW access delete")],
    kind: CHANGE,
    flags: ["fast", "small_effects", "reports_misses"],
    family: "delete",
    since: "6.2.0",
    complexity: "O(1)",
    summary: "Return the value of a key and delete it",
    run: getdel,
  },
  {
    ...SETS_MANY,
    name: "mset",
    keys: [keyRange(1, -1, "OW update", 2)],
    mergeReplies: "ok",
    tips: "request_policy:multi_shard response_policy:all_succeeded",
    summary: "Set several keys atomically",
    run: mset,
  },
  {
    ...SETS_MANY,
    name: "msetnx",
    keys: [keyRange(1, -1, "OW insert", 2)],
    summary: "Set several keys if none of them exists",
    run: msetnx,
  },
  {
    name: "getex",
    cachedRead: CACHED_READ,
    syntax: "key [expiration(EX=seconds:integer | PX=milliseconds:integer | " +
      "EXAT=unix-time-seconds:unix-time | PXAT=unix-time-milliseconds:unix-time | PERSIST)]",
    keys: [keyAt(1, "RW access update")],
    kind: CHANGE,
    flags: ["fast", "small_effects", "reports_misses"],
    since: "6.2.0",
    complexity: "O(1)",
    summary: "Return the value of a key and change its TTL",
    run: getex,
  },
  {
    name: "append",
    syntax: "key value",
    keys: [keyAt(1, "RW insert")],
    valueArgument: 2,
    kind: CHANGE,
    flags: ["denyoom", "fast", "appends"],
    since: "2.0.0",
    complexity: "O(1)",
    summary: "Append to a string",
    run: append,
  },
  {
    name: "strlen",
    syntax: "key",
    keys: [keyAt(1, "RO")],
    kind: READ,
    flags: ["fast"],
    since: "2.2.0",
    complexity: "O(1)",
    summary: "Return the length of a string",
    run: strlen,
  },
]);
