// Which replies wait for the WAL's write when they need no sync.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { ReplyBuffer } from "../../../src/protocol/reply_buffer.ts";
import { ReplyChunkPool } from "../../../src/server/chunk_pool.ts";
import { ReplyGate } from "../../../src/server/reply_gate.ts";
import { OutputQueue } from "../../../src/server/tcp/output_queue.ts";
import { createRingMemory, Ring } from "../../../src/wal/ring.ts";
import { FSYNC_ALWAYS, FSYNC_INTERVAL } from "../../../src/wal/wal_state.ts";
import { until } from "../../support/polling.ts";

const SESSION = { consistency: null };

function start() {
  const ring = new Ring(createRingMemory(4096, 2 ** 31 - 2)), pool = new ReplyChunkPool();
  const state = { sent: "", appends: 0, published: 0, isStalled: false };
  ring.fsync = FSYNC_INTERVAL;
  const gate = new ReplyGate(ring, () => state.published, {
    write: () => false,
    append() {
      state.appends++;
      if (!state.isStalled) ring.consume(ring.tail);
    },
  });
  const write = () => {
    ring.mark();
    state.published++;
  };
  const sink = {
    write(bytes: Uint8Array): Promise<number> {
      state.sent += new TextDecoder().decode(bytes);
      return Promise.resolve(bytes.length);
    },
  };
  const listener = { onDrained() {}, onRoom() {}, onWriteFailed: assert.ifError };
  const connect = () =>
    new OutputQueue(sink, listener, { pool, gate, turns: null, round: null, outgoing: null });
  const serve = (reply: string, run = () => {}, queue = connect()) => {
    const out = new ReplyBuffer(pool);
    gate.begin();
    run();
    out.write(new TextEncoder().encode(reply), 0, reply.length);
    queue.take(out, gate.judge(SESSION));
  };
  return { ring, gate, state, write, connect, serve };
}

Deno.test("writes that are served together share one append, and reads do not wait", async () => {
  const { gate, state, write, serve } = start();
  serve("a", write);
  serve("b", () => {
    write();
    assert.equal(gate.judgeMessage(SESSION), null);
  });
  serve("read ");
  assert.equal(state.sent, "read ");
  await setImmediate();
  assert.deepEqual([state.sent, state.appends], ["read ab", 1]);
});

Deno.test("a reply waits until another thread writes or discards its own record", async () => {
  const { ring, state, write, serve } = start();
  state.isStalled = true;
  serve("a", write);
  const first = ring.tail;
  await setImmediate();
  serve("b", write);
  assert.equal(state.sent, "");
  ring.consume(first);
  assert.equal(await until("a reply is sent", () => state.sent), "a");
  ring.setFailed("no space");
  ring.consume(ring.tail);
  await until("both replies are sent", () => state.sent === "ab");
});

Deno.test("a reply from under `always` still waits for its sync, and is sent after it", async () => {
  const { ring, state, write, connect, serve } = start(), queue = connect();
  ring.fsync = FSYNC_ALWAYS;
  serve("a", write, queue);
  const first = ring.tail;
  serve("b", write, queue);
  ring.fsync = FSYNC_INTERVAL;
  serve("c", write, queue);
  await setImmediate();
  ring.setSynced(first);
  assert.equal(await until("a reply is sent", () => state.sent), "a");
  ring.setSynced(ring.tail);
  await until("all replies are sent", () => state.sent === "abc");
});
