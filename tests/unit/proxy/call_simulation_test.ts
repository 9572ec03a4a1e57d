// Random joins, departures, stalls, failures, deletions and full memory, on a simulated clock.
// MAYFLY_PROXY_RUNS sets the number of runs.
import assert from "node:assert/strict";
import { decodeAnswer, decodeOutput } from "../../../src/proxy/store/cache_entry.ts";
import {
  KINDS,
  question,
  type SimulatedClient,
  Simulation,
} from "../../support/proxy/simulation/simulation.ts";
import { SEED } from "../../support/seed.ts";
import { randomFrom } from "../../support/store/store_access.ts";

const RUNS = Number(Deno.env.get("MAYFLY_PROXY_RUNS") ?? 40), STEPS = 150;

/** Returns the outcomes that the clients saw. */
async function simulate(seed: number): Promise<string[]> {
  const { below } = randomFrom(seed), pick = <Item>(all: readonly Item[]) => all[below(all.length)];
  const simulation = new Simulation("--proxy-grace-time", pick(["0", "3", "10"]));
  const { clock, store, model, clients } = simulation;
  const kinds = below(2) === 0 ? KINDS : [pick(KINDS)];
  /** The first call after the last deletion, now and when each client asked. */
  let firstCurrent = 0;
  const oldestFor = new Map<SimulatedClient, number>();
  const readyCall = () => pick(model.open.filter(({ isReady }) => isReady));
  store.onWrite = (value) => {
    const answer = decodeAnswer(value.slice());
    const text = new TextDecoder().decode((answer ?? decodeOutput(value.slice()))!.body);
    const call = model.calls[Number(/(?:call-|"embedding":\[\d+,)(\d+)/.exec(text)![1])];
    assert.ok(call.number >= firstCurrent, "an outdated answer is stored");
    // A chat stream whose choices have finished needs no end marker.
    const isWhole = [call.sent, `${call.sent}data: [DONE]\n\n`].includes(call.text);
    assert.ok(call.status === 200 && call.state === "ended" && isWhole, "a part");
    assert.ok(answer === null || text === call.sent, "other bytes are stored");
  };
  const actions: [weight: number, act: () => unknown][] = [
    [12, async () => {
      const kind = pick(kinds), control = below(8) ? "" : pick(["no-cache", "no-store"]);
      const input = Array.from(
        { length: 1 + below(4) },
        () => `${below(kind === "batch" ? 8 : 2)}`,
      );
      const asked = { ...question(kind, ...input), max_tokens: below(10) ? 1 : 700_000 };
      oldestFor.set(
        await simulation.ask(asked, below(2), { "cache-control": control }),
        firstCurrent,
      );
    }],
    [5, () => pick(clients.filter(({ ending }) => ending === null))?.leave()],
    [1, () => Object.assign(clients.at(-1) ?? {}, { busy: clock.sleep(3000) })],
    [12, () => readyCall()?.step(pick([1, 1, 2, 4, Infinity]))],
    [1, () => pick(model.open)?.fail()],
    [2, () => {
      const call = readyCall();
      if (call?.status !== 0) call?.end();
      else call.head(pick([200, 400, 500]), call.text.length);
    }],
    [8, () => clock.advance(pick([50, 50, 100, 300, 1000, 2500, below(10) ? 50 : 11_000]))],
    [1, () => {
      store.flush();
      firstCurrent = model.calls.length;
    }],
    [2, () => store.values.clear()],
    [2, () => {
      const delays = pick([[0], [0], [0, 50], [0, 0, 100, 600]]), isDown = below(6) === 0;
      store.delayMs = () => pick(delays);
      store.isDown = (key) => isDown && key.at(-1)! < "8";
      store.isFull = below(6) === 0;
      simulation.fillBuffers(below(5) === 0);
    }],
  ];
  const weighted = actions.flatMap(([weight, act]) => Array(weight).fill(act));
  for (let step = 0; step < STEPS; step++) {
    await pick(weighted)();
    if (below(2) === 0) await clock.advance();
  }
  await simulation.finish();

  for (const [{ question, status, text, ending }, oldest] of oldestFor) {
    const calls = model.calls.slice(oldest), body = text.trimStart();
    const own = calls.filter((call) =>
      JSON.stringify(call.question) === JSON.stringify({ model: "m", ...question })
    );
    if (ending === "left") continue;
    if (ending === "cut" || status !== 200) {
      assert.ok(
        calls.some((call) =>
          call.status !== 200 || call.state !== "ended" || call.sent !== call.text
        ),
        "a failure without a fault",
      );
    } else if (!own.some(({ state, sent }) => state === "ended" && sent === body)) {
      assert.ok(question.input, `no current call has sent ${body.slice(0, 200)}`);
      const data: { index: number; embedding: number[] }[] = JSON.parse(body).data;
      assert.deepEqual(data.map(({ embedding }) => `${embedding[0]}`), question.input);
      assert.ok(data.every(({ index, embedding }, i) => index === i && embedding[1] >= oldest));
    }
  }
  return clients.flatMap(({ cache, ending }) => [...cache.split("; "), ending!]);
}

Deno.test("every client gets one right ending, and calls leave only good entries", async () => {
  const outcomes = new Set<string>();
  for (let seed = SEED; seed < SEED + RUNS; seed++) {
    const seen = await simulate(seed).catch((cause) => {
      throw new Error(`seed ${seed}`, { cause });
    });
    for (const outcome of seen) outcomes.add(outcome);
  }
  const details = ["status", "store", "memory", "incomplete", "upstream-failed"];
  const expected = ["hit", "collapsed", "stored", "fwd=partial", "cut", "left"]
    .concat(details.map((each) => `detail=${each}`));
  assert.deepEqual(expected.filter((each) => !outcomes.has(each)), []);
});
