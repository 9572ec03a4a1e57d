// An index as one query sees it. The query releases the lock between steps, so writes continue
// meanwhile. Documents that are created after the query starts are invisible to it, so reused ids
// cannot confuse the query either.
import type { DocumentSource } from "../documents/document_source.ts";
import { CLUSTER_SLOT, HASH } from "../documents/document_view.ts";
import { SLOT } from "../memory/index_memory.ts";
import { isStepOver, type Work } from "../../runtime/pacing.ts";
import type { SearchIndex } from "../search_index.ts";
import type { Searches } from "../searches.ts";
import { Candidate } from "./candidate.ts";
import type { Matcher } from "./matchers.ts";
import type { QueryBudget } from "./query_budget.ts";
import type { Corpus } from "./scorers.ts";

/** If more than this fraction of the documents are candidates, a full scan is at least as fast. */
const LISTED_SHARE_MAX = 0.5;
const SORTED_IDS_MAX = 4096;

export class IndexSnapshot implements Corpus {
  readonly documentCount: number;
  readonly averageLength: number;
  readonly #document: Candidate;
  readonly #nowMs: number;

  /** `ownedSlots` has 1 for each hash slot whose keys count. Null means all. */
  constructor(
    readonly searches: Searches,
    readonly index: SearchIndex,
    readonly budget: QueryBudget,
    readonly ownedSlots: Uint8Array | null = null,
  ) {
    const { memory, slot } = index;
    const document = this.#document = new Candidate(memory);
    document.textFields = index.documents.textFields;
    const [count, totalLength] = index.read(() => {
      document.startSequence = memory.doubles[(slot + SLOT.sequence) / 2];
      return [index.documents.ids.liveCount, memory.doubles[(slot + SLOT.totalLength) / 2]];
    });
    this.documentCount = count;
    this.averageLength = totalLength / count || 1;
    this.#nowMs = searches.nowMs();
  }

  /**
   * Returns the document with this id, or null if it is gone or invisible to the query. The index
   * must be locked, and the result is valid until the next call.
   */
  open(id: number): Candidate | null {
    const record = id < 0 ? 0 : this.index.documents.ids.get(id);
    if (record === 0) return null;
    const document = this.#document.open(record);
    if (document.created > document.startSequence || document.expiresAtMs <= this.#nowMs) {
      return null;
    }
    return this.ownedSlots?.[document.words[record + CLUSTER_SLOT]] === 0 ? null : document;
  }

  /**
   * Whether an indexed hash field has expired. Only `load()` can tell if such a document matches.
   */
  isStale(document: Candidate): boolean {
    return document.fieldExpiresAtMs <= this.#nowMs;
  }

  /** Whether the document matches, or has an expired field. The index must be locked. */
  mayMatch(id: number, matcher: Matcher): boolean {
    const document = this.open(id);
    return document !== null && (this.isStale(document) || matcher.test(document));
  }

  /**
   * Calls `use` with a document's record and its stored value, with its shard and the index locked,
   * so that they agree. Returns null if the document is gone.
   */
  load<Result>(
    id: number,
    use: (document: Candidate, source: DocumentSource, key: Uint8Array) => Result | null,
  ): Result | null {
    const { index, searches } = this, { store } = searches;
    const found = index.read(() => {
      const document = this.open(id);
      if (document === null) return null;
      const { record, words } = document, isStale = this.isStale(document);
      return { key: index.documents.keys.keyOf(record), hash: words[record + HASH], isStale };
    });
    if (found === null) return null;
    const { key, hash, isStale } = found, shard = store.lockKeyRead(hash);
    try {
      const source = searches.open(index.database, key, hash);
      if (isStale) searches.current(index).update(key, hash, source);
      return source === null ? null : index.read(() => {
        const document = this.open(id);
        return document === null ? null : use(document, source, key);
      });
    } finally {
      store.unlockRead(shard);
    }
  }

  /**
   * Calls `visit` for each document that may match, in the order of ids, with the lock held. After
   * each step it releases the lock and runs `between`.
   */
  *scan<Yielded = null>(
    matcher: Matcher,
    visit: (document: Candidate) => void,
    between?: () => Generator<Yielded | null, void>,
  ): Generator<Yielded | null, void> {
    const { index } = this, ids = yield* this.#candidates(matcher);
    const end = ids?.length ?? index.read(() => index.documents.ids.size);
    for (let at = 0; at < end;) {
      index.read(() => {
        do {
          const document = this.open(ids === null ? at : ids[at]);
          if (document !== null) visit(document);
        } while (++at < end && (at % 16 !== 0 || !isStepOver()));
      });
      if (between !== undefined) yield* between();
      if (at < end) yield null;
    }
  }

  /** Counts the documents whose hash slots this shard group does not own. */
  *countForeign(): Work<number> {
    const { index, ownedSlots } = this, { ids } = index.documents, { words } = index.memory;
    const end = ownedSlots === null ? 0 : index.read(() => ids.size);
    let count = 0;
    for (let id = 0; id < end; yield null) {
      index.read(() => {
        do {
          const record = ids.get(id);
          if (record !== 0 && ownedSlots![words[record + CLUSTER_SLOT]] === 0) count++;
        } while (++id < end && (id % 256 !== 0 || !isStepOver()));
      });
    }
    return count;
  }

  /** Returns the matcher's distinct candidate ids in order, or null to scan all documents. */
  *#candidates(matcher: Matcher): Work<ArrayLike<number> | null> {
    if (matcher.estimate > Math.max(1, this.documentCount * LISTED_SHARE_MAX)) return null;
    // Charge 4 bytes per id for the lists, and 4 for their concatenation.
    this.budget.charge(matcher.estimate * 8);
    const lists: Int32Array[] = [];
    const size = this.index.read(() => {
      matcher.collect!((ids) => lists.push(new Int32Array(ids)));
      return this.index.documents.ids.size;
    });
    const count = lists.reduce((sum, { length }) => sum + length, 0), ids = new Int32Array(count);
    if (count <= SORTED_IDS_MAX) {
      lists.reduce((at, list) => (ids.set(list, at), at + list.length), 0);
      return ids.sort().filter((id, i) => id !== ids[i - 1]);
    }
    this.budget.charge(size);
    const isListed = new Uint8Array(size);
    for (const list of lists) for (let i = 0; i < list.length; i++) isListed[list[i]] = 1;
    if (isStepOver()) yield null;
    let distinct = 0;
    for (let id = 0; id < size; id++) if (isListed[id] === 1) ids[distinct++] = id;
    return ids.subarray(0, distinct);
  }
}
