// suite: long
// Hashes compared with a model under random operations, from small to large and back. The store's
// invariants are checked after each phase.
import assert from "node:assert/strict";
import fc from "../support/seeded_fast_check.ts";
import { entries, Evictor } from "../../src/store/store.ts";
import { ALLKEYS_RANDOM } from "../../src/config/eviction_policies.ts";
import { bytesOf, HashModel } from "../support/store/hash_model.ts";
import { openStore, randomFrom, valueRange } from "../support/store/store_access.ts";
import { nameRange } from "../support/store/store_hashes.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";
import { SEED } from "../support/seed.ts";

const SMALL_STORE = { maxmemoryBytes: 7 * 2 ** 20, shardCount: 1 };

/** An empty entry is the first in its heap, both initially and after compaction. */
const EMPTY_FIRST: [Uint8Array, Uint8Array, string][] = [
  [new Uint8Array(0), new Uint8Array(0), "set"],
  [bytesOf("field:1"), new Uint8Array(900), "set"],
  [bytesOf("field:1"), new Uint8Array(1_300), "set"],
  [new Uint8Array(0), new Uint8Array(0), "set"],
  [bytesOf("field:1"), new Uint8Array(9), "set"],
];

/** The hash is briefly large, which loses its insertion order. */
const LARGE_THEN_SMALL: [Uint8Array, Uint8Array, string][] = [
  [new Uint8Array(1), new Uint8Array(0), "set"],
  [bytesOf("field:4"), new Uint8Array(8_020), "set"],
  [bytesOf("field:0"), new Uint8Array(136), "set"],
  [bytesOf("field:4"), new Uint8Array(0), "remove"],
];

Deno.test("set() stores any names and values, and keeps a small hash's order", () => {
  const access = openStore(SMALL_STORE);
  let number = 0;
  fc.assert(
    fc.property(
      fc.array(
        fc.tuple(
          fc.oneof(
            fc.uint8Array({ maxLength: 40 }),
            fc.uint8Array({ minLength: 28, maxLength: 34 }),
            fc.nat(20).map((n) => bytesOf(`field:${n}`)),
          ),
          fc.oneof(
            fc.uint8Array({ maxLength: 20 }),
            fc.uint8Array({ minLength: 120, maxLength: 132 }),
            fc.nat(15_000).map((n) => new Uint8Array(n).fill(n)),
          ),
          fc.constantFrom("set", "set", "set", "remove", "expire", "persist", "keep"),
        ),
        { maxLength: 60 },
      ),
      (steps) => {
        const model = new HashModel(access, `hash:${number++}`);
        for (const [field, value, what] of steps) {
          if (what === "remove") model.remove(field);
          else if (what === "expire") model.expire(field, 5_000 + value.length);
          else if (what === "persist") model.expire(field, 0);
          else assert.ok(model.set(field, value, what === "keep" ? -1 : 0));
        }
        model.compare(0, true);
        checkInvariants(access.store);
        access.remove(`hash:${number - 1}`);
      },
    ),
    { numRuns: 100, examples: [[EMPTY_FIRST], [LARGE_THEN_SMALL]] },
  );
  checkInvariants(access.store);
});

Deno.test("set() and remove() make a small hash large, larger and small again", () => {
  const access = openStore(SMALL_STORE), random = randomFrom(7);
  for (const count of [60, 200, 9_000]) {
    const model = new HashModel(access, `hash of ${count}`);
    for (let i = 0; i < count; i++) {
      assert.ok(model.set(bytesOf(`field:${i}`), random.bytes(random.below(40)), 0));
    }
    model.compare(0);
    const census = checkInvariants(access.store);
    assert.equal(census.fields, count);
    // Overwrite with other lengths, so that entries move within and between parts.
    for (let i = 0; i < count; i++) {
      assert.ok(
        model.set(bytesOf(`field:${random.below(count)}`), random.bytes(random.below(300)), 0),
      );
    }
    model.compare(0);
    checkInvariants(access.store);
    for (let i = 0; i < count; i++) {
      model.remove(bytesOf(`field:${i}`));
      if (i % Math.ceil(count / 8) === 0) {
        model.compare(0);
        checkInvariants(access.store);
      }
    }
    model.compare(0);
    assert.equal(checkInvariants(access.store).entries, 0);
  }
});

