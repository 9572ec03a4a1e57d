// The order in which clients get the memory for large requests.
import assert from "node:assert/strict";
import { InputBudget, SHORT_REQUEST_BYTES_MAX } from "../../../src/server/input_budget.ts";

/** Lets the clients ask for 40 of 100 bytes each. `tick()` fires the budget's timer. */
function open(clientCount = 8) {
  const { setInterval } = globalThis;
  const shortRequestsBytesMax = 3 * SHORT_REQUEST_BYTES_MAX;
  const budget = new InputBudget(() => ({ requestBudgetBytes: 100, shortRequestsBytesMax }));
  let onTimer = () => {};
  Object.assign(globalThis, { setInterval: (callback: () => void) => void (onTimer = callback) });
  const clients = Array.from({ length: clientCount }, () => ({ isThrottled: false }));
  return {
    budget,
    clients,
    waits: clients.map((client) => budget.hold(client, 40, false)),
    waiting: () => clients.flatMap((client, i) => budget.isWaiting(client) ? [i] : []).join(""),
    tick: () => onTimer(),
    [Symbol.dispose]: () => void Object.assign(globalThis, { setInterval }),
  };
}

Deno.test("InputBudget lets one client exceed it, and the others follow in order", async () => {
  using state = open();
  const { budget, clients, waits, waiting } = state;
  assert.equal(waiting(), "34567");
  assert.equal(budget.hold(clients[2], 1000, false), null);
  budget.release(clients[2]);
  await waits[3];
  budget.release(clients[0]);
  assert.equal(waiting(), "4567");
  budget.release(clients[1]);
  assert.equal(waiting(), "567");
});

Deno.test("InputBudget forgets clients that leave while they wait", async () => {
  using state = open();
  const { budget, clients, waits, waiting } = state;
  for (const client of clients.toReversed()) budget.release(client);
  await Promise.all(waits);
  for (const client of clients) budget.hold(client, 40, false);
  assert.equal(waiting(), "34567");
});

Deno.test("InputBudget gets past silent clients, but not past one that waits for the server", () => {
  using state = open();
  const { clients, waiting, tick } = state;
  clients[2].isThrottled = true;
  tick();
  assert.equal(waiting(), "34567");
  clients[2].isThrottled = false;
  for (const expected of ["4567", "67", ""]) {
    tick();
    assert.equal(waiting(), expected);
  }
});

Deno.test("InputBudget lets only a few growing transactions exceed it at a time", () => {
  using state = open();
  const { budget, clients, waiting, tick } = state;
  let bytes = 40;
  for (const expected of ["4567", "67", "67", "67"]) {
    bytes += 65_536;
    for (const client of clients.slice(2)) {
      if (!budget.isWaiting(client)) budget.hold(client, bytes, false);
    }
    tick();
    assert.equal(waiting(), expected);
  }
  tick();
  assert.equal(waiting(), "", "they have become silent");
});

Deno.test("InputBudget replaces a growing transaction that has ended", () => {
  using state = open();
  const { budget, clients, waiting, tick } = state;
  tick();
  tick();
  for (const client of clients.slice(2, 6)) budget.hold(client, 65_536, false);
  budget.release(clients[2]);
  tick();
  assert.equal(waiting(), "7");
});

Deno.test("InputBudget gets past transactions that only trickle", () => {
  using state = open();
  const { budget, clients, waiting, tick } = state;
  tick();
  tick();
  for (const client of clients.slice(2, 6)) budget.hold(client, 41, false);
  tick();
  assert.equal(waiting(), "");
});

Deno.test("InputBudget keeps doubling while no admitted client grows", () => {
  using state = open(33);
  const { budget, clients, tick } = state;
  for (const expected of [29, 27, 23, 15, 0]) {
    tick();
    assert.equal(clients.filter((client) => budget.isWaiting(client)).length, expected);
  }
});

Deno.test("InputBudget keeps a client's share if it asks for less", () => {
  using state = open();
  const { budget, clients, waiting } = state;
  assert.equal(budget.hold(clients[0], 10, false), null);
  assert.equal(budget.hold(clients[1], 40, false), null);
  assert.equal(waiting(), "34567");
});

