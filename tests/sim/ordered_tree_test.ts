// suite: long
// Ordered trees compared with a sorted array while their leaves split, merge and are moved by
// compaction, and then with lock-free readers on other threads. MAYFLY_SIM_SECONDS and
// MAYFLY_TEST_SEED set the duration and seed.
import assert from "node:assert/strict";
import { copyTree, HEIGHT, TREE_WORDS } from "../../src/store/ordered/tree_parts.ts";
import * as L from "../../src/store/layout.ts";
import { partBase } from "../../src/store/memory/part.ts";
import { createStoreMemory, entries, record } from "../../src/store/store.ts";
import {
  knowNumbers,
  type Numbered,
  NumberTrees,
  TYPE_NUMBERS,
} from "../support/store/number_trees.ts";
import { openStore, type Random, randomFrom, StoreAccess } from "../support/store/store_access.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";
import type { TreeReport, TreeTask } from "./ordered_tree_worker.ts";
import { SEED } from "../support/seed.ts";

const SECONDS = Number(Deno.env.get("MAYFLY_SIM_SECONDS") ?? 2);
const READERS = 2;
const STRINGS = 3_000;
const LABEL = `MAYFLY_TEST_SEED=${SEED}`;

knowNumbers();

/** The sorted elements that the tree should have. */
class Model {
  readonly elements: Numbered[] = [];

