// Opens a connection to an HTTP server, with TLS if its URL asks for it.
import { keepAlive } from "./keepalive.ts";
import { boundLibc } from "./libc.ts";
import { closeQuietly } from "./quiet_close.ts";
import { findConnection } from "./received_bytes.ts";
import { type Socket, socketOf } from "./socket.ts";
import { connectTcp } from "./tcp_connect.ts";

/** Shorter than the time after which NAT gateways forget a silent connection. */
const KEEPALIVE_S = 60, SHUT_RDWR = 2;

/** Returns a URL's host name, without the brackets of an IPv6 address. */
export function hostnameOf(url: URL): string {
  return url.hostname.replace(/^\[|\]$/g, "");
}

/** Tries all addresses of the host, and resolves after the TLS handshake. */
export async function openSocket(url: URL, signal: AbortSignal): Promise<Socket> {
  const hostname = hostnameOf(url), isTls = url.protocol === "https:";
  const tcp = await connectTcp(hostname, Number(url.port || (isTls ? 443 : 80)), signal);
  let tls: Deno.TlsConn | undefined;
  try {
    tcp.setNoDelay(true);
    keepAlive(tcp, KEEPALIVE_S);
    if (!isTls) return socketOf(tcp);
    tls = await Deno.startTls(tcp, { hostname, alpnProtocols: ["http/1.1"] });
    signal.throwIfAborted();
    signal.addEventListener("abort", () => closeQuietly(tls));
    await tls.handshake();
    return socketOf(tls);
  } catch (error) {
    closeQuietly(tls ?? tcp);
    // Deno keeps a closed connection's descriptor until its handshake has ended.
    const fd = signal.aborted ? findConnection(tcp.remoteAddr, [tcp.localAddr.port]) : -1;
    if (fd >= 0) boundLibc()!.shutdown(fd, SHUT_RDWR);
    throw error;
  }
}
