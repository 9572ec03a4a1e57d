// DUMP and RESTORE, which serialize values in Redis's RDB format. That format has no soft TTL or
// maximum age, so a dump omits them.
import { fromWallMs } from "../../clock.ts";
import {
  BAD_FORMAT,
  BAD_PAYLOAD,
  BUSY_KEY,
  dumpTooLarge,
  NOT_AN_INTEGER,
  SYNTAX,
} from "../../protocol/error_replies.ts";
import { UnknownType } from "../../rdb/module.ts";
import { readPayloadAt, TOO_LONG, WRONG_FORMAT, WRONG_PAYLOAD } from "../../rdb/payload.ts";
import { CHANGE, defineCommands, keyAt, READ } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { replyLongDump, replyPayload } from "../context/long_dump.ts";
import { accessStampFor } from "./key_access.ts";
import { kindOf, VALUE_KINDS } from "../value_kinds.ts";
import { PayloadOverLimit } from "../../rdb/reader.ts";
import { TYPE_STREAM } from "../../store/store.ts";

const FREQUENCY_MAX = 255;
/** Serializing a stream takes this many times its size. */
const STREAM_COPIES = 3;
const KINDS = Object.values(VALUE_KINDS);

/** DUMP key */
function dump(c: CommandContext): void {
  if (c.peek(1) === 0) return c.reply.nil();
  // The engine would check the reply only once it has been built, which can exhaust the memory.
  const { store, services: { settings } } = c, copies = c.type === TYPE_STREAM ? STREAM_COPIES : 1;
  const bytesMax = Math.max(store.bankBytes, Math.floor(settings.atomicReplyBytesMax / copies));
  if (store.bytesOf(c.shard, c.ref) > bytesMax) return c.reply.error(dumpTooLarge(bytesMax));
  const payload = kindOf(c).dump(c);
  if (payload === undefined) return;
  if (payload === null) return c.reply.nil();
  if (payload instanceof Uint8Array) replyPayload(c.reply, payload);
  else replyLongDump(c, payload);
}

/** RESTORE key ttl payload [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency] */
function restore(c: CommandContext): void {
  let replaces = false, isAbsolute = false, idleS = -1, useCount = -1;
  for (let i = 4; i < c.argCount; i++) {
    const hasMore = i + 1 < c.argCount;
    if (c.argIs(i, "REPLACE")) replaces = true;
    else if (c.argIs(i, "ABSTTL")) isAbsolute = true;
    else if (c.argIs(i, "IDLETIME") && hasMore && useCount < 0) {
      idleS = c.argInteger(++i);
      if (idleS !== idleS) return c.failNotInteger();
      if (idleS < 0) return c.reply.error("ERR Invalid IDLETIME value, must be >= 0");
    } else if (c.argIs(i, "FREQ") && hasMore && idleS < 0) {
      const frequency = c.argInteger(++i);
      if (frequency !== frequency) return c.failNotInteger();
      if (frequency < 0 || frequency > FREQUENCY_MAX) {
        return c.reply.error("ERR Invalid FREQ value, must be >= 0 and <= 255");
      }
      useCount = frequency;
    } else return c.reply.error(SYNTAX);
  }
  const exists = c.findForWrite(1) !== 0;
  if (exists && !replaces) return c.reply.error(BUSY_KEY);
  const ttlMs = c.argInteger(2);
  if (ttlMs !== ttlMs) return c.reply.error(NOT_AN_INTEGER);
  if (ttlMs < 0) return c.reply.error("ERR Invalid TTL value, must be >= 0");
  const { settings, config } = c.services;
  const valueBytesMax = settings.memoryPlan(config).gatheredValueBytesMax;
  const value = readPayloadAt(c.bytes, c.batch.view, c.argStart(3), c.argEnd(3), valueBytesMax);
  if (value === WRONG_PAYLOAD) return c.reply.error(BAD_PAYLOAD);
  if (value === WRONG_FORMAT) return c.reply.error(BAD_FORMAT);
  if (value === TOO_LONG) {
    return c.reply.error(
      `ERR DUMP payload decompresses to more than ${valueBytesMax} bytes (--max-value-bytes, --maxmemory)`,
    );
  }
  if (value instanceof PayloadOverLimit) return c.reply.error(`ERR DUMP payload ${value.message}`);
  if (value instanceof UnknownType) {
    return c.reply.error(
      `ERR DUMP payload contains ${value.name} (type ${value.type}), which is not supported`,
    );
  }
  const kind = KINDS.find((each) => each!.restores(value))!;
  const live = kind.countLive(c, value);
  const expiresAtMs = ttlMs === 0 ? 0 : ttlMs + (isAbsolute ? fromWallMs(0) : Math.floor(c.nowMs));
  const isExpired = expiresAtMs !== 0 && expiresAtMs <= c.nowMs;
  if (isExpired || live === 0) {
    if (exists) c.remove(1);
    return c.reply.ok();
  }
  const { accessClock } = c;
  if (idleS > 0 || useCount >= 0) c.accessClock = accessStampFor(c, Math.max(0, idleS), useCount);
  if (kind.restore(c, value, live, expiresAtMs)) {
    c.notify("restore", 1);
    c.reply.ok();
  }
  c.accessClock = accessClock;
}

export const DUMP_COMMANDS = defineCommands("generic", [
  {
    name: "dump",
    syntax: "key",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["slow"],
    since: "2.6.0",
    complexity: "O(1)",
    tips: "nondeterministic_output",
    summary: "Serialize a value for RESTORE",
    run: dump,
  },
  {
    name: "restore",
    syntax: "key ttl:integer serialized-value [REPLACE]@3.0.0 [ABSTTL]@5.0.0 " +
      "[IDLETIME=seconds:integer]@5.0.0 [FREQ=frequency:integer]@5.0.0",
    keys: [keyAt(1, "OW update")],
    kind: CHANGE,
    flags: ["denyoom", "slow"],
    categories: ["keyspace", "dangerous"],
    since: "2.6.0",
    complexity: "O(1)",
    summary: "Create a key from a DUMP payload",
    run: restore,
  },
]);
