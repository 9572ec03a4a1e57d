// In-place WAL writes by workers: taking and releasing the writer role, and what is left to the WAL
// thread.
import assert from "node:assert/strict";
import {
  FSYNC_ALWAYS,
  FSYNC_INTERVAL,
  ROLE_FIRST_WORKER,
  ROLE_WAL_THREAD,
} from "../../../../src/wal/wal_state.ts";
import {
  IN_PLACE_BYTES_MAX,
  IN_PLACE_SYNC_MS_MAX,
  InPlaceWriter,
  STALL_MS,
} from "../../../../src/wal/writer/in_place_writer.ts";
import { recover } from "../../../../src/wal/recovery/recovery.ts";
import { LOG_FAILED, LOG_WORKING } from "../../../../src/wal/ring.ts";
import { LogMaker, put, StateModel } from "../../../support/engine/log_maker.ts";
import { SimulatedDisk } from "../../../support/faults/simulated_disk.ts";

const SEGMENT_BYTES_MAX = 4000;

function start(segmentBytesMax = SEGMENT_BYTES_MAX) {
  const disk = new SimulatedDisk(), maker = new LogMaker(disk, 1, segmentBytesMax);
  const parts = { pieces: () => [new Uint8Array(IN_PLACE_BYTES_MAX * 0.75)], release: () => {} };
  const { ring } = maker;
  ring.releaseRole();
  ring.fsync = FSYNC_ALWAYS;
  const inPlace = [0, 1].map((i) =>
    new InPlaceWriter(disk, ring, ROLE_FIRST_WORKER + i, parts, segmentBytesMax)
  );
  return { disk, maker, ring, inPlace };
}

function asLog(maker: LogMaker, run: () => void): void {
  maker.ring.waitForRole(ROLE_WAL_THREAD);
  maker.writer.takeOver();
  run();
  maker.ring.releaseRole();
}

Deno.test("InPlaceWriter continues after any previous writer, across segments", () => {
  const { disk, maker, ring, inPlace } = start();
  for (let i = 0; i < 200; i++) {
    maker.group(put(`key:${i % 17}`, `value ${i}`.repeat(i % 5)));
    // A busy machine makes any disk look slow.
    ring.setNumber("syncMsMean", 0);
    if (i % 7 === 6) asLog(maker, () => maker.sync());
    else if (!inPlace[i % 2].write()) asLog(maker, () => maker.sync());
    assert.ok(ring.isSynced(ring.tail), `group ${i}`);
    if (i % 60 === 59) asLog(maker, () => maker.writer.rotate());
    inPlace[i % 2].closeOldSegment();
  }
  asLog(maker, () => maker.writer.close());
  const { number } = ring, inPlaceCount = number.call(ring, "syncsInPlace");
  assert.ok(inPlaceCount > 150, `only ${inPlaceCount} were written in place`);
  assert.ok(disk.list().length > 3, "no segment was full");
  const found = new StateModel();
  assert.ok("ok" in recover(disk, found, () => {}));
  assert.equal(found.toString(), maker.states.at(-1));
});

Deno.test("InPlaceWriter does not write if the role is taken, the policy is not always, or the disk is slow", () => {
  const { maker, ring, inPlace: [inPlace] } = start();
  maker.group(put("a", "1"));
  const isWritten = (): boolean => inPlace.write() || ring.isSynced(ring.tail);
  for (const role of [ROLE_WAL_THREAD, ROLE_FIRST_WORKER + 1]) {
    assert.ok(ring.takeRole(role));
    assert.ok(!isWritten());
    assert.equal(ring.role, role, "a role that another has stays");
    ring.releaseRole();
  }
  ring.fsync = FSYNC_INTERVAL;
  assert.ok(!inPlace.isFast && !isWritten());
  ring.fsync = FSYNC_ALWAYS;
  ring.setNumber("syncMsMean", IN_PLACE_SYNC_MS_MAX);
  assert.ok(!inPlace.isFast && !isWritten());
  ring.setNumber("syncMsMean", IN_PLACE_SYNC_MS_MAX / 2);
  asLog(maker, () => maker.writer.close());
  maker.group(put("a", "2"));
  assert.ok(!isWritten(), "no segment is open");
});

