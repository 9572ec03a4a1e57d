// suite: long
// Lists compared with a model, while segments split and merge, forms change and compaction moves
// parts. MAYFLY_TEST_SEED repeats a run.
import assert from "node:assert/strict";
import { joinPieces } from "../../src/bytes/piecewise_bytes.ts";
import { hasLazyFreeWork } from "../../src/store/memory/lazy_free.ts";
import { entries, type KeyRange, type List } from "../../src/store/store.ts";
import {
  openStore,
  type Random,
  randomFrom,
  type StoreAccess,
  valueRange,
} from "../support/store/store_access.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";
import { SEED } from "../support/seed.ts";

const LABEL = `MAYFLY_TEST_SEED=${SEED}`;

class ListUnderTest {
  readonly list: List;
  readonly key: KeyRange;
  readonly model: string[] = [];

  constructor(readonly access: StoreAccess, name: string) {
    this.list = access.store.createList();
    this.key = access.key(name);
  }

  /**
   * Runs `change` on the open list. Creates the list if needed, and deletes it if it ends up empty.
   */
  change(change: (list: List) => void, isFirst = false): void {
    const { access: { store }, list, key } = this, shard = this.access.shardOf(key);
    store.lockWrite(shard);
    const ref = entries.findKey(shard, key);
    if (ref !== 0) list.openForWrite(shard, ref, shard.slot, key.hash);
    else {
      assert.ok(list.prepare(shard, key, 8, 0, isFirst));
      list.link(key, 0);
    }
    change(list);
    if (list.count === 0) entries.removeAt(shard, list.slot, list.ref);
    store.unlockWrite(shard);
  }

  push(text: string, isFirst: boolean): void {
    this.change((list) => {
      give(list, text);
      assert.ok(list.push(isFirst), LABEL);
    }, isFirst);
    if (isFirst) this.model.unshift(text);
    else this.model.push(text);
  }

  remove(from: number, count: number): void {
    this.change((list) => assert.ok(list.removeRange(from, count), LABEL));
    this.model.splice(from, count);
  }

  set(index: number, text: string): void {
    this.change((list) => {
      list.seek(index);
      give(list, text);
      assert.ok(list.replace(), LABEL);
      assert.equal(textOf(list), text, LABEL);
    });
    this.model[index] = text;
  }

  insert(index: number, text: string, isBehind: boolean): void {
    this.change((list) => {
      list.seek(index);
      let number = list.adjacentNumber(isBehind);
      if (number !== number) {
        assert.ok(list.renumber(list.planRenumbering(isBehind ? index + 1 : index)));
        list.seek(index);
        number = list.adjacentNumber(isBehind);
      }
      give(list, text);
      assert.ok(list.insertAdjacent(isBehind, number), LABEL);
    });
    this.model.splice(isBehind ? index + 1 : index, 0, text);
  }

  texts(): string[] {
    const { list, key, access } = this, shard = access.shardOf(key), found: string[] = [];
    const ref = entries.findKey(shard, key);
    if (ref === 0) return found;
    list.open(shard, ref);
    list.seek(0);
    do found.push(textOf(list)); while (list.next());
    return found;
  }

  compare(random: Random): void {
    checkInvariants(this.access.store);
    const { model, list, key, access } = this, shard = access.shardOf(key);
    assert.deepEqual(this.texts(), model, LABEL);
    if (model.length === 0) return;
    list.open(shard, entries.findKey(shard, key));
    assert.equal(list.count, model.length, LABEL);
    for (let i = 0; i < 20; i++) {
      const at = random.below(model.length);
      list.seek(at);
      assert.equal(textOf(list), model[at], LABEL);
      const { number } = list;
      assert.ok(list.seekNumber(number), LABEL);
      assert.equal(list.number, number, LABEL);
      assert.equal(list.previous(), at > 0, LABEL);
      if (at > 0) assert.equal(textOf(list), model[at - 1], LABEL);
    }
  }
}

function give(list: List, text: string): void {
  const { bytes, view, start, end } = valueRange(new TextEncoder().encode(text));
  list.setElement(bytes, view, start, end);
}

function textOf(list: List): string {
  const { start, lengthBytes } = list;
  const bytes = list.isOutside
    ? joinPieces(list.outsideValue, 0, lengthBytes)
    : list.memory.u8.slice(start, start + lengthBytes);
  return new TextDecoder().decode(bytes);
}

const LENGTHS: Record<string, (random: Random) => number> = {
  "short elements": (random) => random.below(20),
  "elements of all lengths": (random) => {
    const most = [10, 200, 1_100, 9_000, 20_000][random.below(random.below(5) === 0 ? 5 : 3)];
    return random.below(most);
  },
};

for (const [what, lengthOf] of Object.entries(LENGTHS)) {
  Deno.test(`a list matches its model (${what})`, () => {
    const access = openStore({ shardCount: 1, maxmemoryBytes: 64 * 2 ** 20 });
    const random = randomFrom(SEED), list = new ListUnderTest(access, "list");
    const shard = access.store.shards[0], { model } = list;
    const text = () => `${random.below(9_999)}${"x".repeat(lengthOf(random))}`;
    for (const goal of [60, 3, 1_500, 0, 300]) {
      const isFirst = random.below(2) === 0;
      while (model.length !== goal) {
        const at = random.below(Math.max(1, model.length)), what = random.below(20);
        if (model.length === 0 || what < (model.length < goal ? 9 : 2)) list.push(text(), isFirst);
        else if (what < 11) list.remove(isFirst ? model.length - 1 : 0, 1);
        else if (what === 11) list.push(text(), !isFirst);
        else if (what < 14) list.set(at, text());
        else if (what < 16) list.insert(at, text(), what === 14);
        else if (what < 18) list.remove(at, 1);
        else if (model.length > goal) {
          list.remove(at, Math.min(1 + random.below(60), model.length - at, model.length - goal));
        }
        if (random.below(30) === 0) access.store.compactor.compactInBackground(shard, 0);
        if (random.below(600) === 0) list.compare(random);
      }
      list.compare(random);
    }
  });
}

