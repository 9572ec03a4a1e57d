// Which nodes a lookup asks, when, and whose reply it uses.
import assert from "node:assert/strict";
import { Sweep } from "../../../src/proxy/resources/sweep.ts";
import {
  type Asked,
  firstAnswer,
  type LookupNode,
} from "../../../src/proxy/store/replica_lookup.ts";
import { ServingNodes } from "../../../src/proxy/store/serving_nodes.ts";
import { encodeReplies } from "../../../src/server/entries/entry_messages.ts";
import { SimulatedClock } from "../../support/proxy/simulation/simulated_clock.ts";

type Reply = Uint8Array | null;

const HIT = encodeReplies([Uint8Array.of(1)]);
const MISS = encodeReplies([null]);
const REFUSALS = [encodeReplies(["moved"]), new TextEncoder().encode("-CLUSTERDOWN\r\n"), null];
const NEVER_MS = 1e9;

/** A node that asks others. Each lookup runs on another of its workers. */
class Asker implements Disposable {
  readonly clock: SimulatedClock = new SimulatedClock();
  /** The requests to replicas, each as its node and time. */
  readonly asked: string[] = [];
  readonly #memory: SharedArrayBuffer = new SharedArrayBuffer(4096);
  readonly #realNow: () => number = Date.now;

  constructor() {
    Date.now = () => 1e12 + this.clock.nowMs();
  }

  [Symbol.dispose](): void {
    Date.now = this.#realNow;
  }

  node(name: string, reply: Reply, delayMs: number = 0): LookupNode {
    const ask = (): Asked => {
      if (name.startsWith("replica")) this.asked.push(`${name} at ${this.clock.nowMs()}`);
      return this.clock.sleep(delayMs).then(() => reply);
    };
    return { name, ask };
  }

  start(primary: LookupNode | null, ...replicas: LookupNode[]): Asked {
    const parts = { sweep: new Sweep(this.clock), servingNodes: new ServingNodes(this.#memory) };
    return firstAnswer(parts, primary, replicas);
  }

  async lookUp(primary: LookupNode | null, ...replicas: LookupNode[]): Asked {
    const answer = this.start(primary, ...replicas);
    await this.clock.advance(1000);
    return await answer;
  }

  /** Lets a node answer another lookup every 300 ms, from now on. */
  async answerOthers(node: LookupNode, count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      void this.start(node);
      await this.clock.advance(300);
    }
  }
}

Deno.test("firstAnswer() asks no replica if the primary is on time", async () => {
  using a = new Asker();
  assert.equal(await a.lookUp(a.node("primary", MISS, 90), a.node("replica", HIT)), MISS);
  assert.deepEqual(a.asked, []);
});

Deno.test("firstAnswer() asks the replicas in turn, and uses the first that serves", async () => {
  for (const reply of ["absent", "late", ...REFUSALS] as const) {
    using a = new Asker();
    const late = a.node("primary", MISS, NEVER_MS);
    const primary = reply === "absent" ? null : reply === "late" ? late : a.node("primary", reply);
    const replicas = [
      a.node("replica 1", MISS, NEVER_MS),
      a.node("replica 2", REFUSALS[0]),
      a.node("replica 3", HIT),
      a.node("replica 4", MISS),
    ];
    const startMs = reply === "late" ? 100 : 0;
    assert.equal(await a.lookUp(primary, ...replicas), HIT);
    assert.deepEqual(a.asked, [0, 100, 100].map((ms, i) => `replica ${i + 1} at ${startMs + ms}`));
  }
});

Deno.test("a replica's refusal never ends the wait for the primary", async () => {
  for (const refusal of REFUSALS) {
    using a = new Asker();
    const replica = a.node("replica", refusal);
    assert.equal(await a.lookUp(a.node("primary", HIT, 900), replica), HIT);
    assert.equal(await a.lookUp(a.node("primary", REFUSALS[0], 900), replica), REFUSALS[0]);
    assert.equal(await a.lookUp(null, replica), null);
  }
});

Deno.test("a delay asks no further node while the late one serves other lookups", async () => {
  for (const name of ["primary", "other replica"]) {
    using a = new Asker();
    const late = a.node(name, HIT, 1400);
    const replica = a.node("replica", MISS);
    const answer = name === "primary" ? a.start(late, replica) : a.start(null, late, replica);
    await a.answerOthers(a.node(name, MISS), 5);
    assert.deepEqual([await answer, a.asked], [HIT, []]);
  }
});

Deno.test("a replica is asked 400 ms after the primary has last served a lookup", async () => {
  using a = new Asker();
  const answer = a.start(a.node("primary", MISS, NEVER_MS), a.node("replica", HIT));
  await a.answerOthers(a.node("primary", MISS), 3);
  await a.answerOthers(a.node("next primary", MISS), 3);
  assert.deepEqual([await answer, a.asked], [HIT, ["replica at 1000"]]);
});

Deno.test("a refusal is no service, and goes to a replica at once", async () => {
  for (const refusal of REFUSALS) {
    using a = new Asker();
    const late = a.start(a.node("primary", MISS, NEVER_MS), a.node("replica 1", HIT));
    await a.answerOthers(a.node("primary", refusal), 1);
    void a.start(a.node("primary", MISS));
    await a.clock.advance(10);
    assert.equal(await a.lookUp(a.node("primary", refusal), a.node("replica 2", HIT)), HIT);
    assert.deepEqual([await late, a.asked], [HIT, ["replica 1 at 100", "replica 2 at 310"]]);
  }
});
