// suite: long
// Blocks: a pinned block never changes, whatever happens to its key, and every page is freed.
import assert from "node:assert/strict";
import * as L from "../../../../src/store/layout.ts";
import { pinForWal, type PinnedBlock, record, releaseForWal } from "../../../../src/store/store.ts";
import { entries } from "../../../../src/store/store.ts";
import {
  openStore,
  randomFrom,
  type StoreAccess,
  valueRange,
} from "../../../support/store/store_access.ts";
import { checkInvariants } from "../../../support/store/store_invariants.ts";

function pin(access: StoreAccess, name: string): PinnedBlock {
  const key = access.key(name), shard = access.shardOf(key), { store } = access;
  store.lockRead(shard);
  const block = store.pin(shard, store.find(shard, key, 0, 0));
  store.unlockRead(shard);
  return block;
}

function read(block: PinnedBlock, pieceBytesMax: number): Uint8Array {
  const bytes = new Uint8Array(block.lengthBytes);
  for (let done = 0; done < bytes.length;) {
    const piece = block.piece(done, pieceBytesMax);
    assert.ok(piece.length > 0 && piece.length <= pieceBytesMax, `a piece of ${piece.length}`);
    bytes.set(piece, done);
    done += piece.length;
  }
  return bytes;
}

function usedPages(access: StoreAccess): number {
  return access.store.totals().pageBytes / L.PAGE_BYTES;
}

Deno.test("a pinned block keeps its bytes through overwrite, removal, append and flush", () => {
  const changes: ((access: StoreAccess) => void)[] = [
    (access) => assert.ok(access.put("k", randomFrom(2).bytes(600_000))),
    (access) => assert.ok(access.put("k", new Uint8Array(5))),
    (access) => assert.ok(access.remove("k")),
    (access) => assert.ok(access.append("k", randomFrom(3).bytes(200_000))),
    (access) => access.store.flush(-1),
    (access) => access.store.flush(0),
  ];
  for (const [number, change] of changes.entries()) {
    const access = openStore({ shardCount: 1 }), value = randomFrom(number).bytes(500_001);
    assert.ok(access.put("k", value));
    const first = pin(access, "k"), second = pin(access, "k");
    change(access);
    for (let i = 0; i < 40; i++) access.put(`other-${i}`, randomFrom(i).bytes(60_000));
    checkInvariants(access.store);
    assert.equal(access.store.totals().pinnedBlocks, 2);
    assert.deepEqual(read(first, 65_536), value, `change ${number}`);
    first.release();
    assert.deepEqual(read(second, 999), value, `change ${number}, second pin`);
    second.release();
    const census = checkInvariants(access.store);
    assert.equal(census.orphanPages, 0);
    access.store.flush(-1);
    assert.equal(usedPages(access), 0, `change ${number}: pages left`);
    checkInvariants(access.store);
  }
});

Deno.test("piece() returns every byte, also backwards and over pages that are not adjacent", () => {
  const access = openStore({ shardCount: 1 });
  for (let i = 0; i < 12; i++) assert.ok(access.put(`gap-${i}`, new Uint8Array(60_000)));
  for (let i = 0; i < 12; i += 2) assert.ok(access.remove(`gap-${i}`));
  const value = randomFrom(4).bytes(8 * L.PAGE_BYTES + 17);
  assert.ok(access.put("k", value));
  const block = pin(access, "k");
  for (const most of [1_000, L.PAGE_BYTES, 3 * L.PAGE_BYTES + 1, 2 ** 30]) {
    assert.deepEqual(read(block, most), value, `pieces of ${most}`);
  }
  for (let offset = value.length - 1; offset >= 0; offset -= 4_099) {
    const piece = block.piece(offset, 7);
    assert.deepEqual(
      [...piece],
      [...value.subarray(offset, offset + piece.length)],
      `at ${offset}`,
    );
  }
  block.release();
  checkInvariants(access.store);
});

Deno.test("neither a discarded block nor a failed stage() leaks memory", () => {
  const access = openStore({ shardCount: 1, maxmemoryBytes: 4 * 2 ** 20 });
  const [shard] = access.store.shards;
  const staged = access.store.stage(shard, 1_000_000);
  assert.ok(staged);
  assert.equal(checkInvariants(access.store).stagedBlocks, 1);
  access.store.flush(-1); // a staged block stays with its owner
  assert.equal(checkInvariants(access.store).stagedBlocks, 1);
  assert.equal(access.store.stage(shard, 3_500_000), null);
  assert.equal(usedPages(access), 16);
  staged.discard();
  staged.discard();
  assert.equal(usedPages(access), 0);
  checkInvariants(access.store);
  assert.ok(access.put("k", new Uint8Array(3_500_000)));
});

