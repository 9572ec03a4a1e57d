// Edge cases of the WAL writer, on a directory in memory: unpublished records, and the prefilled
// segment.
import assert from "node:assert/strict";
import { REQUEST_SYNC, ROLE_WAL_THREAD } from "../../../../src/wal/wal_state.ts";
import { LogWriter, makeSpare } from "../../../../src/wal/writer/log_writer.ts";
import { createRingMemory, Ring, unitsOf } from "../../../../src/wal/ring.ts";
import {
  FRAME_HEADER_BYTES,
  isFrameValid,
  readFrameHeader,
} from "../../../../src/wal/files/frame.ts";
import { RECORD_HEADER_BYTES } from "../../../../src/wal/record.ts";
import { assertSameBytes, payload } from "../../../support/data/payload.ts";
import { FILE_HEADER_BYTES, segmentName } from "../../../../src/wal/files/segment.ts";
import { recover } from "../../../../src/wal/recovery/recovery.ts";
import { ByteDisk } from "../../../support/faults/byte_disk.ts";
import { LogMaker, put, SERVER_ID, StateModel } from "../../../support/engine/log_maker.ts";
import { SimulatedDisk } from "../../../support/faults/simulated_disk.ts";
import { SEED } from "../../../support/seed.ts";
import { randomFrom } from "../../../support/store/store_access.ts";

const GROUP = Uint8Array.of(0x92, 4, 0, 0xc0, 0xc0, 0xc0, 0xc0, 0xc0);
const GROUP_BYTES = 3;
const SPARE_BYTES = 4096;

function open(ringBytes = 65_536) {
  const disk = new ByteDisk(), ring = new Ring(createRingMemory(ringBytes));
  const writer = new LogWriter({
    disk,
    ring,
    parts: { pieces: () => assert.fail("no group has parts"), release() {} },
    serverId: new Uint8Array(16).fill(7),
    firstSequence: 1,
  });
  assert.ok(ring.takeRole(ROLE_WAL_THREAD));
  writer.open();
  const view = new DataView(GROUP.buffer), units = unitsOf(GROUP_BYTES);
  return {
    disk,
    ring,
    writer,
    /**
     * Reserves a position, as a command does under its shard's lock. Returns a function that
     * publishes the record.
     */
    reserve: () => {
      assert.ok(ring.takeCredit(units));
      const start = ring.reserve(units);
      return () => ring.fill(start, GROUP, view, GROUP_BYTES, false);
    },
  };
}

Deno.test("drain() does not write a record after an unpublished one", () => {
  const { ring, writer, reserve } = open();
  const early = reserve(), late = reserve();
  late();
  assert.equal(writer.drain(), false);
  assert.equal(writer.sequence, 1);
  assert.equal(ring.isEmpty, false);
  early();
  assert.equal(writer.drain(), true);
  assert.equal(writer.sequence, 3);
  assert.ok(writer.hasUnsynced);
});

Deno.test("drain() writes valid short and long frames, also across the end of the ring", () => {
  const { disk, ring, writer } = open(2 ** 17);
  for (const length of [8, 65_528, 65_520, 65_536, 100_000, 100_000, 60_000, 65_528, 8]) {
    const effects = payload(length, length), at = ring.number("segmentBytes");
    assert.ok(ring.takeCredit(unitsOf(length)));
    ring.append(effects, new DataView(effects.buffer), length, false);
    writer.drain();
    const frame = disk.bytesOf(segmentName(1)).slice(at);
    assert.ok(isFrameValid(frame, 0, readFrameHeader(new DataView(frame.buffer), 0)!));
    assertSameBytes(frame.subarray(FRAME_HEADER_BYTES + RECORD_HEADER_BYTES), effects);
  }
});

Deno.test("the prefilled file becomes the next segment, is truncated to its contents, and is used once", () => {
  const { disk, ring, writer, reserve } = open();
  reserve()();
  writer.drain();
  makeSpare(disk, SPARE_BYTES);
  writer.spareIsReady();
  assert.equal(ring.number("hasSpare"), 1);
  writer.rotate();
  assert.equal(ring.number("hasSpare"), 0);
  assert.ok(writer.isPrefilled);
  assert.equal(disk.bytesOf(segmentName(2)).length, SPARE_BYTES);
  reserve()();
  writer.drain();
  const segmentBytes = ring.number("segmentBytes");
  writer.rotate();
  assert.equal(disk.bytesOf(segmentName(2)).length, segmentBytes);
  assert.equal(writer.isPrefilled, false);
});

