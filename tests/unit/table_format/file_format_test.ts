// A version's file: what is built is read back, and damage is an error.
import assert from "node:assert/strict";
import { joinBytes } from "../../../src/bytes/piecewise_bytes.ts";
import { runNow } from "../../../src/runtime/pacing.ts";
import { FileBuilder } from "../../../src/table_format/file_builder.ts";
import { fileBytesOf, type FileContents } from "../../../src/table_format/file_format.ts";
import {
  type ByteSource,
  PageScan,
  readDescription,
  readIndex,
} from "../../../src/table_format/file_reading.ts";
import { PageScheme } from "../../../src/table_format/page_format.ts";
import { TableError } from "../../../src/table_format/table_error.ts";
import fc from "../../support/seeded_fast_check.ts";

const CONTENTS: FileContents = {
  schema: { keys: [{ name: "id", type: { name: "int64" }, nullCount: 0 }], columns: [] },
  seed: "0123456789abcdef",
  rowCount: 7,
};
const PAGE_WORDS = fc.array(fc.constantFrom(0, 12, 1020, 1021, 70_000), { minLength: 1 });
const UNIT_BITS = fc.constantFrom(6, 12);

function pagesOf(wordCounts: readonly number[]): Uint8Array[] {
  const scheme = new PageScheme(CONTENTS.seed, wordCounts.length, 0);
  return wordCounts.map((count, page) => {
    const words = new Int32Array(scheme.headerWords + count).fill(page + 1);
    words[scheme.headerWords - 1] = words.length;
    scheme.seal(words, 0, page);
    return new Uint8Array(words.buffer);
  });
}

function build(pages: readonly (Uint8Array | null)[], unitBits: number): Uint8Array {
  const pageCount = pages.length;
  const firstSlices = new Int32Array(pageCount + 1).map((_, i) => 2 * i);
  const directory = { pageCount, binBits: 0, sliceCount: 2 * pageCount, firstSlices };
  const builder = new FileBuilder(directory, unitBits);
  const chunks: Uint8Array[] = [];
  for (const page of pages) {
    builder.add(page);
    if (builder.isFull) chunks.push(builder.take().bytes.slice());
  }
  for (const { bytes } of builder.finish(CONTENTS)) chunks.push(bytes.slice());
  return joinBytes(chunks);
}

function read(file: Uint8Array): (Uint8Array | null)[] {
  const source: ByteSource = {
    fileName: "file",
    bytes: file.length,
    *read(into, offset) {
      into.set(file.subarray(offset, offset + into.length));
      yield null;
    },
  };
  const footer = runNow(readDescription(source));
  assert.deepEqual([footer.schema, fileBytesOf(footer)], [CONTENTS.schema, file.length]);
  const scan = new PageScan(source, footer, runNow(readIndex(source, footer)));
  return Array.from({ length: footer.pageCount }, () => runNow(scan.next())?.slice() ?? null);
}

Deno.test("PageScan returns the pages that FileBuilder took, and null for a lost one", () => {
  const holds = fc.property(PAGE_WORDS, UNIT_BITS, fc.nat(20), (wordCounts, unitBits, lost) => {
    const pages = pagesOf(wordCounts).map((page, i) => i === lost ? null : page);
    assert.deepEqual(read(build(pages, unitBits)), pages);
  });
  fc.assert(holds, { numRuns: 30 });
});

Deno.test("a changed bit damages one page or the footer, and a cut file is refused", () => {
  const pages = pagesOf([12, 0, 30]);
  const file = build(pages, 6);
  for (let at = 0; at < file.length; at++) {
    assert.throws(() => read(file.subarray(0, at)), TableError);
    try {
      const found = read(file.with(at, file[at] ^ 1 << at % 8));
      assert.ok(found.includes(null), `byte ${at}`);
      assert.deepEqual(found.with(found.indexOf(null), pages[found.indexOf(null)]), pages);
    } catch (error) {
      TableError.from(error);
    }
  }
});
