// The cursors of an index. They are in its shared memory, because any worker may receive the next
// read. They count toward the budget of queries and not toward `maxmemory`, so they evict nothing.
//
//   cursor   next cursor · id · page count · page size | expiry time · idle time (float64)
//            | position · length · language | lines
//
// A cursor is a run of pages. Its lines are Latin-1 text, and the first describes the others.
import { Buffer } from "node:buffer";
import { latin1 } from "../bytes/latin1.ts";
import { SEARCH_CURSORS_MAX } from "../limits.ts";
import { isStepOver, type Work } from "../runtime/pacing.ts";
import { SearchError } from "./definition.ts";
import { PAGE_BYTES, PAGE_WORDS, SLOT } from "./memory/index_memory.ts";
import type { SearchIndex } from "./search_index.ts";
import { LANGUAGES } from "./text/word_forms.ts";

const NEXT_AT = 0, ID_AT = 1, PAGES_AT = 2, PAGE_ROWS_AT = 3, EXPIRY_AT = 4, IDLE_MS_AT = 6;
const POSITION_AT = 8, LENGTH_AT = 9, LANGUAGE_AT = 10, LINES_AT = 11;
/** About this many bytes are copied each time the lock is held. */
const BLOCK_BYTES = 32_768;
const LINE_FEED = 10;
const NOT_FOUND = "Cursor not found";

export interface CursorOptions {
  readonly pageRows: number;
  readonly idleMs: number;
  /** The query's LANGUAGE, whose stemmer a worker must load before it reads a page. */
  readonly language?: string | undefined;
}

/** A cursor's state at the start of a read. Positions are byte offsets in its lines. */
export interface CursorState {
  readonly id: number;
  readonly pageRows: number;
  readonly position: number;
  readonly length: number;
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

