// Model calls that hang, stall, lose their clients or meet a slow store, on a simulated clock.
import assert from "node:assert/strict";
import {
  ABANDONED_AFTER_MS,
  ABANDONED_CALLS_MAX,
  CACHED_BYTES_MAX,
  LEASE_MS,
  LEASE_RENEWAL_MS,
  UNREAD_MS_MAX,
} from "../../../src/proxy/resources/proxy_limits.ts";
import type { SimulatedCall } from "../../support/proxy/simulation/simulated_model.ts";
import {
  type Kind,
  KINDS,
  question,
  Simulation,
} from "../../support/proxy/simulation/simulation.ts";

/** Equal requests of one kind. The first go to node 0, and the others to node `other`. */
class Case extends Simulation {
  readonly calls = this.model.calls;

  constructor(readonly kind: Kind, readonly other: number, flags: string[]) {
    super(...flags);
  }

  first() {
    return this.ask(question(this.kind, "1"));
  }

  async again() {
    const client = await this.ask(question(this.kind, "1"), this.other);
    await this.clock.advance(300);
    return client;
  }

  /** Sends a request, and leaves after a silence that abandons a call. */
  async giveUp(asking = this.again()): Promise<void> {
    const client = await asking;
    await this.clock.advance(ABANDONED_AFTER_MS);
    client.leave();
    await this.clock.advance(400);
  }

  /** Keeps an answer alive with white space. */
  async drip(call: SimulatedCall, durationMs: number): Promise<void> {
    for (let ms = 0; ms < durationMs && call.isReady; ms += 100) {
      call.send("\n");
      await this.clock.advance(100);
    }
  }

  async answer(index: number, waitMs = 0): Promise<void> {
    this.calls[index].answer();
    await this.clock.advance(waitMs);
  }
}

function test(
  title: string,
  { kinds = KINDS, others = [0, 1], flags = [] as string[] },
  run: (it: Case) => Promise<void>,
): void {
  Deno.test(title, async () => {
    for (const kind of kinds) {
      for (const other of others) {
        const it = new Case(kind, other, flags);
        await run(it).then(() => it.finish()).catch((cause) => {
          throw new Error(`${kind}, with node ${other}`, { cause });
        });
      }
    }
  });
}

const UNSTREAMED = { kinds: ["whole", "batch"] as const };
const STREAM = { kinds: ["stream"] as const, others: [0] };
const BATCH = { kinds: ["batch"] as const };

test(
  "a retry of a hung call starts another, which also serves a patient client",
  {},
  async (it) => {
    const patient = await it.first();
    await it.giveUp();
    const retry = await it.again();
    await it.answer(1, LEASE_RENEWAL_MS);
    assert.deepEqual([retry.status, patient.status, it.calls[0].state], [200, 200, "cancelled"]);
  },
);

test("a call that was only slow serves the retry, and is stored", {}, async (it) => {
  await it.giveUp(it.first());
  const retry = await it.again();
  await it.clock.advance(3 * LEASE_MS);
  await it.answer(0, 500);
  assert.deepEqual([retry.status, it.calls[1].state], [200, "cancelled"]);
  assert.equal((await it.first()).cache, "hit");
});

test("an abandoned call stores nothing after a deletion", {}, async (it) => {
  await it.giveUp(it.first());
  await it.again();
  it.store.flush();
  await it.finish();
  assert.deepEqual([it.calls.length, it.store.values.size], [2, 0]);
});

test("only the oldest abandoned calls continue", {}, async (it) => {
  for (let i = 0; i <= ABANDONED_CALLS_MAX; i++) await it.giveUp(i % 2 ? it.again() : it.first());
  assert.deepEqual(it.calls.map(({ state }) => state), ["open", "open", "open", "cancelled"]);
  await it.answer(0, 500);
  assert.deepEqual([it.model.open, it.store.values.size], [[], 1]);
});

test("a stream that hangs after its headers gets another call's answer", STREAM, async (it) => {
  const patient = await it.first();
  it.calls[0].head();
  await it.clock.advance(ABANDONED_AFTER_MS);
  await it.again();
  await it.answer(1, 500);
  assert.deepEqual([patient.text, patient.ending], [it.calls[1].text, "end"]);
});

