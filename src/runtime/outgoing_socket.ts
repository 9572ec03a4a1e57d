// Opens a connection to an HTTP server, with TLS if its URL asks for it.
import type { EventLoop } from "./io/event_loop.ts";
import { NativeSocket } from "./io/native_socket.ts";
import { keepAlive } from "./keepalive.ts";
import { closeQuietly } from "./quiet_close.ts";
import { findConnection, shutDownConnection } from "./received_bytes.ts";
import { type Socket, socketOf } from "./socket.ts";
import { connectTcp } from "./tcp_connect.ts";
import { resetConnection, skipTimeWait } from "./tcp_state.ts";

/** Shorter than the time after which NAT gateways forget a silent connection. */
const KEEPALIVE_S = 60;

export interface OutgoingSocket {
  readonly socket: Socket;
  /** Closes the socket. If its descriptor is known, the local port is not kept in TIME_WAIT. */
  discard(): void;
}

/** A forward proxy, to which the connection goes instead. */
export interface Gateway {
  readonly url: URL;
  /** Resolves once the socket leads to `server`. Called only before a TLS handshake. */
  openTunnel(socket: Socket, server: URL): Promise<void>;
}

export function portOf(url: URL): number {
  return Number(url.port || (url.protocol === "https:" ? 443 : 80));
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
  gateway: Gateway | null = null,
): Promise<OutgoingSocket> {
  const hostname = hostnameOf(url), isTls = url.protocol === "https:";
  const firstHop = gateway?.url ?? url;
  const tcp = await connectTcp(hostnameOf(firstHop), portOf(firstHop), signal);
  let tls: Deno.TlsConn | undefined;
  try {
    tcp.setNoDelay(true);
    keepAlive(tcp, KEEPALIVE_S);
    if (!isTls) return outgoing(loop?.takeOver(tcp) ?? socketOf(tcp), tcp, isTls);
    signal.throwIfAborted();
    signal.addEventListener("abort", () => closeQuietly(tls ?? tcp));
    await gateway?.openTunnel(socketOf(tcp), url);
    tls = await Deno.startTls(tcp, { hostname, alpnProtocols: ["http/1.1"] });
    signal.throwIfAborted();
    await tls.handshake();
    return outgoing(socketOf(tls), tcp, isTls);
  } catch (error) {
    closeQuietly(tls ?? tcp);
    // Deno keeps a closed connection's descriptor until its handshake has ended.
    if (signal.aborted) shutDownConnection(tcp);
    throw error;
  }
}

function outgoing(socket: Socket, tcp: Deno.TcpConn, isTls: boolean): OutgoingSocket {
  const { remoteAddr, localAddr } = tcp;
  const { fd = -1 } = socket;
  if (socket instanceof NativeSocket) socket.defersFin = true;
  skipTimeWait(fd);
  const discard = (): void => {
    // The runtime ends TLS with a shutdown, which defeats `skipTimeWait()`. After a failure it may have
    // closed the descriptor, so that is checked.
    if (isTls) resetConnection(findConnection(remoteAddr, [localAddr.port], fd, 1));
    closeQuietly(socket);
  };
  return { socket, discard };
}
