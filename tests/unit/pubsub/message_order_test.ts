// Messages are posted before a reply is sent, and delivered before new commands run.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { createInboxMemory, Inbox } from "../../../src/process/inbox.ts";
import { ReplyChunkPool } from "../../../src/server/chunk_pool.ts";
import { OutputQueue } from "../../../src/server/tcp/output_queue.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { ParkingClient } from "../../support/engine/parking_client.ts";

/** The first of two workers, with a subscriber. Its own messages pass through its inbox too. */
async function openWorker() {
  const inboxes = [createInboxMemory(), createInboxMemory()];
  const shared = { store: new EnginePath().memory, inboxes, workerIndex: 0 };
  const path = new EnginePath(null, [], { shared });
  const { messages, bus } = path.engine.services;
  const subscriber = new ParkingClient(path.engine, 2);
  const pushed: Uint8Array[] = [];
  subscriber.session.push = (bytes) => void pushed.push(bytes);
  await subscriber.run("SUBSCRIBE news");
  return {
    path,
    messages,
    pushed,
    session: subscriber.session,
    publisher: new ParkingClient(path.engine, 3),
    inbox: new Inbox(inboxes[0]),
    [Symbol.dispose]: () => bus.close(),
  };
}

Deno.test("OutputQueue sends nothing before the worker's messages are posted", async () => {
  using worker = await openWorker();
  const tails: number[] = [];
  const queue = new OutputQueue(
    { write: () => Promise.resolve(tails.push(worker.inbox.tail)) },
    { onDrained() {}, onRoom() {}, onWriteFailed() {} },
    {
      pool: new ReplyChunkPool(),
      gate: null,
      turns: null,
      round: null,
      outgoing: worker.messages.outgoing,
    },
  );
  worker.path.replies("PUBLISH news hello\r\n");
  queue.takeShared(new Uint8Array(1), null);
  await setImmediate();
  assert.deepEqual(tails.map((tail) => tail > 0), [true]);
});

Deno.test("deliverPosted() delivers short and long messages of a finished command", async () => {
  using worker = await openWorker();
  for (const length of [1, 400_000, 400_001, 900_000]) {
    void worker.publisher.send(["PUBLISH", "news", new Uint8Array(length)]);
    assert.equal(worker.messages.deliverPosted(worker.session), null);
    assert.ok(worker.pushed.pop()!.length > length);
  }
});

Deno.test("deliverPosted() lets only subscribers wait for a backlog", async () => {
  using worker = await openWorker();
  const { messages, publisher, pushed, session } = worker;
  const count = 100;
  for (let i = 0; i < count; i++) void publisher.run("PUBLISH news hello");
  // Each reading of the clock ends a time slice.
  using stack = new DisposableStack();
  stack.defer(() => Reflect.deleteProperty(performance, "now"));
  let nowMs = performance.now();
  performance.now = () => nowMs++;
  const delivered = messages.deliverPosted(session);
  const firstSlice = pushed.length;
  assert.ok(firstSlice < count);
  assert.equal(messages.deliverPosted(publisher.session), null);
  assert.equal(pushed.length, firstSlice);
  stack.dispose();
  // A wait on shared memory alone does not keep the process alive.
  const timer = setInterval(() => {}, 10);
  await delivered;
  clearInterval(timer);
  assert.equal(pushed.length, count);
});
