// suite: long
// Threads send to each other's inboxes across every wraparound, while some readers stall. No
// message may be lost, duplicated or torn. Each connection's messages keep their order, and
// messages sent under one lock have the same order for all readers. MAYFLY_TEST_SEED sets the seed,
// and MAYFLY_SIM_MESSAGES the length of the run.
import assert from "node:assert/strict";
import { createInboxMemory } from "../../src/process/inbox.ts";
import { type InboxTask, LOG_WORDS } from "./inbox_worker.ts";
import { SEED } from "../support/seed.ts";

const MESSAGES = Number(Deno.env.get("MAYFLY_SIM_MESSAGES") ?? 1000);
const WORKERS = 3;
const CONNECTIONS = 3;
const LOCKS = 2;
/** Small, so that it fills and wraps hundreds of times. Some messages exceed it. */
const INBOX_BYTES = 4096;
const LENGTH_MAX = 6000;
const HANG_MS = 60_000;

interface Report {
  readonly counts?: readonly number[];
  readonly log?: readonly number[];
}

/** Returns each worker's next report. Rejects if any of them fails, or after HANG_MS. */
function reportsOf(workers: readonly Worker[]): Promise<Report[]> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`hangs, seed ${SEED}`)), HANG_MS);
    Promise.all(workers.map((worker) =>
      new Promise<Report>((report, fail) => {
        worker.onmessage = ({ data }) => report(data);
        worker.onerror = (event) => {
          event.preventDefault();
          fail(new Error(`${event.message}, seed ${SEED}`));
        };
      })
    )).then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

for (const cursorStart of [0, 2 ** 31 - 64, 2 ** 32 - 64]) {
  Deno.test(`inboxes keep every message and its order, with cursors from ${cursorStart} on`, async () => {
    console.log(`seed ${SEED}`);
    const memories = Array.from(
      { length: WORKERS },
      () => createInboxMemory(INBOX_BYTES, cursorStart),
    );
    const locks = new Int32Array(new SharedArrayBuffer(LOCKS * 8));
    const workers = memories.map(() => {
      return new Worker(new URL("./inbox_worker.ts", import.meta.url), { type: "module" });
    });
    try {
      const sent = reportsOf(workers);
      workers.forEach((each, worker) => {
        const task: InboxTask = {
          memories,
          locks,
          worker,
          connections: CONNECTIONS,
          messages: MESSAGES,
          lengthMax: LENGTH_MAX,
          seed: SEED,
        };
        each.postMessage(task);
      });
      const counts = (await sent).map((report) => report.counts!);
      const logged = reportsOf(workers);
      workers.forEach((worker, i) => {
        worker.postMessage(counts.reduce((sum, each) => sum + each[i], 0));
      });
      for (const { log } of await logged) checkOrder(log!);
    } finally {
      for (const worker of workers) worker.terminate();
    }
  });
}

/** Checks that both sequence numbers strictly ascend, which also rules out duplicates. */
function checkOrder(log: readonly number[]): void {
  const places = new Map<number, number>(), numbers = new Map<number, number>();
  for (let at = 0; at < log.length; at += LOG_WORDS) {
    const [lock, place, connection, number] = log.slice(at, at + LOG_WORDS);
    const where = `message ${at / LOG_WORDS}, seed ${SEED}`;
    assert.ok(place > (places.get(lock) ?? -1), `order under lock ${lock}: ${where}`);
    assert.ok(number > (numbers.get(connection) ?? -1), `order of ${connection}: ${where}`);
    places.set(lock, place);
    numbers.set(connection, number);
  }
  assert.ok(log.length > 0);
}
