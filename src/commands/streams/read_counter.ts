// How many entries of a stream a group has read, and how many it has left: what XINFO calls `entries-read` and `lag`.
//
// As in Redis, a group counts what it reads as long as no entry behind it was deleted by name. Where it does not know, the number
// is estimated for the few IDs of which it is certain.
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

  /** Whether an entry from `id` on was deleted by name. */
  #isFragmented(id: StreamId): boolean {
    return this.#length > 0 && !this.#deleted.isZero && id.compare(this.#deleted) <= 0;
  }

  /** Whether entries that the group has not read may have been trimmed. */
  #isBehindFirst(id: StreamId): boolean {
    return id.compare(this.#first) < 0;
  }

  /** The group has read this entry, which comes after all that it had. */
  pass(id: StreamId): void {
    const before = this.#lastRead;
    const isExact = this.entriesRead !== UNKNOWN_READ && !this.#isBehindFirst(before) &&
      !this.#isFragmented(before);
    if (isExact) this.entriesRead++;
    else if (this.#added > 0) this.entriesRead = this.#estimate(id);
    this.#lastRead = id;
  }

  /** The number of entries that it has not read, or null if that is unknown. */
  get lag(): number | null {
    const { group: { lastId } } = this;
    if (this.#added === 0 || this.#length === 0) return 0;
    if (this.#isBehindFirst(lastId) && this.#isBehindFirst(this.#deleted)) return this.#length;
    if (this.entriesRead !== UNKNOWN_READ && !this.#isFragmented(lastId)) {
      return this.#added - this.entriesRead;
    }
    const read = this.#estimate(lastId);
    return read === UNKNOWN_READ ? null : this.#added - read;
  }

  /** How many entries were ever added up to an ID. */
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
