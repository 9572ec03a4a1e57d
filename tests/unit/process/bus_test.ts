// Tests of both halves of the bus, with shared inboxes between workers and real channels to main.

import assert from "node:assert/strict";
import { Bus, BUS_QUESTIONS_MAX } from "../../../src/process/bus.ts";
import { ControlPlane } from "../../../src/process/control_plane.ts";
import { createInboxMemory } from "../../../src/process/inbox.ts";

/** A main and its workers, all in this thread. */
function open(workerCount: number) {
  const channels = Array.from({ length: workerCount }, () => new MessageChannel());
  const memories = channels.map(() => createInboxMemory(4096));
  const plane = new ControlPlane((i, message) => channels[i]!.port1.postMessage(message));
  const buses = channels.map(({ port1, port2 }, i) => {
    const bus = new Bus((message) => port2.postMessage(message), memories, i);
    port1.onmessage = (event) => assert.equal(plane.receive(i, event.data), true);
    port2.onmessage = (event) => assert.equal(bus.receive(event.data), true);
    void bus.reader.run();
    return bus;
  });
  return {
    buses,
    plane,
    [Symbol.dispose]() {
      for (const bus of buses) bus.close();
      for (const { port1, port2 } of channels) {
        port1.close();
        port2.close();
      }
    },
  };
}

Deno.test("Bus.ask() gathers every worker's answer in the workers' order", async () => {
  using fixture = open(3);
  const { buses } = fixture;
  let release = () => {};
  const slow = new Promise<void>((resolve) => release = resolve);
  buses[0]!.answer("client-list", async (payload) => {
    await slow;
    return [0, payload];
  });
  buses[1]!.answer("client-list", (payload) => [1, payload]);
  buses[2]!.answer("client-list", (payload) => {
    release();
    return [2, payload];
  });
  const payload = { type: "normal", bytes: Uint8Array.of(0, 255) };
  const answers = await buses[1]!.ask<[number, typeof payload]>("client-list", payload);
  assert.deepEqual(answers.map(([i]) => i), [0, 1, 2]);
  for (const [, told] of answers) {
    assert.equal(told.type, "normal");
    assert.deepEqual([...told.bytes], [0, 255]);
  }
});

Deno.test("Bus.ask() takes answers that are longer than an inbox, from several workers at once", async () => {
  using fixture = open(3);
  const { buses } = fixture;
  buses.forEach((bus, i) => bus.answer("client-list", () => String(i).repeat(50_000 + i)));
  const asked = await Promise.all([0, 0, 1, 2].map((i) => buses[i]!.ask("client-list", null)));
  const expected = [0, 1, 2].map((i) => String(i).repeat(50_000 + i));
  for (const answers of asked) assert.deepEqual(answers, expected);
});

Deno.test("Bus.ask() omits workers that are silent, throw, or have no handler", async () => {
  using fixture = open(4);
  const { buses } = fixture;
  buses[0]!.answer("client-kill", () => 5);
  buses[1]!.answer("client-kill", () => new Promise(() => {}));
  buses[2]!.answer("client-kill", () => {
    throw new Error("no");
  });
  assert.deepEqual(await buses[0]!.ask<number>("client-kill", null, 30), [5]);
  buses[1]!.answer("client-kill", () => () => "a function cannot be sent");
  // A timeout of a minute would outlast the test's own bound: nobody may wait for it.
  assert.deepEqual(await buses[0]!.ask("client-kill", null, 60_000), [5]);
});

Deno.test("Bus.ask() rejects requests beyond its limit, and accepts more once answers arrive", async () => {
  using fixture = open(2);
  const bus = fixture.buses[0]!;
  let release = () => {};
  const held = new Promise<void>((resolve) => release = resolve);
  bus.answer("client-list", () => held.then(() => "late"));
  const asked = Array.from({ length: BUS_QUESTIONS_MAX }, () => bus.ask("client-list", null));
  await assert.rejects(bus.ask("client-list", null), /64 requests are pending/);
  release();
  assert.equal((await Promise.all(asked)).flat().length, BUS_QUESTIONS_MAX);
  assert.deepEqual(await bus.ask("client-list", null), ["late"]);
});

Deno.test("Bus.ask() does not limit requests that involve no other thread", async () => {
  using fixture = open(1);
  const bus = fixture.buses[0]!, length = 10 * BUS_QUESTIONS_MAX;
  bus.answer("slow-log", () => 1);
  const answers = await Promise.all(Array.from({ length }, () => bus.ask("slow-log", null)));
  assert.equal(answers.flat().length, length);
});

Deno.test("Bus.ask() sends requests for the main thread only there, and reports their errors", async () => {
  using fixture = open(2);
  const { buses, plane } = fixture;
  for (const bus of buses) bus.answer("shutdown", () => assert.fail("a worker was asked"));
  plane.answer("shutdown", (payload) => `main: ${payload}`);
  assert.deepEqual(await buses[1]!.ask("shutdown", "now"), ["main: now"]);
  plane.answer("snapshot", () => Promise.reject(new Error("no disk")));
  await assert.rejects(buses[1]!.ask("snapshot", null), /^Error: no disk$/);
});

Deno.test("Bus.ask() rejects if the main thread does not answer, and ignores late answers", async () => {
  const bus = new Bus(() => {});
  await assert.rejects(bus.ask("shutdown", null, 1), /no answer within 1 ms/);
  assert.equal(bus.receive({ type: "bus-answer", askId: 1, answer: 1 } as { type: string }), true);
  assert.equal(bus.receive({ type: "start" }), false);
});

Deno.test("Bus.close() rejects pending requests", async () => {
  const bus = new Bus(() => {});
  const asked = bus.ask("shutdown", null);
  bus.close();
  await assert.rejects(asked, /the worker is stopping/);
});

Deno.test("Bus.ask() times out on a single worker whose handler never resolves", async () => {
  const bus = new Bus(() => {});
  bus.answer("client-list", () => new Promise(() => {}));
  assert.deepEqual(await bus.ask("client-list", null, 1), []);
  bus.close();
});
