// The shared table of texts: lookup from any thread, compaction and eviction.
import assert from "node:assert/strict";
import {
  createShelfMemory,
  EVICTABLE_TEXTS_MAX,
  ShelfCursor,
  TextShelf,
} from "../../../../src/store/tables/text_shelf.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();

function textOf(shelf: TextShelf, name: string): string | null {
  const found = shelf.find(name);
  return found === null ? null : decoder.decode(found);
}

Deno.test("another view finds texts that were put, replaced and removed", () => {
  const memory = createShelfMemory(4096),
    one = new TextShelf(memory),
    other = new TextShelf(memory);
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
  const shelf = new TextShelf(createShelfMemory(1024)), text = new Uint8Array(300);
  assert.equal(shelf.put("stays", text), true);
  assert.equal(shelf.put("goes", text, true), true);
  assert.equal(shelf.put("kept", new Uint8Array(50), true), true);
  shelf.keep("kept");
  assert.equal(shelf.put("new", text, true), true);
  assert.deepEqual(shelf.names.sort(), ["kept", "new", "stays"]);
  assert.equal(shelf.put("huge", new Uint8Array(900)), false);
  assert.equal(textOf(shelf, "stays")?.length, 300);
});

Deno.test("evictable texts are limited in number, and those in use outlast the others", () => {
  const memory = createShelfMemory(), text = encoder.encode("return 1");
  const one = new TextShelf(memory), other = new TextShelf(memory);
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

Deno.test("removals compact the shelf only once half of it is dead", () => {
  const memory = createShelfMemory(65_536);
  const one = new TextShelf(memory), other = new TextShelf(memory), cursor = new ShelfCursor();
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

Deno.test("put() reuses the space of removed texts when the shelf is full", () => {
  const shelf = new TextShelf(createShelfMemory(4096)), text = new Uint8Array(300);
  let count = 0;
  while (shelf.put(`name${count}`, text)) count++;
  for (let i = 0; i < count; i++) {
    assert.equal(shelf.put(`name${i}`, text.fill(i)), true);
    assert.deepEqual(shelf.find(`name${i}`), text);
  }
  assert.equal(shelf.names.length, count);
});
