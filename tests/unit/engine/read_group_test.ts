// Lock-free reads that are validated as a group. Replies and counts must equal those of single
// reads, despite concurrent writes.

import assert from "node:assert/strict";
import { COUNTER, type Counter } from "../../../src/telemetry/metrics.ts";
import { createInboxMemory } from "../../../src/process/inbox.ts";
import type { Shard } from "../../../src/store/store.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { SkippingClock } from "../../support/faults/skipping_clock.ts";

const SETUP = [
  "SET a 1",
  "SET b two",
  'SET empty ""',
  "SET passing 3 PX 100000",
].join("\r\n") + "\r\n";
const READS = [
  "GET a",
  "GET nobody",
  "STRLEN b",
  "TTL a",
  "GET",
  "GET empty",
  "GET passing",
  "GET b",
  "EXISTS a",
  "TYPE b",
  "GET a b",
  "GET b",
];
const COUNTED: readonly Counter[] = ["hits", "misses", "errors", "commands"];

function counts(path: EnginePath): number[] {
  return COUNTED.map((name) => path.engine.metrics.counters[COUNTER[name]]);
}

/** The replies to READS after SETUP, and what was counted meanwhile; `sent` in one batch or in many. */
function run(sent: readonly string[], prepare: (path: EnginePath) => void = () => {}) {
  const path = new EnginePath();
  path.replies(SETUP);
  prepare(path);
  const before = counts(path);
  const replies = sent.map((text) => path.replies(text)).join("");
  return { replies, counted: counts(path).map((count, i) => count - before[i]) };
}

const ONE_BY_ONE = READS.map((read) => `${read}\r\n`);

Deno.test("Engine replies to a group of reads as it does one by one", () => {
  assert.deepEqual(run([ONE_BY_ONE.join("")]), run(ONE_BY_ONE));
});

Deno.test("Engine repeats each read of a group that fails validation, and counts it once", () => {
  let asked = 0;
  const refusing = (path: EnginePath) => {
    path.engine.store.validateReads = () => (asked++, false);
  };
  assert.deepEqual(run([ONE_BY_ONE.join("")], refusing), run(ONE_BY_ONE));
  assert.ok(asked > 0);
});

Deno.test("Engine replies to each read of a group that meets a shard being written", () => {
  // Two of the reads are refused before they look at a shard.
  for (let busy = 0; busy < READS.length - 2; busy++) {
    let asked = 0;
    const changing = (path: EnginePath) => {
      const { store } = path.engine, beginRead = store.beginRead.bind(store);
      store.beginRead = (shard) => asked++ === busy ? 1 : beginRead(shard);
    };
    assert.deepEqual(run([ONE_BY_ONE.join("")], changing), run(ONE_BY_ONE), `at read ${busy}`);
    assert.ok(asked > busy, `only ${asked} reads came to their turn`);
  }
});

Deno.test("Engine notices a change of a shard that was read early in a group", () => {
  // After a slow batch, the commands of the next would run one by one, so that each is timed.
  using _ = new SkippingClock();
  const path = new EnginePath(), store = path.engine.store;
  path.replies(SETUP);
  const beginRead = store.beginRead.bind(store);
  let shardOfA: Shard | null = null, begun = 0;
  store.beginRead = (shard) => {
    if (begun++ === 0) shardOfA = shard;
    else if (begun === 3) {
      // Another worker changes the first read's shard while the third read begins.
      store.lockWrite(shardOfA!);
      store.unlockWrite(shardOfA!);
    }
    return beginRead(shard);
  };
  const replies = path.replies("GET a\r\nGET b\r\nGET nobody\r\n");
  assert.equal(replies, "$1\r\n1\r\n$3\r\ntwo\r\n$-1\r\n");
  assert.equal(begun, 6, "each read once with the group and once by itself");
});

Deno.test("Engine answers a read whose shard becomes locked in the middle of its group", () => {
  const path = new EnginePath(), store = path.engine.store;
  path.replies(SETUP);
  const beginRead = store.beginRead.bind(store);
  for (const which of [1, 2, 3]) {
    let begun = 0;
    // Odd, as while another worker changes the shard.
    store.beginRead = (shard) => ++begun === which ? beginRead(shard) | 1 : beginRead(shard);
    assert.equal(
      path.replies("GET a\r\nGET b\r\nGET nobody\r\n"),
      "$1\r\n1\r\n$3\r\ntwo\r\n$-1\r\n",
    );
  }
});

Deno.test("SRANDMEMBER returns a current member if its set is replaced during the draw", () => {
  const reader = new EnginePath(), { random } = Math;
  const writer = new EnginePath(null, [], {
    shared: {
      store: reader.memory,
      inboxes: [createInboxMemory()],
      workerIndex: 0,
    },
  });
  writer.engine.services.bus.close();
  const replace = (prefix: string, count: number) => {
    const members = Array.from({ length: count }, (_, i) => `${prefix}${i}`);
    writer.replies(`DEL set\r\nSADD set ${members.join(" ")}\r\n`);
  };
  // An integer array, a small set and a large set.
  for (const [prefix, count] of [["", 100], ["old", 100], ["old", 2_000]] as const) {
    for (const newCount of [1, 100, 2_000]) {
      replace(prefix, count);
      Math.random = () => {
        Math.random = random;
        replace("new", newCount);
        return 0;
      };
      try {
        assert.match(reader.replies("SRANDMEMBER set\r\n"), /^\$\d\r\nnew\d+\r\n$/);
      } finally {
        Math.random = random;
      }
    }
  }
});

Deno.test("Engine locks only those reads of a group that ask for it, without another attempt", () => {
  const path = new EnginePath(), { store, metrics: { counters } } = path.engine;
  path.replies("SET a 1\r\nXADD x 1-0 f v\r\n");
  const validateRead = store.validateRead.bind(store), locks = counters[COUNTER.readLocks];
  let attempts = 0;
  store.validateRead = (shard, begun) => (attempts++, validateRead(shard, begun));
  const replies = path.replies("GET a\r\nXINFO GROUPS x\r\n".repeat(40));
  assert.equal(replies, "$1\r\n1\r\n*0\r\n".repeat(40));
  assert.equal(counters[COUNTER.readLocks] - locks, 40);
  assert.ok(attempts <= 40, `${attempts} attempts`);
});
