// A cursor over the entries of a stream, with which DUMP and RESTORE allocate nothing per entry.
import { pooledCopy } from "../bytes/pooled_arrays.ts";
import { StreamId } from "../bytes/stream_id.ts";

export interface StreamEntry {
  readonly id: StreamId;
  /** Alternating fields and values. */
  readonly strings: readonly Uint8Array[];
}

/** The field or value `bytes[start..end)`. */
export interface EntryString {
  bytes: Uint8Array;
  start: number;
  end: number;
}

export abstract class EntryCursor implements Iterable<StreamEntry> {
  /** The current entry's ID. Its alternating fields and values are the first `stringCount` strings. */
  readonly id: StreamId = new StreamId();
  readonly strings: EntryString[] = [];
  stringCount = 0;

  abstract rewind(): void;

  /** Advances to the next entry. Returns false at the end. */
  abstract next(): boolean;

  /** The total length of the current entry's strings. */
  get stringBytes(): number {
    let bytes = 0;
    for (let i = 0; i < this.stringCount; i++) bytes += this.strings[i].end - this.strings[i].start;
    return bytes;
  }

  /** Rewinds, and yields a copy of each entry. */
  *[Symbol.iterator](): Generator<StreamEntry, void> {
    for (this.rewind(); this.next();) {
      const strings = this.strings.slice(0, this.stringCount).map(({ bytes, start, end }) =>
        pooledCopy(bytes, start, end)
      );
      yield { id: this.id.clone(), strings };
    }
  }
}

/** A cursor over an array of entries. */
export class ListedEntries extends EntryCursor {
  #at = 0;

  constructor(readonly entries: readonly StreamEntry[]) {
    super();
  }

  rewind(): void {
    this.#at = 0;
  }

  next(): boolean {
    if (this.#at === this.entries.length) return false;
    const { id, strings } = this.entries[this.#at++];
    this.id.copy(id);
    this.stringCount = strings.length;
    strings.forEach((bytes, i) => this.strings[i] = { bytes, start: 0, end: bytes.length });
    return true;
  }
}
