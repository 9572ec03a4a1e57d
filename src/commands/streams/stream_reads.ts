// XREAD: reads the entries after given IDs from several streams, and optionally blocks.
import { StreamId } from "../../bytes/stream_id.ts";
import { TYPE_STREAM } from "../../store/store.ts";
import { defineCommands, READ_ALL, streamKeys } from "../define_command.ts";
import type { CommandContext, WaitedKey } from "../context/context.ts";
import { waitForKeys, waitKeyCount } from "../context/key_waits.ts";
import {
  READ_OPTIONS,
  type ReadArguments,
  readArguments,
  replyStreamKey,
  replyStreams,
} from "./read_arguments.ts";
import { isCharacter, readId } from "./stream_arguments.ts";
import * as errors from "./stream_errors.ts";
import { replyEntries } from "./stream_ranges.ts";
import { failReplyTooLarge, isReplyTooLarge } from "../context/reply_limit.ts";

const MAX_ID = new StreamId().setMax();
const encoder = new TextEncoder();

/**
 * Parses the ID for each stream, resolving `$` and `+`. Returns null after replying with an error.
 */
function readStartIds(c: CommandContext, { firstKey, streams }: ReadArguments): StreamId[] | null {
  const ids: StreamId[] = [], { stream: access } = c;
  for (let key = firstKey; key < firstKey + streams; key++) {
    const found = access.find(key), id = new StreamId(), at = key + streams;
    if (found < 0) return null;
    if (isCharacter(c, at, "$")) {
      if (found !== 0) access.stream.readLastId(id);
    } else if (isCharacter(c, at, "+")) {
      if (found !== 0 && access.stream.seekLast(MAX_ID)) id.copy(access.stream.id).decrement();
    } else if (isCharacter(c, at, ">")) {
      return c.fail(errors.NEW_WITHOUT_GROUP, null);
    } else if (!readId(c, at, id)) return null;
    ids.push(id);
  }
  return ids;
}

/**
 * Counts up to `countMax` entries after `seen` in the open stream, and sets `first` to `seen` + 1.
 */
function countAfter(c: CommandContext, seen: StreamId, first: StreamId, countMax: number): number {
  const { stream: access } = c;
  if (!access.exists || !first.copy(seen).increment()) return 0;
  return Math.min(countMax, access.countRange(first, MAX_ID, countMax));
}

/** XREAD [COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...] */
function xread(c: CommandContext): void {
  const readOptions = readArguments(c, "xread"), { stream: access } = c, first = new StreamId();
  const ids = readOptions === null ? null : readStartIds(c, readOptions);
  if (readOptions === null || ids === null) return;
  const { firstKey, streams, countMax, blockMs } = readOptions, { hits, misses } = c;
  const counts = ids.map((id, i) => {
    access.find(firstKey + i);
    return countAfter(c, id, first, countMax);
  });
  const served = counts.filter((count) => count > 0).length;
  if (served > 0) {
    // Math.max(...counts) would overflow the stack for a command with very many keys.
    if (!c.mayIterate(counts.reduce((most, count) => count > most ? count : most))) return;
    replyStreams(c, served);
    for (const [i, count] of counts.entries()) {
      if (count === 0) continue;
      if (isReplyTooLarge(c)) return failReplyTooLarge(c);
      access.find(firstKey + i);
      first.copy(ids[i]).increment();
      replyStreamKey(c, firstKey + i);
      replyEntries(c, access.stream, first, count);
    }
    c.hits = hits;
    c.misses = misses;
    return;
  }
  c.hits = hits;
  c.misses = misses;
  if (blockMs < 0 || c.isInTransaction) return c.reply.nilArray();
  // Block only under the lock, so that no entry can be added before the client is registered.
  if (!c.isLocked) c.needsLock = true;
  else wait(c, readOptions, ids, streams);
}

function wait(
  c: CommandContext,
  { countMax, blockMs, firstKey }: ReadArguments,
  ids: readonly StreamId[],
  streams: number,
): void {
  const options = countMax === Infinity ? [] : ["COUNT", String(countMax)], keys: WaitedKey[] = [];
  const words = [...options, "STREAMS"].map((word) => encoder.encode(word));
  for (let i = 0; i < waitKeyCount(c, streams); i++) {
    const index = firstKey + i, id = encoder.encode(ids[i].text);
    const args = [...words, c.argBytes(index).slice(), id];
    keys.push({ index, args, keyArgument: words.length + 1 });
  }
  waitForKeys(c, {
    timeoutMs: blockMs,
    type: TYPE_STREAM,
    command: "xread",
    keys,
    hasPairs: true,
  });
}

/** Whether to unblock a client: the stream has an entry after the ID that `wait()` recorded. */
function hasEntries(c: CommandContext): boolean {
  const { argCount, stream: access } = c, seen = new StreamId(), first = new StreamId();
  // Check the type directly, because this function must not reply with WRONGTYPE.
  if (c.findForWrite(argCount - 2) === 0 || c.type !== TYPE_STREAM) return false;
  access.openFound();
  return readId(c, argCount - 1, seen) && countAfter(c, seen, first, 1) > 0;
}

export const STREAM_READ_COMMANDS = defineCommands("stream", [
  {
    name: "xread",
    syntax: "[COUNT=count:integer] [BLOCK=milliseconds:integer] STREAMS=streams(key... id...)",
    keys: [streamKeys(1, READ_OPTIONS, "RO access")],
    kind: READ_ALL,
    flags: ["blocking", "slow"],
    complexity: "O(N) for N entries that are returned",
    summary: "Read new entries from streams, optionally blocking",
    run: xread,
    hasReply: hasEntries,
  },
]);