Deno.test("InPlaceWriter leaves large values, and the records after them, to the WAL thread", () => {
  const { maker, ring, inPlace: [inPlace] } = start(2 ** 24);
  maker.group(put("a", "1"));
  const before = ring.tail, group = new Uint8Array(16);
  assert.ok(ring.takeCredit(2));
  ring.append(group, new DataView(group.buffer), 8, true);
  maker.group(put("b", "1"));
  ring.setNumber("syncMsMean", 0);
  assert.ok(inPlace.write(), "what lies before is written");
  assert.equal(ring.synced, before);
  assert.ok(!inPlace.write());
  assert.equal(ring.head, before);
});

for (const what of ["write", "sync"] as const) {
  Deno.test(`InPlaceWriter fails the WAL after a failed ${what}, and reports nothing as synced`, () => {
    const { disk, maker, ring, inPlace: [inPlace] } = start();
    maker.group(put("a", "1"));
    ring.setNumber("syncMsMean", 0);
    for (let i = 0; i < 5; i++) {
      maker.group(put("b", String(i)));
      ring.setNumber("syncMsMean", 0);
      assert.ok(inPlace.write());
    }
    ring.setNumber("syncMsMean", 0);
    const { synced, failures } = ring, kept = ring.number("sequence");
    maker.group(put("a", "2"));
    disk.fault = (operation) =>
      operation === what ? { error: new Error("Input/output error") } : null;
    assert.ok(!inPlace.write());
    assert.equal(ring.synced, synced);
    assert.equal(ring.failures, failures + 1);
    assert.equal(ring.state, LOG_FAILED);
    assert.equal(ring.reason, "Input/output error");
    assert.ok(ring.hasFailedInPlace, "the log's thread is to begin anew");
    disk.fault = () => null;
    assert.ok(!inPlace.write(), "nothing is written before that");
    ring.waitForRole(ROLE_WAL_THREAD);
    assert.ok(!maker.writer.takeOver() && !ring.hasFailedInPlace, "nothing is expected of it");
    maker.writer.reopen();
    assert.ok(ring.number("segmentFirst") > kept, "numbers go on behind what is on disk");
    assert.ok(!ring.isSynced(ring.tail));
    maker.writer.resumeWrites();
    ring.releaseRole();
    assert.equal(ring.state, LOG_WORKING);
    assert.ok(ring.isSynced(ring.tail), "nobody waits for what the failure took");
    maker.group(put("a", "3"));
    ring.setNumber("syncMsMean", 0);
    assert.ok(inPlace.write());
    assert.ok(ring.isSynced(ring.tail));
  });
}

Deno.test("InPlaceWriter leaves a full disk to the WAL thread, and removes its partial frame", () => {
  const { disk, maker, ring, inPlace: [inPlace] } = start();
  maker.group(put("a", "1"));
  ring.setNumber("syncMsMean", 0);
  assert.ok(inPlace.write());
  maker.group(put("a", "2".repeat(100)));
  const error = Object.assign(new Error("No space left on device"), { code: "ENOSPC" });
  disk.fault = (operation) => operation === "write" ? { error, doneBytes: 60 } : null;
  ring.setNumber("syncMsMean", 0);
  assert.ok(!inPlace.write());
  disk.fault = () => null;
  assert.equal(ring.state, LOG_WORKING);
  assert.ok(!ring.isSynced(ring.tail));
  // A segment that has a successor must not end with a partial frame.
  asLog(maker, () => maker.writer.rotate());
  asLog(maker, () => maker.sync());
  assert.ok(ring.isSynced(ring.tail));
  const found = new StateModel();
  assert.ok("ok" in recover(disk, found, () => {}));
  assert.equal(found.toString(), maker.states.at(-1));
});

