// Inboxes in one thread: reservations, waiting for space, and batched delivery.

import assert from "node:assert/strict";
import { createInboxMemory, Inbox } from "../../../src/process/inbox.ts";
import { InboxReader } from "../../../src/process/inbox_reader.ts";
import { Outbox } from "../../../src/process/outbox.ts";
import { until } from "../../support/polling.ts";

const TOPIC = 1;

/** Worker 0's outbox, and a reader for each inbox that runs once it is told to. */
function open(inboxCount: number, inboxBytes = 1024) {
  const inboxes = Array.from(
    { length: inboxCount },
    () => new Inbox(createInboxMemory(inboxBytes, 2 ** 31 - 8)),
  );
  const received: string[][] = inboxes.map(() => []);
  const readers = inboxes.map((inbox, i) => {
    const reader = new InboxReader(inbox, () => new Promise((next) => setTimeout(next, 0)));
    reader.listen(TOPIC, (bytes, start, end) => {
      received[i].push(new TextDecoder().decode(bytes.subarray(start, end)));
    });
    return reader;
  });
  return { inboxes, outbox: new Outbox(inboxes, 0), readers, received };
}

const bytesOf = (text: string) => new TextEncoder().encode(text);

Deno.test("Outbox.reserve() takes space in all inboxes or in none", () => {
  const { inboxes, outbox } = open(3);
  // 1024 bytes hold 16 frames of 56 and 8.
  for (let i = 0; i < 16; i++) assert.equal(outbox.reserve([2], 56), true);
  assert.equal(outbox.reserve([0, 1, 2], 56), false);
  for (let i = 0; i < 16; i++) assert.equal(outbox.reserve([0, 1], 56), true);
  assert.equal(outbox.reserve([0], 0), false);
  outbox.withdraw(0, 56);
  assert.equal(inboxes[0].reserve(57), false);
  assert.equal(inboxes[0].reserve(56), true);
});

Deno.test("Outbox.send() times out if the worker is busy, and leaves no partial message", async () => {
  const { outbox, readers, received } = open(2);
  const long = bytesOf("x".repeat(3000));
  // A byte takes 16 with its head.
  for (let i = 0; i < 64; i++) {
    assert.equal(await outbox.send([1], TOPIC, bytesOf(`${i}`), 0), true);
  }
  assert.equal(await outbox.send([0, 1], TOPIC, bytesOf("late"), 0), false);
  assert.equal(await outbox.send([0, 1], TOPIC, long, 0), false);
  const waiting = outbox.send([0, 1], TOPIC, long, 60_000);
  for (const reader of readers) void reader.run();
  await until("the messages arrive", () => received[0].length === 1 && received[1].length === 65);
  assert.equal(await waiting, true);
  assert.deepEqual(received[0], ["x".repeat(3000)]);
  assert.deepEqual(received[1].slice(0, 64), Array.from({ length: 64 }, (_, i) => `${i}`));
  for (const reader of readers) reader.close();
});

Deno.test("Outbox.withdraw() of a long message that was begun leaves the next one whole", async () => {
  const { outbox, readers, received } = open(2);
  void readers[1].run();
  const first = bytesOf("a".repeat(2000)), second = bytesOf("b".repeat(2001));
  const prepared = outbox.prepare([1], TOPIC, first, 60_000);
  void prepared.then(() => outbox.withdraw(1, first.length));
  void outbox.send([1], TOPIC, second, 60_000);
  await until("the messages arrive", () => received[1].length > 0);
  assert.equal(await prepared, true);
  assert.deepEqual(received[1], ["b".repeat(2001)]);
  readers[1].close();
});

Deno.test("InboxReader yields after a short time, however many messages there are", async () => {
  const inbox = new Inbox(createInboxMemory()), outbox = new Outbox([inbox], 0);
  const turns: number[] = [];
  let count = 0;
  const reader = new InboxReader(inbox, () => {
    turns.push(count);
    return new Promise((next) => setTimeout(next, 0));
  });
  reader.listen(TOPIC, () => {
    count++;
    // Each takes a tenth of a millisecond.
    for (const endMs = performance.now() + 0.1; performance.now() < endMs;);
  });
  for (let i = 0; i < 500; i++) await outbox.send([0], TOPIC, bytesOf("x"), 0);
  void reader.run();
  await until("all messages arrive", () => count === 500);
  reader.close();
  assert.ok(turns.length >= 15, `${turns}`);
  turns.reduce((before, now) => {
    assert.ok(now - before <= 32, `${now - before} messages in one turn`);
    return now;
  }, 0);
});
