// Flow control of WebSocket output, against a fake socket.
import assert from "node:assert/strict";
import {
  HTTP_SOCKET_HANDED_BYTES_MAX,
  SocketOutput,
} from "../../../../../src/server/http/sockets/socket_output.ts";
import { until } from "../../../../support/polling.ts";
import { HTTP_SOCKET_CLOSE_MS_MAX } from "../../../../../src/server/http/sockets/socket_client.ts";

const HALF = "x".repeat(HTTP_SOCKET_HANDED_BYTES_MAX / 2);

/** The part of a WebSocket that is used; it takes nothing by itself. */
class HeldSocket {
  readonly handed: string[] = [];
  readonly closes: number[] = [];
  bufferedAmount = 0;
  readyState: number = WebSocket.OPEN;

  send(text: string): void {
    this.handed.push(text);
    this.bufferedAmount += text.length;
  }

  close(code: number): void {
    this.closes.push(code);
    this.readyState = WebSocket.CLOSING;
  }
}

function held(): { socket: HeldSocket; output: SocketOutput } {
  const socket = new HeldSocket();
  return { socket, output: new SocketOutput(socket as unknown as WebSocket) };
}

Deno.test("SocketOutput passes small amounts to the runtime, in order, and reports all of them", async () => {
  const { socket, output } = held();
  const texts = [HALF, HALF, ...Array.from({ length: 10 }, (_, i) => `${i}${HALF}`)];
  for (const text of texts) output.send(text);
  assert.equal(socket.handed.length, 2);
  assert.equal(output.bytes, texts.reduce((sum, { length }) => sum + length, 0));
  output.close(1000, "", false);
  output.send("after the end");
  while (socket.handed.length < texts.length) {
    const before = socket.handed.length;
    assert.deepEqual(socket.closes, [], "not before all was handed over");
    socket.bufferedAmount = 0;
    await until("more is handed over", () => socket.handed.length > before);
    assert.ok(socket.bufferedAmount < HTTP_SOCKET_HANDED_BYTES_MAX + HALF.length + 2);
  }
  await until("it is closed", () => socket.closes.length > 0);
  assert.deepEqual(socket.handed, texts);
  assert.deepEqual(socket.closes, [1000]);
});

Deno.test("SocketOutput discards queued messages on an immediate close, and times the client out", () => {
  const { socket, output } = held();
  for (let i = 0; i < 10; i++) output.send(HALF);
  output.close(1008, "", true);
  output.close(1001, "", true);
  assert.deepEqual(socket.closes, [1008]);
  assert.equal(output.bytes, socket.bufferedAmount);
  assert.equal(socket.handed.length, 2);
  const nowMs = performance.now();
  assert.equal(output.isLost(nowMs, HTTP_SOCKET_CLOSE_MS_MAX), false);
  assert.equal(output.isLost(nowMs + HTTP_SOCKET_CLOSE_MS_MAX, HTTP_SOCKET_CLOSE_MS_MAX), true);
});

Deno.test("SocketOutput times out only a client that reads none of its remaining messages", () => {
  const { socket, output } = held();
  const lateMs = performance.now() + HTTP_SOCKET_CLOSE_MS_MAX;
  assert.equal(output.isLost(lateMs, HTTP_SOCKET_CLOSE_MS_MAX), false, "it was not closed");
  for (let i = 0; i < 10; i++) output.send(HALF);
  output.close(1000, "", false);
  assert.deepEqual(socket.closes, []);
  assert.equal(
    output.isLost(performance.now() + HTTP_SOCKET_CLOSE_MS_MAX, HTTP_SOCKET_CLOSE_MS_MAX),
    true,
  );
  assert.deepEqual(socket.closes, [1000]);
  assert.equal(output.bytes, socket.bufferedAmount, "the rest is dropped");
});
