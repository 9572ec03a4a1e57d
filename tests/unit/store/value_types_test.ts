// The table of value types. One row is enough for the store to count, move, evict, expire and free
// a new type.
//
// The test's type is a bag of numbers, each in its own part with its expiry time. The record holds
// the first part, the number of parts, and the earliest expiry time.
import assert from "node:assert/strict";
import { ALLKEYS_RANDOM, VOLATILE_TTL } from "../../../src/config/eviction_policies.ts";
import { freeSlot, slotUnits } from "../../../src/store/memory/arena.ts";
import * as L from "../../../src/store/layout.ts";
import { allocatePart, nextPart, partBase, setNextPart } from "../../../src/store/memory/part.ts";
import { entries, Evictor, type KeyRange, record, type Shard } from "../../../src/store/store.ts";
import { VALUE_TYPES, type ValueType } from "../../../src/store/value_types.ts";
import { openStore, type StoreAccess } from "../../support/store/store_access.ts";
import { checkInvariants, VALUE_CHECKS } from "../../support/store/store_invariants.ts";

const TYPE_BAG = 15;
const FIRST = 0, COUNT = 1, EARLIEST = 2, RECORD_WORDS = 3;
const NUMBER = 0, EXPIRES_AT = 1;
/** The size of a part, chosen so that a few hundred parts fill several pages. */
const PART_WORDS = 60;

/** Returns the word index of the record's value. */
const top = (shard: Shard, ref: number) => record.valueStartOf(shard, ref) >>> 2;

function partsOf(shard: Shard, ref: number): number[] {
  const parts: number[] = [];
  for (let part = shard.i32[top(shard, ref) + FIRST]; part !== 0; part = nextPart(shard, part)) {
    parts.push(part);
  }
  return parts;
}

/** Replaces a bag's list of parts. */
function setParts(shard: Shard, ref: number, parts: readonly number[]): void {
  const word = top(shard, ref), i32 = shard.i32;
  i32[word + FIRST] = parts[0] ?? 0;
  i32[word + COUNT] = parts.length;
  parts.forEach((part, i) => setNextPart(shard, part, parts[i + 1] ?? 0));
  const times = parts.map((part) => i32[partBase(shard, part) + EXPIRES_AT]).filter((ms) => ms > 0);
  i32[word + EARLIEST] = times.length === 0 ? 0 : Math.min(...times);
}

const BAG: ValueType = {
  freeDescendants: () => 0,
  dropParts: (shard, ref) => partsOf(shard, ref).forEach((part) => freeSlot(shard, part)),
  partBytes: (shard, ref) =>
    partsOf(shard, ref).reduce((bytes, part) => bytes + slotUnits(shard, part) * 8, 0),
  ownsPart: (shard, ref, part) => partsOf(shard, ref).includes(part),
  relinkPart: (shard, ref, from, to) =>
    setParts(shard, ref, partsOf(shard, ref).map((part) => part === from ? to : part)),
  earliestElementMs: (shard, ref) => shard.i32[top(shard, ref) + EARLIEST],
  sweepElements: (shard, ref, _hash, nowMs) => {
    const parts = partsOf(shard, ref);
    const isDue = (part: number) => {
      const expiresAtMs = shard.i32[partBase(shard, part) + EXPIRES_AT];
      return expiresAtMs !== 0 && expiresAtMs <= nowMs;
    };
    const due = parts.filter(isDue);
    setParts(shard, ref, parts.filter((part) => !isDue(part)));
    for (const part of due) freeSlot(shard, part);
    return due.length;
  },
  isEmpty: (shard, ref) => shard.i32[top(shard, ref) + COUNT] === 0,
};

