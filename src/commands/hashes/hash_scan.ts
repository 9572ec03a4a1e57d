// HSCAN and HRANDFIELD.
import { grown } from "../../bytes/grown_array.ts";
import {
  NOT_AN_INTEGER,
  OUT_OF_LONG_RANGE,
  OUT_OF_RANGE,
  SYNTAX,
} from "../../protocol/error_replies.ts";
import { INT64_MIN, parseBigInteger } from "../../bytes/number_format.ts";
import { RANDOM_FIELDS_MAX } from "../../limits.ts";
import { defineCommands, keyAt, READ } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import {
  matchesPattern,
  readScanOptions,
  replyScanHeader,
  SCANNED_ELEMENTS_MAX,
} from "../keys/element_scan.ts";
import { readCursor } from "../keys/scan.ts";
import { failReadTooLarge, isReplyTooLarge } from "../context/reply_limit.ts";

const EMPTY = new Uint8Array(0);
/** The largest `count` with WITHVALUES, for which Redis halves the int64 range. */
const PAIRS_MAX = 2n ** 62n - 1n;
/**
 * If at least 1/3 of the fields are wanted, one full scan is cheaper than repeated random draws.
 */
const FULL_SCAN_RATIO = 3;
/**
 * The limit on random draws per requested field. Less than a third of the fields are wanted, so two
 * draws usually suffice.
 */
const DRAWS_MAX = 200;

/** HSCAN key cursor [MATCH pattern] [COUNT count] [NOVALUES] */
function hscan(c: CommandContext): void {
  const cursor = readCursor(c, 2);
  if (cursor !== cursor) return c.reply.error("ERR invalid cursor");
  const { hash } = c, found = hash.find(1);
  if (found < 0) return;
  if (found === 0) return replyScanHeader(c, 0, 0);
  const options = readScanOptions(c, "HSCAN");
  if (options === null) return;
  const { countMin, hasValues } = options;
  let next = Math.min(cursor, Number.MAX_SAFE_INTEGER), fields = 0, scanned = 0;
  // Many clients treat an empty reply as the end of the scan, so continue until a field matches or
  // SCANNED_ELEMENTS_MAX fields have been examined.
  do {
    next = hash.scan(next, countMin);
    if (c.needsLock) return;
    scanned += countMin;
    for (let i = 0; i < hash.scannedCount; i++) {
      hash.openScanned(i);
      const isMatch = options.pattern === null ||
        matchesPattern(options, hash.readName(), hash.names.start, hash.names.end);
      if (!isMatch) continue;
      if (fields === matchIndexes.length) matchIndexes = grown(matchIndexes);
      matchIndexes[fields++] = i;
    }
  } while (fields === 0 && next !== 0 && scanned < SCANNED_ELEMENTS_MAX);
  replyScanHeader(c, next, hasValues ? fields * 2 : fields);
  for (let i = 0; i < fields; i++) {
    hash.openScanned(matchIndexes[i]);
    hash.replyName();
    if (hasValues) hash.replyValue();
  }
}

/** Indexes of the scanned fields that match. Reused, because it can grow large. */
let matchIndexes = new Int32Array(64);

/** HRANDFIELD key [count [WITHVALUES]] */
function hrandfield(c: CommandContext): void {
  const { hash } = c;
  if (c.argCount === 2) {
    const found = hash.find(1);
    if (found > 0 && hash.openRandom()) hash.replyName();
    else if (found >= 0) c.reply.nil();
    return;
  }
  const count = readCount(c, "WITHVALUES");
  if (count !== count) return;
  const hasValues = c.argCount === 4, found = hash.find(1);
  if (found < 0) return;
  if (found === 0 || count === 0) return c.reply.array(0);
  const fields = hash.count();
  if (c.needsLock) return;
  if (fields === 0) return c.reply.array(0);
  const needsScan = hash.isMostlyExpired(fields, Math.abs(count));
  if (count < 0) replyWithRepeats(c, -count, hasValues, needsScan);
  else if (count * FULL_SCAN_RATIO < fields && !needsScan) replyDistinct(c, count, hasValues);
  else replySample(c, Math.min(count, fields), fields, hasValues);
}

