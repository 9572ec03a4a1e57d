// When the WAL thread makes records durable, judged by what a power cut leaves of them.
import assert from "node:assert/strict";
import { segmentName } from "../../../../src/wal/files/segment.ts";
import { recover } from "../../../../src/wal/recovery/recovery.ts";
import {
  FSYNC_ALWAYS,
  FSYNC_INTERVAL,
  FSYNC_NEVER,
  REQUEST_ROTATE,
  REQUEST_SPARE,
  REQUEST_STOP,
  REQUEST_SYNC,
  ROLE_FREE,
  ROLE_WAL_THREAD,
} from "../../../../src/wal/wal_state.ts";
import { makeSpare } from "../../../../src/wal/writer/log_writer.ts";
import { WriterLoop } from "../../../../src/wal/writer/writer_loop.ts";
import { LogMaker, put, StateModel } from "../../../support/engine/log_maker.ts";
import { SimulatedDisk } from "../../../support/faults/simulated_disk.ts";
import { until } from "../../../support/polling.ts";
import { SEED } from "../../../support/seed.ts";
import { randomFrom } from "../../../support/store/store_access.ts";

const INTERVAL_MS = 1000;

function open(fsync: number, segmentBytesMax = 2 ** 24) {
  const disk = new SimulatedDisk(),
    log = new LogMaker(disk, 1, segmentBytesMax),
    { ring, writer } = log;
  ring.releaseRole();
  ring.fsync = fsync;
  ring.intervalMs = INTERVAL_MS;
  const time = { nowMs: 1 }, nowMs = () => time.nowMs;
  /** The last wait: "poll", or the length of a sleep and what would prevent it. */
  const wait = { ms: 0 as number | "poll", isNeeded: () => false };
  const loop = new WriterLoop({
    ring,
    writer,
    waiting: {
      gather: () => {},
      rest: () => Object.assign(wait, { ms: "poll" }),
      sleep: (ms, isNeeded) => Object.assign(wait, { ms, isNeeded }),
    },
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
  return { disk, ring, time, publish, step, wait, writer, loop };
}

/** Starts a requested sync of one record. Each background sync lasts until `endSync()`. */
function openDuringSync(fsync: number, segmentBytesMax?: number) {
  const wal = open(fsync, segmentBytesMax), ends: (() => void)[] = [];
  wal.disk.onSyncStart = (end) => assert.equal(ends.push(end), 1, "one sync at a time");
  wal.publish();
  const ticket = wal.ring.request(REQUEST_SYNC);
  assert.equal(wal.step(), 0);
  return { ...wal, ticket, endSync: (): void => ends.pop()!() };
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

Deno.test("a request to sync covers every position that was reserved before it", () => {
  const { ring, publish, step } = open(FSYNC_NEVER), bytes = new Uint8Array(8);
  publish();
  assert.ok(ring.takeCredit(1));
  const unpublished = ring.reserve(1);
  publish();
  const ticket = ring.request(REQUEST_SYNC);
  assert.deepEqual([step(), ring.isDone(REQUEST_SYNC, ticket)], [1, false]);
  ring.fill(unpublished, bytes, new DataView(bytes.buffer), 0, false);
  assert.deepEqual([step(), ring.isDone(REQUEST_SYNC, ticket)], [3, true]);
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

Deno.test("records of any size are written during a sync, which does not cover them", () => {
  for (const fsync of [FSYNC_INTERVAL, FSYNC_NEVER]) {
    const { ring, publish, step, ticket, endSync } = openDuringSync(fsync), cursor = ring.tail;
    for (let i = 0; i < 3; i++) {
      publish("v".repeat(900_000));
      assert.deepEqual([step(), ring.isEmpty, ring.role], [0, true, ROLE_FREE]);
    }
    const tickets = [ticket, ring.request(REQUEST_SYNC)];
    const progress = () => [step(), ...tickets.map((each) => ring.isDone(REQUEST_SYNC, each))];
    assert.deepEqual(progress(), [0, false, false]);
    endSync();
    assert.deepEqual(progress(), [1, true, false]);
    assert.deepEqual(progress(), [1, true, false]);
    assert.equal(ring.synced, cursor);
    endSync();
    assert.deepEqual(progress(), [4, true, true]);
  }
});

Deno.test("a sync that a new segment or fsync always has overtaken changes nothing", () => {
  for (const [fsync, durableCount] of [[FSYNC_NEVER, 2], [FSYNC_ALWAYS, 3]]) {
    const { ring, publish, step, endSync } = openDuringSync(FSYNC_NEVER, 4000);
    const state = () => [step(), ring.number("syncedSequence"), ring.number("unsyncedBytes")];
    ring.fsync = fsync;
    publish();
    step();
    publish("v".repeat(4000));
    const [, , unsyncedBytes] = state();
    endSync();
    assert.deepEqual(state(), [durableCount, durableCount, unsyncedBytes]);
  }
});

Deno.test("a request to rotate or stop is served after the running sync, despite new records", () => {
  for (const request of [REQUEST_ROTATE, REQUEST_STOP]) {
    const { ring, time, publish, step, endSync } = openDuringSync(FSYNC_INTERVAL);
    const ticket = ring.request(request);
    assert.equal(step(), 0);
    publish();
    time.nowMs += INTERVAL_MS;
    endSync();
    assert.deepEqual([step(), ring.isDone(request, ticket)], [2, true]);
  }
});

Deno.test("a write or sync that fails during a sync fails the WAL, with nothing reported as synced", () => {
  for (const failing of ["write", "sync"]) {
    const { disk, ring, publish, step, endSync } = openDuringSync(FSYNC_INTERVAL);
    disk.fault = (operation) => operation === failing ? { error: new Error("I/O error") } : null;
    publish();
    if (failing === "sync") endSync();
    assert.throws(step, /cannot write the WAL.*I\/O error/);
    disk.fault = () => null;
    if (failing === "write") endSync();
    for (let i = 0; i < 2; i++) step();
    assert.deepEqual([ring.isFailed, ring.number("syncedSequence")], [true, 0]);
  }
});

Deno.test("the WAL thread sleeps exactly until a sync is due, and polls only during a stream of writes", () => {
  const { time, publish, step, wait } = open(FSYNC_INTERVAL);
  const write = (afterMs: number) => {
    time.nowMs += afterMs;
    publish();
    step();
    return wait.ms;
  };
  assert.deepEqual([0, 100, 100, 100, 100].map(write), [1000, 900, 800, 700, 600]);
  assert.equal([1, 1, 1, 1].map(write).at(-1), "poll");
  time.nowMs += 96;
  assert.deepEqual([step(), wait.ms], [1, 500]);
  time.nowMs += 500;
  assert.equal(step(), 9);
});

Deno.test("the WAL thread does not fall asleep after a write or a new setting that it has not seen", () => {
  const { ring, writer, publish, step, wait } = open(FSYNC_INTERVAL);
  const writeInPlace = () => {
    publish();
    ring.waitForRole(ROLE_WAL_THREAD);
    writer.drain();
    ring.releaseRole();
  };
  const changes = [{ intervalMs: 10 }, { fsync: FSYNC_ALWAYS }].map((change) => () =>
    Object.assign(ring, change)
  );
  for (const event of [publish, writeInPlace, ...changes]) {
    step();
    assert.ok(!wait.isNeeded());
    event();
    assert.ok(wait.isNeeded());
  }
});

Deno.test("the WAL thread reports the age of its oldest unsynced record, which limits writes", () => {
  const { ring, time, publish, step } = open(FSYNC_INTERVAL);
  const reported = [1, 100, 200, 1 + INTERVAL_MS].map((nowMs) => {
    time.nowMs = nowMs;
    publish();
    step();
    return ring.number("unsyncedSinceMs");
  });
  assert.deepEqual(reported, [0, 100, 100, 0]);
});

Deno.test("under fsync always no reply waits for a poll, even during a stream of writes", () => {
  const { publish, step, wait } = open(FSYNC_ALWAYS);
  for (let i = 0; i < 8; i++) {
    publish();
    step();
    assert.notEqual(wait.ms, "poll");
  }
});

Deno.test("requests, and a shutdown, do not wait for a disk that keeps failing", () => {
  const { disk, ring, step } = open(FSYNC_INTERVAL);
  disk.fault = () => ({ error: new Error("I/O error") });
  ring.failInPlace("a worker's I/O error");
  assert.throws(step, /cannot write the WAL.*a worker's I\/O error/);
  for (const request of [REQUEST_SYNC, REQUEST_ROTATE, REQUEST_STOP]) {
    const ticket = ring.request(request);
    assert.ok(ring.hasRequests);
    step();
    assert.ok(ring.waitDone(request, ticket, 1));
  }
});

Deno.test("a bug ends the WAL thread, instead of being retried as a disk error", () => {
  for (const hasFailed of [false, true]) {
    const { disk, ring, publish, step } = open(FSYNC_INTERVAL);
    publish();
    if (hasFailed) {
      ring.failInPlace("I/O error");
      assert.throws(step, /cannot write the WAL/);
    }
    disk.fault = () => ({ error: new TypeError("a bug") });
    assert.throws(step, TypeError);
  }
});

Deno.test("the first prefilled file is used at once, and a shutdown removes an unused one", () => {
  const { disk, ring, publish, step } = open(FSYNC_ALWAYS);
  const names = [1, 2].map(() => {
    makeSpare(disk, 4096);
    ring.request(REQUEST_SPARE);
    step();
    return disk.list();
  });
  assert.deepEqual(names, [[segmentName(1)], [segmentName(1), "spare.tmp"]]);
  publish();
  ring.request(REQUEST_STOP);
  assert.deepEqual([step(), disk.list()], [1, [segmentName(1)]]);
});

Deno.test("the WAL thread lets the event loop end a background sync", async () => {
  const { disk, ring, publish, loop } = open(FSYNC_NEVER);
  disk.onSyncStart = (end) => setTimeout(end);
  publish();
  const ticket = ring.request(REQUEST_SYNC);
  const running = loop.run(() => !ring.isDone(REQUEST_SYNC, ticket));
  await until("the sync", () => ring.isSynced(ring.tail));
  await running;
});
