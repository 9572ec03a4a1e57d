// The bounds on a watch's waits, polls and staleness, under random traffic on several workers.
// MAYFLY_WATCH_RUNS sets the number of runs.
import assert from "node:assert/strict";
import { SWEEP_MS } from "../../../src/proxy/resources/sweep.ts";
import { type ModelList, OLLAMA_LIST, VLLM_LIST } from "../../../src/proxy/versions/model_lists.ts";
import { READS_MAX } from "../../../src/proxy/versions/model_watch.ts";
import { seededRandom } from "../../support/data/synthetic_vectors.ts";
import { WatchSimulation } from "../../support/proxy/simulation/watch_simulation.ts";
import { SEED } from "../../support/seed.ts";

const RUNS = Number(Deno.env.get("MAYFLY_WATCH_RUNS") ?? 12);
const REQUESTS = 150;
const PROMPT_MS = [1, 300, 990];
const SLOW_MS = [1, 1200, 2600, 2600, 8000];
/** The gaps between requests lie around each of the rule's limits. */
const GAPS_MS = [10, 100, 450, 850, 950, 1200, 1300, 1700, 1800, 3400, 3600, 9000];

interface Run {
  readonly s: WatchSimulation;
  /** When each of the weights 2, 3 and so on was deployed. */
  readonly changesAtMs: readonly number[];
}

/** Calls `check` after each run. A run has some of the gaps, and some of the delays. */
async function simulate(
  list: ModelList,
  delaysMs: readonly number[],
  gapsMs: readonly number[],
  check: (run: Run) => void,
): Promise<void> {
  for (let seed = SEED; seed < SEED + RUNS; seed++) {
    const random = seededRandom(seed);
    const pick = (all: readonly number[]): number => all[Math.floor(random() * all.length)];
    const ownGapsMs = [gapsMs[0], pick(gapsMs), pick(gapsMs), pick(gapsMs)];
    const ownDelaysMs = [pick(delaysMs), pick(delaysMs), delaysMs.at(-1)!];
    const changesAtMs: number[] = [];
    using s = new WatchSimulation(list, pick([1, 2, 4]));
    await s.recognize();
    s.polls.length = 0;
    s.listDelayMs = () => pick(ownDelaysMs);
    for (let i = 0; i < REQUESTS; i++) {
      s.request(Math.floor(random() * s.watches.length));
      if (random() < 0.2) s.model.weights = changesAtMs.push(s.clock.nowMs()) + 1;
      await s.advance(pick(ownGapsMs));
    }
    await s.advance(30_000);
    s.requests.sort((a, b) => a.atMs - b.atMs);
    assert.equal(s.requests.length, REQUESTS);
    try {
      check({ s, changesAtMs });
    } catch (cause) {
      throw new Error(`seed ${seed}`, { cause });
    }
  }
}

/** A worker polls once in 1.75 s, except to repeat a poll that another worker's change overtakes. */
function checkPollRate({ s, changesAtMs }: Run): void {
  for (const worker of s.watches.keys()) {
    const times = s.polls.filter((poll) => poll.worker === worker).map(({ atMs }) => atMs);
    const earlyCount = times.filter((atMs, i) => atMs - times[i - 1] < 1750).length;
    assert.ok(earlyCount <= (s.watches.length > 1 ? changesAtMs.length : 0), `${earlyCount}`);
  }
}

for (const list of [VLLM_LIST, OLLAMA_LIST]) {
  Deno.test(`new weights show within 5 s while ${list.path} takes under 1 s`, async () => {
    await simulate(list, PROMPT_MS, GAPS_MS, (run) => {
      for (const { atMs, waitMs, weights } of run.s.requests) {
        const dueCount = run.changesAtMs.filter((changeAtMs) => changeAtMs <= atMs - 5000).length;
        assert.ok(weights > dueCount, `at ${atMs} ms`);
        assert.ok(waitMs < 1000 * READS_MAX);
      }
      checkPollRate(run);
    });
  });

  Deno.test(`no request waits over 2.5 s for a slow ${list.path}`, async () => {
    await simulate(list, SLOW_MS, GAPS_MS, (run) => {
      for (const { waitMs } of run.s.requests) assert.ok(waitMs <= 2500 + SWEEP_MS, `${waitMs}`);
      checkPollRate(run);
    });
  });
}