Deno.test("after a failure the prefilled file is not used, and a new one is requested", () => {
  const { disk, ring, writer } = open();
  makeSpare(disk, SPARE_BYTES);
  writer.spareIsReady();
  ring.setFailed("the test says so");
  writer.abandon();
  assert.equal(ring.number("hasSpare"), 0);
  writer.reopen();
  assert.equal(writer.isPrefilled, false);
  assert.ok(disk.bytesOf(segmentName(2)).length < SPARE_BYTES);
});

Deno.test("a writer that cannot reopen leaves no files from its attempts", () => {
  const disk = new SimulatedDisk(), { ring, writer } = new LogMaker(disk, 1);
  ring.setFailed("the test says so");
  writer.abandon();
  const before = disk.list();
  for (const broken of ["write", "sync", "rename", "syncDirectory"]) {
    disk.fault = (what) => what === broken ? { error: new Error("the disk is full") } : null;
    for (let i = 0; i < 3; i++) assert.throws(() => writer.reopen(), /full/);
    assert.deepEqual(disk.list(), before, broken);
  }
});

Deno.test("drain() reports a record that no frame can hold like a disk error, and writes nothing", () => {
  const pieces = [
    ...Array<Uint8Array>(4095).fill(new Uint8Array(2 ** 20)),
    new Uint8Array(2 ** 20 - 15),
  ];
  const disk = new ByteDisk();
  const ring = new Ring(createRingMemory(4096));
  const parts = { pieces: () => pieces, release: () => {} };
  const writer = new LogWriter({ disk, ring, parts, serverId: SERVER_ID, firstSequence: 1 });
  assert.ok(ring.takeRole(ROLE_WAL_THREAD));
  writer.open();
  assert.ok(ring.takeCredit(unitsOf(GROUP_BYTES)));
  ring.append(GROUP, new DataView(GROUP.buffer), GROUP_BYTES, true);
  assert.throws(() => writer.drain(), { name: "Error", message: /too long for a frame/ });
  assert.equal(disk.bytesOf(segmentName(1)).length, FILE_HEADER_BYTES);
  writer.abandon();
  assert.ok(ring.isEmpty);
});

Deno.test("a server starts after a crash between a WAL failure and the snapshot that repairs it", () => {
  for (const step of ["close", "rotate", "adoptSpare"] as const) {
    const disk = new ByteDisk();
    const maker = new LogMaker(disk);
    maker.group(put("kept", "1"));
    maker.sync();
    maker.group(put("lost", "1"));
    maker.ring.setFailed("Input/output error");
    maker.writer.abandon();
    if (step !== "close") maker.writer.reopen();
    maker.writer[step]();
    const found = new StateModel();
    const result = recover(disk, found);
    if ("error" in result) assert.fail(`${step}: ${result.error}`);
    assert.equal(found.toString(), maker.states[1]);
  }
});

Deno.test("discard() leaves a record alone until it is published", () => {
  const { ring, writer, reserve } = open();
  const publish = reserve();
  writer.discard();
  assert.equal(ring.isEmpty, false);
  publish();
  writer.discard();
  assert.deepEqual([ring.isEmpty, writer.sequence], [true, 2]);
});

Deno.test("a request to a stalled writer times out", () => {
  const { ring } = open();
  assert.equal(ring.waitDone(REQUEST_SYNC, ring.request(REQUEST_SYNC), 1), false);
});

Deno.test("the records before a switch to the prefilled segment survive a power cut", () => {
  const disk = new SimulatedDisk();
  const maker = new LogMaker(disk);
  maker.group(put("a", "1"));
  maker.write();
  makeSpare(disk, SPARE_BYTES);
  maker.writer.spareIsReady();
  maker.writer.adoptSpare();
  maker.group(put("b", "1"));
  maker.sync();
  const found = new StateModel();
  assert.ok("ok" in recover(disk.afterPowerCut(randomFrom(SEED), 0), found));
  assert.equal(found.toString(), maker.states.at(-1));
});