Deno.test("append() grows a block page by page, and changes nothing if it fails", () => {
  const access = openStore({ shardCount: 1, maxmemoryBytes: 4 * 2 ** 20 });
  const random = randomFrom(8);
  let value = random.bytes(16_000);
  assert.ok(access.put("k", value, { expiresAtMs: 99 }));
  let refused = 0;
  for (let i = 0; i < 60; i++) {
    const added = random.bytes(1 + random.below(150_000));
    if (!access.append("k", added)) {
      refused++;
      assert.deepEqual(access.get("k"), value, `append ${i} was refused`);
      checkInvariants(access.store);
      continue;
    }
    const longer = new Uint8Array(value.length + added.length);
    longer.set(value), longer.set(added, value.length);
    value = longer;
    assert.deepEqual(access.get("k"), value, `append ${i}`);
    checkInvariants(access.store);
  }
  assert.ok(refused > 0 && value.length > 2_000_000, `${refused} refused, ${value.length} bytes`);
  assert.deepEqual(access.store.entryCounts(0), { entries: 1, expiring: 1 });
  assert.ok(access.remove("k"));
  assert.equal(usedPages(access), 0);
});

Deno.test("discardPrepared() frees the record and leaves the block to its owner", () => {
  const access = openStore({ shardCount: 1 }), { store } = access;
  const key = access.key("k"), shard = access.shardOf(key);
  const block = store.stage(shard, 500_000);
  assert.ok(block);
  store.lockWrite(shard);
  const made = entries.prepareStaged(shard, key, block, 0);
  const small = entries.prepareString(shard, key, valueRange(new Uint8Array(9)), 5);
  assert.ok(made !== 0 && small !== 0);
  entries.discardPrepared(shard, made);
  entries.discardPrepared(shard, small);
  store.unlockWrite(shard);
  assert.equal(checkInvariants(store).stagedBlocks, 1);
  block.discard();
  assert.equal(usedPages(access), 0);
  checkInvariants(store);
});

Deno.test("a dead block is accounted to the WAL or its reader, not as used memory", () => {
  const access = openStore({ shardCount: 1 }), { store } = access, { account } = store;
  const [shard] = store.shards, empty = account.usedBytes, pages = 8 * L.PAGE_BYTES;
  assert.ok(access.put("k", new Uint8Array(pages)));
  const reader = pin(access, "k"), ref = store.find(shard, access.key("k"), 0, 0);
  store.lockRead(shard);
  const [first] = pinForWal(shard, record.blockPageOf(shard, ref), 0, pages);
  const [again] = pinForWal(shard, record.blockPageOf(shard, ref), 0, pages);
  store.unlockRead(shard);
  const held = () => [account.logBytes, account.clientBytes, checkInvariants(store).orphanPages];
  assert.deepEqual(held(), [0, 0, 0], "it is the cache's as long as it can be read");
  store.flush(-1);
  assert.equal(account.usedBytes, empty);
  assert.deepEqual(held(), [pages, 0, 8]);
  releaseForWal(shard, first);
  assert.deepEqual(held(), [pages, 0, 8]);
  releaseForWal(shard, again);
  assert.deepEqual(held(), [0, pages, 8], "the log has it, the reader does not");
  reader.release();
  assert.deepEqual(held(), [0, 0, 0]);
  assert.equal(store.totals().pageBytes, 0);
});

Deno.test("charge() counts a received block as used, or leaves it to its client if memory is full", () => {
  const access = openStore({ shardCount: 1, maxmemoryBytes: 4 * 2 ** 20 });
  const { store } = access, { account } = store, [shard] = store.shards, refuse = () => false;
  assert.ok(access.put("k", new Uint8Array(3_000_000)));
  const usedBytes = account.usedBytes, received = store.stageReceived(shard, 2_000_000);
  assert.ok(received, "no entry has to go for a value that may never be whole");
  assert.equal(account.usedBytes, usedBytes);
  const other = store.stageReceived(shard, 1_500_000);
  assert.ok(other);
  assert.equal(store.stageReceived(shard, 100_000), null, "clients hold too much");
  assert.equal(store.stageReceived(shard, 5_000_000), null, "it could never be stored");
  assert.ok(!store.charge(received, refuse));
  assert.ok(account.clientBytes >= 2_000_000);
  checkInvariants(store);
  assert.ok(store.charge(received, () => access.remove("k")));
  assert.ok(store.charge(received, refuse), "it is the cache's already");
  other.discard();
  assert.equal(account.clientBytes, 0);
  checkInvariants(store);
  received.discard();
  assert.equal(usedPages(access), 0);
  checkInvariants(store);
});

Deno.test("client memory beyond a sixteenth of the limit gradually reduces the memory for keys", () => {
  const { account } = openStore({ maxmemoryBytes: 4096 * 1000 }).store;
  account.force(-account.usedBytes / 4096);
  const left = (clients: number) => {
    account.addForClients(clients - account.clientBytes / 4096);
    let units = 1000;
    while (!account.hasRoom(units)) units--;
    return units;
  };
  assert.deepEqual([0, 62, 162, 600, 1000, 1100, 1500].map(left), [
    1000,
    1000,
    900,
    500,
    500,
    400,
    0,
  ]);
});