/** Runs `use` with the type registered in the table and in the invariant checker. */
function withBags(use: (access: StoreAccess, bags: Bags) => void): void {
  const before = VALUE_TYPES[TYPE_BAG];
  VALUE_TYPES[TYPE_BAG] = BAG;
  VALUE_CHECKS.set(TYPE_BAG, (_store, shard, ref, _hash, _valueStart, claim) => {
    const parts = partsOf(shard, ref);
    parts.forEach(claim);
    return { fields: parts.length, words: 0, earliestMs: BAG.earliestElementMs(shard, ref) };
  });
  try {
    const access = openStore({ shardCount: 1, maxmemoryBytes: 4 * 2 ** 20 });
    use(access, new Bags(access));
    checkInvariants(access.store);
  } finally {
    VALUE_TYPES[TYPE_BAG] = before;
    VALUE_CHECKS.delete(TYPE_BAG);
  }
}

class Bags {
  readonly shard: Shard;

  constructor(readonly access: StoreAccess) {
    this.shard = access.store.shards[0];
  }

  /** Stores numbers with their expiry times. Returns false if out of memory. */
  put(name: string, numbers: readonly (readonly [number, number])[], expiresAtMs = 0): boolean {
    const { shard, access: { store } } = this, key = this.access.key(name);
    store.lockWrite(shard);
    const isStored = this.#put(key, numbers, expiresAtMs);
    store.unlockWrite(shard);
    return isStored;
  }

  #put(key: KeyRange, numbers: readonly (readonly [number, number])[], at: number): boolean {
    const { shard } = this, kind = TYPE_BAG | L.FLAG_PARTS;
    const made = entries.prepareRecord(shard, key, kind, RECORD_WORDS * 4, at);
    if (made === 0) return false;
    const parts: number[] = [];
    setParts(shard, made, parts);
    for (const [number, expiresAtMs] of numbers) {
      const part = allocatePart(shard, key.hash, 0, PART_WORDS, PART_WORDS);
      if (part === 0) {
        entries.discardPrepared(shard, made);
        return false;
      }
      shard.i32[partBase(shard, part) + NUMBER] = number;
      shard.i32[partBase(shard, part) + EXPIRES_AT] = expiresAtMs;
      parts.push(part);
      setParts(shard, made, parts);
    }
    const earliestMs = BAG.earliestElementMs(shard, made);
    entries.linkPrepared(shard, key, made, null, 0);
    if (earliestMs !== 0) entries.noteExpiry(shard, key.hash, earliestMs);
    return true;
  }

  /** Returns a bag's numbers, or null if the key is missing. */
  get(name: string): number[] | null {
    const { shard } = this, ref = entries.findKey(shard, this.access.key(name));
    if (ref === 0) return null;
    return partsOf(shard, ref).map((part) => shard.i32[partBase(shard, part) + NUMBER]);
  }
}

const THREE = [[1, 0], [2, 0], [3, 0]] as const;

Deno.test("VALUE_TYPES has a row for every 4-bit value, and type numbers are unique", () => {
  const numbers = Object.entries(L)
    .filter(([name]) => name.startsWith("TYPE_") && name !== "TYPE_MASK")
    .map(([, number]) => Number(number));
  assert.equal(new Set(numbers).size, numbers.length);
  assert.ok(numbers.every((number) => number > 0 && number <= L.TYPE_MASK));
  // A lock-free reader may mistake any word for a record's header.
  for (let type = 0; type <= L.TYPE_MASK; type++) assert.ok(VALUE_TYPES[type], `type ${type}`);
});

Deno.test("a new type is stored, counted, replaced and freed with its parts", () => {
  withBags((access, bags) => {
    const { store } = access, { shard } = bags, usedBytes = store.account.usedBytes;
    const isGone = (what: string) => {
      assert.equal(checkInvariants(store).entries, 0, what);
      assert.equal(store.account.usedBytes, usedBytes, what);
    };
    assert.ok(bags.put("bag", THREE));
    assert.deepEqual(bags.get("bag"), [1, 2, 3]);
    assert.equal(store.entryCounts(0).entries, 1);
    const ref = entries.findKey(shard, access.key("bag"));
    assert.ok(store.bytesOf(shard, ref) > 3 * PART_WORDS * 4);
    access.remove("bag");
    isGone("after its removal");

    bags.put("bag", THREE);
    access.put("bag", new Uint8Array(9));
    assert.equal(checkInvariants(store).fields, 0);
    assert.ok(store.bytesOf(shard, entries.findKey(shard, access.key("bag"))) < PART_WORDS * 4);
    access.remove("bag");
    isGone("after a string took its place");

    bags.put("bag", THREE);
    store.flush(-1);
    isGone("after a flush");
  });
});

