// The loader packs the rows that it has stored before their schema existed.
import assert from "node:assert/strict";
import { EntryLoader } from "../../../src/persistence/entry_loader.ts";
import type { Store } from "../../../src/store/store.ts";
import { type RowWriter, wholeRow, writeRows } from "../../support/data/feature_rows.ts";
import { HISTORIES } from "../../support/data/row_histories.ts";
import { loadInto, snapshotOf } from "../../support/engine/engine_snapshots.ts";
import { startTable } from "../../support/engine/row_table.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";

/** Like the loader of a migration, it never learns that the last key has arrived. */
class EndlessLoader extends EntryLoader {
  override applyDeferred(): null {
    return null;
  }
}

async function loadTable(
  rowCount: number,
  write: RowWriter,
  Loader: typeof EntryLoader = EntryLoader,
): Promise<Store> {
  const { path, client } = startTable();
  await writeRows(client, rowCount, write);
  const { store } = startTable();
  loadInto(store, snapshotOf(path), Loader);
  assert.equal(checkInvariants(store).entries, rowCount);
  return store;
}

Deno.test("the first rows of a table are packed by the end of a load", async () => {
  for (const write of [wholeRow, HISTORIES["random order"]]) {
    assert.equal((await loadTable(300, write)).totals().packedRows, 300);
  }
});

Deno.test("the first rows of a table are packed while further ones arrive", async () => {
  const store = await loadTable(1500, HISTORIES["four jobs"], EndlessLoader);
  assert.equal(store.totals().packedRows, 1500);
});

Deno.test("a second attempt does not count a row again, and so creates no schema", async () => {
  const store = await loadTable(300, (n) => wholeRow(n, n % 100));
  assert.equal(store.totals().schemas, 0);
});
