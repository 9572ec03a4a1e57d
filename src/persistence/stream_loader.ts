// Replay of effects on streams.
//
// The WAL may be replayed onto a newer snapshot, so a row may refer to a consumer that does not
// exist yet, or no longer exists. Each row ends up as its last effect says, so the final state is
// consistent.
import { StreamId } from "../bytes/stream_id.ts";
import {
  DEDUP_NAME_BYTES_MAX,
  type KeyRange,
  type Shard,
  type Store,
  type Stream,
  streamRows,
  TYPE_STREAM,
} from "../store/store.ts";
import { MERGE_ROWS, REMOVE_ROWS, SET_ROWS } from "../wal/effect_kinds.ts";
import type { EffectReader } from "../wal/encoding/effect_reader.ts";
import type { ElementReader } from "../wal/encoding/element_reader.ts";
import { CollectionLoader } from "./collection_loader.ts";
import type { LongNames } from "./long_names.ts";

const MALFORMED_ROW = "a stream row is malformed";
const [LETTER_C, LETTER_G, LETTER_I, LETTER_P, LETTER_S] = [..."cgips"].map((each) =>
  each.charCodeAt(0)
);

export class StreamLoader extends CollectionLoader<Stream> {
  readonly #name = new streamRows.RowParser();
  readonly #value = new streamRows.RowParser();
  readonly #lastId = new StreamId();
  readonly #longNames: LongNames;

  constructor(store: Store, longNames: LongNames) {
    super(store, TYPE_STREAM, store.createStream(), "a stream");
    this.#longNames = longNames;
  }

  protected override prepare(reader: EffectReader, shard: Shard, key: KeyRange): boolean {
    return this.value.prepare(shard, key, reader.expiresAtMs);
  }

  /** Entries in ascending order, as in a snapshot, are appended without a search. */
  protected override applyAll(reader: EffectReader, key: KeyRange): string | null {
    const { kind } = reader;
    if (kind === REMOVE_ROWS || kind === SET_ROWS) return super.applyAll(reader, key);
    const rows = this.elementsOf(reader);
    while (this.value.appendRun(rows, this.bytes, this.view)) {
      const problem = this.apply(kind, rows, key);
      if (problem !== null) return problem;
    }
    return null;
  }

  protected override apply(kind: number, row: ElementReader, key: KeyRange): string | null {
    const name = this.#name.begin(this.bytes, row.nameStart, row.nameEnd);
    const value = this.#value.begin(this.bytes, row.valueStart, row.valueEnd);
    const isDone = kind === REMOVE_ROWS ? this.#remove() : this.#set(kind, row, key);
    if (!name.isValid || !value.isValid) return MALFORMED_ROW;
    return isDone ? null : this.noMemory;
  }