Deno.test("elements of a new type expire, and the key is deleted with the last one", () => {
  withBags((access, bags) => {
    const { store } = access;
    bags.put("some", [[1, 1_000], [2, 5_000], [3, 0], [4, 1_500]]);
    bags.put("all", [[1, 1_000], [2, 1_200]]);
    bags.put("key", THREE, 1_100);
    assert.equal(store.sweep(bags.shard, 100, 999), 0);
    assert.equal(store.sweep(bags.shard, 100, 2_000), 4 + 2);
    assert.deepEqual(bags.get("some"), [2, 3]);
    assert.deepEqual([bags.get("all"), bags.get("key")], [null, null]);
    assert.equal(store.earliestExpiryMs(bags.shard), 5_000);
  });
});

Deno.test("keys of a new type are evicted when memory is full", () => {
  withBags((access, bags) => {
    const evictor = new Evictor(access.store, null), { shard } = bags;
    evictor.begin(ALLKEYS_RANDOM, 0, false);
    for (let i = 0; i < 6_000; i++) {
      for (let tries = 0; !bags.put(`bag-${i}`, THREE); tries++) {
        access.store.lockWrite(shard);
        assert.ok(evictor.makeRoom(shard, tries), `no memory for bag ${i} after ${tries} tries`);
        access.store.unlockWrite(shard);
      }
      assert.deepEqual(bags.get(`bag-${i}`), [1, 2, 3]);
    }
    assert.ok(access.store.totals().evicted > 500);
    // The last resort empties whole pages, and must find the key that owns each part.
    const before = access.store.entryCounts(0).entries;
    access.store.lockWrite(shard);
    evictor.makeRoom(shard, 100);
    access.store.unlockWrite(shard);
    assert.ok(access.store.entryCounts(0).entries < before);
  });
});

Deno.test("volatile-ttl skips elements that expire before any key does", () => {
  withBags((access, bags) => {
    const evictor = new Evictor(access.store, null), { shard } = bags;
    bags.put("elements", [[1, 1_000]]);
    bags.put("later", THREE, 9_000);
    bags.put("sooner", THREE, 5_000);
    evictor.begin(VOLATILE_TTL, 0, false);
    access.store.lockWrite(shard);
    assert.equal(evictor.evict(shard, 1), 1);
    access.store.unlockWrite(shard);
    assert.equal(bags.get("sooner"), null);
    assert.deepEqual(bags.get("elements"), [1]);
    // The skipped element still expires on time.
    assert.equal(access.store.earliestExpiryMs(shard), 1_000);
  });
});

Deno.test("compaction moves the parts of a new type without corrupting its values", () => {
  withBags((access, bags) => {
    for (let i = 0; i < 600; i++) assert.ok(bags.put(`bag-${i}`, [[i, 0], [i + 1, 0], [i + 2, 0]]));
    for (let i = 0; i < 600; i++) if (i % 4 !== 0) access.remove(`bag-${i}`);
    const { store } = access, before = store.totals();
    for (let turn = 0; turn < 200; turn++) store.compactor.compactInBackground(bags.shard, 0);
    const after = store.totals();
    assert.ok(after.recordsMoved > before.recordsMoved + 100, `${after.recordsMoved} moved`);
    assert.ok(after.pageBytes < before.pageBytes, `${after.pageBytes} of ${before.pageBytes}`);
    for (let i = 0; i < 600; i += 4) assert.deepEqual(bags.get(`bag-${i}`), [i, i + 1, i + 2]);
  });
});
