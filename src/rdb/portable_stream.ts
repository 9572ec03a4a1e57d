// Conversion of stream payloads that need Redis 8.6 or later into ones that any server since 7.0
// can read.
import { RDB_VERSION, readPayload, withFooter } from "./payload.ts";
import { isStreamType, RELEASED, RestoredStream, type StreamGroup, writeStream } from "./stream.ts";
import { RdbWriter } from "./writer.ts";

const FIRST_TYPE_OF_REDIS_8 = 26;

/** Drops the records of idempotent producers, and then calls `onLoss`. Other types are unchanged. */
export function portablePayload(payload: Uint8Array, onLoss: () => void): Uint8Array {
  if (payload[0] < FIRST_TYPE_OF_REDIS_8 || !isStreamType(payload[0])) return payload;
  const stream = readPayload(payload, Infinity), writer = new RdbWriter();
  if (!(stream instanceof RestoredStream)) return payload;
  writeStream(writer, portableStream(stream, onLoss));
  return withFooter(writer, RDB_VERSION);
}

/** Like `portablePayload()`, for a decoded stream. */
export function portableStream(stream: RestoredStream, onLoss: () => void): RestoredStream {
  if (stream.producers?.records.length) onLoss();
  const { entries, lastId, maxDeletedId, entriesAdded, groups } = stream;
  return new RestoredStream(entries, lastId, maxDeletedId, entriesAdded, groups.map(withOwners));
}

/**
 * Assigns released entries to a consumer with an empty name. They count as idle since 1970, so any
 * consumer can claim them.
 */
function withOwners(group: StreamGroup): StreamGroup {
  if (!group.pending.some(({ consumer }) => consumer === RELEASED)) return group;
  const consumers = [...group.consumers];
  let nameless = consumers.findIndex(({ name }) => name.length === 0);
  if (nameless < 0) {
    nameless = consumers.push({ name: new Uint8Array(0), seenAtMs: 0, activeAtMs: -1 }) - 1;
  }
  const pending = group.pending.map((each) =>
    each.consumer === RELEASED ? { ...each, consumer: nameless, deliveredAtMs: 0 } : each
  );
  return { ...group, consumers, pending };
}
