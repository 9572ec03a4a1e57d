// TableInventory finds the tables of which a copy has only a part.
import assert from "node:assert/strict";
import { GroupTables } from "../../../src/cli/cluster/group_tables.ts";
import { keyMatcher } from "../../../src/cli/transfer/file_source.ts";
import { TableInventory } from "../../../src/cli/transfer/table_inventory.ts";
import { manifestBytes, NEW_MANIFEST } from "../../../src/tables/manifest.ts";
import { STRINGS_FORMAT } from "../../../src/tables/stored_json.ts";
import { manifestKey, pagePrefix, schemaKey } from "../../../src/tables/table_keys.ts";
import { EffectWriter } from "../../../src/wal/encoding/effect_writer.ts";
import { type Effect, put, writeEffect } from "../../support/engine/log_maker.ts";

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

Deno.test("an inventory follows deletions and flushes, and merges groups by database", () => {
  const whole = inventoryOf([MANIFEST, SCHEMA, ...PAGES], 2);
  whole.remove(0, encoder.encode(PAGES[0]));
  assert.equal(flawsOf(whole), "");
  whole.remove(2, encoder.encode(PAGES[0]));
  assert.throws(() => whole.requireWhole(), /table 'users' in database 2 lacks pages/);
  whole.merge(inventoryOf([PAGES[0]], 5), () => 2);
  whole.requireWhole();
  whole.remove(2, encoder.encode(SCHEMA));
  whole.flush(1);
  assert.match(flawsOf(whole), /schema/);
  whole.flush(-1);
  whole.requireWhole();
});

Deno.test("GroupTables follows the deletions, flushes and swaps in a group's backup", () => {
  const flawsWith = (...effects: Effect[]): string => {
    const writer = new EffectWriter(0);
    for (const effect of effects) writeEffect(writer, effect);
    const group = new GroupTables();
    group.apply(writer.bytes.subarray(0, writer.length));
    const cluster = inventoryOf([MANIFEST, SCHEMA]);
    group.addTo(cluster);
    return flawsOf(cluster);
  };
  const pagesIn = (database: number): Effect[] => PAGES.map((key) => put(key, "v", 0, database));
  const table = Uint8Array.from({ length: 16 }, (_, number) => number ^ 1);
  assert.equal(flawsWith(...pagesIn(0)), "");
  assert.equal(flawsWith({ kind: "databases", table }, ...pagesIn(1)), "");
  const losses: Effect[] = [
    { kind: "remove", database: 0, key: PAGES[1] },
    { kind: "flush", database: 0 },
    { kind: "databases", table },
  ];
  for (const loss of losses) assert.match(flawsWith(...pagesIn(0), loss), /lacks pages/, loss.kind);
});
