// The stream type's implementation of generic key commands such as DUMP, RESTORE and COPY.
import { dataViewOf } from "../../bytes/pooled_arrays.ts";
import { StreamId } from "../../bytes/stream_id.ts";
import { fromWallMs, toWallMs } from "../../clock.ts";
import { RDB_VERSION, withFooter } from "../../rdb/payload.ts";
import {
  packNodes,
  RELEASED,
  RestoredStream,
  streamTypeOf,
  writeNode,
  writeStream,
  writeStreamState,
} from "../../rdb/stream.ts";
import { LENGTH_64_BITS } from "../../rdb/encoding.ts";
import { EntryCursor } from "../../rdb/entry_cursor.ts";
import type { PackedEntries } from "../../rdb/stream_nodes.ts";
import { RdbWriter } from "../../rdb/writer.ts";
import {
  NEVER_ACTIVE,
  NO_CONSUMER,
  type Stream,
  STREAM_NAME_BYTES_MAX,
} from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";
import type { LongDump } from "../context/long_dump.ts";
import type { ValueKind } from "../value_kind.ts";
import { StreamEntryReader } from "../../keyspace/stream_entry.ts";
import { ROW_LOG_BYTES } from "../../keyspace/stream_access.ts";
import { dumpProducers, restoreProducers } from "./deduplication.ts";
import { nameTooLong } from "../../protocol/error_replies.ts";

const START = new StreamId();
/** A multiple of the most entries in a node. */
const ENTRIES_PER_PIECE = 100;

export const STREAM_KIND: ValueKind = {
  name: "stream",
  representation: "stream",
  exists: () => true,
  encoding: () => "stream",
  dump,
  restores: (value) => value instanceof RestoredStream,
  // An empty stream still exists.
  countLive: () => 1,
  restore: (c, value, _live, expiresAtMs) => restore(c, value as RestoredStream, expiresAtMs),
  copy: (c, _fromIndex, toIndex, expiresAtMs) => c.stream.putCopy(toIndex, expiresAtMs),
  logBytes: (c) => c.stream.logBytes(),
};

function dump(c: CommandContext): Uint8Array | undefined {
  const access = c.stream;
  access.openFound();
  if (!c.mayIterate(Infinity)) return undefined;
  const writer = new RdbWriter();
  return withFooter(writer, writeStream(writer, recordOf(c, access.stream)) || RDB_VERSION);
}

/** A file whose written bytes can be replaced. */
interface PatchedFile {
  readonly length: number;
  overwrite(at: number, bytes: Uint8Array): void;
}

/**
 * Like `dump()`, for a writer that appends to `file`. The number of nodes precedes them but is known
 * only at the end, so it is filled in afterwards.
 */
export function streamInPieces(c: CommandContext, file: PatchedFile): Omit<LongDump, "bytes"> {
  const access = c.stream;
  access.openFound();
  const entryCount = access.stream.length;
  const count = Math.max(1, Math.ceil(entryCount / ENTRIES_PER_PIECE));
  const nextId = new StreamId();
  const countBytes = new Uint8Array(8);
  let countAt = 0;
  let nodeCount = 0;
  let firstId: StreamId | undefined;
  const write = (writer: RdbWriter, from: number, end: number): void => {
    access.openFound();
    if (from === 0) {
      writer.byte(streamTypeOf(recordOf(c, access.stream)));
      writer.byte(LENGTH_64_BITS);
      countAt = file.length;
      writer.raw(countBytes);
    }
    const entries = new StoredEntries(access.stream, nextId, (end - from) * ENTRIES_PER_PIECE);
    const { nodes } = packNodes(entries);
    for (const { id, bytes } of nodes) writeNode(writer, id, bytes);
    nodeCount += nodes.length;
    firstId ??= nodes[0]?.id;
    nextId.copy(entries.id).increment();
    if (end < count) return;
    writeStreamState(writer, recordOf(c, access.stream), entryCount, firstId);
    dataViewOf(countBytes).setBigUint64(0, BigInt(nodeCount));
    file.overwrite(countAt, countBytes);
  };
  return { count, write };
}

/**
 * Up to `countMax` entries of a stream in the store, from `first` on. Nothing else may move the
 * stream's cursor during an iteration.
 */
class StoredEntries extends EntryCursor {
  readonly #reader = new StreamEntryReader();
  #count = 0;

  constructor(readonly stream: Stream, readonly first = START, readonly countMax = Infinity) {
    super();
  }

  rewind(): void {
    this.#count = 0;
  }