  /** Applies one row. Returns false if out of memory, or if the row is malformed. */
  #set(kind: number, row: ElementReader, key: KeyRange): boolean {
    const stream = this.value, { groups } = stream, name = this.#name, value = this.#value;
    const { first } = name;
    if (first === LETTER_S) {
      this.#setMetadata(kind);
      return true;
    }
    if (first === LETTER_I) return this.#setDedup();
    if (first === LETTER_G || first === LETTER_C || first === LETTER_P) {
      name.skip();
      const number = name.number();
      if (first === LETTER_G) {
        stream.raiseNextNumber(number + 1);
        const lastId = value.id(), entriesRead = value.number();
        const groupName = this.#longNames.streamName("consumer group", value.rest(), key);
        return value.isValid && groups.put({ number, lastId, entriesRead, name: groupName });
      }
      if (first === LETTER_C) {
        const consumerNumber = name.number(), seenAtMs = value.time();
        const activeAtMs = name.first < 0 ? seenAtMs : name.activeTime();
        stream.raiseNextNumber(consumerNumber + 1);
        const consumerName = this.#longNames.streamName("consumer", value.rest(), key);
        return groups.putConsumer(number, {
          number: consumerNumber,
          seenAtMs,
          activeAtMs,
          name: consumerName,
        });
      }
      const id = name.id(), consumer = value.owner(), deliveries = value.number();
      const deliveredAtMs = value.time();
      return name.isValid && value.isValid &&
        groups.putPending(number, { id, consumer, deliveries, deliveredAtMs });
    }
    const id = name.id();
    return name.isValid && this.#setEntry(id, kind, row);
  }

  #setDedup(): boolean {
    const { dedup } = this.value, name = this.#name, value = this.#value;
    name.skip();
    if (name.first < 0) {
      const durationS = value.number(), recordsMax = value.number();
      const added = value.number(), duplicates = value.number();
      return value.isValid && dedup.putState({ durationS, recordsMax, added, duplicates });
    }
    const sequence = name.number(), id = value.id(), producerBytes = value.number();
    const both = value.rest(), producer = both.subarray(0, producerBytes);
    const message = both.subarray(producerBytes);
    if (Math.max(producer.length, message.length) > DEDUP_NAME_BYTES_MAX) value.isValid = false;
    if (!name.isValid || !value.isValid) return false;
    const before = dedup.at(sequence);
    if (before !== null) dedup.remove(before);
    return dedup.put({ sequence, id, producer, message });
  }

  /** Removes one IDMP record or, if the row has a value, all records up to that sequence. */
  #removeDedup(): true {
    const { dedup } = this.value, name = this.#name, last = this.#value;
    name.skip();
    const record = dedup.at(name.number());
    if (last.first >= 0) dedup.removeThrough(last.number());
    else if (record !== null) dedup.remove(record);
    return true;
  }

  #setMetadata(kind: number): void {
    const stream = this.value, value = this.#value;
    const lastId = value.id(), deletedId = value.id(), added = value.number();
    const nextNumber = value.number();
    if (!value.isValid) return;
    stream.raiseNextNumber(nextNumber);
    // The steps of a snapshot are loaded in any order, so ignore older metadata.
    const isOlder = lastId.compare(stream.readLastId(this.#lastId)) < 0 ||
      added < stream.entriesAdded;
    if (kind === MERGE_ROWS && isOlder) return;
    stream.setLastId(lastId);
    stream.setMaxDeletedId(deletedId);
    stream.entriesAdded = added;
  }

  #setEntry(id: StreamId, kind: number, { valueStart, valueEnd }: ElementReader): boolean {
    const stream = this.value;
    if (stream.has(id)) stream.remove(id, id);
    const content = this.bytes.subarray(valueStart, valueEnd);
    if (!stream.add(id, content, content.length)) return false;
    // An ID above the last one is a new entry, which the stream's metadata does not include yet.
    if (kind === SET_ROWS && id.compare(stream.readLastId(this.#lastId)) > 0) {
      stream.setLastId(id);
      stream.entriesAdded++;
    }
    return true;
  }

  #remove(): true {
    const stream = this.value, { groups } = stream, name = this.#name, last = this.#value;
    const { first } = name;
    if (first === LETTER_I) return this.#removeDedup();
    if (first !== LETTER_G && first !== LETTER_C && first !== LETTER_P) {
      const from = name.id(), to = last.first < 0 ? from : last.id();
      if (name.isValid && last.isValid) stream.remove(from, to);
      return true;
    }
    name.skip();
    const number = name.number();
    if (first === LETTER_G) groups.removeNumbered(number);
    else if (first === LETTER_C) {
      const consumerNumber = name.number();
      const consumer = groups.numberedConsumer(number, consumerNumber);
      if (consumer !== null) groups.removeConsumer(number, consumer);
      else {
        for (const { id } of groups.pending(number, consumerNumber)) {
          groups.removePending(number, id);
        }
      }
    } else {
      const from = name.id();
      if (name.isValid) groups.removePending(number, from);
    }
    return true;
  }
}