Deno.test("InputBudget gets past growing transactions if none ends for five seconds", () => {
  using state = open(33);
  const { budget, clients, tick } = state;
  let bytes = 40;
  function waitingCountAfterGrowth(): number {
    bytes += 65_536;
    for (const client of clients.slice(3)) {
      if (!budget.isWaiting(client)) budget.hold(client, bytes, false);
    }
    tick();
    return clients.filter((client) => budget.isWaiting(client)).length;
  }
  assert.deepEqual(Array.from({ length: 4 }, waitingCountAfterGrowth), [29, 27, 26, 26]);
  budget.release(clients[2]);
  assert.deepEqual(Array.from({ length: 6 }, waitingCountAfterGrowth), [26, 26, 26, 26, 24, 20]);
});

Deno.test("InputBudget lets short requests pass loaders until their own share is full", () => {
  using state = open();
  const { budget, waiting, tick } = state;
  const short = Array.from({ length: 9 }, () => ({}));
  for (const client of short) budget.hold(client, SHORT_REQUEST_BYTES_MAX, true);
  const waitingShort = (): number => short.filter((client) => budget.isWaiting(client)).length;
  assert.deepEqual([waitingShort(), waiting()], [6, "34567"]);
  budget.release(short[2]);
  assert.deepEqual([waitingShort(), waiting()], [5, "34567"]);
  for (const expected of [5, 5, 3, 0]) {
    tick();
    assert.equal(waitingShort(), expected, "the timer gets past silent short requests too");
  }
});

Deno.test("InputBudget counts a request that outgrows the share there, until the budget takes it", () => {
  using state = open(3);
  const { budget, clients } = state;
  const growing = [{}, {}, {}];
  for (const client of growing) {
    assert.equal(budget.hold(client, SHORT_REQUEST_BYTES_MAX, true), null);
    assert.notEqual(budget.hold(client, SHORT_REQUEST_BYTES_MAX + 1, false), null);
  }
  const short = {};
  assert.notEqual(budget.hold(short, 1000, true), null);
  budget.release(clients[2]);
  assert.deepEqual([growing[0], short].map((client) => budget.isWaiting(client)), [false, true]);
  budget.release(growing[0]);
  assert.deepEqual([growing[2], short].map((client) => budget.isWaiting(client)), [true, false]);
});

Deno.test("InputBudget lets short requests pass a JSON body, but not each other", () => {
  using state = open();
  const { budget } = state;
  const [kept, first, second, json, long, short] = Array.from({ length: 6 }, () => ({}));
  const unit = SHORT_REQUEST_BYTES_MAX;
  for (const client of [kept, first, second]) budget.hold(client, unit, true);
  budget.hold(json, 3 * unit, true);
  budget.hold(long, unit, true);
  budget.hold(short, 1000, true);
  budget.release(second);
  assert.deepEqual([json, long, short].map((each) => budget.isWaiting(each)), [true, false, true]);
});

Deno.test("InputBudget keeps the order of short requests, although a later one would fit", () => {
  using state = open();
  const { budget } = state;
  const unit = SHORT_REQUEST_BYTES_MAX;
  const [kept, ending, finishing, long, short] = Array.from({ length: 5 }, () => ({}));
  budget.hold(kept, unit, true);
  budget.hold(ending, unit, true);
  budget.hold(finishing, 1000, true);
  budget.hold(long, unit, true);
  budget.hold(short, 1000, true);
  budget.release(ending);
  assert.deepEqual([long, short].map((each) => budget.isWaiting(each)), [true, true]);
});

Deno.test("InputBudget passes on the memory of a request that moves to the share", () => {
  using state = open(0);
  const { budget } = state;
  const [moving, other, awaited, waiting] = Array.from({ length: 4 }, () => ({}));
  budget.hold(moving, 60, true);
  budget.hold(other, 20, false);
  budget.hold(awaited, 30, false);
  assert.notEqual(budget.hold(waiting, 30, false), null);
  assert.equal(budget.hold(moving, 70, true), null);
  assert.equal(budget.isWaiting(waiting), false);
});
