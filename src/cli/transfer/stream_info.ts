// Everything about a stream on a running server except its entries, from XINFO and XPENDING.
import { latin1 } from "../../bytes/latin1.ts";
import { readStreamId, StreamId } from "../../bytes/stream_id.ts";
import {
  NO_PRODUCERS,
  RELEASED,
  RestoredStream,
  type StreamGroup,
  type StreamPending,
} from "../../rdb/stream.ts";
import type { RawReply } from "../client/connection.ts";
import type { Words } from "./log_reader.ts";

const PENDING_COUNT = 1000;

/** Sends commands and returns the last reply. Throws for an error. */
export type Ask = <Reply extends RawReply>(...commands: Words[]) => Promise<Reply>;
type PendingRow = [id: Uint8Array, consumer: Uint8Array, idleMs: number, deliveries: number];

/** Parses an ID. One that an older server does not report is 0-0. */
export function idOf(text: RawReply | undefined): StreamId {
  const id = new StreamId();
  if (text instanceof Uint8Array) readStreamId(id, text, 0, text.length);
  return id;
}

/** Returns the stream without entries, and whether it has IDMP records, which cannot be read. */
export async function readStreamInfo(
  ask: Ask,
  key: Uint8Array,
): Promise<{ stream: RestoredStream; hasProducers: boolean }> {
  const info = fieldsOf(await ask(["XINFO", "STREAM", key, "FULL", "COUNT", "1"]));
  const lastId = idOf(info["last-generated-id"]), groups: StreamGroup[] = [];
  for (const group of info.groups as RawReply[]) {
    groups.push(await readGroup(ask, key, fieldsOf(group), lastId));
  }
  const producers = {
    durationS: Number(info["idmp-duration"] ?? NO_PRODUCERS.durationS),
    recordsMax: Number(info["idmp-maxsize"] ?? NO_PRODUCERS.recordsMax),
    added: Number(info["iids-added"] ?? 0),
    duplicates: Number(info["iids-duplicates"] ?? 0),
    records: [],
  };
  const deletedId = idOf(info["max-deleted-entry-id"]),
    added = Number(info["entries-added"] ?? info.length);
  const isDefault = JSON.stringify(producers) === JSON.stringify(NO_PRODUCERS);
  return {
    stream: new RestoredStream([], lastId, deletedId, added, groups, isDefault ? null : producers),
    hasProducers: Number(info["iids-tracked"]) > 0,
  };
}

async function readGroup(
  ask: Ask,
  key: Uint8Array,
  info: Record<string, RawReply>,
  { text: end }: StreamId,
): Promise<StreamGroup> {
  const name = info.name as Uint8Array, pending: StreamPending[] = [];
  const consumers = (info.consumers as RawReply[]).map(fieldsOf).map((consumer) => ({
    name: consumer.name as Uint8Array,
    seenAtMs: Number(consumer["seen-time"]),
    activeAtMs: Number(consumer["active-time"] ?? consumer["seen-time"]),
  }));
  const indexes = new Map(consumers.map(({ name }, i) => [latin1(name), i]));
  for (let start = "-"; start !== `(${end}`; start = `(${pending.at(-1)!.id.text}`) {
    const rows = await ask<PendingRow[]>([
      "XPENDING",
      key,
      name,
      start,
      end,
      String(PENDING_COUNT),
    ]);
    const nowMs = Date.now();
    for (const [id, owner, idleMs, deliveries] of rows) {
      const addConsumer = (): number =>
        consumers.push({ name: owner, seenAtMs: nowMs, activeAtMs: nowMs }) - 1;
      const consumer = idleMs < 0 && owner.length === 0
        ? RELEASED
        : indexes.getOrInsertComputed(latin1(owner), addConsumer);
      pending.push({
        id: idOf(id),
        consumer,
        deliveredAtMs: Math.max(0, nowMs - idleMs),
        deliveries: Math.min(deliveries, Number.MAX_SAFE_INTEGER),
      });
    }
    if (rows.length < PENDING_COUNT) break;
  }
  const entriesRead = Number(info["entries-read"] ?? -1);
  return { name, lastId: idOf(info["last-delivered-id"]), entriesRead, consumers, pending };
}

/** Converts a reply of alternating names and values. */
function fieldsOf(reply: RawReply): Record<string, RawReply> {
  const list = reply as RawReply[], fields: Record<string, RawReply> = {};
  for (let i = 0; i < list.length; i += 2) fields[latin1(list[i] as Uint8Array)] = list[i + 1];
  return fields;
}
