// Each worker's copy of the patterns follows the shared table, without copying all of it after each
// change.
import assert from "node:assert/strict";
import { PatternTable } from "../../../src/pubsub/pattern_table.ts";
import { nameTable } from "../../../src/pubsub/messages_memory.ts";
import { NameTable } from "../../../src/pubsub/name_table.ts";
import { SEED } from "../../support/seed.ts";
import { randomFrom } from "../../support/store/store_access.ts";
import { createStoreMemory } from "../../../src/store/store.ts";

const encoder = new TextEncoder();

function twoWorkers(ringBytes: number): PatternTable[] {
  const names = createStoreMemory(nameTable(2 ** 22, 1)), ring = new SharedArrayBuffer(ringBytes);
  return [0, 1].map(() => new PatternTable(new NameTable(names, 2), ring, [0, 1]));
}

Deno.test("PatternTable matches a model, also when a worker is more than a lap behind", () => {
  const random = randomFrom(SEED), workers = twoWorkers(256);
  const model = [new Map<string, number[]>(), new Map<string, number[]>()];
  for (let step = 0; step < 3000; step++) {
    const kind = random.below(2), worker = random.below(2);
    const name = "n".repeat(random.below(100) === 0 ? 300 : random.below(30));
    const counts = model[kind].get(name) ?? [0, 0];
    const by = counts[worker] > 0 && random.below(4) > 0 ? -1 : 1;
    assert.ok(workers[worker].change(kind, encoder.encode(name), worker, by));
    counts[worker] += by;
    if (counts[0] + counts[1] > 0) model[kind].set(name, counts);
    else model[kind].delete(name);
    if (random.below(4) > 0) continue;
    const copy = [...workers[random.below(2)].current(kind)];
    const found = new Map(copy.map(([text, { counts }]) => [text, [...counts]]));
    assert.deepEqual(found, model[kind], `MAYFLY_TEST_SEED=${SEED}`);
  }
});

Deno.test("PatternTable keeps its copies of the other names when one is added", () => {
  const [one, other] = twoWorkers(256);
  one.change(0, encoder.encode("old"), 0, 1);
  const copy = other.current(0).get("old");
  for (let i = 0; i < 100; i++) {
    one.change(0, encoder.encode(`new:${i}`), 0, 1);
    assert.equal(other.current(0).size, i + 2);
  }
  assert.ok(copy !== undefined && other.current(0).get("old") === copy);
});
