// TableInventory finds the tables of which a copy has only a part.
import assert from "node:assert/strict";
import { keyMatcher } from "../../../src/cli/transfer/file_source.ts";
import { TableInventory } from "../../../src/cli/transfer/table_inventory.ts";
import { manifestBytes, NEW_MANIFEST } from "../../../src/table_format/manifest.ts";
import { STRINGS_FORMAT } from "../../../src/table_format/stored_json.ts";
import { manifestKey, pagePrefix, schemaKey } from "../../../src/table_format/table_keys.ts";

const ID = "0123456789abcdef";
const VERSION = { number: 4, id: ID, loadedAtMs: 1, rowCount: 9, pageCount: 3, bytes: 99 };
const VALUE = manifestBytes({
  ...NEW_MANIFEST,
  format: STRINGS_FORMAT,
  served: 4,
  lastNumber: 4,
  versions: [{ ...VERSION, state: "served" }],
});
const MANIFEST = manifestKey("users");
const SCHEMA = schemaKey("users", ID);
const PAGES = [0, 1, 2].map((page) => pagePrefix("users", ID) + page);
const encoder = new TextEncoder();

function inventoryOf(keys: readonly string[], database: number = 0): TableInventory {
  const inventory = new TableInventory();
  for (const key of keys) inventory.add(database, encoder.encode(key), () => VALUE);
  return inventory;
}

function flawsOf(inventory: TableInventory, match: string | null = null): string {
  return inventory.partialTables(keyMatcher(match)).map(({ flaw }) => flaw).join();
}

Deno.test("partialTables() wants all keys that a manifest names, and a schema for each page", () => {
  const cases: [string[], RegExp][] = [
    [[MANIFEST, SCHEMA, ...PAGES, "other", "mayfly-table:own", `${PAGES[1]}00000000`], /^$/],
    [[SCHEMA, PAGES[1]], /^$/],
    [[MANIFEST, SCHEMA, PAGES[0], PAGES[0], PAGES[1]], /^lacks pages of version 4$/],
    [[MANIFEST, ...PAGES], /^lacks the schema of version 4$/],
    [[PAGES[2]], /^has keys mayfly-table:users:0123456789abcdef:\* of no version$/],
  ];
  for (const [keys, flaw] of cases) assert.match(flawsOf(inventoryOf(keys)), flaw, `${keys}`);
});

Deno.test("partialTables() misses no key that a pattern leaves out", () => {
  assert.equal(flawsOf(inventoryOf([PAGES[2]]), "*:2"), "");
  assert.equal(flawsOf(inventoryOf([MANIFEST, SCHEMA]), "*}"), "");
  assert.match(flawsOf(inventoryOf([MANIFEST, SCHEMA]), "mayfly-table:users:*"), /lacks pages/);
});

Deno.test("requireWhole() names the table and its database", () => {
  inventoryOf([MANIFEST, SCHEMA, ...PAGES], 2).requireWhole();
  const partial = inventoryOf([MANIFEST, SCHEMA], 2);
  assert.throws(() => partial.requireWhole(), /table 'users' in database 2 lacks pages/);
});
