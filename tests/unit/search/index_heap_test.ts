// The allocator of an index.
import assert from "node:assert/strict";
import { IndexHeap } from "../../../src/search/memory/index_heap.ts";
import {
  createIndexMemory,
  IndexMemory,
  PAGE_WORDS,
} from "../../../src/search/memory/index_memory.ts";
import { seededRandom } from "../../support/data/synthetic_vectors.ts";
import { SEED } from "../../support/seed.ts";

function createHeap(): { heap: IndexHeap; account: { units: number } } {
  const memory = new IndexMemory(createIndexMemory(2 ** 20)!);
  const account = {
    units: 0,
    force(units: number): void {
      this.units += units;
    },
  };
  return { heap: new IndexHeap(memory, memory.slotOf(1), account), account };
}

Deno.test("a few objects of many sizes share one page", () => {
  const { heap, account } = createHeap();
  const addresses = Array.from({ length: 40 }, (_, i) => heap.allocate(2 + i * 10));
  assert.equal(new Set(addresses.map((address) => Math.floor(address / PAGE_WORDS))).size, 1);
  assert.ok(account.units <= 9, `${account.units} units`);
});

Deno.test("objects never overlap, and freeing them all returns every page", () => {
  const { heap, account } = createHeap();
  const { words, memory } = heap;
  const random = seededRandom(SEED);
  const firstPage = memory.takePages(1) + 1;
  const live: { address: number; size: number; mark: number }[] = [];
  const freeOne = () => {
    const [{ address, size, mark }] = live.splice(Math.floor(random() * live.length), 1);
    assert.ok(words.subarray(address, address + size).every((word) => word === mark));
    heap.free(address);
  };
  for (let mark = 1; mark <= 6000; mark++) {
    if (mark % 3000 === 0) { while (live.length > 0) freeOne(); }
    else if (live.length > 0 && random() < 0.3) freeOne();
    else {
      const size = Math.ceil(2 ** (random() * 13.5));
      const address = heap.allocate(size);
      assert.equal(address % 2, 0);
      words.fill(mark, address, address + size);
      live.push({ address, size, mark });
    }
  }
  assert.equal(account.units, 0);
  assert.equal(memory.takePages(1000), firstPage);
});
