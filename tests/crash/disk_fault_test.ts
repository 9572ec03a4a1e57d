// suite: long
// A disk that fails for a while, starting at any operation of the WAL, a rotation or a snapshot.
// Writes stop and then resume automatically, and no power cut before, during or after the failure
// loses durable data.
//
// MAYFLY_POWER_CUT_SEEDS is the number of seeds (default 2), and MAYFLY_TEST_SEED the first one.

import assert from "node:assert/strict";
import { LOG_WORKING } from "../../src/wal/ring.ts";
import { type Operation, SimulatedDisk, Stopped } from "../support/faults/simulated_disk.ts";
import {
  check,
  openSmallStore,
  Promises,
  SimulatedLog,
} from "../support/simulation/simulated_log.ts";
import { type Random, randomFrom } from "../support/store/store_access.ts";
import { SEED } from "../support/seed.ts";

const SEEDS = Number(Deno.env.get("MAYFLY_POWER_CUT_SEEDS") ?? "2");
const FIRST_SEED = SEED;
const STEPS = 50;
/** The steps of the WAL or snapshot thread that recovery may take once the disk works again. */
const CURES_MAX = 10;
const CHECKED = openSmallStore();

const FAULTS: readonly {
  readonly text: string;
  readonly code?: string;
  readonly isFor: (what: Operation) => boolean;
}[] = [
  {
    text: "No space left on device (os error 28)",
    code: "ENOSPC",
    isFor: (what) => what === "write" || what === "create",
  },
  { text: "Input/output error (os error 5)", isFor: () => true },
  { text: "Input/output error (os error 5) on sync", isFor: (what) => what.startsWith("sync") },
];

interface Trial {
  readonly seed: number;
  /** The first operation that fails, and the number of operations for which the fault lasts. */
  readonly failsAt: number;
  readonly failsFor: number;
  readonly stopAt: number;
}

/** Runs a server through one disk fault. Returns the number of WAL failures. */
function live(disk: SimulatedDisk, promises: Promises, trial: Trial, random: Random): number {
  const kind = FAULTS[random.below(FAULTS.length)];
  disk.stopAt = trial.stopAt;
  disk.fault = (what) => {
    const since = disk.operations - trial.failsAt;
    if (since < 0 || since >= trial.failsFor || !kind.isFor(what)) return null;
    const error = Object.assign(new Error(kind.text), { code: kind.code });
    return { error, doneBytes: random.below(2) * random.below(60) };
  };
  let log: SimulatedLog | null = null;
  try {
    try {
      log = SimulatedLog.start(disk, randomFrom(trial.seed), promises, openSmallStore());
    } catch (error) {
      // Startup fails while the disk does, so try again without the fault.
      if (error instanceof Stopped || !(error as Error).message.includes("os error")) throw error;
      disk.fault = () => null;
      log = SimulatedLog.start(disk, randomFrom(trial.seed), promises, openSmallStore());
    }
    for (let step = 0; step < STEPS; step++) log.step();
    disk.fault = () => null;
    for (let i = 0; i < CURES_MAX && log.ring.state !== LOG_WORKING; i++) log.step();
    assert.equal(log.ring.state, LOG_WORKING, "the log is not cured on a disk that works again");
    log.command();
    log.close();
    assert.equal(promises.synced, promises.last, "a log that was closed keeps everything");
  } catch (error) {
    if (!(error instanceof Stopped)) throw error;
    log?.noteSynced();
  }
  return log?.ring.failures ?? 0;
}

/** Runs a trial, and checks the state after each of several power cuts. */
function trying(trial: Trial): { operations: number; failures: number } {
  const disk = new SimulatedDisk(), promises = new Promises();
  const random = randomFrom(trial.seed ^ (trial.failsAt * 7919));
  try {
    const failures = live(disk, promises, trial, random);
    const { operations } = disk;
    disk.restart();
    for (const kept of [0, 5, 10]) check(disk.afterPowerCut(random, kept), promises, CHECKED);
    check(disk, promises, CHECKED);
    return { operations, failures };
  } catch (error) {
    const message = `${JSON.stringify(trial)}: ${(error as Error).message}`;
    throw new Error(message, { cause: error });
  }
}

Deno.test("the WAL loses no durable write when the disk fails at any operation", () => {
  let failures = 0, trials = 0;
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
    const { operations } = trying({ seed, failsAt: Infinity, failsFor: 0, stopAt: Infinity });
    for (let failsAt = 1; failsAt <= operations; failsAt++) {
      const random = randomFrom(seed + failsAt), failsFor = 1 + random.below(2) * random.below(12);
      const trial = { seed, failsAt, failsFor };
      failures += trying({ ...trial, stopAt: Infinity }).failures;
      failures += trying({ ...trial, stopAt: failsAt + 1 + random.below(30) }).failures;
      trials += 2;
    }
  }
  console.log(`seed ${FIRST_SEED}: ${trials} lives, ${failures} failures of the log`);
  assert.ok(failures > 0, "no fault met the log");
});
