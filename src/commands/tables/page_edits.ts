// Removes rows from copies of this node's pages, and then writes those back in place.
import { fillPieces } from "../../bytes/piecewise_bytes.ts";
import { ABSENT, findRow, FIRST_END } from "../../tables/page_format.ts";
import { WordBuffer } from "../../tables/word_buffer.ts";
import type { CommandContext } from "../context/context.ts";
import type { KeyWords } from "./key_words.ts";
import type { PageSet } from "./page_set.ts";
import { MANIFEST_LOG_BYTES, withKey } from "./table_changes.ts";
import type { TableStore } from "./table_store.ts";

/** The WAL's space for the change of a page, beyond its bytes. */
const PAGE_LOG_BYTES = 512;

export class PageEdits {
  /** By their keys. */
  readonly #pages = new Map<string, WordBuffer>();
  readonly #changed = new Map<string, Uint8Array>();

  constructor(readonly tables: TableStore) {}

  get isEmpty(): boolean {
    return this.#changed.size === 0;
  }

  /** Returns whether the row of a key existed. Throws if its page is missing or damaged. */
  remove(pages: PageSet, { words, starts, places }: KeyWords, row: number): boolean {
    const { scheme, shape } = pages;
    const place = places[row];
    const number = place >> scheme.binBits;
    const bin = place & scheme.binMask;
    const key = pages.prefix + number;
    const { i32, u8 } = this.#pages.getOrInsertComputed(key, () => {
      const bytes = this.tables.copyOf(key);
      if (bytes === null) throw pages.pageError(number, false);
      return new WordBuffer(bytes);
    });
    const start = scheme.binStart(i32, 0, bin);
    const end = i32[FIRST_END + bin];
    const isIntact = scheme.isIntact(i32, 0, i32.length, number) && start >= scheme.headerWords &&
      start <= end && end <= i32[scheme.headerWords - 1];
    const at = isIntact
      ? findRow(shape, i32, start, end, words.i32, starts[row], starts[row + 1])
      : NaN;
    if (at === ABSENT) return false;
    if (!(at >= 0)) throw pages.pageError(number, true);
    scheme.removeRow(shape, i32, bin, at);
    scheme.seal(i32, 0, number);
    this.#changed.set(key, u8);
    return true;
  }

  /** Does whatever may ask for a retry, and leaves room for a manifest. Returns false as `c` does. */
  prepare(c: CommandContext): boolean {
    const changed = [...this.#changed];
    const logBytes = changed.reduce((sum, [, { length }]) => sum + length + PAGE_LOG_BYTES, 0);
    return c.hasLogSpace(logBytes + MANIFEST_LOG_BYTES) &&
      changed.every(([key, page]) => withKey(c, key, () => openPage(c, page)));
  }

  write(c: CommandContext): void {
    for (const [key, page] of this.#changed) {
      withKey(c, key, () => {
        openPage(c, page);
        fillPieces(c.value, 0, page, 0, page.length);
        c.string.changed(1, 0, page.length);
        c.notify("setrange", 1);
      });
    }
  }
}

function openPage(c: CommandContext, { length }: Uint8Array): boolean {
  c.findForWrite(1);
  return c.string.openString(1, 0, length);
}