Deno.test("set() stores many fields of the largest size", () => {
  const access = openStore(SMALL_STORE),
    model = new HashModel(access, "hash"),
    random = randomFrom(3);
  for (let i = 0; i < 300; i++) {
    assert.ok(model.set(bytesOf(`field:${i}`), random.bytes(15_360 - 9 - random.below(3_000)), 0));
  }
  model.compare(0);
  checkInvariants(access.store);
  for (let i = 0; i < 300; i++) {
    assert.ok(model.set(bytesOf(`field:${i}`), random.bytes(random.below(15_000)), 9_000 + i));
  }
  model.compare(0);
  checkInvariants(access.store);
  for (let i = 0; i < 300; i += 2) model.remove(bytesOf(`field:${i}`));
  model.compare(9_100);
  checkInvariants(access.store);
});

Deno.test("fields expire in a sweep or on a write, and the key is deleted with the last one", () => {
  for (const count of [10, 100, 2_000]) {
    const access = openStore(SMALL_STORE), model = new HashModel(access, "hash");
    const random = randomFrom(count);
    for (let i = 0; i < count; i++) {
      const expiresAtMs = random.below(3) === 0 ? 0 : 1_000 + random.below(1_000);
      assert.ok(model.set(bytesOf(`field:${i}`), random.bytes(9), expiresAtMs, 500));
    }
    const shard = access.shardOf(access.key("hash"));
    for (let nowMs = 900; nowMs <= 2_100; nowMs += 50) {
      model.compare(nowMs);
      const isSwept = random.below(2) === 0;
      if (isSwept) {
        access.store.sweepAll(shard, nowMs);
        assert.ok(!access.store.isDue(shard, nowMs), "all that was due is gone");
        assert.equal(checkInvariants(access.store).fields, model.live(nowMs).length);
      }
      for (let i = 0; i < 5; i++) {
        const field = bytesOf(`field:${random.below(count)}`);
        model.expire(field, random.below(2) === 0 ? 0 : nowMs + random.below(400), nowMs);
      }
      checkInvariants(access.store);
    }
    for (let i = 0; i < count; i++) model.expire(bytesOf(`field:${i}`), 5_000, 2_100);
    access.store.sweepAll(shard, 5_000);
    assert.equal(checkInvariants(access.store).entries, 0);
  }
});

for (const [memory, maxmemoryBytes] of [["free", 2 ** 25], ["full", 3 * 2 ** 20]] as const) {
  Deno.test(`a hash of many leaves changes while expired fields remain, with ${memory} memory`, () => {
    const access = openStore({ maxmemoryBytes, shardCount: 1 });
    const { store } = access;
    const [shard] = store.shards;
    const model = new HashModel(access, "hash");
    const random = randomFrom(SEED);
    const field = (): Uint8Array => bytesOf(`field:${random.below(20_000)}`);
    const value = (): Uint8Array => new Uint8Array(random.below(random.below(50) ? 400 : 2_000));
    // The times cross a carry into the upper half of a bound.
    let nowMs = 2 ** 41 - 3_000;
    let backlogs = 0;
    for (let round = 0; round < 6; round++) {
      const spreadMs = [1, 40, 1_000][round % 3];
      const expiry = (): number =>
        round > 2 && random.below(200) === 0 ? 0 : nowMs + 100 + random.below(spreadMs);
      for (let i = 0; i < 20_000; i++) model.set(field(), value(), expiry(), nowMs);
      nowMs += 99;
      for (let step = 0; step < 4; step++) {
        nowMs += 1 + random.below(Math.ceil(spreadMs / 2));
        for (let left = random.below(40); left > 0; left--) {
          const roll = random.below(12);
          if (roll < 3) model.set(field(), value(), expiry(), nowMs);
          else if (roll < 4 && round > 2) model.set(field(), value(), -1, nowMs);
          else if (roll < 7) model.expire(field(), expiry(), nowMs);
          else if (roll < 10) model.remove(field(), nowMs);
          else if (roll < 11) store.sweep(shard, 64, nowMs);
          else store.compactor.compactBriefly(shard);
        }
        model.compare(nowMs);
        if (checkInvariants(store).fields > model.live(nowMs).length) backlogs++;
      }
      store.sweepAll(shard, nowMs);
      store.compactor.compactFully(shard);
      assert.equal(checkInvariants(store).fields, model.live(nowMs).length, `seed ${SEED}`);
    }
    assert.ok(backlogs > 0, `${backlogs} backlogs with seed ${SEED}`);
    assert.equal(model.refused > 0, memory === "full");
  });
}

