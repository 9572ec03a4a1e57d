// The snapshot thread's decisions, with the WAL loop on a simulated disk that fails on demand.
import assert from "node:assert/strict";
import { Clock } from "../../../src/clock.ts";
import { SEGMENT_BYTES_MAX } from "../../../src/limits.ts";
import type { Store } from "../../../src/store/store.ts";
import { EffectRecorder } from "../../../src/persistence/effect_recorder.ts";
import { WalCompactor } from "../../../src/persistence/wal_compactor.ts";
import { StoreParts } from "../../../src/persistence/ring_parts.ts";
import {
  FSYNC_ALWAYS,
  FSYNC_NEVER,
  REQUEST_STOP,
  ROLE_WAL_THREAD,
} from "../../../src/wal/wal_state.ts";
import { LogWriter } from "../../../src/wal/writer/log_writer.ts";
import { createRingMemory, LOG_WORKING, Ring } from "../../../src/wal/ring.ts";
import { sequenceOfName } from "../../../src/wal/files/segment.ts";
import { WriterLoop } from "../../../src/wal/writer/writer_loop.ts";
import { SERVER_ID } from "../../support/engine/log_maker.ts";
import { SimulatedDisk } from "../../support/faults/simulated_disk.ts";
import { openStore } from "../../support/store/store_access.ts";

const TABLE = Uint8Array.from({ length: 16 }, (_, i) => i);

