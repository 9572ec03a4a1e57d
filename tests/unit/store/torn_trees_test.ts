// suite: long
// Lock-free reads of arbitrarily torn lists, sets and sorted sets. Each must terminate and stay
// within the views. Streams and hashes are in `torn_read_test.ts`.
import assert from "node:assert/strict";
import * as L from "../../../src/store/layout.ts";
import {
  type List,
  type MemberSet,
  NameReader,
  type Shard,
  type SortedSet,
} from "../../../src/store/store.ts";
import { guard, zeroPages } from "../../support/store/guarded_memory.ts";
import {
  openStore,
  type Random,
  randomFrom,
  type StoreAccess,
  valueRange,
} from "../../support/store/store_access.ts";

const SEED = 94;
const ELEMENTS = 4_000;
const ROUNDS = 40;
/** The most elements that a command iterates over without a lock. */
const WALK_MAX = 256;

/** Creates a value in its own store, and reads it repeatedly with different words corrupted. */
function readTorn(
  make: (access: StoreAccess, shard: Shard, random: Random) => number,
  read: (shard: Shard, ref: number, random: Random) => void,
): void {
  const random = randomFrom(SEED);
  const access = openStore({ shardCount: 1, maxmemoryBytes: 2 ** 23, maxValueBytes: 2 ** 20 });
  const [shard] = access.store.shards, ref = make(access, shard, random);
  const { i32: raw } = shard, arena = raw.slice();
  const used = (L.ARENA_BASE_UNITS + shard.banks.touchedOf(0) * L.PAGE_UNITS) * 2;
  guard(shard);
  const wild = () => [-1, 0, 2 ** 31 - 1, -(2 ** 31), random.below(2 ** 32) | 0][random.below(5)];
  for (let round = 0; round < ROUNDS; round++) {
    raw.set(arena);
    const oneIn = [2, 10, 300][round % 3];
    if (round % 4 === 3) zeroPages(raw, used, (n) => random.below(n));
    else for (let word = 0; word < used; word++) if (random.below(oneIn) === 0) raw[word] = wild();
    raw[ref * 2] = arena[ref * 2];
    read(shard, ref, random);
  }
}

/** Some names are stored outside, in chains and in blocks. */
function lengthOf(i: number): number {
  return i % 1500 === 0 ? 460_000 : i % 100 === 0 ? 17_000 : i % 60;
}

function makeList(shard: Shard, random: Random, list: List, access: StoreAccess): number {
  const key = access.key("list");
  access.store.lockWrite(shard);
  assert.ok(list.prepare(shard, key, 0, 0, false));
  for (let i = 0; i < ELEMENTS; i++) {
    const { view, start, end } = valueRange(
      new Uint8Array(i % 100 === 0 ? 9_000 : random.below(40)),
    );
    list.setElement(new Uint8Array(view.buffer), view, start, end);
    assert.ok(list.push(i % 3 === 0));
  }
  list.link(key, 0);
  access.store.unlockWrite(shard);
  return list.ref;
}

Deno.test("reading a torn list terminates, stays in bounds and writes nothing", () => {
  let list: List;
  readTorn((access, shard, random) => {
    list = access.store.createList();
    return makeList(shard, random, list, access);
  }, (shard, ref, random) => {
    list.open(shard, ref);
    const { count } = list;
    if (count <= 0) return;
    list.seek(random.below(Math.min(count, ELEMENTS * 2)));
    const isBackwards = random.below(2) === 0;
    for (let i = 0; i < WALK_MAX; i++) {
      assert.ok(list.start >= 0 && list.start + list.bytes <= shard.u8.length);
      if (list.isOutside && !list.isBlock) {
        const { outsideValue } = list, last = Math.max(0, outsideValue.lengthBytes - 1);
        for (let at = 0; at < last;) {
          const piece = outsideValue.piece(at, last - at);
          assert.ok(piece.length > 0);
          at += piece.length;
        }
      }
      if (!(isBackwards ? list.previous() : list.next())) break;
    }
  });
});

Deno.test("reading a torn sorted set terminates, stays in bounds and writes nothing", () => {
  let set: SortedSet, found = 0;
  const member = (i: number) =>
    valueRange(new TextEncoder().encode(`member:${i}`.padEnd(lengthOf(i), "x")));
  const names = new NameReader();
  readTorn((access, shard, random) => {
    const key = access.key("sorted set");
    set = access.store.createSortedSet();
    access.store.lockWrite(shard);
    assert.ok(set.prepare(shard, key, 8, 1, 0));
    for (let i = 0; i < ELEMENTS; i++) {
      const { view, start, end } = member(i);
      assert.ok(!set.find(view, start, end) && set.add(random.below(900) / (1 + i % 2)));
    }
    set.link(key, 0);
    access.store.unlockWrite(shard);
    return set.ref;
  }, (shard, ref, random) => {
    set.open(shard, ref);
    for (let i = 0; i < 20; i++) {
      const { view, start, end } = member(random.below(ELEMENTS));
      if (set.find(view, start, end)) found += set.rank >= 0 ? 1 : 0;
      set.countTo(random.below(900), i % 2 === 0);
      set.countToMember(view, start, end, i % 2 === 0);
    }
    const { count } = set;
    if (count <= 0) return;
    set.seekRank(random.below(Math.min(count, ELEMENTS * 2)));
    const isBackwards = random.below(2) === 0;
    for (let i = 0; i < WALK_MAX; i++) {
      const { u8 } = names.read(set.bank, set.location.word, set.location.bytes),
        { start, end } = names;
      assert.ok(
        start >= 0 && end <= u8.length && end - start < 2 ** 20,
        `bytes ${start} to ${end}`,
      );
      if (!(isBackwards ? set.previous() : set.next())) break;
    }
  });
  assert.ok(found > 0);
});

Deno.test("reading torn long members of a set stays in bounds and uses limited memory", () => {
  let set: MemberSet;
  const members = Array.from(
    { length: 20 },
    (_, i) => valueRange(new Uint8Array(lengthOf(i * 100)).fill(i)),
  );
  readTorn((access, shard) => {
    const key = access.key("set");
    set = access.store.createSet();
    access.store.lockWrite(shard);
    assert.ok(set.prepare(shard, key, 1, 8, false, 0, 0));
    for (const { bytes, view, start, end } of members) {
      assert.equal(set.add(bytes, view, start, end), 1);
    }
    set.link(key, 0);
    access.store.unlockWrite(shard);
    return set.ref;
  }, (shard, ref) => {
    set.open(shard, ref, 0);
    for (const { bytes, view, start, end } of members) set.has(bytes, view, start, end);
    for (set.rewind(); set.next();) {
      assert.ok(set.start >= 0 && set.end <= set.bytes.length && set.end - set.start < 2 ** 20);
    }
  });
});
