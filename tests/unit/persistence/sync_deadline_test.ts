// When writes wait for an overdue sync, and when they continue.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { UNSYNCED_MS_MAX } from "../../../src/limits.ts";
import { EffectRecorder } from "../../../src/persistence/effect_recorder.ts";
import { createRingMemory, Ring } from "../../../src/wal/ring.ts";
import { FSYNC_INTERVAL, FSYNC_NEVER } from "../../../src/wal/wal_state.ts";
import { StoppedClock } from "../../support/stopped_clock.ts";
import { openStore } from "../../support/store/store_access.ts";

const HOUR_MS = 3_600_000;
const INTERVAL_MS = 100;
const AGE_MS_MAX = UNSYNCED_MS_MAX + INTERVAL_MS;
const TIMEOUT_MS = 10_000;

/** Lengthens the waits, so that a timeout cannot pass for a wake-up. */
class PatientRing extends Ring {
  override creditChanged(_: number, isOver: () => boolean): Promise<void> {
    return super.creditChanged(TIMEOUT_MS, isOver);
  }
}

/** A WAL with a write that has just been left unsynced. */
class UnsyncedWal {
  readonly clock: StoppedClock = new StoppedClock();
  readonly ring: Ring = new PatientRing(createRingMemory(2 ** 20));
  readonly recorder: EffectRecorder = new EffectRecorder(
    openStore().store,
    this.ring,
    () => this.clock.nowMs,
  );

  constructor(threadSkewMs: number = 0) {
    this.ring.fsync = FSYNC_INTERVAL;
    this.ring.intervalMs = INTERVAL_MS;
    this.ring.setNumber("unsyncedSinceMs", this.clock.nowMs + threadSkewMs);
  }

  admitsAfter(ms: number): boolean {
    this.clock.advance(ms);
    return this.recorder.admit(100, this.clock.nowMs);
  }

  endSync(): void {
    this.ring.setNumber("unsyncedSinceMs", 0);
    this.ring.setSynced(this.ring.head);
  }
}

Deno.test("admit() ignores a jump of the expiry clock", () => {
  const { recorder, clock } = new UnsyncedWal();
  assert.ok(recorder.admit(100, clock.nowMs + HOUR_MS));
});

Deno.test("admit() keeps the limit if the WAL thread's clock has another origin", () => {
  for (const skewMs of [0, HOUR_MS, -HOUR_MS]) {
    const wal = new UnsyncedWal(skewMs);
    assert.deepEqual([0, AGE_MS_MAX, 1].map((ms) => wal.admitsAfter(ms)), [true, true, false]);
  }
});

for (const moment of ["before", "during"]) {
  Deno.test(`waitForSpace() resolves at once if the sync ends ${moment} the wait`, async () => {
    const wal = new UnsyncedWal();
    assert.ok(!wal.admitsAfter(AGE_MS_MAX + 1));
    if (moment === "before") wal.endSync();
    const woken = wal.recorder.waitForSpace().then(() => "woken");
    if (moment === "during") wal.endSync();
    const late = Promise.withResolvers<string>();
    const timer = setTimeout(late.resolve, TIMEOUT_MS / 2, "late");
    assert.equal(await Promise.race([woken, late.promise]), "woken");
    clearTimeout(timer);
    assert.ok(wal.admitsAfter(0));
  });
}

Deno.test("evictions wait for an overdue sync too, but nothing waits under fsync never", () => {
  const wal = new UnsyncedWal();
  assert.ok(!wal.admitsAfter(AGE_MS_MAX + 1));
  assert.ok(!wal.recorder.admitEviction(0, 100, wal.clock.nowMs));
  wal.ring.fsync = FSYNC_NEVER;
  assert.ok(wal.admitsAfter(HOUR_MS));
});

Deno.test("waitForSpace() does not spin while the ring is full and no sync is overdue", async () => {
  const wal = new UnsyncedWal();
  assert.ok(wal.ring.takeCredit(wal.ring.capacityUnits));
  assert.ok(!wal.admitsAfter(0));
  const woken = wal.recorder.waitForSpace();
  assert.equal(await Promise.race([woken, setImmediate("waiting")]), "waiting");
  wal.endSync();
});
