// suite: long, alone
// Lists of distinct names, as set unions and key scans build them.
import assert from "node:assert/strict";
import { createWordMemory } from "../../../src/bytes/word_memory.ts";
import { NameList } from "../../../src/keyspace/name_list.ts";
import { openStore } from "../../support/store/store_access.ts";
import { cpuMs } from "../../support/cpu_time.ts";

const NAMES = 200_000;
/**
 * Both orders should take equally long. If only the low hash bits chose the slot, one would take
 * ten times as long.
 */
const TIMES_MAX = 4;

Deno.test("add() drops duplicates, and is no slower for names in hash order", () => {
  const { store } = openStore({ shardCount: 1 }), memory = createWordMemory(3);
  const write = (name: number) => {
    memory.i32[0] = name;
    memory.i32[1] = ~name;
  };
  const millisecondsFor = (names: readonly number[]) => {
    const list = new NameList(store), from = cpuMs();
    for (const name of names) {
      write(name);
      assert.ok(list.add(memory, 0, 8));
      if (name % 3 === 0) assert.ok(!list.add(memory, 0, 8));
    }
    assert.equal(list.count, NAMES);
    return cpuMs() - from;
  };
  const names = Array.from({ length: NAMES }, (_, name) => name);
  const segments = names.map((name) => {
    write(name);
    return store.hash(memory.view, 0, 8, 0) & 0x7fff;
  });
  const inOrder = names.toSorted((a, b) => segments[a] - segments[b]);
  const asTheyCome = millisecondsFor(names), ordered = millisecondsFor(inOrder);
  assert.ok(ordered < asTheyCome * TIMES_MAX, `${ordered} ms instead of ${asTheyCome}`);
});
