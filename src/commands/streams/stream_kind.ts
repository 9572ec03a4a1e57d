// The stream type's implementation of generic key commands such as DUMP, RESTORE and COPY.
import { copyOfRange } from "../../bytes/short_copy.ts";
import { StreamId } from "../../bytes/stream_id.ts";
import { fromWallMs, toWallMs } from "../../clock.ts";
import { RDB_VERSION, withFooter } from "../../rdb/payload.ts";
import { RELEASED, RestoredStream, type StreamEntry, writeStream } from "../../rdb/stream.ts";
import { RdbWriter } from "../../rdb/writer.ts";
import {
  NEVER_ACTIVE,
  NO_CONSUMER,
  type Stream,
  STREAM_NAME_BYTES_MAX,
} from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";
import type { ValueKind } from "../value_kind.ts";
import { StreamEntryReader } from "../../keyspace/stream_entry.ts";
import { ROW_LOG_BYTES } from "../../keyspace/stream_access.ts";
import { dumpProducers, restoreProducers } from "./deduplication.ts";
import { nameTooLong } from "../../protocol/error_replies.ts";

const START = new StreamId();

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

function* entriesOf(stream: Stream): Generator<StreamEntry, void> {
  const reader = new StreamEntryReader();
  for (let hasEntry = stream.length > 0 && stream.seek(START); hasEntry; hasEntry = stream.next()) {
    const strings: Uint8Array[] = [], id = stream.id.clone();
    stream.readEntry();
    reader.begin(stream.bytes, stream.start, stream.end);
    for (let i = 0; i < reader.strings; i++) {
      reader.next();
      strings.push(copyOfRange(reader.bytes, reader.start, reader.end));
    }
    yield { id, strings };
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
    return { ...group, consumers: seen, pending };
  });
  const lastId = stream.readLastId(new StreamId());
  const deletedId = stream.readMaxDeletedId(new StreamId());
  return new RestoredStream(
    entriesOf(stream),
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
  const tooLong = value.groups.flatMap((group) => [group, ...group.consumers])
    .find(({ name }) => name.length > STREAM_NAME_BYTES_MAX);
  if (tooLong !== undefined) {
    c.reply.error(
      nameTooLong("group or consumer name", tooLong.name.length, STREAM_NAME_BYTES_MAX),
    );
    return false;
  }
  let bytes = 0, rows = 1;
  for (const { strings } of value.entries) {
    bytes += strings.reduce((sum, { length }) => sum + length + 5, 0);
    rows++;
  }
  for (const { consumers, pending } of value.groups) rows += 1 + consumers.length + pending.length;
  for (const { producer, message } of value.producers?.records ?? []) {
    bytes += producer.length + message.length + ROW_LOG_BYTES;
  }
  bytes += (rows + 1) * ROW_LOG_BYTES;
  if (!c.hasLogSpace(bytes) || !access.create(1, expiresAtMs)) return false;
  for (const { id, strings } of value.entries) {
    content.begin(strings.length, strings.reduce((sum, { length }) => sum + length, 0));
    for (const each of strings) content.add(each, 0, each.length);
    if (!stream.add(id, content.bytes, content.end)) return access.requestMemory(bytes);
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
