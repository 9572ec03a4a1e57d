// Sets the TCP options of sockets through the C library.
import { SECONDS_MAX } from "../keepalive.ts";
import { boundLibc, type Libc } from "../libc.ts";
import { SocketAddress } from "./socket_address.ts";

const SOL_SOCKET = 1, SO_KEEPALIVE = 9, IPPROTO_TCP = 6, TCP_NODELAY = 1, TCP_KEEPIDLE = 4;
const F_GETFD = 1;
/**
 * A search for a new descriptor ends after this many unused ones. It got the lowest unused number,
 * but other threads may have closed lower ones since.
 */
const UNUSED_FDS_MAX = 1024;

const value = new Int32Array(new ArrayBuffer(4));

/**
 * Disables Nagle's algorithm, and enables keepalive probes after `keepaliveS` of silence unless
 * that is 0.
 */
export function setTcpOptions(libc: Libc, fd: number, keepaliveS: number): void {
  setOption(libc, fd, IPPROTO_TCP, TCP_NODELAY, 1);
  setOption(libc, fd, SOL_SOCKET, SO_KEEPALIVE, keepaliveS === 0 ? 0 : 1);
  if (keepaliveS === 0) return;
  setOption(libc, fd, IPPROTO_TCP, TCP_KEEPIDLE, Math.min(keepaliveS, SECONDS_MAX));
}

/**
 * Disables Nagle's algorithm on a socket that was just opened with this local port, if the C library
 * is bound. A listener passes the option on to its clients.
 *
 * Deno's TLS sockets have no such option and hide their descriptors. Without it, the last TLS record
 * of a message can wait 40 ms for a delayed acknowledgment.
 */
export function setNoDelayOnPort(port: number): void {
  const libc = boundLibc();
  if (libc === null) return;
  const address = new SocketAddress(libc);
  for (let fd = 0, unused = 0; unused < UNUSED_FDS_MAX; fd++) {
    if (libc.fcntl(fd, F_GETFD, 0) < 0) unused++;
    else if (address.localOf(fd)?.port === port) setOption(libc, fd, IPPROTO_TCP, TCP_NODELAY, 1);
  }
}

/**
 * Sets a socket option. A failure is ignored: it means that the client has left, which the first
 * read reports.
 */
function setOption(libc: Libc, fd: number, level: number, name: number, to: number): void {
  value[0] = to;
  libc.setsockopt(fd, level, name, value, 4);
}
