// What commands do with streams: one object per context, `c.stream`, which speaks of arguments and of replies.
//
// A handler changes the store's stream by itself, notes which rows are other ones now, and ends with `end()`, which logs them. It
// takes no lock and reads no clock.
import { ID_BYTES_MAX, type StreamId, writeStreamId } from "../../bytes/stream_id.ts";
import {
  type Consumer,
  type Group,
  type Pending,
  type Stream,
  type StreamRow,
  streamRows,
  TYPE_STREAM,
} from "../../store/store.ts";
import { REMOVE_ROWS, SET_ROWS } from "../../wal/effect_kinds.ts";
import { type EntryAccess, UNLOCKED_WALK_MAX } from "../context/entry_access.ts";
import { ContentWriter } from "./entry_content.ts";

/** What the name and the value of a row of text take in the log, at most, beside names that clients gave. */
export const ROW_LOG_BYTES = 160;
const encoder = new TextEncoder();
const NO_BYTES = new Uint8Array(0);

export class StreamAccess {
  /** The one that was found last. */
  readonly stream: Stream;
  /** Whether the key holds one. */
  isThere = false;
  /** What XADD stores. */
  readonly content: ContentWriter = new ContentWriter();
  /** It was made by this command, and nothing refers to it before `end()`. */
  #isNew = false;
  /** Rows that are to be logged: the entry that is `content`, if its name has a length, others, and those that have gone. */
  readonly #entryName = new Uint8Array(ID_BYTES_MAX);
  #entryNameBytes = 0;
  #changed: StreamRow[] = [];
  #removed: StreamRow[] = [];

  constructor(readonly c: EntryAccess) {
    this.stream = c.store.createStream();
  }

  // ---- reading --------------------------------------------------------------------------------------

  /**
   * Looks the key at argument `keyIndex` up, and counts a hit or a miss: 0 if it is absent, −1 if it holds no stream, and then the
   * error is the reply.
   */
  find(keyIndex: number): number {
    const ref = this.c.findOfType(keyIndex, TYPE_STREAM);
    if (ref > 0) this.openFound();
    else this.isThere = false;
    return ref;
  }

  /** Opens the stream that the context has found, for reading. */
  openFound(): void {
    this.isThere = true;
    this.stream.open(this.c.shard, this.c.ref);
  }

  /** Entries from one ID to another, both within; without lock, of many only that there are many. */
  countRange(first: StreamId, last: StreamId, countMax = Infinity): number {
    const walkMax = this.c.isLocked ? countMax : Math.min(countMax, UNLOCKED_WALK_MAX + 1);
    return this.stream.countRange(first, last, walkMax);
  }

  /** The group that argument `index` names, of the stream that was found; null: there is none. */
  group(index: number): Group | null {
    const { c, stream } = this;
    return this.isThere ? stream.groups.find(c.bytes, c.argStart(index), c.argEnd(index)) : null;
  }

  // ---- changing; under the shard's lock -------------------------------------------------------------

  /** As `find()`, for a change; it counts nothing. */
  findForChange(keyIndex: number): number {
    const c = this.c, ref = c.findOfTypeForChange(keyIndex, TYPE_STREAM);
    this.isThere = ref > 0;
    this.#isNew = false;
    this.#entryNameBytes = 0;
    if (this.#changed.length > 0) this.#changed = [];
    if (this.#removed.length > 0) this.#removed = [];
    if (ref > 0) {
      // Handlers change the stream directly, at any point until `end()`.
      c.store.beginUnloggedChange();
      this.stream.openForChange(c.shard, ref, c.shard.slot, c.batch.argHash[c.first + keyIndex]);
    }
    return ref;
  }

  /** Makes a stream for an absent key. False: there is no memory, return without reply. */
  make(keyIndex: number, expiresAtMs: number = this.c.openExpiry(keyIndex)): boolean {
    this.c.store.beginUnloggedChange();
    const { c, stream } = this, key = c.key(keyIndex), shard = c.store.shardOf(key.hash);
    if (!stream.prepare(shard, key, expiresAtMs)) return this.wantMemory(0);
    this.isThere = this.#isNew = true;
    return true;
  }

  /** There is no memory for a change that takes about so many bytes. */
  wantMemory(bytes: number): false {
    if (this.#isNew) this.stream.discard();
    return this.c.wantMemory(bytes);
  }

  /** An entry is new, whose fields `content` has. */
  noteEntry(id: StreamId): void {
    if (this.c.effects !== null) this.#entryNameBytes = writeStreamId(id, this.#entryName, 0);
  }

  /** What is said of the stream as a whole has changed. */
  noteHead(): void {
    if (this.c.effects !== null) this.#changed.push(streamRows.streamRow(this.stream));
  }

  /** A group is new, or has read more. */
  noteGroup(group: Group): void {
    if (this.c.effects !== null) this.#changed.push(streamRows.groupRow(group));
  }

  /** A consumer is new. */
  noteConsumer(group: Group, consumer: Consumer): void {
    if (this.c.effects === null) return;
    this.#changed.push(streamRows.consumerRow(group.number, consumer));
  }

  /** An entry was given to a consumer. */
  notePending(group: Group, pending: Pending): void {
    if (this.c.effects === null) return;
    this.#changed.push(streamRows.pendingRow(group.number, pending));
  }

  /** An entry is not pending any more. */
  noteSettled(group: Group, id: StreamId): void {
    if (this.c.effects !== null) this.noteRemoved(streamRows.pendingName(group.number, id));
  }

  /** The rows from one to another have gone, or one alone. */
  noteRemoved(first: string, last = ""): void {
    if (this.c.effects === null) return;
    const bytes = last === "" ? NO_BYTES : encoder.encode(last);
    this.#removed.push({ name: first, bytes, end: bytes.length });
  }

  /** The stream is as it is to be: logs what was noted, or all of a new one. */
  end(keyIndex: number): void {
    const { c, stream } = this;
    if (this.#isNew) {
      this.#isNew = false;
      stream.link(c.key(keyIndex), c.accessClock);
      return c.logMade(keyIndex, stream.shard, stream.slot, stream.ref);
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

  /** What the stream that the context found takes in the log at most, as a whole; under the lock. */
  logBytes(): number {
    const { c, stream } = this;
    stream.open(c.shard, c.ref);
    // A row of text is longer there than in memory, where it takes a few words.
    return stream.rowBytes * 2 + ROW_LOG_BYTES;
  }

  /** Stores at argument `toIndex` a copy of what `c.findForChange()` found. False: no memory, return without reply. */
  putCopy(toIndex: number, expiresAtMs: number): boolean {
    this.c.store.beginUnloggedChange();
    const { c, stream } = this, from = c.shard, { ref } = c, bytes = this.logBytes();
    if (!c.hasLogRoom(bytes)) return false;
    const key = c.key(toIndex), shard = c.store.shardOf(key.hash);
    this.#isNew = false;
    if (!stream.prepareCopy(from, ref, shard, key, expiresAtMs)) return this.wantMemory(bytes);
    this.#isNew = true;
    this.end(toIndex);
    return true;
  }
}
