// Messages are posted before a reply is sent, and delivered before new commands run.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { createInboxMemory, Inbox } from "../../../src/process/inbox.ts";
import { ReplyChunkPool } from "../../../src/server/chunk_pool.ts";
import { HttpSession } from "../../../src/server/http/http_session.ts";
import type { HttpTools } from "../../../src/server/http/request_context.ts";
import { SocketClient } from "../../../src/server/http/sockets/socket_client.ts";
import { OutputQueue } from "../../../src/server/tcp/output_queue.ts";
import { READ_PLAIN } from "../../../src/session.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { ParkingClient } from "../../support/engine/parking_client.ts";
import { until } from "../../support/polling.ts";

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

Deno.test("a WebSocket client gets a backlog of messages before its later replies", async () => {
  using worker = await openWorker();
  const { services } = worker.path.engine;
  const sent: string[] = [];
  const send = (text: string): void => void sent.push(text);
  const socket = { readyState: WebSocket.OPEN, bufferedAmount: 0, send } as WebSocket;
  new SocketClient(
    { services, bodies: { hold: () => true, release() {} } } as unknown as HttpTools,
    { input: { bytes: 0, deferredBytesMax: () => Infinity }, backlog: { bytes: 0 } },
    socket,
    new HttpSession(services.settings, READ_PLAIN, true, "", "", 0),
    {
      onMessage() {},
      onSubscribed() {},
      onLongReply: () => {},
      onOverrun() {},
      onDropped() {},
      onClosed() {},
    },
  );
  const request = (verb: string): void =>
    socket.onmessage!(new MessageEvent("message", { data: `{"${verb}":{"channels":["news"]}}` }));
  const count = 200;
  request("subscribe");
  for (let i = 0; i < count; i++) void worker.publisher.run("PUBLISH news hello");
  request("unsubscribe");
  request("subscribe");
  await until("all is sent", () => sent.length === count + 3);
  assert.match(sent.slice(-2).join(), /"unsubscribed".*"subscribed"/);
});

Deno.test("deliverPosted() makes a subscriber wait for a PUBLISH of the same round", async () => {
  using worker = await openWorker();
  worker.path.replies("PUBLISH news hello\r\n");
  const delivered = worker.messages.deliverPosted(worker.session);
  assert.equal(await delivered?.then(() => worker.pushed.length), 1);
});
