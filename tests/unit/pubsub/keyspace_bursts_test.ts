// A subscriber gets every keyspace event of a burst, or is disconnected.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { BY_EVENT, BY_KEY, STRING_EVENTS } from "../../../src/config/event_classes.ts";
import { ExpirySweeper } from "../../../src/engine/expiry_sweeper.ts";
import { MESSAGES_WAITING_BYTES_MAX } from "../../../src/limits.ts";
import { createInboxMemory } from "../../../src/process/inbox.ts";
import { COUNTER, COUNTERS } from "../../../src/telemetry/metrics.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { ParkingClient } from "../../support/engine/parking_client.ts";
import { until } from "../../support/polling.ts";

const KEY_BYTES = 30_000;
const SET_EVENTS = "__keyevent@0__:set";
/** So many keys have more events than a queue holds before it is full. */
const FULL_COUNT = Math.ceil(MESSAGES_WAITING_BYTES_MAX / KEY_BYTES) + 100;

const keyOf = (number: number): string => String(number).padStart(KEY_BYTES, "k");

/** Returns an MSET whose keys repeat, so that only its events take memory. */
function burstOf(count: number): string[] {
  return ["MSET", ...Array.from({ length: count }, (_, i) => [keyOf(i % 10), "v"]).flat()];
}

/** A writer on the first of two workers, whose own messages pass through its inbox. */
function openWorker() {
  const inboxes = [createInboxMemory(), createInboxMemory()];
  const shared = { store: new EnginePath().memory, inboxes, workerIndex: 0 };
  const path = new EnginePath(null, [], { shared });
  const { engine } = path;
  const writer = new ParkingClient(engine, 1);
  const { messages, settings, bus } = engine.services;
  settings.eventClasses = BY_KEY | BY_EVENT | STRING_EVENTS;
  messages.countInterest();
  let lastId = 1;
  const subscribe = async (command: string) => {
    const client = new ParkingClient(engine, ++lastId);
    const subscriber = { eventCount: 0, isKilled: false };
    client.session.push = (bytes) => {
      subscriber.eventCount += new TextDecoder().decode(bytes).split("message\r\n").length - 1;
    };
    client.session.kill = () => {
      subscriber.isKilled = true;
      client.leave();
    };
    await client.run(command);
    return subscriber;
  };
  // A wait for an inbox does not keep the event loop alive.
  const timer = setInterval(() => {}, 10);
  const close = (): void => {
    clearInterval(timer);
    bus.close();
  };
  return { path, writer, messages, settings, subscribe, [Symbol.dispose]: close };
}

Deno.test("a burst beyond a full queue arrives whole, and later writes wait for it", async () => {
  using worker = openWorker();
  const { writer, messages, path } = worker;
  const subscriber = await worker.subscribe(`SUBSCRIBE ${SET_EVENTS}`);
  const burst = writer.send(burstOf(FULL_COUNT));
  const later = [["SET", "later", "v"], ["GET", "later"]]
    .map((words, i) => new ParkingClient(path.engine, 100 + i).send(words));
  assert.equal(new TextDecoder().decode(await later[1]), "$-1\r\n");
  await path.engine.whenWritable();
  assert.equal(messages.isFull, false);
  await Promise.all([burst, ...later]);
  await until("all events have arrived", () => subscriber.eventCount === FULL_COUNT + 1);
  assert.equal(subscriber.isKilled, false);
});

Deno.test("a burst beyond the limit disconnects exactly the subscribers that miss events", async () => {
  using worker = openWorker();
  const { writer, messages, settings, path } = worker;
  settings.subscriberOutputBytesMax = 2 ** 20;
  const spared = await worker.subscribe("SUBSCRIBE news __keyevent@0__:del");
  const sparedPattern = await worker.subscribe("PSUBSCRIBE __keyspace@0__:other*");
  for (const command of [`SUBSCRIBE ${SET_EVENTS}`, "PSUBSCRIBE __keyspace@0__:k*"]) {
    // The second round shows that a delivered notice does not suppress the next.
    for (let round = 0; round < 2; round++) {
      const subscriber = await worker.subscribe(command);
      const burst = writer.send(burstOf(2 * FULL_COUNT));
      assert.ok(messages.outgoing.waitingBytes < MESSAGES_WAITING_BYTES_MAX + 2 ** 20 + 2 ** 16);
      await burst;
      await until("the subscriber is disconnected", () => subscriber.isKilled);
      assert.ok(subscriber.eventCount < 2 * FULL_COUNT);
    }
  }
  assert.deepEqual([spared.isKilled, sparedPattern.isKilled], [false, false]);
  const { counters } = path.engine.metrics;
  assert.equal(counters[COUNTER.connectionsDroppedSlow], 4);
  assert.ok(counters[COUNTER.messagesLeftOut] > FULL_COUNT);
});

Deno.test("active expiry waits while the queue of events is full", async () => {
  using worker = openWorker();
  const { writer, messages, settings, path } = worker;
  const { store, clock } = path.engine;
  await worker.subscribe(`SUBSCRIBE ${SET_EVENTS}`);
  await writer.run("SET short-lived v EX 1");
  path.clock.advance(2000);
  const sweeper = new ExpirySweeper({
    store,
    settings,
    counters: new Float64Array(COUNTERS.length),
    workerIndex: 0,
    workerCount: 1,
    nowMs: () => clock.nowMs(),
    elapsedMs: () => 0,
    awaitsEvents: () => messages.delaysWrites,
    onTurnEnd: () => {},
    onSlice: () => {},
  });
  const burst = writer.send(burstOf(FULL_COUNT));
  sweeper.slice();
  assert.equal(store.entryCounts(0).expiring, 1);
  await burst;
  while (messages.isFull) await setImmediate();
  sweeper.slice();
  assert.equal(store.entryCounts(0).expiring, 0);
});
