// Replies that wait for the WAL are neither sent early nor lost, whatever follows them.
import assert from "node:assert/strict";
import { ReplyBuffer } from "../../../../src/protocol/reply_buffer.ts";
import { ReplyChunkPool } from "../../../../src/server/chunk_pool.ts";
import { OutputQueue } from "../../../../src/server/tcp/output_queue.ts";
import type { Socket } from "../../../../src/runtime/socket.ts";

/** A socket that takes everything, a log whose end the test tells, and what waits for it. */
function start() {
  const pool = new ReplyChunkPool(), out = new ReplyBuffer(pool), waiting = new Set<OutputQueue>();
  let sent = "", syncedTo = 0;
  const sink = {
    write(bytes: Uint8Array): Promise<number> {
      sent += new TextDecoder().decode(bytes);
      return Promise.resolve(bytes.length);
    },
  };
  const hold = {
    isReached: (cursor: number) => cursor <= syncedTo,
    wait: (queue: OutputQueue) => void waiting.add(queue),
  };
  const listener = {
    onDrained: () => {},
    onRoom: () => {},
    onWriteFailed: (error: unknown) => assert.fail(`${error}`),
  };
  const queue = new OutputQueue(sink, listener, {
    pool,
    gate: hold,
    turns: null,
    round: null,
    outgoing: null,
  });
  return {
    reply(text: string, heldTo: number | null): void {
      const bytes = new TextEncoder().encode(text);
      out.write(bytes, 0, bytes.length);
      queue.take(out, heldTo);
    },
    /** As the gate does when the log went on. */
    async sync(to: number): Promise<void> {
      syncedTo = to;
      for (const each of waiting) if (!each.resume()) waiting.delete(each);
      for (let turns = 0; turns < 20; turns++) await Promise.resolve();
    },
    sent: () => sent,
    waits: () => waiting.size > 0,
  };
}

Deno.test("OutputQueue waits for the WAL while any reply does, even if later replies need not", async () => {
  const { reply, sync, sent, waits } = start();
  reply("a", 10);
  reply("b", 20);
  // The policy was changed meanwhile: this one waits for nothing but its turn.
  reply("c", null);
  await sync(5);
  assert.equal(sent(), "");
  assert.ok(waits(), "what is held is forgotten");
  await sync(10);
  assert.equal(sent(), "a");
  assert.ok(waits(), "what is held is forgotten");
  await sync(20);
  assert.equal(sent(), "abc");
  assert.ok(!waits());
  reply("d", null);
  await sync(20);
  assert.equal(sent(), "abcd");
});

Deno.test("OutputQueue sends a message without copying it, in queue order, also after partial writes", async () => {
  const pool = new ReplyChunkPool(), decoder = new TextDecoder();
  const message = new TextEncoder().encode("message "), written: ArrayBufferLike[] = [];
  let sent = "", drained = 0;
  const sink = {
    write(bytes: Uint8Array): Promise<number> {
      const count = Math.min(5, bytes.length);
      sent += decoder.decode(bytes.subarray(0, count));
      written.push(bytes.buffer);
      return Promise.resolve(count);
    },
  };
  const listener = {
    onDrained: () => void drained++,
    onRoom: () => {},
    onWriteFailed: (error: unknown) => assert.fail(`${error}`),
  };
  const queue = new OutputQueue(sink, listener, {
    pool,
    gate: null,
    turns: null,
    round: null,
    outgoing: null,
  });
  queue.takeShared(message, null);
  assert.equal(queue.bytes, message.length);
  queue.takeShared(message, null);
  queue.takeShared(message, null);
  while (!queue.isIdle) await null;
  assert.equal(sent, "message message message ");
  assert.equal(written.filter((buffer) => buffer === message.buffer).length, 2);
  assert.equal(queue.bytes, 0);
  assert.equal(drained, 1);
  queue.takeShared(message, null);
  queue.close();
  while (queue.isWriting) await null;
  assert.equal(queue.bytes, 0);
});

/** A queue whose socket takes `stepBytes` of each vectored write, when the test says so. */
function startVectored(stepBytes: number) {
  const pool = new ReplyChunkPool(), out = new ReplyBuffer(pool), released: string[] = [];
  let sent = "", writes = 0, finish: (() => void) | null = null;
  const writev = (pieces: readonly Uint8Array[]) =>
    new Promise<number>((resolve) => {
      writes++;
      finish = () => {
        const text = pieces.map((piece) => new TextDecoder().decode(piece)).join("");
        sent += text.slice(0, stepBytes);
        resolve(Math.min(stepBytes, text.length));
      };
    });
  const listener = { onDrained() {}, onRoom() {}, onWriteFailed: () => assert.fail() };
  const sink: Pick<Socket, "write" | "send"> = {
    write: (bytes) => writev([bytes]),
    send: (bytes, onWritten, onFailed) => void writev([bytes].flat()).then(onWritten, onFailed),
  };
  const queue = new OutputQueue(sink, listener, {
    pool,
    gate: null,
    turns: null,
    round: null,
    outgoing: null,
  });
  const write = (text: string) => out.write(new TextEncoder().encode(text), 0, text.length);
  for (const value of ["first value", "second value"]) {
    const bytes = new TextEncoder().encode(value);
    write("<");
    out.pushSource({
      lengthBytes: bytes.length,
      piece: (offset, bytesMax) => bytes.subarray(offset, offset + Math.min(4, bytesMax)),
      release: () => void released.push(value),
    });
    write(">");
  }
  queue.take(out);
  const step = async () => {
    const pending = finish;
    finish = null;
    pending?.();
    for (let i = 0; i < 5; i++) await null;
    return pending !== null;
  };
  return { queue, released, step, sent: () => sent, writes: () => writes };
}

Deno.test("OutputQueue sends headers and values in one vectored write, and resumes after short ones", async () => {
  const expected = "<first value><second value>";
  for (const stepBytes of [1, 2, 5, 12, 13, 100]) {
    const { queue, released, step, sent, writes } = startVectored(stepBytes);
    while (await step());
    assert.equal(sent(), expected);
    assert.equal(writes(), Math.ceil(expected.length / stepBytes));
    assert.deepEqual(released, ["first value", "second value"]);
    assert.deepEqual([queue.bytes, queue.valueBytes, queue.isIdle], [0, 0, true]);
  }
});

Deno.test("OutputQueue keeps every value of a write in flight pinned when it is closed", async () => {
  const { queue, released, step } = startVectored(3);
  queue.close();
  assert.deepEqual(released, []);
  await step();
  assert.deepEqual(released.toSorted(), ["first value", "second value"]);
});
