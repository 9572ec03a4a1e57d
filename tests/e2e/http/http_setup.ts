// Shared set-up of the tests of HTTP.
import assert from "node:assert/strict";

/** What the server sends until it closes, or until `isEnough`. */
export async function answerOf(
  socket: Deno.TcpConn,
  isEnough: (text: string) => boolean = () => false,
): Promise<string> {
  const buffer = new Uint8Array(65_536), decoder = new TextDecoder();
  let text = "";
  while (!isEnough(text)) {
    const count = await socket.read(buffer).catch(() => null);
    if (count === null) break;
    text += decoder.decode(buffer.subarray(0, count), { stream: true });
  }
  return text;
}

export const send = (socket: Deno.TcpConn, text: string) =>
  socket.write(new TextEncoder().encode(text));

/** A short text message of a client, masked with zeros. */
export function frame(text: string): Uint8Array {
  const payload = new TextEncoder().encode(text);
  assert.ok(payload.length < 126);
  return Uint8Array.of(0x81, 0x80 | payload.length, 0, 0, 0, 0, ...payload);
}

/** Makes the connection one of /ws. */
export async function upgrade(socket: Deno.TcpConn): Promise<void> {
  await send(
    socket,
    "GET /ws HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
      "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n",
  );
  await answerOf(socket, (text) => text.includes("\r\n\r\n"));
}
