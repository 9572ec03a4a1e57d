// A shard's seqlock: wraparound, read validation, waiters, and mutual exclusion between threads.
import assert from "node:assert/strict";
import * as L from "../../../src/store/layout.ts";
import {
  beginRead,
  lockRead,
  lockWrite,
  unlockRead,
  unlockWrite,
  validateRead,
} from "../../../src/store/shard_lock.ts";
import { openStore } from "../../support/store/store_access.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";
import { type LockTask, SIGNS } from "./lock_worker.ts";
import { until } from "../../support/polling.ts";

const HANG_MS = 30_000;

function header(start: number): Int32Array<SharedArrayBuffer> {
  const words = new Int32Array(new SharedArrayBuffer(L.HEADER_WORDS * 4));
  words[L.LOCK] = start;
  return words;
}

/** Runs the task on `threads` workers. Returns how often a lock holder saw interference. */
async function runThreads(threads: number, task: LockTask): Promise<number> {
  const timers: ReturnType<typeof setTimeout>[] = [];
  const url = new URL("./lock_worker.ts", import.meta.url);
  const workers = Array.from({ length: threads }, () => new Worker(url, { type: "module" }));
  try {
    const results = await Promise.all(
      workers.map((worker) =>
        new Promise<number>((resolve, reject) => {
          worker.onmessage = ({ data }) => resolve(data.disturbed);
          worker.onerror = (event) => {
            event.preventDefault();
            reject(new Error(event.message));
          };
          timers.push(setTimeout(() => reject(new Error("a thread does not end")), HANG_MS));
          worker.postMessage(task);
        })
      ),
    );
    return results.reduce((sum, each) => sum + each, 0);
  } finally {
    timers.forEach((timer) => clearTimeout(timer));
    for (const worker of workers) worker.terminate();
  }
}

/** Initial lock words just before, at and after each wraparound of the count. */
const STARTS = [0, -4, -8, 2 ** 31 - 4, 2 ** 31 - 8, -(2 ** 31)];

Deno.test("validateRead() detects changes across wraparounds of the count", () => {
  for (const start of STARTS) {
    const words = header(start);
    for (let change = 1; change <= 5; change++) {
      const begun = beginRead(words);
      assert.ok(validateRead(words, begun));
      lockWrite(words);
      assert.equal(validateRead(words, begun), false, "while changing");
      const within = beginRead(words);
      assert.equal(validateRead(words, within), false, "begun while changing");
      unlockWrite(words);
      assert.equal(validateRead(words, begun), false, "after the change");
      assert.equal(validateRead(words, within), false, "begun while changing, ended after");
      assert.equal(words[L.LOCK], (start + 4 * change) | 0);
    }
  }
});

Deno.test("lockRead() does not invalidate lock-free reads", () => {
  for (const start of STARTS) {
    const words = header(start), before = beginRead(words);
    lockRead(words);
    assert.ok(validateRead(words, before), "taken during the read");
    const within = beginRead(words);
    assert.ok(validateRead(words, within), "held all the time");
    unlockRead(words);
    assert.ok(
      validateRead(words, before) && validateRead(words, within),
      "released during the read",
    );
    assert.equal(words[L.LOCK], start);
    lockWrite(words);
    unlockWrite(words);
    assert.ok(!validateRead(words, before) && !validateRead(words, within));
  }
});

Deno.test("a store works the same when its locks start just below a wrap", () => {
  for (const lockStart of STARTS) {
    const access = openStore({ shardCount: 1, lockStart });
    for (let i = 0; i < 50; i++) assert.ok(access.put(`${i}`, new Uint8Array(i)));
    for (let i = 0; i < 50; i++) assert.equal(access.get(`${i}`)?.length, i);
    checkInvariants(access.store);
  }
});

Deno.test("lockWrite() and lockRead() of four threads keep a plain counter exact", async () => {
  const words = header(-400), counter = new SharedArrayBuffer(64), rounds = 200_000;
  const disturbed = await runThreads(4, {
    words: words.buffer,
    counter,
    rounds,
    readingEvery: 3,
  });
  assert.equal(new Int32Array(counter)[0], 4 * rounds);
  assert.equal(disturbed, 0);
  assert.equal(words[L.WAITERS], 0);
  assert.equal(words[L.LOCK], (-400 + 4 * 4 * (rounds - Math.floor(rounds / 3))) | 0);
});

for (
  const [what, lock, unlock] of [
    ["unlockWrite", lockWrite, unlockWrite],
    ["unlockRead", lockRead, unlockRead],
  ] as const
) {
  Deno.test(`${what}() wakes a thread that sleeps on the lock`, async () => {
    const words = header(0), counter = new SharedArrayBuffer(64);
    const { notify } = Atomics;
    let woken = 0, rounds = 0;
    Atomics.notify = ((...args: [Int32Array, number, number]) => {
      const count = notify(...args);
      woken += count;
      return count;
    }) as typeof notify;
    try {
      // A waiter registers just before it sleeps, so a round may unlock too early to wake it.
      for (; woken === 0; rounds++) {
        assert.ok(rounds < 20, "no waiter was ever woken");
        lock(words);
        const isDone = runThreads(1, { words: words.buffer, counter, rounds: 1, readingEvery: 2 });
        await until("the lock has its waiters", () => Atomics.load(words, L.WAITERS) > 0);
        await new Promise((resolve) => setTimeout(resolve, 5));
        unlock(words);
        await isDone;
      }
    } finally {
      Atomics.notify = notify;
    }
    assert.equal(new Int32Array(counter)[0], rounds);
  });
}

Deno.test("lockWrite() serves all of several waiters in turn", async () => {
  const words = header(0), counter = new SharedArrayBuffer(64);
  lockWrite(words);
  const isDone = runThreads(3, { words: words.buffer, counter, rounds: 2_000, readingEvery: 2 });
  await until("the lock has its waiters", () => Atomics.load(words, L.WAITERS) >= 3);
  assert.equal(new Int32Array(counter)[0], 0, "nobody came in");
  unlockWrite(words);
  assert.equal(await isDone, 0);
  assert.equal(new Int32Array(counter)[0], 6_000);
  assert.equal(words[L.WAITERS], 0);
});

Deno.test("lockWrite() tolerates any number of spurious wake-ups", async () => {
  // This is what losing every race looks like. Only a lock that is never released may time out.
  const words = header(0), counter = new SharedArrayBuffer(64);
  lockWrite(words);
  const isDone = runThreads(1, { words: words.buffer, counter, rounds: 1, readingEvery: 2 });
  isDone.catch(() => {}); // awaited below; a rejection must not end the test earlier
  let woken = 0;
  for (let polls = 0; woken < 100; polls++) {
    assert.ok(polls < 10_000, `woken ${woken} times only`);
    woken += Atomics.notify(words, L.LOCK, 1);
    await new Promise((resolve) => setTimeout(resolve, 1));
  }
  unlockWrite(words);
  await isDone;
  assert.equal(new Int32Array(counter)[0], 1);
});

Deno.test("the setWaitHeartbeat() heartbeat repeats while another thread holds the lock", async () => {
  const words = header(0), counter = new SharedArrayBuffer(64), counts = new Int32Array(counter);
  lockWrite(words);
  const isDone = runThreads(1, { words: words.buffer, counter, rounds: 1, readingEvery: 2 });
  await until("the waiting thread reports", () => Atomics.load(counts, SIGNS) >= 2);
  assert.equal(counts[0], 0, "it waits still");
  unlockWrite(words);
  await isDone;
});
