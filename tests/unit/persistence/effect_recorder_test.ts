// The effect recorder: when it wakes the WAL writer, and how it reserves space.
import assert from "node:assert/strict";
import { WAL_RECORD_BYTES_MAX } from "../../../src/limits.ts";
import { EffectWriter } from "../../../src/wal/encoding/effect_writer.ts";
import { createRingMemory, Ring } from "../../../src/wal/ring.ts";
import { EffectRecorder } from "../../../src/persistence/effect_recorder.ts";
import { LoggedPath } from "../../support/engine/logged_path.ts";
import { command } from "../../support/engine/replayed_path.ts";
import { openStore, randomFrom, type StoreAccess } from "../../support/store/store_access.ts";
import { FLAGS } from "./restarts.ts";

const RING_BYTES = 2 ** 20;
/** Longer than a group that lies in the ring. */
const LONG_BYTES = RING_BYTES / 4 + 50_000;

function open(): { access: StoreAccess; ring: Ring; recorder: EffectRecorder } {
  const access = openStore({ shardCount: 2 }), ring = new Ring(createRingMemory(RING_BYTES));
  return { access, ring, recorder: new EffectRecorder(access.store, ring) };
}

/** Tells removals of so many bytes. */
function tell(recorder: EffectRecorder, access: StoreAccess, bytes: number): void {
  const key = access.key("k".repeat(1000));
  for (let told = 0; told < bytes; told += 1006) recorder.remove(0, key);
}

class CountingRing extends Ring {
  wakes = 0;

  override wake(): void {
    this.wakes++;
    super.wake();
  }
}

Deno.test("EffectRecorder.settle() wakes the WAL writer after writes, but not after a batch of reads", () => {
  const ring = new CountingRing(createRingMemory(1_048_576));
  const recorder = new EffectRecorder(openStore().store, ring);
  recorder.settle();
  assert.equal(ring.wakes, 0, "nothing was published");
  assert.ok(recorder.admit(100, 0));
  recorder.flush(0);
  recorder.publish();
  recorder.settle();
  assert.equal(ring.wakes, 1);
  recorder.settle();
  assert.equal(ring.wakes, 1, "the writer was told already");
  recorder.close();
});

Deno.test("admit() grows its buffer for a record that is longer than the previous one", () => {
  const { access, recorder } = open(), before = access.store.account.usedBytes;
  // The first one was asked for and turned out to be short.
  assert.ok(recorder.admit(LONG_BYTES, 0));
  tell(recorder, access, 10_000);
  recorder.publish();
  assert.ok(recorder.admit(LONG_BYTES * 2, 0));
  assert.ok(!recorder.isTooLong(LONG_BYTES * 2));
  tell(recorder, access, LONG_BYTES * 2 - 2000);
  recorder.publish();
  assert.equal(recorder.published, 2);
  recorder.settle();
  assert.ok(access.store.account.logBytes >= LONG_BYTES, "the log's writer has it");
  assert.equal(access.store.account.usedBytes, before, "entries are not evicted for it");
});

Deno.test("hasRoomFor() reports whether a write fits the reservation, and takes more credit if available", () => {
  const { access, ring, recorder } = open();
  assert.ok(recorder.hasSpaceFor(RING_BYTES / 8), "credit is taken at once");
  assert.ok(!recorder.hasSpaceFor(LONG_BYTES), "memory is not");
  assert.ok(recorder.admit(LONG_BYTES + 1000, 0));
  assert.ok(recorder.hasSpaceFor(LONG_BYTES));
  assert.ok(!recorder.hasSpaceFor(LONG_BYTES + 2000));
  recorder.settle();
  assert.ok(!recorder.hasSpaceFor(LONG_BYTES), "it was given back at the end of the batch");
  assert.equal(
    access.store.account.logBytes,
    0,
  );
  // All the ring's room is somebody else's.
  recorder.close();
  let units = ring.capacityUnits;
  while (units > 0) if (!ring.takeCredit(units)) units >>= 1;
  assert.ok(!recorder.hasSpaceFor(1000));
});

/** A view of the bytes with what lies behind them in a request. */
function viewOf(bytes: Uint8Array): DataView {
  const longer = new Uint8Array(bytes.length + 4).fill(0xa5);
  longer.set(bytes);
  return new DataView(longer.buffer);
}

Deno.test("putString() writes the same bytes as EffectWriter, at any position in the ring", () => {
  const random = randomFrom(7), store = openStore({ shardCount: 2 }).store;
  const direct = new Ring(createRingMemory(RING_BYTES, -1000));
  const usual = new Ring(createRingMemory(RING_BYTES, -1000));
  const recorder = new EffectRecorder(store, direct);
  assert.ok(usual.takeCredit(usual.capacityUnits));
  // Several times around, so that places at the ring's end are met; all lengths about the changes of heads.
  for (let i = 0; i < 20_000; i++) {
    const key = random.bytes(i % 300), value = random.bytes(random.below(3) === 0 ? i % 300 : 7);
    const expiresAtMs = i % 2 === 0 ? 0 : 2 ** 40 + random.below(2 ** 31), database = i % 16;
    const keyView = viewOf(key), valueView = viewOf(value);
    assert.ok(recorder.admit(1000, 0));
    recorder.putString(
      database,
      keyView,
      0,
      key.length,
      expiresAtMs,
      valueView,
      0,
      value.length,
    );
    recorder.publish();
    const writer = new EffectWriter(1000);
    writer.putString(
      database,
      keyView,
      0,
      key.length,
      expiresAtMs,
      valueView,
      0,
      value.length,
    );
    usual.append(writer.bytes, writer.view, writer.length, false);
    assert.equal(direct.tail, usual.tail, `${key.length} and ${value.length} bytes`);
    assert.equal(direct.recordAt(direct.head), writer.length);
    const units = (direct.tail - direct.head) | 0, found = new Uint8Array(units * 8);
    const expected = found.slice();
    direct.copy(direct.head, direct.tail, found, 0);
    usual.copy(usual.head, usual.tail, expected, 0);
    assert.deepEqual(found, expected, `${key.length} and ${value.length} bytes`);
    direct.consume(direct.tail);
    usual.consume(usual.tail);
    assert.ok(usual.takeCredit(units));
  }
});