Deno.test("liveCount() stays exact while replay, which expires nothing, splits and merges", () => {
  const access = openStore(SMALL_STORE);
  const model = new HashModel(access, "hash");
  const key = access.key("hash");
  const shard = access.shardOf(key);
  const reader = access.store.createHash();
  const countAt = (nowMs: number): number => {
    reader.open(shard, entries.findKey(shard, key), nowMs);
    return reader.liveCount();
  };
  const value = new Uint8Array(200);
  model.set(bytesOf("stays"), value, 9_000);
  for (let i = 0; i < 600; i++) model.set(bytesOf(`expired:${i}`), value, 1_000);
  for (let i = 0; i < 4_000; i++) {
    model.set(bytesOf(`field:${i}`), value, 0);
    assert.equal(countAt(2_000), i + 2);
  }
  for (let i = 3_999; i >= 0; i--) {
    model.remove(bytesOf(`field:${i}`));
    assert.equal(countAt(2_000), i + 1);
  }
  for (let i = 0; i < 600; i++) {
    model.expire(bytesOf(`expired:${i}`), i % 2 === 0 ? 0 : 3_000);
    assert.equal(countAt(2_000), i + 2);
  }
  assert.deepEqual([countAt(3_000), countAt(2_000)], [301, 601]);
  checkInvariants(access.store);
});

Deno.test("a field whose TTL was removed can get a new one, after any change of form", () => {
  const access = openStore(SMALL_STORE), random = randomFrom(11);
  for (const [few, many] of [[20, 200], [200, 900], [600, 40], [100, 20]]) {
    const model = new HashModel(access, `from ${few} to ${many}`), value = () => random.bytes(9);
    const check = () => {
      model.compare(0);
      checkInvariants(access.store);
    };
    // These entries keep their words for an expiry time, which later entries lack.
    for (let i = 0; i < few; i++) assert.ok(model.set(bytesOf(`field:${i}`), value(), 5_000));
    for (let i = 0; i < few; i++) model.expire(bytesOf(`field:${i}`), 0);
    check();
    for (let i = few; i < many; i++) assert.ok(model.set(bytesOf(`field:${i}`), value(), 0));
    for (let i = few - 1; i >= many; i--) model.remove(bytesOf(`field:${i}`));
    check();
    for (let i = 0; i < many; i++) {
      model.expire(bytesOf(`field:${i}`), 6_000 + i);
      if (i % 16 === 0) check();
    }
    check();
  }
});

Deno.test("a write to a hash whose fields have all expired starts a new hash", () => {
  const access = openStore(SMALL_STORE), model = new HashModel(access, "hash");
  model.set(bytesOf("a"), bytesOf("1"), 1_000);
  model.set(bytesOf("b"), bytesOf("2"), 1_000);
  model.set(bytesOf("c"), bytesOf("3"), 0, 2_000);
  model.compare(2_000, true);
  assert.equal(model.fields.size, 1);
  assert.equal(checkInvariants(access.store).fields, 1);
});

