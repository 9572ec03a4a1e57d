// The text form of stream rows in the WAL and snapshots, which keeps `wal dump` readable.
//
//   name                value
//   stream              last ID, greatest deleted ID, entries ever added, next number
//   1526919030474-55    the content of that entry
//   group 3             last delivered ID, entries read (−1 if unknown), name
//   consumer 3 4 1526   time last seen, name
//   pending 3 1526-0    consumer's number or `none`, delivery count, time of the last delivery
//   idmp                seconds and records per producer to keep (0 for the default), messages
//                       added, duplicates
//   idmp 7              the 7th message: its entry's ID, producer's length, producer, message ID
//
// A consumer's row name has its group, its number and the time it was last active. That time is −1
// for never, and defaults to the time last seen. A pending entry's row name has its group and ID.
// Fields are separated by one space, and names may contain any bytes. Times are wall-clock times.
import { pooledBytes } from "../../bytes/pooled_arrays.ts";
import { readStreamId, StreamId } from "../../bytes/stream_id.ts";
import { fromWallMs, toWallMs } from "../../clock.ts";
import {
  type Consumer,
  type DedupRecord,
  type DedupState,
  type Group,
  NEVER_ACTIVE,
  NO_CONSUMER,
  type Pending,
} from "./group_state.ts";

const SPACE = 32;
const LETTER_N = 110;
const NO_BYTES: Uint8Array = new Uint8Array(0);

/** A row's name, and its value in `bytes[0..end)`. */
export interface StreamRow {
  readonly name: string;
  readonly bytes: Uint8Array;
  readonly end: number;
}

/** A stream's metadata. */
export interface StreamHead {
  readonly entriesAdded: number;
  readonly nextNumber: number;
  readLastId(into: StreamId): StreamId;
  readMaxDeletedId(into: StreamId): StreamId;
}

export function streamRow(stream: StreamHead): StreamRow {
  const last = stream.readLastId(new StreamId()).text;
  const deleted = stream.readMaxDeletedId(new StreamId()).text;
  return row("stream", `${last} ${deleted} ${stream.entriesAdded} ${stream.nextNumber}`);
}

export function groupRow({ number, lastId, entriesRead, name }: Group): StreamRow {
  return row(groupName(number), `${lastId.text} ${entriesRead} `, name);
}

export function groupName(number: number): string {
  return `group ${number}`;
}

export function consumerRow(group: number, consumer: Consumer): StreamRow {
  const { number, seenAtMs, activeAtMs, name } = consumer;
  // The active time is optional, so it ends the row's name. The value ends with arbitrary bytes.
  const active = activeAtMs === NEVER_ACTIVE ? -1 : toWallMs(activeAtMs);
  return row(`${consumerName(group, number)} ${active}`, `${toWallMs(seenAtMs)} `, name);
}

export function consumerName(group: number, number: number): string {
  return `consumer ${group} ${number}`;
}

export function pendingRow(group: number, pending: Pending): StreamRow {
  const { id, consumer, deliveries, deliveredAtMs } = pending;
  const owner = consumer === NO_CONSUMER ? "none" : consumer;
  return row(pendingName(group, id), `${owner} ${deliveries} ${toWallMs(deliveredAtMs)}`);
}

export function pendingName(group: number, id: StreamId): string {
  return `pending ${group} ${id.text}`;
}

export function dedupStateRow({ durationS, recordsMax, added, duplicates }: DedupState): StreamRow {
  return row("idmp", `${durationS} ${recordsMax} ${added} ${duplicates}`);
}

export function dedupRecordRow({ sequence, id, producer, message }: DedupRecord): StreamRow {
  const both = pooledBytes(producer.length + message.length);
  both.set(producer);
  both.set(message, producer.length);
  return row(dedupRecordName(sequence), `${id.text} ${producer.length} `, both);
}

export function dedupRecordName(sequence: number): string {
  return `idmp ${sequence}`;
}

function row(name: string, text: string, rest: Uint8Array = NO_BYTES): StreamRow {
  const bytes = pooledBytes(text.length + rest.length);
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
  bytes.set(rest, text.length);
  return { name, bytes, end: bytes.length };
}

/** A parser for a row's space-separated fields. A missing or malformed field clears `isValid`. */
export class RowParser {
  isValid = true;
  #bytes = NO_BYTES;
  #at = 0;
  #end = 0;

  begin(bytes: Uint8Array, start: number, end: number): this {
    this.#bytes = bytes;
    this.#at = start;
    this.#end = end;
    this.isValid = true;
    return this;
  }

  /** The first byte of the next field, or −1 at the end. */
  get first(): number {
    return this.#at < this.#end ? this.#bytes[this.#at] : -1;
  }

  #skipField(): number {
    const start = this.#at;
    let at = start;
    while (at < this.#end && this.#bytes[at] !== SPACE) at++;
    if (at === start) this.isValid = false;
    this.#at = Math.min(this.#end, at + 1);
    return at;
  }

  skip(): void {
    this.#skipField();
  }

  number(): number {
    let text = "";
    for (let at = this.#at, end = this.#skipField(); at < end; at++) {
      text += String.fromCharCode(this.#bytes[at]);
    }
    const number = Number(text);
    if (number !== number) this.isValid = false;
    return number;
  }

  time(): number {
    return fromWallMs(this.number());
  }

  /** Reads a consumer's number, or `none`. */
  owner(): number {
    if (this.first !== LETTER_N) return this.number();
    this.skip();
    return NO_CONSUMER;
  }

  /** Reads a consumer's time of last activity. */
  activeTime(): number {
    const wallMs = this.number();
    return wallMs === -1 ? NEVER_ACTIVE : fromWallMs(wallMs);
  }

  id(): StreamId {
    const id = new StreamId(), start = this.#at;
    if (readStreamId(id, this.#bytes, start, this.#skipField()) !== -1) this.isValid = false;
    return id;
  }

  /** Returns a copy of the remaining bytes. */
  rest(): Uint8Array {
    return this.#bytes.slice(this.#at, this.#end);
  }
}
