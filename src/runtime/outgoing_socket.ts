// Opens a connection to an HTTP server, with TLS if its URL asks for it.
import type { EventLoop } from "./io/event_loop.ts";
import { keepAlive } from "./keepalive.ts";
import { closeQuietly } from "./quiet_close.ts";
import { shutDownConnection } from "./received_bytes.ts";
import { type Socket, socketOf } from "./socket.ts";
import { connectTcp } from "./tcp_connect.ts";

/** Shorter than the time after which NAT gateways forget a silent connection. */
const KEEPALIVE_S = 60;

/** Returns a URL's host name, without the brackets of an IPv6 address. */
export function hostnameOf(url: URL): string {
  return url.hostname.replace(/^\[|\]$/g, "");
}

/**
 * Tries all addresses of the host, and resolves after the TLS handshake. `loop` takes over a socket
 * without TLS.
 */
export async function openSocket(
  url: URL,
  signal: AbortSignal,
  loop: EventLoop | null = null,
): Promise<Socket> {
  const hostname = hostnameOf(url), isTls = url.protocol === "https:";
  const tcp = await connectTcp(hostname, Number(url.port || (isTls ? 443 : 80)), signal);
  let tls: Deno.TlsConn | undefined;
  try {
    tcp.setNoDelay(true);
    keepAlive(tcp, KEEPALIVE_S);
    if (!isTls) return loop?.takeOver(tcp) ?? socketOf(tcp);
    tls = await Deno.startTls(tcp, { hostname, alpnProtocols: ["http/1.1"] });
    signal.throwIfAborted();
    signal.addEventListener("abort", () => closeQuietly(tls));
    await tls.handshake();
    return socketOf(tls);
  } catch (error) {
    closeQuietly(tls ?? tcp);
    // Deno keeps a closed connection's descriptor until its handshake has ended.
    if (signal.aborted) shutDownConnection(tcp);
    throw error;
  }
}
