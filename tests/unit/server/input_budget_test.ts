// The order in which clients get the memory for large requests.
import assert from "node:assert/strict";
import { InputBudget } from "../../../src/server/input_budget.ts";

/** Lets the clients ask for 40 of 100 bytes each. `tick()` fires the budget's timer. */
function open(clientCount = 8) {
  const { setInterval } = globalThis, budget = new InputBudget(() => 100);
  let onTimer = () => {};
  Object.assign(globalThis, { setInterval: (callback: () => void) => void (onTimer = callback) });
  const clients = Array.from({ length: clientCount }, () => ({ isThrottled: false }));
  return {
    budget,
    clients,
    waits: clients.map((client) => budget.hold(client, 40)),
    waiting: () => clients.flatMap((client, i) => budget.isWaiting(client) ? [i] : []).join(""),
    tick: () => onTimer(),
    [Symbol.dispose]: () => void Object.assign(globalThis, { setInterval }),
  };
}

Deno.test("InputBudget lets one client exceed it, and the others follow in order", async () => {
  using state = open();
  const { budget, clients, waits, waiting } = state;
  assert.equal(waiting(), "34567");
  assert.equal(budget.hold(clients[2], 1000), null);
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
  for (const client of clients) budget.hold(client, 40);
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
      if (!budget.isWaiting(client)) budget.hold(client, bytes);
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
  for (const client of clients.slice(2, 6)) budget.hold(client, 65_536);
  budget.release(clients[2]);
  tick();
  assert.equal(waiting(), "7");
});

Deno.test("InputBudget gets past transactions that only trickle", () => {
  using state = open();
  const { budget, clients, waiting, tick } = state;
  tick();
  tick();
  for (const client of clients.slice(2, 6)) budget.hold(client, 41);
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
  assert.equal(budget.hold(clients[0], 10), null);
  assert.equal(budget.hold(clients[1], 40), null);
  assert.equal(waiting(), "34567");
});

Deno.test("InputBudget gets past growing transactions if none ends for five seconds", () => {
  using state = open(33);
  const { budget, clients, tick } = state;
  let bytes = 40;
  function waitingCountAfterGrowth(): number {
    bytes += 65_536;
    for (const client of clients.slice(3)) {
      if (!budget.isWaiting(client)) budget.hold(client, bytes);
    }
    tick();
    return clients.filter((client) => budget.isWaiting(client)).length;
  }
  assert.deepEqual(Array.from({ length: 4 }, waitingCountAfterGrowth), [29, 27, 26, 26]);
  budget.release(clients[2]);
  assert.deepEqual(Array.from({ length: 6 }, waitingCountAfterGrowth), [26, 26, 26, 26, 24, 20]);
});
