// suite: long
// Sorted sets compared with a model, while segments split and merge, forms change and compaction
// moves parts. MAYFLY_TEST_SEED repeats a run.
import assert from "node:assert/strict";
import { entries, type KeyRange, type SortedSet } from "../../src/store/store.ts";
import {
  openStore,
  type Random,
  randomFrom,
  type StoreAccess,
} from "../support/store/store_access.ts";
import { compareBytes } from "../support/store/sorted_set_invariants.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";
import { SEED } from "../support/seed.ts";
import { latin1Bytes } from "../support/data/latin1_bytes.ts";

const LABEL = `MAYFLY_TEST_SEED=${SEED}`;

type Scored = readonly [member: string, score: number];

/** Members are Latin-1. */
const encode = (text: string) => latin1Bytes(text);
const decode = (bytes: Uint8Array) => String.fromCharCode(...bytes);

class SetUnderTest {
  readonly set: SortedSet;
  readonly key: KeyRange;
  readonly model = new Map<string, number>();

  constructor(readonly access: StoreAccess, name: string) {
    this.set = access.store.createSortedSet();
    this.key = access.key(name);
  }

  /**
   * Runs `change` on the open set. Creates the set if needed, and deletes it if it ends up empty.
   */
  change(change: (set: SortedSet) => void): void {
    const { access: { store }, set, key } = this, shard = this.access.shardOf(key);
    store.lockWrite(shard);
    const ref = entries.findKey(shard, key);
    if (ref !== 0) set.openForWrite(shard, ref, shard.slot, key.hash);
    else {
      assert.ok(set.prepare(shard, key, 8, 1, 0));
      set.link(key, 0);
    }
    change(set);
    if (set.count === 0) entries.removeAt(shard, set.slot, set.ref);
    store.unlockWrite(shard);
  }

  put(member: string, score: number): void {
    const bytes = this.access.key(encode(member));
    this.change((set) => {
      const exists = set.find(bytes.view, bytes.start, bytes.end);
      assert.equal(exists, this.model.has(member), `${LABEL}: ${member}`);
      if (exists) assert.equal(set.score, this.model.get(member), LABEL);
      assert.ok(exists ? set.setScore(score) : set.add(score), LABEL);
    });
    // −0 is stored as 0.
    if (this.model.get(member) !== score) this.model.set(member, score + 0);
  }

  remove(member: string): void {
    const bytes = this.access.key(encode(member));
    this.change((set) => {
      assert.ok(set.find(bytes.view, bytes.start, bytes.end), `${LABEL}: ${member}`);
      set.remove();
    });
    this.model.delete(member);
  }

  sorted(): Scored[] {
    return [...this.model].sort((a, b) => a[1] - b[1] || compareBytes(encode(a[0]), encode(b[0])));
  }

  list(): Scored[] {
    const { set, key } = this, shard = this.access.shardOf(key), found: Scored[] = [];
    const ref = entries.findKey(shard, key);
    if (ref === 0) return found;
    set.open(shard, ref);
    set.seekRank(0);
    do {
      const start = set.location.word * 4;
      found.push([decode(set.bank.u8.slice(start, start + set.location.bytes)), set.score]);
    } while (set.next());
    return found;
  }

  compare(random: Random): void {
    checkInvariants(this.access.store);
    const expected = this.sorted(), { set, key, access } = this;
    assert.deepEqual(this.list(), expected, LABEL);
    if (expected.length === 0) return;
    const shard = access.shardOf(key);
    set.open(shard, entries.findKey(shard, key));
    assert.equal(set.count, expected.length);
    for (let i = 0; i < 20; i++) {
      const at = random.below(expected.length), [member, score] = expected[at];
      const { view, start, end } = access.key(encode(member));
      assert.ok(set.find(view, start, end), LABEL);
      assert.deepEqual([set.score, set.rank], [score, at], LABEL);
      assert.equal(set.countTo(score, false), expected.findIndex((each) => each[1] === score));
      assert.equal(set.countTo(score, true), expected.filter((each) => each[1] <= score).length);
      const absent = access.key(encode(`${member}?`));
      if (!this.model.has(`${member}?`)) {
        assert.ok(!set.find(absent.view, absent.start, absent.end));
      }
    }
  }
}

