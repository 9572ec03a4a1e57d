// SCAN, KEYS and RANDOMKEY.
import { keysTooLarge, NOT_AN_INTEGER, SYNTAX } from "../../protocol/error_replies.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import { defineCommands } from "../define_command.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { PATTERN_BYTES_MAX } from "../../bytes/glob.ts";
import { pooledCopy } from "../../bytes/pooled_arrays.ts";
import type { NameList } from "../../keyspace/name_list.ts";
import { KeyScan } from "./key_scan.ts";
import { inCurrentDatabase } from "../context/current_database.ts";
import { listedSlots } from "../context/listed_slots.ts";
import { withAllShards } from "../context/locked_read.ts";
import { runInTimeSlices } from "../context/turns.ts";
import { VALUE_KINDS } from "../value_kinds.ts";
import type { Work } from "../../runtime/pacing.ts";

export const COUNT_DEFAULT = 10;
/** The cap on COUNT for HSCAN, SSCAN and ZSCAN. More would stall the worker's other clients. */
export const COUNT_MAX = 100_000;
/** SCAN examines at least this many keys and hash chains before it returns an empty page. */
const EMPTY_PAGE_WORK_MIN = 100_000;
/**
 * The number of keys and hash chains that SCAN examines before it returns fewer keys than COUNT.
 * Empty chains count too, so this is high enough to scan a small index in one call.
 */
const SHORT_PAGE_WORK_MIN = 1_000;
/** SCAN ends a page once its keys take this many bytes, whatever COUNT is. */
const SCAN_BYTES_MAX = 2 ** 24;
/** Keys that KEYS examines between two heartbeats of its worker. */
const KEYS_PER_STEP = 1_000;
export const PATTERN_TOO_LONG = `ERR pattern is longer than ${PATTERN_BYTES_MAX} bytes`;
const CURSOR_PATTERN = /^[ \t-\r]*\+?(\d+)$/;
const CURSOR_BYTES_MAX = 1024;
const CURSOR_MAX = 2n ** 64n - 1n;
const STAR = 42;

/** SCAN cursor [MATCH pattern] [COUNT count] [TYPE type] */
function scan(c: CommandContext): void {
  const cursor = readCursor(c, 1);
  if (cursor !== cursor) return c.reply.error("ERR invalid cursor");
  let pattern: Uint8Array | null = null, count = COUNT_DEFAULT, type = 0;
  for (let i = 2; i < c.argCount; i += 2) {
    if (i + 1 === c.argCount) return c.reply.error(SYNTAX);
    if (c.argIs(i, "COUNT")) {
      count = c.argInteger(i + 1);
      if (count !== count) return c.reply.error(NOT_AN_INTEGER);
      if (count < 1) return c.reply.error(SYNTAX);
    } else if (c.argIs(i, "MATCH")) {
      pattern = c.argBytes(i + 1);
      if (pattern.length > PATTERN_BYTES_MAX) {
        return c.reply.error(PATTERN_TOO_LONG);
      }
      pattern = matchesAll(pattern) ? null : pooledCopy(pattern, 0, pattern.length);
    } else if (c.argIs(i, "TYPE")) type = typeNamed(c.argText(i + 1).toLowerCase());
    else return c.reply.error(SYNTAX);
  }
  const { store, nowMs } = c, filter = { pattern, type, slots: listedSlots(c) };
  const work = inCurrentDatabase(c, (database) => {
    // As in Redis, the scan of an empty database ends at once. So does a scan with an unknown type,
    // or with a cursor that this server cannot have issued.
    const isOver = type < 0 || cursor > Number.MAX_SAFE_INTEGER ||
      store.entryCounts(database, filter.slots).entries === 0;
    const keyScan = new KeyScan(store, database, nowMs, filter, isOver ? 0 : cursor);
    keyScan.isOver = isOver;
    return scanPage(keyScan, count);
  });
  runInTimeSlices(c, work);
}

