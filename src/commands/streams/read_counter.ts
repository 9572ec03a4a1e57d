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
  readonly #added: number;
  readonly #last = new StreamId();
  readonly #first = new StreamId();
  readonly #deleted = new StreamId();

  constructor(stream: Stream, readonly group: Group) {
    this.entriesRead = group.entriesRead;
    this.#lastRead = group.lastId;
    this.#length = stream.length;
    this.#added = stream.entriesAdded;
    stream.readLastId(this.#last);
    stream.readMaxDeletedId(this.#deleted);
    if (this.#length > 0 && stream.seek(START)) this.#first.copy(stream.id);
  }

  /** Whether an entry at or after `id` may have been deleted with XDEL or one of its variants. */
  #hasDeletionsFrom(id: StreamId): boolean {
    return this.#length > 0 && !this.#deleted.isZero && id.compare(this.#deleted) <= 0;
  }

  /** Whether `id` precedes the first entry, so that unread entries may have been trimmed. */
  #isBeforeFirst(id: StreamId): boolean {
    return id.compare(this.#first) < 0;
  }

  /** Advances the counter over `id`, the next entry that the group reads. */
  advance(id: StreamId): void {
    const before = this.#lastRead;
    const isExact = this.entriesRead !== UNKNOWN_READ && !this.#isBeforeFirst(before) &&
      !this.#hasDeletionsFrom(before);
    if (isExact) this.entriesRead++;
    else if (this.#added > 0) this.entriesRead = this.#estimate(id);
    this.#lastRead = id;
  }

  /** The number of unread entries, or null if it is unknown. */
  get lag(): number | null {
    const { group: { lastId } } = this;
    if (this.#added === 0 || this.#length === 0) return 0;
    if (this.#isBeforeFirst(lastId) && this.#isBeforeFirst(this.#deleted)) return this.#length;
    if (this.entriesRead !== UNKNOWN_READ && !this.#hasDeletionsFrom(lastId)) {
      return this.#added - this.entriesRead;
    }
    const read = this.#estimate(lastId);
    return read === UNKNOWN_READ ? null : this.#added - read;
  }

  /** Returns how many entries were ever added up to and including `id`, or UNKNOWN_READ. */
  #estimate(id: StreamId): number {
    const added = this.#added, length = this.#length, deleted = this.#deleted;
    if (added === 0) return 0;
    const toLast = id.compare(this.#last);
    if (length === 0 && toLast <= 0) return added;
    if (!id.isZero && id.compare(deleted) < 0) return UNKNOWN_READ;
    if (toLast === 0) return added;
    if (toLast > 0) return UNKNOWN_READ;
    if (!deleted.isZero && deleted.compare(this.#first) >= 0) return UNKNOWN_READ;
    const toFirst = id.compare(this.#first);
    if (toFirst > 0) return UNKNOWN_READ;
    return toFirst < 0 ? added - length : added - length + 1;
  }
}

const START = new StreamId();