Deno.test("InPlaceWriter appends during a sync, which does not cover those records", () => {
  const { maker, ring, inPlace: [inPlace] } = start();
  ring.fsync = FSYNC_INTERVAL;
  maker.group(put("a", "1"));
  asLog(maker, () => maker.write());
  const before = ring.tail;
  asLog(maker, () => maker.writer.startSync());
  maker.group(put("a", "2"));
  inPlace.append();
  asLog(maker, () => maker.writer.finishSync());
  assert.ok(ring.isEmpty && maker.writer.hasUnsynced);
  assert.deepEqual([ring.synced, ring.number("syncedSequence")], [before, 1]);
});

Deno.test("InPlaceWriter appends large values, but only a bounded amount at a time", () => {
  const { ring, inPlace: [inPlace] } = start(2 ** 24), record = new Uint8Array(16);
  ring.fsync = FSYNC_INTERVAL;
  assert.ok(ring.takeCredit(4));
  for (let i = 0; i < 2; i++) ring.append(record, new DataView(record.buffer), 8, true);
  inPlace.append();
  assert.equal(ring.number("sequence"), 1);
});

Deno.test("InPlaceWriter stops appending for a while after a write has stalled", () => {
  const { disk, maker, ring, inPlace: [inPlace] } = start();
  ring.fsync = FSYNC_INTERVAL;
  let nowMs = 0;
  using stack = new DisposableStack();
  performance.now = () => nowMs;
  stack.defer(() => void Reflect.deleteProperty(performance, "now"));
  disk.fault = () => (nowMs += STALL_MS, null);
  const isAppended = () => {
    maker.group(put("a", "1"));
    inPlace.append();
    return ring.isEmpty;
  };
  assert.ok(isAppended());
  assert.ok(!isAppended());
  nowMs += 100 * STALL_MS;
  assert.ok(isAppended());
});

Deno.test("InPlaceWriter wakes the WAL thread for each record that it leaves to it", () => {
  for (const obstacle of ["slow disk", "taken role", "no descriptors", "no segment"]) {
    const { disk, maker, ring, inPlace: [inPlace] } = start();
    if (obstacle === "no segment") ring.endSegment();
    if (obstacle === "taken role") ring.takeRole(ROLE_WAL_THREAD);
    ring.setNumber("syncMsMean", obstacle === "slow disk" ? IN_PLACE_SYNC_MS_MAX : 0);
    disk.open = () => {
      throw Object.assign(new Error("Too many open files (os error 24)"), { code: "EMFILE" });
    };
    maker.group(put("a", "1"));
    ring.wake = () => {
      ring.releaseRole();
      asLog(maker, () => maker.sync());
    };
    assert.equal(inPlace.write(), false, obstacle);
    assert.deepEqual([ring.state, ring.isSynced(ring.tail)], [LOG_WORKING, true], obstacle);
  }
});

Deno.test("InPlaceWriter throws a bug, instead of reporting a failed disk", () => {
  const { disk, maker, ring, inPlace } = start();
  maker.group(put("key", "value"));
  disk.fault = () => ({ error: new TypeError("a bug") });
  assert.throws(() => inPlace[0].append(), TypeError);
  assert.equal(ring.state, LOG_WORKING);
});

Deno.test("InPlaceWriter leaves a segment alone after its end marker", () => {
  const { disk, maker, inPlace } = start();
  maker.group(put("key", "value"));
  inPlace[0].append();
  asLog(maker, () => maker.writer.close());
  const { operations } = disk;
  maker.group(put("key", "late"));
  inPlace[0].append();
  assert.equal(disk.operations, operations);
});

Deno.test("an idle worker closes a replaced segment, so that its deletion frees disk space", () => {
  const { disk, maker, inPlace } = start();
  const open = disk.open.bind(disk);
  const closed: string[] = [];
  disk.open = (name) => Object.assign(open(name), { close: () => closed.push(name) });
  maker.group(put("key", "value"));
  inPlace[0].append();
  const old = disk.list();
  asLog(maker, () => maker.writer.rotate());
  inPlace[0].closeOldSegment();
  assert.deepEqual(closed, old);
});

Deno.test("a thread without the writer role cannot write", () => {
  const { maker, ring } = start();
  maker.group(put("key", "value"));
  assert.throws(() => maker.write(), /does not hold the writer role/);
  assert.equal(ring.isEmpty, false);
});