function* scanPage(keyScan: KeyScan, count: number): Work<Finish> {
  const { found } = keyScan;
  for (; !keyScan.isOver && found.usedBytes <= SCAN_BYTES_MAX; yield null) {
    const work = keyScan.examined + keyScan.chains;
    // Many clients treat an empty page as the end, so return one only after examining many keys.
    if (
      found.count === 0 ? work >= Math.max(count, EMPTY_PAGE_WORK_MIN) : keyScan.examined >= count
    ) {
      break;
    }
    if (found.count > 0 && work >= Math.max(count * 10, SHORT_PAGE_WORK_MIN)) break;
    keyScan.step(Math.max(1, count - keyScan.examined));
    if (keyScan.isOver) break;
  }
  return (reply) => {
    reply.array(2);
    reply.bulkText(String(keyScan.cursor));
    replyNames(reply, found);
  };
}

/** KEYS pattern. Unlike SCAN, it lists the keys of one point in time. */
function keys(c: CommandContext): void {
  const pattern = c.argBytes(1);
  if (pattern.length > PATTERN_BYTES_MAX) return c.reply.error(PATTERN_TOO_LONG);
  const bytesMax = c.services.settings.clientOutputBytesMax;
  const filter = { pattern: matchesAll(pattern) ? null : pattern, type: 0, slots: listedSlots(c) };
  const keyScan = new KeyScan(c.store, c.session.database, c.nowMs, filter, 0);
  const { found } = keyScan;
  withAllShards(c, () => {
    while (!keyScan.isOver && found.usedBytes <= bytesMax) {
      keyScan.step(KEYS_PER_STEP);
      c.services.reportAlive();
    }
  });
  if (found.usedBytes > bytesMax) c.reply.error(keysTooLarge(bytesMax));
  else replyNames(c.reply, found);
}

/** Returns the record type with this name, or −1 if there is none. */
function typeNamed(name: string): number {
  const found = Object.entries(VALUE_KINDS).find(([, kind]) => kind!.name.toLowerCase() === name);
  return found === undefined ? -1 : Number(found[0]);
}

/** A lone `*` matches every key, including the empty one. */
function matchesAll(pattern: Uint8Array): boolean {
  return pattern.length === 1 && pattern[0] === STAR;
}

export function replyNames(reply: ReplyWriter, found: NameList): void {
  reply.array(found.count);
  for (found.rewind(); found.next();) {
    const { memory: { i32, u8 }, start, end } = found;
    reply.bulkWords(i32, u8, start, end - start);
  }
}

/** RANDOMKEY */
function randomKey(c: CommandContext): void {
  const key = c.store.randomKey(c.session.database, c.nowMs, listedSlots(c));
  if (key === null) c.reply.nil();
  else c.reply.bulk(key, 0, key.length);
}

/**
 * Reads an unsigned 64-bit cursor, after optional white space and a plus sign. Returns NaN for
 * anything else.
 */
export function readCursor(c: CommandContext, index: number): number {
  const small = c.argSafeInteger(index);
  if (small >= 0) return small;
  if (c.argLength(index) === 2 && c.argText(index) === "-0") return 0;
  const digits = c.argLength(index) > CURSOR_BYTES_MAX
    ? undefined
    : CURSOR_PATTERN.exec(c.argText(index))?.[1];
  return digits === undefined || BigInt(digits) > CURSOR_MAX ? NaN : Number(digits);
}

export const SCAN_COMMANDS = defineCommands("generic", [
  {
    name: "scan",
    syntax: "cursor:integer [MATCH=pattern:pattern] [COUNT=count:integer] [TYPE=type]@6.0.0",
    flags: ["readonly", "slow"],
    since: "2.8.0",
    complexity: "O(1)",
    tips: "nondeterministic_output request_policy:special response_policy:special",
    summary: "Iterate over the keys",
    run: scan,
  },
  {
    name: "keys",
    syntax: "pattern:pattern",
    flags: ["readonly", "slow"],
    categories: ["keyspace", "dangerous"],
    complexity: "O(N)",
    tips: "request_policy:all_shards nondeterministic_output_order",
    summary: "Return all keys that match a pattern",
    run: keys,
  },
  {
    name: "randomkey",
    flags: ["readonly"],
    complexity: "O(1)",
    tips: "request_policy:all_shards response_policy:special nondeterministic_output",
    summary: "Return a random key",
    run: randomKey,
  },
]);