test("no request waits for an answer that has stalled midway", {}, async (it) => {
  await it.first();
  it.calls[0].step(2);
  await it.clock.advance(2 * ABANDONED_AFTER_MS);
  const second = await it.again();
  await it.clock.advance(1000);
  await it.answer(1, 1000);
  assert.deepEqual([second.text, second.ending], [it.calls[1].text, "end"]);
});

test("a second request sees the progress of a slow answer", UNSTREAMED, async (it) => {
  await it.first();
  const second = await it.again(), makesOwnCall = it.kind === "whole" && it.other === 1;
  await it.drip(it.calls[0].head(), 3000);
  assert.equal(it.calls.length, makesOwnCall ? 2 : 1);
  if (!makesOwnCall) assert.match(second.text, /^\s{3,}$/);
  assert.equal(it.store.values.size, 0);
});

test("a retry joins a call that is sending", { others: [0] }, async (it) => {
  const first = await it.first(), call = it.calls[0].head();
  await it.drip(call, 1000);
  first.leave();
  await it.drip(call, 2 * ABANDONED_AFTER_MS);
  const retry = await it.again();
  await it.answer(0, 500);
  assert.deepEqual([retry.cache, retry.ending, it.calls.length], ["fwd=miss; collapsed", "end", 1]);
});

test("a slow call keeps its lease for as long as its clients wait", UNSTREAMED, async (it) => {
  const first = await it.first(), second = await it.again();
  await it.clock.advance(3 * LEASE_MS);
  await it.answer(0, 100);
  assert.deepEqual([first.cache, second.status, it.calls.length], ["fwd=miss; stored", 200, 1]);
});

for (const [graceMs, ...flags] of [[10_000], [3000, "3s"], [0, "0"]] as const) {
  const options = { others: [0], flags: flags.flatMap((time) => ["--proxy-grace-time", time]) };
  test(`a call without clients continues for ${graceMs} ms`, options, async (it) => {
    (await it.first()).leave();
    await it.ask(question("whole", "other"));
    await it.clock.advance(graceMs);
    assert.equal(it.calls[0].state, "open");
    await it.clock.advance(200);
    assert.equal(it.calls[0].state, "cancelled");
  });
}

test("a stopped stream ends as soon as another request awaits the model", STREAM, async (it) => {
  const first = await it.first(), [call] = it.calls;
  call.step(2);
  first.leave();
  await it.drip(call, 1000);
  const retry = await it.again();
  await it.ask(question("whole", "second"));
  await it.drip(call, 1000);
  await it.answer(1);
  retry.leave();
  await it.drip(call, 1000);
  assert.equal(call.state, "open");
  await it.ask(question("whole", "third"), 0, { "cache-control": "no-store" });
  await it.clock.advance(50);
  assert.equal(call.state, "cancelled");
});

test("a finished answer does not wait for a slow store", { others: [0] }, async (it) => {
  const first = await it.first();
  it.store.delayMs = (operation) => operation === "write" ? 900 : 0;
  await it.answer(0, 200);
  assert.equal(first.ending, null);
  await it.clock.advance(100);
  assert.deepEqual([first.cache, first.text, first.ending], ["fwd=miss", it.calls[0].text, "end"]);
  // This answer must not get the buffer that the store has yet to read.
  await it.ask(question(it.kind, "2"));
  await it.answer(1, 2000);
  const { cache, text } = await it.first();
  assert.equal(cache, "hit");
  assert.match(text, /call-0|\[1,0,1\]/);
});

test("a call that ends while it claims gives up the late leases", {
  ...UNSTREAMED,
  others: [1],
  flags: ["--proxy-grace-time", "3s"],
}, async (it) => {
  await it.first();
  const second = await it.again();
  it.store.delayMs = (operation) => operation === "claim" ? 900 : 0;
  second.leave();
  await it.clock.advance(5000);
  assert.deepEqual([...it.store.leases.values()].map(({ tokens }) => tokens.size), [1]);
});