Deno.test("scan() visits every lasting field while others are added and deleted", () => {
  const access = openStore(SMALL_STORE),
    model = new HashModel(access, "hash"),
    random = randomFrom(5);
  for (let i = 0; i < 2_000; i++) model.set(bytesOf(`stays:${i}`), random.bytes(8), 0);
  for (let i = 0; i < 6_000; i++) model.set(bytesOf(`goes:${i}`), random.bytes(8), 0);
  const { store } = access,
    key = access.key("hash"),
    shard = access.shardOf(key),
    met = new Set<string>();
  const hash = store.createHash();
  let cursor = 0, steps = 0;
  do {
    hash.open(shard, store.find(shard, key, 0, 0), 0);
    cursor = hash.scan(cursor, 10, ({ nameBank: { u8 }, location: { nameWord, nameBytes } }) => {
      met.add(String.fromCharCode(...u8.subarray(nameWord * 4, nameWord * 4 + nameBytes)));
    });
    assert.ok(cursor >= 0 && cursor < 2 ** 32);
    // It shrinks in the first half of the scan, and grows in the second.
    for (let i = 0; i < 60; i++) {
      const field = bytesOf(`goes:${random.below(6_000)}`);
      if (steps < 100) model.remove(field);
      else model.set(field, random.bytes(8), 0);
    }
    steps++;
  } while (cursor !== 0);
  assert.ok(steps > 50, `${steps} steps`);
  for (let i = 0; i < 2_000; i++) assert.ok(met.has(`stays:${i}`), `stays:${i} was missed`);
  checkInvariants(store);
});

Deno.test("compaction moves parts out of sparse pages and relinks them", () => {
  const access = openStore({ maxmemoryBytes: 7 * 2 ** 20, shardCount: 1 }),
    random = randomFrom(11);
  const models: HashModel[] = [];
  for (let i = 0; i < 160; i++) {
    models.push(new HashModel(access, `hash:${i}`));
  }
  // Interleave the writes, so that the hashes' parts share pages.
  for (let field = 0; field < 300; field++) {
    for (const model of models) {
      assert.ok(model.set(bytesOf(`field:${field}`), new Uint8Array(24), 0));
    }
  }
  for (let i = 0; i < 160; i++) if (i % 4 !== 0) access.remove(`hash:${i}`);
  const [shard] = access.store.shards, before = access.store.totals().recordsMoved;
  for (let round = 0; round < 60; round++) {
    access.store.compactor.reclaim(0);
    const model = models[random.below(40) * 4];
    model.set(bytesOf(`field:${random.below(300)}`), random.bytes(random.below(60)), 0);
    if (round % 10 === 0) checkInvariants(access.store);
  }
  const moved = access.store.totals().recordsMoved - before;
  assert.ok(moved > 100, `${moved} records were moved`);
  for (let i = 0; i < 160; i += 4) models[i].compare(0);
  assert.equal(shard.words[4], 40);
  checkInvariants(access.store);
});

Deno.test("compaction moves a large hash's leaves, and deleting it frees everything", () => {
  const access = openStore({ maxmemoryBytes: 2 ** 24, shardCount: 1 }), { store } = access;
  const [shard] = store.shards, model = new HashModel(access, "large");
  const leaves = () => {
    const key = access.key("large"), top = shard.i32.subarray(entries.findKey(shard, key) * 2);
    // Skip the header, the 5-byte key and the first ten words of the directory.
    return Array.from(top.subarray(14, 14 + LEAVES));
  };
  const LEAVES = 5;
  let strings = 0;
  // Interleave strings of the leaves' size class, so that the leaves end up on sparse pages.
  for (let field = 0; field < 10_500; field++) {
    assert.ok(model.set(bytesOf(`field:${field}`), new Uint8Array(4), 0));
    if (field % 4 === 0) access.put(`string:${strings++}`, new Uint8Array(260));
  }
  const before = leaves();
  for (let i = 0; i < strings; i++) if (i % 8 !== 0) access.remove(`string:${i}`);
  for (let round = 0; round < 100; round++) store.compactor.reclaim(0);
  const moved = leaves().filter((leaf, index) => leaf !== before[index]).length;
  assert.ok(moved > 0, "no leaf has moved");
  checkInvariants(store);
  model.compare(0);
  access.remove("large");
  checkInvariants(store);
});

