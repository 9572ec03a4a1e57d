// Replies are sent after all clients that became ready in the same poll have been served.
import assert from "node:assert/strict";
import { ReplyBuffer } from "../../../../src/protocol/reply_buffer.ts";
import { ReplyChunkPool } from "../../../../src/server/chunk_pool.ts";
import { OutputQueue } from "../../../../src/server/tcp/output_queue.ts";
import { socketOf } from "../../../../src/runtime/socket.ts";
import {
  SEND_ROUND_BYTES_MAX,
  SendRound,
  SENDS_PER_TURN_MAX,
} from "../../../../src/server/tcp/send_round.ts";
import { connect, createConnectionHost } from "../../../support/engine/connection_host.ts";
import { encodeCommand } from "../../../support/clients/resp_client.ts";

async function settle(): Promise<void> {
  for (let i = 0; i < 50; i++) await Promise.resolve();
}

/** Sockets of one worker that find a request each with the same look, or several; notes who ran and who was sent what. */
function start(clients: number, command: readonly string[]) {
  const host = createConnectionHost(), events: string[] = [];
  const { run } = host.engine;
  const reads: ((count: number) => void)[] = [], buffers: Uint8Array[] = [];
  const connections = Array.from({ length: clients }, (_, id) => {
    const socket = {
      read: (into: Uint8Array) =>
        new Promise<number>((resolve) => {
          buffers[id] = into;
          reads[id] = resolve;
        }),
      write(bytes: Uint8Array) {
        events.push(`${id}:${new TextDecoder().decode(bytes.subarray(0, 4))}`);
        return Promise.resolve(bytes.length);
      },
      closeWrite: () => Promise.resolve(),
      close: () => void events.push(`${id} closed`),
    };
    return connect(host, socket, id);
  });
  host.engine.run = (session, ...rest) => {
    events.push(`${session.id} runs`);
    return run.call(host.engine, session, ...rest);
  };
  const served = connections.map((connection) => connection.serve());
  return {
    events,
    /** The look at the sockets. */
    arrive() {
      const request = encodeCommand([...command]);
      const woken = reads.map((read, id) => [read, buffers[id]] as const);
      for (const [read, buffer] of woken) {
        buffer.set(request);
        read(request.length);
      }
    },
    async end() {
      for (const read of reads) read(0);
      await Promise.all(served);
    },
  };
}

Deno.test("replies go out when all clients that were ready together have been served", async () => {
  const { events, arrive, end } = start(3, ["PING"]);
  const each = ["0 runs", "1 runs", "2 runs", "0:+PON", "1:+PON", "2:+PON"];
  arrive();
  await settle();
  assert.deepEqual(events, each);
  arrive();
  await settle();
  assert.deepEqual(events, [...each, ...each]);
  await end();
});

Deno.test("the runtime resolves the reads of one poll together, so a round ends after all of them", async () => {
  const hostname = "127.0.0.1", clients = 8;
  const listener = Deno.listen({ hostname, port: 0 }), { port } = listener.addr;
  const events: string[] = [], round = new SendRound();
  const ends: Deno.Conn[] = [], served: Promise<void>[] = [];
  for (let id = 0; id < clients; id++) {
    const [far, near] = await Promise.all([Deno.connect({ hostname, port }), listener.accept()]);
    ends.push(far, near);
    const serve = async () => {
      await socketOf(near).read(new Uint8Array(16));
      events.push("served");
      round.add({ send: () => void events.push("sent") }, 1);
    };
    served.push(serve());
  }
  // They wait for their sockets by now; on loopback, what is written is there when the call returns.
  await new Promise((resolve) => setTimeout(resolve, 10));
  for (let id = 0; id < clients; id++) void ends[id * 2].write(new Uint8Array(4));
  await Promise.all(served);
  await settle();
  assert.deepEqual(events, [...Array(clients).fill("served"), ...Array(clients).fill("sent")]);
  for (const end of ends) end.close();
  listener.close();
});

Deno.test("a round ends early once many bytes are pending, and later senders start a new one", async () => {
  const round = new SendRound(), sent: number[] = [];
  const add = (id: number, bytes: number) => round.add({ send: () => void sent.push(id) }, bytes);
  add(1, SEND_ROUND_BYTES_MAX - 1);
  assert.deepEqual(sent, []);
  add(2, 1);
  assert.deepEqual(sent, [1, 2]);
  add(3, 1);
  assert.deepEqual(sent, [1, 2]);
  await settle();
  assert.deepEqual(sent, [1, 2, 3]);
  add(4, 1);
  await settle();
  assert.deepEqual(sent, [1, 2, 3, 4]);
});

Deno.test("thousands of senders are called in order, over several iterations of the event loop", async () => {
  const round = new SendRound(), sent: number[] = [], all = [...Array(3000).keys()];
  for (const id of all) round.add({ send: () => void sent.push(id) }, 0);
  await settle();
  assert.deepEqual(sent, all.slice(0, SENDS_PER_TURN_MAX));
  // One who comes meanwhile is told behind them.
  round.add({ send: () => void sent.push(3000) }, 0);
  assert.ok(round.isDeferred);
  await round.ended();
  assert.ok(!round.isDeferred);
  assert.deepEqual(sent, [...all, 3000]);
  round.add({ send: () => void sent.push(3001) }, 0);
  await settle();
  assert.equal(sent.at(-1), 3001);
});

Deno.test("a client that disconnects before its round ends is sent nothing, and its buffers are released", async () => {
  const pool = new ReplyChunkPool(), out = new ReplyBuffer(pool), round = new SendRound();
  let sent = 0, given = 0;
  pool.release = () => void given++;
  const queue = new OutputQueue(
    { write: (bytes) => Promise.resolve(sent += bytes.length) },
    { onDrained() {}, onRoom() {}, onWriteFailed: (error) => assert.fail(`${error}`) },
    { pool, gate: null, turns: null, round, outgoing: null },
  );
  out.write(new Uint8Array(8), 0, 8);
  queue.take(out);
  // What comes in the same round waits behind it.
  out.write(new Uint8Array(4), 0, 4);
  queue.take(out);
  assert.ok(queue.isWriting && !queue.isIdle);
  queue.close();
  await settle();
  assert.deepEqual(
    { sent, isWriting: queue.isWriting, given },
    { sent: 0, isWriting: false, given: 2 },
  );
});
