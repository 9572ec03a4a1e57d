// The RDB encodings of streams, for DUMP and RESTORE.
//
//   stream     node count, [16-byte ID, listpack]* | entry count | last ID
//              since 19: first ID | highest deleted ID | entries ever added
//              group count, group* | since 26: IDMP state
//   group      name | last ID | since 19: entries read | pending count, [ID, time, deliveries]*
//              consumer count, consumer* | in 27: released count, ID*
//   consumer   name | time seen | since 21: time active | pending count, ID*
//   IDMP       seconds | records per producer | producer count, producer* | added | duplicates
//   producer   name | record count, [message, ID]*
//
// A node's listpack starts with the numbers of live and deleted entries, and the field names of its
// first entry. Each entry then has its flags, its ID relative to the node's, its fields, and its
// number of elements. An entry with the same field names as the first stores only its values.
//
// Type 15 is from Redis before 7.0, 19 from 7.0, 21 from 7.2, 26 from 8.6, and 27 from 8.8. The
// oldest type that can hold the stream is written. Type 19 is used even though it loses the
// consumers' active times.
//
// The file is long because its reader and writer must agree on every version of one format.
import { latin1 } from "../bytes/latin1.ts";
import { parseInteger } from "../bytes/number_format.ts";
import { StreamId } from "../bytes/stream_id.ts";
import { type ListpackValue, listpackValues, textOf } from "./listpack.ts";
import { ListpackWriter } from "./listpack_writer.ts";
import type { RdbReader } from "./reader.ts";
import type { RdbWriter } from "./writer.ts";

const TYPE_OLD = 15;
const TYPE_STREAM = 19;
const TYPE_ACTIVE = 21;
const TYPE_PRODUCERS = 26;
const TYPE_RELEASED = 27;
const TYPES = [TYPE_OLD, TYPE_STREAM, TYPE_ACTIVE, TYPE_PRODUCERS, TYPE_RELEASED];
const VERSION_PRODUCERS = 13;
const VERSION_RELEASED = 14;
/**
 * The value of `consumer` for a pending entry that XNACK has released. For such an entry,
 * `deliveredAtMs` is not a time, and only gives the order among the released entries.
 */
export const RELEASED = -2;
/** The store's highest delivery count, which stands for Redis's 2^63 − 1. */
const DELIVERIES_SATURATED = 2 ** 32 - 1;
/** The IDMP state of a stream without producers, with Redis's default settings. */
const NO_PRODUCERS: StreamProducers = {
  durationS: 100,
  recordsMax: 100,
  added: 0,
  duplicates: 0,
  records: [],
};
const DURATION_S_MAX = 86_400;
const RECORDS_MAX = 10_000;
const ID_BYTES = 16;
const LENGTH_64_BITS = 0x81;
/** Redis's default limits for one node. */
const NODE_ENTRIES_MAX = 100;
const NODE_BYTES_MAX = 4_096;
const DELETED = 1;
const SAME_FIELDS = 2;
/**
 * Counters saturate here, and larger times are rejected. Sums and differences of such numbers stay
 * below 2^53, so they are exact.
 */
const NUMBER_MAX = 2 ** 52;
const INTEGER = /^-?\d{1,19}$/;
const decoder = new TextDecoder();

export interface StreamEntry {
  readonly id: StreamId;
  /** Alternating fields and values. */
  readonly strings: readonly Uint8Array[];
}

export interface StreamPending {
  readonly id: StreamId;
  /** An index into the group's consumers, or RELEASED. */
  readonly consumer: number;
  readonly deliveredAtMs: number;
  readonly deliveries: number;
}

export interface StreamConsumer {
  readonly name: Uint8Array;
  readonly seenAtMs: number;
  /** The time of the consumer's last successful read or claim, or −1 for never. */
  readonly activeAtMs: number;
}

