// Rebuilds a collection with ordinary commands, where one RESTORE cannot.
import { formatDouble } from "../../bytes/double_format.ts";
import { GATHERED_VALUE_BYTES_MIN } from "../../limits.ts";
import type { StreamId } from "../../bytes/stream_id.ts";
import {
  type Collection,
  collectionOf,
  type Element,
  type LocalCollection,
} from "../../rdb/collection.ts";
import { isHashType } from "../../rdb/hash.ts";
import { isListType } from "../../rdb/list.ts";
import { readPayload, TOO_LONG } from "../../rdb/payload.ts";
import { isSetType } from "../../rdb/set.ts";
import { isSortedSetType } from "../../rdb/sorted_set.ts";
import { isStreamType, RELEASED, type RestoredStream } from "../../rdb/stream.ts";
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

/** Decodes a payload. Returns null if it is not a valid collection. */
export function collectionIn(payload: Uint8Array): LocalCollection | null {
  return collectionOf(readPayload(payload, Infinity));
}

/**
 * Yields the commands that create the collection at a key that does not exist. `timeOf` writes the
 * expiry time of a field.
 */
export function* commandsFor(
  key: Uint8Array,
  collection: LocalCollection,
  timeOf: (ms: number) => string = String,
): Generator<Words> {
  const builder = new CommandBuilder(key, collection, timeOf);
  for (const page of collection.pages()) yield* builder.add(page);
  yield* builder.finish();
}

/** Like `commandsFor()`, for any collection. Yields the commands of each page together. */
export async function* commandPages(
  key: Uint8Array,
  collection: Collection,
): AsyncGenerator<Iterable<Words>> {
  const builder = new CommandBuilder(key, collection, String);
  for await (const page of collection.pages()) yield builder.add(page);
  yield builder.finish();
}

class CommandBuilder {
  /** A stream's pending IDs that have not been reached yet, in descending order. */
  readonly #pendingIds: StreamId[];
  readonly #deletedIds = new Set<string>();

  constructor(
    readonly key: Uint8Array,
    readonly collection: Collection,
    readonly timeOf: (ms: number) => string,
  ) {
    this.#pendingIds = (collection.stream?.groups ?? [])
      .flatMap(({ pending }) => pending.map(({ id }) => id)).sort((a, b) => b.compare(a));
  }

  *add(page: Iterable<Element>): Generator<Words> {
    if (this.collection.type !== "stream") {
      return yield* joined(Iterator.from(page).map((element) => this.#commandOf(element)));
    }
    for (const { id, strings } of page) {
      yield* this.#addDeletedBefore(id!);
      yield ["XADD", this.key, id!.text, ...strings];
    }
  }

  *finish(): Generator<Words> {
    const { stream } = this.collection;
    if (stream === undefined) return;
    yield* this.#addDeletedBefore(null);
    yield* streamStateCommands(this.key, stream, this.#deletedIds);
  }

  #commandOf({ strings, score, expiresAtMs = 0 }: Element): Words {
    const { key, collection: { type } } = this;
    if (type === "zset") return ["ZADD", key, formatDouble(score!), ...strings];
    if (expiresAtMs !== 0) {
      return ["HSETEX", key, "PXAT", this.timeOf(expiresAtMs), "FIELDS", "1", ...strings];
    }
    return [type === "hash" ? "HSET" : type === "set" ? "SADD" : "RPUSH", key, ...strings];
  }

  /**
   * A deleted entry may still be pending, and XCLAIM needs it to exist. Such entries are therefore
   * added, claimed and deleted again.
   */
  *#addDeletedBefore(end: StreamId | null): Generator<Words> {
    const ids = this.#pendingIds;
    while (ids.length > 0 && (end === null || ids.at(-1)!.compare(end) <= 0)) {
      const { text } = ids.pop()!;
      if (text === end?.text || this.#deletedIds.has(text)) continue;
      this.#deletedIds.add(text);
      yield ["XADD", this.key, text, "", ""];
    }
  }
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

function* streamStateCommands(
  key: Uint8Array,
  stream: RestoredStream,
  deleted: Iterable<string>,
): Generator<Words> {
  const { groups, producers } = stream;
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
