// When the WAL thread makes records durable, judged by what a power cut leaves of them.
import assert from "node:assert/strict";
import { Clock, createClockMemory } from "../../../../src/clock.ts";
import { recover } from "../../../../src/wal/recovery/recovery.ts";
import {
  FSYNC_ALWAYS,
  FSYNC_INTERVAL,
  FSYNC_NEVER,
  REQUEST_ROTATE,
  REQUEST_STOP,
  REQUEST_SYNC,
  ROLE_FREE,
} from "../../../../src/wal/wal_state.ts";
import { WriterLoop } from "../../../../src/wal/writer/writer_loop.ts";
import { LogMaker, put, StateModel } from "../../../support/engine/log_maker.ts";
import { SimulatedDisk } from "../../../support/faults/simulated_disk.ts";
import { SEED } from "../../../support/seed.ts";
import { randomFrom } from "../../../support/store/store_access.ts";

const INTERVAL_MS = 1000;

function open(fsync: number) {
  const disk = new SimulatedDisk(), log = new LogMaker(disk, 1, 2 ** 24), { ring, writer } = log;
  ring.releaseRole();
  ring.fsync = fsync;
  ring.intervalMs = INTERVAL_MS;
  const time = { nowMs: 1 }, nowMs = () => time.nowMs;
  const loop = new WriterLoop({
    ring,
    writer,
    waiting: { gather: () => {}, rest: () => {}, sleep: () => {} },
    clock: new Clock(createClockMemory(), nowMs),
    nowMs,
    log: (_, text) => assert.fail(text),
  });
  const publish = (value = "value") => log.group(put("key", value));
  /** Runs one iteration, and returns the number of records that a power cut would then leave. */
  const step = () => {
    loop.step();
    const result = recover(disk.afterPowerCut(randomFrom(SEED), 0), new StateModel());
    return "ok" in result ? result.ok.records : assert.fail(result.error);
  };
  return { disk, ring, time, publish, step };
}

Deno.test("under fsync always each record is durable at once, also in a new segment", () => {
  const { ring, publish, step } = open(FSYNC_ALWAYS);
  publish();
  assert.equal(step(), 1);
  ring.request(REQUEST_ROTATE);
  assert.equal(step(), 1);
  assert.equal(ring.number("segmentFirst"), 2);
  publish();
  assert.equal(step(), 2);
});

Deno.test("under an fsync interval a record is durable once the interval has passed", () => {
  const { time, publish, step } = open(FSYNC_INTERVAL);
  publish();
  assert.equal(step(), 1);
  publish();
  time.nowMs += INTERVAL_MS - 1;
  assert.equal(step(), 1);
  time.nowMs++;
  assert.equal(step(), 2);
});

Deno.test("2 MiB of records end an fsync interval early, but cause no sync without fsync", () => {
  for (const [fsync, durableCounts] of [[FSYNC_INTERVAL, [1, 65]], [FSYNC_NEVER, [0]]] as const) {
    const { publish, step } = open(fsync), counts = new Set<number>();
    for (let i = 0; i < 70; i++) {
      publish("v".repeat(32_768));
      counts.add(step());
    }
    assert.deepEqual([...counts], durableCounts);
  }
});

Deno.test("without fsync, a request to sync, rotate or stop makes earlier records durable", () => {
  for (const request of [REQUEST_SYNC, REQUEST_ROTATE, REQUEST_STOP]) {
    const { ring, publish, step } = open(FSYNC_NEVER);
    publish();
    assert.equal(step(), 0);
    const ticket = ring.request(request);
    assert.equal(step(), 1);
    assert.ok(ring.isDone(request, ticket));
  }
});

Deno.test("a record from before a change away from fsync always is still synced at once", () => {
  for (const fsync of [FSYNC_NEVER, FSYNC_INTERVAL]) {
    const { ring, publish, step } = open(FSYNC_ALWAYS);
    publish();
    assert.equal(step(), 1);
    publish();
    ring.fsync = fsync;
    assert.equal(step(), 2);
    assert.ok(ring.isSynced(ring.tail), "its reply may be sent");
    publish();
    assert.equal(step(), 2, "later records follow the new policy");
  }
});

Deno.test("without fsync, a segment is synced shortly before its end", () => {
  const { ring, publish, step } = open(FSYNC_NEVER);
  while (step() === 0) publish("v".repeat(900_000));
  assert.deepEqual([ring.number("segmentFirst"), ring.number("syncedSequence")], [1, 10]);
});

Deno.test("workers can take the writer role during a periodic sync", () => {
  const { disk, ring, publish, step } = open(FSYNC_INTERVAL), holders: number[] = [];
  disk.duringSync = () => void holders.push(ring.role);
  publish();
  assert.equal(step(), 1);
  assert.deepEqual(holders, [ROLE_FREE]);
});
