// suite: long, alone
// Free memory goes back to the system, and nothing that is in use or pinned is touched.
import assert from "node:assert/strict";
import * as L from "../../../../src/store/layout.ts";
import { PageRelease } from "../../../../src/store/store.ts";
import { openStore, randomFrom, type StoreAccess } from "../../../support/store/store_access.ts";
import { checkInvariants } from "../../../support/store/store_invariants.ts";

const MIB = 2 ** 20;

/** Zeroes what is released, as the kernel does. `onRelease` runs while the pages are claimed. */
function start(onRelease: (access: StoreAccess) => void = () => {}, maxmemoryBytes = 64 * MIB) {
  const access = openStore({ shardCount: 2, maxmemoryBytes, maxValueBytes: 8 * MIB });
  const bank = access.store.shards[0].u8;
  const release = new PageRelease(access.store.shards, {
    release(bytes) {
      if (bytes.buffer === bank.buffer) onRelease(access);
      bytes.fill(0);
    },
    useHugePages() {},
    trimAllocator() {},
  });
  const passSeconds = (count: number) => {
    for (let ms = 0; ms < count * 1000;) ms += release.run();
  };
  return { access, passSeconds, freeBytes: () => access.store.totals().freePageBytes };
}

const valueOf = (i: number) => new Uint8Array(i % 8 === 0 ? 500_000 : 30_000).fill(1 + i % 255);

function fill(access: StoreAccess, count: number): void {
  for (let i = 0; i < count; i++) assert.ok(access.put(`key:${i}`, valueOf(i)));
}

Deno.test("PageRelease returns free pages after some seconds, and keeps live and pinned ones", () => {
  const { access, passSeconds, freeBytes } = start(), { store } = access;
  fill(access, 500);
  const key = access.key("key:496"), shard = access.shardOf(key);
  store.lockRead(shard);
  const pinned = store.pin(shard, store.find(shard, key, 0, 0));
  store.unlockRead(shard);
  for (let i = 0; i < 500; i++) if (i % 50 !== 0) access.remove(`key:${i}`);
  const before = freeBytes();
  assert.ok(before > 30 * MIB);
  passSeconds(3);
  assert.equal(freeBytes(), before);
  passSeconds(4);
  assert.ok(freeBytes() <= 4 * MIB, `${freeBytes()} bytes are still resident`);
  for (let i = 0; i < 500; i += 50) assert.deepEqual(access.get(`key:${i}`), valueOf(i));
  for (let at = 0; at < pinned.lengthBytes; at += L.PAGE_BYTES) {
    assert.equal(pinned.piece(at, 1)[0], valueOf(496)[0]);
  }
  pinned.release();
  fill(access, 500);
  assert.ok(freeBytes() >= 0 && freeBytes() < 4 * MIB);
  checkInvariants(store);
});

Deno.test("PageRelease keeps no more free pages with several banks than with one", () => {
  const { access, passSeconds, freeBytes } = start(undefined, 1024 * MIB);
  assert.equal(access.store.shards[0].banks.homeCount, 2);
  fill(access, 500);
  access.store.flush(-1);
  passSeconds(7);
  assert.ok(freeBytes() <= 4 * MIB, `${freeBytes()} bytes are still resident`);
});

Deno.test("PageRelease does not release a page that a shard takes meanwhile", () => {
  const random = randomFrom(7), written: Uint8Array[] = [];
  const { access, passSeconds } = start((access) => {
    written.push(random.bytes(600_000));
    assert.ok(access.put(`new:${written.length - 1}`, written.at(-1)!));
  });
  fill(access, 500);
  access.store.flush(-1);
  passSeconds(7);
  assert.ok(written.length > 5);
  written.forEach((value, i) => assert.deepEqual(access.get(`new:${i}`), value));
  checkInvariants(access.store);
});

Deno.test("PageRelease returns the unused part of an index, which then grows again", () => {
  const { access, passSeconds } = start(), { store } = access, value = Uint8Array.of(1);
  const put = (count: number) => {
    for (let i = 0; i < count; i++) assert.ok(access.put(`${i}`, value, { expiresAtMs: 2 ** 42 }));
  };
  put(350_000);
  store.flush(-1);
  put(1000);
  assert.ok(store.account.idleBytes > 4 * MIB);
  passSeconds(7);
  assert.equal(store.account.idleBytes, 0);
  assert.deepEqual(access.get("999"), value);
  put(5000);
  checkInvariants(store);
});
