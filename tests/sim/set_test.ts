// suite: long
// Sets compared with a model, as integer arrays, as small hashes, and in parts that compaction
// moves. MAYFLY_TEST_SEED repeats a run.
import assert from "node:assert/strict";
import { entries, type KeyRange, type MemberSet } from "../../src/store/store.ts";
import {
  openStore,
  type Random,
  randomFrom,
  type StoreAccess,
} from "../support/store/store_access.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";
import { SEED } from "../support/seed.ts";

const LABEL = `MAYFLY_TEST_SEED=${SEED}`;

class SetUnderTest {
  readonly set: MemberSet;
  readonly key: KeyRange;
  readonly model = new Set<string>();

  constructor(readonly access: StoreAccess, name: string) {
    this.set = access.store.createSet();
    this.key = access.key(name);
  }

  /**
   * Runs `change` on the open set. Creates the set if needed, and deletes it if it ends up empty.
   */
  change(change: (set: MemberSet) => void): void {
    const { access: { store }, set, key } = this, shard = this.access.shardOf(key);
    store.lockWrite(shard);
    const ref = entries.findKey(shard, key);
    if (ref !== 0) set.openForWrite(shard, ref, shard.slot, key.hash, 0);
    else {
      assert.ok(set.prepare(shard, key, 1, 4, true, 0, 0));
      set.link(key, 0);
    }
    change(set);
    if (set.count === 0) entries.removeAt(shard, set.slot, set.ref);
    store.unlockWrite(shard);
  }

  add(member: string): void {
    const { view, start, end } = this.access.key(member), exists = this.model.has(member);
    const bytes = new Uint8Array(view.buffer);
    this.change((set) => {
      assert.equal(set.has(bytes, view, start, end), exists, `${LABEL}: ${member}`);
      assert.equal(set.add(bytes, view, start, end), exists ? 0 : 1, `${LABEL}: ${member}`);
    });
    this.model.add(member);
  }

  remove(member: string): void {
    const { view, start, end } = this.access.key(member), bytes = new Uint8Array(view.buffer);
    this.change((set) => {
      assert.equal(set.remove(bytes, view, start, end), this.model.delete(member), LABEL);
    });
  }

  list(): string[] {
    const { set, key } = this, shard = this.access.shardOf(key), found: string[] = [];
    const ref = entries.findKey(shard, key);
    if (ref === 0) return found;
    set.open(shard, ref, 0);
    const decoder = new TextDecoder();
    for (set.rewind(); set.next();) found.push(decoder.decode(set.bytes.slice(set.start, set.end)));
    assert.equal(set.count, found.length, LABEL);
    return found;
  }

  compare(): void {
    checkInvariants(this.access.store);
    const found = this.list(), { set } = this;
    if (found.length > 0 && set.isIntegerSet) {
      const inOrder = [...this.model].sort((a, b) => BigInt(a) < BigInt(b) ? -1 : 1);
      assert.deepEqual(found, inOrder, LABEL);
    } else assert.deepEqual(found.sort(), [...this.model].sort(), LABEL);
    if (found.length === 0) return;
    assert.ok(set.random());
    assert.ok(this.model.has(new TextDecoder().decode(set.bytes.slice(set.start, set.end))));
  }
}

const MEMBERS: Record<string, (random: Random) => string> = {
  "small numbers": (random) => String(random.below(1000) - 300),
  "numbers of 64 bits": (random) => {
    const small = random.below(1000) - 300;
    return random.below(9) > 0 ? String(small) : String(BigInt(small) * 2n ** 53n + BigInt(small));
  },
  "numbers and names": (random) =>
    random.below(300) > 0 ? String(random.below(3000)) : `name ${"x".repeat(random.below(200))}`,
};

for (const [what, memberOf] of Object.entries(MEMBERS)) {
  Deno.test(`a set matches its model (${what})`, () => {
    const access = openStore({ shardCount: 1 }), random = randomFrom(SEED);
    const set = new SetUnderTest(access, "set"), copy = new SetUnderTest(access, "copy");
    const { store } = access, shard = store.shards[0];
    for (const goal of [60, 10, 500, 0, 700, 90, 0, 300]) {
      for (let step = 0; set.model.size !== goal; step++) {
        const { size } = set.model, isRemoved = random.below(10) < (size > goal ? 8 : 2);
        if (isRemoved && size > 0) {
          set.remove([...set.model][random.below(Math.min(size, 100))]);
        } else set.add(memberOf(random));
        if (random.below(30) === 0) store.compactor.compactInBackground(shard, 0);
        if (step % 400 === 0) set.compare();
      }
      set.compare();
      if (goal === 0) continue;
      store.lockWrite(shard);
      assert.ok(
        copy.set.prepareCopy(shard, entries.findKey(shard, set.key), shard, copy.key, 0, 0),
      );
      copy.set.link(copy.key, 0);
      store.unlockWrite(shard);
      assert.deepEqual(copy.list().sort(), [...set.model].sort(), LABEL);
      checkInvariants(store);
    }
  });
}

Deno.test("a set is unchanged if adding a member runs out of memory", () => {
  const access = openStore({ shardCount: 1, maxmemoryBytes: 2 ** 20 }), random = randomFrom(SEED);
  const set = new SetUnderTest(access, "set"), { store } = access;
  for (let refused = 0; refused < 50;) {
    const member = `member ${random.below(100_000)}`, { view, start, end } = access.key(member);
    set.change((open) => {
      const added = open.add(new Uint8Array(view.buffer), view, start, end);
      if (added < 0) refused++;
      else assert.equal(added === 1, !set.model.has(member), LABEL);
      if (added > 0) set.model.add(member);
    });
  }
  assert.ok(store.account.usedBytes <= store.account.limitBytes);
  set.compare();
  assert.ok(set.model.size > 5_000, `${set.model.size} members`);
});
