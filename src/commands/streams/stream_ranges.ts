// XRANGE and XREVRANGE.
import { StreamId } from "../../bytes/stream_id.ts";
import { LONG_READ_ELEMENTS } from "../../limits.ts";
import type { Stream } from "../../store/store.ts";
import { defineCommands, keyAt, READ } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { readElements } from "../context/long_read.ts";
import { SYNTAX } from "../../protocol/error_replies.ts";
import { argPosition } from "../strings/string_ranges.ts";
import { replyEntry } from "../../keyspace/stream_entry.ts";
import { readRangeBound } from "./stream_arguments.ts";

/**
 * Replies with an array of `count` entries, starting at `first` and going forwards or backwards.
 * The stream must have that many.
 */
export function replyEntries(
  c: CommandContext,
  stream: Stream,
  first: StreamId,
  count: number,
  isBackwards = false,
): void {
  c.reply.array(count);
  replyPart(c, stream, first, count, isBackwards);
}

/** Like `replyEntries()`, without the array header. */
function replyPart(
  c: CommandContext,
  stream: Stream,
  first: StreamId,
  count: number,
  isBackwards: boolean,
): void {
  let hasEntry = count > 0 && (isBackwards ? stream.seekLast(first) : stream.seek(first));
  for (let left = count; left > 0; left--) {
    // The stream ended early, so this lock-free read was torn.
    if (!hasEntry) {
      c.needsLock = true;
      return;
    }
    replyEntry(c.reply, stream);
    if (left > 1) hasEntry = isBackwards ? stream.previous() : stream.next();
  }
}

/** XRANGE key start end [COUNT count], XREVRANGE key end start [COUNT count] */
function rangeCommand(isBackwards: boolean) {
  return (c: CommandContext): void => {
    const { stream: access, reply, argCount } = c, first = new StreamId(), last = new StreamId();
    if (!readRangeBound(c, isBackwards ? 3 : 2, first, false)) return;
    if (!readRangeBound(c, isBackwards ? 2 : 3, last, true)) return;
    let countMax = Infinity;
    for (let i = 4; i < argCount; i += 2) {
      if (!c.argIs(i, "COUNT") || i + 1 === argCount) return reply.error(SYNTAX);
      countMax = argPosition(c, i + 1);
      if (countMax !== countMax) return c.failNotInteger();
      countMax = Math.max(0, countMax);
    }
    const found = access.find(1), { stream } = access;
    if (found < 0) return;
    if (found === 0) return reply.array(0);
    if (countMax === 0) return reply.nilArray();
    const count = Math.min(countMax, access.countRange(first, last, countMax));
    if (!c.mayIterate(count)) return;
    let next = isBackwards ? last : first;
    if (count <= LONG_READ_ELEMENTS) return replyEntries(c, stream, next, count, isBackwards);
    readElements(c, count, (from, end) => {
      if (from > 0) access.openFound();
      else reply.array(count);
      replyPart(c, stream, next, end - from, isBackwards);
      if (end < count && (isBackwards ? stream.previous() : stream.next())) {
        next = stream.id.clone();
      }
    });
  };
}

export const STREAM_RANGE_COMMANDS = defineCommands("stream", [
  {
    name: "xrange",
    syntax: "key start end [COUNT=count:integer]",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["slow"],
    complexity: "O(N) for N entries that are returned",
    summary: "Return the entries in an ID range",
    run: rangeCommand(false),
  },
  {
    name: "xrevrange",
    syntax: "key end start [COUNT=count:integer]",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["slow"],
    complexity: "O(N) for N entries that are returned",
    summary: "Return the entries in an ID range, newest first",
    run: rangeCommand(true),
  },
]);
