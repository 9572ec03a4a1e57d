// The shared table of texts: lookup from any thread, compaction and eviction.
import assert from "node:assert/strict";
import {
  createStringTableMemory,
  EVICTABLE_TEXTS_MAX,
  StringTable,
  StringTableCursor,
} from "../../../../src/store/shared_state/string_table.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();

function textOf(table: StringTable, name: string): string | null {
  const found = table.find(name);
  return found === null ? null : decoder.decode(found);
}

Deno.test("another view finds texts that were put, replaced and removed", () => {
  const memory = createStringTableMemory(4096),
    one = new StringTable(memory),
    other = new StringTable(memory);
  one.put("a", encoder.encode("first"));
  one.put("b", encoder.encode("second"));
  assert.equal(textOf(other, "a"), "first");
  const { generation } = other;
  one.put("a", encoder.encode("another length"));
  assert.notEqual(other.generation, generation);
  assert.equal(textOf(other, "a"), "another length");
  assert.equal(textOf(other, "b"), "second");
  assert.equal(other.remove("b"), true);
  assert.equal(one.remove("b"), false);
  assert.deepEqual(one.names, ["a"]);
  other.clear();
  assert.equal(textOf(one, "a"), null);
  assert.equal(one.usedBytes, 0);
});

Deno.test("a full table evicts evictable texts, and rejects one that still does not fit", () => {
  const table = new StringTable(createStringTableMemory(1024)), text = new Uint8Array(300);
  assert.equal(table.put("stays", text), true);
  assert.equal(table.put("goes", text, true), true);
  assert.equal(table.put("kept", new Uint8Array(50), true), true);
  table.keep("kept");
  assert.equal(table.put("new", text, true), true);
  assert.deepEqual(table.names.sort(), ["kept", "new", "stays"]);
  assert.equal(table.put("huge", new Uint8Array(900)), false);
  assert.equal(textOf(table, "stays")?.length, 300);
});

Deno.test("evictable texts are limited in number, and those in use outlast the others", () => {
  const memory = createStringTableMemory(), text = encoder.encode("return 1");
  const one = new StringTable(memory), other = new StringTable(memory);
  one.put("stays", text);
  one.put("used", text, true);
  const count = 3 * EVICTABLE_TEXTS_MAX;
  for (let i = 0; i < count; i++) {
    one.put(`once:${i}`, text, true);
    if (i % 1000 === 0) assert.ok(other.touch("used"));
  }
  assert.ok(other.names.length <= EVICTABLE_TEXTS_MAX + 1);
  const names = ["stays", "used", "once:0", `once:${count - 4000}`];
  assert.deepEqual(names.map((name) => other.has(name)), [true, true, false, true]);
});

Deno.test("removals compact the table only once half of it is dead", () => {
  const memory = createStringTableMemory(65_536);
  const one = new StringTable(memory),
    other = new StringTable(memory),
    cursor = new StringTableCursor();
  for (let i = 0; i < 1000; i++) one.put(`name${i}`, encoder.encode(`text${i}`));
  assert.equal(other.changedNames(cursor).names.size, 1000);
  let namesRead = 0;
  for (let i = 0; i < 1000; i++) {
    one.remove(`name${i}`);
    namesRead += other.changedNames(cursor).names.size;
    assert.equal(other.has(`name${i}`), false);
    assert.equal(textOf(other, "name999"), i < 999 ? "text999" : null);
  }
  assert.ok(namesRead < 5000, `${namesRead} names were read`);
  assert.equal(other.usedBytes, 0);
});

Deno.test("put() reuses the space of removed texts when the table is full", () => {
  const table = new StringTable(createStringTableMemory(4096)), text = new Uint8Array(300);
  let count = 0;
  while (table.put(`name${count}`, text)) count++;
  for (let i = 0; i < count; i++) {
    assert.equal(table.put(`name${i}`, text.fill(i)), true);
    assert.deepEqual(table.find(`name${i}`), text);
  }
  assert.equal(table.names.length, count);
});

Deno.test("has() and size follow each change, in the writer's view and in another", () => {
  const memory = createStringTableMemory(4096), model = new Set<string>();
  const views = [new StringTable(memory), new StringTable(memory)];
  for (let i = 0; i < 100; i++) {
    const name = `n${i * i % 7}`, writer = views[i % 2];
    if (model.delete(name)) writer.remove(name);
    else if (writer.put(name, new Uint8Array(i))) model.add(name);
    for (const view of views) {
      assert.deepEqual([view.has(name), view.size], [model.has(name), model.size]);
    }
  }
});
