// MSETEX and MGETX: multi-key string commands with TTLs.
import { SYNTAX } from "../../protocol/error_replies.ts";
import { TYPE_STRING } from "../../store/store.ts";
import {
  CHANGE_ALL,
  countedKeys,
  defineCommands,
  keyRange,
  OWN_SINCE,
  READ_EACH,
} from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { replyTtl } from "../keys/time_to_live.ts";
import type { TimeForm } from "../moments.ts";
import { readExactExpiry, timeForm } from "./set_options.ts";
import { putExpired } from "./strings.ts";

const FIRST_KEY_ARGUMENT = 2;
const BAD_COUNT = "ERR invalid numkeys value";
const PAIRS_MISSING = "ERR wrong number of key-value pairs";

/** The options that follow the key-value pairs, reused by each call. */
const options = { onlyAbsent: false, onlyPresent: false, keepsExpiry: false, expiresAtMs: 0 };
let form: TimeForm | null = null;

/**
 * MSETEX numkeys key value [key value ...] [NX | XX] [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL]
 */
function msetex(c: CommandContext): void {
  const keys = c.argInteger(1), end = FIRST_KEY_ARGUMENT + keys * 2;
  if (!(keys >= 1 && keys < 2 ** 31)) return c.reply.error(BAD_COUNT);
  if (end > c.argCount) return c.reply.error(PAIRS_MISSING);
  if (!readOptions(c, end)) return;
  const { onlyAbsent, onlyPresent, keepsExpiry, expiresAtMs } = options;
  const expiries: number[] = [];
  for (let i = FIRST_KEY_ARGUMENT; i < end; i += 2) {
    const exists = (onlyAbsent || onlyPresent || keepsExpiry) && c.findForWrite(i) !== 0;
    if (exists ? onlyAbsent : onlyPresent) return c.reply.integer(0);
    // Apply the jitter per key, so that the keys expire at different times.
    if (form !== null) expiries.push(form.isRelative ? c.jitteredExpiry(expiresAtMs) : expiresAtMs);
    else expiries.push(exists && keepsExpiry ? c.expiresAtMs : c.defaultExpiry(i));
  }
  if (form !== null && expiresAtMs <= c.nowMs) {
    for (let i = FIRST_KEY_ARGUMENT; i < end; i += 2) putExpired(c, i);
  } else {
    if (!c.string.putPairs(FIRST_KEY_ARGUMENT, end, expiries)) return;
    if (form !== null) { for (let i = FIRST_KEY_ARGUMENT; i < end; i += 2) c.notify("expire", i); }
  }
  c.reply.integer(1);
}

/** Parses the options from argument `from` on. Returns false after replying with an error. */
function readOptions(c: CommandContext, from: number): boolean {
  options.onlyAbsent = options.onlyPresent = options.keepsExpiry = false;
  options.expiresAtMs = 0;
  form = null;
  let timeIndex = 0;
  for (let i = from; i < c.argCount; i++) {
    const optionForm = timeForm(c, i);
    // An option may be repeated; the last one counts.
    if (
      optionForm !== null && optionForm === (form ?? optionForm) && !options.keepsExpiry &&
      i + 1 < c.argCount
    ) {
      form = optionForm;
      timeIndex = ++i;
    } else if (c.argIs(i, "KEEPTTL") && form === null) options.keepsExpiry = true;
    else if (c.argIs(i, "NX") && !options.onlyPresent) options.onlyAbsent = true;
    else if (c.argIs(i, "XX") && !options.onlyAbsent) options.onlyPresent = true;
    else return c.fail(SYNTAX, false);
  }
  if (form === null) return true;
  options.expiresAtMs = readExactExpiry(c, timeIndex, form, "msetex");
  return options.expiresAtMs !== 0;
}

/**
 * MGETX key [key ...]. Replies with each key's value and PTTL, or with nil and −2 if it is not a
 * string.
 */
function beginMgetx(c: CommandContext, keys: number): void {
  c.reply.array(keys * 2);
}

function mgetxOne(c: CommandContext, index: number): void {
  // Fast path: a short value whose key the engine located when it prefetched the batch.
  if (c.findHintedString(index)) {
    c.replyHintedString();
    return replyTtl(c, 1);
  }
  if (c.find(index) !== 0 && c.type === TYPE_STRING && !c.isValueLate) {
    c.replyValue();
    if (!c.needsLock) replyTtl(c, 1);
    return;
  }
  c.reply.nil();
  c.reply.integer(-2);
}

export const MULTI_KEY_STRING_COMMANDS = defineCommands("string", [
  {
    name: "msetex",
    syntax: "numkeys:integer data(key value)... [condition(NX | XX)] " +
      "[expiration(EX=seconds:integer | PX=milliseconds:integer | " +
      "EXAT=unix-time-seconds:unix-time | PXAT=unix-time-milliseconds:unix-time | KEEPTTL)]",
    keys: [countedKeys(1, "OW update", 2)],
    valueArgument: -1,
    kind: CHANGE_ALL,
    flags: ["denyoom", "slow", "small_effects"],
    since: "8.4.0",
    complexity: "O(N)",
    tips: "request_policy:multi_shard response_policy:all_succeeded",
    summary: "Set several keys and their TTL atomically, with an optional condition",
    run: msetex,
  },
  {
    name: "mgetx",
    syntax: "key...",
    keys: [keyRange(1, -1, "RO access")],
    kind: READ_EACH,
    flags: ["fast", "slow"],
    repliesPerKey: 2,
    since: OWN_SINCE,
    complexity: "O(N)",
    summary: "Return the values and TTLs of several keys",
    begin: beginMgetx,
    each: mgetxOne,
    run: () => {},
  },
]);
