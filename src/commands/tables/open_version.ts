// One version of a table as a worker knows it: its layout, and where its pages were found last.
import { INTEGER_BYTES_MAX, writeInteger } from "../../bytes/number_format.ts";
import { readPieces } from "../../bytes/piecewise_bytes.ts";
import type { Work } from "../../runtime/pacing.ts";
import type { KeyRange, Store, StringValue } from "../../store/store.ts";
import type { Version } from "../../tables/manifest.ts";
import { BIN_BITS_MAX, FIRST_END, PageScheme } from "../../tables/page_format.ts";
import { RowLayout } from "../../tables/row_layout.ts";
import type { Schema } from "../../tables/schema.ts";
import { TableError } from "../../tables/table_error.ts";
import { pagePrefix } from "../../tables/table_keys.ts";
import { WordBuffer } from "../../tables/word_buffer.ts";
import { withString } from "./locked_string.ts";
import type { Selection } from "./selection.ts";

const PAGES_PER_STEP = 256;
export const HINT_WORDS = 3;

/** The header of the page that `readHeader()` has read last. */
export const HEADER: WordBuffer = WordBuffer.of(4 * (FIRST_END + 2 ** BIN_BITS_MAX));

export class OpenVersion {
  readonly id: string;
  readonly layout: RowLayout;
  readonly scheme: PageScheme;
  readonly prefix: string;
  /** For each page: the hash of its key, its record, and its shard's sequence when that was found. */
  readonly hints: Int32Array;
  /** For each page, its slot in the index, so that no name is formatted. */
  readonly slots: Int32Array;
  /** By the text of a call's options. */
  readonly selections = new Map<string, Selection>();
  readonly #name: WordBuffer;
  readonly #key: KeyRange;

  constructor(
    readonly store: Store,
    readonly database: number,
    readonly name: string,
    { id, pageCount }: Pick<Version, "id" | "pageCount">,
    readonly schema: Schema,
  ) {
    this.id = id;
    this.layout = new RowLayout(schema);
    this.scheme = new PageScheme(id, pageCount, schema.binBits);
    this.prefix = pagePrefix(name, id);
    this.hints = new Int32Array(HINT_WORDS * pageCount);
    this.slots = new Int32Array(pageCount);
    this.#name = WordBuffer.of(this.prefix.length + INTEGER_BYTES_MAX);
    new TextEncoder().encodeInto(this.prefix, this.#name.u8);
    this.#key = { hash: 0, database, view: this.#name.view, start: 0, end: 0, slotHint: 0 };
  }

  /** Returns a page's key, which is valid until the next call. */
  keyOf(page: number): KeyRange {
    const key = this.#key;
    key.end = writeInteger(this.#name.u8, this.prefix.length, page);
    key.hash = this.store.hash(key.view, 0, key.end, this.database);
    return key;
  }

  /** Copies a page's header to `HEADER`. Returns whether the page exists and that is intact. */
  readHeader(value: StringValue | null, page: number): value is StringValue {
    const bytes = 4 * this.scheme.headerWords;
    if (value === null || value.lengthBytes < bytes) return false;
    readPieces(value, 0, bytes, HEADER.u8);
    return this.scheme.isIntact(HEADER.i32, 0, value.lengthBytes >> 2, page);
  }

  /** Returns the number of pages that are missing, or whose header is wrong. */
  *countBadPages(nowMs: number): Work<number> {
    let count = 0;
    for (let page = 0; page < this.scheme.pageCount; page++) {
      const isIntact = (value: StringValue | null): boolean => this.readHeader(value, page);
      if (!withString(this.store, this.keyOf(page), nowMs, isIntact)) count++;
      if ((page + 1) % PAGES_PER_STEP === 0) yield null;
    }
    return count;
  }

  pageError(page: number, exists: boolean): TableError {
    const state = exists ? "damaged" : "missing";
    return new TableError(
      `the table '${this.name}' is incomplete: its page ${this.prefix}${page} is ${state}`,
    );
  }
}