/** The state of XADD IDMP. */
export interface StreamProducers {
  readonly durationS: number;
  readonly recordsMax: number;
  readonly added: number;
  readonly duplicates: number;
  readonly records: readonly {
    readonly producer: Uint8Array;
    readonly message: Uint8Array;
    readonly id: StreamId;
  }[];
}

export interface StreamGroup {
  readonly name: Uint8Array;
  readonly lastId: StreamId;
  /** The number of entries that the group has read, or −1 if it is unknown. */
  readonly entriesRead: number;
  readonly consumers: readonly StreamConsumer[];
  /** The pending entries, sorted by ID. */
  readonly pending: readonly StreamPending[];
}

/** A complete stream, outside the store. */
export class RestoredStream {
  constructor(
    /**
     * The entries. They are decoded while they are iterated, because the objects of a long stream
     * would exhaust the heap.
     */
    readonly entries: Iterable<StreamEntry>,
    readonly lastId: StreamId,
    readonly maxDeletedId: StreamId,
    readonly entriesAdded: number,
    readonly groups: readonly StreamGroup[],
    readonly producers: StreamProducers | null = null,
  ) {}
}

/** Whether a payload's type byte announces a stream. */
export function isStreamType(type: number): boolean {
  return TYPES.includes(type);
}

// ---- writing ------------------------------------------------------------------------------------

/** Writes a stream. Returns the RDB version that it needs, or 0 if Redis 7.0 can read it. */
export function writeStream(writer: RdbWriter, stream: RestoredStream): number {
  const { entries, lastId, maxDeletedId, entriesAdded, groups, producers } = stream;
  const hasReleased = groups.some(({ pending }) =>
    pending.some(({ consumer }) => consumer === RELEASED)
  );
  const type = hasReleased ? TYPE_RELEASED : producers !== null ? TYPE_PRODUCERS : TYPE_STREAM;
  const nodes: { readonly id: StreamId; readonly bytes: Uint8Array }[] = [];
  const unpackedEntries: StreamEntry[] = [];
  const addNode = () => {
    const { bytes, end } = nodeOf(unpackedEntries);
    nodes.push({ id: unpackedEntries[0].id, bytes });
    unpackedEntries.splice(0, end);
  };
  let length = 0;
  for (const entry of entries) {
    length++;
    if (unpackedEntries.push(entry) === NODE_ENTRIES_MAX) addNode();
  }
  while (unpackedEntries.length > 0) addNode();
  writer.byte(type);
  writer.length(nodes.length);
  for (const { id, bytes } of nodes) {
    writer.length(ID_BYTES);
    writeRawId(writer, id);
    writeBytes(writer, bytes);
  }
  writer.length(length);
  writeId(writer, lastId);
  writeId(writer, nodes[0]?.id ?? new StreamId());
  writeId(writer, maxDeletedId);
  writer.length(entriesAdded);
  writer.length(groups.length);
  for (const group of groups) writeGroup(writer, group, type);
  if (type === TYPE_STREAM) return 0;
  writeProducers(writer, producers ?? NO_PRODUCERS);
  return type === TYPE_PRODUCERS ? VERSION_PRODUCERS : VERSION_RELEASED;
}

function writeProducers(writer: RdbWriter, producers: StreamProducers): void {
  const byProducer = Map.groupBy(producers.records, ({ producer }) => latin1(producer));
  writer.length(producers.durationS);
  writer.length(producers.recordsMax);
  writer.length(byProducer.size);
  for (const records of byProducer.values()) {
    writeBytes(writer, records[0].producer);
    writer.length(records.length);
    for (const { message, id } of records) {
      writeBytes(writer, message);
      writeId(writer, id);
    }
  }
  writer.length(producers.added);
  writer.length(producers.duplicates);
}

