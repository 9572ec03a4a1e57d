// Turns a version whose schema and pages are strings into a file, for a restore or the migration.
//
// A page that is missing or damaged becomes a damaged page of the file, so its reads still fail.
import { joinBytes } from "../bytes/piecewise_bytes.ts";
import type { Work } from "../runtime/pacing.ts";
import { CHUNK_BYTES, FileBuilder, type FileChunk } from "./file_builder.ts";
import {
  BLOCK_UNIT_BITS,
  fileBytesOf,
  type FileDescription,
  PACKED_UNIT_BITS,
  unitBitsFor,
  unitsOf,
} from "./file_format.ts";
import type { Version } from "./manifest.ts";
import { decodeDirectory } from "./page_directory.ts";
import { PageScheme } from "./page_format.ts";
import { isNullCell, RowLayout } from "./row_layout.ts";
import { parseSchema, type Schema, type StringSchema } from "./schema.ts";
import { TableError } from "./table_error.ts";
import { WordBuffer } from "./word_buffer.ts";

/** Returns the string of the page with this number, or null if there is none. */
export type PageStrings = (number: number) => Uint8Array | null;

export class StringVersion {
  readonly schema: StringSchema;
  /** The pages that `describe()` has found missing or damaged. */
  damagedCount: number = 0;
  readonly #scheme: PageScheme;
  readonly #stringOf: PageStrings;
  /** The page that was read last, and the number of rows that were erased from it. */
  #page: WordBuffer = WordBuffer.of(0);
  #erasedCount: number = 0;

  /** Throws if the schema is missing or damaged. */
  constructor(readonly version: Version, schemaBytes: Uint8Array | null, stringOf: PageStrings) {
    const what = `the schema of version ${version.number}`;
    if (schemaBytes === null) throw new TableError(`${what} is missing`);
    this.schema = parseSchema(schemaBytes, what);
    if (this.schema.pageCount !== version.pageCount) throw new TableError(`${what} is damaged`);
    this.#scheme = new PageScheme(version.id, version.pageCount, this.schema.binBits);
    this.#stringOf = stringOf;
  }

  /** Returns a page's header and rows, which are valid until the next call, or null if it is damaged. */
  pageAt(number: number): Uint8Array | null {
    const { headerWords } = this.#scheme;
    const bytes = this.#stringOf(number);
    this.#erasedCount = 0;
    if (bytes === null) return null;
    this.#page = this.#page.withCapacity(bytes.length);
    const { u8, i32 } = this.#page;
    u8.set(bytes);
    const words = bytes.length >> 2;
    const end = i32[headerWords - 1];
    if (!this.#scheme.isIntact(i32, 0, words, number) || end < headerWords) return null;
    if (end < words) this.#erasedCount = i32[words - 1] >>> 0;
    return u8.subarray(0, 4 * end);
  }

  /** Reads all pages, and returns the description of their file. */
  *describe(): Work<FileDescription> {
    const { pageCount, binBits, sliceCount } = this.schema;
    let rowBytes = 0;
    let erasedCount = 0;
    let blockUnits = 0;
    let packedUnits = 0;
    this.damagedCount = 0;
    for (let number = 0; number < pageCount; number++) {
      const bytes = this.pageAt(number)?.length ?? 0;
      if (bytes === 0) this.damagedCount++;
      else rowBytes += bytes - 4 * this.#scheme.headerWords;
      erasedCount += this.#erasedCount;
      blockUnits += unitsOf(bytes, BLOCK_UNIT_BITS);
      packedUnits += unitsOf(bytes, PACKED_UNIT_BITS);
      yield null;
    }
    const rowCount = Math.max(0, this.version.rowCount - erasedCount);
    const unitBits = unitBitsFor(rowBytes, rowCount);
    const unitCount = unitBits === BLOCK_UNIT_BITS ? blockUnits : packedUnits;
    // An erasure from strings leaves the schema as it was loaded.
    const schema = erasedCount === 0 ? this.schema : yield* this.#recountNulls();
    const seed = this.version.id;
    return { schema, seed, rowCount, pageCount, binBits, sliceCount, unitBits, unitCount };
  }

  /** Yields the file in order. Each chunk is valid until the next. */
  *chunksOf(description: FileDescription): Generator<FileChunk> {
    const { schema, seed, rowCount, pageCount, unitBits } = description;
    const builder = new FileBuilder(decodeDirectory(this.schema), unitBits);
    for (let number = 0; number < pageCount; number++) {
      builder.add(this.pageAt(number));
      if (builder.isFull) yield builder.take();
    }
    const rest = builder.finish({ schema, seed, rowCount });
    if (fileBytesOf(description) > CHUNK_BYTES) return yield* rest;
    // A small file takes one write instead of four.
    yield { offset: 0, bytes: joinBytes(Array.from(rest, ({ bytes }) => bytes)) };
  }

  *#recountNulls(): Work<Schema> {
    const { schema } = this;
    const layout = new RowLayout(schema);
    const cells = layout.cells.filter(({ column }) => column.nullCount > 0);
    const counts = new Array<number>(cells.length).fill(0);
    for (let number = 0; cells.length > 0 && number < schema.pageCount; number++) {
      const end = (this.pageAt(number)?.length ?? 0) / 4;
      const page = this.#page;
      for (let row = this.#scheme.headerWords; row < end;) {
        const words = layout.rowWords || page.i32[row];
        if (words <= layout.headWords + layout.cellWords || words > end - row) break;
        const key = row + layout.headWords;
        const firstCell = key + layout.keyWordsAt(page, key);
        for (let i = 0; i < cells.length; i++) {
          if (isNullCell(page, firstCell, cells[i])) counts[i]++;
        }
        row += words;
      }
      yield null;
    }
    const countOf = new Map(cells.map(({ column }, i) => [column, counts[i]]));
    const columns = schema.columns.map((it) => ({ ...it, nullCount: countOf.get(it) ?? 0 }));
    return { ...schema, columns };
  }
}
