// A connection that always has input must still yield to other clients.
import assert from "node:assert/strict";
import { joinBytes } from "../../../../src/bytes/piecewise_bytes.ts";
import { UNREAD_BYTES_MAX } from "../../../../src/limits.ts";
import { connect, createConnectionHost } from "../../../support/engine/connection_host.ts";
import { CountedTurns } from "../../../support/engine/counted_turns.ts";
import { encodeCommand } from "../../../support/clients/resp_client.ts";

/** Has a client send `input` and then end; gives its replies, the number of reads, and of turns that others had. */
async function serve(
  input: Uint8Array,
  turns = new CountedTurns(),
  stopsInTurn = -1,
  readBytesMax = Infinity,
) {
  let at = 0, reads = 0, bufferedBytes = 0, replies = "";
  const buffers = new Set<ArrayBufferLike>();
  const socket = {
    read(into: Uint8Array): Promise<number> {
      const count = Math.min(into.length, input.length - at, readBytesMax);
      into.set(input.subarray(at, at += count));
      reads++;
      if (into.buffer instanceof ArrayBuffer) bufferedBytes += count;
      return Promise.resolve(count);
    },
    write(bytes: Uint8Array): Promise<number> {
      replies += new TextDecoder().decode(bytes);
      buffers.add(bytes.buffer);
      return Promise.resolve(bytes.length);
    },
    closeWrite: () => Promise.resolve(),
    close() {},
  };
  const closed = new Promise<void>((resolve) => socket.close = resolve);
  const host = createConnectionHost(turns);
  // As on a server with the default limits, where a client that reads is not made to wait.
  host.unread.unreadBytesMax = UNREAD_BYTES_MAX;
  const connection = connect(host, socket), wait = turns.wait.bind(turns);
  turns.wait = async () => {
    const stops = turns.count + 1 === stopsInTurn;
    await wait();
    if (stops) connection.stop();
  };
  await connection.serve();
  await closed;
  return { replies, reads, turns: turns.count, buffers: buffers.size, bufferedBytes };
}

Deno.test("a client that always has more to send yields after each full buffer", async () => {
  const count = 20_000, one = encodeCommand(["SET", "key", "x".repeat(100)]);
  const input = new Uint8Array(count * one.length);
  for (let i = 0; i < count; i++) input.set(one, i * one.length);
  const { replies, reads, turns } = await serve(input);
  assert.equal(replies, "+OK\r\n".repeat(count));
  // All but the last of the requests, and the end, fill it.
  assert.ok(turns >= reads - 3, `${turns} turns, ${reads} reads`);
});

Deno.test("a client that sends a large value yields after each piece", async () => {
  const { replies, reads, turns } = await serve(
    encodeCommand(["SET", "key", new Uint8Array(2 ** 24)]),
  );
  assert.equal(replies, "+OK\r\n");
  assert.ok(reads > 16 && turns >= reads - 8, `${turns} turns, ${reads} reads`);
});

Deno.test("a large value that arrives in TLS records yields only every 256 KiB", async () => {
  const input = encodeCommand(["SET", "key", new Uint8Array(4 * 2 ** 20)]);
  const { replies, turns } = await serve(input, new CountedTurns(), -1, 16_384);
  assert.equal(replies, "+OK\r\n");
  assert.ok(turns >= 15 && turns <= 17, `${turns} turns`);
});

Deno.test("large values in a row bypass the read buffer, except for their first bytes", async () => {
  const count = 12, one = encodeCommand(["SET", "key", new Uint8Array(2 ** 20)]);
  const { replies, bufferedBytes } = await serve(joinBytes(Array(count).fill(one)));
  assert.equal(replies, "+OK\r\n".repeat(count));
  assert.ok(bufferedBytes < count * 2048, `${bufferedBytes} bytes`);
});

Deno.test("a client that sends one request at a time never yields", async () => {
  assert.deepEqual(await serve(encodeCommand(["PING"])), {
    replies: "+PONG\r\n",
    reads: 2,
    turns: 0,
    buffers: 1,
    bufferedBytes: 14,
  });
});

Deno.test("long replies of a pipeline are sent as they are produced, and reuse a few buffers", async () => {
  const value = "x".repeat(100_000), count = 100;
  const input = joinBytes([
    encodeCommand(["SET", "key", value]),
    ...Array.from({ length: count }, () => encodeCommand(["GET", "key"])),
  ]);
  const quick = Object.defineProperty(new CountedTurns(), "isDue", { value: false });
  const { replies, buffers } = await serve(input, quick);
  assert.equal(replies, "+OK\r\n" + `$100000\r\n${value}\r\n`.repeat(count));
  assert.ok(buffers < 8, `${buffers} buffers`);
});

Deno.test("a long reply is completed when the server stops during another client's turn", async () => {
  const value = "x".repeat(1000), count = 6000;
  const input = joinBytes([
    encodeCommand(["SET", "k", value]),
    encodeCommand(["MGET", ...Array.from({ length: count }, () => "k")]),
  ]);
  const whole = await serve(input);
  assert.ok(whole.turns > 10, `${whole.turns} turns`);
  for (let turn = 1; turn <= whole.turns; turn++) {
    const { length } = (await serve(input, new CountedTurns(), turn)).replies;
    // In the first turns the request has not arrived yet.
    assert.ok(length <= "+OK\r\n".length || length === whole.replies.length, `${length} bytes`);
  }
});

Deno.test("a pipeline of commands that wait is answered in order", async () => {
  const numbers = Array.from({ length: 2000 }, (_, i) => i + 1);
  const waits = (n: number) => n < 50 || n % 700 === 0;
  const text = numbers.map((n) => `INCR "n"\r\n${waits(n) ? "CLIENT UNBLOCK 999\r\n" : ""}`);
  const { replies } = await serve(new TextEncoder().encode(text.join("")));
  assert.equal(replies, numbers.map((n) => `:${n}\r\n${waits(n) ? ":0\r\n" : ""}`).join(""));
});
