// The allowance for responses that wait for their clients.
import assert from "node:assert/strict";
import { setImmediate as nextTurn } from "node:timers/promises";
import { HTTP_STALL_MS_MAX } from "../../../src/limits.ts";
import { BufferBudget } from "../../../src/proxy/resources/buffer_budget.ts";
import {
  CONTESTED_STALL_MS_MAX,
  SHORT_HIT_BYTES_MAX,
} from "../../../src/proxy/resources/proxy_limits.ts";
import { Sweep } from "../../../src/proxy/resources/sweep.ts";
import { SlowReader } from "../../../src/proxy/resources/waiting_output.ts";
import { COUNTER } from "../../../src/telemetry/metrics.ts";

const MB = 1e6;
const CONTAINER = { grantedBytes: 256 * MB, workerCount: 1 };

/** Buffers of 1 MB, and an allowance of 3 MB. */
class World {
  readonly counters = new Float64Array(COUNTER.proxyBytesNow + 1);
  readonly sweep = new Sweep({ nowMs: () => this.#nowMs, schedule() {} });
  readonly budget = new BufferBudget(this.counters, MB, undefined, undefined, this.sweep, 3 * MB);
  readonly cut: string[] = [];
  #nowMs = 0;

  stall(name: string, bytes = MB): SlowReader {
    const charge = this.budget.open();
    const reader = new SlowReader(this.budget.output, () => {
      this.cut.push(name);
      charge.release();
    });
    charge.add(bytes / 2);
    reader.begin(bytes / 2, charge);
    return reader;
  }

  advance(durationMs: number): void {
    this.#nowMs += durationMs;
    this.budget.output.onSweep(this.#nowMs);
  }
}

Deno.test("within the allowance, stalled readers stay, and take no buffers", () => {
  const world = new World();
  const reader = world.stall("a", 2 * MB);
  world.advance(10 * HTTP_STALL_MS_MAX);
  assert.deepEqual([world.cut, world.budget.freeBytes], [[], MB]);
  assert.equal(world.counters[COUNTER.proxyBytesNow], 2 * MB);
  reader.end();
  assert.deepEqual([world.counters[COUNTER.proxyWaitingBytesNow], world.budget.freeBytes], [0, 0]);
});

Deno.test("a hit that holds a part of its memory goes first", async () => {
  const world = new World();
  const reader = world.stall("a", 3 * MB);
  const order: string[] = [];
  const hits = ["new", "begun", "newer"].map((name) =>
    world.budget.output.inTurn(3 * MB, () => order.push(name), name === "begun")
  );
  await nextTurn();
  assert.deepEqual(order, []);
  reader.end();
  await Promise.all(hits);
  assert.deepEqual(order, ["begun", "new", "newer"]);
});

Deno.test("a large hit waits until the longest-stalled reader is cut", async () => {
  const world = new World();
  const { output } = world.budget;
  const [a, , c] = ["a", "b", "c"].map((name) => world.stall(name));
  assert.equal(await output.inTurn(SHORT_HIT_BYTES_MAX, () => "short"), "short");
  const hit = output.inTurn(MB, () => world.cut.join());
  world.advance(CONTESTED_STALL_MS_MAX - 1);
  a.noteProgress();
  c.noteProgress();
  await nextTurn();
  assert.deepEqual(world.cut, []);
  world.advance(CONTESTED_STALL_MS_MAX);
  assert.equal(await hit, "b");
  assert.equal(world.counters[COUNTER.proxyBytesNow], 2 * MB);
});

Deno.test("the further the allowance is exceeded, the sooner readers are cut", () => {
  const world = new World();
  for (let i = 0; i < 12; i++) world.stall(`${i}`);
  const remaining = [400, 3600, 26_000].map((durationMs) => {
    world.advance(durationMs);
    return world.budget.output.readers.length;
  });
  assert.deepEqual(remaining, [12, 5, 2]);
  const alone = new World();
  alone.stall("large", 30 * MB);
  alone.advance(HTTP_STALL_MS_MAX - 1);
  assert.deepEqual(alone.cut, []);
});

Deno.test("a crowd that never reads is cut ever faster", async () => {
  const world = new World();
  let servedCount = 0;
  for (let i = 0; i < 300; i++) {
    void world.budget.output.inTurn(MB, () => world.stall(`${i}`)).then(() => servedCount++);
  }
  for (let ms = 0; ms < 20 * CONTESTED_STALL_MS_MAX; ms += 50) {
    await nextTurn();
    world.advance(50);
  }
  assert.equal(servedCount, 300);
});

Deno.test("a reader is not cut if the kernel has seen it make progress", () => {
  const world = new World();
  const [reading] = ["a", "b", "c"].map((name) => world.stall(name));
  reading.askKernel = () => reading.noteProgress();
  world.advance(HTTP_STALL_MS_MAX);
  assert.deepEqual(world.cut, ["b"]);
});

Deno.test("beyond the allowance, readers stay and hits go on until memory is short", async () => {
  const world = new World();
  const { output } = world.budget;
  let residentBytes = 160 * MB;
  output.process = { config: CONTAINER, residentBytes: () => residentBytes };
  for (let i = 0; i < 30; i++) world.stall(`${i}`);
  const hit = output.inTurn(MB, () => world.cut.length);
  world.advance(10 * HTTP_STALL_MS_MAX);
  assert.equal(await hit, 0);
  const remaining = [230, 250].map((size) => {
    residentBytes = size * MB;
    world.advance(1);
    return output.readers.length;
  });
  assert.deepEqual(remaining, [30, 2]);
});

Deno.test("hits borrow only the memory that the process has left", async () => {
  const world = new World();
  const { output } = world.budget;
  output.process = { config: CONTAINER, residentBytes: () => (200 + output.readers.length) * MB };
  for (let i = 0; i < 100; i++) void output.inTurn(MB, () => world.stall(`${i}`));
  for (let i = 0; i < 50; i++) {
    await nextTurn();
    world.advance(1);
  }
  assert.deepEqual([output.readers.length, world.cut], [24, []]);
});

Deno.test("a crowd of hits that can never fit borrows nothing", async () => {
  const world = new World();
  const { output } = world.budget;
  output.process = { config: CONTAINER, residentBytes: () => 100 * MB };
  for (let i = 0; i < 300; i++) void output.inTurn(MB, () => world.stall(`${i}`));
  for (let i = 0; i < 5; i++) {
    await nextTurn();
    world.advance(1);
  }
  assert.deepEqual([output.readers.length, output.delaysHits], [3, true]);
});

Deno.test("readers are cut sooner while the process exceeds its limit", () => {
  const cutCounts = [250, 300].map((size) => {
    const world = new World();
    world.budget.output.process = { config: CONTAINER, residentBytes: () => size * MB };
    for (let i = 0; i < 40; i++) world.stall(`${i}`, MB / 10);
    world.advance(1000);
    return world.cut.length;
  });
  assert.deepEqual(cutCounts, [0, 11]);
});
