// The relay that serves HTTP/2 without TLS.
import assert from "node:assert/strict";
import { serveRelayed } from "../../../src/runtime/connection_server.ts";
import { socketOf } from "../../../src/runtime/socket.ts";

const LOOPBACK = "127.0.0.1";

Deno.test("serveRelayed() answers only its client, and stops listening when that leaves", async () => {
  using listener = Deno.listen({ hostname: LOOPBACK, port: 0 });
  const client = Deno.createHttpClient({ http1: false, http2: true });
  const answer = fetch(`http://${LOOPBACK}:${listener.addr.port}/a`, { client });
  const socket = socketOf(await listener.accept());
  const start = new Uint8Array(4);
  const input = start.subarray(0, await socket.read(start));

  const { serve } = Deno;
  let inner!: Deno.HttpServer<Deno.NetAddr>;
  Deno.serve = ((options: Deno.ServeTcpOptions, handler: Deno.ServeHandler<Deno.NetAddr>) => {
    inner = serve(options, handler);
    return inner;
  }) as typeof serve;
  let server;
  try {
    server = serveRelayed(socket, input, {
      onRequest: (request) => new Response(new URL(request.url).pathname),
      onError: (error) => new Response(String(error)),
    });
  } finally {
    Deno.serve = serve;
  }
  assert.equal(await (await answer).text(), "/a");

  const other = await fetch(`http://${LOOPBACK}:${inner.addr.port}/b`);
  assert.deepEqual([other.status, await other.text()], [403, ""]);
  client.close();
  await Promise.all([server.finished, inner.finished]);
});
