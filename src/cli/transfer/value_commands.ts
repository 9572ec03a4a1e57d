// Rebuilds a collection from its DUMP payload with ordinary commands, where one RESTORE cannot.
import { formatDouble } from "../../bytes/double_format.ts";
import { GATHERED_VALUE_BYTES_MIN } from "../../limits.ts";
import type { ByteRange } from "../../rdb/byte_range.ts";
import { isHashFields, isHashType } from "../../rdb/hash.ts";
import { isListType, RestoredElements } from "../../rdb/list.ts";
import { readPayload, TOO_LONG } from "../../rdb/payload.ts";
import { isSetType, SetMembers } from "../../rdb/set.ts";
import { isSortedSetType, RestoredScores } from "../../rdb/sorted_set.ts";
import { isStreamType, RELEASED, RestoredStream } from "../../rdb/stream.ts";
import type { Words } from "./log_reader.ts";

/**
 * The largest payload, also after decompression, that a server with any `maxmemory` accepts by
 * default.
 */
export const PAYLOAD_BYTES_MAX = GATHERED_VALUE_BYTES_MIN;
/** LZF expands its input by less than this factor. */
const EXPANSION_MAX = 100;
export const COMMAND_WORDS_MAX = 1000;
export const COMMAND_BYTES_MAX = 1 << 18;

export function isCollection([type]: Uint8Array): boolean {
  return [isHashType, isListType, isSetType, isSortedSetType, isStreamType].some((is) => is(type));
}

export function isOversized(payload: Uint8Array): boolean {
  return payload.length > PAYLOAD_BYTES_MAX || payload.length * EXPANSION_MAX > PAYLOAD_BYTES_MAX &&
      readPayload(payload, PAYLOAD_BYTES_MAX) === TOO_LONG;
}

/**
 * Returns the commands that create the value at a key that does not exist, or null if the payload
 * is not a valid collection. `timeOf` writes the expiry time of a field.
 */
export function commandsFor(
  key: Uint8Array,
  payload: Uint8Array,
  timeOf: (ms: number) => string = String,
): Iterable<Words> | null {
  const value = readPayload(payload, Infinity);
  if (value instanceof RestoredStream) return streamCommands(key, value);
  if (value instanceof RestoredElements) {
    return joined(value.elements().map((element) => ["RPUSH", key, element]));
  }
  if (value instanceof SetMembers) {
    return joined(each(value, () => ["SADD", key, copyOf(value)]));
  }
  if (value instanceof RestoredScores) {
    return joined(
      each(value, () => ["ZADD", key, formatDouble(value.score), copyOf(value.member)]),
    );
  }
  if (!isHashFields(value)) return null;
  return joined(each(value, () => {
    const pair = [copyOf(value.name), copyOf(value.value)], { expiresAtMs } = value;
    return expiresAtMs === 0
      ? ["HSET", key, ...pair]
      : ["HSETEX", key, "PXAT", timeOf(expiresAtMs), "FIELDS", "1", ...pair];
  }));
}

function copyOf({ bytes, start, end }: Pick<ByteRange, "bytes" | "start" | "end">): Uint8Array {
  return bytes.slice(start, end);
}

function* each(
  cursor: { rewind(): void; next(): boolean; readonly isComplete?: boolean },
  read: () => Words,
): Generator<Words> {
  for (cursor.rewind(); cursor.next();) yield read();
  if (cursor.isComplete === false) throw new Error("a value is corrupt");
}

/** Joins consecutive commands of the same name, which take any number of elements after the key. */
function* joined(commands: Iterable<Words>): Generator<Words> {
  let open: Words[number][] = [], bytes = 0;
  for (const words of commands) {
    const isFull = open.length >= COMMAND_WORDS_MAX || bytes >= COMMAND_BYTES_MAX;
    if (isFull || words[0] !== open[0] || words[0] === "HSETEX") {
      if (open.length > 0) yield open;
      open = words.slice(0, 2);
      bytes = 0;
    }
    for (const word of words.slice(2)) {
      open.push(word);
      bytes += word.length;
    }
  }
  if (open.length > 0) yield open;
}

function* streamCommands(key: Uint8Array, stream: RestoredStream): Generator<Words> {
  const { entries, groups, producers } = stream;
  // A deleted entry may still be pending, and XCLAIM needs it to exist. Such entries are therefore
  // added, claimed and deleted again.
  const pendingIds = groups.flatMap(({ pending }) => pending.map(({ id }) => id))
    .sort((a, b) => b.compare(a));
  const deleted = new Set<string>();
  function* addDeletedBefore(end: RestoredStream["lastId"] | null): Generator<Words> {
    while (pendingIds.length > 0 && (end === null || pendingIds.at(-1)!.compare(end) <= 0)) {
      const { text } = pendingIds.pop()!;
      if (text === end?.text || deleted.has(text)) continue;
      deleted.add(text);
      yield ["XADD", key, text, "", ""];
    }
  }
  for (const { id, strings } of entries) {
    yield* addDeletedBefore(id);
    yield ["XADD", key, id.text, ...strings];
  }
  yield* addDeletedBefore(null);
  for (const { name, consumers, pending } of groups) {
    yield ["XGROUP", "CREATE", key, name, "0", "MKSTREAM"];
    for (const consumer of consumers) yield ["XGROUP", "CREATECONSUMER", key, name, consumer.name];
    for (const { id, consumer, deliveredAtMs, deliveries } of pending) {
      const count = ["RETRYCOUNT", String(deliveries), "FORCE"];
      yield consumer === RELEASED ? ["XNACK", key, name, "FAIL", "IDS", "1", id.text, ...count] : [
        ...["XCLAIM", key, name, consumers[consumer].name, "0", id.text],
        ...["TIME", String(deliveredAtMs), ...count, "JUSTID"],
      ];
    }
  }
  for (const id of deleted) yield ["XDEL", key, id];
  yield [
    ...["XSETID", key, stream.lastId.text, "ENTRIESADDED", String(stream.entriesAdded)],
    ...["MAXDELETEDID", stream.maxDeletedId.text],
  ];
  for (const { name, lastId, entriesRead } of groups) {
    yield ["XGROUP", "SETID", key, name, lastId.text, "ENTRIESREAD", String(entriesRead)];
  }
  if (producers === null) return;
  const { durationS, recordsMax, records } = producers;
  yield ["XCFGSET", key, "IDMP-DURATION", String(durationS), "IDMP-MAXSIZE", String(recordsMax)];
  for (const { producer, message, id } of records) {
    yield ["XIDMPRECORD", key, producer, message, id.text];
  }
}
