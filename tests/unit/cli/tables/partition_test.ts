// The index of a partition's keys.
import assert from "node:assert/strict";
import { Partition } from "../../../../src/cli/tables/partition.ts";
import { Shuffle } from "../../../../src/cli/tables/shuffle.ts";
import { ABSENT } from "../../../../src/table_format/page_format.ts";
import { RowLayout } from "../../../../src/table_format/row_layout.ts";

const HASH = 7;

Deno.test("Partition tells keys with one hash apart, and counts a repeated key once", () => {
  using shuffle = new Shuffle();
  for (const key of [[1, 0], [1, 1], [2, 0], [1, 1]]) {
    const { words, start } = shuffle.add(HASH, key.length);
    words.i32.set(key, start);
  }
  const keys = [{ name: "id", type: { name: "int64" }, nullCount: 0 }] as const;
  const rows = new Partition(shuffle, new RowLayout({ keys, columns: [] }));
  assert.throws(() => rows.index(0, "is repeated"), /the key "4294967297" is repeated/);
  rows.index(0, null);
  const found = [[1, 0], [1, 1], [2, 0], [2, 1]].map((key) =>
    rows.find(Int32Array.from(key), 0, HASH)
  );
  assert.deepEqual([found, rows.keyCount], [[0, 1, 2, ABSENT], 3]);
});
