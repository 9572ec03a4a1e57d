// What a worker remembers of thousands of tables.
import assert from "node:assert/strict";
import { rowReadingOf } from "../../../src/commands/tables/row_reading.ts";
import { TableStore } from "../../../src/commands/tables/table_store.ts";
import { manifestBytes, NEW_MANIFEST } from "../../../src/table_format/manifest.ts";
import type { Schema } from "../../../src/table_format/schema.ts";
import { manifestKey } from "../../../src/table_format/table_keys.ts";
import { openStore } from "../../support/store/store_access.ts";

Deno.test("manifestOf() parses each of 5,000 manifests once, whatever other names are asked for", () => {
  const access = openStore();
  const tables = new TableStore(access.store, 0, 0);
  const names = Array.from({ length: 5000 }, (_, i) => `tenant${i}`);
  for (const name of names) assert.ok(access.put(manifestKey(name), manifestBytes(NEW_MANIFEST)));
  const parsed = names.map((name) => tables.manifestOf(name));
  for (let i = 0; i < 20_000; i++) assert.equal(tables.manifestOf(`unknown${i}`), null);
  assert.ok(names.every((name, i) => parsed[i] !== null && tables.manifestOf(name) === parsed[i]));
  access.put(manifestKey(names[0]), manifestBytes({ ...NEW_MANIFEST, keep: 7 }));
  assert.equal(tables.manifestOf(names[0])!.keep, 7);
});

Deno.test("rowReadingOf() is shared by schemas that differ only in how many nulls they have", () => {
  const schemaWith = (nullCount: number): Schema => ({
    keys: [{ name: "id", type: { name: "int64" }, nullCount: 0 }],
    columns: [{ name: "spend", type: { name: "float32" }, nullCount }],
  });
  assert.equal(rowReadingOf(schemaWith(5)), rowReadingOf(schemaWith(9)));
  assert.notEqual(rowReadingOf(schemaWith(0)), rowReadingOf(schemaWith(9)));
});