function writeGroup(writer: RdbWriter, group: StreamGroup, type: number): void {
  const { name, lastId, entriesRead, consumers, pending } = group;
  writeBytes(writer, name);
  writeId(writer, lastId);
  if (entriesRead < 0) writeNumber(writer, 0xffffffff, 0xffffffff);
  else writer.length(entriesRead);
  writer.length(pending.length);
  for (const { id, consumer, deliveredAtMs, deliveries } of pending) {
    writeRawId(writer, id);
    writer.time(consumer === RELEASED ? 0 : deliveredAtMs);
    if (deliveries >= DELIVERIES_SATURATED) writeNumber(writer, 0x7fffffff, 0xffffffff);
    else writer.length(deliveries);
  }
  writer.length(consumers.length);
  const byConsumer = Map.groupBy(pending, ({ consumer }) => consumer);
  for (const [i, { name, seenAtMs, activeAtMs }] of consumers.entries()) {
    const own = byConsumer.get(i) ?? [];
    writeBytes(writer, name);
    writer.time(seenAtMs);
    if (type >= TYPE_ACTIVE && activeAtMs >= 0) writer.time(activeAtMs);
    else if (type >= TYPE_ACTIVE) { for (let i = 0; i < 8; i++) writer.byte(0xff); }
    writer.length(own.length);
    for (const { id } of own) writeRawId(writer, id);
  }
  if (type < TYPE_RELEASED) return;
  const released = (byConsumer.get(RELEASED) ?? []).sort((a, b) =>
    a.deliveredAtMs - b.deliveredAtMs
  );
  writer.length(released.length);
  for (const { id } of released) writeRawId(writer, id);
}

/** Encodes as many leading entries as fit one node. `end` is their number. */
function nodeOf(entries: readonly StreamEntry[]): { bytes: Uint8Array; end: number } {
  const names = entries[0].strings.filter((_, i) => i % 2 === 0), first = entries[0].id;
  let end = 0, bytes = 0;
  for (; end < entries.length; end++) {
    const { id, strings } = entries[end];
    bytes += strings.reduce((sum, each) => sum + each.length + 2, 8);
    const ms = difference(id.msHigh, id.msLow, first.msHigh, first.msLow);
    const seq = difference(id.seqHigh, id.seqLow, first.seqHigh, first.seqLow);
    // An entry whose ID difference is not a safe integer starts a new node.
    if (end > 0 && (bytes > NODE_BYTES_MAX || !isSafe(ms) || !isSafe(seq))) break;
  }
  const writer = new ListpackWriter();
  writer.integer(end);
  writer.integer(0);
  writer.integer(names.length);
  for (const name of names) writer.string(name);
  writer.integer(0);
  for (let i = 0; i < end; i++) writeEntry(writer, entries[i], names, first);
  return { bytes: writer.finish(), end };
}

function writeEntry(
  writer: ListpackWriter,
  { id, strings }: StreamEntry,
  names: readonly Uint8Array[],
  first: StreamId,
): void {
  const fields = strings.length / 2;
  const isSame = fields === names.length && names.every((name, i) => isEqual(name, strings[i * 2]));
  writer.integer(isSame ? SAME_FIELDS : 0);
  writer.integer(difference(id.msHigh, id.msLow, first.msHigh, first.msLow));
  writer.integer(difference(id.seqHigh, id.seqLow, first.seqHigh, first.seqLow));
  if (!isSame) writer.integer(fields);
  for (let i = isSame ? 1 : 0; i < strings.length; i += isSame ? 2 : 1) writer.string(strings[i]);
  writer.integer(isSame ? fields + 3 : fields * 2 + 4);
}

function difference(high: number, low: number, fromHigh: number, fromLow: number): number {
  return (high - fromHigh) * 2 ** 32 + low - fromLow;
}

function isSafe(number: number): boolean {
  return Math.abs(number) <= Number.MAX_SAFE_INTEGER;
}