  placeOf([key, id]: Numbered): number {
    let low = 0, high = this.elements.length;
    while (low < high) {
      const middle = (low + high) >>> 1, [otherKey, otherId] = this.elements[middle];
      if (otherKey < key || (otherKey === key && otherId < id)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  has(element: Numbered): boolean {
    const found = this.elements[this.placeOf(element)];
    return found !== undefined && found[0] === element[0] && found[1] === element[1];
  }
}

/** Adds and deletes strings of the leaves' size class, so that pages get sparse and leaves move. */
class Churn {
  readonly #value = new Uint8Array(100);

  constructor(readonly access: StoreAccess, readonly random: Random) {
    for (let i = 0; i < STRINGS; i++) access.put(`string ${i}`, this.#value);
    for (let i = 0; i < STRINGS; i += 2) access.remove(`string ${i}`);
  }

  step(): void {
    const { access, random } = this, name = `string ${random.below(STRINGS)}`;
    if (random.below(3) === 0) access.put(name, this.#value);
    else access.remove(name);
    if (random.below(20) === 0) {
      access.store.compactor.compactInBackground(access.store.shards[0], 0);
    }
  }
}

for (
  const [what, keys, elementsMax] of [
    ["few", 40, 300],
    ["many", 1_000_000, 7_000],
    ["equal keys", 3, 4_000],
  ] as const
) {
  Deno.test(`an ordered tree matches a sorted array (${what})`, () => {
    const access = openStore({ shardCount: 1 }),
      trees = new NumberTrees(access),
      model = new Model();
    const random = randomFrom(SEED), key = access.key("tree"), { tree } = trees;
    const shard = access.shardOf(key), { store } = access;
    const churn = new Churn(access, random);
    // Grows, shrinks to nothing, and grows again.
    for (const goal of [elementsMax, 0, elementsMax >>> 1]) {
      while (goal === 0 ? model.elements.length > 0 : model.elements.length < goal) {
        const isRemoval = random.below(10) < (goal === 0 ? 9 : 2) && model.elements.length > 0;
        if (isRemoval) {
          const [element] = model.elements.splice(random.below(model.elements.length), 1);
          assert.ok(trees.remove(key, element), LABEL);
        } else {
          const element = [random.below(keys), random.below(100_000)] as const;
          if (model.has(element)) continue;
          model.elements.splice(model.placeOf(element), 0, element);
          assert.ok(trees.add(key, element), LABEL);
        }
        churn.step();
        if (random.below(1_500) === 0) compare();
      }
      compare();
    }
    assert.ok(shard.counts[L.RECORDS_MOVED] > 0, `${LABEL}: nothing was moved`);

    function compare(): void {
      assert.equal(checkInvariants(store).fields, model.elements.length, LABEL);
      assert.deepEqual(trees.list(key), model.elements, LABEL);
      assert.deepEqual(trees.list(key, true), model.elements.toReversed(), LABEL);
      const { elements } = model;
      for (let i = 0; i < 20 && elements.length > 0; i++) {
        const at = random.below(elements.length), [number, id] = elements[at];
        trees.open(key);
        assert.deepEqual(trees.at(at), elements[at], LABEL);
        assert.equal(trees.rank(number, id), at, LABEL);
        const below = model.placeOf([number, -1]), within = model.placeOf([number + 1, -1]);
        assert.equal(trees.countTo(number, false), below, LABEL);
        assert.equal(trees.countTo(number, true), within, LABEL);
      }
      assert.equal(tree.count, elements.length);
    }
  });
}

Deno.test("an ordered tree is copied to another shard, or freed if memory runs out", () => {
  const access = openStore({ shardCount: 2 }), trees = new NumberTrees(access), { store } = access;
  const names = Array.from({ length: 20 }, (_, i) => access.key(`tree ${i}`));
  const from = names[0], to = names.find(({ hash }) => (hash & 1) !== (from.hash & 1))!;
  for (let i = 0; i < 5_000; i++) assert.ok(trees.add(from, [i * 7 % 5_000, i]));
  const source = access.shardOf(from), target = access.shardOf(to);
  const head = record.valueStartOf(source, entries.findKey(source, from)) >>> 2;
  assert.ok(source.i32[head + HEIGHT] >= 2);

  const copy = (): boolean => {
    const kind = TYPE_NUMBERS | L.FLAG_PARTS;
    store.lockWrite(target);
    const made = entries.prepareRecord(target, to, kind, TREE_WORDS * 4, 0);
    const toHead = record.valueStartOf(target, made) >>> 2;
    const isWhole = copyTree(source, head, target, toHead, to.hash, (shard, leaf, into, part) => {
      const base = partBase(shard, leaf), words = shard.i32.slice(base, base + 25);
      into.i32.set(words, partBase(into, part));
      return true;
    });
    if (isWhole) entries.linkPrepared(target, to, made, null, 0);
    else entries.discardPrepared(target, made);
    store.unlockWrite(target);
    return isWhole;
  };
  assert.ok(copy());
  assert.deepEqual(trees.list(to), trees.list(from));
  checkInvariants(store);
  access.remove(new Uint8Array(to.view.buffer.slice(to.start, to.end)));
  const usedBytes = store.account.usedBytes;
  store.account.limitBytes = usedBytes + 3 * L.PAGE_BYTES;
  assert.equal(copy(), false);
  checkInvariants(store);
  assert.equal(store.account.usedBytes, usedBytes);
});

Deno.test("lock-free readers see consistent ordered trees", async () => {
  const memory = createStoreMemory({
    maxmemoryBytes: 16 * 2 ** 20,
    maxValueBytes: 2 ** 20,
    shardCount: 1,
  });
  const access = new StoreAccess(memory), { store } = access, trees = new NumberTrees(access);
  const random = randomFrom(SEED), keys = ["tree 0", "tree 1"].map((name) => access.key(name));
  const models = keys.map(() => new Model()), shard = store.shards[0];
  const change = (isFilling: boolean) => {
    const which = random.below(keys.length), { elements } = models[which];
    if (!isFilling && elements.length > 0 && random.below(2) === 0) {
      trees.remove(keys[which], elements.splice(random.below(elements.length), 1)[0]);
      return;
    }
    const element = [random.below(2_000), random.below(100_000)] as const;
    if (models[which].has(element)) return;
    elements.splice(models[which].placeOf(element), 0, element);
    assert.ok(trees.add(keys[which], element));
  };
  for (let i = 0; i < 8_000; i++) change(true);
  const churn = new Churn(access, random);
  const url = new URL("./ordered_tree_worker.ts", import.meta.url);
  const workers = Array.from({ length: READERS }, () => new Worker(url, { type: "module" }));
  let ended = 0;
  const reports = workers.map((worker, thread) =>
    new Promise<TreeReport>((resolve, reject) => {
      worker.onmessage = ({ data }) => {
        ended++;
        resolve(data);
      };
      worker.onerror = (event) => {
        event.preventDefault();
        reject(new Error(`${LABEL}: ${event.message}`));
      };
      const task: TreeTask = { memory, seed: SEED + thread, durationMs: SECONDS * 500 };
      worker.postMessage(task);
    })
  );
  while (ended < READERS) {
    for (let i = 0; i < 500; i++) {
      change(false);
      churn.step();
    }
    await new Promise((resolve) => setTimeout(resolve));
  }
  for (const { reads, offences } of await Promise.all(reports)) {
    assert.deepEqual(offences, [], LABEL);
    assert.ok(reads > 100, `${LABEL}: ${reads} reads`);
  }
  for (const worker of workers) worker.terminate();
  checkInvariants(store);
  keys.forEach((key, i) => assert.deepEqual(trees.list(key), models[i].elements, LABEL));
  assert.ok(shard.counts[L.RECORDS_MOVED] > 0, `${LABEL}: nothing was moved`);
});