  /**
   * Stores a cursor that is positioned at its second line, and returns its id. `bytesMax` limits
   * the total size of all cursors of the server.
   */
  *create(
    lines: readonly string[],
    options: CursorOptions,
    bytesMax: number,
    nowMs: () => number,
  ): Work<number> {
    const words = this.#words, length = lines.reduce((sum, line) => sum + line.length + 1, 0);
    const id = (crypto.getRandomValues(new Uint32Array(1))[0] >>> 1) || 1;
    this.expire(nowMs());
    this.#change(() => {
      const cursor = this.#allocate(length, bytesMax);
      words[cursor + ID_AT] = id;
      words[cursor + PAGE_ROWS_AT] = options.pageRows;
      words[cursor + POSITION_AT] = lines[0].length + 1;
      words[cursor + LENGTH_AT] = length;
      words[cursor + LANGUAGE_AT] = [...LANGUAGES].indexOf(options.language ?? "");
      this.#doubles[(cursor + IDLE_MS_AT) / 2] = options.idleMs;
      this.#doubles[(cursor + EXPIRY_AT) / 2] = Infinity;
    });
    let isComplete = false;
    try {
      for (let at = 0, position = 0; at < lines.length;) {
        let block = "";
        while (at < lines.length && block.length < BLOCK_BYTES) block += `${lines[at++]}\n`;
        const bytes = Buffer.from(block, "latin1");
        this.#change(() => this.#linesOf(id).set(bytes, position));
        position += bytes.length;
        if (isStepOver()) yield null;
      }
      this.#change(() => this.#touch(this.#find(id), nowMs()));
      isComplete = true;
      return id;
    } finally {
      if (!isComplete) this.index.write(() => this.#free(this.#linkTo(id)));
    }
  }

  /** Starts a read, which restarts the idle time. */
  open(id: number, nowMs: number): CursorState {
    const words = this.#words;
    this.expire(nowMs);
    return this.#change(() => {
      const cursor = this.#find(id);
      this.#touch(cursor, nowMs);
      return {
        id,
        pageRows: words[cursor + PAGE_ROWS_AT],
        position: words[cursor + POSITION_AT],
        length: words[cursor + LENGTH_AT],
      };
    });
  }

  /** Returns the cursor's language, or undefined if it uses that of the index or does not exist. */
  languageOf(id: number): string | undefined {
    if (!this.index.isUsable) return undefined;
    return this.index.read(() => {
      const link = this.#linkTo(id);
      return link === 0 ? undefined : [...LANGUAGES][this.#words[this.#words[link] + LANGUAGE_AT]];
    });
  }

  /** Yields the cursor's lines from `position` on. */
  *lines({ id, length }: CursorState, position: number): Generator<string, void> {
    while (position < length) {
      const block = this.index.read(() => {
        const all = this.#linesOf(id);
        const end = all.indexOf(LINE_FEED, Math.min(length - 1, position + BLOCK_BYTES));
        return all.slice(position, end);
      });
      position += block.length + 1;
      yield* latin1(block).split("\n");
    }
  }

  /** Ends a read. Returns the id, or 0 if the cursor has reached its end and is deleted. */
  advance(from: CursorState, position: number, pageRows: number, nowMs: number): number {
    const words = this.#words, { id } = from;
    return this.#change(() => {
      const cursor = this.#find(id);
      if (words[cursor + POSITION_AT] !== from.position) {
        throw new SearchError("ERR another client has read the cursor meanwhile");
      }
      if (position === from.length) return this.#free(this.#linkTo(id)), 0;
      words[cursor + POSITION_AT] = position;
      words[cursor + PAGE_ROWS_AT] = pageRows;
      this.#touch(cursor, nowMs);
      return id;
    });
  }

  delete(id: number): void {
    this.#change(() => (this.#find(id), this.#free(this.#linkTo(id))));
  }

  expire(nowMs: number): void {
    const words = this.#words;
    this.index.write(() => {
      for (let link = this.#head; words[link] !== 0;) {
        if (this.#doubles[(words[link] + EXPIRY_AT) / 2] <= nowMs) this.#free(link);
        else link = words[link] + NEXT_AT;
      }
    });
  }

  /** Runs `change` under the write lock. */
  #change<Result>(change: () => Result): Result {
    const results: Result[] = [];
    this.index.write(() => results.push(change()));
    if (results.length === 0) throw new SearchError(NOT_FOUND);
    return results[0];
  }

  #allocate(lineBytes: number, bytesMax: number): number {
    const words = this.#words, { memory, slot } = this.index;
    if (words[slot + SLOT.cursorCount] >= SEARCH_CURSORS_MAX) {
      throw new SearchError("ERR Too many cursors allocated for index");
    }
    const pages = Math.ceil((LINES_AT * 4 + lineBytes) / PAGE_BYTES);
    // Leave most of the address space to the indexes, whatever the budget is.
    const limitBytes = Math.floor(Math.min(bytesMax, memory.buffer.byteLength / 8));
    const fits = (memory.cursorPages + pages) * PAGE_BYTES <= limitBytes;
    const cursor = fits ? memory.takePages(pages, slot) * PAGE_WORDS : 0;
    if (cursor === 0) {
      throw new SearchError(
        `TOOLARGE the cursors would take more than ${limitBytes} bytes (search-query-memory): ` +
          "ask for fewer rows, or read or delete other cursors",
      );
    }
    words[cursor + NEXT_AT] = words[this.#head];
    words[cursor + PAGES_AT] = pages;
    words[this.#head] = cursor;
    words[slot + SLOT.cursorPages] += pages;
    words[slot + SLOT.cursorCount]++;
    return cursor;
  }

  #touch(cursor: number, nowMs: number): void {
    this.#doubles[(cursor + EXPIRY_AT) / 2] = nowMs + this.#doubles[(cursor + IDLE_MS_AT) / 2];
  }

  #linesOf(id: number): Uint8Array {
    const cursor = this.#find(id);
    return this.index.memory.bytesAt(cursor + LINES_AT, this.#words[cursor + LENGTH_AT]);
  }

  #find(id: number): number {
    const link = this.#linkTo(id);
    if (link === 0) throw new SearchError(NOT_FOUND);
    return this.#words[link];
  }

  /** Returns the address of the list link that points to the cursor with this id, or 0. */
  #linkTo(id: number): number {
    const words = this.#words;
    for (let link = this.#head; words[link] !== 0; link = words[link] + NEXT_AT) {
      if (words[words[link] + ID_AT] === id) return link;
    }
    return 0;
  }

  #free(link: number): void {
    if (link === 0) return;
    const words = this.#words, { memory, slot } = this.index;
    const cursor = words[link], pages = words[cursor + PAGES_AT];
    words[link] = words[cursor + NEXT_AT];
    words[slot + SLOT.cursorPages] -= pages;
    words[slot + SLOT.cursorCount]--;
    memory.releasePages(slot, cursor / PAGE_WORDS, pages);
  }
}