Deno.test("a request waits for vLLM only after a pause in the requests of all workers", async () => {
  let waitCount = 0;
  await simulate(VLLM_LIST, SLOW_MS, GAPS_MS, ({ s: { requests, polls } }) => {
    let resumedAtMs = requests[0].atMs;
    for (const [i, { atMs, waitMs }] of requests.entries()) {
      if (atMs - requests[i - 1]?.atMs >= 1250) resumedAtMs = atMs;
      if (waitMs === 0) continue;
      waitCount++;
      assert.ok(atMs + waitMs <= resumedAtMs + 2500 + SWEEP_MS, `at ${atMs} ms`);
    }
    assert.ok(polls.at(-1)!.atMs <= requests.at(-1)!.atMs + 3000 * READS_MAX);
  });
  assert.ok(waitCount > RUNS);
});

Deno.test("once vLLM is known to lag, a gap below 3.5 s is no pause", async () => {
  const gapsMs = GAPS_MS.filter((gapMs) => gapMs < 3500);
  await simulate(VLLM_LIST, [1200, 2600, 8000], gapsMs, ({ s: { requests, polls } }) => {
    // Each worker learns of the lag from its own first poll.
    const firstPolls = Array.from(
      Map.groupBy(polls, ({ worker }) => worker).values(),
      ([it]) => it,
    );
    const knownAtMs = Math.max(...firstPolls.map(({ atMs }) => atMs)) + 3500;
    assert.deepEqual(requests.filter(({ atMs, waitMs }) => atMs >= knownAtMs && waitMs > 0), []);
  });
});

Deno.test("requests wait for a slow Ollama even without a pause, until a wait is in vain", async () => {
  using s = new WatchSimulation(OLLAMA_LIST, 1);
  await s.recognize();
  s.listDelayMs = () => s.polls.length < 3 ? 2000 : 1e9;
  for (const gapMs of [1000, 1000, 1000, 1000, 1500, 4000, 4000]) {
    s.request(0);
    await s.advance(gapMs);
  }
  assert.deepEqual(
    s.requests.toSorted((a, b) => a.atMs - b.atMs).map(({ waitMs }) => waitMs),
    [2000, 1000, 0, 0, 1000, 2500, 0],
  );
});

Deno.test("a poll that other workers keep overtaking ends, and the next sweep repeats it", async () => {
  using s = new WatchSimulation(VLLM_LIST, 2);
  await s.recognize();
  const { models } = s.watches[1];
  s.polls.length = 0;
  s.listDelayMs = () => {
    models.update(new Map([["m", `/other-${s.polls.length}`]]), models.byName, false);
    return 10;
  };
  s.request(0);
  await s.advance(500);
  assert.deepEqual([s.polls.length, s.requests.length], [READS_MAX, 1]);
  s.listDelayMs = () => 10;
  await s.advance(5000);
  assert.deepEqual([s.polls.length, models.recordOf("m")!.version], [READS_MAX + 1, "/step-1"]);
});

Deno.test("all requests after a pause wait for the poll, on any worker", async () => {
  using s = new WatchSimulation(VLLM_LIST, 2);
  await s.recognize();
  s.model.weights = 2;
  s.listDelayMs = () => 500;
  for (const worker of [0, 0, 1]) {
    s.request(worker);
    await s.advance(100);
  }
  await s.advance(2000);
  assert.deepEqual(s.requests.map(({ weights }) => weights), [2, 2, 2]);
});

Deno.test("an unlisted model's answer waits once a second for Ollama, but once for vLLM", async () => {
  for (const [list, waitCount] of [[OLLAMA_LIST, 3], [VLLM_LIST, 1]] as const) {
    using s = new WatchSimulation(list, 1);
    await s.recognize();
    const waits: unknown[] = [];
    for (let i = 0; i < 6; i++) {
      waits.push(s.watches[0].noteAnswer("unlisted", () => []));
      await s.advance(500);
    }
    assert.equal(waits.filter((wait) => wait !== null).length, waitCount);
  }
});

Deno.test("no list is requested before the stored versions have been read", async () => {
  using s = new WatchSimulation(OLLAMA_LIST, 1);
  s.store.isDown = () => true;
  await s.recognize();
  assert.equal(s.polls.length, 0);
  s.store.isDown = () => false;
  await s.advance(1000);
  assert.equal(s.watches[0].models.recordOf("m")?.version, "1");
});
