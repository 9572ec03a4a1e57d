// The slot table's marker for slots that are being imported.
import assert from "node:assert/strict";
import { noteRecord, SlotTable } from "../../../../src/cluster/migration/slot_table.ts";

Deno.test("SlotTable keeps importing slots across a snapshot, until they are taken", () => {
  const before = new SlotTable(false);
  before.apply(noteRecord({ importing: [[5, 9]] }));
  const table = SlotTable.from(JSON.parse(JSON.stringify(before.entries)));
  assert.deepEqual([4, 5, 9, 10].map((slot) => table.isForeign(slot)), [true, false, false, true]);
  assert.ok(table.apply({ step: "take", slots: [[5, 7]], peer: 1, move: 2 }));
  assert.deepEqual(table.importing, [[8, 9]]);
  table.apply(noteRecord({ importing: [[5, 9]] }));
  assert.deepEqual(table.importing, [[8, 9]], "an owned slot is never marked");
});

Deno.test("noteRecord() changes nothing for a reader that ignores its new field", () => {
  const { importing: _, ...record } = noteRecord({ importing: [[5, 9]] }),
    table = new SlotTable(true);
  table.apply(record);
  assert.deepEqual(table.entries, new SlotTable(true).entries);
});
