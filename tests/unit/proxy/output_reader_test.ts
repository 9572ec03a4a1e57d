// The memory and the steps that reading a batch of packed and other vectors takes.
import assert from "node:assert/strict";
import { OutputReader, type ReadRefusal } from "../../../src/proxy/batches/output_reader.ts";
import type { ProxyParts } from "../../../src/proxy/calls/proxy_parts.ts";
import { BLOCK_BYTES, BufferBudget } from "../../../src/proxy/resources/buffer_budget.ts";
import { Sweep } from "../../../src/proxy/resources/sweep.ts";
import { encodeEntry, encodeVectors } from "../../../src/proxy/store/cache_entry.ts";
import type { ReadOptions } from "../../../src/proxy/store/entry_store.ts";
import { COUNTER } from "../../../src/telemetry/metrics.ts";
import { decimalVector } from "../../support/proxy/decimal_vectors.ts";
import { SimulatedClock } from "../../support/proxy/simulation/simulated_clock.ts";
import { SimulatedStore } from "../../support/proxy/simulation/simulated_store.ts";
import { VersionSimulation } from "../../support/proxy/simulation/version_simulation.ts";

const MIB = 2 ** 20;

interface Vector {
  readonly body: Uint8Array;
  readonly value: Uint8Array;
}

function vectorOf(count: number, encode: typeof encodeEntry): Vector {
  const body = new TextEncoder().encode(decimalVector(1, { count, print: String }));
  const description = { storedAtMs: 1, tokens: 1, modelMs: 1, model: "m" };
  return { body, value: encode({ description, body }) };
}

const PACKED = vectorOf(700, encodeVectors);
const TEXT = vectorOf(700, encodeEntry);
const SHORT = vectorOf(40, encodeVectors);
const LONG = vectorOf(20_000, encodeVectors);

const listOf = (length: number, at: (i: number) => Vector): Vector[] =>
  Array.from({ length }, (_, i) => at(i));
const textBytesOf = (vectors: readonly Vector[]): number =>
  vectors.reduce((sum, { body }) => sum + body.length, 0);

const BATCHES: Readonly<Record<string, readonly Vector[]>> = {
  "packed": listOf(400, () => PACKED),
  "text": listOf(400, () => TEXT),
  "mostly text": listOf(400, (i) => i % 20 === 0 ? PACKED : TEXT),
  "mostly packed": listOf(400, (i) => i % 70 === 3 ? TEXT : PACKED),
  "text first": listOf(400, (i) => i < 100 ? TEXT : PACKED),
  "long first": listOf(3000, (i) => i < 12 ? LONG : SHORT),
  "short first": listOf(3000, (i) => i < 2988 ? SHORT : LONG),
};

/** One worker, whose clients all request the same batch. */
class Worker {
  readonly clock: SimulatedClock = new SimulatedClock();
  readonly store: SimulatedStore = new SimulatedStore(this.clock);
  readonly budget: BufferBudget;
  /** The peaks of the buffers, and of the hits that are being read or wait for their clients. */
  readonly peak: { buffers: number; output: number } = { buffers: 0, output: 0 };
  pauseCount: number = 0;
  readBytes: number = 0;
  readonly #counters: Float64Array = new Float64Array(4096);

  constructor(readonly vectors: readonly Vector[], bytesMax: number, outputBytesMax?: number) {
    const sweep = new Sweep(this.clock);
    const counters = this.#counters;
    this.budget = new BufferBudget(counters, bytesMax, undefined, undefined, sweep, outputBytesMax);
    for (const [i, { value }] of vectors.entries()) this.store.values.set(`${i}`, value);
    this.store.delayMs = () => 5;
  }