Deno.test("an element can be inserted between any two, even if both are in full leaves", () => {
  const access = openStore({ shardCount: 1 }), count = 50;
  for (const bytes of [500, 700, 850]) {
    for (let at = 1; at < count; at++) {
      const list = new ListUnderTest(access, `${bytes}, ${at}`), isFirst = at % 2 === 0;
      for (let i = 0; i < count; i++) list.push(`${i}`.padEnd(bytes, "x"), isFirst);
      list.insert(at, "between", false);
      assert.deepEqual(list.texts(), list.model);
    }
  }
  checkInvariants(access.store);
});

Deno.test("a long range of a list is unlinked at once, and freed lazily", () => {
  const access = openStore({ shardCount: 1, maxmemoryBytes: 64 * 2 ** 20 });
  const random = randomFrom(SEED), list = new ListUnderTest(access, "list");
  const [shard] = access.store.shards, { model } = list;
  const grow = (size: number) => {
    while (model.length < size) list.push(`${model.length}`.padEnd(200, "x"), false);
  };
  for (const isByNumber of [false, true]) {
    grow(30_000);
    const from = 100 + random.below(300), count = 20_000 + random.below(9_000);
    if (isByNumber) {
      list.change((open) => {
        open.seek(from);
        const { number } = open;
        open.seek(from + count - 1);
        assert.ok(open.removeNumbers(number, open.number), LABEL);
      });
      model.splice(from, count);
    } else list.remove(from, count);
    assert.ok(hasLazyFreeWork(shard), "leaf by leaf");
    list.compare(random);
    grow(model.length + 500);
    list.compare(random);
    while (hasLazyFreeWork(shard)) access.store.compactor.compactInBackground(shard, 0);
    list.compare(random);
  }
});

Deno.test("elements are put and removed by their numbers, in any order", () => {
  const access = openStore({ shardCount: 1 }), random = randomFrom(SEED);
  const list = new ListUnderTest(access, "list"), numbers = new Map<number, string>();
  for (let i = 0; i < 3_000; i++) {
    const number = random.below(4_000) / 2 - 500, text = `element ${i}`;
    if (random.below(4) > 0) {
      list.change((open) => {
        give(open, text);
        assert.ok(open.put(number), LABEL);
      });
      numbers.set(number, text);
    } else if (numbers.size > 1) {
      const to = number + random.below(5);
      list.change((open) => assert.ok(open.removeNumbers(number, to), LABEL));
      for (const each of [...numbers.keys()]) {
        if (each >= number && each <= to) numbers.delete(each);
      }
    }
    if (i % 600 > 0) continue;
    list.model.splice(0, Infinity, ...sortedTexts(numbers));
    list.compare(random);
  }
});

function sortedTexts(numbers: Map<number, string>): string[] {
  return [...numbers].sort((a, b) => a[0] - b[0]).map(([, text]) => text);
}

Deno.test("a list is renumbered when no number is left between two elements", () => {
  const access = openStore({ shardCount: 1 }), list = new ListUnderTest(access, "list");
  for (let i = 0; i < 1_000; i++) list.push(`${i}`, false);
  for (let i = 0; i < 1_500; i++) list.insert(500 + i, `before ${i}`, false);
  list.compare(randomFrom(SEED));
});

Deno.test("a copy of a list is complete and independent", () => {
  const access = openStore({ shardCount: 1 }), { store } = access;
  const list = new ListUnderTest(access, "list"), copy = new ListUnderTest(access, "copy");
  for (const text of ["x", "x".repeat(3_000), "x".repeat(500_000)]) {
    for (let i = 0; i < 20; i++) list.push(`${i}${i === 3 ? text : ""}`, i % 2 === 0);
    const shard = access.shardOf(list.key);
    store.lockWrite(shard);
    assert.ok(copy.list.prepareCopy(shard, entries.findKey(shard, list.key), shard, copy.key, 0));
    copy.list.link(copy.key, 0);
    store.unlockWrite(shard);
    assert.deepEqual(copy.texts(), list.model, LABEL);
    checkInvariants(store);
  }
});

Deno.test("a list is unchanged if a write runs out of memory", () => {
  const access = openStore({ shardCount: 1, maxmemoryBytes: 2 ** 20 }), random = randomFrom(SEED);
  const list = new ListUnderTest(access, "list"), { store } = access;
  let refused = 0;
  for (let i = 0; refused < 50; i++) {
    const text = `element ${i}${"x".repeat(random.below(random.below(20) === 0 ? 3_000 : 50))}`;
    const isFirst = random.below(2) === 0, at = random.below(Math.max(1, list.model.length));
    list.change((open) => {
      give(open, text);
      if (list.model.length > 0 && random.below(3) === 0) {
        open.seek(at);
        if (open.replace()) list.model[at] = text;
        else refused++;
      } else if (!open.push(isFirst)) refused++;
      else if (isFirst) list.model.unshift(text);
      else list.model.push(text);
    });
  }
  assert.ok(store.account.usedBytes <= store.account.limitBytes);
  list.compare(random);
  assert.ok(list.model.length > 3_000, `${list.model.length} elements`);
});
