// Reads of a table's page that another worker rewrites meanwhile.
import assert from "node:assert/strict";
import { FOUND, MISSING } from "../../../src/commands/context/matrix_reply.ts";
import { CopyPlan } from "../../../src/commands/tables/copy_plan.ts";
import { GatheredRows } from "../../../src/commands/tables/gathered_rows.ts";
import { KeyWords } from "../../../src/commands/tables/key_words.ts";
import { gatherRows } from "../../../src/commands/tables/page_reader.ts";
import { PageSet } from "../../../src/commands/tables/page_set.ts";
import { openStore } from "../../support/store/store_access.ts";

const SHAPE = { rowWords: 3, headWords: 0, cellWords: 1 };
const PLAN = { id: "0123456789abcdef", pageCount: 1, binBits: 0, ...SHAPE };

/**
 * Returns the cell of an ID, or null if it has no row. The page changes after the row has been located.
 * Each row's cell is a hundred times its ID.
 */
function readWhileRewriting(id: number, before: number[], after: number[]): number | null {
  const access = openStore();
  const pages = new PageSet(access.store, 0, "users", PLAN);
  const store = (ids: number[]): void => {
    const words = Int32Array.of(
      0,
      0,
      3 + 3 * ids.length,
      ...ids.flatMap((it) => [it, 0, 100 * it]),
    );
    pages.scheme.seal(words, 0, 0);
    assert.ok(access.put(`${pages.prefix}0`, new Uint8Array(words.buffer)));
  };
  store(before);
  const keys = KeyWords.fromPayload([Int32Array.of(0, 2), Int32Array.of(id, 0), Int32Array.of(0)]);
  const rows = new GatheredRows();
  rows.copyCells = (...args) => {
    store(after);
    GatheredRows.prototype.copyCells.apply(rows, args);
  };
  rows.begin(new CopyPlan(1, Int32Array.of(0, 1), new Int32Array(0), Int32Array.of(0)), SHAPE, 1);
  assert.equal(gatherRows(pages, keys, rows, 0), 1);
  assert.ok([FOUND, MISSING].includes(rows.found[0]));
  return rows.found[0] === FOUND ? rows.cells.i32[0] : null;
}

Deno.test("gatherRows() reads a row again if its page has changed", () => {
  assert.equal(readWhileRewriting(2, [1, 2], [2, 1]), 200);
  assert.equal(readWhileRewriting(2, [1, 2], [1, 3]), null);
});

Deno.test("gatherRows() reports no row as missing from a page that has changed", () => {
  assert.equal(readWhileRewriting(2, [1, 3], [1, 2]), 200);
});
