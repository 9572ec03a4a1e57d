// The planning of a version's pages, and the directory that finds them.
import assert from "node:assert/strict";
import { PagePlanner } from "../../../src/cli/tables/page_planner.ts";
import { Partition } from "../../../src/cli/tables/partition.ts";
import { PARTITIONS, Shuffle } from "../../../src/cli/tables/shuffle.ts";
import {
  decodeDirectory,
  type Directory,
  encodeDirectory,
  isDirectory,
  PageDirectory,
  sliceOf,
  type StoredDirectory,
} from "../../../src/table_format/page_directory.ts";
import { hashOf, headerWordsOf } from "../../../src/table_format/page_format.ts";
import { RowLayout } from "../../../src/table_format/row_layout.ts";
import fc from "../../support/seeded_fast_check.ts";

const PAGE_BYTES_MAX = 4096 - 4;
const LAYOUT = new RowLayout({
  keys: [{ name: "id", type: { name: "string" }, nullCount: 0 }],
  columns: [],
});

function planOf(hashes: Int32Array, rowWords: number): Directory {
  using shuffle = new Shuffle();
  for (const [row, hash] of hashes.entries()) {
    const { words, start } = shuffle.add(hash, rowWords);
    words.i32.set([rowWords, 0x01010101 + row % 255, 0], start);
  }
  const rows = new Partition(shuffle, LAYOUT);
  const planner = new PagePlanner(shuffle);
  for (let partition = 0; partition < PARTITIONS; partition++) {
    rows.index(partition, null);
    planner.add(rows);
  }
  return planner.finish();
}

function placesOf(plan: Directory, hashes: Int32Array): Int32Array {
  const places = new Int32Array(hashes.length);
  new PageDirectory(plan).place(hashes, hashes.length, places);
  return places;
}

Deno.test("PagePlanner fills the pages, and overfills almost none", () => {
  for (const [rowWords, fillMin] of [[12, 0.97], [52, 0.93], [202, 0.75]]) {
    const hashes = new Int32Array(20_000).map((_, i) => hashOf(Int32Array.of(i), 0, 1, 7));
    const plan = planOf(hashes, rowWords);
    const pages = new Array<number>(plan.pageCount).fill(4 * headerWordsOf(plan.binBits));
    for (const place of placesOf(plan, hashes)) pages[place >> plan.binBits] += 4 * rowWords;
    assert.equal(pages.filter((bytes) => bytes > PAGE_BYTES_MAX).length, 0);
    const fill = pages.reduce((sum, bytes) => sum + bytes) / plan.pageCount / PAGE_BYTES_MAX;
    assert.ok(fill >= fillMin, `rows of ${rowWords} words fill ${fill}`);
  }
});

Deno.test("PageDirectory gives any hash a page, in the order of the hashes", () => {
  const hashes = fc.int32Array({ maxLength: 200, size: "max" });
  const holds = fc.property(hashes, fc.constantFrom(3, 300, 2000), hashes, (own, words, others) => {
    const plan = planOf(own, words);
    assert.ok(isDirectory(encodeDirectory(plan)));
    const asked = new Int32Array(Uint32Array.of(0, ...own, ...others, -1).sort());
    const places = placesOf(plan, asked);
    assert.deepEqual(places, places.toSorted());
    assert.equal(places[0], 0);
    assert.equal(places.at(-1), (plan.pageCount << plan.binBits) - 1);
  });
  fc.assert(holds, { numRuns: 60 });
});

Deno.test("PageDirectory finds a slice's page, however unequal the pages are", () => {
  const counts = fc.array(fc.constantFrom(1, 2, 64, 255), { minLength: 1, size: "large" });
  const holds = fc.property(counts, fc.int32Array({ size: "large" }), (counts, hashes) => {
    const pages = counts.flatMap((count, page) => new Array<number>(count).fill(page));
    const pageSlices = Uint8Array.from(counts).toBase64();
    const plan = { pageCount: counts.length, binBits: 0, sliceCount: pages.length, pageSlices };
    const expected = hashes.map((hash) => pages[Math.floor(sliceOf(hash, pages.length))]);
    assert.deepEqual(placesOf(decodeDirectory(plan), hashes), expected);
  });
  fc.assert(holds, { numRuns: 60 });
});

Deno.test("isDirectory() refuses slices that do not add up", () => {
  const withSlices = (...counts: number[]): StoredDirectory => ({
    pageCount: 2,
    binBits: 1,
    sliceCount: 128,
    pageSlices: Uint8Array.from(counts).toBase64(),
  });
  const verdicts = [[60, 68], [60, 69], [128, 0], [128]].map((it) =>
    isDirectory(withSlices(...it))
  );
  assert.deepEqual(verdicts, [true, false, false, false]);
});
