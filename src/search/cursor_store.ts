// The cursors of an index. Their rows are in its shared memory, because any worker may receive the
// next read.
//
//   cursor   next cursor · id · first chunk · rows already read from it
//            | expiry time · idle time (float64) | page size
//   chunk    next chunk · length | JSON array of rows
import { SEARCH_CURSORS_MAX } from "../limits.ts";
import { SearchError } from "./definition.ts";
import { IndexOverflow } from "./memory/index_heap.ts";
import { SLOT } from "./memory/index_memory.ts";
import { isStepOver, type Work } from "../runtime/pacing.ts";
import type { SearchIndex } from "./search_index.ts";

const NEXT = 0, ID = 1, CHUNKS = 2, OFFSET = 3, EXPIRES_AT_MS = 4, IDLE_MS = 6, PAGE_ROWS = 8;
const CURSOR_WORDS = 9, LENGTH = 1, TEXT = 2;
const ROWS_PER_CHUNK = 100;
const NOT_FOUND = "Cursor not found";
const encoder = new TextEncoder(), decoder = new TextDecoder();

export interface CursorOptions {
  readonly pageRows: number;
  readonly idleMs: number;
}

export interface CursorPage<Row> {
  readonly rows: Row[];
  /** 0 after the last page. */
  readonly id: number;
}

export class CursorStore {
  readonly #words: Int32Array;
  readonly #doubles: Float64Array;
  readonly #head: number;

  constructor(readonly index: SearchIndex) {
    this.#words = index.memory.words;
    this.#doubles = index.memory.doubles;
    this.#head = index.slot + SLOT.cursors;
  }

  /** The index must be locked. */
  get count(): number {
    let count = 0;
    for (let at = this.#words[this.#head]; at !== 0; at = this.#words[at + NEXT]) count++;
    return count;
  }

  /** Stores rows, which must be JSON-serializable, and returns the cursor's id. */
  *create(rows: readonly unknown[], options: CursorOptions, nowMs: () => number): Work<number> {
    const words = this.#words, { heap, memory } = this.index;
    const id = (crypto.getRandomValues(new Uint32Array(1))[0] >>> 1) || 1;
    // A long idle time while the cursor is built, so that it expires only if it is abandoned.
    const building = { ...options, idleMs: Math.max(options.idleMs, 60_000) };
    this.#change(() => {
      if (this.count >= SEARCH_CURSORS_MAX) {
        throw new SearchError("ERR Too many cursors allocated for index");
      }
      const cursor = heap.allocate(CURSOR_WORDS);
      words.set([words[this.#head], id, 0, 0], cursor);
      words[this.#head] = cursor;
      this.#touch(cursor, building, nowMs());
    }, id);
    for (let chunk = Math.ceil(rows.length / ROWS_PER_CHUNK) - 1; chunk >= 0; chunk--) {
      const part = rows.slice(chunk * ROWS_PER_CHUNK, (chunk + 1) * ROWS_PER_CHUNK);
      const text = encoder.encode(JSON.stringify(part));
      this.#change(() => {
        const cursor = words[this.#linkTo(id)],
          address = heap.allocate(TEXT + (text.length + 3 >> 2));
        words.set([words[cursor + CHUNKS], text.length], address);
        memory.bytesAt(address + TEXT, text.length).set(text);
        words[cursor + CHUNKS] = address;
      }, id);
      if (isStepOver()) yield null;
    }
    this.#change(() => this.#touch(words[this.#linkTo(id)], options, nowMs()), id);
    return id;
  }

  /** `count` is 0 for the cursor's own page size. */
  *read<Row>(id: number, count: number, nowMs: number): Work<CursorPage<Row>> {
    const words = this.#words, { heap, memory } = this.index, rows: Row[] = [];
    this.expire(nowMs);
    for (let isLast = false;;) {
      this.#change(() => {
        const link = this.#linkTo(id), cursor = words[link], chunk = words[cursor + CHUNKS];
        count ||= words[cursor + PAGE_ROWS];
        this.#touch(
          cursor,
          { pageRows: count, idleMs: this.#doubles[(cursor + IDLE_MS) / 2] },
          nowMs,
        );
        if (chunk !== 0) {
          const text = memory.bytesAt(chunk + TEXT, words[chunk + LENGTH]).slice();
          const all: Row[] = JSON.parse(decoder.decode(text)), from = words[cursor + OFFSET];
          const end = words[cursor + OFFSET] = Math.min(all.length, from + count - rows.length);
          rows.push(...all.slice(from, end));
          if (end < all.length) return;
          words.set([words[chunk + NEXT], 0], cursor + CHUNKS);
          heap.free(chunk);
        }
        isLast = words[cursor + CHUNKS] === 0;
        if (isLast) this.#free(link);
      }, id);
      if (isLast || rows.length === count) return { rows, id: isLast ? 0 : id };
      if (isStepOver()) yield null;
    }
  }

  delete(id: number): void {
    this.#change(() => this.#free(this.#linkTo(id)), id);
  }

  expire(nowMs: number): void {
    const words = this.#words;
    this.index.write(() => {
      for (let link = this.#head; words[link] !== 0;) {
        if (this.#doubles[(words[link] + EXPIRES_AT_MS) / 2] <= nowMs) this.#free(link);
        else link = words[link] + NEXT;
      }
    });
  }

  /**
   * Runs `change` under the write lock. A cursor that does not fit is deleted, so that it cannot
   * make the index overflow.
   */
  #change(change: () => void, id: number): void {
    let isDone = false;
    this.index.write(() => {
      try {
        change();
        isDone = true;
      } catch (error) {
        if (!(error instanceof IndexOverflow)) throw error;
        this.#free(this.#linkTo(id));
        throw new SearchError("OOM the cursor does not fit the memory reserved for search indexes");
      }
    });
    if (!isDone) throw new SearchError(NOT_FOUND);
  }

  #touch(cursor: number, { pageRows, idleMs }: CursorOptions, nowMs: number): void {
    this.#doubles[(cursor + EXPIRES_AT_MS) / 2] = nowMs + idleMs;
    this.#doubles[(cursor + IDLE_MS) / 2] = idleMs;
    this.#words[cursor + PAGE_ROWS] = pageRows;
  }

  #linkTo(id: number): number {
    const words = this.#words;
    for (let link = this.#head; words[link] !== 0; link = words[link] + NEXT) {
      if (words[words[link] + ID] === id) return link;
    }
    throw new SearchError(NOT_FOUND);
  }

  #free(link: number): void {
    const words = this.#words, { heap } = this.index, cursor = words[link];
    for (let chunk = words[cursor + CHUNKS], next; chunk !== 0; chunk = next) {
      next = words[chunk + NEXT];
      heap.free(chunk);
    }
    words[link] = words[cursor + NEXT];
    heap.free(cursor);
  }
}