  next(): boolean {
    const { stream } = this, reader = this.#reader;
    if (this.#count === this.countMax) return false;
    if (!(this.#count > 0 ? stream.next() : stream.seek(this.first))) return false;
    this.#count++;
    this.id.copy(stream.id);
    stream.readEntry();
    const { bytes, strings } = reader.begin(stream.bytes, stream.start, stream.end);
    for (let i = 0; i < strings; i++) {
      const string = this.strings[i] ??= { bytes, start: 0, end: 0 };
      reader.next();
      string.bytes = bytes;
      string.start = reader.start;
      string.end = reader.end;
    }
    this.stringCount = strings;
    return true;
  }
}

function recordOf(c: CommandContext, stream: Stream): RestoredStream {
  const groups = stream.groups.all().map((group) => {
    const consumers = stream.groups.consumers(group.number);
    const indexes = new Map(consumers.map(({ number }, index) => [number, index]));
    const pending = stream.groups.pending(group.number).map((each) => ({
      ...each,
      consumer: indexes.get(each.consumer) ?? RELEASED,
      deliveredAtMs: toWallMs(each.deliveredAtMs),
    }));
    const seen = consumers.map(({ name, seenAtMs, activeAtMs }) => ({
      name,
      seenAtMs: toWallMs(seenAtMs),
      activeAtMs: activeAtMs === NEVER_ACTIVE ? -1 : toWallMs(activeAtMs),
    }));
    const { name, lastId, entriesRead } = group;
    return { name, lastId, entriesRead, consumers: seen, pending };
  });
  const lastId = stream.readLastId(new StreamId());
  const deletedId = stream.readMaxDeletedId(new StreamId());
  return new RestoredStream(
    new StoredEntries(stream),
    lastId,
    deletedId,
    stream.entriesAdded,
    groups,
    dumpProducers(c),
  );
}

/**
 * Creates a stream from a RESTORE payload. Returns false after replying with an error, or if the
 * command must run again with more memory or WAL space.
 */
function restore(c: CommandContext, value: RestoredStream, expiresAtMs: number): boolean {
  const { stream: access } = c, { stream, content } = access;
  for (const group of value.groups) {
    const tooLong = hasLongName(group) ? group : group.consumers.find(hasLongName);
    if (tooLong === undefined) continue;
    return c.fail(
      nameTooLong("group or consumer name", tooLong.name.length, STREAM_NAME_BYTES_MAX),
      false,
    );
  }
  const entries = value.entries as PackedEntries, { totals, strings } = entries;
  let bytes = totals.bytes + totals.strings * 5, rows = 1 + totals.entries;
  for (const { consumers, pending } of value.groups) rows += 1 + consumers.length + pending.length;
  for (const { producer, message } of value.producers?.records ?? []) {
    bytes += producer.length + message.length + ROW_LOG_BYTES;
  }
  bytes += (rows + 1) * ROW_LOG_BYTES;
  if (!c.hasLogSpace(bytes) || !access.create(1, expiresAtMs)) return false;
  for (entries.rewind(); entries.next();) {
    content.begin(entries.stringCount, entries.stringBytes);
    for (let i = 0; i < entries.stringCount; i++) {
      content.add(strings[i].bytes, strings[i].start, strings[i].end);
    }
    if (!stream.add(entries.id, content.bytes, content.end, content.words, stream.length > 0)) {
      return access.requestMemory(bytes);
    }
  }
  stream.setLastId(value.lastId);
  stream.setMaxDeletedId(value.maxDeletedId);
  stream.entriesAdded = value.entriesAdded;
  for (const { name, lastId, entriesRead, consumers, pending } of value.groups) {
    const number = stream.takeNumber(), numbers = consumers.map(() => stream.takeNumber());
    const isStored = stream.groups.put({ number, name, lastId, entriesRead }) &&
      consumers.every(({ name, seenAtMs, activeAtMs }, i) =>
        stream.groups.putConsumer(number, {
          number: numbers[i],
          name,
          seenAtMs: fromWallMs(seenAtMs),
          activeAtMs: activeAtMs < 0 ? NEVER_ACTIVE : fromWallMs(activeAtMs),
        })
      ) &&
      pending.every((each) =>
        stream.groups.putPending(number, {
          ...each,
          consumer: numbers[each.consumer] ?? NO_CONSUMER,
          deliveredAtMs: fromWallMs(each.deliveredAtMs),
        })
      );
    if (!isStored) return access.requestMemory(bytes);
  }
  if (value.producers !== null && !restoreProducers(c, value.producers)) {
    return access.requestMemory(bytes);
  }
  access.end(1);
  return true;
}

function hasLongName({ name }: { readonly name: Uint8Array }): boolean {
  return name.length > STREAM_NAME_BYTES_MAX;
}
