// Opens a connection to an HTTP server, with TLS if its URL asks for it.
import type { EventLoop } from "./io/event_loop.ts";
import { NativeSocket } from "./io/native_socket.ts";
import { keepAlive } from "./keepalive.ts";
import { skipTimeWait } from "./outgoing_tcp.ts";
import { closeQuietly } from "./quiet_close.ts";
import { findConnection, shutDownConnection } from "./received_bytes.ts";
import { type Socket, socketOf } from "./socket.ts";
import { connectTcp } from "./tcp_connect.ts";

/** Shorter than the time after which NAT gateways forget a silent connection. */
const KEEPALIVE_S = 60;

export interface OutgoingSocket {
  readonly socket: Socket;
  /** Its descriptor, or −1 without the C library. Only then does a close leave a TIME_WAIT. */
  readonly fd: number;
}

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
): Promise<OutgoingSocket> {
  const hostname = hostnameOf(url), isTls = url.protocol === "https:";
  const tcp = await connectTcp(hostname, Number(url.port || (isTls ? 443 : 80)), signal);
  let tls: Deno.TlsConn | undefined;
  try {
    tcp.setNoDelay(true);
    keepAlive(tcp, KEEPALIVE_S);
    if (!isTls) return outgoing(loop?.takeOver(tcp) ?? socketOf(tcp), tcp);
    tls = await Deno.startTls(tcp, { hostname, alpnProtocols: ["http/1.1"] });
    signal.throwIfAborted();
    signal.addEventListener("abort", () => closeQuietly(tls));
    await tls.handshake();
    return outgoing(socketOf(tls), tcp);
  } catch (error) {
    closeQuietly(tls ?? tcp);
    // Deno keeps a closed connection's descriptor until its handshake has ended.
    if (signal.aborted) shutDownConnection(tcp);
    throw error;
  }
}

function outgoing(socket: Socket, { remoteAddr, localAddr }: Deno.TcpConn): OutgoingSocket {
  const isNative = socket instanceof NativeSocket;
  const fd = isNative ? socket.fd : findConnection(remoteAddr, [localAddr.port]);
  if (isNative) socket.defersFin = true;
  skipTimeWait(fd);
  return { socket, fd };
}
