// Generic key commands: DEL, EXISTS, TYPE, and setting and reading TTLs.
import { toWallMs } from "../../clock.ts";
import { invalidExpire, NOT_AN_INTEGER } from "../../protocol/error_replies.ts";
import { TYPE_STRING } from "../../store/store.ts";
import {
  CHANGE,
  CHANGE_ALL,
  defineCommands,
  keyAt,
  keyRange,
  OWN_SINCE,
  READ,
  READ_EACH,
} from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { EX, EXAT, OUT_OF_RANGE, PX, PXAT, readExpiryTime, type TimeForm } from "../moments.ts";
import { endLease } from "../leases/lease_end.ts";
import { kindOf } from "../value_kinds.ts";
import { extendExpiry } from "./proxy_renewal.ts";
import { replyTime, replyTtl } from "./time_to_live.ts";

/** Resets the counter for EXISTS and TOUCH. */
function beginCount(c: CommandContext): void {
  c.count = 0;
}

/** DEL key [key ...]. The text protocol replies OK, and RESP with the number of keys deleted. */
function del(c: CommandContext): void {
  let count = 0;
  for (let index = 1; index < c.argCount; index++) {
    if (c.findForWrite(index) === 0) endLease(c, index);
    else {
      c.remove(index);
      count++;
    }
  }
  if (c.isText) c.reply.ok();
  else c.reply.integer(count);
}

/** EXISTS key [key ...]; a key given twice counts twice. */
function existsOne(c: CommandContext, index: number): void {
  if (!exists(c, index)) return;
  c.count++;
  // Clients such as LMCache expect to read the value after EXISTS has found it. If the disk cache
  // is about to overwrite the value, evict the key first, so that EXISTS does not report it.
  if (c.isOnDisk && !c.isInTransaction && c.services.settings.pauseEndsAtMs <= c.nowMs) {
    c.diskValues.requestIfDue(c.shard, c.ref);
  }
}

/**
 * Returns whether the key exists. A hash whose fields have all expired counts as missing, even if
 * it has not been removed yet.
 */
function exists(c: CommandContext, index: number): boolean {
  if (c.find(index) === 0) return false;
  if (c.type === TYPE_STRING || kindOf(c).exists(c)) return true;
  c.hits--;
  c.misses++;
  return false;
}

function replyCount(c: CommandContext): void {
  c.reply.integer(c.count);
}

/** EXPIRE key seconds [NX | XX | GT | LT], and likewise PEXPIRE, EXPIREAT and PEXPIREAT */
function expire(name: string, form: TimeForm): (c: CommandContext) => void {
  return (c) => {
    if (c.session.proxyVerb !== undefined) return extendExpiry(c);
    const condition = readCondition(c);
    if (condition === null) return;
    const requestedAtMs = readExpiryTime(c, 2, form);
    if (requestedAtMs !== requestedAtMs) return c.reply.error(NOT_AN_INTEGER);
    if (requestedAtMs === OUT_OF_RANGE) return c.reply.error(invalidExpire(name));
    const newExpiresAtMs = form.isRelative ? c.jitteredExpiry(requestedAtMs) : requestedAtMs;
    if (
      c.findForWrite(1) === 0 || !meetsExpiryCondition(condition, newExpiresAtMs, c.expiresAtMs)
    ) {
      return c.reply.integer(0);
    }
    if (newExpiresAtMs <= c.nowMs) c.remove(1);
    else if (!c.setExpiry(1, newExpiresAtMs)) return;
    c.reply.integer(1);
  };
}

export interface Condition {
  nx: boolean;
  xx: boolean;
  gt: boolean;
  lt: boolean;
}

/** Parses NX, XX, GT and LT. If they are invalid, replies with an error and returns null. */
function readCondition(c: CommandContext): Condition | null {
  const condition = { nx: false, xx: false, gt: false, lt: false };
  for (let i = 3; i < c.argCount; i++) {
    if (c.argIs(i, "NX")) condition.nx = true;
    else if (c.argIs(i, "XX")) condition.xx = true;
    else if (c.argIs(i, "GT")) condition.gt = true;
    else if (c.argIs(i, "LT")) condition.lt = true;
    else return c.fail(`ERR Unsupported option ${c.argExcerpt(i)}`, null);
  }
  const { nx, xx, gt, lt } = condition;
  if (nx && (xx || gt || lt)) {
    return c.fail("ERR NX and XX, GT or LT options at the same time are not compatible", null);
  }
  if (gt && lt) return c.fail("ERR GT and LT options at the same time are not compatible", null);
  return condition;
}

/**
 * Returns whether NX, XX, GT and LT allow the new expiry time. A `currentExpiry` of 0 means no TTL,
 * which counts as infinitely late.
 */
export function meetsExpiryCondition(
  { nx, xx, gt, lt }: Condition,
  newExpiresAtMs: number,
  currentExpiry: number,
): boolean {
  if (nx && currentExpiry !== 0) return false;
  if (xx && currentExpiry === 0) return false;
  if (gt && (currentExpiry === 0 || newExpiresAtMs <= currentExpiry)) return false;
  return !(lt && currentExpiry !== 0 && newExpiresAtMs >= currentExpiry);
}

/** TTL key, PTTL key. Replies −2 if the key is missing, and −1 if it has no TTL. */
function ttl(msPerUnit: number): (c: CommandContext) => void {
  return (c) => {
    if (c.find(1) === 0) c.reply.integer(-2);
    else replyTtl(c, msPerUnit);
  };
}