  /** Reads the batch, and holds it for a client that takes `holdMs` to read it. */
  async request(holdMs: number = 0): Promise<ReadRefusal | null> {
    const charge = this.budget.open();
    const bodies: Uint8Array[] = [];
    const parts = {
      budget: this.budget,
      store: { read: (keys: string[], options: ReadOptions) => this.#read(keys, options) },
      pacer: { wait: () => this.pauseCount++ },
    };
    const refusal = await new OutputReader(parts as unknown as ProxyParts, charge, {
      keys: [...this.store.values.keys()],
      isLookup: true,
      allowsReplica: true,
      wants: () => true,
      take: (i, { body }) => {
        bodies[i] = body;
        this.#measure();
      },
    }).run();
    if (refusal === null) assert.deepEqual(bodies, this.vectors.map(({ body }) => body));
    charge.endReserve();
    charge.becomeOutput();
    this.#measure();
    await this.clock.sleep(holdMs);
    charge.release();
    return refusal;
  }

  async finish<Result>(work: Promise<Result>): Promise<Result> {
    let isDone = false;
    const result = work.finally(() => {
      isDone = true;
    });
    while (!isDone) await this.clock.advance(5);
    assert.equal(this.#counters[COUNTER.proxyBytesNow], 0);
    return await result;
  }

  async #read(keys: string[], options: ReadOptions): Promise<unknown[]> {
    const values = await this.store.read(keys, options);
    for (const value of values) if (value instanceof Uint8Array) this.readBytes += value.length;
    this.#measure();
    return values;
  }

  #measure(): void {
    const { peak, budget } = this;
    peak.buffers = Math.max(peak.buffers, budget.bytesMax - budget.freeBytes);
    peak.output = Math.max(peak.output, this.#counters[COUNTER.proxyWaitingBytesNow]);
  }
}

Deno.test("a batch takes the memory of its text, and reads each value once", async () => {
  for (const [name, vectors] of Object.entries(BATCHES)) {
    const worker = new Worker(vectors, 256 * MIB);
    assert.equal(await worker.finish(worker.request()), null);
    const { buffers, output } = worker.peak;
    // Long values leave parts of their blocks unused.
    const bytesMax = 1.4 * textBytesOf(vectors) + 2 * BLOCK_BYTES;
    assert.ok(buffers <= bytesMax && output <= bytesMax, `${name}: ${buffers}, ${output}`);
    assert.equal(worker.readBytes, vectors.reduce((sum, { value }) => sum + value.length, 0));
  }
});

Deno.test("of concurrent batches, one at a time exceeds the budget, and none is refused", async () => {
  for (const [name, vectors] of Object.entries(BATCHES)) {
    const worker = new Worker(vectors, 16 * MIB);
    const refusals = await worker.finish(
      Promise.all(Array.from({ length: 8 }, () => worker.request())),
    );
    assert.deepEqual(refusals.filter((refusal) => refusal !== null), [], name);
    const { buffers } = worker.peak;
    assert.ok(buffers <= 16 * MIB + 2 * textBytesOf(vectors), `${name}: ${buffers}`);
  }
});

Deno.test("the text of packed batches waits for slow readers, without a deadlock", async () => {
  for (const [name, vectors] of Object.entries(BATCHES)) {
    const worker = new Worker(vectors, 8 * MIB, 12 * MIB);
    const requests = Array.from({ length: 12 }, () => worker.request(100));
    const refusals = await worker.finish(Promise.all(requests));
    assert.deepEqual(refusals.filter((refusal) => refusal !== null), [], name);
    const { output } = worker.peak;
    assert.ok(output <= 12 * MIB + 2 * textBytesOf(vectors), `${name}: ${output}`);
  }
});

Deno.test("a batch whose text can never fit is refused before it is unpacked", async () => {
  for (const name of ["packed", "text", "short first"]) {
    const worker = new Worker(BATCHES[name], 2 * MIB);
    assert.equal(await worker.finish(worker.request()), "memory");
    assert.ok(worker.peak.buffers <= 1.2 * 3 * MIB, name);
  }
});

Deno.test("the store's failure in either read refuses the batch", async () => {
  for (const failingRead of [1, 2]) {
    const worker = new Worker(BATCHES.text, 256 * MIB);
    worker.store.isDown = () => worker.store.operations.length >= failingRead;
    assert.equal(await worker.finish(worker.request()), "store");
  }
});

Deno.test("a batch is unpacked in steps", async () => {
  const workers = [BATCHES.packed, BATCHES.text].map((vectors) => new Worker(vectors, 256 * MIB));
  for (const worker of workers) await worker.finish(worker.request());
  assert.deepEqual(workers.map(({ pauseCount }) => pauseCount), [4, 0]);
});

Deno.test("a batch that passes through frees what it has read before the model answers", async () => {
  using s = new VersionSimulation("/v1/embeddings");
  const request = s.requestFor(Array.from({ length: 100 }, (_, i) => i).join(" "));
  s.model.vectorOf = () => Array.from({ length: 1000 }, (_, i) => 1 / (i + 3));
  await s.post(request);
  await s.wait(1);
  const { counters } = s.engine.metrics;
  const idleBytes = counters[COUNTER.proxyBytesNow];
  s.store.operations.length = 0;
  s.store.isDown = () => s.store.operations.length > 1;
  s.delayMs = 500;
  const outcome = s.start(request);
  await s.clock.advance(100);
  assert.ok(counters[COUNTER.proxyBytesNow] - idleBytes < MIB / 4);
  await s.wait(1);
  assert.equal(await outcome, "bypass");
});