function isEqual(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

/** Writes a string verbatim, even if it looks like an integer. */
function writeBytes(writer: RdbWriter, bytes: Uint8Array): void {
  writer.pieces({ piece: (at, bytesMax) => bytes.subarray(at, at + bytesMax) }, bytes.length);
}

function writeWord(writer: RdbWriter, word: number): void {
  for (let shift = 24; shift >= 0; shift -= 8) writer.byte(word >>> shift & 255);
}

function writeRawId(writer: RdbWriter, { msHigh, msLow, seqHigh, seqLow }: StreamId): void {
  for (const word of [msHigh, msLow, seqHigh, seqLow]) writeWord(writer, word);
}

/** Writes an ID as two lengths. */
function writeId(writer: RdbWriter, { msHigh, msLow, seqHigh, seqLow }: StreamId): void {
  writeNumber(writer, msHigh, msLow);
  writeNumber(writer, seqHigh, seqLow);
}

function writeNumber(writer: RdbWriter, high: number, low: number): void {
  if (high === 0) return writer.length(low);
  writer.byte(LENGTH_64_BITS);
  writeWord(writer, high);
  writeWord(writer, low);
}

// ---- reading ------------------------------------------------------------------------------------

/** Reads the stream after the type byte. Returns null if it is malformed. */
export function readStream(reader: RdbReader, type: number): RestoredStream | null {
  const start = reader.at;
  let count = 0, newestId: StreamId | null = null;
  for (const entry of readEntries(reader)) {
    if (entry === null || newestId !== null && entry.id.compare(newestId) <= 0) return null;
    newestId = entry.id;
    count++;
  }
  const length = reader.length(), lastId = readId(reader);
  let maxDeletedId: StreamId | null = new StreamId(), entriesAdded = length;
  if (type !== TYPE_OLD) {
    readId(reader);
    maxDeletedId = readId(reader);
    entriesAdded = readCounter(reader);
  }
  const groupCount = reader.length(), groups: StreamGroup[] = [];
  if (lastId === null || maxDeletedId === null || entriesAdded === null || groupCount === null) {
    return null;
  }
  if (length !== count || newestId !== null && newestId.compare(lastId) > 0) return null;
  for (let i = 0; i < groupCount; i++) {
    const group = readGroup(reader, type);
    if (group === null) return null;
    reader.keepObject();
    groups.push(group);
  }
  if (hasDuplicateNames(groups)) return null;
  const producers = type >= TYPE_PRODUCERS ? readProducers(reader) : null;
  if (type >= TYPE_PRODUCERS && producers === null) return null;
  const entries = {
    [Symbol.iterator]: () => readEntries(reader.from(start)) as Iterator<StreamEntry>,
  };
  return new RestoredStream(entries, lastId, maxDeletedId, entriesAdded, groups, producers);
}

/** Yields the entries of a stream, and finally null if a node is malformed. */
function* readEntries(reader: RdbReader): Generator<StreamEntry | null, void> {
  const nodes = reader.length();
  if (nodes === null) return yield null;
  for (let i = 0; i < nodes; i++) {
    const id = reader.string(), packed = id === null ? null : reader.string();
    const elements = packed === null ? null : listpackValues(packed), entries: StreamEntry[] = [];
    if (id?.length !== ID_BYTES || elements === null) return yield null;
    if (!readNode(rawId(id, 0), elements, entries)) return yield null;
    yield* entries;
  }
}

function readProducers(reader: RdbReader): StreamProducers | null {
  const durationS = reader.length() ?? 0, recordsMax = reader.length() ?? 0;
  if (durationS < 1 || durationS > DURATION_S_MAX || recordsMax < 1 || recordsMax > RECORDS_MAX) {
    return null;
  }
  const records: StreamProducers["records"][number][] = [];
  for (let producers = reader.length() ?? -1; producers !== 0; producers--) {
    const producer = producers < 0 ? null : reader.string();
    if (producer === null) return null;
    for (let left = reader.length() ?? -1; left !== 0; left--) {
      const message = left < 0 ? null : reader.string(), id = readId(reader);
      if (message === null || id === null) return null;
      reader.keepObject();
      records.push({ producer, message, id });
    }
  }
  const added = readCounter(reader), duplicates = readCounter(reader);
  if (added === null || duplicates === null) return null;
  records.sort((a, b) => a.id.compare(b.id));
  return { durationS, recordsMax, added, duplicates, records };
}

/** Appends a node's entries to `entries`. Returns false if the node is malformed. */
function readNode(first: StreamId, all: readonly ListpackValue[], entries: StreamEntry[]): boolean {
  let at = 0;
  const number = () => at < all.length ? integerOf(all[at++]) : NaN;
  const count = number() + number(), nameCount = number();
  if (!(nameCount >= 0)) return false;
  const names = all.slice(at, at += nameCount).map(textOf);
  // A zero ends the node's master entry.
  if (!(count >= 0) || number() !== 0) return false;
  for (let i = 0; i < count; i++) {
    const flags = number();
    if (flags !== flags || at + 2 > all.length) return false;
    const ms = sum(first.msHigh, first.msLow, all[at++]);
    const seq = sum(first.seqHigh, first.seqLow, all[at++]);
    if (ms === null || seq === null) return false;
    const isSame = (flags & SAME_FIELDS) !== 0, fields = isSame ? names.length : number();
    if (!(fields >= 0 && fields * (isSame ? 1 : 2) <= all.length - at)) return false;
    const strings: Uint8Array[] = [];
    for (let field = 0; field < fields; field++) {
      strings.push(isSame ? names[field] : textOf(all[at++]), textOf(all[at++]));
    }
    if (!(number() > 0)) return false;
    const id = new StreamId().set(ms[0], ms[1], seq[0], seq[1]);
    if ((flags & DELETED) === 0) entries.push({ id, strings });
  }
  return at === all.length;
}

/** Converts a listpack element to a number. Returns NaN if it is not an integer. */
function integerOf(bytes: ListpackValue): number {
  if (typeof bytes === "number") return bytes;
  const small = parseInteger(bytes, 0, bytes.length);
  if (small === small) return small;
  const text = decoder.decode(bytes);
  return INTEGER.test(text) ? Number(text) : NaN;
}

/** Reads a 64-bit counter, which XSETID and XCLAIM can set to any value in Redis. */
function readCounter(reader: RdbReader): number | null {
  const count = reader.length();
  return count === null ? null : Math.min(count, NUMBER_MAX);
}

/** Reads a time in Unix milliseconds. Returns null if it is implausibly large. */
function readTime(reader: RdbReader): number | null {
  const ms = reader.time();
  return ms !== null && Math.abs(ms) <= NUMBER_MAX ? ms : null;
}

function hasDuplicateNames(named: readonly { readonly name: Uint8Array }[]): boolean {
  return new Set(named.map(({ name }) => latin1(name))).size < named.length;
}

/**
 * Adds an element to a 64-bit number, and returns the high and low word. Returns null if the
 * element is not an integer.
 */
function sum(high: number, low: number, element: ListpackValue): [number, number] | null {
  const change = integerOf(element), exact = high * 2 ** 32 + low + change;
  if (high < 2 ** 20 && isSafe(change) && isSafe(exact) && exact >= 0) {
    return [Math.floor(exact / 2 ** 32), exact >>> 0];
  }
  if (change !== change) return null;
  const whole = (BigInt(high) << 32n) + BigInt(low) + BigInt(decoder.decode(textOf(element)));
  return [Number(whole >> 32n & 0xffffffffn), Number(whole & 0xffffffffn)];
}

function readGroup(reader: RdbReader, type: number): StreamGroup | null {
  const name = reader.string(), lastId = readId(reader);
  const read = type === TYPE_OLD ? -1 : readNumber(reader);
  const pendingCount = reader.length();
  if (name === null || lastId === null || read === null || pendingCount === null) return null;
  const pending = new Map<string, StreamPending>();
  for (let i = 0; i < pendingCount; i++) {
    const id = readRawId(reader),
      deliveredAtMs = readTime(reader),
      deliveries = readCounter(reader);
    if (id === null || deliveredAtMs === null || deliveries === null) return null;
    if (pending.has(id.text)) return null;
    reader.keepObject();
    pending.set(id.text, { id, consumer: -1, deliveredAtMs, deliveries });
  }
  const consumers: StreamConsumer[] = [], count = reader.length();
  if (count === null) return null;
  for (let i = 0; i < count; i++) {
    const name = reader.string(), seenAtMs = readTime(reader);
    const activeAtMs = type >= TYPE_ACTIVE ? readTime(reader) ?? -1 : seenAtMs;
    const own = reader.length();
    if (name === null || seenAtMs === null || own === null) return null;
    reader.keepObject();
    consumers.push({ name, seenAtMs, activeAtMs: activeAtMs! });
    for (let left = own; left > 0; left--) {
      const id = readRawId(reader), found = id === null ? undefined : pending.get(id.text);
      if (found === undefined || found.consumer !== -1) return null;
      pending.set(found.id.text, { ...found, consumer: i });
    }
  }
  if (type >= TYPE_RELEASED && !readReleased(reader, pending)) return null;
  const all = [...pending.values()];
  if (all.some(({ consumer }) => consumer === -1) || hasDuplicateNames(consumers)) return null;
  const entriesRead = Array.isArray(read) ? numberOf(read) : read;
  return { name, lastId, entriesRead, consumers, pending: all };
}

/**
 * Reads the entries that XNACK has released, in the order in which they are claimed. Returns false
 * if the list is malformed.
 */
function readReleased(reader: RdbReader, pending: Map<string, StreamPending>): boolean {
  const count = reader.length();
  for (let order = 0; order < (count ?? 0); order++) {
    const id = readRawId(reader), found = id === null ? undefined : pending.get(id.text);
    if (found === undefined || found.consumer !== -1) return false;
    pending.set(found.id.text, { ...found, consumer: RELEASED, deliveredAtMs: order });
  }
  return count !== null;
}

/**
 * Converts a group's entries-read counter. A value above any possible count becomes −1, for
 * unknown.
 */
function numberOf([high, low]: readonly [number, number]): number {
  return high >= 2 ** 21 ? -1 : Math.min(high * 2 ** 32 + low, NUMBER_MAX);
}

/** Reads a length-encoded 64-bit number as its high and low word. */
function readNumber(reader: RdbReader): [number, number] | null {
  const { view, at } = reader;
  if (at < reader.end && view.getUint8(at) === LENGTH_64_BITS) {
    if (at + 9 > reader.end) return null;
    reader.at += 9;
    return [view.getUint32(at + 1), view.getUint32(at + 5)];
  }
  const number = reader.length();
  return number === null ? null : [0, number];
}

function readId(reader: RdbReader): StreamId | null {
  const ms = readNumber(reader), seq = ms === null ? null : readNumber(reader);
  return ms === null || seq === null ? null : new StreamId().set(ms[0], ms[1], seq[0], seq[1]);
}

function readRawId(reader: RdbReader): StreamId | null {
  const { view, at } = reader;
  if (at + ID_BYTES > reader.end) return null;
  reader.at += ID_BYTES;
  return idAt(view, at);
}

function rawId(bytes: Uint8Array, at: number): StreamId {
  return idAt(new DataView(bytes.buffer, bytes.byteOffset, bytes.length), at);
}

function idAt(view: DataView, at: number): StreamId {
  const [msHigh, msLow, seqHigh, seqLow] = [0, 4, 8, 12].map((word) => view.getUint32(at + word));
  return new StreamId().set(msHigh, msLow, seqHigh, seqLow);
}