Deno.test("putString() after other effects joins their record, in order", () => {
  const { access, ring, recorder } = open(),
    key = access.key("k"),
    value = viewOf(new Uint8Array(3));
  assert.ok(recorder.admit(1000, 0));
  recorder.expire(0, key, 5);
  recorder.putString(0, key.view, key.start, key.end, 0, value, 0, 3);
  assert.equal(ring.isEmpty, true, "not before publish()");
  recorder.publish();
  const group = new Uint8Array(((ring.tail - ring.head) | 0) * 8);
  ring.copy(ring.head, ring.tail, group, 0);
  assert.deepEqual([...group.subarray(8, 11)], [0x94, 3, 0], "expire first");
});

Deno.test("admit() and fitsRecord() count the blocks that the unpublished record refers to", () => {
  const { recorder } = open();
  const name = viewOf(new Uint8Array(1));
  const blockBytes = 2 ** 29;
  for (let bytes = 0; bytes <= WAL_RECORD_BYTES_MAX; bytes += blockBytes) {
    assert.ok(recorder.admit(1000, 0));
    assert.equal(recorder.fitsRecord(1), bytes < WAL_RECORD_BYTES_MAX);
    recorder.fieldInBlock(name, 0, 1, 0, 0, 0, blockBytes);
  }
  assert.equal(recorder.admit(1000, 0), false);
});

Deno.test("admit() shares a nearly full disk between workers", () => {
  const { access, ring, recorder } = open();
  const other = new EffectRecorder(access.store, ring);
  ring.setSpace(100_000);
  assert.ok(!recorder.admit(1000, 0, 200_000), "a block counts");
  assert.ok(recorder.admit(1000, 0, 60_000), "credit for later commands does not");
  assert.ok(!other.admit(1000, 0, 60_000));
  recorder.settle();
  assert.ok(other.admit(1000, 0, 60_000));
});

Deno.test("a write that can never be logged is rejected without waiting for the ring", () => {
  const { ring, recorder } = open();
  assert.ok(ring.takeCredit(ring.capacityUnits));
  for (const [bytes, blockBytes] of [[2 ** 30, 0], [1000, WAL_RECORD_BYTES_MAX + 1]]) {
    assert.ok(recorder.admit(bytes, 0, blockBytes));
    assert.ok(recorder.isTooLong(bytes));
  }
});

Deno.test("a transaction cannot add to a record of the largest size", () => {
  const { recorder } = open();
  const name = viewOf(new Uint8Array(1));
  for (let i = 0; i < 6; i++) recorder.fieldInBlock(name, 0, 1, 0, 0, 0, WAL_RECORD_BYTES_MAX / 6);
  assert.equal(recorder.admitHeld(1000), false);
});

Deno.test("an eviction is not added to a record that has outgrown the ring", () => {
  const { access, recorder } = open();
  assert.ok(recorder.admit(LONG_BYTES, 0));
  tell(recorder, access, LONG_BYTES - 2000);
  assert.equal(recorder.admitEviction(0, 5000, 0), false);
});

Deno.test("only a transaction that exceeds the ring takes memory for its record", () => {
  const { access: { store }, recorder } = open();
  store.changeAtomically(() => {
    assert.ok(recorder.hasSpaceFor(1000));
    assert.equal(store.account.logBytes, 0);
    assert.ok(recorder.hasSpaceFor(LONG_BYTES));
  });
});

Deno.test("publish() logs nothing for a command without effects", () => {
  const { ring, recorder } = open();
  assert.ok(recorder.admit(1000, 0));
  recorder.publish();
  assert.ok(ring.isEmpty);
});

Deno.test("a write that was not admitted, or has no key, throws and leaves the ring intact", () => {
  const { access, ring, recorder } = open();
  assert.throws(() => recorder.put(0, access.key("missing")), /does not hold/);
  assert.ok(ring.takeCredit(ring.capacityUnits));
  recorder.flush(0);
  assert.throws(() => recorder.publish(), /with credit for 0/);
  assert.ok(ring.isEmpty);
});

Deno.test("a failed WAL frees the large values whose records it discards", () => {
  const server = new LoggedPath(FLAGS, RING_BYTES);
  const { account } = server.path.engine.store;
  server.path.replies(command("SET", "k", "v".repeat(600_000)) + command("DEL", "k"));
  assert.ok(account.usedBytes + account.logBytes > 600_000);
  server.fail("Input/output error");
  assert.ok(account.usedBytes + account.logBytes < 600_000);
});