test("a client that has fallen behind gets all tokens in one piece", STREAM, async (it) => {
  for (const control of ["", "no-store"]) {
    const client = await it.ask(question("stream", "1"), 0, { "cache-control": control });
    client.busy = it.clock.sleep(5000);
    await it.drip(it.calls.at(-1)!.head(), 5000);
    assert.deepEqual([client.text.length, client.pieceCount], [50, 2]);
  }
});

test("a client that reads nothing pauses an answer that passes through", STREAM, async (it) => {
  const asked = { ...question("stream", "1"), max_tokens: 2e6 };
  const client = await it.ask(asked, 0, { "cache-control": "no-store" });
  client.busy = it.clock.sleep(1000);
  for (let i = 0; i < 10; i++) await it.answer(0);
  assert.ok(it.calls[0].sent.length < 1e6);
  await it.finish();
  assert.ok(client.text === it.calls[0].text);
});

test("a client that reads nothing for long is cut", STREAM, async (it) => {
  const stalled = await it.first(), other = await it.again();
  stalled.busy = it.clock.sleep(UNREAD_MS_MAX + 100);
  await it.answer(0, UNREAD_MS_MAX + 100);
  assert.deepEqual([stalled.ending, other.ending], ["cut", "end"]);
});

test("a batch of any size costs the same store operations", BATCH, async (it) => {
  for (const length of [1, 2000]) {
    await it.ask(question("batch", ...Array.from({ length }, (_, i) => `${length + i}`)));
    await it.answer(it.calls.length - 1);
    assert.deepEqual(it.store.operations.splice(0), ["read", "read", "claim", "write"]);
  }
});

test("all batches that wait for a failed one go ahead at once", BATCH, async (it) => {
  for (let i = 0; i < 5; i++) await it.again();
  it.calls[0].fail();
  await it.clock.advance(50);
  assert.equal(it.model.open.length, 4);
  // The first answer does not cancel calls that have only just begun.
  await it.answer(1, 900);
  assert.equal(it.model.open.length, 3);
});

test("the headers say whether a large, prompt answer is stored", {
  kinds: ["whole"],
  others: [0],
}, async (it) => {
  for (
    const [max_tokens, storing] of [[3e6, "stored"], [CACHED_BYTES_MAX, "detail=size"]] as const
  ) {
    const client = await it.ask({ ...question("whole", "1"), max_tokens });
    await it.finish();
    assert.equal(client.cache, `fwd=miss; ${storing}`);
    assert.ok(client.text === it.calls.at(-1)!.text);
  }
});

Deno.test("an unproven path relays an answer that exceeds the buffers, and stores none of it", async () => {
  const simulation = new Simulation();
  simulation.batchPath = "classify";
  const answer = JSON.stringify({
    model: "m",
    data: [{ index: 0, probs: Array(100_000).fill(0.5) }],
  });
  for (const isFull of [true, false]) {
    const client = await simulation.ask(question("batch", "1"));
    assert.equal(simulation.model.open.length, 1);
    const [call] = simulation.model.open;
    simulation.fillBuffers(isFull);
    call.head().send(answer);
    call.end();
    await simulation.finish();
    assert.equal(client.cache, isFull ? "fwd=miss" : "fwd=miss; stored");
    assert.ok(client.text === answer);
  }
});

Deno.test("an error on an unproven path is not taken for another API's answer", async () => {
  const simulation = new Simulation();
  simulation.batchPath = "moderations";
  const client = await simulation.ask(question("batch", "1"));
  simulation.model.calls[0].head(503);
  await simulation.finish();
  assert.deepEqual([client.status, client.cache], [503, "fwd=miss; detail=status"]);
});

Deno.test("a call refuses a step that its state does not allow", async () => {
  const simulation = new Simulation();
  await simulation.ask(question("whole", "a"));
  const [{ sink }] = simulation.model.calls;
  assert.throws(() => sink.onEnd(), /cannot go from the state sending to checking/);
  await simulation.finish();
});
