// Runs the runtime's HTTP server on one connection that has already been accepted.
//
// An internal function does that directly for TLS, whose handshake names the protocol. Otherwise the
// bytes are relayed to a `Deno.serve` on loopback, which answers no other client.
import { adapter } from "./adapter.ts";
import { noteFallback } from "./fallbacks.ts";
import type { ConnectionServer, RequestHandlers } from "./http_handlers.ts";
import { isPublicOnly } from "./public_only.ts";
import { closeQuietly } from "./quiet_close.ts";
import { shutDownConnection } from "./received_bytes.ts";
import { type Socket, socketOf, writeAll } from "./socket.ts";

const RELAY_BYTES = 32_768;
const LOOPBACK = "127.0.0.1";

type ServeOnConnection = (
  conn: Deno.Conn<Deno.NetAddr>,
  signal: undefined,
  onRequest: RequestHandlers["onRequest"],
  onError: RequestHandlers["onError"],
  onListen: () => void,
) => Deno.HttpServer;

const serveOnConnection = findInternal();
if (serveOnConnection === null) noteFallback("http2");

/** Takes over a TLS connection from which nothing has been read. */
export function serveConnection(
  conn: Deno.Conn<Deno.NetAddr>,
  handlers: RequestHandlers,
): ConnectionServer {
  if (adapter !== null) return adapter.serveHttp2(conn, handlers);
  if (serveOnConnection === null) return serveRelayed(socketOf(conn), new Uint8Array(0), handlers);
  const server = serveOnConnection(
    conn,
    undefined,
    (request) => handlers.onRequest(request),
    (error) => handlers.onError(error),
    () => {},
  );
  return {
    finished: server.finished.catch(() => {}),
    shutdown: () => void server.shutdown().catch(() => {}),
    // After `shutdown()`, an aborted signal would throw an error that nothing can catch.
    abort: () => shutDownConnection(conn),
  };
}

/** Takes over a socket from which `input` has been read. Throws if it cannot listen. */
export function serveRelayed(
  client: Socket,
  input: Uint8Array,
  handlers: RequestHandlers,
): ConnectionServer {
  let relay: Deno.TcpConn | undefined;
  const server = Deno.serve(
    { hostname: LOOPBACK, port: 0, onListen() {}, onError: (error) => handlers.onError(error) },
    (request, { remoteAddr: { hostname, port } }) =>
      hostname === LOOPBACK && port === relay?.localAddr.port
        ? handlers.onRequest(request)
        : new Response(null, { status: 403 }),
  );
  server.finished.catch(() => {});
  const shutdown = (): void => void server.shutdown().catch(() => {});
  const abort = (): void => {
    closeQuietly(client);
    closeQuietly(relay);
    shutdown();
  };
  const run = async (): Promise<void> => {
    relay = await Deno.connect({ hostname: LOOPBACK, port: server.addr.port });
    relay.setNoDelay(true);
    const inner = socketOf(relay);
    await writeAll(inner, input);
    await Promise.race([copy(client, inner), copy(inner, client)]);
  };
  return { finished: run().then(abort, abort), shutdown, abort };
}

async function copy(from: Socket, to: Socket): Promise<void> {
  const buffer = new Uint8Array(RELAY_BYTES);
  while (true) {
    const count = await from.read(buffer);
    if (count === 0) return;
    await writeAll(to, buffer.subarray(0, count));
  }
}

function findInternal(): ServeOnConnection | null {
  const { internal } = Deno as unknown as { internal?: symbol };
  if (isPublicOnly || internal === undefined) return null;
  const inner = Deno as unknown as Record<symbol, { serveHttpOnConnection?: ServeOnConnection }>;
  const serve = inner[internal]?.serveHttpOnConnection;
  return serve?.length === 5 ? serve : null;
}
