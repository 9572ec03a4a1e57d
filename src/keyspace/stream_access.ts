// Read and write access to streams (`c.stream`).
//
// A handler changes the stream directly, notes which rows it has changed, and calls `end()` to log
// them.
import { latin1Bytes } from "../bytes/latin1.ts";
import { ID_BYTES_MAX, type StreamId, writeStreamId } from "../bytes/stream_id.ts";
import {
  type Consumer,
  type DedupRecord,
  type DedupState,
  type Group,
  type Pending,
  type Stream,
  type StreamRow,
  streamRows,
  TYPE_STREAM,
} from "../store/store.ts";
import { REMOVE_ROWS, SET_ROWS } from "../wal/effect_kinds.ts";
import { type KeyAccess, UNLOCKED_SCAN_MAX } from "./key_access.ts";
import { StreamEntryWriter } from "./stream_entry.ts";

/** The maximum WAL size of a text row, not counting group and consumer names. */
export const ROW_LOG_BYTES = 160;
const NO_BYTES = new Uint8Array(0);

export class StreamAccess {
  /** The stream that the last lookup found. */
  readonly stream: Stream;
  exists = false;
  /** The fields that XADD stores. */
  readonly content: StreamEntryWriter = new StreamEntryWriter();
  /** Whether this command has created the stream, which `end()` then links. */
  #isNew = false;
  /** The ID of the entry that this command has added, as text. Its fields are in `content`. */
  readonly #entryName = new Uint8Array(ID_BYTES_MAX);
  /** The length of that ID, or 0 if no entry was added. */
  #entryNameBytes = 0;
  /** The other rows that this command has changed, for the WAL. */
  #changed: StreamRow[] = [];
  /** The rows that this command has deleted, for the WAL. */
  #removed: StreamRow[] = [];

  constructor(readonly c: KeyAccess) {
    this.stream = c.store.createStream();
  }

  // ---- reading ----------------------------------------------------------------------------------

  /**
   * Looks up the key and counts a hit or a miss. Returns 0 if it is missing, and −1 after replying
   * WRONGTYPE.
   */
  find(keyIndex: number): number {
    const ref = this.c.findOfType(keyIndex, TYPE_STREAM);
    if (ref > 0) this.openFound();
    else this.exists = false;
    return ref;
  }

  /** Opens the stream at `c.ref`. */
  openFound(): void {
    this.exists = true;
    this.stream.open(this.c.shard, this.c.ref);
  }

  /**
   * Counts the entries in an inclusive range of IDs. Without the lock a large count is only a lower
   * bound.
   */
  countRange(first: StreamId, last: StreamId, countMax = Infinity): number {
    const scanMax = this.c.isLocked ? countMax : Math.min(countMax, UNLOCKED_SCAN_MAX + 1);
    return this.stream.countRange(first, last, scanMax);
  }

  /** Returns the consumer group that argument `index` names, or null. */
  group(index: number): Group | null {
    const { c, stream } = this;
    return this.exists ? stream.groups.find(c.bytes, c.argStart(index), c.argEnd(index)) : null;
  }

  // ---- changes; the shard is locked -------------------------------------------------------------