Deno.test("deletion, overwrite, flush and eviction each free a whole hash", () => {
  const access = openStore({ maxmemoryBytes: 2 ** 21, shardCount: 2 }), { store } = access;
  const empty = checkInvariants(store).liveSlotBytes;
  const fill = (name: string, database = 0, fields = 1_500) => {
    const model = new HashModel(access, name, database);
    for (let i = 0; i < fields; i++) {
      if (!model.set(bytesOf(`field:${i}`), new Uint8Array(40), 0)) return false;
    }
    return true;
  };
  const nothing = () => assert.equal(checkInvariants(store).liveSlotBytes, empty);
  assert.ok(fill("hash"));
  assert.ok(access.remove("hash"));
  nothing();
  assert.ok(fill("hash"));
  assert.ok(access.put("hash", bytesOf("a string")));
  assert.ok(access.remove("hash"));
  nothing();
  assert.ok(fill("hash", 3));
  assert.ok(fill("other", 4));
  store.flush(3);
  assert.equal(checkInvariants(store).entries, 1);
  store.flush(-1);
  nothing();
  const evictor = new Evictor(store, null);
  evictor.begin(ALLKEYS_RANDOM, 0, false);
  let refused = 0;
  for (let i = 0; i < 40; i++) {
    for (let tries = 0; !fill(`hash:${i}`) && tries < 20; tries++) {
      refused++;
      for (const shard of store.shards) {
        store.lockWrite(shard);
        evictor.makeRoom(shard, tries);
        store.unlockWrite(shard);
      }
      // The partly built hash may or may not have been evicted.
      access.remove(`hash:${i}`);
    }
  }
  assert.ok(refused > 0, "memory ran out");
  checkInvariants(store);
  store.flush(-1);
  nothing();
});

Deno.test("a hash is unchanged if a write runs out of memory", () => {
  const access = openStore({ maxmemoryBytes: 3 * 2 ** 20, shardCount: 1 }), { store } = access;
  const random = randomFrom(2), models = [new HashModel(access, "a"), new HashModel(access, "b")];
  for (let i = 0; models[0].refused + models[1].refused < 300; i++) {
    const model = models[random.below(2)], field = bytesOf(`field:${random.below(i + 5)}`);
    const what = random.below(20);
    if (what === 0) model.remove(field);
    else if (what === 1) model.expire(field, 1_000 + random.below(100));
    else model.set(field, random.bytes(random.below(random.below(10) === 0 ? 3_000 : 60)), 0);
    if (i % 500 === 0) checkInvariants(store);
  }
  checkInvariants(store);
  for (const model of models) model.compare(0);
});

Deno.test("makeRoom() reserves memory that other threads cannot take", () => {
  const access = openStore(SMALL_STORE), { store } = access, random = randomFrom(11);
  const model = new HashModel(access, "large"), key = access.key("large"), { hash } = model;
  for (let i = 0; i < 2_000; i++) assert.ok(model.set(bytesOf(`field:${i}`), random.bytes(20), 0));
  const shard = store.shardOf(key.hash);
  for (let round = 0; round < 10; round++) {
    const fields = Array.from({ length: 400 }, (_, i) => ({
      name: nameRange(`more:${round}:${i}:${"n".repeat(random.below(30))}`),
      value: valueRange(random.bytes(random.below(i % 50 === 0 ? 3_000 : 200))),
    }));
    const each = fields.map(({ name, value }) =>
      hash.wordsFor(name.end - name.start, value.end - value.start, false)
    );
    store.lockWrite(shard);
    const ref = store.findForWrite(shard, key, 0);
    hash.openForWrite(shard, ref, shard.slot, key.hash, 0);
    const words = each.reduce((sum, one) => sum + one, 0);
    assert.ok(hash.reserve(words, Math.max(...each), fields.length));
    let taken = 0;
    while (shard.account.take(1)) taken++;
    for (const { name, value } of fields) {
      const result = hash.set(
        name.view,
        name.start,
        name.end,
        value.bytes,
        value.view,
        value.start,
        value.end,
        0,
      );
      assert.equal(result, 1, `round ${round}`);
    }
    hash.endReservation();
    shard.account.give(taken);
    assert.equal(hash.fieldCount, 2_000 + (round + 1) * fields.length);
    store.unlockWrite(shard);
    checkInvariants(store);
    assert.equal(shard.grantedUnits, 0);
  }
});
