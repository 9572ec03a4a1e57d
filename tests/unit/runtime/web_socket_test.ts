// Closing a WebSocket through Deno's internals, when its client does not answer the close frame.
import assert from "node:assert/strict";
import { forceClose } from "../../../src/runtime/web_socket.ts";

Deno.test("forceClose() ends a connection whose client does not answer a close", async () => {
  const opened = Promise.withResolvers<WebSocket>();
  await using server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen: () => {} },
    (request) => {
      const { socket, response } = Deno.upgradeWebSocket(request);
      socket.onopen = () => opened.resolve(socket);
      return response;
    },
  );
  using client = await Deno.connect({ hostname: "127.0.0.1", port: server.addr.port });
  await client.write(new TextEncoder().encode(
    "GET / HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
      "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n",
  ));
  const socket = await opened.promise;
  socket.close(1008);
  forceClose(socket);
  // Where the connection lives on, this read waits for ever, and the test for its end.
  const bytes = new Uint8Array(1024);
  let text = "";
  for (let count = 0; count !== null; count = await client.read(bytes) as number) {
    text += String.fromCharCode(...bytes.subarray(0, count));
  }
  assert.match(text, /^HTTP\/1\.1 101 /);
});