/** The store, WAL and snapshot thread of one server, with a manual clock. */
class KeptLog {
  readonly ring = new Ring(createRingMemory(2 ** 20));
  readonly lines: string[] = [];
  readonly compactor: WalCompactor;
  readonly #access = openStore({
    shardCount: 2,
    maxmemoryBytes: 2 ** 22,
    maxValueBytes: 2 ** 16,
  });
  readonly #recorder = new EffectRecorder(this.#access.store, this.ring);
  readonly #loop: WriterLoop;
  readonly releases: boolean[] = [];
  readonly settings = { snapshotAgeS: 3600 };
  isAnswering = true;
  nowMs = 0;
  freeBytes = Infinity;
  onPause: (store: Store) => void = () => {};

  constructor(readonly disk: SimulatedDisk, firstSequence = 1) {
    const { ring } = this, { store, memory } = this.#access, parts = new StoreParts(store);
    ring.fsync = FSYNC_NEVER;
    const writer = new LogWriter({ disk, ring, parts, serverId: SERVER_ID, firstSequence });
    ring.waitForRole(ROLE_WAL_THREAD);
    writer.open();
    ring.releaseRole();
    const nowMs = () => this.nowMs, clock = new Clock(memory.clock, nowMs);
    const log = (_level: string, text: string) => void this.lines.push(text);
    const waiting = { gather: () => {}, rest: () => {}, sleep: () => {} };
    this.#loop = new WriterLoop({ ring, writer, waiting, nowMs, log });
    this.compactor = new WalCompactor({
      disk,
      space: () => ({ freeBytes: this.freeBytes, totalBytes: Infinity }),
      ring,
      store,
      settings: this.settings,
      serverId: SERVER_ID,
      table: () => TABLE,
      clock,
      nowMs,
      waitDone: (what, number) => {
        if (this.isAnswering) this.turn();
        return ring.isDone(what, number);
      },
      releaseSpace: (isFull) => void this.releases.push(isFull),
      pause: () => this.onPause(store),
      sleep: (ms) => {
        this.nowMs += ms;
      },
      log,
    });
  }

  set(name: string): void {
    const key = this.#access.key(name);
    assert.ok(this.#recorder.admit(1000, 0) && this.#access.put(name, TABLE));
    this.#recorder.put(this.#access.shardOf(key).number, key);
    this.#recorder.publish();
  }

  flush(): void {
    assert.ok(this.#recorder.admit(1000, 0));
    this.#recorder.flush(-1);
    this.#recorder.publish();
  }

  /** Lets both threads run now and after `ms`. Returns the number of snapshots so far. */
  snapshotsAfter(ms: number): number {
    for (const stepMs of [0, ms]) {
      this.nowMs += stepMs;
      this.turn();
      this.compactor.check();
    }
    return this.ring.number("snapshots");
  }

  /** Whether a write is admitted, after giving back the credit from earlier commands. */
  admits(): boolean {
    this.#recorder.close();
    return this.#recorder.admit(1000, 0);
  }

  turn(): void {
    this.#loop.step();
  }

  files(kind: "wal" | "snapshot"): string[] {
    return this.disk.list().filter((name) => sequenceOfName(name, kind) !== null);
  }
}

Deno.test("a snapshot succeeds even if an obsolete file cannot be removed, and the next one removes it", () => {
  const disk = new SimulatedDisk(), log = new KeptLog(disk);
  log.set("a");
  disk.fault = (operation) =>
    operation === "remove" ? { error: new Error("Operation not permitted") } : null;
  assert.equal(log.compactor.snapshot(), null);
  assert.deepEqual([log.ring.number("snapshots"), log.ring.number("snapshotOk")], [1, 1]);
  assert.deepEqual([log.files("snapshot").length, log.files("wal").length], [1, 2]);
  assert.match(log.lines.at(-1)!, /^cannot remove obsolete files after a snapshot: Operation not/);
  assert.ok(log.ring.number("sizeBytes") > 0, "the file that is left counts");
  disk.fault = () => null;
  log.set("b");
  assert.equal(log.compactor.snapshot(), null);
  assert.deepEqual([log.files("snapshot").length, log.files("wal").length], [1, 1]);
});

Deno.test("after a restart, the WAL's size is compared with the loaded snapshot's", () => {
  const disk = new SimulatedDisk(), before = new KeptLog(disk);
  for (let i = 0; i < 100; i++) before.set(`key:${i}`);
  assert.equal(before.compactor.snapshot(), null);
  const bytes = before.ring.number("snapshotBytes"), { ring, compactor } = new KeptLog(disk, 101);
  assert.ok(bytes > 1000);
  assert.equal(ring.number("snapshotBytes"), bytes);
  ring.compactBytesMin = 1;
  ring.compactPercent = 100;
  ring.setNumber("segmentBytes", bytes);
  compactor.check();
  assert.equal(ring.number("snapshots"), 0, "the log is no longer than the snapshot");
  ring.setNumber("segmentBytes", bytes * 2);
  compactor.check();
  assert.equal(ring.number("snapshots"), 1);
});

Deno.test("a snapshot that cannot start is counted, and reports why", () => {
  const log = new KeptLog(new SimulatedDisk()), { ring, compactor } = log;
  const told = () => [ring.number("snapshotFailures"), ring.number("snapshotOk")];
  log.isAnswering = false;
  assert.equal(compactor.snapshot(), "the WAL is stalled");
  assert.deepEqual(told(), [1, -1]);
  log.isAnswering = true;
  log.turn();
  assert.equal(compactor.snapshot(), null);
  assert.deepEqual(told(), [1, 1]);
  ring.failInPlace("no space left");
  assert.equal(compactor.snapshot(), "the WAL has failed: no space left");
  assert.deepEqual(told(), [2, -1]);
  assert.deepEqual(log.files("snapshot").length, 1);
  // The WAL and snapshot threads recover automatically.
  for (let i = 0; i < 4; i++, log.nowMs += 5000) {
    log.turn();
    compactor.check();
  }
  assert.equal(ring.state, LOG_WORKING);
  assert.deepEqual(told(), [2, 1]);
});

Deno.test("a command waits if the remaining space is kept for a snapshot, but admitted ones are written", () => {
  const log = new KeptLog(new SimulatedDisk()), { ring } = log;
  log.set("a");
  ring.setSpace(1);
  assert.ok(!log.admits(), "there is no space for it");
  log.turn();
  assert.ok(ring.isEmpty, "what was admitted before is written");
  assert.equal(ring.waitingBytes, 0, "who waits holds nothing");
  log.compactor.check();
  assert.ok(log.admits(), "the compactor has found space");
});

Deno.test("a snapshot yields to a series of renames, but not for ever", () => {
  for (const [attemptMs, expected] of [[0, 8], [20_000, 2]]) {
    const log = new KeptLog(new SimulatedDisk());
    log.set("a");
    let renames = 0;
    log.onPause = ({ renameGate }) => {
      if (!renameGate.forceOpen()) return;
      renames++;
      log.nowMs += attemptMs;
    };
    assert.equal(log.compactor.snapshot(), null);
    assert.deepEqual([renames, log.files("snapshot").length], [expected, 1]);
    assert.equal(log.nowMs, expected * (attemptMs + 250));
  }
});

Deno.test("optional files may give up their space before a snapshot, and must if it finds the disk full", () => {
  const log = new KeptLog(new SimulatedDisk());
  const error = Object.assign(new Error("Quota exceeded"), { code: "EDQUOT" });
  log.set("a");
  log.onPause = () => assert.fail(error);
  assert.equal(log.compactor.snapshot(), "Quota exceeded");
  assert.deepEqual(log.releases, [false, true]);
});

Deno.test("a failed snapshot leaves no file, and is repeated only after a pause", () => {
  for (const hasWalFailed of [false, true]) {
    const log = new KeptLog(new SimulatedDisk());
    const { ring, compactor, disk } = log;
    const failuresAfter = (ms: number): number => {
      log.nowMs += ms;
      log.turn();
      compactor.check();
      return ring.number("snapshotFailures");
    };
    ring.compactBytesMin = 1;
    ring.compactPercent = 100;
    log.set("a");
    if (hasWalFailed) ring.failInPlace("Input/output error");
    log.turn();
    log.onPause = () => assert.fail("Input/output error");
    assert.deepEqual([0, 999, 1].map(failuresAfter), [1, 1, 2]);
    assert.deepEqual(disk.list().filter((name) => name.startsWith("snapshot-")), []);
  }
});

Deno.test("a snapshot does not start if the sync before it fails", () => {
  const log = new KeptLog(new SimulatedDisk());
  const faults = [{ error: new Error("Input/output error") }];
  log.set("a");
  log.disk.fault = (operation) => operation === "sync" ? faults.pop() ?? null : null;
  assert.equal(log.compactor.snapshot(), "the WAL has failed: Input/output error");
  assert.deepEqual(log.files("snapshot"), []);
});

Deno.test("no snapshot is attempted after the WAL has stopped", () => {
  const log = new KeptLog(new SimulatedDisk());
  log.ring.compactBytesMin = 1;
  log.ring.compactPercent = 100;
  log.ring.request(REQUEST_STOP);
  log.turn();
  log.isAnswering = false;
  log.compactor.check();
  assert.deepEqual(log.lines, []);
});

Deno.test("a segment is prefilled only with ample space, and never again once a quota is hit", () => {
  const log = new KeptLog(new SimulatedDisk());
  const error = Object.assign(new Error("Quota exceeded"), { code: "EDQUOT" });
  const filesCreatedAfter = (ms: number): string[] => {
    const names: string[] = [];
    log.disk.fault = (operation, name) => {
      if (operation === "create") names.push(name);
      return { error };
    };
    log.nowMs += ms;
    log.compactor.check();
    return names;
  };
  log.ring.fsync = FSYNC_ALWAYS;
  log.freeBytes = 2 * SEGMENT_BYTES_MAX;
  assert.deepEqual(filesCreatedAfter(0), []);
  log.freeBytes = Infinity;
  log.ring.setNumber("hasSpare", 1);
  assert.deepEqual(filesCreatedAfter(60_000), [], "the last one is still unused");
  log.ring.setNumber("hasSpare", 0);
  assert.match(filesCreatedAfter(0).join(), /reserve.*,spare\.tmp$/);
  assert.deepEqual(filesCreatedAfter(60_000), []);
});

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** Returns a WAL that is too short for a snapshot, and has one change. */
function quietLog(): KeptLog {
  const log = new KeptLog(new SimulatedDisk());
  log.ring.compactPercent = 100;
  log.ring.compactBytesMin = 2 ** 30;
  assert.equal(log.snapshotsAfter(DAY_MS), 0, "an empty WAL has no age");
  log.set("a");
  return log;
}

Deno.test("a snapshot starts when the oldest change is an hour old, and only once", () => {
  const log = quietLog();
  assert.equal(log.snapshotsAfter(HOUR_MS - 1), 0);
  log.set("b");
  assert.equal(log.snapshotsAfter(1), 1);
  assert.equal(log.snapshotsAfter(DAY_MS), 1);
  log.set("c");
  assert.deepEqual([log.snapshotsAfter(HOUR_MS - 1), log.snapshotsAfter(1)], [1, 2]);
});

Deno.test("snapshot-age 0 and auto-aof-rewrite-percentage 0 each turn the age off", () => {
  const log = quietLog();
  log.settings.snapshotAgeS = 0;
  assert.equal(log.snapshotsAfter(DAY_MS), 0);
  log.settings.snapshotAgeS = 60;
  log.ring.compactPercent = 0;
  assert.equal(log.snapshotsAfter(DAY_MS), 0);
  log.ring.compactPercent = 100;
  assert.equal(log.snapshotsAfter(0), 1);
});

Deno.test("the age waits for a hundred times the last snapshot's duration", () => {
  const log = quietLog();
  log.onPause = () => log.nowMs += 60_000;
  assert.equal(log.compactor.snapshot(), null);
  const restMs = 100 * log.ring.number("snapshotMs");
  assert.ok(restMs > HOUR_MS);
  log.set("b");
  assert.deepEqual([log.snapshotsAfter(restMs - 1), log.snapshotsAfter(1)], [1, 2]);
});

Deno.test("the age starts no snapshot that might not fit, and repeats a failed one after an hour", () => {
  const log = quietLog();
  log.freeBytes = 2 ** 20;
  assert.equal(log.snapshotsAfter(DAY_MS), 0);
  assert.deepEqual(log.lines.filter((line) => /snapshot failed/.test(line)), []);
  log.freeBytes = Infinity;
  log.onPause = () => assert.fail("I/O error");
  log.snapshotsAfter(HOUR_MS - 1);
  assert.equal(log.ring.number("snapshotFailures"), 1);
  log.onPause = () => {};
  assert.equal(log.snapshotsAfter(1), 1);
});

Deno.test("the age keeps the WAL for a day after a flush, also one during the snapshot", () => {
  const log = quietLog();
  log.flush();
  assert.equal(log.snapshotsAfter(DAY_MS - 1), 0);
  const [firstSegment] = log.files("wal");
  log.onPause = () => log.flush();
  assert.equal(log.snapshotsAfter(1), 0);
  assert.ok(log.files("wal").includes(firstSegment));
  assert.deepEqual(log.disk.list().filter((name) => name.startsWith("snapshot")), []);
  assert.equal(log.ring.number("snapshotFailures"), 0);
  log.onPause = () => {};
  assert.deepEqual([log.snapshotsAfter(HOUR_MS - 1), log.snapshotsAfter(1)], [0, 1]);
});

Deno.test("a daily flush gets its snapshot an hour after every second one", () => {
  const log = quietLog();
  for (const count of [0, 1]) {
    log.flush();
    assert.equal(log.snapshotsAfter(DAY_MS - 1), count);
    log.flush();
    assert.deepEqual([log.snapshotsAfter(HOUR_MS - 1), log.snapshotsAfter(1)], [count, count + 1]);
  }
});

Deno.test("frequent flushes keep the WAL for two days, and then discard no snapshot", () => {
  const log = quietLog();
  for (let i = 0; i < 96; i++) {
    log.flush();
    assert.equal(log.snapshotsAfter(HOUR_MS / 2 - (i === 0 ? 1 : 0)), 0);
  }
  log.onPause = () => log.flush();
  assert.equal(log.snapshotsAfter(1), 1);
});