/** EXPIRETIME key, PEXPIRETIME key. Replies −2 if the key is missing, and −1 if it has no TTL. */
function expireTime(msPerUnit: number): (c: CommandContext) => void {
  return (c) => {
    if (c.find(1) === 0) return c.reply.integer(-2);
    const expiresAtMs = c.expiresAtMs;
    if (expiresAtMs === 0) return c.reply.integer(-1);
    replyTime(c, Math.floor((toWallMs(expiresAtMs) + msPerUnit / 2) / msPerUnit));
  };
}

/** PERSIST key */
function persist(c: CommandContext): void {
  if (c.findForWrite(1) === 0 || c.expiresAtMs === 0) return c.reply.integer(0);
  c.setExpiry(1, 0);
  c.reply.integer(1);
}

/** TYPE key */
function type(c: CommandContext): void {
  c.reply.status(exists(c, 1) ? kindOf(c).name : "none");
}

const DELETES_KEYS = {
  syntax: "key...",
  keys: [keyRange(1, -1, "RM delete")],
  kind: CHANGE_ALL,
  run: del,
  isOkInText: true,
} as const;

const COUNTS_KEYS = {
  syntax: "key...",
  keys: [keyRange(1, -1, "RO")],
  kind: READ_EACH,
  flags: ["fast", "slow"],
  mergeReplies: "sum",
  complexity: "O(N)",
  tips: "request_policy:multi_shard response_policy:agg_sum",
  begin: beginCount,
  each: existsOne,
  run: replyCount,
} as const;

const SETS_EXPIRY = {
  keys: [keyAt(1, "RW update")],
  kind: CHANGE,
  flags: ["fast", "small_effects"],
  family: "expiry",
  complexity: "O(1)",
} as const;

const READS_EXPIRY = {
  syntax: "key",
  keys: [keyAt(1, "RO access")],
  kind: READ,
  flags: ["fast"],
  family: "expiry",
  complexity: "O(1)",
} as const;

export const KEY_COMMANDS = defineCommands("generic", [
  {
    ...DELETES_KEYS,
    name: "del",
    flags: ["slow", "small_effects", "deletes_keys"],
    family: "delete",
    mergeReplies: "sum",
    complexity: "O(N)",
    tips: "request_policy:multi_shard response_policy:agg_sum",
    summary: "Delete keys",
  },
  {
    ...DELETES_KEYS,
    name: "delete",
    flags: ["slow", "small_effects", "deletes_keys"],
    since: OWN_SINCE,
    complexity: "O(N)",
    summary: "Delete keys, like DEL",
  },
  {
    ...DELETES_KEYS,
    name: "unlink",
    flags: ["fast", "slow", "small_effects", "deletes_keys"],
    family: "delete",
    mergeReplies: "sum",
    since: "4.0.0",
    complexity: "O(1)",
    tips: "request_policy:multi_shard response_policy:agg_sum",
    summary: "Delete keys, like DEL",
  },
  {
    ...COUNTS_KEYS,
    name: "exists",
    summary: "Count how many of the keys exist",
  },
  {
    ...SETS_EXPIRY,
    name: "expire",
    syntax: "key seconds:integer [condition(NX | XX | GT | LT)]@7.0.0",
    summary: "Set a key's TTL in seconds",
    run: expire("expire", EX),
  },
  {
    ...SETS_EXPIRY,
    name: "pexpire",
    syntax: "key milliseconds:integer [condition(NX | XX | GT | LT)]@7.0.0",
    since: "2.6.0",
    summary: "Set a key's TTL in milliseconds",
    run: expire("pexpire", PX),
  },
  {
    ...SETS_EXPIRY,
    name: "expireat",
    syntax: "key unix-time-seconds:unix-time [condition(NX | XX | GT | LT)]@7.0.0",
    since: "1.2.0",
    summary: "Set a key's expiry as a Unix time in seconds",
    run: expire("expireat", EXAT),
  },
  {
    ...SETS_EXPIRY,
    name: "pexpireat",
    syntax: "key unix-time-milliseconds:unix-time [condition(NX | XX | GT | LT)]@7.0.0",
    since: "2.6.0",
    summary: "Set a key's expiry as a Unix time in milliseconds",
    run: expire("pexpireat", PXAT),
  },
  {
    ...READS_EXPIRY,
    name: "expiretime",
    since: "7.0.0",
    summary: "Return a key's expiry as a Unix time in seconds",
    run: expireTime(1000),
  },
  {
    ...READS_EXPIRY,
    name: "pexpiretime",
    since: "7.0.0",
    summary: "Return a key's expiry as a Unix time in milliseconds",
    run: expireTime(1),
  },
  {
    ...COUNTS_KEYS,
    name: "touch",
    since: "3.2.1",
    summary: "Mark keys as accessed and count those that exist",
  },
  {
    ...READS_EXPIRY,
    name: "ttl",
    tips: "nondeterministic_output",
    summary: "Return a key's TTL in seconds",
    run: ttl(1000),
  },
  {
    ...READS_EXPIRY,
    name: "pttl",
    since: "2.6.0",
    tips: "nondeterministic_output",
    summary: "Return a key's TTL in milliseconds",
    run: ttl(1),
  },
  {
    name: "persist",
    syntax: "key",
    keys: [keyAt(1, "RW update")],
    kind: CHANGE,
    flags: ["fast", "small_effects"],
    family: "expiry",
    since: "2.2.0",
    complexity: "O(1)",
    summary: "Remove a key's TTL",
    run: persist,
  },
  {
    name: "type",
    syntax: "key",
    keys: [keyAt(1, "RO")],
    kind: READ,
    flags: ["fast"],
    complexity: "O(1)",
    summary: "Return the type of a key",
    run: type,
  },
]);