/** Parses `count`, optionally followed by `pairsWord`. Returns NaN after replying with an error. */
export function readCount(c: CommandContext, pairsWord: string): number {
  const count = parseBigInteger(c.bytes, c.argStart(2), c.argEnd(2));
  let error = "";
  if (count === null) error = NOT_AN_INTEGER;
  else if (count === INT64_MIN) error = OUT_OF_LONG_RANGE;
  else if (c.argCount > 4 || (c.argCount === 4 && !c.argIs(3, pairsWord))) error = SYNTAX;
  else if (c.argCount === 4 && (count < -PAIRS_MAX || count > PAIRS_MAX)) error = OUT_OF_RANGE;
  else if (count < -RANDOM_FIELDS_MAX) error = OUT_OF_RANGE;
  else return Number(count);
  return c.fail(error, NaN);
}

/** Replies with `count` random fields, which may repeat. `needsScan` lists the fields first. */
function replyWithRepeats(
  c: CommandContext,
  count: number,
  hasValues: boolean,
  needsScan: boolean,
): void {
  const { hash } = c;
  if (needsScan) hash.scan(0, Infinity);
  const listed = needsScan ? hash.scannedCount : 0;
  beginFields(c, count, hasValues);
  for (let i = 0; i < count; i++) {
    if (isReplyTooLarge(c)) return failReadTooLarge(c);
    if (listed > 0) hash.openScanned(Math.floor(Math.random() * listed));
    if (listed > 0 || hash.openRandom()) replyField(c, hasValues);
    else if (c.needsLock) return;
    else replyNils(c, hasValues);
  }
}

/**
 * Replies with `count` distinct random fields in one scan, by selection sampling: each field is
 * taken with probability `wanted / left`.
 */
function replySample(c: CommandContext, count: number, fields: number, hasValues: boolean): void {
  const { hash } = c;
  beginFields(c, count, hasValues);
  hash.rewind();
  let wanted = count, left = fields;
  while (wanted > 0 && hash.next()) {
    if (Math.random() * left-- >= wanted) continue;
    replyField(c, hasValues);
    wanted--;
  }
}

/** Replies with `count` distinct random fields by repeated sampling, for a small `count`. */
function replyDistinct(c: CommandContext, count: number, hasValues: boolean): void {
  const { hash } = c, drawn = new Map<number, { name: Uint8Array; value: Uint8Array }>();
  for (let draws = count * DRAWS_MAX; draws > 0 && drawn.size < count; draws--) {
    if (!hash.openRandom()) break;
    // Identify a field by the address of its name. An empty name may share its address with the
    // next field, so it gets −1.
    const address = hash.nameBytes === 0 ? -1 : hash.nameAddress;
    if (drawn.has(address)) continue;
    drawn.set(address, { name: hash.nameCopy(), value: hasValues ? hash.valueCopy() : EMPTY });
  }
  if (c.needsLock) return;
  beginFields(c, drawn.size, hasValues);
  for (const { name, value } of drawn.values()) {
    if (hasValues) c.reply.pair();
    c.reply.bulk(name, 0, name.length);
    if (hasValues) c.reply.bulk(value, 0, value.length);
  }
}

function beginFields({ reply }: CommandContext, count: number, hasValues: boolean): void {
  if (hasValues) reply.pairs(count);
  else reply.array(count);
}

function replyField({ hash, reply }: CommandContext, hasValues: boolean): void {
  if (hasValues) reply.pair();
  hash.replyName();
  if (hasValues) hash.replyValue();
}

function replyNils({ reply }: CommandContext, hasValues: boolean): void {
  if (hasValues) reply.pair();
  reply.nil();
  if (hasValues) reply.nil();
}

export const HASH_SCAN_COMMANDS = defineCommands("hash", [
  {
    name: "hscan",
    syntax: "key cursor:integer [MATCH=pattern:pattern] [COUNT=count:integer] [NOVALUES]@7.4.0",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["slow"],
    since: "2.8.0",
    complexity: "O(1)",
    tips: "nondeterministic_output",
    summary: "Iterate over a hash",
    run: hscan,
  },
  {
    name: "hrandfield",
    syntax: "key [options(count:integer [WITHVALUES])]",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["slow"],
    since: "6.2.0",
    complexity: "O(N)",
    tips: "nondeterministic_output",
    summary: "Return random fields of a hash",
    run: hrandfield,
  },
]);
