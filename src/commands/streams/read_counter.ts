// A consumer group's `entries-read` and `lag`, as XINFO reports them.
//
// As in Redis, the count is exact as long as no unread entry has been deleted with XDEL. Otherwise
// it can be derived only for a few IDs, such as the stream's first and last.
import { StreamId } from "../../bytes/stream_id.ts";
import { type Group, type Stream, UNKNOWN_READ } from "../../store/store.ts";

export class ReadCounter {
  entriesRead: number;
  #lastRead: StreamId;
  readonly #length: number;
  readonly #entriesAdded: number;
  readonly #lastId = new StreamId();
  readonly #firstId = new StreamId();
  readonly #maxDeletedId = new StreamId();

  constructor(stream: Stream, readonly group: Group) {
    this.entriesRead = group.entriesRead;
    this.#lastRead = group.lastId;
    this.#length = stream.length;
    this.#entriesAdded = stream.entriesAdded;
    stream.readLastId(this.#lastId);
    stream.readMaxDeletedId(this.#maxDeletedId);
    if (this.#length > 0 && stream.seek(ZERO_ID)) this.#firstId.copy(stream.id);
  }

  /** Whether an entry at or after `id` may have been deleted with XDEL or one of its variants. */
  #hasDeletionsFrom(id: StreamId): boolean {
    return this.#length > 0 && !this.#maxDeletedId.isZero && id.compare(this.#maxDeletedId) <= 0;
  }

  /** Whether `id` precedes the first entry, so that unread entries may have been trimmed. */
  #isBeforeFirst(id: StreamId): boolean {
    return id.compare(this.#firstId) < 0;
  }

  /** Advances the counter over `id`, the next entry that the group reads. */
  advance(id: StreamId): void {
    const before = this.#lastRead;
    const isExact = this.entriesRead !== UNKNOWN_READ && !this.#isBeforeFirst(before) &&
      !this.#hasDeletionsFrom(before);
    if (isExact) this.entriesRead++;
    else if (this.#entriesAdded > 0) this.entriesRead = this.#estimate(id);
    this.#lastRead = id;
  }

  /** The number of unread entries, or null if it is unknown. */
  get lag(): number | null {
    const { group: { lastId } } = this;
    if (this.#entriesAdded === 0 || this.#length === 0) return 0;
    if (this.#isBeforeFirst(lastId) && this.#isBeforeFirst(this.#maxDeletedId)) return this.#length;
    if (this.entriesRead !== UNKNOWN_READ && !this.#hasDeletionsFrom(lastId)) {
      return this.#entriesAdded - this.entriesRead;
    }
    const read = this.#estimate(lastId);
    return read === UNKNOWN_READ ? null : this.#entriesAdded - read;
  }

  /** Returns how many entries were ever added up to and including `id`, or UNKNOWN_READ. */
  #estimate(id: StreamId): number {
    const added = this.#entriesAdded, length = this.#length, deleted = this.#maxDeletedId;
    if (added === 0) return 0;
    const toLast = id.compare(this.#lastId);
    if (length === 0 && toLast <= 0) return added;
    if (!id.isZero && id.compare(deleted) < 0) return UNKNOWN_READ;
    if (toLast === 0) return added;
    if (toLast > 0) return UNKNOWN_READ;
    if (!deleted.isZero && deleted.compare(this.#firstId) >= 0) return UNKNOWN_READ;
    const toFirst = id.compare(this.#firstId);
    if (toFirst > 0) return UNKNOWN_READ;
    return toFirst < 0 ? added - length : added - length + 1;
  }
}

const ZERO_ID = new StreamId();
