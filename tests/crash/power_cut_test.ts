// suite: long
// A crash at every operation of the WAL, a rotation or a snapshot, on a disk that loses and
// reorders unsynced writes.
//
// MAYFLY_POWER_CUT_SEEDS is the number of seeds (default 2), and MAYFLY_TEST_SEED the first one.

import assert from "node:assert/strict";
import { SimulatedDisk, Stopped } from "../support/faults/simulated_disk.ts";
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
/** The share of unsynced writes that a power cut keeps, in tenths. */
const KEPT_OF_TEN = [0, 5, 8, 10];

/** Stores are slow to create, so these two are flushed and reused. */
const SECOND = openSmallStore();
const THIRD = openSmallStore();

/** Runs a server on the disk until the disk stops it. */
function live(disk: SimulatedDisk, random: Random, promises: Promises, steps: number): void {
  let log: SimulatedLog | null = null;
  try {
    // Use a fresh store, because records left in the ring at the crash never release their memory.
    log = SimulatedLog.start(disk, random, promises, openSmallStore());
    for (let step = 0; step < steps; step++) log.step();
    log.close();
  } catch (error) {
    if (!(error instanceof Stopped)) throw error;
    log?.noteSynced();
  }
}

function copyOf(promises: Promises): Promises {
  const copy = new Promises();
  for (const [sequence, model] of promises.models) copy.models.set(sequence, model);
  copy.last = promises.last;
  copy.synced = promises.synced;
  return copy;
}

/**
 * Restarts after a crash, and checks that the second server's durable writes survive another crash.
 */
function goOn(disk: SimulatedDisk, seed: number, promises: Promises): void {
  const random = randomFrom(seed);
  const log = SimulatedLog.start(disk, random, promises, SECOND);
  // Clients can now read what was loaded, so it must be durable.
  promises.synced = promises.last;
  check(disk.afterPowerCut(random, 0), promises, THIRD);
  log.command();
  log.command();
  log.sync();
  for (const kept of [0, 8]) check(disk.afterPowerCut(random, kept), promises, THIRD);
}

function tell(seed: number, n: number, what: string, run: () => void): void {
  try {
    run();
  } catch (error) {
    throw new Error(`seed ${seed}, operation ${n}, ${what}: ${(error as Error).message}`, {
      cause: error,
    });
  }
}

Deno.test("recover() finds all durable writes after a crash at any operation", () => {
  let crashes = 0;
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
    const whole = new SimulatedDisk(), promises = new Promises();
    live(whole, randomFrom(seed), promises, STEPS);
    check(whole.afterPowerCut(randomFrom(seed), 0), promises, THIRD);
    assert.equal(promises.synced, promises.last, "a log that was closed keeps everything");
    const operations = whole.operations;
    for (let n = 1; n <= operations; n++) {
      const disk = new SimulatedDisk(), promises = new Promises(), cuts = randomFrom(seed + n);
      disk.stopAt = n;
      tell(seed, n, "before the crash", () => live(disk, randomFrom(seed), promises, STEPS));
      disk.restart();
      for (const kept of KEPT_OF_TEN) {
        tell(seed, n, `power cut that keeps ${kept} of 10`, () => {
          const left = disk.afterPowerCut(cuts, kept);
          goOn(left, seed, copyOf(promises));
        });
        crashes++;
      }
      tell(seed, n, "kill, then a power cut", () => goOn(disk, seed, copyOf(promises)));
    }
  }
  console.log(`seed ${FIRST_SEED}: ${crashes} power cuts`);
});