  /** Like `find()`, but counts no hit or miss. */
  findForWrite(keyIndex: number): number {
    const c = this.c, ref = c.findOfTypeForWrite(keyIndex, TYPE_STREAM);
    this.exists = ref > 0;
    this.#isNew = false;
    this.#entryNameBytes = 0;
    if (this.#changed.length > 0) this.#changed = [];
    if (this.#removed.length > 0) this.#removed = [];
    if (ref > 0) {
      // Handlers change the stream directly, at any point until `end()`.
      c.store.beginUnloggedChange();
      this.stream.openForWrite(c.shard, ref, c.shard.slot, c.batch.argHash[c.first + keyIndex]);
    }
    return ref;
  }

  /** Creates a stream for a missing key. */
  create(keyIndex: number, expiresAtMs: number = this.c.defaultExpiry(keyIndex)): boolean {
    this.c.store.beginUnloggedChange();
    const { c, stream } = this, key = c.key(keyIndex), shard = c.store.shardOf(key.hash);
    if (!stream.prepare(shard, key, expiresAtMs)) return this.requestMemory(0);
    this.exists = this.#isNew = true;
    return true;
  }

  /** Discards a new stream, and requests a retry once about `bytes` of memory have been freed. */
  requestMemory(bytes: number): false {
    if (this.#isNew) this.stream.discard();
    return this.c.requestMemory(bytes);
  }

  /** Records that an entry with the fields in `content` was added. */
  noteEntry(id: StreamId): void {
    if (this.c.effects !== null) this.#entryNameBytes = writeStreamId(id, this.#entryName, 0);
  }

  /** Records that the stream's metadata has changed. */
  noteMetadata(): void {
    if (this.c.effects !== null) this.#changed.push(streamRows.streamRow(this.stream));
  }

  /** Records that a group was created or has advanced. */
  noteGroup(group: Group): void {
    if (this.c.effects !== null) this.#changed.push(streamRows.groupRow(group));
  }

  /** Records that a consumer was created or seen. */
  noteConsumer(group: Group, consumer: Consumer): void {
    if (this.c.effects === null) return;
    this.#changed.push(streamRows.consumerRow(group.number, consumer));
  }

  /** Records that an entry was delivered to a consumer. */
  notePending(group: Group, pending: Pending): void {
    if (this.c.effects === null) return;
    this.#changed.push(streamRows.pendingRow(group.number, pending));
  }

  /** Records that the deduplication settings or counters have changed. */
  noteDedupState(state: DedupState): void {
    if (this.c.effects !== null) this.#changed.push(streamRows.dedupStateRow(state));
  }

  /** Records that a producer's message was remembered. */
  noteDedupRecord(record: DedupRecord): void {
    if (this.c.effects !== null) this.#changed.push(streamRows.dedupRecordRow(record));
  }

  /** Records that an entry is no longer pending. */
  noteAcknowledged(group: Group, id: StreamId): void {
    if (this.c.effects !== null) this.noteRemoved(streamRows.pendingName(group.number, id));
  }

  /** Records the deletion of one row, or of an inclusive range of rows. */
  noteRemoved(first: string, last = ""): void {
    if (this.c.effects === null) return;
    const bytes = last === "" ? NO_BYTES : latin1Bytes(last);
    this.#removed.push({ name: first, bytes, end: bytes.length });
  }

  /** Logs the noted changes, or a new stream in full. Call it once, after the last change. */
  end(keyIndex: number): void {
    const { c, stream } = this;
    if (this.#isNew) {
      this.#isNew = false;
      stream.link(c.key(keyIndex), c.accessClock);
      return c.logCreated(keyIndex, stream.shard, stream.slot, stream.ref);
    }
    c.noteChanged(stream.shard, stream.slot, stream.ref);
    if (c.effects !== null) {
      this.#log(keyIndex, SET_ROWS, this.#changed, this.#entryNameBytes);
      this.#log(keyIndex, REMOVE_ROWS, this.#removed, 0);
    }
    c.store.endUnloggedChange();
  }

  #log(keyIndex: number, kind: number, rows: readonly StreamRow[], nameBytes: number): void {
    const { c, content } = this, effects = c.effects!;
    const count = rows.length + (nameBytes === 0 ? 0 : 1);
    if (count === 0) return;
    effects.elements(kind, c.key(keyIndex), count);
    if (nameBytes > 0) effects.namedRow(this.#entryName, nameBytes, content.bytes, content.end);
    for (const { name, bytes, end } of rows) effects.streamRow(name, bytes, end);
  }

  /** Returns an upper bound on the WAL size of the stream at `c.ref`. Needs the lock. */
  logBytes(): number {
    const { c, stream } = this;
    stream.open(c.shard, c.ref);
    // Rows are logged as text, which is longer than their binary form in memory.
    return stream.rowBytes * 2 + ROW_LOG_BYTES;
  }

  /** Copies the stream that `c.findForWrite()` found to the key at argument `toIndex`. */
  putCopy(toIndex: number, expiresAtMs: number): boolean {
    this.c.store.beginUnloggedChange();
    const { c, stream } = this, from = c.shard, { ref } = c, bytes = this.logBytes();
    if (!c.hasLogSpace(bytes)) return false;
    const key = c.key(toIndex), shard = c.store.shardOf(key.hash);
    this.#isNew = false;
    if (!stream.prepareCopy(from, ref, shard, key, expiresAtMs)) return this.requestMemory(bytes);
    this.#isNew = true;
    this.end(toIndex);
    return true;
  }
}
