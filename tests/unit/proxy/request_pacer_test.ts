// The order in which requests of different sizes start while the proxy is saturated.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { RequestPacer } from "../../../src/proxy/resources/request_pacer.ts";

const CLIENTS = 50, FLOOD_REQUESTS = 50_000;

/** Returns how many requests of a running flood start while one other request waits. */
async function countStartsBefore(inputCount: number, floodInputCount: number): Promise<number> {
  const pacer = new RequestPacer({ wait: () => setImmediate() });
  let count = 0, isDone = false;
  const flood = Array.from({ length: CLIENTS }, async () => {
    for (; !isDone && count < FLOOD_REQUESTS; count++) await pacer.admit(floodInputCount, 0);
  });
  while (count < 3 * CLIENTS) await setImmediate();
  const before = count;
  await pacer.admit(inputCount, 0);
  const started = count - before;
  isDone = true;
  await Promise.all(flood);
  return started;
}

Deno.test("RequestPacer starts a short request before the batches that are waiting", async () => {
  assert.equal(await countStartsBefore(0, 1000), 0);
});

Deno.test("RequestPacer starts equal requests in their order", async () => {
  assert.equal(await countStartsBefore(100, 100), CLIENTS);
});

Deno.test("RequestPacer starts a batch although short requests keep arriving", async () => {
  // The batch costs as much as 21 short requests.
  const count = await countStartsBefore(100, 0);
  assert.ok(count > CLIENTS && count <= 2 * 21 * (CLIENTS + 1), `${count}`);
});

Deno.test("RequestPacer runs a few steps of started batches per turn, before new ones", async () => {
  let turn = 0;
  const pacer = new RequestPacer({ wait: () => setImmediate().then(() => void turn++) });
  const steps = () => Array.from({ length: 4 }, () => pacer.wait());
  const starts = [...steps(), pacer.admit(100, 0)!, ...steps()];
  const turns = await Promise.all(starts.map((start) => start.then(() => turn)));
  assert.deepEqual(turns, [0, 0, 0, 0, 2, 1, 1, 1, 1]);
});

Deno.test("RequestPacer delays a request by only a few turns after a huge answer", async () => {
  let turn = 0;
  const pacer = new RequestPacer({ wait: () => setImmediate().then(() => void turn++) });
  pacer.noteAnswer(2 ** 32);
  await pacer.admit(0, 0);
  assert.equal(turn, 17);
});