const SCORES: Record<string, (random: Random) => number> = {
  "small numbers": (random) => random.below(60) - 20,
  "numbers of all widths": (random) =>
    [
      random.below(100),
      random.below(2 ** 31) - 2 ** 30,
      random.below(1_000) / 7,
      -Infinity,
      Infinity,
      -0,
      2 ** 31,
    ][random.below(random.below(4) === 0 ? 7 : 2)],
  "one score": () => 5,
};

for (const [what, scoreOf] of Object.entries(SCORES)) {
  Deno.test(`a sorted set matches its model (${what})`, () => {
    const access = openStore({ shardCount: 1 }), random = randomFrom(SEED);
    const set = new SetUnderTest(access, "set"), shard = access.store.shards[0];
    const memberOf = () => {
      const length = random.below(60) === 0 ? random.below(300) : random.below(20);
      const tail = random.below(4_000) === 0 ? "x".repeat(random.below(15_000)) : "";
      return decode(random.bytes(length)) + random.below(5_000) + tail;
    };
    for (const goal of [60, 20, 3_000, 0, 400]) {
      for (let isDone = false; !isDone;) {
        const { size } = set.model;
        if (random.below(10) < (size > goal ? 7 : 2) && size > 0) {
          set.remove([...set.model.keys()][random.below(Math.min(size, 100))]);
        } else if (random.below(3) === 0 && size > 0) {
          set.put([...set.model.keys()][random.below(Math.min(size, 100))], scoreOf(random));
        } else set.put(memberOf(), scoreOf(random));
        if (random.below(30) === 0) access.store.compactor.compactInBackground(shard, 0);
        if (random.below(800) === 0) set.compare(random);
        isDone = set.model.size === goal;
      }
      set.compare(random);
    }
  });
}

Deno.test("ranges are removed from sorted sets, and copies are complete", () => {
  const access = openStore({ shardCount: 1 }), random = randomFrom(SEED), { store } = access;
  const set = new SetUnderTest(access, "set"), copy = new SetUnderTest(access, "copy");
  for (let turn = 0; turn < 12; turn++) {
    const size = [90, 3_000][turn & 1];
    while (set.model.size < size) set.put(`member ${random.below(99_999)}`, random.below(500) / 4);
    const from = random.below(size), count = 1 + random.below(size - from), sorted = set.sorted();
    set.change((open) => open.removeRange(from, count));
    for (const [member] of sorted.slice(from, from + count)) set.model.delete(member);
    set.compare(random);
    if (set.model.size === 0) continue;
    const shard = access.shardOf(set.key);
    store.lockWrite(shard);
    assert.ok(copy.set.prepareCopy(shard, entries.findKey(shard, set.key), shard, copy.key, 0));
    copy.set.link(copy.key, 0);
    store.unlockWrite(shard);
    assert.deepEqual(copy.list(), set.sorted(), LABEL);
    checkInvariants(store);
  }
});

Deno.test("a sorted set is unchanged if a write runs out of memory", () => {
  const access = openStore({ shardCount: 1, maxmemoryBytes: 2 ** 20 }), random = randomFrom(SEED);
  const set = new SetUnderTest(access, "set"), { store } = access;
  let refused = 0;
  for (let i = 0; refused < 50; i++) {
    const member = `member ${random.below(100_000)}`, score = random.below(1_000) / 8;
    const { view, start, end } = access.key(member);
    set.change((open) => {
      const exists = open.find(view, start, end);
      if (exists ? open.setScore(score) : open.add(score)) set.model.set(member, score);
      else refused++;
    });
  }
  assert.ok(store.account.usedBytes <= store.account.limitBytes);
  set.compare(random);
  assert.ok(set.model.size > 5_000, `${set.model.size} members`);
});
